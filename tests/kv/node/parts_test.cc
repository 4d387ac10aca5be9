// The parts that need replicas or peers. They are wired as in a node, but no schedule runs: each
// test drives its part by hand, so nothing else can do the part's work for it.
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "kv/command/codec/builders.h"
#include "kv/command/requests/admin_messages.h"
#include "kv/node/hosting/node_ticks.h"
#include "kv/node/service/peer_dispatch.h"
#include "kv/node/service/shutdown.h"
#include "kv/node/service/startup.h"
#include "kv/node/service/tick_schedule.h"
#include "tests/kv/node/bench.h"

namespace cairn::kv {
namespace {

struct WiredParts {
  WiredParts(net::test::ManualLoop& loop, net::test::FakeNetwork& network, NodeNumber id)
      : machine(loop, id), transport(network, "n" + std::to_string(id) + ":1") {
    machine.seams.transport = &transport;
    machine.options.peer = "n" + std::to_string(id) + ":1";
    machine.options.cluster = {{1, "n1:1"}, {2, "n2:1"}, {3, "n3:1"}};
    machine.options.log_entries_kept = 2;
    parts = std::make_shared<Services>(
        machine.seams, machine.options,
        Joining::Events{[this] { return open_data(*parts); }, [this] { start_running(*parts); }});
    parts->runtime.bind(parts);
    dispatch = std::make_unique<PeerDispatch>(*parts);
    EXPECT_TRUE(open_directory(*parts));
    EXPECT_TRUE(start_parts(*parts, *dispatch));
  }

  test::Machine machine;
  net::test::FakeTransport transport;
  std::unique_ptr<PeerDispatch> dispatch;
  std::shared_ptr<Services> parts;
};

class Unfounded : public ::testing::Test {
 protected:
  void add_node() {
    nodes.push_back(std::make_unique<WiredParts>(loop, network, nodes.size() + 1));
    pass(1500);
  }
  Services& node(NodeNumber id) { return *nodes.at(id - 1)->parts; }
  void pass(int ms = 50) { loop.run_for(std::chrono::milliseconds(ms)); }

  net::test::ManualLoop loop;
  net::test::FakeNetwork network{loop};
  std::vector<std::unique_ptr<WiredParts>> nodes;
};

TEST_F(Unfounded, JoiningWaitsForEveryFounder) {
  add_node();
  add_node();
  EXPECT_TRUE(node(1).life.joining());
  EXPECT_NE(node(1).joining.reason().find("not every initial member"), std::string::npos);
  add_node();
  for (const auto& one : nodes) EXPECT_TRUE(one->parts->life.running());
  EXPECT_EQ(node(1).membership.record(), node(3).membership.record());
}

class Parts : public Unfounded {
 protected:
  static constexpr raft::GroupId kData = 1;  // the group of the only partition

  void SetUp() override {
    for (int i = 0; i < 3; ++i) add_node();
    for (const raft::GroupId group : {kMetadataGroup, kData})
      node(1).replicas.find(group)->campaign();
    pass();
    ASSERT_TRUE(node(1).replicas.find(kData)->serves());
  }
  Micros soon() const { return loop.monotonic() + std::chrono::seconds(1); }
  void put(NodeNumber at, const std::string& value) {
    WriteOptions options;
    node(at).writes.submit(kData, put_command("key", std::string(value), options), soon(),
                           written.callback());
  }

