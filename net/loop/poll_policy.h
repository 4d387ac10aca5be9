// Decides whether an event loop polls for its next message, or sleeps at once. It reads no clock.
//
// Polling pays only if nearly every poll finds a message, since one in vain costs the CPU time of
// several wake-ups. So a spell of polling begins only after an unbroken run of messages that came
// close together, which costs nothing to observe, and lasts for as long as it has credit.
#pragma once

#include <algorithm>
#include <chrono>

namespace cairn::net {

class PollPolicy {
 public:
  using Micros = std::chrono::microseconds;

  /// One poll lasts at most this long.
  static constexpr Micros kWindow{50};
  /// A gap up to this long counts as close. It exceeds the window, because gaps shrink once this
  /// loop and its peers no longer sleep.
  static constexpr Micros kCloseGap{250};
  /// A poll that finds a message earns this much credit, which is about what a wake-up costs.
  static constexpr Micros kWakeUp{12};
  static constexpr Micros kFirstCredit{800}, kCreditMax{4000};
  /// These bound the length of the run that begins a spell.
  static constexpr unsigned kRunMin = 32, kRunMax = 2048;

  [[nodiscard]] bool should_poll() const { return credit_ > Micros{0}; }

  /// The loop did not poll, and its next message came after `gap`.
  void slept(Micros gap) {
    run_ = gap <= kCloseGap ? run_ + 1 : 0;
    if (run_ < run_needed_) return;
    run_ = 0;
    credit_ = kFirstCredit;
    run_needed_ = std::min(2 * run_needed_, kRunMax);  // unless this spell proves to pay
  }

  /// A poll has found a message within its window.
  void found() {
    credit_ = std::min(credit_ + kWakeUp, kCreditMax);
    if (credit_ == kCreditMax) run_needed_ = kRunMin;
  }

  /// A poll was in vain. `took` exceeds the window if the loop lost its core to another thread, so
  /// a spell on a crowded machine ends at once.
  void missed(Micros took) { credit_ -= took; }

 private:
  Micros credit_{0};
  unsigned run_ = 0;
  unsigned run_needed_ = kRunMin;
};

}  // namespace cairn::net
