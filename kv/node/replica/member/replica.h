// One group's member on this node: drives raft::Core, keeps what waits on it (proposals, reads),
// and turns Readys into work for the log, the peers and the apply stage. Home executor only.
//
// Three outcomes: a proposal ends with the answer its entry gave when applied; with "not proposed"
// when it was never in the log, or an entry of another term was committed in its place; or with
// "unknown" when neither is known by its deadline.
//
// A group's only member answers a plain batch when it is committed, if nothing can refuse it, so
// that it is applied while its client makes the next one. All reads here wait for such entries.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "kv/command/codec/command.h"
#include "kv/engine/engine.h"
#include "kv/node/replica/member/batch_timings.h"
#include "kv/node/replica/member/proposal_batcher.h"
#include "kv/node/replica/member/read_permit.h"
#include "kv/node/replica/member/round_pace.h"
#include "kv/node/replica/rpc/trace_context.h"
#include "kv/node/replica/time/revision_clock.h"
#include "raft/core.h"

namespace cairn::kv {

class Replica;

using Micros = std::chrono::microseconds;

/// A Persist of some replica that waits for the node's next commit of the log.
struct PersistUnderWay {
  Replica* replica = nullptr;
  raft::PersistToken token = 0;
  std::vector<raft::Message> messages_after;
};

struct ProposeResult {
  enum class Kind {
    kAnswer,
    kNotProposed,  // it never takes effect; `leader` may know better
    kOverloaded,   // likewise, for now
    kUnknown,
  };
  Kind kind = Kind::kNotProposed;
  Answer answer;
  raft::NodeId leader = raft::kNobody;
  std::string command;  // kNotProposed, or a conflict: the command, to be sent again
};

/// A proposal that was applied without effect, because its partition's share of a quota was too
/// small (kv/node/limits/quota_blocked_writes.h), or because it met a lock (conflict_queue.h).
struct BlockedWrite {
  raft::GroupId group = 0;
  Answer answer;
  std::string command;
  Micros deadline{0};
  std::function<void(ProposeResult&&)> done;
};

/// Carries out what a replica's Raft core asks for. kv/node/hosting/replication/raft_driver.h
/// implements it.
class ReplicaHost {
 public:
  virtual ~ReplicaHost() = default;
  /// The replica has work for the next pump.
  virtual void mark_dirty(Replica& replica) = 0;
  virtual void send_raft(raft::GroupId group, raft::Message message) = 0;
  /// Adds to the log what is to be persisted; durable after the next commit.
  virtual void write_log(raft::GroupId group, const raft::Persist& persist) = 0;
  virtual void apply(raft::GroupId group, std::vector<raft::Entry> entries) = 0;
  /// Somebody waits for what was given to apply(): it may not gather first.
  virtual void hurry_apply() {}
  /// Decides when the gathered writes of all groups are proposed. It outlives the replicas.
  [[nodiscard]] virtual ProposalBatcher& proposal_batcher() = 0;
  /// Returns the round_interval() of the replica's reads.
  [[nodiscard]] virtual Micros read_interval(const Replica& /*replica*/) const { return {}; }
  /// Calls mark_dirty() after this time.
  virtual void mark_dirty_after(Replica& /*replica*/, Micros /*delay*/) {}
  /// Answers with Replica::log_was_read.
  virtual void read_log(Replica& replica, const raft::LogRead& read) = 0;
  virtual void send_snapshot(raft::GroupId group, raft::NodeId peer, raft::Term term) = 0;
  virtual void on_raft_event(Replica& replica, const raft::Event& event) = 0;
  [[nodiscard]] virtual Micros now() const = 0;
  /// The time by which leader leases run out (leader_lease_clock.h).
  [[nodiscard]] virtual Micros leader_lease_now() { return now(); }
  /// Where proposals and reads show their spans while they are answered; null shows none.
  [[nodiscard]] virtual TraceContext* trace() { return nullptr; }
  /// The lease time that a replica which serves stamps into its entries
  /// (kv/node/hosting/replication/lease_time.h).
  [[nodiscard]] virtual std::uint64_t lease_time_ms(const Replica& /*leader*/) { return 0; }
  /// The log time that an entry of a replica which serves would have (kv/engine/core/timeline.h).
  [[nodiscard]] virtual std::uint64_t log_time_ms(const Replica& /*leader*/) { return 0; }
  /// Ticks this node has counted since it started.
  [[nodiscard]] virtual std::uint64_t ticks() = 0;
  /// A proposal was applied this long after it was proposed.
  virtual void round_took(Micros duration) = 0;
  virtual void hold_for_share(BlockedWrite&& write) {
    write.done({ProposeResult::Kind::kOverloaded, {}, raft::kNobody, {}});
  }
  virtual void hold_for_lock(BlockedWrite&& write) {
    write.done({ProposeResult::Kind::kAnswer, std::move(write.answer), raft::kNobody,
                std::move(write.command)});
  }
  /// Returns Engine::takes_plain_batches().
  [[nodiscard]] virtual bool takes_plain_batches(raft::GroupId /*group*/) const { return false; }
  /// Says whether the group's feature level is too low for it to serve.
  [[nodiscard]] virtual bool awaits_raise(const Replica& /*replica*/) const { return false; }
  virtual void raise_level(Replica& /*leader*/) {}
  /// Says whether odd revisions are left to the decisions of transactions across partitions.
  [[nodiscard]] virtual bool has_several_partitions() const { return false; }
  /// The clock that the groups share of which this node is the only member. Their stamps then rise
  /// along the node's log, so what a full log holds back is above all that it has taken.
  [[nodiscard]] virtual RevisionClock* shared_revisions() { return nullptr; }
  /// The date for stamps, in milliseconds since 1970, or 0 if there is none (cluster_clock.h).
  [[nodiscard]] virtual std::uint64_t date_ms() const = 0;
  /// Notes a revision that is committed, and returns the newest that the node has heard of.
  virtual Revision newest_revision(Revision /*committed*/) { return 0; }
};

enum class ReadIndexResult { kOk, kNoLeader, kTimeout, kOverloaded };

class Replica {
 public:
  using ProposeDone = std::function<void(ProposeResult&&)>;
  using ReadIndexDone = std::function<void(ReadIndexResult)>;

