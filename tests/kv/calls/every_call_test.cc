// Every kind of request and every asynchronous call ends exactly once and in time, and leaves
// nothing behind, whatever trouble it meets.
#include "tests/kv/calls/every_call.h"

#include <fstream>
#include <iterator>

#include "cairn/kv/client.h"
#include "cairn/kv/test_cluster.h"
#include "tests/kv/calls/counting_driver.h"
#include "tests/kv/key_value/support.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

using Names = std::set<std::string>;

/// These have no deadline. They end ten seconds after their work has ceased to advance.
const Names kJobs{"compact", "ask compact", "ask backup piece"};

struct Setting {
  std::uint32_t partitions;
  bool asks_leader;
};

class EveryCallTest : public testing::TestWithParam<Setting> {
 protected:
  void SetUp() override {
    ASSERT_TRUE(story.up() && story.at_level());
    const NodeId leader = story.leader_up();
    asked = GetParam().asks_leader ? leader : story.other_than(leader);
    driver = std::make_shared<CountingDriver>(world, asked);
    calls.emplace(KeyValue(driver), story.other_than(leader));
    driver->may_wait = false;
  }
  void TearDown() override {
    if (driver) driver->stop();
  }

  void expect_ends_within(Time span, const Names& except = {}) {
    world.run_for(span);
    for (const auto& [name, call] : calls->records)
      EXPECT_TRUE(call.ends == 1 || except.contains(name)) << name << " has ends: " << call.ends;
  }
  void expect_ends_by_deadline(const Names& except = {}) {
    expect_ends_within(EveryCall::kWait + EveryCall::kTimeout + milliseconds{250}, except);
  }
  void cancel_and_expect_ends() {
    calls->cancel();
    expect_ends_within(milliseconds{250}, kUncancellable);
  }

  /// The trouble must be over. A timer of a lock or lease lasts for its ttl at most.
  void expect_nothing_left() {
    calls->let_go();
    expect_ends_within(EveryCall::kTtl + seconds{10});
    EXPECT_EQ(driver->pending(), 0u);
    for (const auto& [name, call] : calls->records) {
      EXPECT_EQ(call.late_callbacks, 0) << name;
      if (!call.error || call.error->committed != Committed::kNo) continue;
      EXPECT_EQ(story.get(asked, name), name.starts_with("remove") ? "v" : "-")
          << name << " has ended with " << *call.error;
    }
    for (const NodeId node : world.running())
      for (const Sample& sample : world.node(node).metrics())
        EXPECT_TRUE(!sample.name.ends_with("_waiting") || sample.value == 0) << sample.name;
  }

  static WorldOptions options() {
    return Story::options(seeds(1).front(), 3, [](Options& o) {
      o.partitions = GetParam().partitions;
      o.segment_bytes = 64u << 10;
    });
  }

  Story story{options()};
  World& world = story.world;
  NodeId asked = 0;
  std::shared_ptr<CountingDriver> driver;
  std::optional<EveryCall> calls;
};

/// Returns the names of the functions `async_NAME(` in a public header.
Names async_calls_in(const std::string& header) {
  std::ifstream file(CAIRN_PUBLIC_HEADERS "/" + header);
  Names names;
  for (std::string word; file >> word;)
    if (const std::size_t end = word.find('('); word.starts_with("async_") && end != word.npos)
      names.insert(word.substr(6, end - 6));
  EXPECT_FALSE(names.empty()) << header;
  return names;
}

TEST_P(EveryCallTest, IsListed_AndSucceedsWithoutTrouble) {
  calls->begin();
  EXPECT_EQ(calls->request_kinds.size(), std::variant_size_v<Request>)
      << "add the new kind of request to every_call.h";
  // Only a Store has wait_ready, so the tests of real stores make that call.
  for (const char* header : {"async.h", "key_value.h", "follower.h", "lock.h", "held_lease.h"})
    for (const std::string& name : async_calls_in(header))
      EXPECT_TRUE(calls->records.contains(name) || name == "ask" || name == "wait_ready")
          << "add async_" << name << " to every_call.h";

  expect_ends_by_deadline();
  // A node does only so many of these at a time, and the change of leader ends a comparison.
  Names refused{"backup", "move_leader", "compare_states", "ask comparison"};
  refused.insert({"compact", "ask compact"});  // Its steps need a real background thread.
  if (GetParam().partitions > 1) refused.insert({"ask range", "ask range txn"});
  for (const auto& [name, call] : calls->records)
    EXPECT_TRUE(!call.error || refused.contains(name)) << name << ": " << *call.error;
  expect_nothing_left();
}

TEST_P(EveryCallTest, EndsWithoutAMajority) {
  world.isolate(asked);
  calls->begin();
  expect_ends_by_deadline(kJobs);
  expect_ends_within(seconds{5});
  world.rejoin(asked);
  expect_nothing_left();
}

