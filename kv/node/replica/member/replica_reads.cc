// A replica's reads: they wait for a read index, and then until that index is applied.
#include <algorithm>
#include <utility>

#include "kv/cluster/placement/member.h"
#include "kv/node/replica/member/replica.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kReadsMax = 65'536;  // pending reads, in all stages together
// The most requests for a read index in flight; the core joins them into rounds. Further reads
// share the next request. Each turn of the loop may add a request, for a whole round trip.
constexpr std::size_t kRoundsMax = 4096;
/// After a read has had to wait for a write that was answered before it was applied, no write is
/// answered early for this long. Otherwise all reads beside a bulk load would wait.
constexpr Micros kLateAnswersFor = std::chrono::milliseconds{250};
/// A follower that needs longer than this to reach a read index forwards its reads.
constexpr Micros kFarBehindAfter = std::chrono::seconds{1};

}  // namespace

void Replica::await_read_index(Micros deadline, ReadIndexDone done) {
  if (reads_ >= kReadsMax) {
    done(ReadIndexResult::kOverloaded);
    return;
  }
  if (lacks_answered()) answers_late_until_ = host_.now() + kLateAnswersFor;
  ++reads_;
  reads_gathered_.push_back({deadline, std::move(done)});
  host_.mark_dirty(*this);
}

std::optional<std::chrono::milliseconds> Replica::age_of(std::optional<Micros> then) const {
  if (!then) return std::nullopt;
  const std::chrono::duration<double, std::micro> shown = clock() - *then;
  return std::chrono::ceil<std::chrono::milliseconds>(shown / (1 - drift_ppm_ / 1e6));
}

void Replica::confirm_again() {
  constexpr Micros kTimeout = std::chrono::seconds{1};
  if (reads_ == 0 && !resigned_) await_read_index(host_.now() + kTimeout, [](ReadIndexResult) {});
}

/// Passes the time to the Raft core. A leader lease counts from the last timestamp that the core
/// got before the lease's round of messages was sent.
void Replica::tell_clock() {
  if (leases_) core_.clock(static_cast<std::uint64_t>(host_.leader_lease_now().count()));
}

std::optional<raft::Index> Replica::lease_index() const {
  if (!leases_ || frozen_ || resigned_ || lacks_answered() || awaits_raise()) return std::nullopt;
  return core_.lease_read(static_cast<std::uint64_t>(host_.leader_lease_now().count()));
}

void Replica::await_applied(raft::Index index, Micros deadline, ReadIndexDone done) {
  if (index <= applied_) {
    done(ReadIndexResult::kOk);
  } else if (reads_ >= kReadsMax) {
    done(ReadIndexResult::kOverloaded);
  } else {
    ++reads_;
    const Micros now = host_.now();
    reads_waiting_.emplace(index, Round{0, {{deadline, std::move(done)}}, std::nullopt, now, now});
    host_.mark_dirty(*this);  // the awaited entries may be held back for batching
  }
}

/// Updates the permit for reads that bypass the event loop. A linearizable read may do so only
/// while all committed entries are applied here, since other nodes may already serve those entries.
void Replica::update_read_permit() {
  if (!read_permit_->enabled()) return;
  ReadPermit::Facts facts{.readable = may_show() && !frozen_ && !resigned_};
  facts.lacks_answered = lacks_answered();
  if (facts.readable && serves() && !awaits_raise() &&
      (read_permit_->alone() || core_.commit() <= applied_)) {
    const raft::Configuration& members = core_.config();
    facts.sole_voter = members.voters.size() == 1 && members.voters_outgoing.empty() &&
                       members.voters.front() == core_.leader() && core_.config_index() <= applied_;
    if (const auto end = core_.lease_end_us()) facts.lease_end = Micros(*end);
  }
  // A sole voter omits `confirmed_at`: it is never stale, and each update would read four clocks.
  if (!facts.sole_voter) facts.confirmed_at = confirmed_at_;
  if (facts != read_permit_->facts()) read_permit_->update(facts, [this] { return clock(); });
}