  Replica(ReplicaHost& host, raft::GroupId group, const raft::CoreOptions& options,
          raft::Restored restored, const EngineGroup& state);

  [[nodiscard]] raft::GroupId group() const { return group_; }
  [[nodiscard]] const raft::Core& core() const { return core_; }
  [[nodiscard]] bool leads() const { return core_.role() == raft::Role::kLeader; }
  /// Leads, and has applied its own no-op: it may stamp, since all of log and snapshot is applied.
  [[nodiscard]] bool serves() const {
    return leads() && applied_term_ == core_.term() && !diverged();
  }
  [[nodiscard]] raft::Index applied() const { return applied_; }
  /// A core that has resigned does not learn of a snapshot that arrived meanwhile: log and engine
  /// are past what it knows by then.
  [[nodiscard]] raft::Index commit() const { return std::max(core_.commit(), applied_); }
  [[nodiscard]] raft::Index last() const { return std::max(core_.last_index(), applied_); }
  /// Returns what last() will be once the proposals that have gathered are in the log.
  [[nodiscard]] raft::Index last_proposed() const { return last() + gathered_.size(); }
  /// A read index was reached once since this boot, or since catch_up_again().
  [[nodiscard]] bool caught_up() const { return caught_up_; }
  void catch_up_again() {
    caught_up_ = false;
    host_.mark_dirty(*this);
  }
  /// A snapshot is arriving or a read index has stayed out of reach, and none was reached since.
  [[nodiscard]] bool is_far_behind() const { return far_behind_ && !leads(); }
  /// False for one that has just begun, until its first snapshot: what is applied here is nothing.
  [[nodiscard]] bool has_state() const { return applied_ > 0 || !core_.config().voters.empty(); }
  /// Where a majority found that the state here is not what the log makes of it; 0: nowhere.
  [[nodiscard]] raft::Index diverged_at() const { return diverged_at_; }
  [[nodiscard]] bool diverged() const { return diverged_at_ != 0; }
  /// A diverged one shows nothing and does not lead, but votes and acks; 0: it is sound again.
  void set_diverged(raft::Index at);
  /// It has resigned as its group's only member, and all that it ever answered is applied here:
  /// nobody can have written since, so a read needs no quorum's word to be linearizable.
  [[nodiscard]] bool last_word() const { return last_word_ && !diverged() && !lacks_answered(); }
  /// Says whether a write was answered at its commit, and is not applied yet.
  [[nodiscard]] bool lacks_answered() const { return !answered_.empty(); }
  /// Returns the revision of the newest such write, or 0.
  [[nodiscard]] Revision answered_revision() const {
    return answered_.empty() ? 0 : answered_.back().revision;
  }
  /// Reads may be answered from what is applied here.
  [[nodiscard]] bool may_show() const { return has_state() && !diverged(); }
  [[nodiscard]] std::size_t waiting() const;
  /// For how long the log has been longer than `match` (leader; to about a tenth of a second).
  [[nodiscard]] Micros behind_since(raft::Index match) const;
  /// Says whether the follower would have this leader's whole log in about that time.
  [[nodiscard]] bool could_take_over(const raft::PeerStatus& peer, Micros within) const;

