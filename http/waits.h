// The requests of one connection that may last long: watches, and reads and locks with `wait`. A
// connection with one of them counts against the limit of watchers instead of that of connections.
#pragma once

#include <cstddef>
#include <cstdint>
#include <stop_token>
#include <utility>
#include <vector>

namespace cairn::http {

class Waits {
 public:
  /// `total` counts those of all connections of a server.
  explicit Waits(std::size_t& total) : total_(total) {}
  ~Waits() { clear(); }
  Waits(const Waits&) = delete;
  Waits& operator=(const Waits&) = delete;

  [[nodiscard]] bool empty() const { return waits_.empty(); }

  std::stop_token begin(std::uint64_t id) {
    waits_.emplace_back(id, std::stop_source());
    ++total_;
    return waits_.back().second.get_token();
  }

  /// Returns false if that request did not wait.
  bool end(std::uint64_t id) {
    if (std::erase_if(waits_, [id](const auto& wait) { return wait.first == id; }) == 0)
      return false;
    --total_;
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
  std::size_t& total_;
  std::vector<std::pair<std::uint64_t, std::stop_source>> waits_;
};

}  // namespace cairn::http
