#include "kv/store/host/borrowed_turns.h"

#include <sys/resource.h>

#include <thread>

#include "kv/store/host/host.h"
#include "kv/store/host/one_answer.h"

namespace cairn::kv {

/// The program's threads may run the loop's tasks only if the store has no peer or client port,
/// because they must not run TLS. RLIMIT_FSIZE must also be unlimited, because they do not block
/// SIGXFSZ.
bool callers_may_borrow(const Options& options) {
  rlimit file_size{};
  return options.peer.empty() && options.client.empty() &&
         ::getrlimit(RLIMIT_FSIZE, &file_size) == 0 && file_size.rlim_cur == RLIM_INFINITY;
}

void Host::run_plain_write(wal::Task task) {
  if (!callers_borrow_) return loop_.post(std::move(task));
  // Yield to a busy loop, whose turn is soon over if it has no sync. Otherwise a caller that came
  // back just before the turn's end would leave this write, and every later write, to the loop's
  // thread.
  if (options_.storage != Storage::kDurable && loop_.is_busy()) std::this_thread::yield();
  loop_.dispatch(std::move(task));
}

bool Host::try_put(std::string_view key, std::string_view value, Timeout timeout,
                   CallMetrics::Call call, Callback<PutResult>& done) {
  if (!callers_borrow_ || options_.storage == Storage::kDurable) return false;
  const auto take_over = [&]() -> Callback<PutResult> {
    auto answer =
        std::make_shared<OneAnswer<PutResult>>(std::move(done), Committed::kUnknown, this, true);
    done = nullptr;
    answer->count_as(call);
    answer->begin();
    return [answer](Result<PutResult> result) { answer->give(std::move(result)); };
  };
  std::optional<PutResult> result;
  bool has_returned = false;
  const auto put = [&] {
    loop_.run_first([this] { node_->apply_answered_puts(); });
    result = node_->try_put(key, value, timeout, std::cref(take_over));
    has_returned = true;
  };
  if (!loop_.try_turn(std::cref(put))) return false;
  if (!has_returned && done) take_over();  // Dropping the callback reports an unknown outcome.
  if (!result) return !done;
  call.end();
  done(std::move(*result));
  return true;
}

}  // namespace cairn::kv
