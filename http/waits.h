// The requests of one connection that may last long: watches, and reads and locks with `wait`. A
// connection with one of them counts against the limit of watchers instead of that of connections.
#pragma once

#include <cstddef>
#include <cstdint>
#include <stop_token>
#include <utility>
#include <vector>

namespace cairn::http {

/// The sums over all connections of a server.
struct WaitCounts {
  std::size_t requests = 0;
  std::size_t connections = 0;
};

class Waits {
 public:
  explicit Waits(WaitCounts& counts) : counts_(counts) {}
  ~Waits() { clear(); }
  Waits(const Waits&) = delete;
  Waits& operator=(const Waits&) = delete;

  [[nodiscard]] bool empty() const { return waits_.empty(); }

  std::stop_token begin(std::uint64_t id) {
    waits_.emplace_back(id, std::stop_source());
    ++counts_.requests;
    if (waits_.size() == 1) ++counts_.connections;
    return waits_.back().second.get_token();
  }

  /// Returns false if that request did not wait.
  bool end(std::uint64_t id) {
    if (std::erase_if(waits_, [id](const auto& wait) { return wait.first == id; }) == 0)
      return false;
    --counts_.requests;
    if (waits_.empty()) --counts_.connections;
    return true;
  }

  void stop_all() {
    // A stop may be answered at once, which calls end(), so this walks a copy.
    for (auto& [id, source] : std::vector(waits_)) source.request_stop();
  }

  void clear() {
    while (!waits_.empty()) end(waits_.back().first);
  }

 private:
  WaitCounts& counts_;
  std::vector<std::pair<std::uint64_t, std::stop_source>> waits_;
};

}  // namespace cairn::http
