// Simulates the duration of one node's flushes and compactions, which otherwise take no time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>

#include "kv/engine/storage/leveldb/merge_backlog.h"
#include "kv/sim/world/event_queue.h"

namespace cairn::kv::sim {

class SimMerges final : public MergeTimer {
 public:
  /// `block` makes the node's apply thread wait until the given time.
  SimMerges(const EventQueue& queue, std::uint64_t bytes_per_second,
            std::function<void(Time)> block)
      : queue_(queue), bytes_per_second_(bytes_per_second), block_(std::move(block)) {}

  /// Sets the compaction speed; 0 makes compactions instant. Work in progress ends now.
  void set_rate(std::uint64_t bytes_per_second) {
    bytes_per_second_ = bytes_per_second;
    busy_until_ = std::min(busy_until_, queue_.now());
    hung_until_ = {};
  }
  /// Simulates a compaction that hangs, writing nothing until `until`.
  void hang(Time until) {
    hung_since_ = stuck_since();
    hung_until_ = std::max(hung_until_, until);
    busy_until_ = std::max(busy_until_, until);
  }
  [[nodiscard]] Time stuck_since() const {
    return queue_.now() < hung_until_ ? hung_since_ : queue_.now();
  }
  void begin_life() {
    set_rate(bytes_per_second_);
    written_bytes_ = 0;
  }
  [[nodiscard]] Time busy_until() const { return busy_until_; }
  /// Counts how often the apply thread had to wait.
  [[nodiscard]] std::uint64_t blocks() const { return blocks_; }

  void count(std::uint64_t written_bytes) override {
    const std::uint64_t before = std::exchange(written_bytes_, written_bytes);
    if (written_bytes <= before || bytes_per_second_ == 0) return;
    const std::uint64_t takes = (written_bytes - before) * 1'000'000 / bytes_per_second_;
    busy_until_ = std::max(busy_until_, queue_.now()) + Time(static_cast<std::int64_t>(takes));
  }
  bool is_busy() const override { return queue_.now() < busy_until_; }
  wal::Executor::Activity activity() const override {
    const Time moved_at = std::max(queue_.now(), hung_until_);  // Progress stops during a hang.
    return {is_busy(), static_cast<std::uint64_t>(moved_at.count())};
  }
  void block_writer() override {
    ++blocks_;
    block_(busy_until_);
  }

 private:
  const EventQueue& queue_;
  std::uint64_t bytes_per_second_;
  const std::function<void(Time)> block_;
  std::uint64_t written_bytes_ = 0, blocks_ = 0;
  Time busy_until_{0}, hung_since_{0}, hung_until_{0};
};

}  // namespace cairn::kv::sim
