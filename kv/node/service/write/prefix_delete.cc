#include "kv/node/service/write/prefix_delete.h"

#include <algorithm>
#include <string>

#include "cairn/kv/error.h"
#include "kv/cluster/placement/step_scope.h"

namespace cairn::kv {

void PrefixDelete::start(Command first_step, std::uint32_t partition, PrefixPass pass,
                         Micros deadline) {
  step_ = std::move(first_step);
  partition_ = partition;
  pass_ = pass;
  if (pass.epoch == PartitionMap::kFoundingEpoch) pass_.positions_done = founding_start(partition);
  no_step_after_ = runtime_.now() + (deadline - runtime_.now()) / 2;
  take_step();
}

void PrefixDelete::take_step() {
  // Address the group directly: even if its partition has left the map, it can replay its answers.
  submit_(partition_ + 1, step_,
          [self = shared_from_this()](const Result<Answer>& answer) { self->step_ended(answer); });
}

void PrefixDelete::step_ended(const Result<Answer>& answer) {
  if (!answer || answer->error) {
    Error error = answer ? refusal_of(*answer) : answer.error();
    if (error.committed != Committed::kUnknown && moved_) return answer_so_far();
    if (result_.deleted > 0) error.committed = Committed::kPartial;
    done_(std::move(error));
    return;
  }
  result_.replayed = answer->replayed && (result_.replayed || !moved_);
  result_.deleted += answer->deleted;
  result_.revision = std::max(result_.revision, answer->revision);
  moved_ = true;
  step_.limit -= static_cast<std::uint32_t>(std::min<std::uint64_t>(step_.limit, answer->deleted));
  if (!advance(*answer))
    done_(std::move(result_));
  else if (answer->more || step_.limit == 0 || runtime_.now() >= no_step_after_)
    answer_so_far();
  else
    take_step();
}

bool PrefixDelete::advance(const Answer& answer) {
  const StepScope scope = from_plain_form<StepScope>(answer.record).value_or(StepScope());
  if (partition_ == 0 && step_.start_after.empty()) pass_ = {scope.map_epoch};
  if (scope.group_epoch > pass_.epoch) {
    begin_another_pass();
    return true;
  }
  step_.start_after = answer.more ? answer.last_key : std::string();
  if (answer.more) return true;
  pass_.positions_done +=
      scope.positions.value_or(founding_start(partition_ + 1) - founding_start(partition_));
  ++partition_;
  return pass_.positions_done != 0;
}

/// Starts again at partition 0. Uses a new idempotency key, so that no group mistakes the new pass
/// for a retry of the previous pass.
void PrefixDelete::begin_another_pass() {
  partition_ = 0;
  pass_ = {};
  step_.start_after.clear();
  std::string& key = step_.idempotency_key;
  if (key.empty()) return;
  key = to_plain_form(hash_bytes(key, {.seed = 1})) + to_plain_form(hash_bytes(key, {.seed = 2}));
}

std::uint64_t PrefixDelete::founding_start(std::uint32_t partition) const {
  return partition < founding_partitions_ ? partition_start(partition, founding_partitions_) : 0;
}

void PrefixDelete::answer_so_far() {
  result_.next = encode_cursor({partition_, step_.start_after, pass_});
  done_(std::move(result_));
}

}  // namespace cairn::kv
