// A snapshot's way from a leader's engine into a follower's: an outbox and an inbox face to face.
#include "kv/node/replica/snapshot/snapshot_streams.h"

#include "kv/engine/storage/database.h"
#include "tests/kv/replica/fake_roles.h"
#include "tests/kv/replica/world.h"

namespace cairn::kv {
namespace {

using std::chrono::seconds;
using test::kGroup;

/// One side: its executors and its bulk connection are queues that the test empties.
class Side : public test::FakeRoles {
 public:
  explicit Side(raft::NodeId self) : engine({1, 2, 3}), quiet({1, 2, 3}, self, engine.state()) {}

  Micros now() const override { return time; }
  Replica* find(raft::GroupId group) const override {
    return group == kGroup && !gone ? quiet.replica.get() : nullptr;
  }
  std::shared_ptr<Engine> shared_engine() const override { return engine.engine; }
  bool send_bulk(raft::NodeId, const net::PeerMessage& message) override {
    if (sendable) sent.push_back(message);
    return sendable;
  }
  bool bulk_has_room(raft::NodeId) const override { return room; }
  LinkFacts link_to(NodeNumber) const override { return link; }
  void run(Worker, std::function<void()> work, std::function<void()> done) override {
    work();
    home.push_back(std::move(done));
  }
  void after(Micros rest, std::function<void()> done) override {
    rests.push_back(rest);
    home.push_back([this, rest, done = std::move(done)] {
      time += rest;
      done();
    });
  }
  void on_engine(std::function<void(Engine&)> work, std::function<void()> done) override {
    work(*engine.engine);
    home.push_back(std::move(done));
  }
  void flush_engine(std::function<void(bool)> done) override {
    steps.push_back("flush");
    engine.engine->database().flush([this, done](const boost::system::result<FlushPoint>& point) {
      home.push_back([done, ok = point.has_value()] { done(ok); });
    });
  }
  void reset_log(raft::GroupId, const raft::SnapshotMeta&, std::function<void()> done) override {
    steps.push_back("reset");
    home.push_back(std::move(done));
  }
  bool has_room(raft::GroupId, std::uint64_t bytes) override { return bytes <= disk; }
  SnapshotOutbox outbox(std::uint64_t rate) { return {*this, *this, *this, *this, rate}; }
  SnapshotInbox inbox() {
    return {*this, *this, *this, *this, [] {}, [this] { return write_rate; }};
  }
  void run_home() {
    while (!home.empty()) {
      const auto task = std::move(home.front());
      home.pop_front();
      task();
    }
  }

