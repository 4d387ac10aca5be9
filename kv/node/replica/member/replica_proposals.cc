// A leader's proposals: gathered, sent off in batches, and answered once they are applied.
#include <algorithm>
#include <stdexcept>
#include <string>
#include <utility>

#include "kv/command/codec/quota_command.h"
#include "kv/command/types/invariant.h"
#include "kv/node/replica/member/replica.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kGatheredProposalBytesMax = 32u << 20;
constexpr std::size_t kGatheredMax = 65'536;
/// What is gathered goes in any case when it is as much as this.
constexpr std::size_t kHeldBackBytesMax = 256u << 10;
/// Bounds what is answered and not applied, and so how long a read waits for it.
constexpr std::size_t kAnsweredBytesMax = 4u << 20;

bool is_blocked_by_lock(const Answer& answer) {
  return answer.error && conflict_in(answer);
}

}  // namespace

void Replica::propose_entry(std::string entry, Micros deadline, ProposeDone done, bool plain) {
  if (!leads()) {
    done({ProposeResult::Kind::kNotProposed, {}, core_.leader(), entry.substr(kEntryHeadBytes)});
    return;
  }
  if (gathered_.size() >= kGatheredMax ||
      gathered_bytes_ + entry.size() > kGatheredProposalBytesMax) {
    done({ProposeResult::Kind::kOverloaded, {}, core_.leader(), {}});
    return;
  }
  gathered_bytes_ += entry.size();
  gathered_.push_back({std::move(entry), deadline, std::move(done), plain});
  tell_batcher();
  host_.mark_dirty(*this);
}

raft::Index Replica::propose_now(std::string entry, Micros deadline, bool plain) {
  (void)awake();
  if (frozen_ || !serves() || entry.size() > kGatheredProposalBytesMax) return 0;
  Gathered write{std::move(entry), deadline, [](const ProposeResult&) {}, plain};
  if (append({&write, 1}) != raft::ProposeOutcome::kAccepted) return 0;
  tell_batcher();
  host_.mark_dirty(*this);
  return pending_.back().index;
}

std::optional<Answer> Replica::take_answer(const ApplyResult& result, PhaseSpans& spans) {
  std::optional<Answer> answer = result.answer;
  if (pending_.empty() || !answer || is_shortfall(*answer) || is_blocked_by_lock(*answer))
    return std::nullopt;
  const Micros now = host_.now();
  conclude(pending_.front(), *answer, now);
  spans = spans_of(pending_.front(), now);
  pending_.pop_front();
  return answer;
}

/// The proposal is gone if a failure of the log or the engine has ended all that waited.
void Replica::answer_later(raft::Index index, ProposeDone done) {
  if (pending_.empty() || pending_.front().index != index)
    return done({ProposeResult::Kind::kUnknown, {}, raft::kNobody, {}});
  pending_.front().done = std::move(done);
}

void Replica::refuse_gathered(ProposeResult::Kind kind) {
  gathered_bytes_ = 0;
  for (Gathered& g : std::exchange(gathered_, {})) {
    if (!g.entry.empty())
      g.done({kind, {}, core_.leader(), g.entry.substr(kEntryHeadBytes)});
    else if (g.done)  // memory ran out on its way into the log; without `done` it is pending
      g.done({ProposeResult::Kind::kUnknown, {}, raft::kNobody, {}});
  }
  tell_batcher();
}

void Replica::tell_batcher() {
  const ProposalBatcher::Crowd now{gathered_.size(), late_ ? 0 : pending_.size()};
  proposal_batcher_.changed(std::exchange(told_batcher_, now), now);
}

bool Replica::holds_back() {
  if (gathered_bytes_ >= kHeldBackBytesMax || proposal_batcher_.open()) return false;
  proposal_batcher_.stays(group_);
  return true;
}

void Replica::propose_gathered() {
  if (gathered_.empty()) return;
  if (!leads()) {
    refuse_gathered(ProposeResult::Kind::kNotProposed);
    return;
  }
  if (!serves()) return;  // until the own no-op is applied
  if (holds_back()) return;
  switch (append(gathered_)) {
    case raft::ProposeOutcome::kAccepted:
      gathered_bytes_ = 0;
      gathered_.clear();
      tell_batcher();
      return;
    case raft::ProposeOutcome::kOverloaded:
      refuse_gathered(ProposeResult::Kind::kOverloaded);
      return;
    case raft::ProposeOutcome::kTransferring:
      return;  // they wait for its end, here or with the next leader
    case raft::ProposeOutcome::kNotLeader:
    case raft::ProposeOutcome::kFailed:
      refuse_gathered(ProposeResult::Kind::kNotProposed);
      return;
  }
}

