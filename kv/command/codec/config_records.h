// The records and the command of the table that keeps the cluster's settings and the state of its
// scheduled backups (kv/FORMAT.md). Only partition 0 uses the table.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/config.h"
#include "kv/command/codec/command.h"

namespace cairn::kv {

inline constexpr std::uint8_t kConfigTable = 28;
/// Replicas must agree on the next two limits, so they change only with a feature level.
inline constexpr std::uint64_t kConfigVersionsKept = 100;
inline constexpr std::size_t kConfigRecordBytesMax = 16u << 10;

/// The current records share a prefix, so they can be read without the earlier versions.
inline constexpr std::string_view kPresentConfigPrefix = "p";
inline constexpr std::string_view kBackupStatusKey = "pb", kPresentConfigKey = "ps";
inline constexpr std::string_view kChangeBackupKey = "pc";
/// The table may have the record kChangeBackupKey, and the setting `backup_changes_every`.
inline constexpr FeatureLevel kChangeBackupLevel = kNinthLevel;
/// The records of backups, and change files, say which history they belong to.
inline constexpr FeatureLevel kBackupHistoryLevel = kTenthLevel;
[[nodiscard]] std::string earlier_config_key(std::uint64_t version);

/// Adds a record to `state`, and returns its version. Returns nullopt if the bytes are no record.
[[nodiscard]] std::optional<std::uint64_t> add_config_record(std::string_view key,
                                                             std::string_view value,
                                                             ConfigState& state);

/// Returns the feature level that a valid record needs.
[[nodiscard]] FeatureLevel level_of_config_record(std::string_view key, std::string_view value);

/// These commands replace the record of the previous version. If another version is stored, they
/// are answered with kRevisionMismatch.
[[nodiscard]] Command config_command(const ConfigVersion& next);
[[nodiscard]] Command config_command(const BackupStatus& next);
[[nodiscard]] Command config_command(const ChangeBackupStatus& next);

}  // namespace cairn::kv
