// A store's BackupLedger (kv/service/settings/backup_ledger.h), for the thread that writes
// scheduled backups. These calls wait for the loop. They do not count as requests, so they leave no
// audit lines.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "cairn/kv/store.h"
#include "kv/service/settings/change_backup.h"

namespace cairn::kv {

void report_backup_schedule(const Store& store, std::chrono::milliseconds every,
                            std::uint64_t failures, const std::string& failure);
[[nodiscard]] BackupStatus backup_status_of(const Store& store);
[[nodiscard]] bool last_backup_is_older(const Store& store, std::chrono::milliseconds than);
/// Returns how long ago a date was by the cluster's clock. The result is negative for a future
/// date.
[[nodiscard]] std::chrono::milliseconds time_since(const Store& store, std::uint64_t date_ms);
[[nodiscard]] Result<void> replace_backup_status(const Store& store, const BackupStatus& next);
void log_backup_event(const Store& store, LogLine::Level level, const std::string& text,
                      const char* event);

[[nodiscard]] ChangeBackupView change_backup_view(const Store& store);
[[nodiscard]] Result<void> replace_change_status(const Store& store,
                                                 const ChangeBackupStatus& next);
void report_change_backup(const Store& store, const ChangeBackupReport& report);
void report_backup_hole(const Store& store, const std::string& text);

}  // namespace cairn::kv
