// What the connections and calls of the server share: a Context for those of each thread, and one
// SharedState.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "cairn/kv/store.h"
#include "http/etcd/services/metrics.h"
#include "http/etcd/transport/exchange.h"
#include "http/server/door.h"
#include "wal/port/mutex.h"

namespace cairn::http::etcd {

/// Any thread may use it.
struct SharedState {
  explicit SharedState(std::size_t threads) : metrics(threads) {}

  std::vector<Metrics> metrics;                     // by Context
  std::atomic<Time> leaderless_since{Time::max()};  // max() while a leader is known
  /// The newest revision that was answered although the replica here lagged too far to apply it.
  std::atomic<kv::Revision> answered_ahead{0};
  std::atomic<std::uint64_t> withdrawals{0};  // of failed claims, that are not done yet
  port::Mutex withdrawals_mutex;              // held to lower that number, or to wait for that
  std::condition_variable withdrawal_ended;
  /// With the node's id, these two give each put of a claim an idempotency key of its own.
  const Time started = Clock::now();
  std::atomic<std::uint64_t> claim_puts{0};
};

/// Only its door's thread uses it.
struct Context {
  /// These two have the program's rights, so calls use them only for what every client may know.
  const kv::Store& store;
  [[nodiscard]] Backend& backend() const { return door->handlers().backend; }

  const std::shared_ptr<Door> door;
  const std::shared_ptr<SharedState> shared;
  Metrics& metrics;
};

}  // namespace cairn::http::etcd
