// Transactions, waits and new options on their way to a node that the test plays.
#include <atomic>
#include <chrono>
#include <mutex>
#include <vector>

#include "kv/command/requests/codec.h"
#include "tests/kv/client/client_fixture.h"
#include "tests/kv/client/fake_node.h"

namespace cairn::kv {
namespace {

FakeNode::Action answer_with(const door::Request& request, decltype(door::Reply::body) body) {
  return {{{request.id, std::move(body)}}};
}

Client client_of(FakeNode& node, ClientOptions options = {}) {
  node.start();
  return Client::connect({node.address()}, options).value();
}

TEST(ClientRequests, NodeOfVersion6_IsNamedAsTooOld) {
  FakeNode node(1, [](const door::Request& request) { return answer_with(request, ReadResult{}); });
  node.speak(6);
  node.start();
  const auto client = Client::connect({node.address()}, {.connect_timeout = seconds{2}});
  EXPECT_NE(client.error().detail.find("0.10.0 or later: upgrade them"), std::string::npos);
}

TEST(ClientRequests, Answer_WithAFieldThatMustNotBeIgnored_AsksForAnUpgrade) {
  FakeNode node(1, [](const door::Request& request) {
    return answer_with(request, door::Coded{std::string("\x7f\0\x78\1\0", 5)});
  });
  const Error error =
      client_of(node, {.sessions = false}).txn({.then = {TxnOp::add("n", 1)}}).error();
  EXPECT_EQ(error.detail, "the answer has the unknown field 15: upgrade the client");
  EXPECT_EQ(error.committed, Committed::kUnknown);
}

TEST(ClientRequests, Compaction_OfAnyNode_IsNotRepeatedAfterALostAnswer) {
  FakeNode node(1, [](const door::Request&) { return FakeNode::Action{{}, true}; });
  EXPECT_EQ(client_of(node).compact().error().code, Errc::kOutcomeUnknown);
  EXPECT_EQ(node.requests(), 1);
}

TEST(ClientRequests, WaitForReplicas_TrustsNoViewFromBeforeItsChange_NorARemovedNodes) {
  std::atomic<std::uint64_t> epoch{4};
  std::atomic<bool> is_removed{false};
  FakeNode node(1, [&](const door::Request& request) {
    const Request asked = request_from(std::get<door::Coded>(request.body).bytes).value();
    const ClusterView view{
        .nodes = {{.id = 1, .state = "self", .membership = is_removed ? "removed" : "active"}},
        .partitions = {{.leader = 1, .replicas = {{1, 0, "leader", "voter"}}}},
        .epoch = epoch,
        .replicas = 1};
    const Reply reply =
        std::holds_alternative<MemberChange>(asked) ? Reply(MemberPlan{.change = 5}) : Reply(view);
    return answer_with(request, door::Coded{encode_tagged(reply)});
  });
  Client client = client_of(node);
  ASSERT_TRUE(client.change_members({.remove = {2}}));
  EXPECT_EQ(client.traced({}).wait_for_replicas(1, milliseconds{60}).error().code, Errc::kTimeout);
  epoch = 6;
  EXPECT_TRUE(client.wait_for_replicas(1));
  is_removed = true;
  EXPECT_TRUE(client.ask(ClusterRequest{}).error().retryable());
}

TEST(ClientRequests, Backup_WhosePieceIsLost_FailsAndDoesNotSkipIt) {
  std::atomic<int> pieces{0};
  FakeNode node(1, [&pieces](const door::Request& request) {
    const Request asked = request_from(std::get<door::Coded>(request.body).bytes).value();
    const auto* const piece = std::get_if<BackupPieceRequest>(&asked);
    if (piece == nullptr)
      return answer_with(request, door::Coded{encode_tagged(Reply(BackupHandle{1, 7}))});
    if (!piece->abandon && ++pieces == 1) return FakeNode::Action{{}, true};
    return answer_with(request, door::Coded{encode_tagged(Reply(BackupPiece{}))});
  });
  EXPECT_EQ(client_of(node).backup([](std::string_view) { return true; }).error().code,
            Errc::kTimeout);
  EXPECT_EQ(pieces, 1);
}

TEST(ClientRequests, Transaction_WhoseAnswerIsLost_IsSentAgainUnderItsNumber) {
  std::mutex mutex;
  std::vector<SessionStamp> stamps;
  FakeNode node(1, [&](const door::Request& request) -> FakeNode::Action {
    const auto* coded = std::get_if<door::Coded>(&request.body);
    if (coded == nullptr) return answer_with(request, door::Opened{});
    const std::lock_guard lock(mutex);
    stamps.push_back(coded->session);
    if (stamps.size() == 1) return {.say = {}, .hang_up = true};
    return answer_with(request, door::Coded{encode_tagged(TxnResult{.succeeded = true})});
  });
  Client client = client_of(node);
  EXPECT_TRUE(client.txn({.then = {TxnOp::add("n", 1)}}).value().succeeded);
  const std::lock_guard lock(mutex);
  ASSERT_EQ(stamps.size(), 2u);
  EXPECT_NE(stamps[0].client, 0u);
  EXPECT_EQ(stamps[1].client, stamps[0].client);
  EXPECT_EQ(stamps[1].sequence, stamps[0].sequence);
}

TEST(ClientRequests, Transaction_WithoutASession_IsNotSentAgain) {
  FakeNode node(1, [](const door::Request&) { return FakeNode::Action{{}, true}; });
  Client client = client_of(node, {.sessions = false});
  EXPECT_EQ(client.txn({.then = {TxnOp::add("n", 1)}}).error().code, Errc::kOutcomeUnknown);
  EXPECT_EQ(node.requests(), 1);
}

TEST(ClientRequests, CausalRead_AsksForTheNewestRevisionSeen) {
  FakeNode node(1, [](const door::Request& request) {
    const ReadOptions* read = door::read_options_of(request);
    if (read == nullptr) return answer_with(request, door::Written{77, 1, 0, true, false, {}});
    return answer_with(request, ReadResult{Item{.value = std::to_string(read->min_revision)}, 5});
  });
  Client client = client_of(node, {.sessions = false});
  ASSERT_TRUE(client.put("k", "v"));
  EXPECT_EQ(client.get("k", {Consistency::kEventual}).value().value().value, "0");
  EXPECT_EQ(client.get("k", {Consistency::kCausal}).value().value().value, "77");
}

TEST(ClientRequests, LongWait_StaysWithANodeThatAnswersPings_AndLeavesOneThatDoesNot) {
  std::atomic<int> pings{0}, pings_when_left{0}, waits{0};
  FakeNode node(1, [&](const door::Request& request) -> FakeNode::Action {
    if (std::holds_alternative<door::Ping>(request.body))
      return ++pings == 1 ? answer_with(request, door::Ping{}) : FakeNode::Action{};
    if (std::holds_alternative<door::Cancel>(request.body)) {
      pings_when_left = pings.load();
      return {};
    }
    if (++waits == 1) return {};
    return answer_with(request, door::Coded{encode_tagged(EventBatch{.revision = 9})});
  });
  Client client = client_of(node, {.stall_timeout = milliseconds{200}});
  EXPECT_EQ(client.ask(EventsRequest{.wait = std::chrono::minutes{1}}).value().revision, 9u);
  EXPECT_EQ(pings_when_left, 2);
}

}  // namespace
}  // namespace cairn::kv
