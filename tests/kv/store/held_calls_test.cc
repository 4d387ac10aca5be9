// Keep-alives that wait for the loop without waking it, and batches of events that a caller takes
// from a store while its request waits on.
#include "kv/store/host/held_calls.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <exception>
#include <future>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "tests/kv/store/support.h"

namespace cairn::kv {
namespace {

class HeldCallsTest : public testing::Test {
 protected:
  HeldCallsTest() { loop_.start(); }
  ~HeldCallsTest() override { loop_.stop(); }

  /// Runs `task` behind all that has been posted to the loop, and waits for it.
  void on_loop(const wal::Task& task = [] {}) {
    std::promise<void> ran;
    loop_.post([&] {
      task();
      ran.set_value();
    });
    ran.get_future().wait();
  }

  net::AsioLoop loop_{"test", [](const std::exception_ptr&) { ADD_FAILURE(); }};
  HeldCalls calls_{loop_};
};

TEST_F(HeldCallsTest, HeldCalls_RunBeforeTheTimerThatGathersThem_AndLaterOnesAtOnce) {
  std::vector<int> order;
  std::promise<void> rang;
  on_loop([&] {
    calls_.hold_for(milliseconds{5});
    loop_.call_after(milliseconds{5}, [&] {
      order.push_back(3);
      rang.set_value();
    });
    for (const int n : {1, 2}) calls_.post([&order, n] { order.push_back(n); });
  });
  rang.get_future().wait();
  calls_.post([&order] { order.push_back(4); });
  on_loop();
  EXPECT_EQ(order, (std::vector{1, 2, 3, 4}));
}

TEST_F(HeldCallsTest, OnlySoManyAreHeld_AndAStopDropsThem) {
  const auto ran = std::make_shared<std::size_t>(0);
  on_loop([&] { calls_.hold_for(std::chrono::hours{1}); });
  for (std::size_t n = 0; n < HeldCalls::kHeldMax + 3; ++n) calls_.post([ran] { ++*ran; });
  on_loop();
  EXPECT_EQ(*ran, 3u);
  loop_.stop();
  calls_.post([ran] { ++*ran; });
  EXPECT_EQ(ran.use_count(), 1);
}

using CoordinatingStore = StoreFixture;

TEST_F(CoordinatingStore, KeepAlivesOfAnotherThread_AreEachAnsweredOnce_EvenByAClose) {
  constexpr int kCalls = 300;
  const LeaseId lease = open().grant_lease(seconds{60}).value().id;
  std::atomic<int> renewed = 0, answered = 0;
  const auto renew_many = [&] {
    for (int n = 0; n < kCalls; ++n) {
      store().async_keep_alive(lease, [&](const Result<Lease>& kept) {
        renewed += kept && kept->id == lease ? 1 : 0;
        ++answered;
      });
    }
  };
  for (int round = 1; round <= 3; ++round) {
    renew_many();
    ASSERT_TRUE(store().keep_alive(lease));
    EXPECT_EQ(renewed, round * kCalls);
  }
  renew_many();
  close();
  EXPECT_EQ(answered, 4 * kCalls);
}

TEST_F(CoordinatingStore, ABatchWhoseTakerThrows_IsTheAnswer) {
  const Revision before = open().put("k", "0").value().revision;
  Promised<EventBatch> answer;
  std::vector<std::string> taken;
  EventsRequest request{.watch = {.key = "k", .after = before}, .wait = seconds{60}};
  request.take = [&taken](const EventBatch& batch) {
    if (taken.size() == 2) throw std::runtime_error("it is full");
    taken.push_back(batch.events.at(0).item.value);
    return true;
  };
  store().async_ask(request, answer.callback());
  for (const char* value : {"1", "2", "3"}) put("k", value);
  EXPECT_EQ(answer.get().value().events.at(0).item.value, "3");
  EXPECT_EQ(taken, (std::vector<std::string>{"1", "2"}));
}

}  // namespace
}  // namespace cairn::kv
