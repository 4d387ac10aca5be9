#include "kv/node/hosting/maintenance/compaction.h"

namespace cairn::kv {

Compaction::Compaction(WaitRegistry& waits, Needs needs)
    : needs_(std::move(needs)),
      callers_(waits, WaitStage::kCompaction,
               {128, "too many calls wait for a compaction: try again later"}, AtStall::kFails,
               nullptr) {}

void Compaction::request(Callback<CompactResult> done) {
  callers_.add(kNoDeadline, {std::move(done)});
  begin_pass();
}

void Compaction::begin_pass() {
  if (callers_.empty() || std::exchange(under_way_, true)) return;
  for (auto& [id, caller] : callers_) caller.is_served = true;
  if (const auto refused = needs_.refusal()) return end_pass(*refused);
  needs_.flush([this](bool flushed) {
    if (flushed) return step_from({});
    end_pass(Error(Errc::kIo, "the database could not be flushed: see the node's log"));
  });
}

void Compaction::step_from(const std::string& from) {
  // A disk that has just been stalled is spared the work that nobody waits for any more.
  if (callers_.empty() || !callers_.begin()->second.is_served) return end_pass(result_);
  if (const auto refused = needs_.refusal()) return end_pass(*refused);
  needs_.step(from, [this, first = from.empty()](const Result<CompactionStep>& step) {
    if (!step) return end_pass(step.error());
    if (first) result_ = {.bytes_before = step->bytes_before};
    result_.bytes_after = step->bytes_after;
    result_.bytes_left += step->bytes_left;
    if (const auto& next = step->next) return step_from(*next);
    end_pass(result_);
  });
}

void Compaction::end_pass(const Result<CompactResult>& result) {
  callers_.answer_each(&Waiter::is_served, result);
  under_way_ = false;
  begin_pass();
}

}  // namespace cairn::kv
