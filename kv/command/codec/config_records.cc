#include "kv/command/codec/config_records.h"

#include "kv/command/util/bytes.h"

namespace cairn::kv {
namespace {

constexpr std::uint8_t kConfigRecordForm = 1;

Command begin_config_command(std::string_view key, std::uint64_t version) {
  Command command;
  command.kind = CommandKind::kTable;
  command.table = kConfigTable;
  command.level = kClusterConfigLevel;
  append_sized<std::uint8_t>(command.record, key);
  append_le(command.record, kConfigRecordForm);
  append_le(command.record, version);
  return command;
}

ConfigVersion read_config_version(ByteReader& in, std::uint64_t version) {
  ConfigVersion read{version, in.le<std::uint64_t>(), std::string(in.sized())};
  while (!in.rest().empty())
    read.values.push_back({std::string(in.sized()), std::string(in.sized())});
  return read;
}

BackupStatus read_backup_status(ByteReader& in, std::uint64_t version) {
  BackupStatus read{.version = version};
  for (std::uint64_t* field :
       {&read.taken_ms, &read.node, &read.bytes, &read.writer, &read.first_due_ms})
    *field = in.le<std::uint64_t>();
  read.file = in.sized();
  if (in.rest().empty()) return read;
  for (std::uint64_t* field : {&read.written_ms, &read.auth_revision, &read.auth_ms})
    *field = in.le<std::uint64_t>();
  return read;
}

ChangeBackupStatus read_change_status(ByteReader& in, std::uint64_t version) {
  ChangeBackupStatus read{.version = version};
  for (std::uint64_t* field : {&read.cluster, &read.writer, &read.destination, &read.shipped_upto,
                               &read.quiet_upto, &read.complete_ms})
    *field = in.le<std::uint64_t>();
  read.needs_full_backup = in.le<std::uint8_t>() != 0;
  read.has_access_control = in.le<std::uint8_t>() != 0;
  if (in.rest().empty()) return read;
  read.began = in.le<std::uint64_t>();
  for (HistoryMark* mark : {&read.broke, &read.saved, &read.seen})
    *mark = {in.le<std::uint64_t>(), in.le<std::uint64_t>()};
  read.shipped_digest = in.le<std::uint64_t>();
  read.is_stuck = in.le<std::uint8_t>() != 0;
  return read;
}

}  // namespace

std::string earlier_config_key(std::uint64_t version) {
  std::string key(1, 'e');
  append_be(key, version);
  return key;
}

std::optional<std::uint64_t> add_config_record(std::string_view key, std::string_view value,
                                               ConfigState& state) {
  ByteReader in(value);
  if (value.size() > kConfigRecordBytesMax || in.le<std::uint8_t>() != kConfigRecordForm)
    return std::nullopt;
  const auto version = in.le<std::uint64_t>();
  if (key == kBackupStatusKey)
    state.backup = read_backup_status(in, version);
  else if (key == kChangeBackupKey)
    state.changes = read_change_status(in, version);
  else if (key == kPresentConfigKey || key == earlier_config_key(version))
    state.versions.push_back(read_config_version(in, version));
  else
    return std::nullopt;
  return in.done() && version != 0 ? std::optional(version) : std::nullopt;
}

FeatureLevel level_of_config_record(std::string_view key, std::string_view value) {
  ConfigState state;
  (void)add_config_record(key, value, state);
  if (state.backup.written_ms != 0 || state.changes.began != 0) return kBackupHistoryLevel;
  return key == kChangeBackupKey ? kChangeBackupLevel : kFirstLevel;
}

Command config_command(const ConfigVersion& next) {
  Command command = begin_config_command(kPresentConfigKey, next.version);
  append_le(command.record, next.time_ms);
  append_sized(command.record, next.author);
  for (const auto& [name, value] : next.values) {
    append_sized(command.record, name);
    append_sized(command.record, value);
  }
  return command;
}

Command config_command(const BackupStatus& next) {
  Command command = begin_config_command(kBackupStatusKey, next.version);
  for (const std::uint64_t field :
       {next.taken_ms, next.node, next.bytes, next.writer, next.first_due_ms})
    append_le(command.record, field);
  append_sized(command.record, next.file);
  if (next.written_ms == 0) return command;
  command.level = kBackupHistoryLevel;
  append_le(command.record, next.written_ms, next.auth_revision, next.auth_ms);
  return command;
}

Command config_command(const ChangeBackupStatus& next) {
  Command command = begin_config_command(kChangeBackupKey, next.version);
  command.level = kChangeBackupLevel;
  append_le(command.record, next.cluster, next.writer, next.destination, next.shipped_upto,
            next.quiet_upto, next.complete_ms, std::uint8_t{next.needs_full_backup},
            std::uint8_t{next.has_access_control});
  if (next.began == 0) return command;
  command.level = kBackupHistoryLevel;
  append_le(command.record, next.began);
  for (const HistoryMark& mark : {next.broke, next.saved, next.seen})
    append_le(command.record, mark.revision, mark.digest);
  append_le(command.record, next.shipped_digest, std::uint8_t{next.is_stuck});
  return command;
}

}  // namespace cairn::kv