raft::ProposeOutcome Replica::append(std::span<Gathered> writes) {
  const Micros taken = host_.now();
  if (stamping_term_ != core_.term()) {
    revisions_.start_from(newest_revision_, newest_ceiling_);
    stamping_term_ = core_.term();
    unapplied_.clear();
  }
  std::vector<std::shared_ptr<const std::string>> payloads;
  payloads.reserve(writes.size());
  revisions_.start_from(host_.newest_revision(newest_revision_), 0);
  const std::uint64_t date_ms = host_.date_ms();
  const std::uint64_t lease_ms = host_.lease_time_ms(*this);
  const bool several = host_.has_several_partitions();
  RevisionClock* const shared = several && alone() ? host_.shared_revisions() : nullptr;
  if (shared != nullptr) revisions_.start_from(shared->last(), 0);
  Revision lowest = 0;
  for (Gathered& g : writes) {
    StampRequest request;
    if (several) request = stamp_request_of(std::string_view(g.entry).substr(kEntryHeadBytes));
    if (several && request.modulus == 0) request.modulus = 2;
    Stamp stamp = revisions_.next(date_ms, request);
    CAIRN_INVARIANT(stamp.revision > newest_revision_, "a new revision exceeds all committed ones");
    CAIRN_INVARIANT(stamp.revision > promised_, "no entry gets a revision that was closed");
    if (lowest == 0) lowest = stamp.revision;
    stamp.lease_elapsed = lease_ms;
    stamp_entry(stamp, g.entry);
    payloads.push_back(std::make_shared<const std::string>(std::move(g.entry)));
  }
  if (shared != nullptr) shared->start_from(revisions_.last(), 0);
  const raft::Proposed proposed = core_.propose(payloads);
  if (proposed.outcome != raft::ProposeOutcome::kAccepted) {
    std::size_t i = 0;  // they are nobody else's
    for (Gathered& g : writes) g.entry = *payloads[i++];
    return proposed.outcome;
  }
  if (several) unapplied_.push_back({core_.last_index(), lowest});
  remember(writes, std::move(payloads), proposed, taken);
  return proposed.outcome;
}

std::size_t Replica::committed_proposal_bytes() const {
  std::size_t bytes = 0;
  for (auto one = pending_.begin(); one != pending_.end() && one->index <= core_.commit(); ++one)
    bytes += one->payload->size();
  return bytes;
}

bool Replica::has_applied_all_upto(Revision revision) const {
  if (!last_word() && !(serves() && alone())) return false;
  return core_.config_index() <= applied_ &&
         (unapplied_.empty() || unapplied_.front().lowest > revision);
}

void Replica::promise_closed(Revision revision) {
  CAIRN_INVARIANT(alone(), "only a group's sole member closes a revision without an entry");
  promised_ = std::max(promised_, revision);
  revisions_.start_from(revision, 0);
}

/// Any entry that is under way will do as well.
void Replica::propose_closing_entry() {
  constexpr Micros kCloseWithin = std::chrono::seconds{1};
  if (waiting() != 0) return;
  propose(encode_command(commit_table_command(Finish{promised_})), host_.now() + kCloseWithin,
          [](const ProposeResult&) {});
}

void Replica::remember(std::span<Gathered> writes,
                       std::vector<std::shared_ptr<const std::string>> payloads,
                       const raft::Proposed& proposed, Micros taken) {
  const raft::Index first = proposed.first;
  const raft::Term term = proposed.term;
  CAIRN_INVARIANT(term == applied_term_ && !diverged(),
                  "a leader proposes only from a sound state that has its own no-op");
  // An older pending proposal at such an index has left this log, and will not be committed any
  // more: the own no-op below it is. Its answer waits for its index all the same, so that nobody is
  // called back in the middle of this turn.
  while (!pending_.empty() && pending_.back().index >= first) {
    orphans_.push_back(std::move(pending_.back()));
    pending_.pop_back();
  }
  raft::Index index = first;
  const Micros now = host_.now();
  for (Gathered& g : writes) {
    pending_.push_back({index, term, std::move(payloads[index - first]), now, g.deadline,
                        std::move(g.done), g.plain});
    ++index;
  }
  batch_timings_.proposed(first, index - 1, term, taken, now);
}

void Replica::conclude(const Pending& pending, Answer& answer, Micros now) {
  host_.round_took(now - pending.proposed);
  if (answer.error) answer.set_applied(split_entry(*pending.payload)->stamp.revision);
}

PhaseSpans Replica::spans_of(const Pending& pending, Micros now) const {
  PhaseSpans spans = batch_timings_.spans_of(pending.index, pending.term, now);
  spans.group = group_;
  return spans;
}