TEST_P(EveryCallTest, EndsOnAHungDisk) {
  world.hang_disk(asked, seconds{20}, World::Io::kAll);
  calls->begin();
  expect_ends_by_deadline(kJobs);
  expect_ends_within(seconds{5});
  EXPECT_EQ(calls->records["compact"].error.value_or(Error()), Errc::kTimeout);
  expect_nothing_left();
}

TEST_P(EveryCallTest, EndsOnSlowDisks_WhereWritesWithEnoughTimeSucceed) {
  // For half a minute, each write of a log is done 1.3 s after it was begun.
  for (Time from{0}; from < seconds{30}; from += milliseconds{50})
    for (const NodeId node : world.running())
      world.at(world.now() + from, [this, node] { world.hang_disk(node, milliseconds{1300}); });
  world.run_for(milliseconds{1});
  for (const NodeId node : world.running()) {
    const WriteOptions patient{.timeout = seconds{15}};
    EXPECT_EQ(outcome_of(story.finish(world.put(node, "k", "v", patient))), "ok") << node;
  }
  calls->begin();
  Names unbounded = kJobs;
  unbounded.insert("remove_all");  // Its timeout is that of each step, and its steps succeed here.
  expect_ends_by_deadline(unbounded);
  expect_nothing_left();
}

TEST_P(EveryCallTest, EndsOnFullDisks) {
  for (const NodeId node : world.running()) {
    world.allow_failure(node);
    world.disk(node).set_capacity(world.disk(node).used_bytes());
  }
  for (int i = 0; i < 10; ++i) (void)world.put(asked, "fills the log", std::string(30'000, 'v'));
  calls->begin();
  expect_ends_by_deadline();
  EXPECT_TRUE(calls->records["update"].error);
  for (NodeId node = 1; node <= 3; ++node) world.disk(node).set_capacity(0);
  ASSERT_TRUE(story.up());
  expect_nothing_left();
}

TEST_P(EveryCallTest, EndsAtAStop) {
  world.isolate(asked);
  calls->begin();
  world.run_for(milliseconds{10});
  driver->stop();
  EXPECT_TRUE(world.stop(asked));
  expect_ends_within(milliseconds{1});
  world.rejoin(asked);
  ASSERT_TRUE(story.up());
  expect_nothing_left();
}

TEST_P(EveryCallTest, EndsAtACancellation_AndGivesLateGrantsBack) {
  calls->begin();
  cancel_and_expect_ends();
  world.run_for(seconds{2});
  EXPECT_EQ(story.ask(asked, LeaseListRequest()).value().leases.size(), 1u);
  EXPECT_EQ(story.ask(asked, LockListRequest()).value().locks.size(), 0u);
  expect_nothing_left();
}

TEST_P(EveryCallTest, EndsAtACancellation_WithoutAMajority) {
  world.isolate(asked);
  calls->begin();
  world.run_for(milliseconds{100});
  cancel_and_expect_ends();
  EXPECT_EQ(calls->records["lock"].error.value_or(Error()), Errc::kCancelled);
  world.rejoin(asked);
  expect_nothing_left();
}

INSTANTIATE_TEST_SUITE_P(, EveryCallTest,
                         testing::Values(Setting{1, true}, Setting{1, false}, Setting{3, true}),
                         [](const auto& one) {
                           return (one.param.asks_leader ? "LeaderOf" : "FollowerOf") +
                                  std::to_string(one.param.partitions);
                         });

/// Stops `owner` while one set of calls is under way, or before they begin.
template <class Owner>
void expect_final_errors(Owner& owner, bool stops_first) {
  ASSERT_TRUE(takes_transactions(owner));
  EveryCall calls(owner, 1);
  if (stops_first) owner.stop();
  calls.begin();
  owner.stop();
  for (const auto& [name, call] : calls.records) {
    EXPECT_EQ(call.ends, 1) << name;
    if (!stops_first && call.error.value_or(Error()) != Errc::kShuttingDown) continue;
    EXPECT_TRUE(call.error && !call.error->retryable()) << name;
  }
}

TestCluster node_in_memory() {
  return TestCluster::start(1, [](Options& o) { o.storage = Storage::kMemory; }).value();
}

TEST(EveryCallOfAStoppedOwner, Ends_AndIsNotRetryable) {
  for (const bool stops_first : {false, true}) {
    TestCluster cluster = node_in_memory();
    Client client = Client::connect(cluster.client_endpoints()).value();
    expect_final_errors(client, stops_first);

    Store store = Store::open({.storage = Storage::kMemory}).value();
    const Snapshot snapshot = store.snapshot().value();
    expect_final_errors(store, stops_first);
    EXPECT_FALSE(store.put("k", "v").error().retryable());
    EXPECT_FALSE(store.wait_ready(seconds{1}).error().retryable());
    EXPECT_FALSE(store.snapshot().error().retryable());
    EXPECT_FALSE(snapshot.get("k").error().retryable());
  }
}

}  // namespace
}  // namespace cairn::kv::sim
