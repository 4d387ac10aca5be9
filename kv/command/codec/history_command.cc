#include "kv/command/codec/history_command.h"

#include "kv/command/codec/plain_form.h"

namespace cairn::kv {
namespace {

Command command_for_table(std::uint8_t table) {
  Command command;
  command.kind = CommandKind::kTable;
  command.level = kCoordinationLevel;
  command.table = table;
  return command;
}

}  // namespace

void plain_fields(auto& f, OfType<HistoryCommand> auto& x) {
  f(x.kind, x.settings.window, x.settings.bytes_max, x.revision);
}

Command history_command(const HistoryCommand& command) {
  Command out = command_for_table(kHistoryTable);
  if (command.kind >= HistoryCommand::Kind::kCompact) out.level = kCompactionLevel;
  out.record = to_plain_form(command);
  return out;
}

std::optional<HistoryCommand> history_command_of(const Command& command) {
  using Kind = HistoryCommand::Kind;
  if (command.kind != CommandKind::kTable || command.table != kHistoryTable) return std::nullopt;
  HistoryCommand out;
  const Kind last = command.level >= kCompactionLevel ? Kind::kUnmarkEtcd : Kind::kClose;
  if (!read_plain_form(command.record, out) || out.kind < Kind::kExpire || out.kind > last ||
      out.settings.window.count() < 0 || out.settings.window > kHistoryWindowMax)
    return std::nullopt;
  return out;
}

Command count_usage_command() {
  return command_for_table(kUsageTable);
}

}  // namespace cairn::kv
