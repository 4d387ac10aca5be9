// What the calls that consist of several requests share: waiting for a callback, and pausing before
// another attempt.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "cairn/kv/driver.h"
#include "cairn/kv/key_value.h"

namespace cairn::kv::calls {

using Micros = std::chrono::microseconds;

/// A long wait sets a series of timers of this length. Timers cannot be cancelled, and long ones
/// would pile up.
inline constexpr Micros kTimerMax = std::chrono::seconds{1};
/// How long a cancelled request waits for its node, which can say that nothing was granted. The
/// headers promise 250 ms, which leaves room for a late timer.
inline constexpr Micros kCancelGrace = std::chrono::milliseconds{150};

/// Turns an asynchronous call into a blocking one. `begin` gets the callback for the answer.
template <class T, class Begin>
[[nodiscard]] Result<T> wait_for(Driver& driver, Begin&& begin) {
  // Shared, because the simulator gives up on a call that is never answered.
  const auto answer = std::make_shared<std::optional<Result<T>>>();
  const Result<void> waited = driver.wait([&](Driver::Wake wake) {
    begin(Callback<T>([answer, wake = std::move(wake)](Result<T> result) {
      answer->emplace(std::move(result));
      wake();
    }));
  });
  if (!waited) return waited.error();
  return std::move(**answer);
}

/// Returns `done`, or a callback that drops the answer if `done` is empty.
template <class T>
[[nodiscard]] Callback<T> or_dropped(Callback<T> done) {
  if (done) return done;
  return [](const Result<T>&) {};
}

/// Fails a call on the callback thread, as the driver would.
template <class T>
void refuse_soon(KeyValue& kv, const Error& error, Callback<T> done) {
  kv.async_sleep({},
                 [error, done = or_dropped(std::move(done))](const Result<void>&) { done(error); });
}

/// Returns the handle for the internal requests of a multi-step call (see Driver::inner()).
[[nodiscard]] inline KeyValue inner_of(const KeyValue& kv) {
  std::shared_ptr<Driver> inner = kv.driver()->inner();
  return inner ? KeyValue(std::move(inner)) : kv;
}

/// Wraps the program's callback so that it runs on the program's executor, if there is one.
template <class T>
[[nodiscard]] Callback<T> handed_over(const std::shared_ptr<Driver>& driver, Callback<T> done) {
  if (!done) return or_dropped(std::move(done));
  if (!driver->inner()) return done;
  return [driver, done = std::move(done)](Result<T> result) {
    driver->hand_over(
        [done, kept = std::make_shared<Result<T>>(std::move(result))] { done(std::move(*kept)); });
  };
}

/// Returns a random pause below a bound that starts at `first` and doubles with each failure.
[[nodiscard]] inline Micros backoff(Driver& driver, unsigned failures, Micros first, Micros most) {
  const Micros bound = std::min(most, first * (std::int64_t{1} << std::min(failures, 20U)));
  return Micros(1 + driver.random() % static_cast<std::uint64_t>(bound.count()));
}

/// Returns the pause before a request is sent again that failed for want of a node or a leader.
[[nodiscard]] inline Micros pause_after(Driver& driver, unsigned failures) {
  return backoff(driver, failures, std::chrono::milliseconds{20}, std::chrono::milliseconds{500});
}

/// Says whether the error may clear by itself. kUpgradePending does not: it needs an operator.
[[nodiscard]] inline bool is_transient(const Error& error) {
  return error.code == Errc::kOutcomeUnknown ||
         (retryable(error.code) && error.code != Errc::kUpgradePending &&
          error.reason != ErrorReason::kRemoved);
}

/// Returns what is left until a deadline.
[[nodiscard]] inline Timeout time_until(const Driver& driver, Micros deadline) {
  return deadline - driver.now();
}

/// Returns `usual`, or what is left until the deadline if that is less.
[[nodiscard]] inline Timeout timeout_within(const Driver& driver, Micros deadline,
                                            std::chrono::milliseconds usual) {
  return deadline - driver.now() >= usual ? Timeout(usual) : time_until(driver, deadline);
}

/// Returns when a wait that begins now ends. No wait given, or one of centuries, never ends.
[[nodiscard]] inline Micros end_of_wait(const Driver& driver,
                                        std::optional<std::chrono::milliseconds> wait) {
  constexpr std::chrono::milliseconds kEndless = std::chrono::years{100};
  return driver.now() + std::clamp(wait.value_or(kEndless), {}, kEndless);
}

/// Returns how long one request may wait: until `end`, but no longer than `most`.
[[nodiscard]] inline std::chrono::milliseconds wait_until(const Driver& driver, Micros end,
                                                          std::chrono::milliseconds most) {
  return std::clamp(std::chrono::ceil<std::chrono::milliseconds>(end - driver.now()), {}, most);
}

[[nodiscard]] inline Error given_no_time() {
  return Error(Errc::kTimeout, "the call was given no time");
}

[[nodiscard]] inline Error empty_prefix() {
  return Error(
      Errc::kBadRequest,
      "an empty prefix would delete every key: call remove_all() with all_keys if you mean "
      "that");
}

[[nodiscard]] inline Error cancelled(Committed committed = Committed::kNo) {
  return Error(Errc::kCancelled, "the call was cancelled", committed);
}

/// Returns the error of a transaction that only reads. Such a transaction may go through the log
/// and lose its answer there, but it has no outcome that could be unknown.
[[nodiscard]] inline Error as_read_error(Error error) {
  if (error.code == Errc::kOutcomeUnknown) error.code = Errc::kTimeout;
  error.committed = Committed::kNo;
  return error;
}

/// Runs a program's function and turns its exceptions into errors, because inside a callback nobody
/// else could catch them.
template <class Function>
[[nodiscard]] Result<void> guarded(Function&& function) {
  try {
    function();
    return {};
  } catch (const Exception& thrown) {
    return Error(thrown.error().code, thrown.error().detail).because(thrown.error().reason);
  } catch (...) {
    // The exception's text is left out, because it may hold a key or a value.
    return Error(Errc::kBadRequest, "the caller's function threw an exception");
  }
}

}  // namespace cairn::kv::calls
