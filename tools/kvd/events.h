// What kvd's main thread waits for: a signal, or the store's word that it cannot go on.
#pragma once

#include <condition_variable>
#include <optional>
#include <string>

#include "cairn/kv/error.h"
#include "tools/lib/port/signals.h"
#include "wal/port/mutex.h"

namespace cairn::tools {

class Events {
 public:
  enum class Kind { kNothing, kSignal, kFailure, kReload };

  /// All other threads must block SIGINT, SIGTERM and SIGHUP. This one does so from now on.
  Events();
  Events(const Events&) = delete;
  Events& operator=(const Events&) = delete;

  /// Any thread may call it.
  void store_failed(const kv::Error& error);
  [[nodiscard]] Kind wait(int timeout_ms);
  [[nodiscard]] std::string failure();
  /// While a status is set, a second SIGINT or SIGTERM ends the process with it. This is for
  /// times at which nobody calls wait().
  void second_signal_ends_at_once(std::optional<int> status);
  /// From now on SIGINT and SIGTERM end the process with this status, and SIGHUP does nothing.
  void next_signal_ends_at_once(int status);

 private:
  void take(Signal signal);

  port::Mutex mutex_;
  std::condition_variable changed_;
  std::optional<std::string> failure_ CAIRN_GUARDED_BY(mutex_);
  std::optional<int> exit_status_ CAIRN_GUARDED_BY(mutex_);
  std::optional<int> second_exit_status_ CAIRN_GUARDED_BY(mutex_);
  bool signalled_ CAIRN_GUARDED_BY(mutex_) = false;
  bool reload_wanted_ CAIRN_GUARDED_BY(mutex_) = false;
  SignalListener listener_;  // It comes last, because its thread uses the other fields.
};

}  // namespace cairn::tools
