// A command carries its user and the policy revision that authorized it (its AuthStamp). A
// partition with a newer policy refuses the command (hazard A5).
#pragma once

#include <cstdint>

#include "cairn/kv/error.h"
#include "kv/command/codec/command.h"

namespace cairn::kv {

/// The auth revision of a client's command while there has never been a policy. It is below the
/// revision of every policy, so a node that has not heard of the first policy cannot bypass it.
inline constexpr std::uint64_t kNoPolicyYet = 1;

/// Sets the command's auth fields, overwriting whatever its sender has put there.
inline void attach_auth_stamp(Command& command, const AuthStamp& auth_stamp) {
  command.principal = auth_stamp.principal;
  command.auth_revision = auth_stamp.auth_revision;
  command.blocks_thread = auth_stamp.blocks_thread;
  command.node_session = auth_stamp.principal != 0 && command.session.client == 0;
}

/// Returns the partition's auth revision if it refused an outdated AuthStamp, or else 0.
[[nodiscard]] inline std::uint64_t auth_floor_in(const Error& error) {
  return error.code == Errc::kForbidden ? error.revision : 0;
}
[[nodiscard]] inline std::uint64_t auth_floor_in(const Answer& answer) {
  return answer.error == Errc::kForbidden ? answer.revision : 0;
}

}  // namespace cairn::kv
