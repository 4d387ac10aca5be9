#include "tools/bench/measure/job_audit.h"

#include <algorithm>
#include <mutex>
#include <ranges>

namespace cairn::tools::bench {

// Answers overtake each other, so only the receipts tell the order of the claims.
void JobAudit::claimed(const Operation& finish, Clock::time_point asked, Clock::time_point now) {
  const std::lock_guard lock(mutex_);
  Chain& chain = chains_[finish.key % chains_.size()];
  const bool is_newest = finish.receipt > chain.receipt, is_same = finish.key == chain.job;
  if (is_newest && (finish.key < chain.job || (is_same && chain.fate == Fate::kFinished)))
    ++findings_.repeated;
  else if (is_same && now < std::min(chain.valid_until, asked + ttl_))
    ++findings_.shared;
  if (finish.key > chain.job || (is_same && is_newest))
    chain = {finish.key, finish.receipt, asked + ttl_, Fate::kClaimed};
}

void JobAudit::finished(const Operation& finish) {
  const std::lock_guard lock(mutex_);
  ++findings_.finished;
  Chain& chain = chains_[finish.key % chains_.size()];
  if (finish.key != chain.job) return;
  if (chain.fate == Fate::kFinished)
    ++findings_.repeated;
  else if (finish.receipt != chain.receipt)
    ++findings_.shared;
  chain.fate = Fate::kFinished;
}

std::vector<std::uint64_t> JobAudit::last_jobs() const {
  const std::lock_guard lock(mutex_);
  return chains_ | std::views::transform(&Chain::job) | std::ranges::to<std::vector>();
}

JobAudit::Fate JobAudit::fate_of(std::uint64_t job) const {
  const std::lock_guard lock(mutex_);
  const Chain& chain = chains_[job % chains_.size()];
  return job == chain.job ? chain.fate : Fate::kWaiting;
}

JobFindings JobAudit::findings() const {
  const std::lock_guard lock(mutex_);
  return findings_;
}

}  // namespace cairn::tools::bench
