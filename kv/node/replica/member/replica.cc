#include "kv/node/replica/member/replica.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "kv/cluster/placement/member.h"
#include "kv/command/types/invariant.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kGrowthSamples = 512;
constexpr Micros kLate = std::chrono::milliseconds{25};  // a group that hangs holds back no other

}  // namespace

Replica::Replica(ReplicaHost& host, raft::GroupId group, const raft::CoreOptions& options,
                 raft::Restored restored, const EngineGroup& state)
    : host_(host),
      group_(group),
      leases_(options.lease),
      drift_ppm_(options.drift_ppm),
      core_(options, std::move(restored)),
      applied_(state.applied),
      applied_term_(state.applied_term),
      told_core_(state.applied),
      newest_revision_(state.last_revision),
      newest_ceiling_(state.ceiling),
      ticks_told_(host.ticks()),
      ticks_skipped_(ticks_told_),  // so heartbeats of all groups fall into one tick
      proposal_batcher_(host.proposal_batcher()) {
  diverged_at_ = state.odd_at;
  if (diverged()) core_.stand_aside(true);
}

std::size_t Replica::waiting() const {
  return gathered_.size() + pending_.size() + orphans_.size();
}

/// The core, told of the time that has passed: before anything else that it is told.
raft::Core& Replica::awake() {
  const std::uint64_t now = host_.ticks();
  const std::uint64_t passed = now - std::exchange(ticks_told_, now);
  if (passed == 0) return core_;
  if (!core_.quiet()) tell_clock();
  for (std::uint64_t i = 0; i < passed; ++i) {
    if (frozen_ || core_.quiet())
      ++ticks_skipped_;
    else
      core_.tick(std::exchange(ticks_skipped_, 0));
  }
  return core_;
}

void Replica::tick() {
  const bool late = !pending_.empty() && host_.now() - pending_.front().proposed > kLate;
  if (std::exchange(late_, late) != late) tell_batcher();
  const bool has_ready = awake().has_ready();
  if (frozen_) return;
  if (has_ready || !reads_gathered_.empty() || !gathered_.empty()) host_.mark_dirty(*this);
}

std::uint64_t Replica::idle_ticks() const {
  if (frozen_) return ~std::uint64_t{0};
  return reads_gathered_.empty() && gathered_.empty() ? core_.idle_ticks() : 0;
}

void Replica::step(raft::Message message) {
  if (frozen_) return;  // as if lost: Raft sends it again
  if (const auto* ack = std::get_if<raft::AppendReply>(&message.body);
      ack != nullptr && !ack->rejected && message.term == core_.term() && !batch_timings_.empty())
    batch_timings_.acknowledged(node_of(message.from), ack->index, host_.now());
  awake().step(std::move(message));
  host_.mark_dirty(*this);
}

void Replica::unreachable(raft::NodeId peer) {
  awake().unreachable(peer);
  host_.mark_dirty(*this);
}

void Replica::bytes_arriving(raft::NodeId peer) {
  if (frozen_) return;
  awake().bytes_arriving(peer);
  host_.mark_dirty(*this);
}

void Replica::announce_commit(std::uint64_t node) {
  for (const raft::NodeId member : core_.config().voters)
    if (node_of(member) == node) awake().announce_commit(member);
  host_.mark_dirty(*this);
}

void Replica::campaign() {
  if (frozen_) return;
  awake().campaign();
  host_.mark_dirty(*this);
}

raft::Changed Replica::change_membership(const raft::Configuration& wanted) {
  const raft::Changed changed = awake().change_membership(wanted);
  host_.mark_dirty(*this);
  return changed;
}

raft::TransferOutcome Replica::transfer(raft::NodeId to) {
  const raft::TransferOutcome outcome = awake().transfer_leadership(to);
  host_.mark_dirty(*this);
  return outcome;
}

