// The server's own numbers.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "http/etcd/wire/methods.h"
#include "http/etcd/wire/status.h"
#include "http/server/door.h"

namespace cairn::http::etcd {

class Metrics {
 public:
  static constexpr std::size_t kCodes = static_cast<std::size_t>(wire::Code::kUnauthenticated) + 1;

  struct Series {
    std::array<std::uint64_t, kCodes> by_code{};
    DurationHistogram durations;
  };
  struct Refusals {
    std::uint64_t request = 0, connection = 0, memory = 0, watcher = 0;
  };

  /// Pages and unknown methods, for which `method` is null, share one series.
  [[nodiscard]] Series& of(const wire::MethodInfo* method) {
    return method == nullptr ? series_.back() : series_[static_cast<std::size_t>(method->method)];
  }
  [[nodiscard]] std::vector<kv::Sample> samples(Door& door) const;

  Refusals refused;
  std::uint64_t timeouts = 0;
  std::uint64_t withdrawals = 0;  // of failed claims, that are not done yet

 private:
  std::vector<Series> series_ = std::vector<Series>(wire::all_methods().size() + 1);
};

}  // namespace cairn::http::etcd
