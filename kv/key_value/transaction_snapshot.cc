// The reads of a blocking transaction that run on its caller's thread. They leave the same guards
// as any read, so a request can take over at any point, and the commit checks them all.
#include <memory>
#include <optional>
#include <utility>

#include "kv/key_value/transaction_run.h"

namespace cairn::kv {

/// Answers `wanted_` from the run's snapshot. Returns false if a request must do that, and then the
/// rest of the run has no snapshot.
bool Transaction::Run::read_directly() {
  const bool is_first = attempt_.guards().empty() && pin_.revision == 0 && !options_.fence;
  if (is_first) snapshot_ = driver_.try_snapshot();
  if (!snapshot_) return false;
  std::optional<Results> results;
  if (const calls::Micros left = deadline_ - driver_.now();
      !options_.stop.stop_requested() && left.count() > 0)
    results = is_first ? snapshot_->read_first(kv_, wanted_, left, options_.stop)
                       : snapshot_->read(wanted_);
  if (results && snapshot_->met_changes()) results = read_newer_snapshot(std::move(*results));
  std::size_t listed = attempt_.listed();
  if (results)
    for (const TxnOpResult& result : *results) listed += result.items.size();
  if (!results || listed > kListedTogetherMax) {
    snapshot_.reset();
    return false;
  }
  ++fetches_;
  attempt_.learn(std::exchange(wanted_, {}), std::move(*results));
  return true;
}

/// Moves the run to a new snapshot if its earlier reads are the same there, because a run that has
/// read an old item cannot commit. Otherwise the run goes on with `old`, which is all that a
/// function without writes needs. The check repeats all reads, so a long run seldom makes it.
std::optional<Transaction::Run::Results> Transaction::Run::read_newer_snapshot(Results old) {
  if (outdated_ || attempt_.guards().empty()) return old;
  if (fetches_ >= kFetchesBeforePin && (!has_written_ || unpins_++ >= kUnpinsMax)) return old;
  std::shared_ptr<DirectSnapshot> newer = snapshot_->newer();
  std::optional<Results> again = newer->read(attempt_.reads());
  if (!again) return std::nullopt;
  outdated_ = !attempt_.has_seen(std::move(*again));
  if (outdated_) return old;
  snapshot_ = std::move(newer);
  return snapshot_->read(wanted_);
}

/// Drops the snapshot. If the caller will be told its revision and it has none, a request checks
/// the reads again, and gives them one.
void Transaction::Run::end_snapshot() {
  if (!snapshot_) return;
  const std::optional<Revision> revision = std::exchange(snapshot_, nullptr)->revision();
  moment_ = revision.value_or(0);
  const bool commits = attempt_.has_writes() && !aborted_;
  if (revision || commits || kind_ != Kind::kTransact || interrupted()) return;
  const Result<void> waited =
      calls::wait_for<void>(driver_, [&](const Callback<void>& done) { fetch_present(done); });
  if (!waited) failure_ = waited.error();
}

}  // namespace cairn::kv