  /// The host's ticks have moved on.
  void tick();
  /// So many more of them are not needed here, if nothing else happens.
  [[nodiscard]] std::uint64_t idle_ticks() const;
  /// Somebody's deadline has to be looked after.
  [[nodiscard]] bool waited_for() const { return waiting() + reads_ > 0; }
  void step(raft::Message message);
  void unreachable(raft::NodeId peer);
  void bytes_arriving(raft::NodeId peer);
  void abandon_leader() {
    awake().abandon_leader();
    host_.mark_dirty(*this);
  }
  /// Has a leader tell that node at once what is committed.
  void announce_commit(std::uint64_t node);
  void set_round_trip(int ticks) { core_.set_round_trip(ticks); }
  void campaign();
  [[nodiscard]] raft::Changed change_membership(const raft::Configuration& wanted);
  [[nodiscard]] raft::TransferOutcome transfer(raft::NodeId to);
  /// Never leads, votes or acks again; hands over first if it leads.
  void resign();

  /// `command` as encode_command made it. `done` runs once, never inside this call unless refused.
  void propose(const std::string& command, Micros deadline, ProposeDone done) {
    propose_entry(blank_entry(command), deadline, std::move(done));
  }
  /// As encode_entry() or blank_entry() made it. `plain` is what is_plain_batch() says of it.
  void propose_entry(std::string entry, Micros deadline, ProposeDone done, bool plain = false);
  /// Proposes the entry of a direct write at once, and returns its index, or 0 if that cannot be
  /// done. Nothing else may be waiting. One of the next two must follow before any other task.
  [[nodiscard]] raft::Index propose_now(std::string entry, Micros deadline, bool plain);
  /// Ends that proposal and returns its answer, unless it must wait for a lock or a quota.
  [[nodiscard]] std::optional<Answer> take_answer(const ApplyResult& result, PhaseSpans& spans);
  /// Makes that proposal one like any other.
  void answer_later(raft::Index index, ProposeDone done);
  /// Sums the proposals that are committed, and wait to be applied. It visits each of them.
  [[nodiscard]] std::size_t committed_proposal_bytes() const;
  /// Makes this leader stamp whatever it proposes from now on with at least this revision.
  void stamp_from(Revision revision) {
    if (revision != 0) revisions_.start_from(revision - 1, 0);
  }
  /// Says whether it is its group's only member, so that nobody else stamps.
  [[nodiscard]] bool alone() const;
  /// Says whether it is alone, and all that was ever stamped up to `revision` is applied.
  [[nodiscard]] bool has_applied_all_upto(Revision revision) const;
  /// Promises to stamp nothing more at or below `revision`, although no entry says so.
  void promise_closed(Revision revision);
  /// Says whether that promise is not in the log yet, so that another leader would not know it.
  [[nodiscard]] bool owes_closing_entry() const { return promised_ > newest_revision_; }
  /// Needs feature level 5.
  void propose_closing_entry();
  /// Somebody waits for an entry that is about to come, so a follower applies without gathering.
  void apply_promptly();
  /// `done` runs when this node has applied everything committed before now.
  void await_read_index(Micros deadline, ReadIndexDone done);

