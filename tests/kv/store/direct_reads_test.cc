// Reads that run on their caller's thread: which ones do, and that they keep every promise while
// other threads write, move the leader, revoke rights or stop the store.
#include <algorithm>
#include <atomic>
#include <deque>
#include <fstream>
#include <mutex>
#include <set>
#include <thread>
#include <vector>

#include "cairn/kv/test_cluster.h"
#include "tests/kv/store/threads.h"

namespace cairn::kv {
namespace {

double direct_reads(const Store& store) {
  return metric_of(store, "cairn_direct_reads_total");
}

/// Checks the history of a register to which one thread writes 1, 2, 3 and so on. Such a history is
/// linearizable exactly if no read returns a value whose write had not begun, and none returns less
/// than a write or read that had ended before it began.
class Register {
 public:
  explicit Register(std::string key) : key_(std::move(key)) {}

  /// A write with an unknown outcome is repeated, and its condition lets only one copy through.
  void write_next(Store& store) {
    const std::uint64_t next = ++begun_;
    for (int attempts = 0; attempts < 100; ++attempts) {
      const auto put = store.put(key_, std::to_string(next), {.require_revision = revision_});
      if (!put && put.error().code != Errc::kRevisionMismatch) continue;
      revision_ = put ? put->revision : put.error().revision;
      return raise_floor(next);
    }
    ADD_FAILURE() << "no write succeeds";
  }

  /// Returns false if the read failed, which puts no constraint on the history.
  bool read(Store& store, Consistency consistency) {
    const std::uint64_t floor = floor_;
    const auto item = store.get(key_, {.consistency = consistency});
    if (!item) return false;
    const std::uint64_t seen = *item ? std::stoull((*item)->value) : 0;
    EXPECT_GE(seen, floor) << "a stale read of " << key_ << " at node " << store.node_id();
    EXPECT_LE(seen, begun_.load());
    raise_floor(seen);
    return true;
  }

 private:
  void raise_floor(std::uint64_t value) {
    std::uint64_t floor = floor_;
    while (floor < value && !floor_.compare_exchange_weak(floor, value)) {
    }
  }

