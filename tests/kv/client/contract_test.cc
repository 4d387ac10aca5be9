// What Store and Client promise alike: one story, told to both.
#include <atomic>
#include <string>
#include <thread>
#include <type_traits>
#include <vector>

#include "tests/kv/client/client_fixture.h"

namespace cairn::kv {
namespace {

class ContractTest : public ClientFixture {
 protected:
  /// Each door has keys of its own.
  template <class StoryOf>
  void told_to_both(StoryOf story) {
    start(1);
    Client client = connect();
    {
      SCOPED_TRACE("Store");
      story(cluster().node(1), std::string("store/"));
    }
    SCOPED_TRACE("Client");
    story(client, std::string("client/"));
  }
};

/// One more than there was; again while others are faster.
template <class Door>
void count(Door& door, const std::string& key) {
  for (;;) {
    const std::optional<Item> item = door.get(key).value();
    const int next = item ? std::stoi(item->value) + 1 : 1;
    const auto put =
        door.put(key, std::to_string(next), {.require_revision = item ? item->mod_revision : 0});
    if (put) return;
    ASSERT_EQ(put.error().code, Errc::kRevisionMismatch) << put.error().message();
  }
}

TEST_F(ContractTest, Counters_BegunByManyAtOnce_LoseNothing) {
  told_to_both([](auto& door, const std::string& mine) {
    constexpr int kThreads = 4;
    constexpr int kCounters = 50;
    std::vector<std::thread> threads;
    for (int t = 0; t < kThreads; ++t) {
      threads.emplace_back([&] {
        for (int i = 0; i < kCounters; ++i) count(door, mine + std::to_string(i));
      });
    }
    for (std::thread& thread : threads) thread.join();
    for (int i = 0; i < kCounters; ++i)
      EXPECT_EQ(door.get(mine + std::to_string(i)).value()->value, std::to_string(kThreads));
  });
}

TEST_F(ContractTest, RequireRevision_OfEachWrite_AsksForTheKeyAsItWas) {
  told_to_both([](auto& door, const std::string& mine) {
    const std::string key = mine + "k";
    const Revision made = door.put(key, "1", {.require_revision = 0}).value().revision;
    const auto mismatch = [&](const auto& result) {
      ASSERT_TRUE(result.has_error());
      EXPECT_EQ(result.error().code, Errc::kRevisionMismatch);
      EXPECT_EQ(result.error().revision, made);
    };
    mismatch(door.put(key, "2", {.require_revision = 0}));
    mismatch(door.put(key, "2", {.require_revision = made + 1}));
    mismatch(door.remove(key, {.require_revision = 0}));
    mismatch(door.write(WriteBatch().put(key, "2"), {.require_revision = 0}));
    // These conditions exclude each other.
    mismatch(door.put(key, "2", {.if_revision = made, .require_revision = 0}));
    mismatch(door.put(key, "2", {.if_revision = made, .require_revision = made + 1}));
    mismatch(door.put(key, "2", {.if_absent = true, .require_revision = made}));
    EXPECT_EQ(door.get(key).value()->value, "1");

    mismatch(door.put(key, "2", {.if_revision = 0}));
    const Revision now = door.get(key).value()->mod_revision;
    EXPECT_TRUE(door.remove(key, {.if_revision = now, .require_revision = now}).value().deleted);
    EXPECT_FALSE(door.remove(key, {.require_revision = 0}).value().deleted);
    EXPECT_TRUE(door.write(WriteBatch().put(key, "3"), {.require_revision = 0}));
  });
}

TEST_F(ContractTest, Timeout_OfADeadlineThatHasPassed_IsOverAtOnce) {
  told_to_both([](auto& door, const std::string& mine) {
    using Clock = std::chrono::steady_clock;
    const std::string key = mine + "k";
    door.put(key, "1").value();
    // Two readings of the clock may be equal, and a timeout of 0 means the default.
    const auto deadline = Clock::now() - Clock::duration{1};
    const Timeout passed[] = {deadline - Clock::now(), milliseconds{-1}, std::chrono::hours::min()};
    for (const Timeout& none : passed) {
      const auto over = [](const auto& result) {
        ASSERT_TRUE(result.has_error());
        EXPECT_EQ(result.error().code, Errc::kTimeout) << result.error().message();
        EXPECT_EQ(result.error().committed, Committed::kNo);
      };
      over(door.put(key, "2", {.timeout = none}));
      over(door.remove(key, {.timeout = none}));
      over(door.write(WriteBatch().remove(key), {.timeout = none}));
      over(door.get(key, {.timeout = none}));
      over(door.get(key, {.consistency = Consistency::kEventual, .timeout = none}));
      over(door.scan({.read = {.timeout = none}}));
      if constexpr (std::is_same_v<decltype(door), Store&>) {
        over(door.remove_prefix(mine, {.timeout = none}));
        over(door.snapshot({.timeout = none}));
        over(door.change_members({.add = {{2, "127.0.0.1:9"}}, .timeout = none}));
        over(door.promote(2, none));
        over(door.move_leader(0, 1, none));
        over(door.compare_states({.node = 1, .timeout = none}));
      }
    }
    EXPECT_EQ(door.get(key, {.timeout = std::chrono::hours::max()}).value()->value, "1");
    EXPECT_EQ(door.get(key, {.timeout = {}}).value()->value, "1") << "not given: the usual time";
    EXPECT_EQ(door.get(key, {.timeout = milliseconds{0}}).error().code, Errc::kTimeout);
    EXPECT_EQ(door.get(key, {.timeout = std::chrono::duration<double>(2.5)}).value()->value, "1");
  });
}

/// Four threads wait in calls of each kind for a quorum that is not there, until `stop`.
template <class Door>
void stopped_while_others_wait(Door& door) {
  std::atomic<int> begun{0};
  const auto clear = [](const auto& result) {
    ASSERT_TRUE(result.has_error());
    const Error& e = result.error();
    const bool unserved = e.code == Errc::kShuttingDown || e.code == Errc::kNoLeader;
    EXPECT_TRUE(unserved || e.code == Errc::kOutcomeUnknown) << e.message();
  };
  const Timeout long_enough = std::chrono::minutes{10};
  std::vector<std::thread> waiting;
  waiting.emplace_back([&] { ++begun, clear(door.put("k", "v", {.timeout = long_enough})); });
  waiting.emplace_back([&] { ++begun, clear(door.remove("k", {.timeout = long_enough})); });
  waiting.emplace_back([&] { ++begun, clear(door.get("k", {.timeout = long_enough})); });
  waiting.emplace_back([&] { ++begun, clear(door.scan({.read = {.timeout = long_enough}})); });
  while (begun < 4) std::this_thread::yield();
  const auto before = std::chrono::steady_clock::now();
  door.stop();
  for (std::thread& thread : waiting) thread.join();
  EXPECT_LT(std::chrono::steady_clock::now() - before, seconds{20});
  clear(door.put("k", "v"));
  clear(door.get("k"));
}

TEST_F(ContractTest, Stop_WhileOthersWaitInCalls_EndsThem) {
  start(3);
  Client client = connect();
  put(client, "k", "v");
  const std::uint64_t left = a_follower();
  for (std::uint64_t id = 1; id <= 3; ++id)
    if (id != left) cluster().stop(id);
  {
    SCOPED_TRACE("Client");
    stopped_while_others_wait(client);
  }
  SCOPED_TRACE("Store");
  stopped_while_others_wait(cluster().node(left));
}

}  // namespace
}  // namespace cairn::kv
