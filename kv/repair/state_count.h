// Recomputes a group's state hash from its records, while the group is written.
//
// A view keeps all that is overwritten after it on the disk. So a large group is counted in slices
// of its items, each in a view of its own, and the apply thread sums up the changes of the items
// that have been counted. The last view also gives the records that are no items, and the hash to
// compare with. A difference is believed only when a count in a single view has confirmed it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "kv/engine/engine.h"

namespace cairn::kv {

/// One thread at a time may use it.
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
  /// Says whether the present view keeps too much garbage on the disk. It may outlast
  /// `entries_min` entries in any case.
  [[nodiscard]] bool is_costly(std::uint64_t entries_min) const;
  /// Once it is done, these give the last view, and by how much the records differ from its hash.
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
  std::string prefix_;  // of the generation that is counted
  std::uint64_t group_bytes_ = 0, all_bytes_ = 0, slices_ = 0;
  StateView::Count sum_;
};

}  // namespace cairn::kv