  /// Returns the time by which the age of a state is measured.
  [[nodiscard]] Micros clock() const { return host_.leader_lease_now(); }
  /// What is applied here has every write that was answered before this time of clock(): a read
  /// index that was asked for then has been reached. Nothing else is proof, not even a heartbeat,
  /// which may have been on its way for any time.
  [[nodiscard]] std::optional<Micros> confirmed_at() const { return confirmed_at_; }
  /// Returns the most time that can have passed since `then`, if the clock keeps its drift bound.
  [[nodiscard]] std::optional<std::chrono::milliseconds> age_of(std::optional<Micros> then) const;
  /// Asks for a read index that nobody waits for, unless one is under way.
  void confirm_again();
  /// Returns the index of the last snapshot that was installed since this replica began, or 0.
  [[nodiscard]] raft::Index installed() const { return installed_; }

  /// This node gives and may hold leases.
  [[nodiscard]] bool leases() const { return leases_; }
  /// Under a lease that holds now: what was committed before now is at or below it. For a question
  /// that is here already.
  [[nodiscard]] std::optional<raft::Index> lease_index() const;
  /// `done` runs when this node has applied up to `index`; at once if it has.
  void await_applied(raft::Index index, Micros deadline, ReadIndexDone done);

  /// Says which reads other threads may answer. Its block() sends all of them back to the loop.
  [[nodiscard]] const std::shared_ptr<ReadPermit>& read_permit() const { return read_permit_; }

  /// One turn: proposes what was gathered, takes the core's Readys, and adds its Persists.
  void pump(std::vector<PersistUnderWay>& persists);
  /// Does only the part of pump() that moves a direct write on. A whole turn must follow.
  void take_output(std::vector<PersistUnderWay>& persists);
  void persisted(raft::PersistToken token, std::vector<raft::Message> messages_after);
  void was_applied(const ApplyResult& result);
  /// After the results of one batch: tells the core, and lets reads go on.
  void batch_applied();
  void log_was_read(const raft::LogRead& read, std::vector<raft::Entry> entries);
  void snapshot_sent(raft::NodeId peer, bool ok, raft::Index index);
  void compacted(raft::Index index, raft::Term term);

  [[nodiscard]] bool wants_snapshot(raft::NodeId from, raft::Term term,
                                    const raft::SnapshotMeta& meta);
  /// Between the flip of the engine and the reset of the log nothing else may happen here.
  void freeze() {
    frozen_ = true;
    update_read_permit();
  }
  void thaw();
  void snapshot_installed(raft::NodeId from, const raft::SnapshotMeta& meta,
                          const EngineGroup& state);

  /// Ends what is past its deadline. Called a few times a second.
  void expire();
  /// Ends with kNoLeader the reads that have waited so long for their read index, or for the state
  /// to reach it, so that they can go elsewhere.
  void redirect_reads(Micros waited);
  /// Ends everything that waits: not proposed yet → kNotProposed, else kUnknown; reads → `reads`.
  void end_all(ReadIndexResult reads);

 private:
  struct Gathered {
    std::string entry;
    Micros deadline{0};
    ProposeDone done;
    bool plain = false;
  };
  struct Pending {
    raft::Index index = 0;
    raft::Term term = 0;
    std::shared_ptr<const std::string> payload;  // shared with the log: costs no copy
    Micros proposed{0};
    Micros deadline{0};
    ProposeDone done;
    bool plain = false;
  };
  struct Answered {
    raft::Index index = 0;
    Revision revision = 0;
    std::size_t bytes = 0;
  };
  struct Waiter {
    Micros deadline{0};
    ReadIndexDone done;
  };
  struct Round {
    std::uint64_t request = 0;
    std::vector<Waiter> waiters;
    std::optional<Micros> confirms{};  // of clock(); a wait under a lease has none
    Micros asked{0}, answered{0};
  };

