// Every call of Store and Client comes to the node's gate, and does nothing if it is refused there.
// The HTTP server can reach a node only through Store (tests/style/layers.py).
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "kv/store/host/store_impl.h"
#include "tests/kv/client/client_fixture.h"
#include "tests/kv/native_protocol/raw_client.h"

namespace cairn::kv {
namespace {

class Doors : public ClientFixture {
 protected:
  using What = Intent::Kind;

  void SetUp() override {
    ASSERT_NO_FATAL_FAILURE(start(1));
    ASSERT_TRUE(store().put("key", "kept"));
  }
  void TearDown() override {
    if (HasFatalFailure()) return;
    set_rule(nullptr);
    const auto item = store().get("key");
    ASSERT_TRUE(item);
    EXPECT_EQ(item->value_or(Item{}).value, "kept");
  }
  Store& store() { return cluster().node(1); }

  /// Closes the gate for this kind of request from this kind of caller, and for nothing else.
  void forbid(What kind, Caller::Kind caller = Caller::Kind::kProgram) {
    set_rule([=](const Intent& what, Caller who) -> std::optional<Error> {
      if (what.kind != kind || who.kind != caller) return std::nullopt;
      return Error(Errc::kBadRequest, "forbidden");
    });
  }
  template <class T>
  static std::string refusal(const T& result) {
    return result ? "none" : result.error().detail;
  }
  template <class Door>
  void expect_data_calls_forbidden(Door& door, Caller::Kind caller) {
    WriteBatch batch;
    batch.put("key", "lost");
    forbid(What::kWrite, caller);
    EXPECT_EQ(refusal(door.put("key", "lost")), "forbidden");
    EXPECT_EQ(refusal(door.remove("key")), "forbidden");
    EXPECT_EQ(refusal(door.write(batch)), "forbidden");
    forbid(What::kGet, caller);
    EXPECT_EQ(refusal(door.get("key")), "forbidden");
    forbid(What::kScan, caller);
    EXPECT_EQ(refusal(door.scan({})), "forbidden");
  }
  /// Returns the gate's refusal of a bare command, or "none" if it was applied.
  std::string submit(CommandKind kind, Caller::Kind caller) {
    Command command;
    command.kind = kind;
    Host& host = StoreAccess::host(store());
    Latch<std::string> told;
    const auto done = [&](const Result<Answer>& answer) { told.set(refusal(answer)); };
    host.run([&] { host.node().client_command(command, 0, {}, done, {caller}); });
    return told.wait();
  }

 private:
  void set_rule(const GateRule& rule) {
    Host& host = StoreAccess::host(store());
    Latch<bool> set;
    host.run([&] {
      host.node().set_gate_rule(rule);
      set.set(true);
    });
    (void)set.wait();
  }
};

TEST_F(Doors, DataCallsOfAStore) {
  expect_data_calls_forbidden(store(), Caller::Kind::kProgram);
  forbid(What::kRemovePrefix);
  EXPECT_EQ(refusal(store().remove_prefix("k")), "forbidden");
  forbid(What::kView);
  EXPECT_EQ(refusal(store().snapshot()), "forbidden");
  for (const What what : {What::kBackup, What::kBackupPiece}) {
    forbid(what);
    EXPECT_EQ(refusal(store().backup([](std::string_view) { return true; })), "forbidden");
  }
}

TEST_F(Doors, DataCallsAndSessionsOfAClient) {
  Client client = connect();
  expect_data_calls_forbidden(client, Caller::Kind::kClient);
  forbid(What::kOpenSession, Caller::Kind::kClient);
  WriteOptions brief;
  brief.timeout = std::chrono::milliseconds(200);
  EXPECT_FALSE(connect().put("key", "lost", brief));
}

TEST_F(Doors, OnlyTheProgramSubmitsTableCommandsAndNobodyARaise) {
  const std::string unknown = "no such partition, or no such command";
  EXPECT_EQ(submit(CommandKind::kTable, Caller::Kind::kProgram), "none");
  EXPECT_EQ(submit(CommandKind::kTable, Caller::Kind::kClient), unknown);
  for (const auto caller : {Caller::Kind::kProgram, Caller::Kind::kClient})
    EXPECT_EQ(submit(CommandKind::kRaiseLevel, caller), unknown);
  forbid(What::kTable);
  EXPECT_EQ(submit(CommandKind::kTable, Caller::Kind::kProgram), "forbidden");
}

TEST_F(Doors, TheMapInTheHello) {
  EXPECT_EQ(RawClient(endpoints().front()).hello().value().map.doors.size(), 1u);
  forbid(What::kInspect, Caller::Kind::kClient);
  EXPECT_TRUE(RawClient(endpoints().front()).hello().value().map.doors.empty());
}

TEST_F(Doors, AdminCalls) {
  forbid(What::kAdmin);
  EXPECT_EQ(refusal(store().change_members({})), "forbidden");
  EXPECT_EQ(refusal(store().move_leader(0, 1)), "forbidden");
  EXPECT_EQ(refusal(store().compare_states({})), "forbidden");
  forbid(What::kCompact);
  EXPECT_EQ(refusal(store().compact()), "forbidden");
  forbid(What::kDrain);
  store().drain(true);
  EXPECT_FALSE(store().status().draining);
}

TEST_F(Doors, Reports) {
  forbid(What::kInspect);
  EXPECT_EQ(store().not_ready_reasons(), std::vector<std::string>{"forbidden"});
  EXPECT_TRUE(store().cluster().nodes.empty());
  EXPECT_TRUE(store().ring("key").nodes.empty());
  EXPECT_TRUE(store().status().version.empty());
  for (const Sample& sample : store().metrics()) EXPECT_NE(sample.name, "cairn_ready");
  Latch<std::string> surveyed;
  store().async_cluster({}, [&](const Result<ClusterView>& view) { surveyed.set(refusal(view)); });
  EXPECT_EQ(surveyed.wait(), "forbidden");
}

}  // namespace
}  // namespace cairn::kv
