#include "kv/store/host/closing_hosts.h"

#include <atomic>
#include <chrono>
#include <filesystem>
#include <system_error>
#include <vector>

#include "kv/store/host/host.h"
#include "wal/port/mutex.h"
#include "wal/port/paths.h"
#include "wal/process.h"

namespace cairn::kv {
namespace {

struct ClosingHosts {
  const wal::MadeHere made_here;
  port::Mutex mutex;
  std::vector<std::weak_ptr<Host>> hosts CAIRN_GUARDED_BY(mutex);
};

/// Returns the process's list of closing hosts. It is never destroyed, because a static Store may
/// stop during exit(). A forked child gets a list of its own: another thread may have held the
/// mutex at the fork, and does not exist in the child to release it.
ClosingHosts& closing_hosts() {
  static std::atomic<ClosingHosts*> of_process{new ClosingHosts};
  ClosingHosts* known = of_process;
  if (!known->made_here.elsewhere()) return *known;
  auto* const fresh = new ClosingHosts;
  if (!of_process.compare_exchange_strong(known, fresh)) delete fresh;
  return *of_process;
}

}  // namespace

void note_closing(const std::shared_ptr<Host>& host) {
  ClosingHosts& all = closing_hosts();
  const std::lock_guard lock(all.mutex);
  std::erase_if(all.hosts, [](const std::weak_ptr<Host>& one) { return one.expired(); });
  all.hosts.push_back(host);
}

void await_closing(const std::string& directory) {
  ClosingHosts& all = closing_hosts();
  std::unique_lock lock(all.mutex);
  const std::vector<std::weak_ptr<Host>> hosts = all.hosts;
  lock.unlock();
  for (const std::weak_ptr<Host>& one : hosts) {
    const std::shared_ptr<Host> host = one.lock();
    if (!host) continue;
    const std::string& held = host->options().data_dir;
    std::error_code absent;
    if (held == directory ||
        std::filesystem::equivalent(port::native_path(held), port::native_path(directory), absent))
      host->await_closed(std::chrono::minutes{1});
  }
}

}  // namespace cairn::kv