  [[nodiscard]] bool holds_back();
  void notice_lag();
  void tell_batcher();
  raft::Core& awake();
  void propose_gathered();
  void refuse_gathered(ProposeResult::Kind kind);
  /// Stamps the writes and offers them to the core. It consumes those that the core accepts.
  [[nodiscard]] raft::ProposeOutcome append(std::span<Gathered> writes);
  void remember(std::span<Gathered> writes,
                std::vector<std::shared_ptr<const std::string>> payloads,
                const raft::Proposed& proposed, Micros taken);
  /// Counts the round of a proposal that was applied, and completes its answer.
  void conclude(const Pending& pending, Answer& answer, Micros now);
  [[nodiscard]] PhaseSpans spans_of(const Pending& pending, Micros now) const;
  /// Calls back whoever proposed the entry, with its spans on the trace.
  void tell(const Pending& pending, ProposeResult&& result, Micros now);
  /// Notes which of the entries that were just committed are answered before they are applied.
  void choose_early_answers(const std::vector<raft::Entry>& committed);
  void give_early_answers();
  void confirm_early_answer(const ApplyResult& result);
  void resolve(Pending pending, const ApplyResult& result);
  void resolve_orphans(const ApplyResult& result);
  void seek_readiness();
  void update_read_permit();
  void tell_clock();
  void ask_read_index();
  void pace_reads();
  void read_state(std::uint64_t request, raft::Index index);
  void read_failed(std::uint64_t request);
  [[nodiscard]] std::size_t count_reads() const;
  /// No read is confirmed while this holds, and so the replica does not become ready.
  [[nodiscard]] bool awaits_raise() const {
    return awaits_raise_ = awaits_raise_ && host_.awaits_raise(*this);
  }
  void finish_reads();
  void finish_round(const Round& round);
  void sample_growth();
  void note_stamps(const std::vector<raft::Entry>& entries);
  void carry_out(raft::Ready ready, std::vector<PersistUnderWay>& persists);

  ReplicaHost& host_;
  const raft::GroupId group_;
  const bool leases_;
  const std::uint32_t drift_ppm_;
  raft::Core core_;
  RevisionClock revisions_;
  Revision promised_ = 0;
  struct StampedBatch {
    raft::Index last = 0;
    Revision lowest = 0;
  };
  std::deque<StampedBatch> unapplied_;  // kept even when their proposers have given up

  raft::Index applied_ = 0;
  raft::Term applied_term_ = 0;
  raft::Index told_core_ = 0;     // applied index the core knows
  Revision newest_revision_ = 0;  // over everything handed to the apply stage
  Revision newest_ceiling_ = 0;
  raft::Term stamping_term_ = 0;  // term for which revisions_ was started
  std::uint64_t ticks_told_;      // that the core knows of, or ...
  std::uint64_t ticks_skipped_;   // ... will be told with the next one
  raft::Index diverged_at_ = 0;
  raft::Index installed_ = 0;
  Micros prompt_until_{0};
  bool frozen_ = false;
  bool caught_up_ = false;
  mutable bool awaits_raise_ = true;  // A level never falls, so the host is not asked for long.
  bool far_behind_ = false;
  bool seeking_readiness_ = false;
  bool resigned_ = false;
  bool last_word_ = false;

  std::vector<Gathered> gathered_;
  std::size_t gathered_bytes_ = 0;
  ProposalBatcher& proposal_batcher_;
  ProposalBatcher::Crowd told_batcher_;
  bool late_ = false;              // answers take so long that nobody waits for them
  std::deque<Pending> pending_;    // indexes rise
  std::vector<Pending> orphans_;   // pending ones whose index was proposed anew
  std::deque<Answered> answered_;  // the entries that follow `applied_`, without a gap
  std::size_t answered_bytes_ = 0;
  Micros answers_late_until_{0};
  BatchTimings batch_timings_;

  struct Grown {
    raft::Index last = 0;
    Micros at{0};
  };
  std::deque<Grown> growth_;  // of the log, sampled

  std::size_t reads_ = 0;  // in any of the next three
  std::vector<Waiter> reads_gathered_;
  std::deque<Round> rounds_;                         // asked, no index yet
  std::multimap<raft::Index, Round> reads_waiting_;  // for apply
  Grown unreached_;  // the first read index that was ahead of `applied_`, even if its reads ended
  std::uint64_t last_request_ = 0;
  RoundPace read_pace_;
  std::optional<Micros> confirmed_at_;
  const std::shared_ptr<ReadPermit> read_permit_ = std::make_shared<ReadPermit>();
};

using Replicas = std::map<raft::GroupId, std::unique_ptr<Replica>>;

}  // namespace cairn::kv
