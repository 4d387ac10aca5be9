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

TEST(ClientRequests, OldNode_IsNeverSentWhatItWouldIgnore) {
  FakeNode node(1, [](const door::Request& request) { return answer_with(request, ReadResult{}); });
  node.speak(1);
  Client client = client_of(node, {.sessions = false});
  const Fence fence{"lock", 5};
  const std::vector<Error> errors = {
      client.put("k", "v", {.require_revision_in = RevisionSet{}}).error(),
      client.put("k", "v", {.lease = 7}).error(),
      client.put("k", "v", {.ttl = seconds{5}}).error(),
      client.put("k", "v", {.explain = true}).error(),
      client.remove("k", {.fence = fence}).error(),
      client.write(WriteBatch().put("k", "v").require_absent("l")).error(),
      client.remove_prefix("k").error(),
      client.get("k", {.consistency = Consistency::kCausal}).error(),
      client.get("k", {.revision = 5}).error(),
      client.scan({.read = {.fence = fence}}).error(),
      client.txn({.then = {TxnOp::get("k")}}).error(),
      client.lock("lock").error()};
  for (const Error& error : errors) EXPECT_EQ(error.code, Errc::kUpgradePending);
  EXPECT_EQ(node.requests(), 0);
  EXPECT_EQ(client.read("k", {Consistency::kEventual}).value().served.path, ReadPath::kLocal);
}

TEST(ClientRequests, NodeOfVersion3_GetsThePositionalForm_AndNothingThatItLacks) {
  FakeNode node(1, [](const door::Request& request) {
    const std::string& bytes = std::get<door::Coded>(request.body).bytes;
    EXPECT_EQ(wire_form_of(bytes), WireForm::kPositional);
    const Revision operations = std::get<Txn>(request_from(bytes).value()).then.size();
    return answer_with(request, door::Coded{encode_positional(TxnResult{true, operations})});
  });
  node.speak(3);
  Client client = client_of(node, {.sessions = false});
  EXPECT_EQ(client.txn({.then = {TxnOp::get("k"), TxnOp::get("l")}}).value().revision, 2u);
  for (const Error& error : {client.txn({.then = {TxnOp::add("n", 1, seconds{5})}}).error(),
                             client.ask(EventsRequest{.watch = {.initial = true}}).error(),
                             client.list_locks().error(), client.compact().error()})
    EXPECT_EQ(error.code, Errc::kUpgradePending);
  EXPECT_EQ(node.requests(), 1);
}

TEST(ClientRequests, OlderNode_IsNeverSentBoundsOrAResultThatItWouldSkip) {
  for (const std::uint16_t version : {3, 4}) {
    FakeNode node(1,
                  [](const door::Request& request) { return answer_with(request, ReadResult{}); });
    node.speak(version);
    Client client = client_of(node, {.sessions = false});
    EXPECT_EQ(client.remove_prefix("k", {.start = "k1"}).error().code, Errc::kUpgradePending);
    EXPECT_EQ(client.remove_prefix("k", {.end = "k1"}).error().code, Errc::kUpgradePending);
    // From version 4 on, the node itself refuses the fields of a transaction that it does not know.
    if (version == 3) {
      for (const Txn& txn : {Txn{.then = {TxnOp::list("k", 1, {.end = "k1"})}},
                             Txn{.then = {TxnOp::remove("k")}, .result = "r"}})
        EXPECT_EQ(client.txn(txn).error().code, Errc::kUpgradePending);
    }
    EXPECT_EQ(node.requests(), 0);
  }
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
