// The end of a transaction's run: its commit, and what the caller is told if the answer is lost.
#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "kv/command/codec/command.h"
#include "kv/key_value/transaction_run.h"

namespace cairn::kv {
namespace {

Compare always_true(const std::string& key) {
  return {.key = key, .relation = Compare::Relation::kGreaterOrEqual};
}

/// Says whether the transaction stores writes or a result if it succeeds.
bool has_effect(const Txn& txn) {
  return !txn.then.empty() || !txn.result.empty();
}

}  // namespace

/// Returns the key for the commit's first condition. A transaction is routed to that key's
/// partition, which stores the idempotency key.
const std::string& Transaction::Run::home_key() const {
  return first_key_.empty() ? options_.idempotency_key : first_key_;
}

void Transaction::Run::conclude(Callback<Verdict> done) {
  if (turn_is_offered_) return insist_on_turn(std::move(done));
  if (conflict_) return retry(std::move(done));
  // With an idempotency key, check for an earlier commit before reporting a failure that values
  // caused: a retry can fail on the very values that the first call wrote.
  const bool by_values = failure_ && (thrown_ || failure_->code == Errc::kNotANumber ||
                                      failure_->code == Errc::kOutOfRange);
  if (failure_ && !(by_values && keyed())) return done(last_word(*failure_));
  Txn txn{.idempotency_key = options_.idempotency_key, .attempt = keyed()};
  if (!failure_ && !aborted_) txn.then = attempt_.writes();
  if (!failure_ && !aborted_ && keyed()) txn.result = result_;
  if (has_effect(txn)) {
    if (outdated_ || others_are_first()) return retry(std::move(done));
    txn.conditions = attempt_.guards();
    attempt_.shed();
    txn.fence = options_.fence;
    const bool begins_at_home =
        txn.conditions.empty() ? !txn.then.empty() : txn.conditions.front().key == home_key();
    if (keyed() && !begins_at_home)
      txn.conditions.insert(txn.conditions.begin(), always_true(home_key()));
    if (keyed() && !read_back_.empty()) txn.then.push_back(TxnOp::get(read_back_));
  } else if (keyed()) {
    // These conditions never hold, so the Txn only asks whether the key has committed before.
    txn.conditions = {Compare::exists(home_key()), Compare::absent(home_key())};
  } else {
    return done(without_writes());
  }
  commit_deadline_ = deadline_;
  if (kind_ != Kind::kTransact) make_repeatable(txn);
  const auto shared = std::make_shared<Txn>(std::move(txn));
  if (!blocking_ || options_.stop.stop_possible() || refuse_request())
    return commit(shared, 0, std::move(done));
  own_commit_ = shared;
  done(Verdict());
}

/// A blocking run first sends its commit by a blocking call, because only that can be a direct
/// write.
Result<calls::Verdict> Transaction::Run::conclude_and_wait() {
  Result<Verdict> verdict = calls::wait_for<Verdict>(
      driver_, [this](Callback<Verdict>&& done) { conclude(std::move(done)); });
  const std::shared_ptr<Txn> txn = std::exchange(own_commit_, nullptr);
  if (!verdict || !txn) return verdict;
  // A commit that is never sent again needs no copy. What stays only tells that it has writes.
  const bool is_sent_once = txn->idempotency_key.empty() && read_back_.empty();
  Txn timed = is_sent_once ? std::exchange(*txn, {.then = {TxnOp()}}) : *txn;
  timed.timeout = calls::time_until(driver_, commit_deadline_);
  Result<TxnResult> answer = kv_.txn(std::move(timed));
  if (answer && answer->succeeded) return committed(*answer);
  bool could_wait = false;
  verdict = calls::wait_for<Verdict>(driver_, [&](Callback<Verdict>&& done) {
    could_wait = true;
    commit_answered(txn, 0, answer, std::move(done));
  });
  // A driver that waits no more says "not committed", which need not hold for the commit.
  return could_wait || answer ? std::move(verdict) : last_word(answer.error());
}

/// Lets try_transact() send this commit again, to learn its outcome after a lost answer.
///
/// One idempotency key for the whole call would not do. A partition stores the key, and the next
/// run may begin with a key of another partition, where it would commit a second time. So each
/// commit gets a key of its own, under which the cluster also keeps the answer that the
/// conditions did not hold. After any answer, a delayed copy of the commit therefore does
/// nothing.
///
/// A copy that arrives once the cluster has forgotten the key would count as a new commit, so
/// copies are sent only for half of the time that keys are kept.
void Transaction::Run::make_repeatable(Txn& commit) {
  const std::optional<std::chrono::milliseconds> window = driver_.idempotency_window();
  if (!window) return;  // The driver takes care of lost answers.
  commit_deadline_ = std::min(deadline_, driver_.now() + calls::Micros(*window) / 2);
  if (keyed()) return;  // The caller's key must stay, so that a repeated call finds it.
  for (int i = 0; i < 2; ++i) commit.idempotency_key += '.' + std::to_string(driver_.random());
}

void Transaction::Run::commit(const std::shared_ptr<const Txn>& txn, unsigned failures,
                              Callback<Verdict> done) {
  send(*txn, commit_deadline_, has_effect(*txn) ? Committed::kUnknown : Committed::kNo,
       [=, self = shared_from_this(), done = std::move(done)](Result<TxnResult> result) mutable {
         self->commit_answered(txn, failures, std::move(result), std::move(done));
       });
}

void Transaction::Run::commit_answered(const std::shared_ptr<const Txn>& txn, unsigned failures,
                                       Result<TxnResult> result, Callback<Verdict> done) {
  if (!result) return commit_failed(txn, failures, result.error(), std::move(done));
  unsettled_ = false;
  if (result->succeeded) return done(committed(*result));
  if (!has_effect(*txn)) return done(without_writes());
  retry(std::move(done));
}

/// Handles a failed commit. The function never runs again while the commit's outcome is unknown
/// (hazard C1). With an idempotency key, the same commit is sent again to find out.
void Transaction::Run::commit_failed(const std::shared_ptr<const Txn>& txn, unsigned failures,
                                     const Error& error, Callback<Verdict> done) {
  if (error.committed == Committed::kUnknown && has_effect(*txn)) {
    unsettled_ = true;
    may_still_commit_ = may_still_commit_ || (keyed() && attempt_.guards_can_recover());
  }
  // Below the level of `keep_ttl`, an update names its key's lease, which needs the right `lease`.
  if (const LeaseId lease = attempt_.lease_read(read_back_);
      error.code == Errc::kUpgradePending && lease != 0 && has_put_keeping_ttl(*txn)) {
    const auto older = std::make_shared<Txn>(*txn);
    older->then.front().keep_ttl = false;
    older->then.front().lease = lease;
    return commit(older, failures, std::move(done));
  }
  // The commit checks each listed item twice, so the node's limit is not the function's.
  if (error.code == Errc::kTooLarge && attempt_.listed() > kListedTogetherMax)
    return done(last_word(
        Error(Errc::kTooLarge,
              "the lists of a transaction can have 5,000 items together: give them limits")));
  const bool asks_again = keyed() || (unsettled_ && !txn->idempotency_key.empty());
  const calls::Micros pause = calls::pause_after(driver_, failures);
  if (!asks_again || !calls::is_transient(error) || driver_.now() + pause >= commit_deadline_)
    return done(last_word(error));
  after(pause, std::move(done), [this, txn, failures](Callback<Verdict> go_on) {
    commit(txn, failures + 1, std::move(go_on));
  });
}

calls::Verdict Transaction::Run::committed(TxnResult& answer) const {
  Concluded concluded{{true, answer.revision, conflicts_ + 1, answer.replayed}, {}};
  concluded.result.result = keyed() ? std::move(answer.result) : std::string(result_);
  if (!answer.results.empty()) concluded.read_back = std::move(answer.results.back().item);
  return concluded;
}

Result<calls::Verdict> Transaction::Run::without_writes() const {
  if (failure_) return last_word(*failure_);
  if (may_still_commit_) return last_word(Error(Errc::kOutcomeUnknown, "the function gave up"));
  return Verdict(Concluded{{!aborted_, moment_, conflicts_ + 1, false, result_}, {}});
}

/// The time of an attempt tells a slow function from many conflicts.
Error Transaction::Run::out_of_time(Errc code, const std::string& how) const {
  const auto text = [](calls::Micros time) { return std::to_string(time.count() / 1000) + " ms"; };
  return Error(code, "the transaction's timeout of " + text(deadline_ - began_) + " " + how +
                         "; attempt " + std::to_string(attempts_begun_) + " of its function took " +
                         text(driver_.now() - attempt_began_) +
                         ": give it a longer timeout, or do less in the function");
}

/// Marks the final error as Committed::kUnknown if a commit may still arrive, because "not
/// committed" is a promise (hazard C2).
Error Transaction::Run::last_word(Error error) const {
  if (!unsettled_ && !may_still_commit_) return error;
  if (error.code != Errc::kCancelled && error.committed != Committed::kUnknown)
    error = Error(Errc::kOutcomeUnknown, "a commit has an unknown fate (" + error.message() + ")");
  error.committed = Committed::kUnknown;
  return error;
}

}  // namespace cairn::kv
