#include "net/loop/asio_loop.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <memory>
#include <stdexcept>
#include <thread>

#include "tests/net/on_loop.h"

namespace cairn::net::test {
namespace {

using std::chrono::milliseconds;

class Loop : public ::testing::Test {
 protected:
  Told told;
  AsioLoop loop{"test-loop", broken_to(told)};
};

TEST_F(Loop, Tasks_OfManyThreads_RunOnceEachInTheOrderPosted) {
  constexpr int kThreads = 4;
  constexpr int kTasks = 5000;
  std::vector<std::vector<int>> ran(kThreads);
  loop.start();
  std::vector<std::thread> threads;
  for (int t = 0; t < kThreads; ++t) {
    threads.emplace_back([this, &ran, t] {
      for (int i = 0; i < kTasks; ++i) loop.post([&ran, t, i] { ran[t].push_back(i); });
    });
  }
  for (std::thread& thread : threads) thread.join();
  loop.stop();  // runs what was posted before
  for (const std::vector<int>& each : ran) {
    ASSERT_EQ(each.size(), static_cast<std::size_t>(kTasks));
    EXPECT_TRUE(std::is_sorted(each.begin(), each.end()));
  }
}

TEST_F(Loop, Task_PostedByATask_RunsAfterItAndNotInside) {
  loop.post([&] {
    loop.post([&] { told.add("inner"); });
    told.add("outer");
  });
  loop.start();
  ASSERT_TRUE(told.wait("inner"));
  EXPECT_EQ(told.lines(), (std::vector<std::string>{"outer", "inner"}));
}

// The order must not depend on how long the task takes between two of its lines.
TEST_F(Loop, Timers_FireInOrderOfTheirTimes) {
  loop.post([&] {
    loop.call_after(std::chrono::hours(1), [&] { told.add("late"); });
    loop.call_after(milliseconds(0), [&] { told.add("at once"); });
    loop.call_after(milliseconds(-5), [&] { told.add("in the past"); });
    loop.call_after(milliseconds(5), [&] { told.add("early"); });
    loop.call_after(milliseconds(5), [&] { told.add("early, asked for later"); });
    told.add("task");
  });
  loop.start();
  ASSERT_TRUE(told.wait("early, asked for later"));
  EXPECT_EQ(told.lines(), (std::vector<std::string>{"task", "at once", "in the past", "early",
                                                    "early, asked for later"}));
}

TEST_F(Loop, Timer_WaitsAtLeastItsDelay) {
  loop.start();
  const auto begun = loop.monotonic();
  std::promise<std::chrono::microseconds> fired;
  loop.post([&] { loop.call_after(milliseconds(30), [&] { fired.set_value(loop.monotonic()); }); });
  EXPECT_GE(fired.get_future().get() - begun, milliseconds(30));
}

TEST_F(Loop, Timer_ThatAsksForAnother_DoesNotStarveTasks) {
  std::atomic<bool> enough{false};
  std::function<void()> again = [&] {
    if (!enough) loop.call_after(milliseconds(0), [&] { again(); });
  };
  loop.post([&] { again(); });
  loop.start();
  for (int i = 0; i < 100; ++i) on_loop(loop, [] { return 0; });
  enough = true;
  loop.stop();
}

TEST_F(Loop, Exceptions_OfTasksTimersAndHandlers_AreReportedAndTheLoopGoesOn) {
  loop.start();
  loop.post([] { throw std::logic_error("task"); });
  loop.post([&] { told.add("next task"); });
  ASSERT_TRUE(told.wait("next task"));
  loop.post([&] { loop.call_after(milliseconds(0), [] { throw std::logic_error("timer"); }); });
  ASSERT_TRUE(told.wait("broken: timer"));
  boost::asio::post(loop.context(), [] { throw std::logic_error("handler"); });
  ASSERT_TRUE(told.wait("broken: handler"));
  EXPECT_EQ(on_loop(loop, [] { return 7; }), 7);
  EXPECT_EQ(told.count("broken: task"), 1u);
}

TEST_F(Loop, Stop_DropsTimersAndLaterTasks_AndReleasesWhatTheyHold) {
  const auto held = std::make_shared<int>(1);
  loop.start();
  on_loop(loop, [&] {
    loop.call_after(std::chrono::hours(1), [held] {});
    return 0;
  });
  loop.stop();
  loop.post([held] {});
  loop.stop();
  EXPECT_EQ(held.use_count(), 1);
}

TEST_F(Loop, NeverStarted_IsDestroyedQuietly) {
  loop.post([] { FAIL(); });
  loop.call_after(milliseconds(0), [] { FAIL(); });
}

TEST_F(Loop, Stop_OnItsOwnThread_IsABrokenInvariant) {
  loop.start();
  EXPECT_TRUE(on_loop(loop, [&] { return loop.on_loop_thread(); }));
  EXPECT_FALSE(loop.on_loop_thread());
  loop.post([&] { loop.stop(); });
  ASSERT_TRUE(told.wait("broken: a loop can't join itself"));
}

class IdleLoop : public Loop {
 protected:
  IdleLoop() {
    loop.start();
    await_idle();
  }
  void await_idle() {
    while (loop.is_busy()) std::this_thread::yield();
  }
  /// Returns a task that tells its name, and whether it has run in a borrowed turn.
  wal::Task telling(const std::string& name) {
    return [this, name] {
      EXPECT_TRUE(loop.on_loop_thread());
      told.add(name + (AsioLoop::in_borrowed_turn() ? " borrowed" : " own"));
    };
  }
  using Lines = std::vector<std::string>;
};

TEST_F(IdleLoop, Dispatch_RunsTheTaskAndWhatItPosts_InsideTheCall) {
  loop.dispatch([&] {
    loop.post(telling("second"));
    telling("first")();
  });
  EXPECT_EQ(told.lines(), (Lines{"first borrowed", "second borrowed"}));
  EXPECT_FALSE(loop.on_loop_thread());
}

TEST_F(IdleLoop, TryBorrow_RunsTheTaskAndWhatItPosts_OrNothingAtAll) {
  EXPECT_TRUE(loop.try_borrow([&] {
    loop.post(telling("second"));
    EXPECT_FALSE(loop.try_borrow(telling("nested")));
    telling("first")();
  }));
  const auto forbidden = loop.forbid_borrowing();
  EXPECT_FALSE(loop.try_borrow(telling("forbidden")));
  loop.stop();
  EXPECT_EQ(told.lines(), (Lines{"first borrowed", "second borrowed"}));
}

TEST_F(IdleLoop, Dispatch_WhileTheLoopWorks_LeavesTheTaskToIt) {
  loop.post([&] {
    told.add("begun");
    EXPECT_TRUE(told.wait("dispatched"));
  });
  ASSERT_TRUE(told.wait("begun"));
  loop.dispatch(telling("task"));
  told.add("dispatched");
  EXPECT_TRUE(told.wait("task own"));
}

TEST_F(IdleLoop, BorrowedTurn_AnotherThreadPosts_EndsAndKeepsTheOrder) {
  loop.dispatch([&] {
    std::thread([&] { loop.post(telling("posted")); }).join();
    loop.post(telling("later"));
    AsioLoop::defer(telling("deferred"));
  });
  ASSERT_TRUE(told.wait_for_lines(3));
  EXPECT_EQ(told.lines(), (Lines{"deferred own", "posted own", "later own"}));
}

TEST_F(IdleLoop, BorrowedTurn_TasksPostOnAndOn_IsBounded) {
  wal::Task again = [&] { AsioLoop::in_borrowed_turn() ? loop.post(again) : told.add("own"); };
  loop.dispatch(again);
  EXPECT_TRUE(told.wait("own"));
  loop.stop();
}

TEST_F(IdleLoop, BorrowedTurn_TimersAndExceptions_AreTheLoops) {
  loop.dispatch([&] {
    loop.call_after(milliseconds(0), telling("timer"));
    throw std::logic_error("task");
  });
  EXPECT_TRUE(told.wait("timer own"));
  EXPECT_EQ(told.count("broken: task"), 1u);
}

TEST_F(IdleLoop, Stop_DuringABorrowedTurn_WaitsForItAndRunsWhatItDefers) {
  std::thread stopper;
  loop.dispatch([&] {
    stopper = std::thread([&] {
      loop.stop();
      told.add("stopped");
    });
    AsioLoop::defer(telling("deferred"));
  });
  stopper.join();
  EXPECT_EQ(told.lines(), (Lines{"deferred own", "stopped"}));
}

TEST_F(IdleLoop, Borrowing_EndsWhileForbidden_AndOnceTheContextIsHandedOut) {
  std::shared_ptr<void> forbidden = loop.forbid_borrowing();
  loop.dispatch(telling("forbidden"));
  ASSERT_TRUE(told.wait("forbidden own"));
  forbidden.reset();
  await_idle();
  loop.dispatch(telling("allowed"));
  EXPECT_EQ(told.count("allowed borrowed"), 1u);
  boost::asio::post(loop.context(), telling("handler"));
  ASSERT_TRUE(told.wait("handler own"));
  await_idle();
  loop.dispatch(telling("after"));
  EXPECT_TRUE(told.wait("after own"));
}

TEST_F(Loop, Clock_ShowsTheTimeOfDay) {
  EXPECT_GT(loop.wall_ms(), 1'700'000'000'000u);
  const auto before = loop.monotonic();
  EXPECT_GE(loop.monotonic(), before);
}

}  // namespace
}  // namespace cairn::net::test
