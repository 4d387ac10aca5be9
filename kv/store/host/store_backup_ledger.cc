#include "kv/store/host/store_backup_ledger.h"

#include "kv/node/service/settings/backup_ledger.h"
#include "kv/store/host/store_impl.h"

namespace cairn::kv {

void log_backup_event(const Store& store, LogLine::Level level, const std::string& text,
                      const char* event) {
  Host& host = StoreAccess::host(store);
  host.run([=, &host] { host.node().backup_ledger().log({level, text, event}); });
}

}  // namespace cairn::kv
