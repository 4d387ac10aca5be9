// Gets, lists, counts and the past, while keys move between partitions and afterwards.
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kv/command/codec/list_cursor.h"
#include "kv/command/codec/moved.h"
#include "kv/node/replica/read/scans.h"
#include "tests/kv/resharding/resharding.h"

namespace cairn::kv::sim {
namespace {

using Contents = std::map<std::string, std::string>;

void keep_an_hour(Options& options) {
  options.history = std::chrono::hours{1};
}

/// Remembers what it has written.
class ReadingStory : public ReshardStory {
 public:
  using ReshardStory::ReshardStory;

  /// Writes every `step`th of the first keys, or removes it if `value` is empty.
  void fill(int keys, const std::string& value, int step = 1, const std::string& prefix = "d/k") {
    WriteBatch batch;
    for (int i = 0; i < keys; i += step) {
      const std::string key = prefix + std::to_string(i);
      value.empty() ? batch.remove(key) : batch.put(key, value);
      written[key] = value;
      if (value.empty()) written.erase(key);
    }
    ASSERT_TRUE(finish(world.write(1, batch)));
  }

  Revision moment() { return finish(world.scan(1, {.count_only = true})).value().revision; }

  Contents list(NodeId at, ScanOptions options) {
    Contents all;
    for (;;) {
      const auto page = finish(world.scan(at, options));
      if (!page) return {{"failed", page.error().message()}};
      for (const Item& item : page->items) EXPECT_TRUE(all.emplace(item.key, item.value).second);
      if (!page->next) return all;
      options.cursor = page->next.value();
    }
  }

  void await_clean_up(std::uint32_t partition) {
    const auto clean = [&] { return !ownership(1, partition)->stores_foreign_items(); };
    EXPECT_TRUE(world.run_until(clean, seconds{10}));
  }

  /// Begins reads of all kinds at this very moment. `open` counts those without an answer.
  void begin_reads(NodeId at, const ReadOptions& how) {
    const auto keys = written.size();
    expect_of(world.scan(at, {.read = how}),
              [keys](const ScanResult& page) { EXPECT_EQ(page.items.size(), keys); });
    expect_of(world.scan(at, {.prefix = "d/", .count_only = true, .read = how}),
              [keys](const ScanResult& page) { EXPECT_EQ(page.count, keys); });
    expect_of(world.request(at, UsageRequest{}),
              [keys](const Usage& usage) { EXPECT_EQ(usage.total.keys, keys); });
    const std::string key = key_that(true, "d/k");
    expect_of(world.get(at, key, how), [](const ReadResult& read) { EXPECT_TRUE(read.item); });
    expect_of(world.request(at, Txn{.then = {TxnOp::get(key), TxnOp::get(key_that(false, "d/k"))}}),
              [](const TxnResult& txn) {
                EXPECT_TRUE(txn.results.at(0).item && txn.results.at(1).item);
              });
    if (world.nodes() > 3) return;
    using View = std::shared_ptr<const PartitionsView>;
    const auto count_in_snapshot = [how](Node& node, const Callback<ScanResult>& done) {
      node.view(how, [done](const Result<View>& view) {
        view ? done((*view)->scan({})) : done(view.error());
      });
    };
    expect_of(world.call<ScanResult>(at, count_in_snapshot),
              [keys](const ScanResult& page) { EXPECT_EQ(page.items.size(), keys); });
  }

  Contents written;
  int open = 0;

