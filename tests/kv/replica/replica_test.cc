// One group's member: what waits on it ends with a truth.
#include "kv/node/replica/member/replica.h"

#include <gtest/gtest.h>

#include "tests/kv/replica/manual_clock.h"
#include "tests/kv/replica/world.h"

namespace cairn::kv {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Kind = ProposeResult::Kind;

using test::kGroup;

/// Disk, peers and engine in the hands of the test.
class ReplicaTest : public ::testing::Test, protected test::QuietHost {
 protected:
  ReplicaTest() { time = seconds(50); }
  void begin(std::vector<raft::NodeId> voters) {
    raft::CoreOptions options;
    options.id = 1;
    options.pre_vote = false;
    options.check_quorum = false;
    raft::Restored restored;
    restored.config.voters = voters;
    EngineGroup state;
    state.group = kGroup;
    state.config.voters = voters;
    ReplicaHost& host = *this;
    replica_ = std::make_unique<Replica>(host, kGroup, options, restored, state);
  }
  void pump() { turn(*replica_, persists_); }
  void sync() {
    pump();
    for (PersistUnderWay& p : std::exchange(persists_, {}))
      replica_->persisted(p.token, std::move(p.messages_after));
    pump();
  }
  void apply_committed() {
    for (const raft::Entry& entry : std::exchange(committed_, {})) {
      ApplyResult result{kGroup, entry.index, entry.term, std::nullopt};
      if (entry.kind == raft::EntryKind::kCommand) {
        const auto view = split_entry(*entry.data);
        result.answer.emplace().revision = view->stamp.revision;
        stamps_.push_back(view->stamp);
      }
      replica_->was_applied(result);
    }
    replica_->batch_applied();
    pump();
  }
  void settle() {
    for (int i = 0; i < 5; ++i) {
      sync();
      apply_committed();
    }
  }
  void lead_alone() {
    begin({1});
    replica_->campaign();
    settle();
    ASSERT_TRUE(replica_->serves());
  }
  /// Leader of three in term 1, its no-op committed.
  void lead_three() {
    begin({1, 2, 3});
    replica_->campaign();
    sync();
    hear(2, 1, raft::VoteReply{false, true});
    ASSERT_TRUE(replica_->leads());
    sync();
    hear(2, 1, raft::AppendReply{false, 1, 0, 0});
    apply_committed();
    ASSERT_TRUE(replica_->serves());
  }
  void hear(raft::NodeId from, raft::Term term, raft::Body body) {
    replica_->step({from, 1, term, std::move(body)});
    sync();
  }

  struct Proposal {
    std::vector<ProposeResult> results;
    bool ended() const { return !results.empty(); }
    Kind kind() const { return results.at(0).kind; }
  };
  static std::string command(const std::string& key) {
    Command c;
    c.operations.push_back({Operation::Kind::kPut, key, "v"});
    return encode_command(c);
  }
  bool takes_plain_batches(raft::GroupId /*group*/) const override { return true; }
  std::shared_ptr<Proposal> commit_plain_batch(std::size_t bytes = 1) {
    auto p = std::make_shared<Proposal>();
    const Command batch{.operations = {{Operation::Kind::kPut, "k", std::string(bytes, 'v')}}};
    const auto done = [p](ProposeResult r) { p->results.push_back(std::move(r)); };
    replica_->propose_entry(encode_entry(batch), time + seconds(5), done, /*plain=*/true);
    sync();
    return p;
  }
  std::shared_ptr<Proposal> propose(const std::string& key, Micros timeout = seconds(5)) {
    auto p = std::make_shared<Proposal>();
    replica_->propose(command(key), time + timeout,
                      [p](ProposeResult r) { p->results.push_back(std::move(r)); });
    return p;
  }
  std::shared_ptr<std::vector<ReadIndexResult>> read(Micros timeout = seconds(5)) {
    auto results = std::make_shared<std::vector<ReadIndexResult>>();
    replica_->await_read_index(time + timeout,
                               [results](ReadIndexResult r) { results->push_back(r); });
    return results;
  }
  void tick() {
    pass_tick();
    replica_->tick();
  }
  void pass(Micros passed) {
    time += passed;
    replica_->expire();
  }