  const std::string key_;
  Revision revision_ = 0;
  std::atomic<std::uint64_t> begun_{0}, floor_{0};
};

/// Repeats a step on a thread of its own until it is destroyed.
std::jthread repeating(std::function<void()> step) {
  return std::jthread([step = std::move(step)](const std::stop_token& stop) {
    while (!stop.stop_requested() && !testing::Test::HasFailure()) {
      step();
      std::this_thread::yield();
    }
  });
}

std::vector<std::string> keys_of(Store& store, ScanOptions options) {
  std::vector<std::string> keys;
  const auto visited = store.for_each(std::move(options), [&keys](const Item& item) {
    keys.push_back(item.key);
    return true;
  });
  EXPECT_TRUE(visited && *visited == keys.size());
  return keys;
}

class DirectReadsTest : public StoreFixture {
 protected:
  std::vector<std::string> put_keys(int count) {
    std::vector<std::string> keys;
    std::vector<Promised<PutResult>> answers(static_cast<std::size_t>(count));
    for (Promised<PutResult>& answer : answers) {
      keys.push_back("key/" + std::to_string(1000 + keys.size()));
      store().async_put(keys.back(), "old", {}, answer.callback());
    }
    for (Promised<PutResult>& answer : answers) EXPECT_TRUE(answer.get());
    return keys;
  }
  /// Turns access control on, and returns the token of a user who may read "open/".
  AuthState make_reader() {
    using Action = AuthRequest::Action;
    EXPECT_TRUE(store().auth({.action = Action::kInit}));
    EXPECT_TRUE(store().auth(
        {.action = Action::kPutRole, .name = "r", .grants = {{.prefix = "open/", .read = true}}}));
    EXPECT_TRUE(store().auth({.action = Action::kPutUser, .name = "ann", .roles = {"r"}}));
    return store().auth({.action = Action::kCreateToken, .name = "ann"}).value();
  }
  bool is_direct(const std::function<void()>& read) {
    const double before = direct_reads(store());
    read();
    return direct_reads(store()) > before;
  }
};

TEST_F(DirectReadsTest, AnAbsentKey_NamesARevisionAtWhichItWasAbsent) {
  Store& one = open();
  std::set<Revision> absent_at;
  std::vector<std::pair<Revision, Revision>> lives;
  {
    const std::jthread reader = repeating([&] {
      if (const auto read = one.read("k"); read && !read->item) absent_at.insert(read->revision);
    });
    for (int i = 0; i < 1000; ++i) {
      const Revision put = one.put("k", "v").value().revision;
      lives.emplace_back(put, one.remove("k").value().revision);
    }
  }
  for (const auto& [put, removed] : lives)
    ASSERT_EQ(absent_at.lower_bound(put), absent_at.lower_bound(removed))
        << "it existed at " << put;
}

TEST_F(DirectReadsTest, NodeAlone_AnswersReadsWhileItsLoopIsHeld) {
  open();
  const Revision written = store().put("k", "v").value().revision;
  const BlockedCallback held(store());
  const ReadResult read = store().read("k").value();
  EXPECT_EQ(value(read.item), "v");
  EXPECT_GE(read.revision, written);
  EXPECT_EQ(read.served.path, ReadPath::kReadIndex);
  EXPECT_EQ(get("absent"), "-");
  const ReadOptions causal{.consistency = Consistency::kCausal, .min_revision = written};
  EXPECT_EQ(store().read("k", causal).value().served.path, ReadPath::kLocal);
  EXPECT_EQ(store().scan({}).value().items.size(), 1U);
  EXPECT_EQ(keys_of(store(), {}), std::vector<std::string>{"k"});
  EXPECT_EQ(value(store().snapshot().value().get("k")), "v");
}

TEST_F(DirectReadsTest, BadRequests_AreRefusedAsOnTheLoop) {
  open();
  EXPECT_EQ(store().get("").error().code, Errc::kKeyEmpty);
  EXPECT_EQ(store().get(std::string(5000, 'k')).error().code, Errc::kKeyTooLarge);
  EXPECT_EQ(store().get("k", {.timeout = milliseconds{-1}}).error().code, Errc::kTimeout);
  EXPECT_EQ(store().get("k", {.min_revision = Revision{1} << 52}).error().code, Errc::kBadRequest);
  const ReadOptions bounded{.consistency = Consistency::kEventual, .max_age = seconds{1}};
  EXPECT_EQ(store().get("k", bounded).error().code, Errc::kBadRequest);
  EXPECT_EQ(store().scan({.limit = 0}).error().code, Errc::kBadRequest);
  EXPECT_NE(store().read("k", {.explain = true}).value().timing, nullptr);
  EXPECT_EQ(direct_reads(store()), 0);
}

TEST_F(DirectReadsTest, KeyWithTtl_ShowsWhatIsLeftAndExpires) {
  open();
  ASSERT_TRUE(store().put("k", "v", {.ttl = seconds{1}}));
  if (const auto item = store().get("k").value()) {
    EXPECT_GT(item->ttl, milliseconds{0});
    EXPECT_LE(item->ttl, seconds{1});
  }
  EXPECT_TRUE(eventually(store(), [this] { return get("k") == "-"; }));
}

TEST_F(DirectReadsTest, NodeAlone_IsLinearizableThroughFlushesAndCompactions) {
  Options small = options();
  small.memory_bytes = 32u << 20;
  small.partitions = 2;
  open(small);
  Register a("a"), b("b");
  {
    std::vector<std::jthread> threads;
    for (Register* one : {&a, &b, &a, &b})
      threads.push_back(
          repeating([this, one] { EXPECT_TRUE(one->read(store(), Consistency::kLinearizable)); }));
    threads.push_back(repeating([&] { b.write_next(store()); }));
    for (int i = 1; i <= 150; ++i) {
      a.write_next(store());
      put("ballast/" + std::to_string(i), std::string(40'000, 'x'));
      if (i % 50 == 0) {
        EXPECT_TRUE(store().compact());
      }
    }
  }
  EXPECT_GT(direct_reads(store()), 0);
}

TEST_F(DirectReadsTest, NodeAlone_IsLinearizableThroughSplitsAndMerges) {
  open();
  const std::vector<std::string> keys = put_keys(100);
  std::deque<Register> registers;
  for (const char* key : {"a", "b", "c", "d", "e", "f"}) registers.emplace_back(key);
  {
    const auto read_all = [&] {
      for (Register& one : registers) EXPECT_TRUE(one.read(store(), Consistency::kLinearizable));
    };
    const std::jthread reader = repeating(read_all), other_reader = repeating(read_all);
    const std::jthread writer = repeating([&] {
      for (Register& one : registers) one.write_next(store());
    });
    const std::jthread walker =
        repeating([&] { EXPECT_EQ(keys_of(store(), {.prefix = "key/", .limit = 7}), keys); });
    for (const std::uint32_t count : {4U, 2U, 5U, 1U}) {
      ASSERT_TRUE(store().reshard({.count = count}));
      ASSERT_TRUE(eventually(store(), [&] {
        const ClusterView view = store().cluster();
        return !view.resharding && view.partitions.size() == count;
      }));
    }
  }
  EXPECT_TRUE(is_direct([this] { EXPECT_EQ(get("key/1000"), "old"); }));
}

TEST_F(DirectReadsTest, Walk_GoesOnAtItsMomentWhileTheDatabaseIsReopenedToCompress) {
  open();
  put_keys(100);
  put("large", std::string(500'000, 'x'));
  const std::jthread getter = repeating([this] { EXPECT_EQ(get("key/1000"), "old"); });
  const auto compacts = [this](const Item& item) {
    if (item.key != "key/1000") return item.value == "old";
    put("key/1050", "new");
    EXPECT_LT(store().compact().value().bytes_after, 100'000U);
    return true;
  };
  EXPECT_EQ(store().for_each({.prefix = "key/", .limit = 2}, compacts).value(), 100U);
  EXPECT_EQ(get("key/1050"), "new");
}

TEST_F(DirectReadsTest, Batch_IsNeverSeenInPart) {
  open();
  const auto write_all = [this](int number) {
    WriteBatch batch;
    for (int key = 100; key < 200; ++key) batch.put(std::to_string(key), std::to_string(number));
    EXPECT_TRUE(store().write(batch));
  };
  write_all(0);
  const std::jthread getter = repeating([this] {
    const int first = std::stoi(get("100"));
    EXPECT_GE(std::stoi(get("199")), first);
  });
  const std::jthread walker = repeating([this] {
    std::string first;
    const auto same = [&first](const Item& item) {
      if (first.empty()) first = item.value;
      return item.value == first;
    };
    EXPECT_EQ(store().for_each({.limit = 7}, same).value(), 100U);
  });
  for (int number = 1; number <= 100; ++number) write_all(number);
}

TEST_F(DirectReadsTest, ForEach_MergesPartitionsAtOneMoment) {
  Options parted = options();
  parted.partitions = 4;
  open(parted);
  std::vector<std::string> keys = put_keys(300);
  EXPECT_TRUE(is_direct([&] { EXPECT_EQ(keys_of(store(), {.limit = 3}), keys); }));
  EXPECT_EQ(keys_of(store(), {.start = "key/1010", .end = "key/1013"}),
            std::vector(keys.begin() + 10, keys.begin() + 13));
  EXPECT_TRUE(keys_of(store(), {.prefix = "none/"}).empty());
  std::reverse(keys.begin(), keys.end());
  EXPECT_EQ(keys_of(store(), {.limit = 5, .reverse = true}), keys);

  const auto writes_meanwhile = [this](const Item& item) {
    if (item.key == "key/1000") put("key/1299", "new");
    return item.value == "old" && item.key != "key/1299";
  };
  EXPECT_EQ(store().for_each({.limit = 2}, writes_meanwhile).value(), 300U);
}

TEST_F(DirectReadsTest, FirstPage_PinsItsMomentForTheNextOnes) {
  open();
  put_keys(3);
  ScanResult first;
  EXPECT_TRUE(is_direct([&] { first = store().scan({.limit = 2}).value(); }));
  put("key/1002", "new");
  const BlockedCallback held(store());
  const ScanResult second = store().scan({.limit = 2, .cursor = first.next.value_or("")}).value();
  EXPECT_EQ(second.revision, first.revision);
  EXPECT_EQ(second.served.path, ReadPath::kPinned);
  ASSERT_EQ(second.items.size(), 1U);
  EXPECT_EQ(second.items[0].value, "old");
}

TEST_F(DirectReadsTest, Stop_EndsIteratorsThatAreBetweenPages) {
  open();
  put_keys(50);
  Iterator idle = store().snapshot().value().iterator();
  const std::jthread reader = repeating([this] {
    const Result<Snapshot> snapshot = store().snapshot();
    if (!snapshot) return;
    for (Iterator it = snapshot->iterator(); it.valid(); it.next()) EXPECT_EQ(it.value(), "old");
  });
  put_keys(50);
  store().stop();
  while (idle.valid()) idle.next();
  EXPECT_EQ(idle.status().error().code, Errc::kShuttingDown);
}

TEST_F(DirectReadsTest, Stop_EndsReadersAndAWalkThatIsHalfDone) {
  open();
  put_keys(50);
  KeyValue handle = store();
  const std::jthread reader = repeating([&handle] {
    const auto item = handle.get("key/1000");
    EXPECT_TRUE(item ? item->has_value() : retryable(item.error().code)) << value(item);
  });
  const auto stops = [this](const Item& item) {
    if (item.key == "key/1003") close();
    return true;
  };
  EXPECT_EQ(handle.for_each({.limit = 2}, stops).error().code, Errc::kShuttingDown);
  EXPECT_EQ(handle.get("key/1000").error().code, Errc::kShuttingDown);
}

TEST_F(DirectReadsTest, Guest_HasOnlyItsRightsAndLosesThemAtOnce) {
  open();
  put("open/a", "1");
  put("open/b", "2");
  put("secret", "3");
  Store stranger = store().as({});
  EXPECT_TRUE(is_direct([&] { EXPECT_EQ(value(stranger.get("secret")), "3"); }));
  const AuthState made = make_reader();
  EXPECT_EQ(stranger.get("secret").error().code, Errc::kUnauthenticated);

  Store ann = store().as({.token = made.secret});
  const auto reads = [&] { EXPECT_EQ(value(ann.get("open/a")), "1"); };
  ASSERT_TRUE(eventually(store(), [&] { return is_direct(reads); }));
  EXPECT_EQ(ann.get("secret").error().code, Errc::kForbidden);
  EXPECT_EQ(stranger.get("open/a").error().code, Errc::kUnauthenticated);
  EXPECT_EQ(keys_of(ann, {}), (std::vector<std::string>{"open/a", "open/b"}));

  const AuthRequest revoke{.action = AuthRequest::Action::kRevokeToken,
                           .token_id = made.tokens.at(0).id};
  const auto revokes = [&](const Item&) { return store().auth(revoke).has_value(); };
  EXPECT_EQ(ann.for_each({.prefix = "open/", .limit = 1}, revokes).error().code,
            Errc::kUnauthenticated);
  EXPECT_EQ(ann.get("open/a").error().code, Errc::kUnauthenticated);
}

TEST_F(DirectReadsTest, Limits_HoldForGuestsAndLeaveTheProgramAlone) {
  Options limited = options();
  limited.limits.per_address.requests_per_second = 1;
  open(limited);
  Store guest = store().as({.address = "192.0.2.1"});
  int refused = 0;
  for (int i = 0; i < 50; ++i) refused += guest.get("k").has_error() ? 1 : 0;
  EXPECT_GT(refused, 0);
  EXPECT_EQ(direct_reads(store()), 0);
  EXPECT_TRUE(is_direct([this] { EXPECT_EQ(get("k"), "-"); }));
}

TEST_F(DirectReadsTest, AuditLog_GetsEveryRead) {
  Options audited = options();
  audited.audit.log = directory("audit.log");
  open(audited);
  for (int i = 0; i < 3; ++i) EXPECT_EQ(get("watched-key"), "-");
  close();
  std::ifstream log(audited.audit.log);
  int lines = 0;
  for (std::string line; std::getline(log, line);)
    lines += line.find("watched-key") != std::string::npos ? 1 : 0;
  EXPECT_EQ(lines, 3);
}

TEST(DirectReadsInCluster, LeaseReads_AreLinearizableWhileTheLeaderMoves) {
  auto cluster = TestCluster::start(3, [](Options& o) { o.lease_drift_ppm = 50'000; }).value();
  Register shared("k");
  std::vector<std::jthread> readers;
  for (std::uint64_t id = 1; id <= 3; ++id)
    for (const Consistency level : {Consistency::kLease, Consistency::kLinearizable})
      readers.push_back(repeating([&, id, level] { shared.read(cluster.node(id), level); }));
  for (std::uint64_t turn = 0; turn < 6; ++turn) {
    Store& leader = cluster.node(1 + turn % 3);
    (void)leader.move_leader(0, leader.node_id());
    for (std::uint64_t i = 0; i < 20; ++i) shared.write_next(cluster.node(1 + i % 3));
  }
  const auto all_direct = [&cluster] {
    return direct_reads(cluster.node(1)) + direct_reads(cluster.node(2)) +
           direct_reads(cluster.node(3));
  };
  EXPECT_TRUE(eventually(cluster.node(1), [&] { return all_direct() > 0; }));
}

TEST(DirectReadsInCluster, WithoutAQuorum_OnlyWeakReadsAreAnswered) {
  auto cluster = TestCluster::start(3, [](Options& o) { o.lease_drift_ppm = 50'000; }).value();
  Store& node = cluster.node(1);
  (void)node.move_leader(0, 1);
  const Revision written = node.put("k", "v").value().revision;
  ASSERT_TRUE(node.get("k"));
  cluster.stop(2);
  cluster.stop(3);
  const milliseconds timeout{100};
  const ReadOptions lease{.consistency = Consistency::kLease, .timeout = timeout};
  EXPECT_TRUE(eventually(node, [&] { return node.get("k", lease).has_error(); }));
  EXPECT_TRUE(node.get("k", {.timeout = timeout}).has_error());
  EXPECT_TRUE(
      node.get("k", {.consistency = Consistency::kBounded, .timeout = timeout, .max_age = timeout})
          .has_error());
  EXPECT_TRUE(node.get("k", {.consistency = Consistency::kCausal,
                             .min_revision = written + 99'999,
                             .timeout = timeout})
                  .has_error());

  const BlockedCallback held(node);
  const ReadResult read =
      node.read("k", {.consistency = Consistency::kCausal, .min_revision = written}).value();
  EXPECT_EQ(read.item.value_or(Item()).value, "v");
  EXPECT_GE(read.served.age.value_or(milliseconds{0}), timeout);
}

/// Reads weakly at a node until it shows `letter`. No key may be missing, or older than `floor`.
void read_until(Store& node, char floor, char letter) {
  const ReadOptions eventual{.consistency = Consistency::kEventual};
  char seen = 0;
  const auto note = [&](const Item& item) {
    seen = item.value.front();
    return seen >= floor && item.value == std::string(item.value.size(), seen);
  };
  const auto deadline = node.now() + seconds{60};
  while (seen != letter && !testing::Test::HasFailure()) {
    ASSERT_LT(node.now(), deadline);
    const auto item = node.get("149", eventual);
    EXPECT_TRUE(!item || (item->has_value() && note(**item)));
    const auto visited = node.for_each({.limit = 7, .read = eventual}, note);
    EXPECT_TRUE(!visited || *visited == 50);
    std::this_thread::yield();
  }
}

TEST(DirectReadsInCluster, NodeThatInstallsASnapshot_NeverShowsAPartOfAState) {
  auto cluster = TestCluster::start(3, [](Options& o) { o.log_bytes_kept = 1u << 20; }).value();
  Store& staying = cluster.node(1);
  const auto write_all = [&staying](char letter) {
    WriteBatch batch;
    for (int key = 100; key < 150; ++key)
      batch.put(std::to_string(key), std::string(20'000, letter));
    EXPECT_TRUE(eventually(staying, [&] { return staying.write(batch).has_value(); }));
  };
  write_all('a');
  ASSERT_TRUE(cluster.node(3).get("100"));
  // The node needs a snapshot only if the leader has cut its log meanwhile, so each absence is
  // longer than the last.
  for (char letter = 'b'; letter <= 'z' && !HasFailure(); ++letter) {
    cluster.stop(3);
    for (int i = 0; i < 6 * (letter - 'a'); ++i) write_all(letter);
    ASSERT_TRUE(cluster.restart(3));
    Store& behind = cluster.node(3);
    read_until(behind, static_cast<char>(letter - 1), letter);
    ASSERT_TRUE(behind.get("100"));
    // Readers see the new state before it is durable, and only then is the snapshot counted.
    const auto is_counted = [&] {
      return metric_of(behind, "cairn_snapshots_installed_total") > 0;
    };
    const auto given_up_at = behind.now() + seconds{letter - 'a'};
    EXPECT_TRUE(eventually(behind, [&] { return is_counted() || behind.now() > given_up_at; }));
    if (is_counted() && direct_reads(behind) > 0) return;
  }
  ADD_FAILURE() << "no snapshot was installed beside direct reads";
}

TEST(DirectReadsInCluster, RemovedNode_NeverCallsAKeyAbsent) {
  auto cluster = TestCluster::start(4, [](Options& o) { o.replicas = 4; }).value();
  ASSERT_TRUE(cluster.node(1).put("k", "v"));
  Store& leaving = cluster.node(4);
  ASSERT_TRUE(leaving.get("k"));
  const std::jthread reader = repeating([&leaving] {
    const auto item = leaving.get("k", {.consistency = Consistency::kEventual});
    EXPECT_TRUE(!item || item->has_value());
  });
  Store& staying = cluster.node(1);
  ASSERT_TRUE(
      eventually(staying, [&] { return staying.change_members({.remove = {4}}).has_value(); }));
  EXPECT_TRUE(eventually(staying, [&] { return !staying.cluster().change_under_way; }));
}

}  // namespace
}  // namespace cairn::kv
