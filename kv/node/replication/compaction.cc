#include "kv/node/replication/compaction.h"

#include <cstddef>

namespace cairn::kv {

void Compaction::request(Callback<CompactResult> done) {
  constexpr std::size_t kCallersMax = 64;
  if (next_callers_.size() >= kCallersMax)
    return done(Error(Errc::kOverloaded, "too many calls wait for a compaction: try again later"));
  next_callers_.push_back(std::move(done));
  begin_pass();
}

void Compaction::end_all(const Error& error) {
  for (auto* callers : {&callers_, &next_callers_})
    for (const auto& done : std::exchange(*callers, {})) done(error);
}

void Compaction::begin_pass() {
  if (under_way() || next_callers_.empty()) return;
  callers_ = std::exchange(next_callers_, {});
  if (const auto refused = needs_.refusal()) return end_pass(*refused);
  needs_.flush([this](bool flushed) {
    if (flushed) return step_from({});
    end_pass(Error(Errc::kIo, "the database could not be flushed: see the node's log"));
  });
}

void Compaction::step_from(const std::string& from) {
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
  for (const auto& done : std::exchange(callers_, {})) done(result);
  begin_pass();
}

}  // namespace cairn::kv
