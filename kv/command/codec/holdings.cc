#include "kv/command/codec/holdings.h"

#include "kv/command/util/bytes.h"

namespace cairn::kv {

HoldingLimits holding_limits_of(const LimitOptions& options) {
  HoldingLimits limits{.answer_bytes = options.answer_bytes_max,
                       .lock_bytes = options.lock_bytes_max};
  for (std::size_t kind = 0; kind < kHoldingKinds.size(); ++kind)
    limits.per_user[kind] = options.held_per_user.*kHoldingKinds[kind].field;
  return limits;
}

HoldingLimits wanted_holding_limits(const LimitOptions& options, const HoldingLimits& in_force,
                                    const HoldingAmounts& held) {
  HoldingLimits wanted = holding_limits_of(options);
  const std::uint64_t initial = HoldingLimits().answer_bytes;
  if (wanted.answer_bytes == LimitOptions().answer_bytes_max && in_force.answer_bytes == initial &&
      held[kHeldAnswerBytes] + held[kHeldSessionBytes] < initial / 4)
    wanted.answer_bytes = initial;
  return wanted;
}

void append_holding_limits(std::string& out, const HoldingLimits& limits) {
  for (const std::uint64_t most : limits.per_user) append_le(out, most);
  append_le(out, limits.answer_bytes);
  append_le(out, limits.lock_bytes);
}

HoldingLimits read_holding_limits(ByteReader& in) {
  HoldingLimits limits;
  for (std::uint64_t& most : limits.per_user) most = in.le<std::uint64_t>();
  limits.answer_bytes = in.le<std::uint64_t>();
  limits.lock_bytes = in.le<std::uint64_t>();
  return limits;
}

Command holdings_command(const HoldingLimits& limits) {
  Command command;
  command.kind = CommandKind::kTable;
  command.table = kHoldingsTable;
  command.level = kHoldingsLevel;
  append_holding_limits(command.record, limits);
  return command;
}

Answer no_room_answer(HoldingKind kind, HoldingBound bound) {
  Answer answer;
  answer.error = Errc::kOverloaded;
  answer.member = std::string(kHoldingKinds[kind].name) + '/' +
                  kHoldingBoundNames[static_cast<std::size_t>(bound)];
  return answer;
}

std::optional<std::string> no_room_text(const Answer& answer) {
  if (answer.error != Errc::kOverloaded) return std::nullopt;
  for (const HoldingInfo& kind : kHoldingKinds) {
    const std::string name = kind.name, words = kind.words;
    if (answer.member == name + "/partition")
      return answer.member + ": the partition is at its limit of " + words + "; " + kind.advice;
    if (answer.member == name + "/share")
      return answer.member + ": the partition's remaining capacity for " + words +
             " is reserved for other users; " + kind.advice;
    if (answer.member == name + "/user")
      return answer.member + ": this user has as many " + words +
             " in the partition as one user may; wait until some end, or ask an administrator";
  }
  return std::nullopt;
}

}  // namespace cairn::kv
