// What the gate lets pass. tests/kv/client/doors_test.cc shows that every request comes to it.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "kv/command/codec/builders.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/service/admission/gate.h"
#include "tests/kv/node/bench.h"
#include "tests/kv/replica/fake_roles.h"

namespace cairn::kv {
namespace {

class GateTest : public test::Bench {
 protected:
  using What = Intent::Kind;
  static inline const Caller kPeer{Caller::Kind::kPeer, 2};

  GateTest() {
    ClusterRecord record;
    record.groups.resize(3);
    routes.update(record);
    life.begin_running();
  }
  std::optional<Errc> refusal(const Intent& what, Caller who = {}) {
    const auto refused = gate.admit(what, who);
    return refused ? std::optional(refused->code) : std::nullopt;
  }

  Membership membership{1};
  Routes routes;
  DiskGuard disk{1u << 20};
  NodeStorage storage{life, runtime, routes.map(), disk};
  ReplicaSet replicas;
  test::FakeRoles roles;
  Reads reads{runtime, roles, roles, replicas, storage, life, 0};
  PolicyCopy policy{{life, runtime, membership, routes, replicas, storage, roles, reads}};
  Rights rights{policy, [] { return std::uint64_t{0}; }};
  Gate gate{life, runtime, membership, routes, disk, rights};

  WriteOptions plain;
  Command put = put_command("k", "v", plain);
  Command step = remove_prefix_command("a/", "", {});
  Command opening = open_session_command(7);
  Intent write{.kind = What::kWrite, .command = &put};
  Intent prefix{.kind = What::kRemovePrefix, .command = &step};
  Intent session{.kind = What::kOpenSession, .command = &opening};
  Intent get{.kind = What::kGet, .key = "k"};
};

TEST_F(GateTest, ALowDiskRefusesOnlyNewData) {
  disk.seen({1u << 20, 1u << 30}, 0, 0);
  EXPECT_EQ(refusal(write), Errc::kDiskFull);
  for (const Intent& what : {prefix, session, get}) EXPECT_EQ(refusal(what), std::nullopt);
}

TEST_F(GateTest, AnExhaustedDiskRefusesEveryCommandOfEveryCaller) {
  disk.seen({1000, 1u << 30}, 1u << 20, 0);
  for (const Intent& what : {write, prefix, session}) {
    EXPECT_EQ(refusal(what), Errc::kDiskFull);
    EXPECT_EQ(refusal(what, kPeer), Errc::kDiskFull);
  }
  EXPECT_EQ(refusal(get), std::nullopt);
}

TEST_F(GateTest, AFencedNodeStillReadsAndAFailedOneStillReports) {
  life.mark_faulted("disk");
  for (const Intent& what : {write, prefix, session, {What::kBackup}, {What::kAdmin}})
    EXPECT_EQ(refusal(what), Errc::kFenced);
  EXPECT_EQ(refusal(get), std::nullopt);
  life.fail("bug");
  EXPECT_EQ(refusal(get), Errc::kInternal);
  EXPECT_EQ(refusal({What::kInspect}), std::nullopt);
}

TEST_F(GateTest, NothingBeginsAfterItsDeadline) {
  for (Intent what : {write, prefix, session, get, {What::kScan}, {What::kAdmin}}) {
    what.timeout = std::chrono::seconds(-1);
    EXPECT_EQ(refusal(what), Errc::kTimeout);
  }
}

TEST_F(GateTest, LimitsAreThoseOfTheNodeThatTheClientAsked) {
  put.operations[0].value.resize(machine.options.value_bytes_max + 1);
  EXPECT_EQ(refusal(write), Errc::kTooLarge);
  EXPECT_EQ(refusal(write, kPeer), std::nullopt);
}

TEST_F(GateTest, ATableCommandNeedsAPartitionAndCountsAsData) {
  Command command;
  command.kind = CommandKind::kTable;
  command.record = "bytes";
  const Intent table{.kind = What::kTable, .command = &command};
  EXPECT_EQ(refusal(table), std::nullopt);
  EXPECT_EQ(refusal({.kind = What::kTable, .command = &command, .partition = 2}),
            Errc::kBadRequest);
  command.record.resize(machine.options.value_bytes_max + 1);
  EXPECT_EQ(refusal(table), Errc::kTooLarge);
  disk.seen({1u << 20, 1u << 30}, 0, 0);
  EXPECT_EQ(refusal(table), Errc::kDiskFull);
  EXPECT_EQ(refusal(table, kPeer), Errc::kDiskFull);
}

TEST_F(GateTest, ForgedRequestsAreRefused) {
  step.start_after = "b/outside";
  opening.kind = CommandKind::kSetCluster;
  put.operations.clear();
  const Request move = MoveLeaderRequest{.partition = 2};
  const Intent nowhere = intent_of(move);
  for (const Intent& what : {prefix, session, write, nowhere})
    EXPECT_EQ(refusal(what), Errc::kBadRequest);
}

}  // namespace
}  // namespace cairn::kv
