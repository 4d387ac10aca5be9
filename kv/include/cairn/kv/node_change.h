// The argument of Options::on_change.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace cairn::kv {

struct MemberState {
  std::uint64_t id = 0;
  std::string peer{};        // "host:port"
  std::string membership{};  // "joining", "active" or "leaving"
  bool learner = false;
  friend bool operator==(const MemberState&, const MemberState&) = default;
};

/// What a node knows now, and which parts differ from the call before. The first call has all three
/// flags set.
struct NodeChange {
  bool readiness_changed = false;
  bool leaders_changed = false;
  bool members_changed = false;

  bool ready = false;
  std::vector<std::string> not_ready{};  // the reasons, one short line each
  /// The leader of each partition, or 0 where none is known. Another node may lead by now, so work
  /// that only one program may do needs a lock.
  std::vector<std::uint64_t> leaders{};
  std::vector<MemberState> members{};  // ordered by id
};

}  // namespace cairn::kv
