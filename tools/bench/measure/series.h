// What happened when: a slot for each second of a phase, and the longest time without a write.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <vector>

#include "tools/lib/histogram.h"

namespace cairn::tools::bench {

/// Slots of a second; of two, four … once there are more than kSlotsMax, so that memory is bounded.
class Series {
 public:
  struct Slot {
    std::uint64_t operations = 0;  // that ended in it, well or ill
    std::uint64_t errors = 0;
    std::uint64_t writes = 0;  // acknowledged
    CoarseHistogram latency{};
  };
  static constexpr std::size_t kSlotsMax = 3600;
  /// A short phase also has slots of a tenth of a second, in which a brief outage shows.
  static constexpr std::chrono::milliseconds kFineWidth{100};
  static constexpr std::size_t kFineSlotsMax = 300;

  void succeeded(std::chrono::nanoseconds since_start, std::uint64_t latency, bool write);
  void failed(std::chrono::nanoseconds since_start);
  void merge(const Series& other);

  [[nodiscard]] const std::vector<Slot>& slots() const { return slots_; }
  [[nodiscard]] std::chrono::seconds width() const { return width_; }
  /// It is empty once the phase has outlasted kFineSlotsMax of them.
  [[nodiscard]] const std::vector<Slot>& fine_slots() const { return fine_slots_; }

 private:
  Slot& slot_of(std::chrono::nanoseconds since_start);
  /// Returns null unless the phase is still short.
  Slot* fine_slot_of(std::chrono::nanoseconds since_start);
  void drop_fine_slots();
  void widen();

  std::vector<Slot> slots_;
  std::chrono::seconds width_{1};
  std::vector<Slot> fine_slots_;
  bool is_short_ = true;
};

/// The longest time of a phase in which no write was acknowledged. Copies share their state, so
/// that the lanes of a phase, on any threads, fill each other's gaps.
class WriteTimes {
 public:
  struct Gap {
    std::chrono::milliseconds from{0};
    std::chrono::milliseconds length{0};
  };
  void acknowledged(std::chrono::nanoseconds since_start);
  /// The longest time without a write between the begin of the phase and `end`.
  [[nodiscard]] Gap longest_gap(std::chrono::milliseconds end) const;

 private:
  struct Shared {
    std::atomic<std::uint64_t> last{0};     // in milliseconds
    std::atomic<std::uint64_t> longest{0};  // its length in the upper half, its begin in the lower
  };
  std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

}  // namespace cairn::tools::bench
