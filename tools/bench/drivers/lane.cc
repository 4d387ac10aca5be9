#include "tools/bench/drivers/lane.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "tools/bench/measure/job_audit.h"
#include "tools/bench/measure/marks.h"
#include "tools/bench/workloads/survey.h"
#include "tools/bench/workloads/txn_work.h"
#include "tools/lib/text/text_table.h"

namespace cairn::tools::bench {
namespace {

using Action = Operation::Action;

constexpr std::uint64_t kLaneSeeds = 0x9e3779b97f4a7c15;
constexpr std::uint32_t kConflictsMax = 10'000;  // of one transaction
constexpr int kFillTimeouts = 6;  // A fill or a load gives up after so many without a success.
constexpr std::size_t kDetailBytesMax = 1000;
constexpr std::chrono::milliseconds kPublishEvery{100};

std::uint64_t nanoseconds(Clock::duration d) {
  const auto n = std::chrono::duration_cast<std::chrono::nanoseconds>(d).count();
  return n < 0 ? 0 : static_cast<std::uint64_t>(n);
}

/// Says whether an election or the restart of a node may have caused this error.
bool is_of_failover(const std::string& code) {
  constexpr auto kCodes = std::to_array<std::string_view>(
      {"outcome_unknown", "no_leader", "timeout", "shutting_down", "connection_lost",
       "client_timeout", "http_502", "http_503", "http_504", "grpc_4", "grpc_14"});
  return std::ranges::count(kCodes, code) > 0;
}

}  // namespace

Lane::Lane(const Work& work, const Phase& phase, std::uint64_t index, std::uint64_t count,
           Clock::time_point start, Audit* audit, const WriteTimes& writes)
    : work_(work),
      phase_(phase),
      left_(share(operations_of(work, phase), index, count)),
      next_in_order_(phase.first_key + index),
      step_(count),
      start_(start),
      stop_(phase.duration == Clock::duration::max() ? Clock::time_point::max()
                                                     : start + phase.duration),
      give_up_(stop_ == Clock::time_point::max() ? stop_ : stop_ + phase.duration),
      interval_(phase.rate > 0
                    ? std::chrono::duration_cast<Clock::duration>(
                          std::chrono::duration<double>(static_cast<double>(count) / phase.rate))
                    : Clock::duration::zero()),
      random_(work.seed + (index + 1) * kLaneSeeds + (phase.round << 32)),
      chooser_(work.distribution, work.keys, std::max(work.keys, phase.first_insert) + index,
               count),
      audit_(audit),
      witness_(audit == nullptr ? nullptr : &audit->witness(index)) {
  // The lanes' schedules interleave, so that together they are even.
  next_due_ =
      start + interval_ * static_cast<std::int64_t>(index) / static_cast<std::int64_t>(count);
  tally_.first = start;
  tally_.writes = writes;
  if (open_loop())
    tally_.backlog = Backlog(std::min<Backlog::Seconds>(
        phase.duration, Backlog::Seconds(static_cast<double>(phase.operations) / phase.rate)));
  if (work.fills && phase.what == Phase::What::kMeasure) {
    fill_.emplace(work, index, count, share(work.keys, index, count),
                  share(work.readers, index, count));
    give_up_ = start + kFillTimeouts * work.timeout;
  }
  if (open_loop() && stop_ != Clock::time_point::max() && next_due_ < stop_) {
    const auto due = (stop_ - next_due_ + interval_ - Clock::duration(1)) / interval_;
    tally_.not_sent = std::min(left_, static_cast<std::uint64_t>(due));  // as yet
  }
}

bool Lane::spent(Clock::time_point now) const {
  if (is_abandoned_ || (left_ == 0 && put_off_.empty())) return true;
  if (work_.interrupted != nullptr && *work_.interrupted && phase_.what != Phase::What::kCleanup)
    return true;
  if (fill_) return fill_->is_complete() || now >= give_up_;
  // An open loop owes what was due before the end, and has the same time again for it.
  return open_loop() ? next_due_ >= stop_ || now >= give_up_ : now >= stop_;
}

std::optional<Operation> Lane::take(Clock::time_point now) {
  if (spent(now) || (open_loop() && next_due_ > now)) return std::nullopt;
  Operation operation;
  if (!put_off_.empty()) {
    if (put_off_.front().asked > now) return std::nullopt;
    operation = std::move(put_off_.front());
    put_off_.pop_front();
    operation.asked = now;
    return operation;
  }
  if (fill_ && !fill_->choose(operation, random_, now)) return std::nullopt;
  --left_;
  if (tally_.not_sent > 0) --tally_.not_sent;
  operation.due = open_loop() ? next_due_ : now;
  operation.began = now;
  operation.asked = now;
  next_due_ += interval_;
  if (!fill_) choose(operation);
  if (operation.action == Action::kPut) {
    operation.value = random_.next();
    if (witness_ != nullptr) operation.stamp = witness_->next_stamp();
  }
  return operation;
}

bool Lane::puts_off(const Operation& operation, const Outcome& outcome, Clock::time_point now) {
  constexpr std::chrono::milliseconds kPause{50};
  if (phase_.what == Phase::What::kMeasure || tally_.errors > 0) return false;
  const bool prepares = phase_.what == Phase::What::kLoad || phase_.what == Phase::What::kSurvey;
  if (!is_overload(outcome.code) && !(prepares && is_of_failover(outcome.code))) return false;
  if (now > std::max(start_, tally_.last) + kFillTimeouts * work_.timeout) return false;
  ++tally_.put_off;
  Operation& again = put_off_.emplace_back(operation);
  again.asked = now + kPause;
  // The failed put may still take effect, so the checkers must know it as a write of its own.
  if (operation.stamp != 0) {
    witness_->ended(operation, outcome, now);
    again.stamp = witness_->next_stamp();
  }
  return true;
}

Kind Lane::choose_kind() {
  const Mix& mix = *work_.mix;
  for (std::size_t i = 0; i < kKinds; ++i) {
    if (mix.per_mille[i] == 1000) return static_cast<Kind>(i);
  }
  auto left = random_.below(1000);
  std::size_t kind = 0;
  while (left >= mix.per_mille[kind]) left -= mix.per_mille[kind++];
  return static_cast<Kind>(kind);
}

void Lane::choose_txn(Operation& operation) {
  operation.kind = Kind::kTxn;
  operation.action = Action::kTxn;
  if (phase_.what == Phase::What::kMeasure) {
    operation.txn = work_.txns->next(chooser_, random_);
    return;
  }
  operation.txn = phase_.what == Phase::What::kLoad ? work_.txns->open_account(next_in_order_)
                                                    : work_.txns->read_account(next_in_order_);
  next_in_order_ += step_;
}

void Lane::choose(Operation& operation) {
  if (phase_.what == Phase::What::kCleanup) {
    operation.kind = Kind::kPut;
    operation.action = Action::kRemove;
    operation.key = std::exchange(next_in_order_, next_in_order_ + step_);
    return;
  }
  if (phase_.what == Phase::What::kSurvey) {
    operation.kind = Kind::kScan;
    operation.action = Action::kScan;
    operation.linearizable = true;
    operation.survey = phase_.survey;
    operation.length = phase_.survey->limit();
    return;
  }
  if (work_.txns != nullptr) return choose_txn(operation);
  if (phase_.what != Phase::What::kMeasure) {
    const bool load = phase_.what == Phase::What::kLoad;
    operation.kind = load ? Kind::kPut : Kind::kGet;
    operation.action = load ? Action::kPut : Action::kGet;
    operation.linearizable = true;
    operation.key = load ? next_in_order_ : (*phase_.keys)[next_in_order_];
    next_in_order_ += step_;
    return;
  }
  operation.kind = choose_kind();
  if (operation.kind == Kind::kInsert) operation.kind = phase_.inserts_become;
  switch (operation.kind) {
    case Kind::kGet:
    case Kind::kModify:
      operation.key = chooser_.existing(random_);
      return;
    case Kind::kPut:
    case Kind::kGuarded:
      operation.action = Action::kPut;
      operation.key = chooser_.existing(random_);
      operation.keyed = work_.mix->keyed;
      return;
    case Kind::kQueue:
      operation.action = Action::kClaim;
      return;
    case Kind::kInsert:
      operation.action = Action::kPut;
      operation.key = chooser_.to_insert();
      tally_.next_insert = chooser_.next_insert();
      return;
    case Kind::kScan:
      operation.action = Action::kScan;
      operation.key = chooser_.existing(random_);
      operation.length = static_cast<std::uint32_t>(1 + random_.below(work_.scan_length));
      return;
    case Kind::kList:
      operation.action = Action::kScan;
      operation.length = static_cast<std::uint32_t>(work_.scan_length);
      return;
    case Kind::kTxn:
      return;  // choose_txn() makes these
  }
}

std::optional<Operation> Lane::txn_ended(const Operation& operation, const Outcome& outcome,
                                         Clock::time_point now) {
  work_.txns->ended(operation, outcome, now);
  if (outcome.result == Outcome::Result::kOk) {
    succeeded(operation, now);
  } else if (outcome.result != Outcome::Result::kConflict) {
    failed(operation, outcome, now);
  } else if (operation.conflicts == kConflictsMax ||
             operation.txn->shape != Transaction::Shape::kGuarded) {
    failed(operation, {.code = "txn_conflict"}, now);
  } else {
    ++tally_.conflicts;
    Operation next = operation;
    next.txn = work_.txns->again(*operation.txn, random_);
    next.asked = now;
    ++next.conflicts;
    return next;
  }
  return std::nullopt;
}

std::optional<Operation> Lane::guard_failed(const Operation& operation, Clock::time_point now) {
  if (operation.conflicts == kConflictsMax) {
    const bool claims = operation.action == Action::kClaim;
    failed(operation, {.code = claims ? "no_free_job" : "txn_conflict"}, now);
    return std::nullopt;
  }
  ++tally_.conflicts;
  Operation next = operation;
  next.asked = now;
  ++next.conflicts;
  return next;
}

std::optional<Operation> Lane::claim_ended(const Operation& claim, const Outcome& outcome,
                                           Clock::time_point now) {
  if (!outcome.job) return guard_failed(claim, now);
  Operation finish = claim;
  finish.action = Action::kFinish;
  finish.key = *outcome.job;
  finish.receipt = outcome.revision;
  finish.job_revision = outcome.job_revision;
  finish.value = random_.next();
  finish.asked = now;
  tally_.next_insert = std::max(tally_.next_insert, finish.key + work_.keys + 1);
  if (work_.jobs != nullptr) work_.jobs->claimed(finish, claim.asked, now);
  return finish;
}

std::optional<Operation> Lane::job_ended(const Operation& operation, const Outcome& outcome,
                                         Clock::time_point now) {
  if (outcome.result == Outcome::Result::kError) {
    failed(operation, outcome, now);
  } else if (phase_.what == Phase::What::kVerify) {
    return job_verified(operation, outcome, now);
  } else if (operation.action == Action::kClaim) {
    return claim_ended(operation, outcome, now);
  } else if (outcome.result == Outcome::Result::kConflict) {
    failed(operation, {.code = "claim_lost"}, now);
  } else {
    if (work_.jobs != nullptr) work_.jobs->finished(operation);
    std::vector<std::uint64_t>& jobs = tally_.jobs_by_endpoint;
    jobs.resize(std::max(jobs.size(), operation.endpoint + 1));
    ++jobs[operation.endpoint];
    succeeded(operation, now);
  }
  return std::nullopt;
}

/// A finish of unknown outcome may still take effect, so a job is read before its successor.
std::optional<Operation> Lane::job_verified(const Operation& get, const Outcome& outcome,
                                            Clock::time_point now) {
  const JobAudit::Fate fate = work_.jobs->fate_of(get.key);
  const bool exists = outcome.result == Outcome::Result::kOk;
  if (!exists && fate != JobAudit::Fate::kWaiting) {
    Operation successor = get;
    successor.key += work_.keys;
    successor.asked = now;
    return successor;
  }
  exists&& fate != JobAudit::Fate::kFinished ? succeeded(get, now)
                                             : failed(get, {.code = "lost"}, now);
  return std::nullopt;
}

std::optional<Operation> Lane::ended(const Operation& operation, const Outcome& outcome,
                                     Clock::time_point now) {
  if (puts_off(operation, outcome, now)) return std::nullopt;
  if (operation.action == Action::kTxn) return txn_ended(operation, outcome, now);
  if (operation.kind == Kind::kQueue ||
      (phase_.what == Phase::What::kVerify && work_.jobs != nullptr))
    return job_ended(operation, outcome, now);
  if (phase_.what == Phase::What::kVerify) {
    verified(operation, outcome, now);
    return std::nullopt;
  }
  if (outcome.result == Outcome::Result::kConflict) return guard_failed(operation, now);
  if (witness_ != nullptr && phase_.what != Phase::What::kCleanup)
    witness_->ended(operation, outcome, now);
  if (fill_) fill_->ended(operation, outcome.result == Outcome::Result::kOk, now);
  if (operation.kind == Kind::kInsert) chooser_.insert_ended(operation.key);
  if (outcome.result == Outcome::Result::kError) {
    failed(operation, outcome, now);
    return std::nullopt;
  }
  if (outcome.result == Outcome::Result::kAbsent) {
    ++tally_.absent;
    if (work_.absent_is_error) {
      failed(operation, {.code = "key_not_found"}, now);
      return std::nullopt;
    }
  }
  if (operation.kind == Kind::kModify && operation.action == Action::kGet) {
    Operation second = operation;
    second.action = Action::kPut;
    second.asked = now;
    second.value = random_.next();
    if (witness_ != nullptr) second.stamp = witness_->next_stamp();
    return second;
  }
  tally_.items += outcome.items;
  succeeded(operation, now);
  return std::nullopt;
}

// A closed loop begins nothing after its end: whoever answers later stretches neither the run nor
// its longest gap.
Clock::time_point Lane::within_run(Clock::time_point now) const {
  return open_loop() ? now : std::min(now, stop_);
}

void Lane::add_to(Advance& advance) {
  // In this order a failure is never seen without its end.
  advance.failures += failures_.load(std::memory_order_acquire);
  advance.ended += done_.load(std::memory_order_relaxed);
  advance.puts += puts_.load(std::memory_order_relaxed);
  const std::lock_guard lock(published_mutex_);
  advance.recent.merge(std::exchange(published_, {}));
}

void Lane::publish_latencies(Clock::time_point now) {
  next_publication_ = now + kPublishEvery;
  const std::lock_guard lock(published_mutex_);
  published_.merge(std::exchange(unpublished_, {}));
}

void Lane::count(Clock::time_point now) {
  ++tally_.operations;
  tally_.last = std::max(tally_.last, within_run(now));
  done_.store(tally_.operations, std::memory_order_relaxed);
}

void Lane::succeeded(const Operation& operation, Clock::time_point now) {
  const std::uint64_t latency = nanoseconds(now - operation.due);
  const bool write = operation.action == Action::kPut || operation.action == Action::kRemove ||
                     operation.action == Action::kFinish ||
                     (operation.txn && operation.txn->shape != Transaction::Shape::kRead);
  tally_.latency.record(latency);
  tally_.service.record(nanoseconds(now - operation.began));
  tally_.by_kind[static_cast<std::size_t>(operation.kind)].record(latency);
  tally_.backlog.record(operation.due - start_, now - operation.due);
  tally_.series.succeeded(now - start_, latency, write);
  if (within_run(now) < now) ++tally_.late;
  if (write) tally_.writes.acknowledged(within_run(now) - start_);
  if (write && fill_) give_up_ = now + kFillTimeouts * work_.timeout;
  puts_.store(tally_.of(Kind::kPut).count(), std::memory_order_relaxed);
  unpublished_.record(latency);
  if (now >= next_publication_) publish_latencies(now);
  count(now);
}

void Lane::failed(const Operation& operation, const Outcome& outcome, Clock::time_point now) {
  ++tally_.errors;
  ++tally_.errors_by_code[outcome.code];
  if (!outcome.detail.empty() && !tally_.details_by_code.contains(outcome.code))
    tally_.details_by_code[outcome.code] = printable(outcome.detail.substr(0, kDetailBytesMax));
  if (work_.marks != nullptr)
    if (const auto fault = work_.marks->fault_since(operation.began))
      ++tally_.errors_by_fault[*fault];
  tally_.failing.record(nanoseconds(now - operation.due));
  tally_.failing_service += now - operation.began;
  tally_.series.failed(now - start_);
  count(now);
  failures_.store(tally_.errors, std::memory_order_release);
  // A key that is missing makes the run worthless: no waiting until all the others have failed too.
  if (phase_.what == Phase::What::kLoad || phase_.what == Phase::What::kCleanup) left_ = 0;
}

void Lane::verified(const Operation& operation, const Outcome& outcome, Clock::time_point now) {
  if (outcome.result == Outcome::Result::kError) {
    failed(operation, outcome, now);
  } else if (audit_->holds_last_write(operation.key, outcome)) {
    succeeded(operation, now);
  } else {
    if (tally_.lost.size() < Tally::kLostMax) tally_.lost.push_back(operation.key);
    failed(operation, {.code = "lost"}, now);
  }
}

}  // namespace cairn::tools::bench
