// An event loop that polls after its messages.
#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

#include "net/loop/asio_loop.h"
#include "net/loop/turns.h"
#include "tests/net/on_loop.h"

namespace cairn::net::test {
namespace {

/// A stream that has input again as soon as it has been read, while `goes_on` says so.
struct EndlessMessages final : Turns::Party, std::enable_shared_from_this<EndlessMessages> {
  EndlessMessages(AsioLoop& loop, std::function<bool()> condition)
      : turns(loop.turns()), goes_on(std::move(condition)) {}
  std::size_t read(Turns::Input) override {
    if (goes_on()) turns.await_input_soon(*this);
    return 1;
  }
  void await_input() override {
    boost::asio::post(turns.context(), [this] { turns.arrived(weak_from_this(), {}); });
  }
  void on_turn_end() override {}
  void write() override {}
  void close() noexcept override {}

  Turns& turns;
  const std::function<bool()> goes_on;
};

class BusyLoop : public ::testing::Test {
 protected:
  void start(std::function<bool()> goes_on) {
    const auto messages = std::make_shared<EndlessMessages>(loop, std::move(goes_on));
    loop.turns().join(messages);
    loop.turns().await_input_soon(*messages);
    loop.start();
  }
  /// Sends messages until a poll has found one, and then says `goes_on`.
  void start_polling(bool goes_on) {
    loop.allow_polling();
    start([this, goes_on, was_told = false]() mutable {
      if (loop.polls().found == 0) return true;
      if (!std::exchange(was_told, true)) told.add("polls");
      return goes_on;
    });
    ASSERT_TRUE(told.wait("polls"));
  }

  Told told;
  AsioLoop loop{"test-loop", broken_to(told)};
};

TEST_F(BusyLoop, WithoutPermission_NeverPolls) {
  start([this, left = 10'000]() mutable {
    if (--left == 0) told.add("done");
    return left > 0;
  });
  ASSERT_TRUE(told.wait("done"));
  EXPECT_EQ(loop.polls().found + loop.polls().missed, 0u);
  EXPECT_THROW(loop.allow_polling(), std::logic_error);
}

TEST_F(BusyLoop, Polling_StarvesNoTaskTimerOrStop_AndOutlastsAnException) {
  start_polling(true);
  boost::asio::post(loop.context(), [] { throw std::logic_error("handler"); });
  EXPECT_TRUE(told.wait("broken: handler"));
  loop.post([&] { loop.call_after(std::chrono::milliseconds(1), [&] { told.add("timer"); }); });
  EXPECT_TRUE(told.wait("timer"));
  loop.stop();
}

TEST_F(BusyLoop, Polling_AfterTheLastMessage_EndsAndLendsTheTurn) {
  start_polling(false);
  while (loop.is_busy()) std::this_thread::yield();
  loop.dispatch([&] { told.add(AsioLoop::in_borrowed_turn() ? "borrowed" : "own"); });
  EXPECT_EQ(told.count("borrowed"), 1u);
  const auto polls_after_a_timer = [&](const std::string& name) {
    loop.post([&, name] {
      loop.call_after(std::chrono::milliseconds(1), [&, name] { told.add(name); });
    });
    EXPECT_TRUE(told.wait(name));
    return on_loop(loop, [&] { return loop.polls().missed; });
  };
  const std::uint64_t missed = polls_after_a_timer("first");
  EXPECT_GT(missed, 0u);
  EXPECT_EQ(polls_after_a_timer("second"), missed);
}

}  // namespace
}  // namespace cairn::net::test
