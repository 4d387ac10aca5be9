// A node's own status, draining, and its log level over the door.
#include "tests/http/server_fixture.h"

namespace cairn::http {
namespace {

class NodeRoutes : public ServerTest {
 protected:
  void SetUp() override { start(); }
};

TEST_F(NodeRoutes, Status_ShowsWhatTheNodeSays) {
  on_loop([](FakeBackend& backend) {
    kv::NodeStatus& status = backend.node_status;
    status.node = 2;
    status.version = "1.2.3";
    status.not_ready = {"partition 4 has no leader"};
    status.clock_offset = std::chrono::milliseconds{-1500};
    status.disk.free_bytes = 77;
    status.peers = {{3, "db3:9001", false, "connection refused"}};
    status.leads = {{4, false, 9, 1, {{3, true, false, 12, std::chrono::milliseconds{250}}}},
                    {0, true, 2, -1, {}}};
    status.leaderless = {4};
    status.under_way = {"sends a snapshot of partition 4 to node 3"};
    status.counts = {{"sessions", 12}, {"leases", 3}};
  });
  const Answer answer = ask(request("GET", "/v1/node"));
  ASSERT_EQ(answer.status, 200) << answer.body;
  const auto json = json_of(answer);
  EXPECT_EQ(json.at("version").as_string(), "1.2.3");
  EXPECT_FALSE(json.at("ready").as_bool());
  EXPECT_EQ(json.at("clock_offset_ms").as_int64(), -1500);
  EXPECT_EQ(json.at("disk").at("free_bytes").as_string(), "77");
  EXPECT_EQ(json.at("peers").at(0).at("trouble").as_string(), "connection refused");
  EXPECT_EQ(json.at("leads").at(0).at("replicas").at(0).at("behind_ms").as_int64(), 250);
  EXPECT_EQ(json.at("leads").at(1).at("id").as_string(), "metadata");
  EXPECT_EQ(json.at("leads").at(1).at("failures_tolerated").as_int64(), -1);
  EXPECT_EQ(json.at("counts").at("leases").as_string(), "3");
}

TEST_F(NodeRoutes, Drain_ClosesConnectionsWhenItsTimeIsOver_AndServesNewOnes) {
  Client waits(port());
  EXPECT_EQ(waits.ask(request("GET", "/livez")).status, 200);
  const Answer drained = ask(request("POST", "/v1/node/drain", R"({"seconds":0})"));
  EXPECT_EQ(drained.status, 200);
  EXPECT_TRUE(json_of(drained).at("draining").as_bool());
  EXPECT_TRUE(waits.ended());
  EXPECT_EQ(ask(request("GET", "/livez")).status, 200);
  const Answer undone = ask(request("DELETE", "/v1/node/drain"));
  EXPECT_FALSE(json_of(undone).at("draining").as_bool());
}

TEST_F(NodeRoutes, Drain_UndoneInTime_ClosesNothing) {
  Client waits(port());
  EXPECT_EQ(waits.ask(request("GET", "/livez")).status, 200);
  EXPECT_EQ(ask(request("POST", "/v1/node/drain", R"({"seconds":1})")).status, 200);
  EXPECT_EQ(ask(request("DELETE", "/v1/node/drain")).status, 200);
  EXPECT_FALSE(waits.readable_within(1'500));
}

TEST_F(NodeRoutes, LogLevel_IsShown_AndSet) {
  EXPECT_EQ(ask(request("GET", "/v1/node/log-level")).body, "{\"level\":\"info\"}\n");
  EXPECT_EQ(ask(request("PUT", "/v1/node/log-level", R"({"level":"debug"})")).body,
            "{\"level\":\"debug\"}\n");
  on_loop([](FakeBackend& backend) { EXPECT_EQ(backend.level, kv::LogLine::kDebug); });
}

TEST_F(NodeRoutes, WhatIsNoRequest_IsNamed) {
  const std::pair<const char*, const char*> wrong[] = {{"/v1/node/drain", R"({"seconds":100000})"},
                                                       {"/v1/node/drain", R"({"minutes":1})"},
                                                       {"/v1/node/drain", R"({"seconds":-1})"}};
  for (const auto& [target, body] : wrong)
    EXPECT_EQ(ask(request("POST", target, body)).status, 400) << body;
  for (const char* body : {"", "{}", R"({"level":"loud"})", R"({"level":1})"})
    EXPECT_EQ(ask(request("PUT", "/v1/node/log-level", body)).status, 400) << body;
  EXPECT_EQ(ask(request("PUT", "/v1/node/drain", "{}")).status, 405);
  EXPECT_EQ(ask(request("GET", "/v1/node?x=1")).status, 400);
}

TEST_F(NodeRoutes, Compact_AnswersWithBothSizes_AndTakesNoParameters) {
  EXPECT_EQ(ask(request("POST", "/v1/node/compact", "{}")).body,
            "{\"bytes_before\":\"900\",\"bytes_after\":\"40\"}\n");
  EXPECT_EQ(ask(request("POST", "/v1/node/compact", R"({"revision":7})")).status, 400);
  EXPECT_EQ(ask(request("GET", "/v1/node/compact")).status, 405);
}

TEST_F(NodeRoutes, LogLevel_InCapitalsFromAWindowsFile_IsUnderstood) {
  EXPECT_EQ(ask(request("PUT", "/v1/node/log-level", "\xef\xbb\xbf{\"level\":\"WARN\"}\r\n")).body,
            "{\"level\":\"warning\"}\n");
}

}  // namespace
}  // namespace cairn::http
