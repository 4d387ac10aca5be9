// How fast lease time runs, and whether it runs while the store is closed.
#pragma once

#include <chrono>
#include <cstdint>

#include "cairn/kv/options.h"

namespace cairn::kv {

/// Lease time runs slow by 500 ppm, the most that NTP speeds a clock up.
[[nodiscard]] inline std::uint64_t lease_ms_in(std::chrono::microseconds time) {
  const auto counted = static_cast<std::uint64_t>(time.count());
  return (counted - counted / 2000) / 1000;
}

[[nodiscard]] inline bool counts_closed_time(const Options& options) {
  return !options.pause_expiry_while_closed && options.peer.empty() && options.cluster.empty() &&
         options.client.empty() && options.http.empty() && options.etcd.empty();
}

}  // namespace cairn::kv
