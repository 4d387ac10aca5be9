// A budget for a partition's writes until a background job takes its next step. A job that grants
// less than each step processes finishes under any load. The class does no I/O.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

namespace cairn::kv {

struct WriteCost {
  std::uint64_t bytes = 0;  // in the write buffer
  std::uint64_t records = 0;
};

class WriteAllowance {
 public:
  using Time = std::chrono::microseconds;

  /// `why` ends the sentence "writes are slowed down, because".
  explicit WriteAllowance(const char* why) : why_(why) {}

  /// Sets a new budget. Any overdraft of the previous budget counts against it.
  void grant(WriteCost amount, Time now) {
    if (!granted_at_) used_ = {};
    used_.bytes -= std::min(used_.bytes, granted_.bytes);
    used_.records -= std::min(used_.records, granted_.records);
    granted_ = amount;
    granted_at_ = now;
  }
  /// Removes the limit on writes until the next grant().
  void lift() { granted_at_.reset(); }
  /// Removes a limit older than kHoldsFor, so that a stuck job does not block writes.
  void lift_if_stale(Time now) {
    if (granted_at_ && now - *granted_at_ > kHoldsFor) lift();
  }

  void spend(WriteCost cost) {
    for (WriteCost* const sum : {&used_, &written_}) {
      sum->bytes += cost.bytes;
      sum->records += cost.records;
    }
  }
  [[nodiscard]] bool is_used_up() const {
    return granted_at_ && (used_.bytes >= granted_.bytes || used_.records >= granted_.records);
  }
  /// Returns what was written since the last call, with or without a grant.
  [[nodiscard]] WriteCost take_written() { return std::exchange(written_, {}); }
  [[nodiscard]] const char* why() const { return why_; }

 private:
  static constexpr Time kHoldsFor = std::chrono::seconds{2};

  const char* why_;
  WriteCost granted_, used_, written_;
  std::optional<Time> granted_at_;
};

}  // namespace cairn::kv
