// A lock that KeyValue::lock() has acquired. It is renewed in the background and released by its
// destructor.
//
//   auto lock = store.lock("report").value();
//   auto was = store.get("report/state", {.fence = lock.fence()}).value();
//   store.put("report/state", next(was), {.fence = lock.fence()}).value();
//
// A holder that is paused can lose the lock before it notices. Only the fence stops such a holder's
// writes, so pass it with every read and write of the data that the lock protects.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "cairn/kv/item.h"

namespace cairn::kv {

struct LockOptions {
  /// How long the lock outlives a holder that dies, from 1 s to 30 days. It is renewed after each
  /// third of this time.
  std::chrono::milliseconds ttl = std::chrono::seconds{10};
  /// How long to wait for other holders before failing with kLockHeld; 0 only tries. Empty: until
  /// the lock is granted, also while the cluster cannot be reached.
  std::optional<std::chrono::milliseconds> wait{};
  /// What others see of the holder, such as the address of an elected leader.
  std::string value{};
  /// Called once if the lock is lost before it is released, like any callback of the store. The
  /// error is kLockLost if the cluster says so or no renewal succeeded within `ttl`, and
  /// kShuttingDown if the store stops. A stop releases the lock as soon as on_lost has returned.
  std::function<void(const Error&)> on_lost{};
  /// A stop request ends the wait with kCancelled within 250 ms, and a later grant is given back.
  /// It does nothing to a lock that the caller has got.
  std::stop_token stop{};
  /// How long the cluster may take to answer. With a `wait`, acquiring ends within `wait` +
  /// `timeout`. Releasing the lock, also in the destructor, ends within this time. By default it is
  /// the timeout of the store or client.
  Timeout timeout{};
};

/// A Lock is thread-safe. It may outlive its store, which releases the lock when it stops.
class Lock {
 public:
  /// Makes an object that holds no lock.
  Lock() = default;
  /// Releases the lock and waits for that, for LockOptions::timeout at most. It does not wait in a
  /// callback, or after async_release(). While an exception unwinds the stack, a lock from
  /// async_lock() waits 250 ms at most. Its release then goes on in the background.
  ~Lock();
  Lock(Lock&&) noexcept = default;
  /// Releases this lock, and takes over the lock of `other`.
  Lock& operator=(Lock&& other) noexcept;

  /// Returns the fencing token, which is higher than that of every earlier holder.
  [[nodiscard]] Revision token() const;
  /// Returns the name and the token, for the `fence` of reads, writes and transactions.
  [[nodiscard]] Fence fence() const;
  /// Says whether the lock is still held, as far as this machine's clock can tell.
  [[nodiscard]] bool held() const;

  /// Releases the lock. It fails with kLockLost if the lock was lost before. After any other error
  /// the lock ends with its ttl. LockOptions::on_lost is not called once this has returned.
  [[nodiscard]] Result<void> release();
  /// Like release(), with the result given to `done`.
  void async_release(Callback<void> done);

  class State;

 private:
  explicit Lock(std::shared_ptr<State> state);
  void give_back() noexcept;
  std::shared_ptr<State> state_;
};

/// The task of KeyValue::run_with_lock(). It gives `lock.fence()` to its reads and writes, and
/// returns soon after `stop` is requested, which happens when the lock is lost or the caller stops.
using LockedTask = std::function<Result<void>(const Lock& lock, std::stop_token stop)>;

}  // namespace cairn::kv
