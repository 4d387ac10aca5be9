// Remembers the limits on connections and watches at which a node has lately refused clients, so
// that its status can warn the operator and name the setting to raise.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "cairn/kv/status.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

enum class RefusedAt : std::uint8_t {
  kHttpConnections,
  kHttpWatchers,
  kEtcdConnections,
  kEtcdWatchers,
  kClientConnections,
};

/// Any thread may use this class.
class RecentRefusals {
 public:
  using Time = std::chrono::steady_clock::time_point;

  /// Records a refusal. `most` is the current value of the limit.
  void note(RefusedAt limit, std::size_t most, Time now = std::chrono::steady_clock::now());
  /// Adds a warning for each limit that has refused something in the last five minutes.
  void add_warnings(std::vector<NodeWarning>& out,
                    Time now = std::chrono::steady_clock::now()) const;

 private:
  struct Latest {
    Time at;
    std::size_t most = 0;
  };

  mutable port::Mutex mutex_;
  std::map<RefusedAt, Latest> latest_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