 private:
  template <class T, class Check>
  void expect_of(const CallPtr<T>& call, Check check) {
    ++open;
    call->then = [this, check](Call<T>& ended) {
      --open;
      ASSERT_TRUE(ended.ok()) << ended.answer.value().error().message();
      check(*ended.answer.value());
    };
  }
};

TEST(ReshardedReadsTest, ReadsThroughoutSplitsAndMerges_SeeEachKeyOnce) {
  const std::vector<ReadOptions> levels{
      {},
      {Consistency::kEventual},
      {Consistency::kLease},
      {.consistency = Consistency::kBounded, .max_age = seconds{5}}};
  for (const std::uint64_t seed : seeds(2)) {
    const std::size_t nodes = seed % 2 == 0 ? 5 : 3;
    ReadingStory s(seed, 1, nodes);
    s.fill(16, "v");
    s.converge();
    std::size_t turn = 0;
    for (const std::uint32_t count : {3U, 1U}) {
      ASSERT_TRUE(s.request_partitions(count));
      ASSERT_NE(s.run_to(HandoverPhase::kReceiving, count == 1 ? 0 : 1), 0U);
      for (int i = 0; i < 100 && s.world.node(1).cluster().resharding; ++i, ++turn) {
        s.begin_reads(1 + turn % nodes, levels[turn % levels.size()]);
        s.world.run_for(milliseconds{2});
      }
      ASSERT_TRUE(s.resharded(count));
      ASSERT_TRUE(s.world.run_until([&s] { return s.open == 0; }, seconds{10}));
    }
  }
}

TEST(ReshardedReadsTest, NodeThatMissedTheChange_ListsItsOldStateOrTheNewOne) {
  ReadingStory s(3);
  s.fill(16, "v");
  ASSERT_TRUE(s.request_partitions(2));
  s.world.isolate(3);
  const auto split = [&s] { return s.world.node(1).cluster().partitions.size() == 2; };
  for (int i = 0; i < 200 && !split(); ++i) s.world.run_for(milliseconds{100});
  ASSERT_TRUE(split());
  EXPECT_EQ(s.list(3, {.read = {Consistency::kEventual}}), s.written);
  s.world.rejoin(3);
  for (int i = 0; i < 2000 && !s.ownership(3, 1); ++i) {
    const auto page = s.finish(s.world.scan(3, {.read = {Consistency::kEventual}}));
    ASSERT_TRUE(page ? page->items.size() == s.written.size() : is_moved(page));
    s.world.run_for(milliseconds{2});
  }
  ASSERT_TRUE(s.resharded(2));
  EXPECT_EQ(s.list(3, {.read = {Consistency::kEventual}}), s.written);
}

TEST(ReshardedReadsTest, EveryEarlierRevision_ReadsTheSameAfterKeysLeftAndReturned) {
  ReadingStory s(4, 1, 3, keep_an_hour);
  const std::string tag = '{' + s.key_that(true) + '}';
  std::map<Revision, Contents> past;
  int round = 0;
  s.fill(12, "first");
  const Revision first = s.moment();
  for (const std::uint32_t count : {2U, 3U, 1U, 2U}) {
    s.fill(12, "", ++round + 2);
    s.fill(12, std::to_string(round), round + 1);
    s.fill(1, std::to_string(round), 1, tag);
    past[s.moment()] = s.written;
    ASSERT_TRUE(s.reshard(count));
    const Revision accepted = s.ownership(s.leader_up(), 0)->handover.accepted;
    past[accepted - 1] = past[accepted] = s.written;
  }
  s.await_clean_up(0);
  EXPECT_LE(s.ask(2, HistoryRequest{}).value().oldest, first);
  for (const auto& [revision, then] : past) {
    const ReadOptions at{.revision = revision};
    EXPECT_EQ(s.list(2, {.limit = 5, .read = at}), then);
    EXPECT_EQ(s.list(3, {.prefix = tag, .read = at}), (Contents{{tag + '0', then.at(tag + '0')}}));
    for (int i = 0; i < 12; ++i) {
      const std::string key = "d/k" + std::to_string(i);
      EXPECT_EQ(s.get(1, key, at), then.contains(key) ? then.at(key) : "-") << key;
    }
  }
  s.converge();
}

TEST(ReshardedReadsTest, CleanUp_PushesNoHistoryOut) {
  ReadingStory s(5);
  ASSERT_TRUE(s.ask(1, HistoryRequest{.change = HistorySettings{seconds{20}, 2048}}));
  s.fill(40, std::string(500, 'x'));
  const Contents then = s.written;
  const Revision revision = s.moment();
  s.fill(1, "new");
  ASSERT_TRUE(s.reshard(2));
  s.await_clean_up(0);
  s.world.run_for(seconds{3});
  EXPECT_EQ(s.list(2, {.read = {.revision = revision}}), then);
  const auto expired = [&s] {
    return s.world.node(1).engine()->maintenance(1).history_due_ms == 0;
  };
  ASSERT_TRUE(s.world.run_until(expired, seconds{30}));
  EXPECT_EQ(s.ask(1, HistoryRequest{}).value().bytes, 0U);
  s.converge();
}

TEST(ReshardedReadsTest, CursorFromBeforeAChange_KeepsItsMoment_OrGoesOnWithoutIt) {
  ReadingStory s(6, 2, 5);
  const std::string tag = '{' + s.key_that(true) + '}';
  s.fill(12, "first");
  s.fill(4, "first", 1, tag);
  for (const std::uint32_t count : {3U, 1U}) {
    std::vector<std::pair<ScanOptions, Contents>> rests;
    for (const std::string& prefix : {std::string(), tag}) {
      ScanOptions rest{.prefix = prefix, .limit = 2};
      rest.cursor = s.finish(s.world.scan(1, rest)).value().next.value();
      rests.emplace_back(rest, s.list(1, rest));
    }
    ASSERT_TRUE(s.reshard(count));
    s.fill(12, std::to_string(count));
    s.fill(4, std::to_string(count), 1, tag);
    for (auto& [rest, then] : rests) {
      EXPECT_EQ(s.list(4, rest), then);
      ListCursor lost = decode_list_cursor(rest.cursor).value();
      ++lost.moment.list;
      rest.cursor = encode_list_cursor(lost.moment, lost.position);
      for (auto& [key, value] : then) value = s.written.at(key);
      EXPECT_EQ(s.list(5, rest), then);
    }
  }
}

TEST(ReshardedReadsTest, PageAmongManyLeftovers_IsStillFull) {
  ReadingStory s(7, 1, 1);
  const std::string moves = '{' + s.key_that(true) + '}', stays = '{' + s.key_that(false) + '}';
  s.fill(2, "v", 1, 'a' + stays);
  for (const char* name : {"b", "c", "d"}) s.fill(1, std::string(600'000, 'x'), 1, name + moves);
  s.fill(3, "v", 1, 'e' + stays);
  ASSERT_TRUE(s.request_partitions(2));
  ASSERT_NE(s.run_to(HandoverPhase::kDone, 0), 0U);
  const std::unique_ptr<EngineView> view = s.world.node(1).engine()->view();
  EXPECT_EQ(view->get(1, 'b' + moves + '0').error(), EngineError::kMoved);
  for (const bool reverse : {false, true}) {
    const EngineView::Range range{.limit = 4, .reverse = reverse};
    EXPECT_TRUE(view->scan(1, range).value().interrupted);
    const EngineView::Page page = scan_fully(*view, 1, range).value();
    EXPECT_EQ(page.items.size(), 4U);
    EXPECT_EQ(page.last_key, (reverse ? 'a' : 'e') + stays + '1');
  }
  EXPECT_EQ(scan_fully(*view, 1, {.count_only = true}).value().count, 5U);
}

TEST(ReshardedReadsTest, MergedToOne_ServesEtcdOnceTheOthersHaveLeft_WithoutTheirPast) {
  ReadingStory s(8, 2, 1,
                 [](Options& options) { options.history = options.watch_window = seconds{5}; });
  s.fill(12, "v");
  const Revision apart = s.moment();
  ASSERT_TRUE(s.reshard(1));
  const std::string key = s.key_that(true, "d/k");
  RangeRead read{.keys = {key}};
  EXPECT_NE(s.ask(1, read).error().detail.find("try again when"), std::string::npos);
  s.world.run_for(seconds{10});
  EXPECT_EQ(s.ask(1, read).value().count, 1U);
  read.query.revision = apart;
  EXPECT_EQ(s.ask(1, read).error().code, Errc::kCompacted);
  EXPECT_EQ(s.finish(s.world.get(1, key, {.revision = apart})).error().code, Errc::kCompacted);
  EXPECT_EQ(s.finish(s.world.scan(1, {.read = {.revision = apart}})).error().code,
            Errc::kCompacted);
  EXPECT_GT(s.ask(1, HistoryRequest{.serves_etcd = true}).value().oldest, apart);
}

}  // namespace
}  // namespace cairn::kv::sim
