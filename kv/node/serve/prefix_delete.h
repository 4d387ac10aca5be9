// A prefix delete on its way through the partitions, with one atomic step in each.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "cairn/kv/item.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/command.h"
#include "kv/replica/roles.h"

namespace cairn::kv {

class PrefixDelete : public std::enable_shared_from_this<PrefixDelete> {
 public:
  using Submit = std::function<void(raft::GroupId, Command, Callback<Answer>)>;

  PrefixDelete(const Runtime& runtime, PartitionMap map, Submit submit,
               Callback<RemovePrefixResult> done)
      : runtime_(runtime),
        map_(std::move(map)),
        submit_(std::move(submit)),
        done_(std::move(done)) {}

  /// No step begins after half of the time, which leaves the other half for the last one.
  void start(Command first_step, std::uint32_t partition, Micros deadline);

 private:
  void take_step();
  void step_ended(const Result<Answer>& answer);
  /// Reports what has been deleted, with a cursor for the rest.
  void answer_so_far();

  const Runtime& runtime_;
  const PartitionMap map_;
  const Submit submit_;
  const Callback<RemovePrefixResult> done_;
  Command step_;
  std::uint32_t partition_ = 0;
  Micros no_step_after_{0};
  bool moved_ = false;  // a step has succeeded
  RemovePrefixResult result_;
};

}  // namespace cairn::kv
