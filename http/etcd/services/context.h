// What all connections and calls of the server share. It lives on the loop's thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "cairn/kv/store.h"
#include "http/etcd/services/metrics.h"
#include "http/etcd/transport/exchange.h"
#include "http/server/door.h"

namespace cairn::http::etcd {

struct Context {
  /// It has the program's rights, so calls use it only for what every client may know.
  const kv::Store& store;
  const std::shared_ptr<Door> door;
  Metrics metrics{};
  std::optional<Time> leaderless_since{};
  /// The newest revision that was answered although the replica here lagged too far to apply it.
  kv::Revision answered_ahead = 0;
  /// With the node's id, these two give each put of a claim an idempotency key of its own.
  const Time started = Clock::now();
  std::uint64_t claim_puts = 0;
};

}  // namespace cairn::http::etcd
