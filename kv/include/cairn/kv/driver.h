// The few primitives that every call of KeyValue (<cairn/kv/key_value.h>) is made of. A Store, a
// Client and a simulated node each have a driver. A program needs this header only to write one of
// its own, such as a wrapper that injects failures in a test.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "cairn/kv/item.h"
#include "cairn/kv/options.h"
#include "cairn/kv/request.h"
#include "cairn/kv/tracing.h"

namespace cairn::kv {

class DirectSnapshot;
class RetryTurns;

/// Every callback runs once, on the driver's one thread. It runs inside the call only if the call
/// is refused at once. A driver outlives its store, and then answers with kShuttingDown.
class Driver {
 public:
  Driver() = default;
  Driver(const Driver&) = delete;
  Driver& operator=(const Driver&) = delete;
  virtual ~Driver() = default;

  /// These carry out the calls of KeyValue that have the same names. `done` is never empty.
  virtual void put(std::string&& key, std::string&& value, WriteOptions&& options,
                   Callback<PutResult>&& done) = 0;
  virtual void remove(std::string&& key, WriteOptions&& options, Callback<RemoveResult>&& done) = 0;
  virtual void write(WriteBatch&& batch, WriteOptions&& options, Callback<BatchResult>&& done) = 0;
  virtual void remove_prefix(std::string&& prefix, RemovePrefixOptions&& options,
                             Callback<RemovePrefixResult>&& done) = 0;
  virtual void get(std::string&& key, ReadOptions&& options, Callback<ReadResult>&& done) = 0;
  virtual void scan(ScanOptions&& options, Callback<ScanResult>&& done) = 0;
  /// Carries out a request. Later releases add kinds, so forward or refuse unknown kinds.
  virtual void request(Request&& request, Callback<Reply>&& done) = 0;

  /// Calls `done` after `delay`. It fails only when the driver has stopped for good.
  virtual void after(std::chrono::microseconds delay, Callback<void>&& done) = 0;
  /// Returns the time of a clock that never goes back, and runs on while the machine sleeps.
  [[nodiscard]] virtual std::chrono::microseconds now() const = 0;
  /// Returns a random number for jitter and for names that must be unique.
  [[nodiscard]] virtual std::uint64_t random() = 0;
  /// Returns the default timeout of a call.
  [[nodiscard]] virtual std::chrono::milliseconds timeout() const = 0;

  using Wake = std::function<void()>;
  /// Calls `begin` with a Wake function, and blocks until that function is called. Where the caller
  /// must not block, such as in a callback, it fails without calling `begin`.
  [[nodiscard]] virtual Result<void> wait(const std::function<void(Wake)>& begin) = 0;

  /// Calls `task` on the driver's thread when a stop begins, or inside this call if one has begun.
  /// The driver then serves requests for a short time more, until the returned handle is dropped.
  /// Locks are released in this way. A driver that wraps another should pass the call on.
  [[nodiscard]] virtual std::shared_ptr<void> before_stop(const std::function<void()>& /*task*/) {
    return nullptr;
  }

  /// Fast paths that a blocking read tries first. They answer on the caller's thread, or return
  /// nullopt to fall back to get() or scan().
  [[nodiscard]] virtual std::optional<ReadResult> try_get(std::string_view /*key*/,
                                                          const ReadOptions& /*options*/) {
    return std::nullopt;
  }
  [[nodiscard]] virtual std::optional<ScanResult> try_scan(const ScanOptions& /*options*/) {
    return std::nullopt;
  }
  /// Visits items on the caller's thread and counts them. Returns false if scan() has to go on from
  /// `options.cursor`, which it has moved past the visited ones.
  [[nodiscard]] virtual bool try_for_each(ScanOptions& /*options*/,
                                          const std::function<bool(const Item&)>& /*visit*/,
                                          std::uint64_t& /*visited*/) {
    return false;
  }

  /// For a driver that runs callbacks on the program's executor. inner() returns the same driver
  /// without the executor, or null to mean this driver. Locks, watches and blocking calls use it,
  /// so that they never wait for the program. hand_over() runs a task on the executor.
  [[nodiscard]] virtual std::shared_ptr<Driver> inner() { return nullptr; }
  virtual void hand_over(std::function<void()>&& task) { task(); }

  /// Returns the same driver for calls within a trace, or null if it cannot pass a trace on.
  [[nodiscard]] virtual std::shared_ptr<Driver> traced(const TraceParent& /*parent*/) {
    return nullptr;
  }

  /// Returns the queues that order this driver's conflicting transactions. With null, each
  /// transaction backs off at random. A driver that wraps another should forward the call.
  [[nodiscard]] virtual std::shared_ptr<RetryTurns> retry_turns() { return nullptr; }

  /// For a driver that retries. Returns the same driver for calls that are not sent again after a
  /// stop of this token, which replaces any earlier one. Null means this driver.
  [[nodiscard]] virtual std::shared_ptr<Driver> stoppable(const std::stop_token& /*stop*/) {
    return nullptr;
  }

  /// Returns how long the cluster keeps the answer to an idempotency key. try_transact() gives each
  /// commit such a key, and sends it again for half of this time at most. With nullopt it uses no
  /// key, and leaves lost answers to the driver. A driver that wraps another should forward the
  /// call.
  [[nodiscard]] virtual std::optional<std::chrono::milliseconds> idempotency_window() const {
    return Options().idempotency_window;
  }

  /// A fast path like try_get(), for get_many() and the reads of a blocking transaction. With null
  /// they are sent as requests.
  [[nodiscard]] virtual std::shared_ptr<DirectSnapshot> try_snapshot() { return nullptr; }

  /// Fast paths that a blocking write tries first. They block until they have the result, and may
  /// consume what they can change. Or they change nothing, and return nullopt to fall back to
  /// put(), remove(), write() or request().
  [[nodiscard]] virtual std::optional<Result<PutResult>> try_put(std::string_view /*key*/,
                                                                 std::string_view /*value*/,
                                                                 WriteOptions& /*options*/) {
    return std::nullopt;
  }
  [[nodiscard]] virtual std::optional<Result<RemoveResult>> try_remove(std::string_view /*key*/,
                                                                       WriteOptions& /*options*/) {
    return std::nullopt;
  }
  [[nodiscard]] virtual std::optional<Result<BatchResult>> try_write(const WriteBatch& /*batch*/,
                                                                     WriteOptions& /*options*/) {
    return std::nullopt;
  }
  [[nodiscard]] virtual std::optional<Result<Reply>> try_request(Request& /*request*/) {
    return std::nullopt;
  }
};

}  // namespace cairn::kv
