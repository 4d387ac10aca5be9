// Runs the callbacks of a program's asynchronous calls on Options::callback_executor, instead of on
// the node's event loop.
//
// That holds for the calls that the program makes from its own threads, with one exception. A
// blocking call also has a callback, which wakes its thread. That may be the executor's only
// thread, where the callback would never get to run, so it is called directly. Calls that are made
// on the loop, such as the HTTP server's and the renewals of a lock, are answered on the loop.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include "cairn/kv/item.h"
#include "cairn/kv/options.h"

namespace cairn::kv {

/// Marks the calls that this thread begins during the scope's life as plain, that is, blocking.
/// Their callbacks wake the caller, and are not passed to Options::callback_executor.
class PlainCallScope {
 public:
  explicit PlainCallScope(bool active = true) noexcept : before_(std::exchange(current, active)) {}
  ~PlainCallScope() { current = before_; }
  PlainCallScope(const PlainCallScope&) = delete;
  PlainCallScope& operator=(const PlainCallScope&) = delete;

  [[nodiscard]] static bool active() noexcept { return current; }

 private:
  static inline thread_local bool current = false;
  const bool before_;
};

/// Passes callbacks to the program's executor. Any thread may use this class. A posted task may run
/// after the store is gone, so each task holds a shared pointer to this object.
class CallbackExecutor : public std::enable_shared_from_this<CallbackExecutor> {
 public:
  explicit CallbackExecutor(const Options& options)
      : post_(options.callback_executor), log_(options.log) {}

  /// Posts the task to the executor, or runs it on this thread if the executor throws or after
  /// close(). What the task throws is logged.
  void post(std::function<void()> task);
  /// Notes that the store has ended, so the program's executor and log may be gone from now on.
  void close() { closed_ = true; }

  template <class T>
  [[nodiscard]] Callback<T> wrap(Callback<T> done) {
    return [self = shared_from_this(), done = std::move(done)](Result<T> result) mutable {
      self->post([done = std::move(done), kept = std::make_shared<Result<T>>(std::move(result))] {
        done(std::move(*kept));
      });
    };
  }

 private:
  void run(std::function<void()>& task) const noexcept;

  const std::function<void(std::function<void()>)> post_;
  const std::function<void(const LogLine&)> log_;
  std::atomic<bool> closed_{false};
};

}  // namespace cairn::kv
