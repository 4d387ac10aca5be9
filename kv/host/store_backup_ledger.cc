#include "kv/host/store_backup_ledger.h"

#include <utility>

#include "kv/host/store_impl.h"
#include "kv/service/settings/backup_ledger.h"

namespace cairn::kv {

void report_backup_schedule(const Store& store, std::chrono::milliseconds every,
                            std::uint64_t failures, const std::string& failure) {
  Host& host = StoreAccess::host(store);
  host.run([=, &host] { host.node().backup_ledger().set_schedule(every, failures, failure); });
}

BackupStatus backup_status_of(const Store& store) {
  return StoreAccess::impl(store).look(BackupStatus(),
                                       [](Node& node) { return node.backup_ledger().status(); });
}

bool last_backup_is_older(const Store& store, std::chrono::milliseconds than) {
  return StoreAccess::impl(store).look(
      false, [than](Node& node) { return node.backup_ledger().is_older_than(than); });
}

std::chrono::milliseconds time_since(const Store& store, std::uint64_t date_ms) {
  return StoreAccess::impl(store).look(std::chrono::milliseconds(), [date_ms](Node& node) {
    return std::chrono::milliseconds(node.date_ms() - date_ms);
  });
}

Result<void> replace_backup_status(const Store& store, const BackupStatus& next) {
  return StoreAccess::impl(store).wait<void>(Committed::kUnknown,
                                             [next](Node& node, Callback<void> done) {
                                               node.backup_ledger().replace(next, std::move(done));
                                             });
}

void log_backup_event(const Store& store, LogLine::Level level, const std::string& text,
                      const char* event) {
  Host& host = StoreAccess::host(store);
  host.run([=, &host] { host.node().backup_ledger().log({level, text, event}); });
}

ChangeBackupView change_backup_view(const Store& store) {
  return StoreAccess::impl(store).look(
      ChangeBackupView(), [](Node& node) { return node.backup_ledger().change_view(); });
}

Result<void> replace_change_status(const Store& store, const ChangeBackupStatus& next) {
  const auto replace = [next](Node& node, Callback<void> done) {
    node.backup_ledger().replace_changes(next, std::move(done));
  };
  return StoreAccess::impl(store).wait<void>(Committed::kUnknown, replace);
}

void report_change_backup(const Store& store, const ChangeBackupReport& report) {
  Host& host = StoreAccess::host(store);
  host.run([=, &host] { host.node().backup_ledger().report_changes(report); });
}

void report_backup_hole(const Store& store, const std::string& text) {
  Host& host = StoreAccess::host(store);
  host.run([=, &host] { host.node().backup_ledger().report_hole(text); });
}

}  // namespace cairn::kv