bool Replica::alone() const {
  const raft::Configuration& members = core_.config();
  return members.voters.size() == 1 && members.voters_outgoing.empty() && members.learners.empty();
}

void Replica::resign() {
  last_word_ = last_word_ || (serves() && alone());
  resigned_ = true;
  update_read_permit();
  awake().resign(true);
  host_.mark_dirty(*this);
}

void Replica::set_diverged(raft::Index at) {
  if (std::exchange(diverged_at_, at) == at) return;
  update_read_permit();
  // What it would answer to those who wait comes of a state that is wrong.
  if (at != 0) end_all(ReadIndexResult::kNoLeader);
  awake().stand_aside(at != 0);
  host_.mark_dirty(*this);
}

void Replica::note_stamps(const std::vector<raft::Entry>& entries) {
  for (const raft::Entry& entry : entries) {
    if (entry.kind != raft::EntryKind::kCommand || !entry.data) continue;
    if (const auto view = split_entry(*entry.data)) {
      newest_revision_ = std::max(newest_revision_, view->stamp.revision);
      newest_ceiling_ = std::max(newest_ceiling_, view->stamp.ceiling);
    }
  }
  host_.newest_revision(newest_revision_);
}

void Replica::pump(std::vector<PersistUnderWay>& persists) {
  if (frozen_) return;
  (void)awake();
  propose_gathered();
  seek_readiness();
  ask_read_index();
  pace_reads();
  while (core_.has_ready()) carry_out(core_.take_ready(), persists);
  finish_reads();
  update_read_permit();
  give_early_answers();
  if (prompt_until_.count() != 0 && host_.now() >= prompt_until_) prompt_until_ = {};
  if (leads() || !reads_waiting_.empty() || !caught_up_ || prompt_until_.count() != 0)
    host_.hurry_apply();
}

void Replica::take_output(std::vector<PersistUnderWay>& persists) {
  if (!frozen_) carry_out(awake().take_ready(), persists);
}

void Replica::apply_promptly() {
  constexpr Micros kPromptFor = std::chrono::milliseconds{20};
  if (std::exchange(prompt_until_, host_.now() + kPromptFor).count() == 0) host_.mark_dirty(*this);
}

void Replica::carry_out(raft::Ready ready, std::vector<PersistUnderWay>& persists) {
  // This must come before a commit index or a hand-over leaves the node.
  if (!read_permit_->alone()) update_read_permit();
  for (raft::Message& message : ready.messages) host_.send_raft(group_, std::move(message));
  if (ready.persist) {
    host_.write_log(group_, *ready.persist);
    batch_timings_.persisting(*ready.persist);
    persists.push_back({this, ready.persist->token, std::move(ready.persist->messages_after)});
  }
  if (!ready.committed.empty()) {
    note_stamps(ready.committed);
    choose_early_answers(ready.committed);
    if (!batch_timings_.empty())
      batch_timings_.committed(ready.committed.back().index, host_.now());
    host_.apply(group_, std::move(ready.committed));
  }
  for (const raft::ReadState& read : ready.reads) read_state(read.request, read.index);
  for (const raft::ReadFailure& read : ready.failed_reads) read_failed(read.request);
  for (const raft::LogRead& read : ready.log_reads) host_.read_log(*this, read);
  for (const raft::SnapshotNeeded& need : ready.snapshots)
    host_.send_snapshot(group_, need.peer, core_.term());
  for (const raft::Event& event : ready.events) {
    host_.on_raft_event(*this, event);
  }
}

void Replica::persisted(raft::PersistToken token, std::vector<raft::Message> messages_after) {
  for (raft::Message& message : messages_after) host_.send_raft(group_, std::move(message));
  if (!batch_timings_.empty()) batch_timings_.persisted(token, host_.now());
  awake().persisted(token);
  host_.mark_dirty(*this);
}

void Replica::log_was_read(const raft::LogRead& read, std::vector<raft::Entry> entries) {
  awake().log_read(read, std::move(entries));
  host_.mark_dirty(*this);
}

