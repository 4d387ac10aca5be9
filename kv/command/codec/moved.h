// The refusal of a request that was routed by an outdated partition map. The request has had no
// effect, so the node repeats it with the next map (kv/node/replica/routing/map_waits.h).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cairn/kv/error.h"
#include "kv/command/codec/command.h"

namespace cairn::kv {

/// The id of the handover table in a command of kind kTable.
inline constexpr std::uint8_t kHandoverTable = 26;

[[nodiscard]] inline Answer moved_answer() {
  Answer answer;
  answer.error = Errc::kNoLeader;
  answer.wrong_epoch = true;
  return answer;
}

[[nodiscard]] inline Error keys_moved() {
  Error error(Errc::kNoLeader, "keys are moving to another partition: try again");
  error.retry_after_ms = 20;
  error.reason = ErrorReason::kKeysMoved;
  return error;
}

[[nodiscard]] inline bool is_moved(const Error& error) {
  return error.reason == ErrorReason::kKeysMoved && error.code == Errc::kNoLeader &&
         error.committed == Committed::kNo;
}
template <class T>
[[nodiscard]] bool is_moved(const Result<T>& result) {
  return !result && is_moved(result.error());
}
[[nodiscard]] inline bool is_moved(const Result<Answer>& answer) {
  return answer ? answer->wrong_epoch : is_moved(answer.error());
}

/// Says whether the command sets what all partitions must agree on: rights, quotas or history. A
/// group refuses it if the sender's map predates the group's last handover, because that map may
/// lack a partition.
[[nodiscard]] bool concerns_all_partitions(const Command& command);

}  // namespace cairn::kv
