// Recomputes a group's state hash from its records, while the group is written.
//
// An open read view keeps overwritten data on the disk. So a large group is hashed in slices, each
// in its own view, while the apply thread tracks changes to the items already hashed. The last view
// also supplies the records other than items, and the hash to compare with. A mismatch is reported
// only after a second pass in a single view has confirmed it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "kv/engine/engine.h"

namespace cairn::kv {

/// Only one thread at a time may use a StateCount.
class StateCount {
 public:
  StateCount(std::shared_ptr<Engine> engine, raft::GroupId group)
      : engine_(std::move(engine)), group_(group) {}

  enum class Next { kRead, kTakeView, kDone, kFailed };
  [[nodiscard]] Next next() const { return next_; }
  /// Does the next step. kTakeView must run on the apply thread, and kRead should not.
  void step();

  [[nodiscard]] raft::GroupId group() const { return group_; }
  [[nodiscard]] std::uint64_t bytes() const { return sum_.bytes; }
  /// Says whether the current view keeps too much garbage on the disk. The limit on entries applied
  /// since the view was taken is at least `entries_min`.
  [[nodiscard]] bool is_costly(std::uint64_t entries_min) const;
  /// Says whether more has been written beside the current view than any count may keep.
  [[nodiscard]] bool is_over_limit() const;
  /// After kDone: the last view, and the XOR of its recorded hash with the recomputed hash.
  [[nodiscard]] const StateView& view() const { return *view_; }
  [[nodiscard]] StateBuckets difference() const;

 private:
  void begin();
  bool take_view();
  void choose_slice();
  void read();

  const std::shared_ptr<Engine> engine_;
  const raft::GroupId group_;
  Next next_ = Next::kRead;
  std::unique_ptr<StateView> view_;
  EngineMetrics at_view_;
  std::string prefix_;  // the key prefix of the generation that is being hashed
  std::uint64_t group_bytes_ = 0, all_bytes_ = 0, slices_ = 0;
  StateView::Count sum_;
};

}  // namespace cairn::kv