void Replica::snapshot_sent(raft::NodeId peer, bool ok, raft::Index index) {
  awake().snapshot_sent(peer, ok, index);
  host_.mark_dirty(*this);
}

void Replica::compacted(raft::Index index, raft::Term term) {
  core_.compacted(index, term);
}

bool Replica::wants_snapshot(raft::NodeId from, raft::Term term, const raft::SnapshotMeta& meta) {
  const bool wanted = !resigned_ && !frozen_ && awake().wants_snapshot(from, term, meta);
  host_.mark_dirty(*this);
  if (wanted && !std::exchange(far_behind_, true)) redirect_reads(Micros{0});
  return wanted;
}

void Replica::thaw() {
  (void)awake();
  frozen_ = false;
  host_.mark_dirty(*this);
}

void Replica::snapshot_installed(raft::NodeId from, const raft::SnapshotMeta& meta,
                                 const EngineGroup& state) {
  CAIRN_INVARIANT(frozen_, "a replica is frozen while its snapshot is installed");
  CAIRN_INVARIANT(state.applied == meta.index && meta.index >= applied_,
                  "a snapshot takes the state forward, to the snapshot's index");
  // A core that has resigned does not take the snapshot: what it would still hand out is behind the
  // engine, so nothing more may come from it.
  (void)awake();
  frozen_ = resigned_;
  installed_ = meta.index;
  answered_.clear();
  answered_bytes_ = 0;
  applied_ = state.applied;
  applied_term_ = state.applied_term;
  told_core_ = applied_;
  newest_revision_ = std::max(newest_revision_, state.last_revision);
  host_.newest_revision(newest_revision_);
  newest_ceiling_ = std::max(newest_ceiling_, state.ceiling);
  set_diverged(state.odd_at);
  awake().snapshot_installed(from, meta);
  // What was proposed here below the snapshot may or may not be in it.
  std::vector<Pending> covered;
  while (!pending_.empty() && pending_.front().index <= meta.index) {
    covered.push_back(std::move(pending_.front()));
    pending_.pop_front();
  }
  std::erase_if(orphans_, [&](Pending& p) {
    if (p.index > meta.index) return false;
    covered.push_back(std::move(p));
    return true;
  });
  tell_batcher();
  for (Pending& p : covered)
    p.done({ProposeResult::Kind::kUnknown, {}, core_.leader(), p.payload->substr(kEntryHeadBytes)});
  finish_reads();
  // The answers that came while it was frozen are lost, and it must not wait for them to be ready.
  if (far_behind_) redirect_reads(Micros{0});
  host_.mark_dirty(*this);
}

void Replica::sample_growth() {
  const raft::Index last = core_.last_index();
  if (growth_.empty() || growth_.back().last < last) growth_.push_back({last, host_.now()});
  if (growth_.size() <= kGrowthSamples) return;
  // The older they are, the fewer stay, so a lag of any length is known to about a tenth.
  std::deque<Grown> kept{growth_.front()};
  for (const Grown& sample : growth_)
    if ((sample.at - kept.back().at) * 16 > host_.now() - sample.at) kept.push_back(sample);
  growth_ = std::move(kept);
}

Micros Replica::behind_since(raft::Index match) const {
  for (const Grown& sample : growth_)
    if (sample.last > match) return host_.now() - sample.at;
  return Micros{0};
}

/// The number of entries says nothing: a distant follower always lacks many, and a few large ones
/// may take seconds. One that has all committed entries is as quick as the group, and gets longer.
bool Replica::could_take_over(const raft::PeerStatus& peer, Micros within) const {
  const raft::Index last = core_.last_index();
  if (peer.match >= last) return true;
  if (peer.state != raft::PeerStatus::State::kReplicate) return false;
  const Micros lag = behind_since(peer.match);
  return peer.match >= core_.commit() ? lag < 2 * within : peer.next > last && lag < within;
}