/// A replica is ready once it has reached a read index, so this asks for one even if no read waits.
void Replica::seek_readiness() {
  constexpr Micros kRound = std::chrono::seconds{1};
  if (caught_up_ && !far_behind_) return;
  if (seeking_readiness_ || resigned_ || core_.leader() == raft::kNobody) return;
  seeking_readiness_ = true;
  await_read_index(host_.now() + kRound, [this](ReadIndexResult) { seeking_readiness_ = false; });
}

void Replica::notice_lag() {
  if (far_behind_ || leads() || core_.leader() == raft::kNobody || unreached_.last <= applied_ ||
      host_.now() - unreached_.at < kFarBehindAfter)
    return;
  far_behind_ = true;
  redirect_reads(Micros{0});
  host_.mark_dirty(*this);
}

void Replica::batch_applied() {
  batch_timings_.applied(applied_);
  while (!unapplied_.empty() && unapplied_.front().last <= applied_) unapplied_.pop_front();
  tell_batcher();
  if (told_core_ == applied_) return;
  told_core_ = applied_;
  awake().applied(applied_);
  if (awaits_raise() && serves()) host_.raise_level(*this);
  finish_reads();
  host_.mark_dirty(*this);
}

void Replica::ask_read_index() {
  if (reads_gathered_.empty() || rounds_.size() >= kRoundsMax) return;
  tell_clock();
  const std::uint64_t request = ++last_request_;
  if (core_.read_index(request) != raft::ReadOutcome::kAccepted) return;  // asked again at a tick
  rounds_.push_back({request, std::exchange(reads_gathered_, {}), clock(), host_.now()});
}

void Replica::pace_reads() {
  const Micros interval = core_.gathers_reads() ? host_.read_interval(*this) : Micros{0};
  if (interval.count() == 0) return;
  const Micros now = host_.now();
  if (read_pace_.is_due(now, interval)) {
    read_pace_.left(now);
    core_.start_read_round();
  } else if (const auto delay = read_pace_.timer(now, interval)) {
    host_.mark_dirty_after(*this, *delay);
  }
}

void Replica::read_state(std::uint64_t request, raft::Index index) {
  for (auto round = rounds_.begin(); round != rounds_.end(); ++round) {
    if (round->request != request) continue;
    round->answered = host_.now();
    if (unreached_.last <= applied_) unreached_ = {index, round->answered};
    reads_waiting_.emplace(index, std::move(*round));
    rounds_.erase(round);
    return;
  }
}

void Replica::read_failed(std::uint64_t request) {
  for (auto round = rounds_.begin(); round != rounds_.end(); ++round) {
    if (round->request != request) continue;
    // The read index failed, so retry these reads in the next round, under a new request id.
    std::move(round->waiters.begin(), round->waiters.end(), std::back_inserter(reads_gathered_));
    rounds_.erase(round);
    return;
  }
}

void Replica::finish_reads() {
  if (awaits_raise()) return;
  while (!reads_waiting_.empty() && reads_waiting_.begin()->first <= applied_) {
    const Round ready = std::move(reads_waiting_.begin()->second);
    reads_waiting_.erase(reads_waiting_.begin());
    finish_round(ready);
  }
}

void Replica::finish_round(const Round& round) {
  reads_ -= round.waiters.size();
  caught_up_ = true;
  far_behind_ = false;
  confirmed_at_ = std::max(confirmed_at_, round.confirms);
  update_read_permit();
  PhaseSpans spans;
  spans.begun = round.asked;
  spans.group = group_;
  if (round.confirms)
    spans.add({.kind = PhaseSpan::Kind::kConfirm, .took = round.answered - round.asked});
  spans.add({.kind = PhaseSpan::Kind::kApply, .took = host_.now() - round.answered});
  const TraceContext::Scope shown(host_.trace(), &spans);
  for (const Waiter& w : round.waiters) w.done(ReadIndexResult::kOk);
}

}  // namespace cairn::kv