  void send_raft(raft::GroupId, raft::Message message) override { sent_.push_back(message); }
  void round_took(Micros) override { ++rounds_; }
  std::uint64_t date_ms() const override { return wall_; }

  std::uint64_t wall_ = kRevisionEpochMs + 77'000'000;
  std::vector<PersistUnderWay> persists_;
  std::vector<raft::Message> sent_;
  std::vector<Stamp> stamps_;
  int rounds_ = 0;
  std::unique_ptr<Replica> replica_;
};

TEST_F(ReplicaTest, Follower_DiskHangs_AskedAThousandTimes_OneWriteIsUnderWay) {
  begin({1, 2, 3});
  const raft::Entry entry{1, 1, raft::EntryKind::kNoop, nullptr};
  replica_->step({2, 1, 1, raft::AppendRequest{0, 0, 0, {entry}}});
  pump();
  for (int i = 0; i < 1'000; ++i) {
    replica_->step({2, 1, 1, raft::AppendRequest{1, 1, 0, {}}});
    pump();
  }
  EXPECT_EQ(persists_.size(), 1u);
  sent_.clear();
  sync();
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(std::get<raft::AppendReply>(sent_[0].body).index, 1u);
}

TEST_F(ReplicaTest, Propose_Follower_IsRefusedAtOnce_CommandComesBack) {
  begin({1, 2, 3});
  const auto p = propose("a");
  ASSERT_TRUE(p->ended());
  EXPECT_EQ(p->kind(), Kind::kNotProposed);
  EXPECT_EQ(p->results[0].command, command("a"));
}

TEST_F(ReplicaTest, Propose_BeforeTheOwnNoopIsApplied_Waits) {
  begin({1});
  replica_->campaign();
  sync();
  ASSERT_TRUE(replica_->leads());
  const auto p = propose("a");
  pump();
  EXPECT_FALSE(replica_->serves());
  EXPECT_EQ(replica_->core().last_index(), 1u) << "only the no-op may be in the log";
  settle();
  ASSERT_TRUE(p->ended());
  EXPECT_EQ(p->kind(), Kind::kAnswer);
  EXPECT_EQ(p->results[0].answer.revision, revision_at(wall_));
}

TEST_F(ReplicaTest, Propose_ManyInOneTurn_StampsRise_AnsweredOnceEach) {
  lead_alone();
  std::vector<std::shared_ptr<Proposal>> all;
  for (int i = 0; i < 10; ++i) all.push_back(propose("k"));
  settle();
  Revision last = 0;
  for (const auto& p : all) {
    ASSERT_EQ(p->results.size(), 1u);
    EXPECT_GT(p->results[0].answer.revision, last);
    last = p->results[0].answer.revision;
  }
  EXPECT_EQ(rounds_, 10);
  EXPECT_EQ(replica_->waiting(), 0u);
}

TEST_F(ReplicaTest, Propose_ABatchIsUnderWay_OthersGoWhenItIsAnswered) {
  lead_three();
  const raft::Index noop = replica_->core().last_index();
  for (int i = 0; i < 4; ++i) (void)propose("k");
  sync();
  EXPECT_EQ(replica_->core().last_index(), noop + 4) << "nothing is under way: all go at once";
  for (int i = 0; i < 8; ++i) (void)propose("k");
  pump();
  EXPECT_EQ(replica_->core().last_index(), noop + 4);
  hear(2, 1, raft::AppendReply{false, noop + 4, 0, 0});
  EXPECT_EQ(replica_->core().last_index(), noop + 4) << "committed, but nobody has an answer";
  apply_committed();
  EXPECT_EQ(replica_->core().last_index(), noop + 12);
}

TEST_F(ReplicaTest, Propose_HeldBack_NoAnswerComes_GoesWhenItIsLate) {
  lead_three();
  const raft::Index noop = replica_->core().last_index();
  for (int i = 0; i < 2; ++i) (void)propose("k");
  pump();
  (void)propose("k");
  pump();
  tick();
  pump();
  ASSERT_EQ(replica_->core().last_index(), noop + 2);
  pass(milliseconds(30));
  tick();
  pump();
  EXPECT_EQ(replica_->core().last_index(), noop + 3);
}

TEST_F(ReplicaTest, Propose_HeldBack_MuchOfIt_GoesAtOnce) {
  lead_three();
  const raft::Index noop = replica_->core().last_index();
  for (int i = 0; i < 2; ++i) (void)propose("k");
  pump();
  Command large;
  large.operations.push_back({Operation::Kind::kPut, "k", std::string(300'000, 'v')});
  replica_->propose(encode_command(large), time + seconds(5), [](const ProposeResult&) {});
  pump();
  EXPECT_EQ(replica_->core().last_index(), noop + 3);
}

TEST_F(ReplicaTest, Expire_NotProposedYet_IsNo_CommandComesBack) {
  begin({1});
  replica_->campaign();
  sync();
  const auto p = propose("a", milliseconds(100));
  pump();
  pass(milliseconds(200));
  ASSERT_TRUE(p->ended());
  EXPECT_EQ(p->kind(), Kind::kNotProposed);
  EXPECT_EQ(p->results[0].command, command("a"));
  settle();
  EXPECT_EQ(replica_->core().last_index(), 1u) << "and it was never proposed after";
}

TEST_F(ReplicaTest, Expire_Proposed_IsUnknown_AndNotAnsweredTwice) {
  lead_alone();
  const auto p = propose("a", milliseconds(100));
  pump();
  pass(milliseconds(200));
  ASSERT_TRUE(p->ended());
  EXPECT_EQ(p->kind(), Kind::kUnknown);
  settle();
  EXPECT_EQ(p->results.size(), 1u);
}

TEST_F(ReplicaTest, AnotherEntryInItsPlace_IsNo_CommandComesBack) {
  lead_three();
  const auto p = propose("a");
  sync();
  ASSERT_EQ(replica_->core().last_index(), 2u);
  const auto other = make_entry({9, 9, 0}, command("b"));  // with an answer of its own
  raft::AppendRequest theirs{1, 1, 0, {{2, 2, raft::EntryKind::kCommand, other}}};
  hear(2, 2, theirs);
  EXPECT_FALSE(p->ended()) << "out of this log, but another may still hold it";
  hear(2, 2, raft::Heartbeat{2, 0});
  apply_committed();
  ASSERT_TRUE(p->ended());
  EXPECT_EQ(p->kind(), Kind::kNotProposed);
  EXPECT_EQ(p->results[0].command, command("a"));
  EXPECT_EQ(p->results[0].leader, 2u);
}

TEST_F(ReplicaTest, LeadershipLost_CommittedByTheNext_IsYes) {
  lead_three();
  const auto p = propose("a");
  sync();
  hear(2, 2, raft::AppendRequest{2, 1, 0, {{3, 2, raft::EntryKind::kNoop, nullptr}}});
  hear(2, 2, raft::Heartbeat{3, 0});
  apply_committed();
  ASSERT_TRUE(p->ended());
  EXPECT_EQ(p->kind(), Kind::kAnswer);
}

TEST_F(ReplicaTest, LeadershipLost_BeforeTheTurn_GatheredIsNo) {
  lead_three();
  const auto p = propose("a");
  hear(2, 2, raft::Heartbeat{1, 0});
  ASSERT_TRUE(p->ended());
  EXPECT_EQ(p->kind(), Kind::kNotProposed);
  EXPECT_EQ(replica_->core().last_index(), 1u);
}

TEST_F(ReplicaTest, SnapshotCoversIt_IsUnknown) {
  lead_three();
  const auto covered = propose("a");
  sync();
  const raft::SnapshotMeta meta{10, 2, replica_->core().status().config};
  ASSERT_TRUE(replica_->wants_snapshot(2, 2, meta));
  pump();
  replica_->freeze();
  EngineGroup state;
  state.applied = 10;
  state.applied_term = 2;
  state.config = meta.config;
  state.last_revision = 1234;
  replica_->snapshot_installed(2, meta, state);
  ASSERT_TRUE(covered->ended());
  EXPECT_EQ(covered->kind(), Kind::kUnknown);
  EXPECT_EQ(replica_->applied(), 10u);
  sync();
  EXPECT_EQ(replica_->core().status().applied, 10u);
}

TEST_F(ReplicaTest, SnapshotArrivesAfterItResigned_WhatItSaysOfItselfAgrees_NothingMoreComes) {
  lead_three();
  const raft::SnapshotMeta meta{10, 2, replica_->core().status().config};
  ASSERT_TRUE(replica_->wants_snapshot(2, 2, meta));
  sync();
  replica_->freeze();
  replica_->resign();  // its node stops while the engine takes the state
  EngineGroup state;
  state.applied = 10;
  state.applied_term = 2;
  state.config = meta.config;
  sent_.clear();
  replica_->snapshot_installed(2, meta, state);
  sync();
  EXPECT_EQ(replica_->applied(), 10u);
  EXPECT_EQ(replica_->commit(), 10u);
  EXPECT_EQ(replica_->last(), 10u);
  EXPECT_TRUE(sent_.empty());
  EXPECT_TRUE(persists_.empty());
}

TEST_F(ReplicaTest, Frozen_HearsSaysAndWritesNothing) {
  lead_three();
  const raft::SnapshotMeta meta{10, 2, replica_->core().status().config};
  ASSERT_TRUE(replica_->wants_snapshot(2, 2, meta));
  sync();
  replica_->freeze();
  sent_.clear();
  const raft::Term term = replica_->core().term();
  for (int i = 0; i < 100; ++i) tick();
  replica_->campaign();
  replica_->step({2, 1, 9, raft::Heartbeat{}});
  sync();
  EXPECT_TRUE(sent_.empty());
  EXPECT_TRUE(persists_.empty());
  EXPECT_EQ(replica_->core().term(), term);
  replica_->thaw();
  hear(2, 9, raft::Heartbeat{});
  EXPECT_EQ(replica_->core().term(), 9u);
}

TEST_F(ReplicaTest, Read_Alone_WaitsForApply) {
  lead_alone();
  const auto before = read();
  settle();
  ASSERT_EQ(before->size(), 1u);
  EXPECT_EQ(before->front(), ReadIndexResult::kOk);
  EXPECT_TRUE(replica_->caught_up());
  (void)propose("a");
  sync();  // committed, not applied
  const auto after = read();
  pump();
  EXPECT_TRUE(after->empty());
  settle();
  EXPECT_EQ(after->size(), 1u);
}

TEST_F(ReplicaTest, Read_NoLeader_EndsByItsDeadline) {
  begin({1, 2, 3});
  const auto r = read(milliseconds(100));
  pump();
  EXPECT_TRUE(r->empty());
  pass(milliseconds(200));
  ASSERT_EQ(r->size(), 1u);
  EXPECT_EQ(r->front(), ReadIndexResult::kNoLeader);
}

TEST_F(ReplicaTest, Read_NoQuorumAnswers_EndsByItsDeadline_NotByALateRound) {
  lead_three();
  const auto r = read(milliseconds(100));
  pump();
  pass(milliseconds(200));
  ASSERT_EQ(r->size(), 1u);
  EXPECT_EQ(r->front(), ReadIndexResult::kTimeout);
  replica_->end_all(ReadIndexResult::kNoLeader);
  EXPECT_EQ(r->size(), 1u);
}

TEST_F(ReplicaTest, Reads_TooMany_AreRefused_AndRoomComesBack) {
  begin({1, 2, 3});
  std::size_t ended = 0;
  for (int i = 0; i < 65'536; ++i)
    replica_->await_read_index(time + seconds(1), [&](ReadIndexResult) { ++ended; });
  pump();
  const auto refused = read();
  ASSERT_EQ(refused->size(), 1u);
  EXPECT_EQ(refused->front(), ReadIndexResult::kOverloaded);
  pass(seconds(2));
  EXPECT_EQ(ended, 65'536u);
  EXPECT_TRUE(read()->empty());
}

TEST_F(ReplicaTest, EndAll_GatheredIsNo_ProposedIsUnknown_ReadsAsTold) {
  lead_three();
  const auto proposed = propose("a");
  pump();
  const auto gathered = propose("b");
  const auto r = read();
  replica_->end_all(ReadIndexResult::kNoLeader);
  EXPECT_EQ(proposed->kind(), Kind::kUnknown);
  EXPECT_EQ(gathered->kind(), Kind::kNotProposed);
  EXPECT_EQ(r->at(0), ReadIndexResult::kNoLeader);
  EXPECT_EQ(replica_->waiting(), 0u);
}

TEST_F(ReplicaTest, CallbackProposesAgain_IsTakenInALaterTurn) {
  lead_alone();
  std::shared_ptr<Proposal> second;
  replica_->propose(command("a"), time + seconds(1),
                    [&](const ProposeResult&) { second = propose("b"); });
  settle();
  settle();
  ASSERT_TRUE(second && second->ended());
  EXPECT_EQ(second->kind(), Kind::kAnswer);
}

TEST_F(ReplicaTest, Resigned_ProposesNothingMore) {
  lead_alone();
  replica_->resign();
  sync();
  const auto p = propose("a");
  ASSERT_TRUE(p->ended());
  EXPECT_EQ(p->kind(), Kind::kNotProposed);
}

TEST_F(ReplicaTest, PlainBatch_IsAnsweredAtItsCommit_AndEveryReadWaitsForIt) {
  lead_alone();
  ManualClock clock;
  replica_->read_permit()->enable(clock, 0, /*alone=*/true);
  const auto batch = commit_plain_batch();
  ASSERT_TRUE(batch->ended());
  EXPECT_FALSE(replica_->read_permit()->grant({}));
  EXPECT_FALSE(replica_->read_permit()->grant({.eventual = true}));
  const auto waiting = read();
  pump();
  EXPECT_TRUE(waiting->empty());
  apply_committed();
  EXPECT_EQ(waiting->size(), 1U);
  EXPECT_TRUE(replica_->read_permit()->grant({}));
  ASSERT_EQ(batch->results.size(), 1U);
  EXPECT_EQ(batch->results[0].answer.revision, stamps_.back().revision);
  EXPECT_FALSE(commit_plain_batch()->ended()) << "a read has just had to wait";
}

TEST_F(ReplicaTest, PlainBatch_WaitsForApply_BehindAnotherEntryOrTooManyBytes) {
  lead_alone();
  propose("a");
  EXPECT_FALSE(commit_plain_batch()->ended());
  settle();
  EXPECT_TRUE(commit_plain_batch(4 << 20)->ended());
  EXPECT_FALSE(commit_plain_batch()->ended());
}

TEST_F(ReplicaTest, PlainBatch_ThatIsNotApplied_EndsReadsWithoutAQuorum_AndMustTakeEffect) {
  lead_alone();
  ASSERT_TRUE(commit_plain_batch()->ended());
  replica_->resign();
  EXPECT_FALSE(replica_->last_word());
  const raft::Entry entry = committed_.back();
  const ApplyResult refused{kGroup, entry.index, entry.term, Answer{.error = Errc::kQuotaExceeded}};
  EXPECT_THROW(replica_->was_applied(refused), std::logic_error);
}

}  // namespace
}  // namespace cairn::kv
