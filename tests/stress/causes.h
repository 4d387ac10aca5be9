// Decides whether the cluster's state explains an error or a long wait. Any thread may use it.
#pragma once

#include <cstdint>
#include <string>

namespace cairn::stress {

/// Notes that something may hold up requests just now, such as an election or throttled writes.
void note_cause();
/// Says whether monitors look for causes. While they do not, no cause is required.
void set_causes_monitored(bool are_monitored);

/// Measures one call with its repetitions.
class CallTimer {
 public:
  CallTimer();
  /// Fails if the call has outlasted two default timeouts, and no cause was noted around it.
  void require_cause_if_late(const std::string& what) const;

 private:
  std::int64_t began_ms_;
};

}  // namespace cairn::stress
