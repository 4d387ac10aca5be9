// The client against real nodes in this process: what its calls give, and where they go.
#include <atomic>
#include <latch>
#include <set>
#include <thread>

#include "tests/kv/client/client_fixture.h"

namespace cairn::kv {
namespace {

using ClientTest = ClientFixture;

TEST_F(ClientTest, AdminCalls_ReachTheCluster_AndTheNodeThatTheyName) {
  start(3, [](Options& options) { options.partitions = 1; });
  Client client = connect();
  const ClusterView view = client.ask(ClusterRequest{}).value();
  ASSERT_EQ(view.nodes.size(), 3u);
  const std::uint64_t follower = view.partitions.at(0).leader % 3 + 1;
  EXPECT_EQ(client.compare_states({.node = follower}).value().node, follower);
  EXPECT_EQ(client.compare_states({.node = 9}).error().code, Errc::kUnknownNode);
  EXPECT_EQ(client.move_leader(7, 1).error().detail, "there is no partition 7");
  EXPECT_FALSE(client.change_members({.remove = {3}, .dry_run = true}).value().groups.empty());
  const MemberChange oversized{.add = {{4, std::string(70'000, 'a') + ":1"}}};
  EXPECT_EQ(client.change_members(oversized).error().detail,
            "node 4: its peer address must be host:port");
  for (const std::uint64_t node : {1, 2, 3}) {
    EXPECT_TRUE(client.ask(CompactRequest{.node = node}));
    EXPECT_EQ(client.ask(DrainRequest{.node = node}).value().node, node);
    EXPECT_TRUE(cluster().node(node).status().draining);
    EXPECT_TRUE(client.ask(DrainRequest{.node = node, .on = false}));
  }
  EXPECT_EQ(client.ask(DrainRequest{.node = 9}).error().code, Errc::kUnknownNode);
}

TEST_F(ClientTest, Writes_FollowWhatTheClientHasSeen_AndWhatTheyName) {
  start(3, [](Options& options) { options.partitions = 6; });
  Client client = connect();
  Revision last = client.put("k", "v").value().revision;
  for (int i = 0; i < 20; ++i) {
    // Only the node that this write passes knows that its revision is ahead of the clocks.
    const Revision ahead =
        revision_of(std::chrono::system_clock::now() + std::chrono::milliseconds{300});
    const auto cause = client.put("a" + std::to_string(i), "v", {.min_revision = ahead});
    EXPECT_GT(cause.value().revision, std::max(last, ahead));
    last = client.put("b" + std::to_string(i), "v").value().revision;
    EXPECT_GT(last, cause->revision);
  }
  const Revision ahead = revision_of(time_of(last) + std::chrono::hours{1});
  EXPECT_EQ(client.put("k", "w", {.min_revision = ahead}).error().code, Errc::kFutureRevision);
  EXPECT_EQ(client.txn({.then = {TxnOp::put("k", "w")}, .min_revision = ahead}).error().code,
            Errc::kFutureRevision);
  EXPECT_EQ(client.get("k").value()->value, "v");
}

TEST_F(ClientTest, StatusAndLogLevel_AreThoseOfTheNamedNode) {
  start(3);
  Client client = connect();
  const NodeStatus status = client.ask(StatusRequest{.node = 2}).value();
  EXPECT_EQ(status.node, 2u);
  EXPECT_EQ(status.peers.size(), 2u);
  EXPECT_EQ(status.counts.at(0).first, "sessions");
  EXPECT_EQ(client.ask(StatusRequest{.node = 9}).error().code, Errc::kUnknownNode);

  EXPECT_EQ(client.ask(LogLevelRequest{.node = 2, .level = "debug"}).value().level, "debug");
  EXPECT_EQ(client.ask(LogLevelRequest{.node = 2, .level = "loud"}).error().code,
            Errc::kBadRequest);
  EXPECT_EQ(cluster().node(2).log_level(), LogLine::kDebug);
  EXPECT_EQ(client.ask(LogLevelRequest{.node = 3}).value().level, "info");
}

TEST_F(ClientTest, Backup_HasEveryValue_AndOneThatIsGivenUpFreesItsPlace) {
  start(3);
  Client client = connect();
  for (int i = 0; i < 8; ++i)
    put(client, std::to_string(i), std::string(100'000, 'v') + "end" + std::to_string(i));
  for (int i = 0; i < 7; ++i)  // Three nodes have room for six.
    EXPECT_EQ(client.backup([](std::string_view) { return false; }).error().code,
              Errc::kBadRequest);
  const auto bytes_of = [](KeyValue& kv) {
    std::string bytes;
    EXPECT_TRUE(kv.backup([&bytes](std::string_view piece) { return !(bytes += piece).empty(); }));
    return bytes;
  };
  const std::string remote = bytes_of(client);
  for (int i = 0; i < 8; ++i) EXPECT_NE(remote.find("vend" + std::to_string(i)), std::string::npos);
  EXPECT_EQ(remote.substr(0, 8), bytes_of(cluster().node(1)).substr(0, 8));
}

TEST_F(ClientTest, Calls_OneNode_GiveWhatStoreGives) {
  start(1);
  Client client = connect();
  const PutResult first = put(client, "a", "1");
  EXPECT_TRUE(first.created);
  EXPECT_EQ(first.version, 1u);
  EXPECT_EQ(get(client, "a"), "1");
  EXPECT_EQ(get(client, "b"), "-");

  WriteOptions with_previous;
  with_previous.return_previous = true;
  const auto second = client.put("a", "2", with_previous);
  ASSERT_TRUE(second);
  EXPECT_EQ(second->version, 2u);
  EXPECT_GT(second->revision, first.revision);
  ASSERT_TRUE(second->previous);
  EXPECT_EQ(second->previous->value, "1");
  EXPECT_EQ(second->previous->mod_revision, first.revision);

  const auto removed = client.remove("a");
  ASSERT_TRUE(removed);
  EXPECT_TRUE(removed->deleted);
  const auto again = client.remove("a");
  ASSERT_TRUE(again);
  EXPECT_FALSE(again->deleted);
  EXPECT_EQ(get(client, "a"), "-");
}

TEST_F(ClientTest, EmptyAndLargeValues_ComeBackWhole) {
  start(1);
  Client client = connect();
  put(client, "empty", "");
  const auto empty = client.get("empty");
  ASSERT_TRUE(empty);
  ASSERT_TRUE(*empty);
  EXPECT_EQ((*empty)->value, "");
  std::string large(1u << 20, 'x');
  for (std::size_t i = 0; i < large.size(); i += 7) large[i] = static_cast<char>(i >> 3);
  put(client, "large", large);
  EXPECT_EQ(get(client, "large"), large);
  EXPECT_EQ(cluster().node(1).get("large").value()->value, large);
}

TEST_F(ClientTest, Conditions_NotMet_AreRefusedWithTheRevision) {
  start(1);
  Client client = connect();
  const Revision revision = put(client, "a", "1").revision;
  WriteOptions only_new;
  only_new.if_absent = true;
  auto refused = client.put("a", "2", only_new);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::kRevisionMismatch);
  EXPECT_EQ(refused.error().committed, Committed::kNo);
  EXPECT_EQ(refused.error().revision, revision);
  WriteOptions only_then;
  only_then.if_revision = revision;
  EXPECT_TRUE(client.put("a", "3", only_then));
  EXPECT_FALSE(client.put("a", "4", only_then));
  EXPECT_EQ(get(client, "a"), "3");
}

TEST_F(ClientTest, Batch_SpansPartitions) {
  start(1, [](Options& o) { o.partitions = 4; });
  Client client = connect();
  WriteBatch apart;
  for (int i = 0; i < 20; ++i) apart.put("key" + std::to_string(i), "v");
  ASSERT_TRUE(client.write(apart));
  EXPECT_EQ(client.scan({.count_only = true}).value().count, 20u);
}

TEST_F(ClientTest, BadRequests_AreRefusedWithTheirCode) {
  start(1, [](Options& o) { o.partitions = 4; });
  Client client = connect();
  EXPECT_EQ(client.put("", "1").error().code, Errc::kKeyEmpty);
  EXPECT_EQ(client.get("").error().code, Errc::kKeyEmpty);
  EXPECT_EQ(client.put(std::string(5000, 'k'), "1").error().code, Errc::kKeyTooLarge);
  EXPECT_EQ(client.put("k", std::string((1u << 20) + 1, 'v')).error().code, Errc::kTooLarge);
  EXPECT_EQ(client.write(WriteBatch().require_absent("k")).error().code, Errc::kBadRequest);
  ScanOptions none;
  none.limit = 0;
  EXPECT_EQ(client.scan(none).error().code, Errc::kBadRequest);
}

TEST_F(ClientTest, Batch_IsAppliedTogether_AndScanReadsOn) {
  start(1, [](Options& o) { o.partitions = 4; });
  Client client = connect();
  WriteBatch batch;
  for (int i = 0; i < 10; ++i) batch.put("{t}/" + std::to_string(i), std::to_string(i));
  batch.remove("{t}/3");
  const auto written = client.write(batch);
  ASSERT_TRUE(written) << written.error().message();
  EXPECT_EQ(written->deleted, 1u);
  for (int i = 0; i < 25; ++i) put(client, "s/" + std::to_string(100 + i), "v");

  std::vector<std::string> keys;
  ScanOptions scan;
  scan.prefix = "s/";
  scan.limit = 10;
  for (;;) {
    const auto page = client.scan(scan);
    ASSERT_TRUE(page) << page.error().message();
    for (const Item& item : page->items) keys.push_back(item.key);
    if (!page->next) break;
    scan.cursor = *page->next;
  }
  ASSERT_EQ(keys.size(), 25u);
  EXPECT_TRUE(std::is_sorted(keys.begin(), keys.end()));
  ScanOptions count;
  count.prefix = "{t}/";
  count.count_only = true;
  EXPECT_EQ(client.scan(count).value().count, 9u);
  ScanOptions back;
  back.prefix = "s/";
  back.limit = 1;
  back.reverse = true;
  back.keys_only = true;
  const auto last = client.scan(back);
  ASSERT_TRUE(last);
  ASSERT_EQ(last->items.size(), 1u);
  EXPECT_EQ(last->items[0].key, "s/124");
  EXPECT_EQ(last->items[0].value, "");
}

/// Under ThreadSanitizer, thousands of calls at once take longer than the default timeout.
constexpr std::chrono::seconds kTimeForThousands{60};

TEST_F(ClientTest, Pipelined_ManyUnderWay_EachHasItsOwnAnswer) {
  start(3, [](Options& o) { o.partitions = 3; });
  Client client = connect(endpoints(), {.timeout = kTimeForThousands});
  constexpr int kCalls = 5'000;
  std::latch all(kCalls);
  std::atomic<int> wrong = 0;
  for (int i = 0; i < kCalls; ++i) {
    client.async_put("k" + std::to_string(i), "v" + std::to_string(i), {},
                     [&](const Result<PutResult>& r) {
                       if (!r || r->version != 1 || !r->created) ++wrong;
                       all.count_down();
                     });
  }
  all.wait();
  EXPECT_EQ(wrong, 0);
  std::latch read(kCalls);
  for (int i = 0; i < kCalls; ++i) {
    client.async_get("k" + std::to_string(i), {}, [&, i](const Result<ReadResult>& r) {
      if (!r || !r->item || r->item->value != "v" + std::to_string(i)) ++wrong;
      read.count_down();
    });
  }
  read.wait();
  EXPECT_EQ(wrong, 0);
  EXPECT_EQ(client.stats().under_way, 0u);
}

TEST_F(ClientTest, ConnectedToAFollower_FindsTheLeaderByItself) {
  start(3);
  Client client = connect({endpoints()[a_follower() - 1]});
  for (int i = 0; i < 20; ++i) put(client, "k" + std::to_string(i), "v");
  EXPECT_EQ(get(client, "k7"), "v");
  EXPECT_EQ(client.stats().connections, 2u);  // the follower it began with, and the leader
  EXPECT_EQ(client.stats().retries, 0u);
}

TEST_F(ClientTest, EventualReads_RoundRobin_UseEveryReplica) {
  start(3);
  ClientOptions options;
  options.read_from = ReadFrom::kRoundRobin;
  Client client = connect({endpoints()[0]}, options);
  const Revision revision = put(client, "k", "v").revision;
  ReadOptions eventual;
  eventual.consistency = Consistency::kEventual;
  eventual.min_revision = revision;
  // A replica gets reads once its connection is up, and the first reads only dial it.
  while (client.stats().connections < 3) ASSERT_EQ(get(client, "k", eventual), "v");
  for (int i = 0; i < 60; ++i) EXPECT_EQ(get(client, "k", eventual), "v");
  for (std::uint64_t id = 1; id <= 3; ++id) {
    double gets = 0;
    for (const Sample& sample : cluster().node(id).metrics())
      if (sample.name == "cairn_client_requests_total" && sample.labels == "verb=\"get\"")
        gets = sample.value;
    EXPECT_GT(gets, 5) << "node " << id;
  }
}

TEST_F(ClientTest, LeaderStops_ClientGoesOn_AndNothingAcknowledgedIsLost) {
  start(3, [](Options& o) { o.partitions = 2; });
  Client client = connect(endpoints(), {.timeout = kTimeForThousands});
  put(client, "before", "1");
  const std::uint64_t stopped = leader();
  std::set<int> acknowledged;
  std::mutex mutex;
  constexpr int kCalls = 2'000;
  std::latch all(kCalls);
  for (int i = 0; i < kCalls; ++i) {
    client.async_put("k" + std::to_string(i), std::to_string(i), {},
                     [&, i](const Result<PutResult>& r) {
                       {
                         const std::lock_guard lock(mutex);
                         if (r) acknowledged.insert(i);
                         EXPECT_TRUE(!r || r->version == 1) << "applied twice: " << i;
                       }
                       all.count_down();
                     });
    if (i == kCalls / 2) cluster().stop(stopped);
  }
  all.wait();
  EXPECT_EQ(acknowledged.size(), static_cast<std::size_t>(kCalls));
  for (const int i : acknowledged)
    ASSERT_EQ(get(client, "k" + std::to_string(i)), std::to_string(i));
}

TEST_F(ClientTest, IdempotencyKey_SameAgain_GetsTheFirstAnswer) {
  start(1);
  Client client = connect();
  WriteOptions once;
  once.idempotency_key = "once";
  const auto first = client.put("k", "v", once);
  const auto second = client.put("k", "v", once);
  ASSERT_TRUE(first && second);
  EXPECT_FALSE(first->replayed);
  EXPECT_TRUE(second->replayed);
  EXPECT_EQ(first->revision, second->revision);
  EXPECT_EQ(client.put("other", "v", once).error().code, Errc::kIdempotencyMismatch);
}

TEST_F(ClientTest, PlainCallInACallback_IsRefused) {
  start(1);
  Client client = connect();
  std::promise<Errc> said;
  client.async_put("k", "v", {},
                   [&](const Result<PutResult>&) { said.set_value(client.get("k").error().code); });
  EXPECT_EQ(said.get_future().get(), Errc::kBadRequest);
}

TEST_F(ClientTest, CallInACallback_IsServed) {
  start(1);
  Client client = connect();
  Promised<ReadResult> read;
  client.async_put("k", "v", {},
                   [&](const Result<PutResult>&) { client.async_get("k", {}, read.callback()); });
  const auto got = read.get();
  ASSERT_TRUE(got && got->item);
  EXPECT_EQ(got->item->value, "v");
}

TEST_F(ClientTest, TooManyUnderWay_IsRefusedAtOnce) {
  start(1);
  ClientOptions options;
  options.calls_max = 10;
  Client client = connect(endpoints(), options);
  std::atomic<int> refused = 0;
  std::latch all(2'000);
  for (int i = 0; i < 2'000; ++i)
    client.async_put("k", "v", {}, [&](const Result<PutResult>& r) {
      if (!r && r.error().code == Errc::kOverloaded && r.error().committed == Committed::kNo)
        ++refused;
      all.count_down();
    });
  all.wait();
  EXPECT_GT(refused, 0);
  EXPECT_EQ(client.stats().under_way, 0u);
  EXPECT_EQ(get(client, "k"), "v");
}

TEST_F(ClientTest, Stop_WithCallsUnderWay_EachEndsOnce) {
  start(3);
  Client client = connect();
  constexpr int kCalls = 3'000;
  std::atomic<int> ended = 0;
  for (int i = 0; i < kCalls; ++i)
    client.async_put("k" + std::to_string(i), "v", {}, [&](const Result<PutResult>& r) {
      if (!r) {
        EXPECT_TRUE(r.error().code == Errc::kShuttingDown ||
                    r.error().code == Errc::kOutcomeUnknown);
        EXPECT_EQ(r.error().committed == Committed::kUnknown,
                  r.error().code == Errc::kOutcomeUnknown);
      }
      ++ended;
    });
  client.stop();
  EXPECT_EQ(ended, kCalls);
  EXPECT_EQ(client.put("k", "v").error().code, Errc::kShuttingDown);
  client.stop();
}

TEST_F(ClientTest, Connect_NobodyThere_SaysWhoSaidWhat) {
  ClientOptions options;
  options.connect_timeout = milliseconds{200};
  const auto nobody = Client::connect({"127.0.0.1:9"}, options);
  ASSERT_FALSE(nobody);
  EXPECT_EQ(nobody.error().code, Errc::kTimeout);
  EXPECT_NE(nobody.error().detail.find("127.0.0.1:9: refused"), std::string::npos)
      << nobody.error().detail;
}

TEST_F(ClientTest, Connect_BadConfiguration_IsRefused) {
  EXPECT_EQ(Client::connect({}).error().code, Errc::kConfiguration);
  EXPECT_EQ(Client::connect({"nowhere"}).error().code, Errc::kConfiguration);
  EXPECT_EQ(Client::connect({"host:0"}).error().code, Errc::kConfiguration);
  ClientOptions options;
  options.connections_per_node = 0;
  const auto refused = Client::connect({"127.0.0.1:1"}, options);
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().detail.find("connections_per_node"), std::string::npos);
}

TEST_F(ClientTest, AllNodesDown_CallEndsInTime_WithCommittedNo) {
  start(1);
  Client client = connect();
  put(client, "k", "v");
  cluster().stop(1);
  WriteOptions soon;
  soon.timeout = milliseconds{300};
  // The first one may still have been under way on the old connection.
  (void)client.put("k", "2", soon);
  const auto refused = client.put("k", "3", soon);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::kNoLeader) << refused.error().message();
  EXPECT_EQ(refused.error().committed, Committed::kNo);
  ReadOptions read;
  read.timeout = milliseconds{300};
  EXPECT_TRUE(client.get("k", read).has_error());
}

TEST_F(ClientTest, NodeComesBack_ClientFindsItAgain) {
  start(1);
  Client client = connect();
  put(client, "k", "v");
  cluster().stop(1);
  Promised<ReadResult> read;
  ReadOptions patient;
  patient.timeout = seconds{20};
  client.async_get("k", patient, read.callback());
  ASSERT_TRUE(cluster().restart(1));
  const auto got = read.get();
  ASSERT_TRUE(got) << got.error().message();
  EXPECT_EQ(got->item->value, "v");
}

}  // namespace
}  // namespace cairn::kv
