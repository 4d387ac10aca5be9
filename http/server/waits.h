// The requests of one connection that may last long: watches, and reads and locks with `wait`. A
// connection with one of them counts against the limit of watchers instead of that of connections.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <stop_token>
#include <vector>

#include "kv/command/util/fair_share.h"
#include "wal/port/mutex.h"

namespace cairn::http {

/// The sums over all connections of a server. Any thread may use it.
class WaitCounts {
 public:
  /// Gives the caller one more of `most` places, if that is fair.
  [[nodiscard]] bool take(std::uint64_t caller, std::size_t most) {
    const std::lock_guard lock(mutex_);
    if (requests_ >= most) return false;
    std::size_t& own = by_caller_[caller];
    if (caller != 0 && kv::exceeds_fair_share(own, 1, most - requests_)) return false;
    ++own;
    ++requests_;
    return true;
  }
  void give_back(std::uint64_t caller) {
    const std::lock_guard lock(mutex_);
    --requests_;
    if (--by_caller_[caller] == 0) by_caller_.erase(caller);
  }
  [[nodiscard]] std::size_t requests() const {
    const std::lock_guard lock(mutex_);
    return requests_;
  }

 private:
  mutable port::Mutex mutex_;
  std::size_t requests_ CAIRN_GUARDED_BY(mutex_) = 0;
  std::map<std::uint64_t, std::size_t> by_caller_ CAIRN_GUARDED_BY(mutex_);  // by Guest::identity()
};

class Waits {
 public:
  explicit Waits(WaitCounts& total) : total_(total) {}
  ~Waits() { clear(); }
  Waits(const Waits&) = delete;
  Waits& operator=(const Waits&) = delete;

  [[nodiscard]] bool empty() const { return waits_.empty(); }

  /// Returns nothing if the caller may not have one more of the server's `most` places.
  [[nodiscard]] std::optional<std::stop_token> begin(std::uint64_t id, std::uint64_t caller,
                                                     std::size_t most) {
    const Wait& wait = waits_.emplace_back(Wait{id, caller, std::stop_source()});
    if (total_.take(caller, most)) return wait.stop.get_token();
    waits_.pop_back();
    return std::nullopt;
  }

  /// Returns false if that request did not wait.
  bool end(std::uint64_t id) {
    const auto wait = std::ranges::find(waits_, id, &Wait::id);
    if (wait == waits_.end()) return false;
    total_.give_back(wait->caller);
    waits_.erase(wait);
    return true;
  }

  /// Stops the wait and ends it.
  void stop(std::uint64_t id) {
    const auto wait = std::ranges::find(waits_, id, &Wait::id);
    if (wait == waits_.end()) return;
    std::stop_source source = wait->stop;
    end(id);
    source.request_stop();
  }

  void stop_all() {
    // A stop may be answered at once, which calls end(), so this walks a copy.
    for (Wait& wait : std::vector(waits_)) wait.stop.request_stop();
  }

  void clear() {
    while (!waits_.empty()) end(waits_.back().id);
  }

 private:
  struct Wait {
    std::uint64_t id = 0, caller = 0;
    std::stop_source stop;
  };

  WaitCounts& total_;
  std::vector<Wait> waits_;
};

}  // namespace cairn::http
