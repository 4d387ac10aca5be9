#include "kv/host/borrowed_turns.h"

#include <sys/resource.h>

#include <thread>

#include "kv/host/host.h"

namespace cairn::kv {

/// A program's thread must not run TLS, and does not block the signal that a write beyond the limit
/// of a file's size raises.
bool callers_may_borrow(const Options& options) {
  rlimit file_size{};
  return options.peer.empty() && options.client.empty() &&
         ::getrlimit(RLIMIT_FSIZE, &file_size) == 0 && file_size.rlim_cur == RLIM_INFINITY;
}

void Host::run_plain_write(wal::Task task) {
  if (!callers_borrow_) return loop_.post(std::move(task));
  // A turn without a sync is soon over. A caller that came back just before its end would leave
  // this write to the loop's thread, and for the same reason every later one.
  if (options_.storage != Storage::kDurable && loop_.is_busy()) std::this_thread::yield();
  loop_.dispatch(std::move(task));
}

}  // namespace cairn::kv
