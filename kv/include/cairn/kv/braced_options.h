// What braces alone make where a call of <cairn/kv/async.h> takes options. Inside a co_await
// expression gcc 12 destroys an aggregate twice, so these have the options' fields as types without
// a destructor. Programs do not name them.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/held_lease.h"
#include "cairn/kv/item.h"
#include "cairn/kv/lock.h"
#include "cairn/kv/transaction.h"
#include "cairn/kv/watch.h"

namespace cairn::kv::detail {

class BracedFence {
 public:
  BracedFence() = default;
  BracedFence(const Fence& fence)  // NOLINT: converts
      : given_(true), name_(fence.name), token_(fence.token) {}
  BracedFence(const std::optional<Fence>& fence) {  // NOLINT: converts
    if (fence) *this = BracedFence(*fence);
  }
  [[nodiscard]] std::optional<Fence> get() const {
    return given_ ? std::optional(Fence{std::string(name_), token_}) : std::nullopt;
  }

 private:
  bool given_ = false;
  std::string_view name_;
  Revision token_ = 0;
};

struct BracedWriteOptions {
  bool if_absent = false;
  Revision if_revision = 0;
  bool return_previous = false;
  std::string_view idempotency_key{};
  Timeout timeout{};
  std::optional<Revision> require_revision{};
  LeaseId lease = 0;
  std::chrono::milliseconds ttl{0};
  BracedFence fence{};
  bool explain = false;
  operator WriteOptions() const {  // NOLINT: converts
    return {if_absent, if_revision,      return_previous, std::string(idempotency_key),
            timeout,   require_revision, std::nullopt,    lease,
            ttl,       fence.get(),      explain};
  }
};

struct BracedReadOptions {
  Consistency consistency = Consistency::kLinearizable;
  Revision min_revision = 0;
  Timeout timeout{};
  std::chrono::milliseconds max_age{0};
  Revision revision = 0;
  BracedFence fence{};
  bool explain = false;
  operator ReadOptions() const {  // NOLINT: converts
    return {consistency, min_revision, timeout, max_age, revision, fence.get(), explain};
  }
};

/// Stands for `.read = options` with options that have a name.
class NamedReadOptions {
 public:
  NamedReadOptions() = default;
  NamedReadOptions(const ReadOptions& read) : read_(&read) {}              // NOLINT: converts
  operator ReadOptions() const { return read_ ? *read_ : ReadOptions(); }  // NOLINT: converts

 private:
  const ReadOptions* read_ = nullptr;
};

template <class Read>
struct BracedScanOptions {
  std::string_view prefix{};
  std::string_view start{};
  std::string_view end{};
  std::uint32_t limit = ScanOptions().limit;
  bool reverse = false;
  bool keys_only = false;
  bool count_only = false;
  std::string_view cursor{};
  Read read{};
  bool allow_changes = false;
  operator ScanOptions() const {  // NOLINT: converts
    return {std::string(prefix), std::string(start), std::string(end),    limit, reverse,
            keys_only,           count_only,         std::string(cursor), read,  allow_changes};
  }
};

struct BracedRemovePrefixOptions {
  std::uint32_t limit = RemovePrefixOptions().limit;
  std::string_view cursor{};
  Timeout timeout{};
  std::string_view idempotency_key{};
  bool explain = false;
  BracedFence fence{};
  std::string_view start{};
  std::string_view end{};
  operator RemovePrefixOptions() const {  // NOLINT: converts
    return {.limit = limit,
            .cursor = std::string(cursor),
            .timeout = timeout,
            .idempotency_key = std::string(idempotency_key),
            .explain = explain,
            .fence = fence.get(),
            .start = std::string(start),
            .end = std::string(end)};
  }
};

struct BracedTransactOptions {
  std::string_view idempotency_key{};
  Timeout timeout{};
  std::uint32_t attempts_max = TransactOptions().attempts_max;
  BracedFence fence{};
  operator TransactOptions() const {  // NOLINT: converts
    return {std::string(idempotency_key), timeout, attempts_max, fence.get()};
  }
};

struct BracedLockOptions {
  std::chrono::milliseconds ttl = LockOptions().ttl;
  std::optional<std::chrono::milliseconds> wait{};
  std::string_view value{};
  Timeout timeout{};
  operator LockOptions() const {  // NOLINT: converts
    return {.ttl = ttl, .wait = wait, .value = std::string(value), .timeout = timeout};
  }
};

struct BracedHeldLeaseOptions {
  std::chrono::milliseconds ttl = HeldLeaseOptions().ttl;
  std::string_view near{};
  Timeout timeout{};
  operator HeldLeaseOptions() const {  // NOLINT: converts
    return {.ttl = ttl, .near = std::string(near), .timeout = timeout};
  }
};

struct BracedWatchOptions {
  std::string_view key{};
  std::string_view prefix{};
  std::string_view start{};
  std::string_view end{};
  std::optional<Revision> after{};
  std::string_view cursor{};
  bool previous = false;
  std::optional<Event::Kind> only{};
  bool latest = false;
  std::size_t bytes_max = WatchOptions().bytes_max;
  bool initial = false;
  bool cursor_per_event = false;
  operator WatchOptions() const {  // NOLINT: converts
    return {std::string(key),
            std::string(prefix),
            std::string(start),
            std::string(end),
            after,
            std::string(cursor),
            previous,
            only,
            latest,
            bytes_max,
            initial,
            cursor_per_event};
  }
};

struct BracedNextOptions {
  std::optional<std::chrono::milliseconds> wait{};
  Timeout timeout{};
  operator NextOptions() const { return {.wait = wait, .timeout = timeout}; }  // NOLINT: converts
};

}  // namespace cairn::kv::detail
