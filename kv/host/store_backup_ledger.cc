#include "kv/host/store_backup_ledger.h"

#include "kv/host/store_impl.h"
#include "kv/service/settings/backup_ledger.h"

namespace cairn::kv {

void log_backup_event(const Store& store, LogLine::Level level, const std::string& text,
                      const char* event) {
  Host& host = StoreAccess::host(store);
  host.run([=, &host] { host.node().backup_ledger().log({level, text, event}); });
}

}  // namespace cairn::kv
