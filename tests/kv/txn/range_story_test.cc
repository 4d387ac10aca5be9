// What the store does for etcd's clients, at its limits and in its corners. The simulator's profile
// `ranges` compares ordinary requests with a model.
#include <gtest/gtest.h>

#include "kv/command/requests/range_requests.h"
#include "tests/kv/watch/watch_story.h"

namespace cairn::kv::sim {
namespace {

RangeOp range_put(std::string key, std::string value = "v") {
  return {.kind = RangeOp::Kind::kPut, .keys = {std::move(key)}, .value = std::move(value)};
}
RangeOp range_remove(std::string key, std::string end) {
  return {RangeOp::Kind::kRemove, {std::move(key), std::move(end)}};
}
RangeOp either(RangeOp then, RangeOp otherwise = {.keys = {"k"}}) {
  return {
      .kind = RangeOp::Kind::kTxn, .then = {std::move(then)}, .otherwise = {std::move(otherwise)}};
}
std::optional<Errc> fault_in(std::vector<RangeOp> branch) {
  const auto error = check_range_txn({.otherwise = std::move(branch)}, {.operations = 100});
  return error ? std::optional(error->code) : std::nullopt;
}

struct EtcdStory : WatchStory {
  explicit EtcdStory(std::size_t nodes, std::function<void(Options&)> adjust = {},
                     FeatureLevel level = kNewestLevel)
      : WatchStory(1, nodes, std::move(adjust)) {
    EXPECT_TRUE(up() && at_level(level));
  }
  Revision written(RangeOp op) {
    return ask(1, RangeTxn{.then = {std::move(op)}}).value().revision;
  }
  void put_10010_keys() {
    for (int batch = 0; batch < 11; ++batch) {
      WriteBatch keys;
      for (int i = 0; i < 910; ++i) keys.put("k" + std::to_string(batch * 1000 + i), "");
      ASSERT_TRUE(finish(world.write(1, keys)));
    }
  }
  template <class Asked>
  std::optional<Errc> error_of(const Asked& asked) {
    const auto reply = ask(1, asked);
    return reply ? std::nullopt : std::optional(reply.error().code);
  }
};

TEST(RangeRules, OnlyDeletesAndOppositeBranches_MayShareAKey) {
  EXPECT_FALSE(fault_in({range_remove("a", "c"), range_remove("b", "d"), range_put("d")}));
  EXPECT_FALSE(fault_in({either(range_put("a"), range_put("a")), range_put("b")}));
  EXPECT_EQ(fault_in({either(range_put("a")), range_put("a")}), Errc::kDuplicateKey);
  EXPECT_EQ(fault_in({range_put("b"), either(range_remove("a", "c"))}), Errc::kDuplicateKey);
}

TEST(RangeRules, NestedOperations_AreCheckedAndCounted) {
  EXPECT_EQ(fault_in({either(range_put(""))}), Errc::kKeyEmpty);
  EXPECT_EQ(fault_in({either({.keys = {"k"}, .value = "of a read"})}), Errc::kBadRequest);
  EXPECT_EQ(fault_in(std::vector(34, either({.keys = {"k"}}))), Errc::kTooLarge);
  RangeOp deep = range_put("a");
  for (std::size_t depth = 1; depth < kRangeTxnDepthMax; ++depth) deep = either(deep);
  EXPECT_EQ(fault_in({either(deep)}), Errc::kTooLarge);
  Command command = range_txn_command({.then = {deep}});
  EXPECT_TRUE(range_txn_of(command));
  command.record.pop_back();
  EXPECT_FALSE(range_txn_of(command));
}

TEST(RangeRules, NestedWrite_IsAuditedWithoutItsValue) {
  AuditRecord record;
  RequestTraits<RangeTxn>::audit({.then = {either(range_put("name", "secret"))}}, record);
  std::string lines;
  append_audit_lines(lines, record, {});
  EXPECT_FALSE(record.reads_only);
  EXPECT_NE(lines.find(R"("key":"name","branch":"then","conditional":true)"), std::string::npos);
  EXPECT_EQ(lines.find("secret"), std::string::npos);
}

TEST(RangeStory, SeveralPartitions_RefuseAllOfIt) {
  EtcdStory story(1, [](Options& o) { o.partitions = 2; });
  EXPECT_EQ(story.error_of(RangeRead{{"k"}}), Errc::kCrossPartition);
  EXPECT_EQ(story.error_of(RangeTxn{.then = {range_put("k")}}), Errc::kCrossPartition);
  EXPECT_EQ(story.error_of(HistoryRequest{.serves_etcd = true}), Errc::kCrossPartition);
  EXPECT_EQ(story.error_of(LeaseRequest{LeaseRequest::Action::kGrant, 7, kTtlMax}),
            Errc::kBadRequest);
}

TEST(RangeStory, MoreKeysThanAWriteMayVisitAtLevel5_AreReadAndAreDeletedInParts) {
  EtcdStory story(
      1, [](Options& o) { o.feature_level = kFifthLevel; }, kFifthLevel);
  story.put_10010_keys();
  RangeTxn read{.conditions = {{.keys = {"k", "z"}, .number = 1}},
                .then = {{.keys = {"k", "z"}, .query = {.limit = 1}}}};
  EXPECT_EQ(story.ask(1, read).value().results.at(0).count, 10'010u);
  story.written(range_put("k9909", "again"));  // It is the last one.
  EXPECT_FALSE(story.ask(1, read).value().succeeded);
  EXPECT_EQ(story.ask(1, RangeRead{{"k", "z"}, {.limit = 1}}).value().count, 10'010u);
  RangeTxn all{.then = {range_remove("k", "z")}};
  EXPECT_EQ(story.error_of(all), Errc::kTooLarge);
  all.then[0].partial = true;
  EXPECT_TRUE(story.ask(1, all).value().results.at(0).more);
  const RangeOpResult last = story.ask(1, all).value().results.at(0);
  EXPECT_EQ(last.count, 10u);
  EXPECT_FALSE(last.more);
}

TEST(RangeStory, FromLevel6_AWriteVisitsMoreKeysThanATxn) {
  EtcdStory story(1);
  story.put_10010_keys();
  const RangeTxn all{.then = {range_remove("k", "z")}};
  EXPECT_EQ(story.ask(1, all).value().results.at(0).count, 10'010u);
}

TEST(RangeStory, LargeItems_EndAPageEarlyAndAreSortedOnlyWithALimit) {
  EtcdStory story(1);
  for (int i = 0; i < 10; ++i)
    story.written(range_put("k" + std::to_string(i), std::string(1'000'000, 'v')));
  RangeRead read{{"k", "l"}};
  const RangePage page = story.ask(1, read).value();
  EXPECT_TRUE(page.more);
  EXPECT_EQ(page.items.size(), 8u);
  EXPECT_EQ(page.count, 10u);
  EXPECT_EQ(story.error_of(RangeTxn{.then = {range_put("a"), {.keys = read.keys}}}),
            Errc::kTooLarge);
  EXPECT_EQ(story.get(1, "a"), "-");
  read.query = {.order = ItemField::kModRevision, .descending = true};
  EXPECT_EQ(story.error_of(read), Errc::kTooLarge);
  read.query.limit = 1;
  EXPECT_EQ(story.ask(1, read).value().items.at(0).key, "k9");
}

TEST(RangeStory, MoreReadsThanMayRunAtOnce_AllGetTheirTurn) {
  EtcdStory story(1);
  std::vector<CallPtr<RangePage>> calls;
  for (Revision i = 0; i < 100; ++i)
    calls.push_back(story.world.request(1, RangeRead{{"a", "z"}, {.revision = (i / 50) << 52}}));
  for (std::size_t i = 0; i < calls.size(); ++i)
    EXPECT_EQ(story.finish(calls[i], seconds{1}).has_value(), i < 50);
}

TEST(RangeStory, Quota_RefusesANestedPut) {
  EtcdStory story(1);
  ASSERT_TRUE(story.ask(
      1, QuotaRequest{.action = QuotaRequest::Action::kSet, .prefix = "q/", .keys_max = 1}));
  story.written(range_put("q/a"));
  EXPECT_EQ(story.error_of(RangeTxn{.then = {either(range_put("q/b"))}}), Errc::kQuotaExceeded);
}

TEST(RangeStory, Compaction_EndsThePastButKeepsWhatItsOwnRevisionReplaced) {
  EtcdStory story(1, [](Options& o) { o.watch_window = seconds{2}; });
  ASSERT_TRUE(story.ask(1, HistoryRequest{.serves_etcd = true}));
  story.written(range_put("k", "old"));
  story.world.run_for(seconds{4});  // Only history has the item now.
  const Revision floor = story.written(range_put("k", "new"));
  EXPECT_EQ(story.error_of(HistoryRequest{.compact = 2 * floor}), Errc::kFutureRevision);
  EXPECT_EQ(story.error_of(RangeRead{{"k"}, {.revision = 2 * floor}}), Errc::kFutureRevision);
  EXPECT_FALSE(story.error_of(HistoryRequest{.compact = 1}));  // The window has passed it.
  EXPECT_FALSE(story.error_of(HistoryRequest{.compact = floor}));
  EXPECT_EQ(story.error_of(HistoryRequest{.compact = floor}), Errc::kCompacted);
  EXPECT_EQ(story.error_of(RangeRead{{"k"}, {.revision = floor - 1}}), Errc::kCompacted);
  EXPECT_EQ(story.read(1, {.key = "k", .after = floor - 1, .previous = true}),
            Lines{"k=new was old"});
}

TEST(RangeStory, Mark_KeepsHistoryOnUntilItIsCleared) {
  EtcdStory story(1);
  const HistoryRequest off{.change = HistorySettings()};
  ASSERT_TRUE(story.ask(1, HistoryRequest{.serves_etcd = true}));
  EXPECT_TRUE(story.ask(1, StatusRequest()).value().serves_etcd);
  EXPECT_EQ(story.error_of(off), Errc::kBadRequest);
  ASSERT_TRUE(story.ask(1, HistoryRequest{.serves_etcd = false}));
  EXPECT_FALSE(story.ask(1, off).value().serves_etcd);
}

TEST(RangeStory, ChosenLeaseId_IsNoTtlAndMayBeChosenAgainAfterItsEnd) {
  using enum LeaseRequest::Action;
  constexpr LeaseId kLowest = LeaseId{1} << 63;
  EtcdStory story(1);
  for (const LeaseId id : {LeaseId{7}, kLowest, ~LeaseId{0}, LeaseId{7}}) {
    EXPECT_EQ(story.ask(1, LeaseRequest{kGrant, id, kTtlMax}).value().id, id);
    EXPECT_EQ(story.error_of(LeaseRequest{kGrant, id, kTtlMax}), Errc::kLeaseExists);
    ASSERT_TRUE(story.finish(story.world.put(1, "k", "v", {.lease = id})));
    EXPECT_EQ(story.ask(1, RangeRead{{"k"}}).value().items.at(0).lease, id);
    EXPECT_EQ(story.ask(1, LeaseRequest{kInspect, id}).value().keys, Lines{"k"});
    EXPECT_TRUE(story.ask(1, LeaseRequest{kRevoke, id}));
    EXPECT_EQ(story.get(1, "k"), "-");
  }
  EXPECT_EQ(story.error_of(LeaseRequest{kGrant, kLowest + 1000, kTtlMax}), Errc::kBadRequest);
}

TEST(RangeStory, EveryNode_KnowsTheAddressesAndTellsAHurriedPollHowFarItIs) {
  EtcdStory story(4, [](Options& o) { o.etcd = "127.0.0.1:2379"; });
  for (NodeId node = 1; node <= 4; ++node) {  // One of them has no replica.
    std::stop_source hurry;
    const EventsRequest asked{.watch = story.begin(node, {.key = "quiet"}),
                              .wait = seconds{600},
                              .hurry = hurry.get_token()};
    const auto poll = story.world.request(node, asked);
    const Revision other = story.written(range_put("other"));
    EXPECT_EQ(story.ask(node, RangeRead{{"other"}}).value().items.at(0).mod_revision, other);
    EXPECT_FALSE(poll->done());
    hurry.request_stop();
    EXPECT_GE(story.finish(poll, seconds{1}).value().revision, other);
    EXPECT_GE(story.ask(node, asked, seconds{1}).value().revision, other);
    EXPECT_EQ(story.world.node(node).summary().leader, story.leader_up());
    EXPECT_EQ(story.ask(node, ClusterRequest()).value().nodes.at(0).etcd, "127.0.0.1:2379");
  }
}

double waiting_for_memory(EtcdStory& story) {
  for (const Sample& sample : story.world.node(1).metrics())
    if (sample.name == "cairn_large_reads_waiting") return sample.value;
  return -1;
}

/// Sends a hundred at once, which all succeed. Returns the most that have waited for memory.
template <class Asked>
double most_waiting_of_many(EtcdStory& story, const Asked& asked) {
  std::vector<CallPtr<typename Asked::Reply>> calls(100);
  for (auto& call : calls) call = story.world.request(1, asked);
  double most = 0;
  const auto is_answered = [&] {
    most = std::max(most, waiting_for_memory(story));
    return calls.back()->done();
  };
  EXPECT_TRUE(story.world.run_until(is_answered, seconds{10}));
  for (const auto& call : calls) EXPECT_TRUE(story.finish(call));
  return most;
}

TEST(AnswerMemory, OnlyWritesThatMayReturnManyItems_WaitForIt) {
  EtcdStory story(3);
  const RangeOp get{.keys = {"k"}}, list{.keys = {"a", "z"}};
  const RangeOp first{.keys = {"a", "z"}, .query = {.limit = 1}};
  EXPECT_EQ(most_waiting_of_many(
                story, RangeTxn{.then = {range_put("k"), first}, .otherwise = {get, first}}),
            0);
  EXPECT_EQ(most_waiting_of_many(story, Txn{.then = {TxnOp::get("k"), TxnOp::put("k", "v")}}), 0);
  EXPECT_GT(most_waiting_of_many(story, RangeTxn{.then = {range_put("k"), either(list)}}), 50);
  EXPECT_GT(most_waiting_of_many(story, Txn{.then = {TxnOp::list("k", 100), TxnOp::put("k", "v")}}),
            50);
}

TEST(AnswerMemory, AStop_EndsTheWaits_AndWritesNothingOfThem) {
  EtcdStory story(3);
  story.world.isolate(1);
  std::vector<CallPtr<TxnResult>> calls(100);
  for (auto& call : calls)
    call = story.world.request(1, Txn{.then = {TxnOp::list("k", 100), TxnOp::put("k", "v")}});
  ASSERT_TRUE(story.world.run_until([&] { return waiting_for_memory(story) > 50; }, seconds{1}));
  EXPECT_TRUE(story.world.stop(1));
  for (const auto& call : calls) EXPECT_FALSE(story.finish(call));
  EXPECT_EQ(story.finish(calls.back()).error().committed, Committed::kNo);
}

}  // namespace
}  // namespace cairn::kv::sim