void Replica::tell(const Pending& pending, ProposeResult&& result, Micros now) {
  const PhaseSpans spans = spans_of(pending, now);
  const TraceContext::Scope shown(host_.trace(), &spans);
  pending.done(std::move(result));
}

/// The engine has nothing of this group but plain batches beyond `applied_`, so what it says of its
/// state holds for the next entry too.
void Replica::choose_early_answers(const std::vector<raft::Entry>& committed) {
  auto pending = pending_.begin();
  for (const raft::Entry& entry : committed) {
    while (pending != pending_.end() && pending->index < entry.index) ++pending;
    if (pending == pending_.end() || !pending->plain || pending->index != entry.index ||
        pending->term != entry.term)
      return;
    if (entry.index != applied_ + answered_.size() + 1 || !host_.takes_plain_batches(group_))
      return;
    if (!serves() || !alone() || host_.has_several_partitions() ||
        answered_bytes_ >= kAnsweredBytesMax || host_.now() < answers_late_until_)
      return;
    const std::string& payload = *pending->payload;
    answered_.push_back({entry.index, split_entry(payload)->stamp.revision, payload.size()});
    answered_bytes_ += payload.size();
  }
}

/// The read permit must know of them already.
void Replica::give_early_answers() {
  while (lacks_answered() && !pending_.empty() &&
         pending_.front().index <= answered_.back().index) {
    CAIRN_INVARIANT(pending_.front().index <= core_.commit(),
                    "a write is answered early only once it is committed");
    const Pending pending = std::move(pending_.front());
    pending_.pop_front();
    tell_batcher();
    const Micros now = host_.now();
    host_.round_took(now - pending.proposed);
    ProposeResult outcome{ProposeResult::Kind::kAnswer, {}, core_.leader(), {}};
    outcome.answer.revision = split_entry(*pending.payload)->stamp.revision;
    tell(pending, std::move(outcome), now);
  }
}

void Replica::confirm_early_answer(const ApplyResult& result) {
  const Answered& told = answered_.front();
  if (result.index != told.index || !result.answer || result.answer->error ||
      result.answer->revision != told.revision)
    throw std::logic_error("a batch that was answered at its commit has not taken effect");
  answered_bytes_ -= told.bytes;
  answered_.pop_front();
}

void Replica::resolve_orphans(const ApplyResult& result) {
  std::vector<Pending> resolved;
  std::erase_if(orphans_, [&](Pending& p) {
    if (p.index > result.index && p.term >= result.term) return false;
    resolved.push_back(std::move(p));
    return true;
  });
  for (Pending& p : resolved) resolve(std::move(p), result);
}

void Replica::resolve(Pending pending, const ApplyResult& result) {
  const bool mine =
      pending.index == result.index && pending.term == result.term && result.answer.has_value();
  if (mine) {
    const Micros now = host_.now();
    ProposeResult outcome{ProposeResult::Kind::kAnswer, *result.answer, core_.leader(), {}};
    Answer& answer = outcome.answer;
    conclude(pending, answer, now);
    if (is_shortfall(answer))
      return host_.hold_for_share({group_, std::move(answer),
                                   pending.payload->substr(kEntryHeadBytes), pending.deadline,
                                   std::move(pending.done)});
    if (is_blocked_by_lock(answer))
      return host_.hold_for_lock({group_, std::move(answer),
                                  pending.payload->substr(kEntryHeadBytes), pending.deadline,
                                  std::move(pending.done)});
    tell(pending, std::move(outcome), now);
    return;
  }
  if (pending.index < result.index) {
    pending.done({ProposeResult::Kind::kUnknown, {}, core_.leader(), {}});
    return;
  }
  CAIRN_INVARIANT(pending.term != result.term,
                  "only an entry of another term shows that a proposal is lost");
  // Another entry stands in its place, and whoever proposes the command again is its caller.
  const auto view = split_entry(*pending.payload);
  pending.done({ProposeResult::Kind::kNotProposed,
                {},
                core_.leader(),
                view ? std::string(view->command) : std::string()});
}

void Replica::was_applied(const ApplyResult& result) {
  if (lacks_answered()) confirm_early_answer(result);
  CAIRN_INVARIANT(result.index == applied_ + 1, "a replica hears of each applied entry, in order");
  CAIRN_INVARIANT(result.index <= core_.commit(), "only committed entries are applied");
  applied_ = result.index;
  applied_term_ = result.term;
  if (!orphans_.empty()) resolve_orphans(result);
  // Terms only rise along a log, so no later entry of an earlier term is ever committed.
  while (!pending_.empty() &&
         (pending_.front().index <= result.index || pending_.front().term < result.term)) {
    Pending p = std::move(pending_.front());
    pending_.pop_front();
    resolve(std::move(p), result);
  }
}

}  // namespace cairn::kv