  test::Told<Answer> written;
};

TEST_F(Parts, ATurnSyncsOnceForAllWritesThatGathered) {
  const std::uint64_t before = node(1).storage.wal().metrics().syncs;
  for (int i = 0; i < 20; ++i) put(1, "v");
  pass();
  EXPECT_EQ(written.times, 20);
  EXPECT_EQ(node(1).storage.wal().metrics().syncs, before + 1);
}

TEST_F(Parts, WritesAndQueriesWorkOnFollowers) {
  put(2, "forwarded");
  pass();
  test::Told<ReadResult> read;
  node(3).queries.get("key", {}, read.callback());
  pass();
  ASSERT_TRUE(read.result);
  EXPECT_EQ(read.result->item.value_or(Item{}).value, "forwarded");
}

TEST_F(Parts, AFollowersWritesOfOneTurnTravelTogether_AndEachHasItsOwnOutcome) {
  put(2, "opens the session");
  pass();
  node(1).gate.set_rule([](const Intent& what, Caller) -> std::optional<Error> {
    if (what.command == nullptr || what.command->operations[0].key != "7") return std::nullopt;
    return Error(Errc::kForbidden);
  });
  const std::uint64_t frames = node(2).links.metrics().frames_sent;
  std::vector<test::Told<Answer>> told(40);
  for (std::size_t i = 0; i < told.size(); ++i) {
    WriteOptions options{.if_absent = true};
    Command command = put_command(i == 9 ? "key" : std::to_string(i), "v", options);
    node(2).writes.submit(kData, std::move(command), soon(), told[i].callback());
  }
  pass();
  EXPECT_LT(node(2).links.metrics().frames_sent - frames, 10u);
  EXPECT_EQ(told[7].result.error().code, Errc::kForbidden);
  EXPECT_EQ(told[9].result.value().error, Errc::kRevisionMismatch);
  for (std::size_t i = 11; i < told.size(); ++i) {
    EXPECT_EQ(told[i].times, 1);
    EXPECT_GT(told[i].result.value().revision, told[i - 1].result.value().revision);
  }
}

TEST_F(Parts, UpkeepCutsTheLogOnDiskOnlyBehindAFlush) {
  for (int i = 0; i < 20; ++i) put(1, "v");
  pass();
  node(1).upkeep.trim_and_flush();
  EXPECT_EQ(node(1).storage.wal().start(kData), 0u);
  node(1).storage.start_flush();
  pass();
  node(1).upkeep.trim_and_flush();
  EXPECT_EQ(node(1).storage.wal().start(kData), node(1).replicas.find(kData)->applied() - 2);
}

TEST_F(Parts, APeerRequestEndsOnceThoughItsReplyComesLate) {
  std::vector<bool> replies;
  network.stall("n2:1", "n1:1");
  for (const NodeNumber peer : {2u, 3u})
    node(1).requests.request(peer, net::Channel::kControl, RequestKind::kRecord, {}, soon(),
                             [&](const auto& reply) { replies.push_back(reply.has_value()); });
  pass(1000);
  node(1).requests.tick();
  network.heal();
  pass();
  EXPECT_EQ(replies, (std::vector{true, false}));
}

TEST_F(Parts, TheRouterFollowsRedirectsUntilGossipKnowsBetter) {
  Router& router = node(2).router;
  EXPECT_NE(router.any_member(kData, 0), router.any_member(kData, 1));
  router.redirected(kData, 1, 3);
  EXPECT_EQ(router.leader_of(kData), 3u);
  node(1).gossip.send();
  pass();
  EXPECT_EQ(router.leader_of(kData), 1u);
}

TEST_F(Parts, AdmissionRefusesAnotherDirectoryUnderAKnownId) {
  net::Hello hello = node(2).admission.make_hello(1, net::Channel::kControl);
  std::vector<PeerAdmission::Verdict> verdicts;
  for (int i = 0; i < 2; ++i, ++hello.incarnation)
    node(1).admission.on_hello(hello, [&](auto verdict) { verdicts.push_back(verdict); });
  EXPECT_EQ(verdicts,
            (std::vector{PeerAdmission::Verdict::kAccepted, PeerAdmission::Verdict::kWiped}));
  EXPECT_TRUE(node(1).links.all().at(2).refused);
}

TEST_F(Parts, AForwardedTableCommandRaisesTheLevelAndIsApplied) {
  Command command;
  command.kind = CommandKind::kTable;
  node(2).writes.submit(kData, std::move(command), soon(), written.callback());
  pass();
  ASSERT_TRUE(written.result) << written.result.error().message();
  EXPECT_EQ(written.result->error, Errc::kBadRequest) << "no table takes it";
  EXPECT_EQ(node(1).levels.reached(), kNewestLevel);
}

TEST_F(Parts, AnAdminCallFindsTheLeaderAndItsTransferIsReported) {
  test::Told<std::uint64_t> moved;
  node(2).router.redirected(kData, 1, 3);
  node(2).admin.move_leader({0, 3}, soon(), moved.callback());
  pass(100);
  node(2).admin.tick();
  pass();
  EXPECT_EQ(moved.times, 0);
  node(1).runtime.waits().tick(node(1).runtime.now());
  pass();
  EXPECT_TRUE(moved.result);
  EXPECT_TRUE(node(3).replicas.find(kData)->leads());
}

TEST_F(Parts, AnAdminCallWithoutAReplyHasAnUnknownOutcome) {
  test::Told<std::uint64_t> moved;
  network.stall("n2:1", "n1:1");
  node(2).admin.move_leader({0, 3}, soon(), moved.callback());
  pass(1000);
  node(2).admin.tick();
  EXPECT_EQ(moved.code(), Errc::kOutcomeUnknown);
}

TEST_F(Parts, ADrainingNodeSpreadsItsGroupsOverTheOthers) {
  node(1).balance.drain(true);
  pass();
  EXPECT_TRUE(node(2).replicas.find(kMetadataGroup)->leads());
  EXPECT_TRUE(node(3).replicas.find(kData)->leads());
}

TEST_F(Parts, AReplicaRetiresOnlyAfterItsGroupHasFollowedTheRecord) {
  test::Told<MemberPlan> plan;
  node(1).admin.change_members({.remove = {3}}, soon(), plan.callback());
  pass();
  ASSERT_TRUE(plan.result) << plan.result.error().message();
  EXPECT_EQ(node(3).directory.identity().cluster().epoch, 2u);
  node(1).records.reconcile();
  node(1).gossip.send();
  pass();
  EXPECT_FALSE(node(1).membership.record().settled());
  EXPECT_NE(node(3).replicas.find(kData), nullptr);

  for (int round = 0; round < 2; ++round) {
    for (const auto& [group, replica] : node(1).replicas) node(1).reconciler.step(*replica);
    pass();
  }
  node(1).gossip.send();
  node(1).records.reconcile();
  pass();
  EXPECT_EQ(node(3).replicas.find(kData), nullptr);
  EXPECT_EQ(node(3).records.applied().epoch, 0u);
  EXPECT_TRUE(node(3).membership.removed());
}

TEST_F(Parts, ShutdownWaitsForAWriteFlushesItAndAnswersEveryCaller) {
  Shutdown shutdown(node(1));
  put(1, "v");
  int stopped = 0;
  for (int i = 0; i < 2; ++i) shutdown.stop([&] { ++stopped; });
  shutdown.advance();
  EXPECT_EQ(stopped + written.times, 0);
  for (int i = 0; i < 3; ++i) {
    pass();
    shutdown.advance();
  }
  EXPECT_TRUE(written.result);
  EXPECT_EQ(stopped, 2);
  EXPECT_EQ(node(1).storage.flushed(kData), node(1).replicas.find(kData)->applied());
}

TEST_F(Parts, ShutdownOfAFailedNodeWaitsForNothing) {
  Shutdown shutdown(node(2));
  put(2, "v");
  node(2).life.fail("bug");
  EXPECT_EQ(written.times, 1);
  shutdown.stop([] {});
  EXPECT_TRUE(node(2).life.stopped());
}

TEST_F(Parts, TheScheduleCutsTheLogExpiresRequestsAndDrivesAStop) {
  Shutdown shutdown(node(1));
  TickSchedule schedule(node(1), shutdown);
  node(1).ticker.wake_after(0);
  for (int i = 0; i < 20; ++i) put(1, "v");
  pass(300);
  EXPECT_GT(node(1).replicas.find(kData)->core().status().start, 0u);

  bool expired = false;
  network.stall("n2:1", "n1:1");
  node(1).requests.request(2, net::Channel::kControl, RequestKind::kRecord, {}, soon(),
                           [&](const auto& reply) { expired = !reply; });
  pass(950);
  EXPECT_FALSE(expired);
  pass(100);
  EXPECT_TRUE(expired);

  shutdown.stop([] {});
  pass(100);
  EXPECT_TRUE(node(1).life.stopped());
}

TEST_F(Parts, EveryKindOfPeerRequestComesToTheGate) {
  using What = Intent::Kind;
  struct Case {
    RequestKind kind;
    std::string body;
    What intent;
  };
  const auto write = [](const Command& command) {
    return encode_write_request(kData, encode_command(command));
  };
  WriteOptions plain;
  const Case cases[] = {
      {RequestKind::kWrite, write(put_command("k", "v", plain)), What::kWrite},
      {RequestKind::kWrite, write(remove_prefix_command("k", "", {})), What::kRemovePrefix},
      {RequestKind::kWrite, write(open_session_command(7)), What::kOpenSession},
      {RequestKind::kRead, encode_request(ReadRequest{kData, "k"}), What::kGet},
      {RequestKind::kScan, encode_request(ScanRequest{kData, {}}), What::kScan},
      {RequestKind::kFinishList, encode_list_name(7), What::kScan},
      {RequestKind::kBackup, encode_request(BackupRequest{kData}), What::kBackupPiece},
      {RequestKind::kPartitions, AdminCodec<PartitionsRequest>::encode({{0}}), What::kInspect},
      {RequestKind::kChange, "", What::kAdmin},
      {RequestKind::kMoveLeader, "", What::kAdmin},
      {RequestKind::kCompare, "", What::kAdmin},
      {RequestKind::kRecord, "", What::kCoordinate},
      {RequestKind::kRejoin, "", What::kCoordinate},
      {RequestKind::kStates, "", What::kCoordinate},
      {RequestKind::kStateView, "", What::kCoordinate},
  };
  for (const Case& one : cases) {
    SCOPED_TRACE(static_cast<int>(one.kind));
    node(1).gate.set_rule([&](const Intent& what, Caller who) {
      EXPECT_EQ(what.kind, one.intent);
      EXPECT_EQ(who.kind, Caller::Kind::kPeer);
      return Error(Errc::kBadRequest, "not for node " + std::to_string(who.id));
    });
    RpcReply reply;
    node(2).requests.request(1, net::Channel::kControl, one.kind, one.body, soon(),
                             [&](const auto& got) { reply = got.value_or(Refusal{}); });
    pass();
    EXPECT_EQ(std::get<Refusal>(reply).error.detail, "not for node 2");
  }
}

}  // namespace
}  // namespace cairn::kv
