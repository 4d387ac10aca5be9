#include "kv/command/history_command.h"

#include "kv/command/bytes.h"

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

Command history_command(const HistoryCommand& command) {
  Command out = command_for_table(kHistoryTable);
  if (command.kind >= HistoryCommand::Kind::kCompact) out.level = kCompactionLevel;
  append_le(out.record, static_cast<std::uint8_t>(command.kind));
  append_le(out.record, static_cast<std::uint64_t>(command.settings.window.count()));
  append_le(out.record, command.settings.bytes_max);
  append_le(out.record, command.revision);
  return out;
}

std::optional<HistoryCommand> history_command_of(const Command& command) {
  using Kind = HistoryCommand::Kind;
  if (command.kind != CommandKind::kTable || command.table != kHistoryTable) return std::nullopt;
  ByteReader in(command.record);
  HistoryCommand out;
  out.kind = static_cast<Kind>(in.le<std::uint8_t>());
  const auto window_ms = in.le<std::uint64_t>();
  out.settings.bytes_max = in.le<std::uint64_t>();
  out.revision = in.le<std::uint64_t>();
  const Kind last = command.level >= kCompactionLevel ? Kind::kUnmarkEtcd : Kind::kClose;
  if (!in.done() || out.kind < Kind::kExpire || out.kind > last ||
      window_ms > static_cast<std::uint64_t>(kHistoryWindowMax.count()))
    return std::nullopt;
  out.settings.window = std::chrono::milliseconds(window_ms);
  return out;
}

Command count_usage_command() {
  return command_for_table(kUsageTable);
}

}  // namespace cairn::kv
