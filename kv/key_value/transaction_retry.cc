// What a transaction does after a conflict, so that its next run fares better.
#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "kv/key_value/transaction_run.h"

namespace cairn::kv {
namespace {

bool is_same_read(const TxnOp& a, const TxnOp& b) {
  return a.kind == b.kind && a.key == b.key && a.start == b.start && a.end == b.end &&
         static_cast<std::uint32_t>(a.limit) == static_cast<std::uint32_t>(b.limit);
}

}  // namespace

void Transaction::Run::retry(Callback<Verdict> done) {
  const calls::Micros pause =
      calls::backoff(driver_, conflicts_, kConflictPauseFirst, kConflictPauseMax);
  if (++conflicts_ >= options_.attempts_max) {
    return done(last_word(Error(Errc::kTxnConflict, "other writes were in the way of " +
                                                        std::to_string(conflicts_) + " attempts")));
  }
  if (driver_.now() + pause >= last_retry_)
    return done(last_word(out_of_time(Errc::kTxnConflict, "leaves no time for another attempt")));
  attempt_began_ = driver_.now();
  ++attempts_begun_;
  const calls::Attempt failed = std::exchange(attempt_, {});
  std::vector<TxnOp> reads = std::exchange(refused_reads_, {});
  conflict_ = outdated_ = false;
  fetches_ = unpins_ = 0;
  next_pin_at_ = kFetchesBeforePin;
  ahead_.clear();
  unpin();
  if (!std::exchange(began_pinned_, false) && may_pin_) {
    // The last attempt takes the pin, which is sure to let a function without writes finish.
    if (std::exchange(has_read_ahead_, true) || conflicts_ + 1 == options_.attempts_max ||
        failed.reads().size() + reads.size() > kFetchesBeforePin)
      return begin_pinned(std::move(done));
    reads.insert(reads.begin(), failed.reads().begin(), failed.reads().end());
    return read_ahead(std::move(reads), std::move(done));
  }
  if (turns_ && !has_waited_) {
    leave_queue();
    queue_name_ = failed.contested_name();
    has_waited_ = !queue_name_.empty();
    if (has_waited_)
      return await_turn(turns_->join(queue_name_, place_.emplace()), std::move(done));
  }
  // The leader may have held the commit, and now waits for this call: see CommitTurns.
  if (has_waited_ && !std::exchange(has_retried_at_once_, true)) return done(Verdict());
  after(pause, std::move(done), [](const Callback<Verdict>& go_on) { go_on(Verdict()); });
}

/// Makes the reads of the failed run again in one request, since the next run is likely to need
/// them. That shows them at one moment, as a pin would, but involves no other partition.
void Transaction::Run::read_ahead(std::vector<TxnOp> reads, Callback<Verdict> done) {
  Txn txn{.then = reads, .fence = options_.fence};
  send(std::move(txn), deadline_, Committed::kNo,
       [self = shared_from_this(), reads = std::move(reads),
        done = std::move(done)](Result<TxnResult> result) mutable {
         // The run's own reads report an error if it persists.
         if (!result || result->results.size() != reads.size()) return done(Verdict());
         self->moment_ = result->revision;
         for (std::size_t i = 0; i < reads.size(); ++i)
           self->ahead_.emplace_back(std::move(reads[i]), std::move(result->results[i]));
         done(Verdict());
       });
}

/// Answers `wanted_` if all of it was read ahead. Only what the function takes gets a guard.
bool Transaction::Run::take_read_ahead() {
  Results results;
  for (const TxnOp& read : wanted_) {
    const auto found = std::ranges::find_if(
        ahead_, [&](const auto& one) { return is_same_read(one.first, read); });
    if (found == ahead_.end()) {
      ahead_.clear();  // The reads from here on show a later state.
      return false;
    }
    results.push_back(found->second);
  }
  attempt_.learn(std::exchange(wanted_, {}), std::move(results));
  return true;
}

/// Pins a revision for the next attempt. This gets only half of the remaining time, because a
/// partition that the function does not need may have no leader.
void Transaction::Run::begin_pinned(Callback<Verdict> done) {
  pin_within(2, [self = shared_from_this(), done = std::move(done)](const Result<void>& pinned) {
    if (!pinned && pinned.error().code == Errc::kCancelled)
      return done(self->last_word(pinned.error()));
    self->may_pin_ = self->began_pinned_ = pinned.has_value();
    self->moment_ = self->pin_.revision;
    done(Verdict());
  });
}

/// Says whether this call must queue behind earlier transactions on its key or list, which could
/// otherwise starve.
bool Transaction::Run::others_are_first() {
  if (!turns_ || place_ || conflicts_ + 1 >= options_.attempts_max ||
      driver_.now() + kConflictPauseMax >= last_retry_)
    return false;
  queue_name_ = attempt_.contested_name();
  return !turns_->try_pass(queue_name_, place_);
}

/// Waits for the front of the queue, where the call stays until it ends. If the wait times out,
/// `first`, which was at the front all that time, is evicted.
void Transaction::Run::await_turn(const RetryTurns::Place& first, Callback<Verdict> done) {
  const RetryTurns::Place place = place_.value_or(RetryTurns::Place(std::nostopstate));
  auto woken = [self = shared_from_this(), first, place,
                done = std::move(done)](const Result<void>& waited) {
    const bool is_next = !waited && waited.error().code == Errc::kCancelled;
    if (self->options_.stop.stop_requested()) return done(self->last_word(calls::cancelled()));
    if (!waited && !is_next) return done(self->last_word(waited.error()));
    self->turn_is_offered_ = is_next;
    if (is_next) return done(Verdict());
    self->turns_->leave(self->queue_name_, first);
    (void)self->turns_->try_take(self->queue_name_, place);
    done(Verdict());
  };
  kv_.async_sleep(
      std::min(kTurnWaitMax, (last_retry_ - driver_.now()) / 2),
      kv_.cancellable<void>(options_.stop, Committed::kNo,
                            kv_.cancellable<void>(place.get_token(), Committed::kNo, woken)));
}

/// Returns false if a newcomer has the turn that was offered to this call. It must be called where
/// the function runs, because the turn would be unused for as long as that thread takes to wake.
bool Transaction::Run::take_offered_turn() {
  if (turn_is_offered_ && place_) turn_is_offered_ = !turns_->try_take(queue_name_, *place_);
  return !turn_is_offered_;
}

/// Lets newcomers go on for a while, and then waits for a turn that none of them can take.
void Transaction::Run::insist_on_turn(Callback<Verdict> done) {
  turn_is_offered_ = false;
  const RetryTurns::Place place = place_.value_or(RetryTurns::Place(std::nostopstate));
  after(kPassedWait, std::move(done), [this, place](Callback<Verdict> go_on) {
    await_turn(turns_->insist(queue_name_, place_.emplace(place)), std::move(go_on));
  });
}

}  // namespace cairn::kv