  Micros time = seconds(3);
  LinkFacts link;
  test::SmallEngine engine;
  test::QuietReplica quiet;
  std::uint64_t disk = 1ull << 40;
  std::optional<std::uint64_t> write_rate;
  bool room = true, gone = false, sendable = true;
  std::deque<net::PeerMessage> sent;
  std::deque<std::function<void()>> home;
  std::vector<Micros> rests;
  std::vector<std::string> steps;
};

class SnapshotStreams : public ::testing::Test {
 protected:
  void fill(int keys) {
    for (int i = 0; i < keys; ++i)
      leader_.engine.put("key" + std::to_string(i), std::string(40'000, 'v'));
  }
  void start() { outbox_.start(kGroup, 2, 1); }
  /// Carries messages both ways until silence; `lose` sees each chunk and may keep it back.
  void carry(const std::function<bool(net::SnapshotChunk&)>& lose = {}) {
    for (bool busy = true; busy;) {
      leader_.run_home();
      follower_.run_home();
      busy = !leader_.sent.empty() || !follower_.sent.empty();
      while (!leader_.sent.empty()) {
        auto chunk = std::get<net::SnapshotChunk>(leader_.sent.front());
        leader_.sent.pop_front();
        ++chunks_;
        if (!lose || !lose(chunk)) inbox_.on_chunk(1, std::move(chunk));
      }
      while (!follower_.sent.empty()) {
        const auto ack = std::get<net::SnapshotAck>(follower_.sent.front());
        follower_.sent.pop_front();
        outbox_.on_ack(2, ack);
      }
    }
  }
  std::string digest(Side& side) { return *side.engine.engine->digest(kGroup); }

  Side leader_{1}, follower_{2};
  SnapshotOutbox outbox_ = leader_.outbox(0);
  SnapshotInbox inbox_ = follower_.inbox();
  int chunks_ = 0;
};

TEST_F(SnapshotStreams, ManyChunks_EqualState_FlushedBeforeTheReset) {
  fill(60);
  start();
  carry();
  EXPECT_GT(chunks_, 8);
  EXPECT_EQ(outbox_.counters().sent, 1u);
  EXPECT_EQ(inbox_.counters().installed, 1u);
  EXPECT_EQ(follower_.steps, (std::vector<std::string>{"flush", "reset"}));
  EXPECT_EQ(follower_.quiet.replica->applied(), 60u);
  EXPECT_EQ(digest(leader_), digest(follower_));
}

TEST_F(SnapshotStreams, MergesAreBehind_TheInstallKeepsToTheirRate) {
  fill(60);
  follower_.write_rate = 240'000;
  const Micros begun = follower_.time;
  start();
  carry();
  EXPECT_GT(follower_.time - begun, seconds(8));
  EXPECT_LT(follower_.time - begun, seconds(11));
  EXPECT_EQ(digest(leader_), digest(follower_));
}

TEST_F(SnapshotStreams, MergesHang_ChunksAreStillAcknowledgedBeforeTheSenderGivesUp) {
  fill(60);
  follower_.write_rate = 0;
  const Micros begun = follower_.time;
  start();
  carry();
  EXPECT_EQ(inbox_.counters().installed, 1u);
  EXPECT_LT(follower_.time - begun, seconds(5) * chunks_);
}

TEST_F(SnapshotStreams, SmallState_OneChunkIsFirstAndLast) {
  fill(1);
  start();
  carry();
  EXPECT_EQ(chunks_, 1);
  EXPECT_EQ(inbox_.counters().installed, 1u);
}

TEST_F(SnapshotStreams, UnderWay_PinsTheLog_UntilItEnds) {
  fill(60);
  start();
  EXPECT_EQ(outbox_.pinned(kGroup, 2), leader_.quiet.replica->applied()) << "while it is opened";
  leader_.run_home();
  EXPECT_EQ(outbox_.pinned(kGroup, 2), 60u);
  EXPECT_EQ(outbox_.pinned(kGroup + 1, 2), std::nullopt);
  EXPECT_EQ(outbox_.pinned(kGroup, 3), std::nullopt);
  carry();
  EXPECT_EQ(outbox_.pinned(kGroup, 2), std::nullopt);
}

TEST_F(SnapshotStreams, NoAcks_TheWindowIsBounded) {
  fill(120);
  start();
  leader_.run_home();
  EXPECT_EQ(leader_.sent.size(), 8u);
}

TEST_F(SnapshotStreams, NoAcksOnALongLink_TheWindowAddsWhatTheLinkHolds) {
  fill(200);
  leader_.link.round_trip = std::chrono::milliseconds{3};
  start();
  leader_.run_home();
  EXPECT_EQ(leader_.sent.size(), 8u + 11u);
}

TEST_F(SnapshotStreams, APeerThatReadsCompressedChunks_GetsFewerBytes_AndTheSameState) {
  fill(60);
  leader_.link.compresses = true;
  start();
  std::size_t bytes = 0;
  carry([&bytes](const net::SnapshotChunk& chunk) {
    bytes += chunk.bytes.size();
    return false;
  });
  EXPECT_LT(bytes, 60u * 40'000 / 10);
  EXPECT_EQ(digest(leader_), digest(follower_));
}

TEST_F(SnapshotStreams, ACompressedChunkOfAnotherSize_IsNotInstalled) {
  fill(60);
  leader_.link.compresses = true;
  start();
  carry([](net::SnapshotChunk& chunk) {
    if (chunk.sequence == 3) --chunk.plain_bytes;
    return false;
  });
  EXPECT_EQ(inbox_.counters().installed, 0u);
}

TEST_F(SnapshotStreams, AsManyBytesASecond_AsAreAllowed) {
  fill(60);
  SnapshotOutbox paced = leader_.outbox(1'000'000);
  const Micros begun = leader_.time;
  paced.start(kGroup, 2, 1);
  std::size_t bytes = 0;
  for (std::uint64_t sent = 0; paced.counters().sent == 0;) {
    leader_.run_home();
    ASSERT_FALSE(leader_.sent.empty());
    const auto chunk = std::get<net::SnapshotChunk>(leader_.sent.front());
    leader_.sent.pop_front();
    bytes += chunk.last ? 0 : chunk.bytes.size();  // nothing waits for the last one's turn
    paced.on_ack(2, {kGroup, chunk.stream, ++sent, chunk.last, false, false});
  }
  EXPECT_GT(bytes, 1'000'000u);
  EXPECT_NEAR(static_cast<double>((leader_.time - begun).count()), static_cast<double>(bytes),
              20'000);
  EXPECT_GT(leader_.rests.size(), 3u);
}

TEST_F(SnapshotStreams, ChunkLost_BothSidesGiveUp_AndTheNextStreamArrives) {
  fill(60);
  start();
  carry([](const net::SnapshotChunk& c) { return c.sequence == 3; });
  EXPECT_EQ(inbox_.counters().installed, 0u);
  leader_.time += kInterruptedStreamKept + seconds(1);
  follower_.time += kInterruptedStreamKept + seconds(1);
  outbox_.tick();
  EXPECT_EQ(outbox_.counters().send_failed, 1u) << "before the other side has said so";
  inbox_.tick();
  carry();
  EXPECT_EQ(outbox_.counters().send_failed, 1u);
  EXPECT_EQ(inbox_.counters().install_failed, 1u);
  start();
  carry();
  EXPECT_EQ(inbox_.counters().installed, 1u);
  EXPECT_EQ(digest(leader_), digest(follower_));
}

TEST_F(SnapshotStreams, ChunkCannotBeSent_TheStreamEndsAtOnce) {
  fill(60);
  leader_.sendable = false;
  start();
  leader_.run_home();
  EXPECT_EQ(outbox_.counters().send_failed, 1u);
  EXPECT_EQ(outbox_.pinned(kGroup, 2), std::nullopt);
}

TEST_F(SnapshotStreams, SenderStartsAnew_WithTheSameNumber_IsNotTakenForTheOldStream) {
  fill(60);
  start();
  carry([](const net::SnapshotChunk& c) { return c.sequence == 3; });
  SnapshotOutbox reborn = leader_.outbox(0);
  leader_.run_home();
  reborn.start(kGroup, 2, 2);
  leader_.run_home();
  const auto chunk = std::get<net::SnapshotChunk>(leader_.sent.front());
  EXPECT_EQ(chunk.stream, 1u);
  follower_.sent.clear();
  inbox_.on_chunk(1, chunk);
  follower_.run_home();
  ASSERT_EQ(follower_.sent.size(), 1u);
  EXPECT_FALSE(std::get<net::SnapshotAck>(follower_.sent.front()).failed);
  EXPECT_EQ(std::get<net::SnapshotAck>(follower_.sent.front()).next, 1u);
}

TEST_F(SnapshotStreams, ConnectionLostWithItsAcks_OnlyTheWindowIsRepeated) {
  fill(120);
  start();
  carry([this](const net::SnapshotChunk& c) {
    follower_.sendable = c.sequence < 8;
    return false;
  });
  outbox_.peer_down(2);
  follower_.sendable = true;
  outbox_.on_ack(2, {kGroup, 1, 8, false, false});  // It stands for the leader's tick.
  carry([](const net::SnapshotChunk& c) {
    EXPECT_GE(c.sequence, 8u);
    return false;
  });
  EXPECT_EQ(outbox_.counters().sent, 1u);
  EXPECT_EQ(digest(leader_), digest(follower_));
}

TEST_F(SnapshotStreams, ChunkDamaged_IsRefused_FollowerKeepsItsState) {
  fill(60);
  follower_.engine.put("old", "state");
  const std::string before = digest(follower_);
  start();
  carry([](net::SnapshotChunk& c) {
    if (c.sequence == 4) c.bytes[c.bytes.size() / 2] ^= 1;
    return false;
  });
  EXPECT_EQ(inbox_.counters().installed, 0u);
  EXPECT_EQ(inbox_.counters().install_failed, 1u);
  EXPECT_EQ(outbox_.counters().send_failed, 1u);
  EXPECT_EQ(digest(follower_), before);
  EXPECT_TRUE(follower_.steps.empty());
}

TEST_F(SnapshotStreams, LongerThanTheDiskHasRoom_IsRefusedAsThat_UntilThereIsMore) {
  fill(120);
  start();
  std::uint64_t came = 0;
  const auto fill_disk = [&](net::SnapshotChunk& c) {
    came += c.bytes.size();
    follower_.disk = came < 1'000'000 ? 1'000'000 - came : 0;  // what this stream has left
    return false;
  };
  carry(fill_disk);
  EXPECT_LT(came, 3'000'000u) << "the sender is not stopped";
  EXPECT_EQ(inbox_.counters().install_failed, 1u);
  EXPECT_EQ(inbox_.counters().no_room, 1u);
  EXPECT_EQ(outbox_.counters().no_room, 1u);
  EXPECT_EQ(outbox_.counters().send_failed, 1u);

  follower_.disk = 1'000'000;  // what came is removed; it would not fit again
  start();
  carry();
  EXPECT_EQ(inbox_.counters().install_failed, 1u) << "nothing is written for it";
  EXPECT_EQ(outbox_.counters().no_room, 2u);

  follower_.disk = 6'000'000;
  start();
  carry();
  EXPECT_EQ(inbox_.counters().installed, 1u);
  EXPECT_EQ(digest(leader_), digest(follower_));
}

TEST_F(SnapshotStreams, ChunksTwice_AreTakenOnce) {
  fill(60);
  start();
  carry([this](net::SnapshotChunk& c) {
    inbox_.on_chunk(1, c);
    return false;
  });
  EXPECT_EQ(inbox_.counters().installed, 1u);
  EXPECT_EQ(digest(leader_), digest(follower_));
}

TEST_F(SnapshotStreams, NewerStreamBegins_TheOlderOneGivesWay) {
  fill(60);
  start();
  carry([](const net::SnapshotChunk& c) { return c.sequence == 3; });
  outbox_.keep_members(kGroup, {});
  start();
  carry();
  EXPECT_EQ(inbox_.counters().installed, 1u);
  EXPECT_EQ(digest(leader_), digest(follower_));
}

TEST_F(SnapshotStreams, MiddleOfAnUnknownStream_IsRefused) {
  fill(60);
  start();
  carry([](const net::SnapshotChunk& c) { return c.sequence == 0; });
  EXPECT_EQ(outbox_.counters().send_failed, 1u);
  EXPECT_EQ(inbox_.counters().installed, 0u);
}

TEST_F(SnapshotStreams, NoReplicaThere_IsRefused) {
  fill(3);
  follower_.gone = true;
  start();
  carry();
  EXPECT_EQ(outbox_.counters().send_failed, 1u);
}

TEST_F(SnapshotStreams, MemberLeft_ItsStreamEnds_OthersGoOn) {
  fill(60);
  start();
  outbox_.start(kGroup, 3, 1);
  raft::Configuration config;
  config.voters = {1};
  outbox_.keep_members(kGroup + 1, config);
  EXPECT_EQ(outbox_.counters().send_failed, 0u) << "another group";
  config.voters_outgoing = {1, 3};
  config.learners = {2};
  outbox_.keep_members(kGroup, config);
  EXPECT_EQ(outbox_.counters().send_failed, 0u) << "on its way out, it still votes";
  config.voters_outgoing.clear();
  outbox_.keep_members(kGroup, config);
  EXPECT_EQ(outbox_.counters().send_failed, 1u);
  carry();
  EXPECT_EQ(outbox_.counters().sent, 1u);
  EXPECT_EQ(inbox_.counters().installed, 1u);
  EXPECT_FALSE(outbox_.pinned(kGroup, 2));
}

TEST_F(SnapshotStreams, LeaderNoMore_TheStreamEnds) {
  fill(60);
  start();
  leader_.run_home();
  outbox_.tick();  // this replica does not lead
  EXPECT_EQ(outbox_.counters().send_failed, 1u);
  EXPECT_EQ(outbox_.pinned(kGroup, 2), std::nullopt);
}

TEST_F(SnapshotStreams, AcksOfStrangersAndOfTheFuture_AreIgnored) {
  fill(120);
  start();
  leader_.run_home();
  const auto chunk = std::get<net::SnapshotChunk>(leader_.sent.front());
  outbox_.on_ack(3, {kGroup, chunk.stream, 8, false, false});
  outbox_.on_ack(2, {kGroup, chunk.stream, 99, false, false});
  outbox_.on_ack(2, {kGroup + 1, chunk.stream, 8, true, false});
  leader_.run_home();
  EXPECT_EQ(leader_.sent.size(), 8u);
  EXPECT_EQ(outbox_.counters().sent, 0u);
}

TEST_F(SnapshotStreams, Finishing_TheReplicaIsFrozen_AndTakesNoOtherStream) {
  fill(3);
  start();
  leader_.run_home();
  auto chunk = std::get<net::SnapshotChunk>(leader_.sent.front());
  inbox_.on_chunk(1, chunk);
  while (follower_.steps.empty()) {  // up to the flush
    const auto task = std::move(follower_.home.front());
    follower_.home.pop_front();
    task();
  }
  follower_.sent.clear();
  const raft::Term term = follower_.quiet.replica->core().term();
  follower_.quiet.replica->step({3, 2, 9, raft::Heartbeat{}});
  EXPECT_EQ(follower_.quiet.replica->core().term(), term);
  chunk.stream += 1;
  inbox_.on_chunk(1, chunk);
  ASSERT_EQ(follower_.sent.size(), 1u);
  EXPECT_TRUE(std::get<net::SnapshotAck>(follower_.sent.front()).failed);
  follower_.run_home();
  EXPECT_EQ(inbox_.counters().installed, 1u);
}

TEST_F(SnapshotStreams, EngineRefusesTheLastStep_TheReplicaHearsItsLeaderAgain) {
  fill(3);
  for (int i = 0; i < 5; ++i) follower_.engine.put("own", "newer than the snapshot");
  start();
  carry();
  ASSERT_EQ(inbox_.counters().install_failed, 1u);
  follower_.quiet.replica->step({3, 2, 9, raft::Heartbeat{}});
  EXPECT_EQ(follower_.quiet.replica->core().term(), 9u) << "frozen for ever";
}

TEST_F(SnapshotStreams, Stopped_NothingIsInstalled) {
  fill(60);
  start();
  leader_.run_home();
  inbox_.on_chunk(1, std::get<net::SnapshotChunk>(leader_.sent.front()));
  inbox_.stop();
  follower_.run_home();
  EXPECT_EQ(inbox_.counters().installed, 0u);
  EXPECT_TRUE(follower_.steps.empty());
}

}  // namespace
}  // namespace cairn::kv
