// Renews a lock or a lease in the background, and releases it. The cluster never ends either before
// its ttl has passed since a grant or renewal. The holder counts from when it sent that request, so
// it gives up before anybody else can see the expiry.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "cairn/kv/driver.h"
#include "cairn/kv/key_value.h"
#include "kv/command/types/stopped.h"
#include "kv/key_value/waiting.h"
#include "wal/port/mutex.h"

namespace cairn::kv::calls {

/// The mutex is held while on_lost runs, so that a release can wait for it. It is recursive because
/// on_lost may use its lock or lease.
class Renewer : public std::enable_shared_from_this<Renewer> {
 public:
  Renewer(const Renewer&) = delete;
  Renewer& operator=(const Renewer&) = delete;
  virtual ~Renewer() = default;

  [[nodiscard]] bool held() const;
  /// Notes that the holder probably runs on an event loop. Call it before asking for the grant.
  void mark_asynchronous() { asynchronous_ = true; }

  // The release calls of a Lock or HeldLease handle, whose `renewer` is null if it holds nothing.
  // Both functions copy the pointer, because a callback that runs at once may destroy the handle.
  [[nodiscard]] static Result<void> release(std::shared_ptr<Renewer> renewer);
  static void async_release(std::shared_ptr<Renewer> renewer, Callback<void> done);
  /// Releases the lock or lease, ignoring errors. Waits for the answer if this thread may block.
  /// An asynchronous holder cannot await a release while an exception unwinds, so it waits briefly.
  static void release_quietly(const std::shared_ptr<Renewer>& renewer) noexcept;

 protected:
  /// A handle that briefly delays the driver's shutdown. It is kept for as long as the cluster may
  /// consider this process the holder.
  using StopHandle = std::shared_ptr<void>;
  struct Terms {
    std::string noun;  // "lock" or "lease"
    Errc lost;         // the cluster's error once the lock or lease has ended
    std::chrono::milliseconds ttl;
    Timeout timeout;
    std::function<void(const Error&)> on_lost;
  };

  Renewer(const KeyValue& kv, Terms terms);

  virtual void send_renewal(Timeout timeout, Callback<void> done) = 0;
  virtual void send_release(Timeout timeout, Callback<void> done) = 0;
  /// Ends a request that waits for the grant. It is called when the driver begins to stop.
  virtual void withdraw() {}

  /// Registers for the driver's stop. Call it before asking for the grant.
  void watch_for_stop();
  /// Begins to renew what was granted or renewed by a request that was sent at `since`.
  void begin_holding(Micros since) CAIRN_REQUIRES(mutex_);
  /// Sends one release without retries, so that others need not wait for the ttl to run out.
  void drop_grant(StopHandle handle);

  [[nodiscard]] Driver& driver() const { return *kv_.driver(); }
  [[nodiscard]] Micros renewal_interval() const;
  [[nodiscard]] static Error stopping() {
    return stopped_for_good("the store or client is stopping");
  }
  /// Sends a request whose answer matters only if it is an error.
  template <class Asked>
  void send(Asked asked, Callback<void> done) {
    kv_.async_ask(std::move(asked),
                  [done = std::move(done)](const Result<typename Asked::Reply>& reply) {
                    reply ? done({}) : done(reply.error());
                  });
  }

  KeyValue kv_;
  const std::chrono::milliseconds timeout_;
  mutable port::RecursiveMutex mutex_;
  StopHandle stop_handle_ CAIRN_GUARDED_BY(mutex_);
  bool driver_stops_ CAIRN_GUARDED_BY(mutex_) = false;

 private:
  enum class Phase { kAcquiring, kHeld, kLost, kReleased };

  void renewed(Micros since) CAIRN_REQUIRES(mutex_);
  void while_held(Micros delay, void (Renewer::*step)()) CAIRN_REQUIRES(mutex_);
  void renew() CAIRN_REQUIRES(mutex_);
  void renewal_answered(Micros sent, const Result<void>& answer) CAIRN_REQUIRES(mutex_);
  void expire() CAIRN_REQUIRES(mutex_);
  void lose(const Error& why) CAIRN_REQUIRES(mutex_);

  void driver_stops();
  void begin_release(Callback<void> done);
  [[nodiscard]] Result<void> release_briefly();
  void release_until(Micros deadline, unsigned failures, Callback<void> done);

  const Terms terms_;
  std::string renewal_failure_ CAIRN_GUARDED_BY(mutex_);
  Phase phase_ CAIRN_GUARDED_BY(mutex_) = Phase::kAcquiring;
  Micros valid_until_ CAIRN_GUARDED_BY(mutex_){0};
  unsigned failed_renewals_ CAIRN_GUARDED_BY(mutex_) = 0;
  bool asynchronous_ = false;
};

}  // namespace cairn::kv::calls
