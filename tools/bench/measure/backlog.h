// Tells whether the queue of an open loop grows, wherever it is: at the clients or in a server.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>

namespace cairn::tools::bench {

/// Keeps the mean latency of each slice of the schedule. A growing queue raises the latency of all
/// late slices. A slow tail or a long link raises all slices alike, and a pause only a few.
class Backlog {
 public:
  using Seconds = std::chrono::duration<double>;

  /// Without a schedule, as in a closed loop, it records nothing.
  Backlog() = default;
  explicit Backlog(Seconds schedule) : schedule_(schedule.count()) {}

  /// `due` counts from the start of the schedule.
  void record(Seconds due, Seconds latency);
  void merge(const Backlog& other);

  /// Says whether the latency has risen by the last third, and still rose in the second half. One
  /// that settles at a higher level belongs to the rate, and is for the targets to judge.
  [[nodiscard]] bool grows() const;
  /// Returns the highest latency before the last third.
  [[nodiscard]] Seconds slowest_early() const { return Seconds(slowest_early_); }

 private:
  struct Slice {
    double count = 0, sum = 0, squares = 0;
  };
  static constexpr std::size_t kSlices = 48, kFirstLateSlice = 32;

  /// Returns how much slower the quickest late slice clearly was than the quickest one before it.
  [[nodiscard]] double rise(std::size_t first, std::size_t first_late) const;

  double schedule_ = 0;
  double slowest_early_ = 0;
  std::array<Slice, kSlices> slices_{};
};

}  // namespace cairn::tools::bench
