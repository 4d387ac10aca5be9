#include "kv/node/serve/prefix_delete.h"

#include <algorithm>
#include <string>

#include "cairn/kv/error.h"
#include "kv/replica/scans.h"

namespace cairn::kv {

void PrefixDelete::start(Command first_step, std::uint32_t partition, Micros deadline) {
  step_ = std::move(first_step);
  partition_ = partition;
  no_step_after_ = runtime_.now() + (deadline - runtime_.now()) / 2;
  take_step();
}

void PrefixDelete::take_step() {
  submit_(map_.group_of_partition(partition_), step_,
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
  step_.start_after = answer->more ? answer->last_key : std::string();
  if (!answer->more && ++partition_ == map_.size())
    done_(std::move(result_));
  else if (answer->more || step_.limit == 0 || runtime_.now() >= no_step_after_)
    answer_so_far();
  else
    take_step();
}

void PrefixDelete::answer_so_far() {
  result_.next = encode_cursor({partition_, step_.start_after});
  done_(std::move(result_));
}

}  // namespace cairn::kv