std::size_t Replica::count_reads() const {
  std::size_t count = reads_gathered_.size();
  for (const Round& round : rounds_) count += round.waiters.size();
  for (const auto& [index, round] : reads_waiting_) count += round.waiters.size();
  return count;
}

void Replica::expire() {
  CAIRN_INVARIANT(reads_ == count_reads(), "each read waits in exactly one stage until it ends");
  const Micros now = host_.now();
  if (leads())
    sample_growth();
  else
    growth_.clear();
  notice_lag();
  std::vector<Pending> unknown;
  const auto late = [&](Pending& p) {
    if (p.deadline > now) return false;
    unknown.push_back(std::move(p));
    return true;
  };
  std::erase_if(pending_, late);
  std::erase_if(orphans_, late);
  std::vector<Gathered> unproposed;
  std::erase_if(gathered_, [&](Gathered& g) {
    if (g.deadline > now) return false;
    gathered_bytes_ -= g.entry.size();
    unproposed.push_back(std::move(g));
    return true;
  });
  tell_batcher();
  std::vector<Waiter> reads;
  const auto read_late = [&](Waiter& w) {
    if (w.deadline > now) return false;
    reads.push_back(std::move(w));
    return true;
  };
  std::erase_if(reads_gathered_, read_late);
  for (Round& round : rounds_) std::erase_if(round.waiters, read_late);
  for (auto& [index, round] : reads_waiting_) std::erase_if(round.waiters, read_late);
  std::erase_if(reads_waiting_, [](const auto& waiting) { return waiting.second.waiters.empty(); });
  reads_ -= reads.size();

  const raft::NodeId leader = core_.leader();
  for (Pending& p : unknown) tell(p, {ProposeResult::Kind::kUnknown, {}, leader, {}}, now);
  for (Gathered& g : unproposed)
    g.done({ProposeResult::Kind::kNotProposed, {}, leader, g.entry.substr(kEntryHeadBytes)});
  for (Waiter& w : reads)
    w.done(leader == raft::kNobody ? ReadIndexResult::kNoLeader : ReadIndexResult::kTimeout);
}

void Replica::redirect_reads(Micros waited) {
  std::vector<Waiter> waiters;
  if (core_.leader() == raft::kNobody || far_behind_) waiters = std::exchange(reads_gathered_, {});
  const auto ends = [&, now = host_.now()](const Round& round) {
    if (now - round.asked < waited || !round.confirms) return false;
    std::ranges::copy(round.waiters, std::back_inserter(waiters));
    return true;
  };
  std::erase_if(rounds_, ends);
  std::erase_if(reads_waiting_, [&ends](const auto& waiting) { return ends(waiting.second); });
  reads_ -= waiters.size();
  for (Waiter& w : waiters) w.done(ReadIndexResult::kNoLeader);
}

void Replica::end_all(ReadIndexResult reads) {
  refuse_gathered(ProposeResult::Kind::kNotProposed);
  for (Pending& p : std::exchange(pending_, {}))
    p.done({ProposeResult::Kind::kUnknown, {}, raft::kNobody, p.payload->substr(kEntryHeadBytes)});
  for (Pending& p : std::exchange(orphans_, {}))
    p.done({ProposeResult::Kind::kUnknown, {}, raft::kNobody, p.payload->substr(kEntryHeadBytes)});
  std::vector<Waiter> waiters = std::exchange(reads_gathered_, {});
  for (Round& round : std::exchange(rounds_, {}))
    std::move(round.waiters.begin(), round.waiters.end(), std::back_inserter(waiters));
  for (auto& [index, round] : std::exchange(reads_waiting_, {}))
    std::move(round.waiters.begin(), round.waiters.end(), std::back_inserter(waiters));
  reads_ -= waiters.size();
  tell_batcher();
  for (Waiter& w : waiters) w.done(reads);
}

}  // namespace cairn::kv
