// Deletes a prefix partition by partition, with one atomic step in each.
//
// A pass over the partitions uses the partition map of its first step, and ends when its steps have
// covered the whole hash range. If a group has been resharded since, keys may have moved to a
// partition already visited, so another pass begins. Only the steps' answers decide what comes
// next, so a retried request takes the same steps and gets the same answers.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "cairn/kv/item.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/codec/command.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/read/scans.h"

namespace cairn::kv {

class PrefixDelete : public std::enable_shared_from_this<PrefixDelete> {
 public:
  using Submit = std::function<void(raft::GroupId, Command, Callback<Answer>)>;

  PrefixDelete(const Runtime& runtime, std::uint32_t founding_partitions, Submit submit,
               Callback<RemovePrefixResult> done)
      : runtime_(runtime),
        founding_partitions_(founding_partitions),
        submit_(std::move(submit)),
        done_(std::move(done)) {}

  /// Starts the delete. No step begins after half of the timeout, which leaves the other half for
  /// the last step.
  void start(Command first_step, std::uint32_t partition, PrefixPass pass, Micros deadline);

 private:
  void take_step();
  void step_ended(const Result<Answer>& answer);
  /// Moves on to the step that follows `answer`. Returns false if no step is left.
  bool advance(const Answer& answer);
  void begin_another_pass();
  /// Returns a partition's first hash in the initial map. Past the last partition it wraps to 0.
  [[nodiscard]] std::uint64_t founding_start(std::uint32_t partition) const;
  /// Reports what has been deleted, with a cursor for the rest.
  void answer_so_far();

  const Runtime& runtime_;
  const std::uint32_t founding_partitions_;
  const Submit submit_;
  const Callback<RemovePrefixResult> done_;
  Command step_;
  std::uint32_t partition_ = 0;
  PrefixPass pass_;
  Micros no_step_after_{0};
  bool moved_ = false;  // a step has succeeded
  RemovePrefixResult result_;
};

}  // namespace cairn::kv
