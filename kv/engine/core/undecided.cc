#include "kv/engine/core/undecided.h"

#include <algorithm>
#include <utility>

#include "kv/command/types/invariant.h"

namespace cairn::kv {
namespace {

/// What a range takes besides its keys. A simulated run must not depend on a sizeof.
constexpr std::size_t kLockedRangeBytes = 64;

std::size_t bytes_of_locks(const PreparedTxn& txn) {
  std::size_t bytes = 0;
  for (const KeySet* keys : {&txn.locks.all, &txn.locks.written})
    for (const KeyRange& range : keys->ranges())
      bytes += kLockedRangeBytes + range.start.size() + range.end.size();
  return bytes;
}

}  // namespace

std::optional<PendingWriter> UndecidedTxns::find_writer(const KeyRange& range, Revision at) const {
  const std::lock_guard lock(mutex_);
  if (at < known_from_ || at > known_upto_) return PendingWriter();
  const PreparedTxn* first = nullptr;
  for (auto one = prepared_.begin(); one != prepared_.end() && one->first <= at && !first; ++one)
    if (one->second->locks.written.overlaps(range)) first = one->second.get();
  for (auto one = finished_.rbegin(); one != finished_.rend() && one->at > at; ++one) {
    const Revision prepared = one->txn->prepared;
    if (prepared <= at && (first == nullptr || prepared < first->prepared) &&
        one->txn->locks.written.overlaps(range))
      first = one->txn.get();
  }
  if (first == nullptr) return std::nullopt;
  return PendingWriter{first->prepared, first->decider};
}

bool UndecidedTxns::is_prepared(Revision prepared) const {
  const std::lock_guard lock(mutex_);
  return prepared_.contains(prepared);
}

UndecidedTxns::Prepared UndecidedTxns::copy_prepared() const {
  const std::lock_guard lock(mutex_);
  return prepared_;
}

UndecidedTxns::Decisions UndecidedTxns::copy_decisions(Revision after) const {
  const std::lock_guard lock(mutex_);
  return {decisions_.upper_bound(after), decisions_.end()};
}

const PreparedTxn* UndecidedTxns::in_the_way_of(const Footprint& footprint) const {
  const PreparedTxn* first = nullptr;
  for (const auto& [revision, txn] : prepared())
    if ((first == nullptr || txn->priority < first->priority) &&
        txn->locks.conflicts_with(footprint))
      first = txn.get();
  return first;
}

bool UndecidedTxns::locks(std::string_view key) const {
  return std::ranges::any_of(
      prepared(), [key](const auto& one) { return one.second->locks.all.contains(key); });
}

bool UndecidedTxns::keeps_lease(LeaseId lease) const {
  return std::ranges::any_of(prepared(), [lease](const auto& one) {
    return std::ranges::contains(one.second->leases, lease);
  });
}

void UndecidedTxns::load(Prepared prepared, Decisions decisions, Revision at) {
  const std::lock_guard lock(mutex_);
  if (!prepared.empty() || quiet_since_ != 0) {
    quiet_since_ = prepared.empty() ? at : kNever;
    known_from_ = at;
  }
  prepared_ = std::move(prepared);
  decisions_ = std::move(decisions);
  finished_.clear();
  finished_bytes_ = 0;
  any_ = !prepared_.empty() || !decisions_.empty();
}

void UndecidedTxns::add(std::shared_ptr<const PreparedTxn> txn) {
  const std::lock_guard lock(mutex_);
  CAIRN_INVARIANT(in_the_way_of(txn->locks) == nullptr,
                  "no two prepared transactions hold conflicting locks");
  quiet_since_ = kNever;
  const Revision prepared = txn->prepared;
  prepared_.emplace_hint(prepared_.end(), prepared, std::move(txn));
  any_ = true;
}

void UndecidedTxns::finish(Revision prepared, Revision at, Revision published) {
  const std::lock_guard lock(mutex_);
  CAIRN_INVARIANT(prepared_.contains(prepared), "a prepared transaction is finished once");
  finished_.push_back({std::move(prepared_.extract(prepared).mapped()), at});
  finished_bytes_ += bytes_of_locks(*finished_.back().txn);
  while (finished_.size() > kFinishedKept ||
         (finished_bytes_ > kFinishedBytesKept && finished_.front().at <= published)) {
    finished_bytes_ -= bytes_of_locks(*finished_.front().txn);
    known_from_ = finished_.front().at;
    finished_.pop_front();
  }
  if (prepared_.empty()) quiet_since_ = at;
  any_ = !prepared_.empty() || !decisions_.empty();
}

void UndecidedTxns::add(std::shared_ptr<const Decision> decision) {
  const std::lock_guard lock(mutex_);
  const Revision revision = decision->revision;
  decisions_.emplace_hint(decisions_.end(), revision, std::move(decision));
  any_ = true;
}

void UndecidedTxns::forget(Revision decided) {
  const std::lock_guard lock(mutex_);
  decisions_.erase(decided);
  any_ = !prepared_.empty() || !decisions_.empty();
}

}  // namespace cairn::kv
