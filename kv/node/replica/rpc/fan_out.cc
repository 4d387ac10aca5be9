#include "kv/node/replica/rpc/fan_out.h"

#include <algorithm>
#include <cstdint>
#include <optional>

#include "kv/command/codec/moved.h"
#include "kv/command/types/invariant.h"

namespace cairn::kv {
namespace {

class PartitionVisit : public std::enable_shared_from_this<PartitionVisit> {
 public:
  PartitionVisit(const PartitionMap& map, SelectGroups select, PartitionStep<void> step,
                 Callback<void> done, const FanOut& how)
      : map_(map),
        select_(std::move(select)),
        step_(std::move(step)),
        done_(std::move(done)),
        how_(how) {}

  void begin_attempt() {
    CAIRN_INVARIANT(running_ == 0, "a visit is repeated only after all its steps have ended");
    if (attempts_++ == how_.attempts_max) return finish(keys_moved());
    epoch_ = map_.epoch();
    groups_ = select_(map_);
    next_ = 0;
    failure_.reset();
    advance();
  }

 private:
  [[nodiscard]] bool must_repeat() const {
    return map_.epoch() != epoch_ && (!failure_ || failure_->code == Errc::kNoLeader);
  }

  void step_ended(const Result<void>& result) {
    CAIRN_INVARIANT(running_ > 0, "each step of a visit ends once");
    --running_;
    if (!done_) return;
    if (!result && (!failure_ || must_repeat())) failure_ = result.error();
    advance();
  }

  void advance() {
    if (must_repeat()) {
      if (running_ == 0) begin_attempt();
    } else if (failure_) {
      if (running_ == 0 || !how_.awaits_all) finish(*failure_);
    } else if (running_ == 0 && next_ == groups_.size()) {
      finish({});
    } else {
      start_steps();
    }
  }

  /// Starts steps in a loop, not by recursion, since a step may call back before it returns.
  void start_steps() {
    if (std::exchange(starting_, true)) return;
    const auto self = shared_from_this();
    while (done_ && !failure_ && !must_repeat() && next_ < groups_.size() &&
           running_ < how_.running_max) {
      const std::size_t first = next_;
      const std::size_t count = std::min(groups_.size() - first, how_.running_max - running_);
      // Count the whole batch as running first, so that no retry begins before all its steps start.
      running_ += count;
      next_ += count;
      for (std::size_t i = first; i < first + count; ++i)
        step_(i, groups_[i], [self](const Result<void>& result) { self->step_ended(result); });
    }
    starting_ = false;
  }

  void finish(Result<void> outcome) { std::exchange(done_, nullptr)(std::move(outcome)); }

  const PartitionMap& map_;
  const SelectGroups select_;
  const PartitionStep<void> step_;
  Callback<void> done_;  // empty once it has been called
  const FanOut how_;
  unsigned attempts_ = 0;
  std::uint32_t epoch_ = 0;
  std::vector<raft::GroupId> groups_;
  std::size_t next_ = 0;
  std::size_t running_ = 0;
  std::optional<Error> failure_;
  bool starting_ = false;
};

}  // namespace

void visit_partitions(const PartitionMap& map, SelectGroups select, PartitionStep<void> step,
                      Callback<void> done, const FanOut& how) {
  std::make_shared<PartitionVisit>(map, std::move(select), std::move(step), std::move(done), how)
      ->begin_attempt();
}

}  // namespace cairn::kv
