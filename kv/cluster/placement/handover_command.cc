#include "kv/cluster/placement/handover_command.h"

namespace cairn::kv {

/// The encoding begins like a StampRequest with modulus 0, so stamp_request_in() can read it.
void plain_fields(auto& f, OfType<HandoverCommand> auto& x) {
  std::uint64_t no_modulus = 0;
  f(x.at_least, no_modulus, x.kind, x.epoch, x.attempt, x.peer, x.moving, x.owned, x.chunk,
    x.giver_lease_ms, x.records, x.summaries, x.accepted);
}

Command handover_table_command(const HandoverCommand& command) {
  Command carrier;
  carrier.kind = CommandKind::kTable;
  carrier.table = kHandoverTable;
  carrier.level = kReshardingLevel;
  carrier.record = to_plain_form(command);
  return carrier;
}

std::optional<HandoverCommand> handover_command_of(const Command& command) {
  if (!is_handover_command(command)) return std::nullopt;
  std::optional<HandoverCommand> decoded = from_plain_form<HandoverCommand>(command.record);
  if (!decoded || decoded->kind > HandoverCommand::Kind::kCleanUp || !decoded->moving.valid() ||
      !is_ordered(decoded->owned))
    return std::nullopt;
  return decoded;
}

bool steers_handover(const Command& command) {
  constexpr std::size_t kKindAt = 16;
  return is_handover_command(command) && command.record.size() > kKindAt &&
         command.record[kKindAt] != static_cast<char>(HandoverCommand::Kind::kCopy);
}

}  // namespace cairn::kv
