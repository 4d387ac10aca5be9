// The server's own numbers for one thread. Any thread may add them to a sum of its own.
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
    net::Tally started;
    std::array<net::Tally, kCodes> by_code{};
    DurationHistogram durations;

    void operator+=(const Series& other) {
      started += other.started;
      add_each(by_code, other.by_code);
      durations += other.durations;
    }
  };
  struct Refusals {
    net::Tally request, connection, memory, watcher;
  };

  /// Pages and unknown methods, for which `method` is null, share one series.
  [[nodiscard]] Series& of(const wire::MethodInfo* method) {
    return method == nullptr ? series_.back() : series_[static_cast<std::size_t>(method->method)];
  }
  [[nodiscard]] const Series& of(const wire::MethodInfo& method) const {
    return series_[static_cast<std::size_t>(method.method)];
  }
  void operator+=(const Metrics& other);
  [[nodiscard]] std::vector<kv::Sample> samples(const SharedByDoors& doors,
                                                std::uint64_t withdrawals) const;

  Refusals refused;
  net::Tally timeouts;
  net::Tally received_bytes, sent_bytes;  // of requests and responses

 private:
  std::vector<Series> series_ = std::vector<Series>(wire::all_methods().size() + 1);
};

}  // namespace cairn::http::etcd
