// Streams over loopback, with both ends on one loop.
#include "net/stream/stream.h"

#include <gtest/gtest.h>

#include <csignal>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "net/stream/listener.h"
#include "tests/net/on_loop.h"

namespace cairn::net::test {
namespace {

/// Sends its pieces when its dial has succeeded, ends its output, and keeps what it reads.
struct StreamEnd final : Stream::Owner {
  StreamEnd(AsioLoop& loop, Told& events) : told(events), stream(loop, *this) {}

  void on_connected() override {
    stream.send(pieces);
    if (after_send) after_send(*this);
  }
  void on_sent() override {
    if (stream.unsent() == 0) stream.end_output();
  }
  void on_received(std::size_t bytes) override {
    if (bytes == 0) return told.add("end");
    received.append(space, 0, bytes);
    if (on_input) on_input();
    stream.receive(space);
  }
  void on_failed(const char* reason) override { told.add(reason); }

  Told& told;
  Stream stream;
  std::vector<std::string> pieces;
  std::function<void(StreamEnd&)> after_send;
  std::function<void()> on_input;
  std::string space = std::string(50'000, ' ');
  std::string received;
};

class Streams : public testing::Test {
 protected:
  Streams() {
    listener.open("127.0.0.1:0").value();
    listener.start([this](Socket socket) {
      const auto end = accepted.emplace_back(std::make_shared<StreamEnd>(loop, told));
      end->stream.adopt(std::move(socket), end);
      end->stream.receive(end->space);
      if (on_accepted) on_accepted(*end);
    });
  }

  std::shared_ptr<StreamEnd> dial(std::vector<std::string> pieces) {
    auto end = std::make_shared<StreamEnd>(loop, told);
    end->pieces = std::move(pieces);
    end->stream.dial(listener.address().text(), end);
    return end;
  }

  /// Runs the loop until so many connections have ended, and returns what each has carried.
  std::vector<std::string> run(std::size_t connections) {
    loop.start();
    EXPECT_TRUE(told.wait("end", connections));
    loop.stop();
    std::vector<std::string> all;
    for (const auto& end : accepted) all.push_back(end->received);
    return all;
  }

  std::function<void(StreamEnd&)> on_accepted;
  Told told;
  AsioLoop loop{"streams", broken_to(told)};
  Listener listener{loop};
  std::vector<std::shared_ptr<StreamEnd>> accepted;
};

TEST_F(Streams, Pieces_MoreThanACallAndASocketTake_ArriveInOrder) {
  std::vector<std::string> pieces;
  std::string whole;
  for (std::size_t i = 0; i < 200; ++i)
    whole += pieces.emplace_back(i < 100 ? 1 + i : 100'001, static_cast<char>(i));
  const auto first = dial(pieces);
  dial(pieces);
  EXPECT_TRUE(run(2) == std::vector(2, whole));
  EXPECT_EQ(first->stream.bytes_sent(), whole.size());
}

TEST_F(Streams, Owner_ThatThrows_CostsNobodyAnEvent) {
  for (int i = 0; i < 20; ++i)
    dial({"hello"})->after_send = [](StreamEnd&) { throw std::logic_error("of an owner"); };
  EXPECT_EQ(run(20), std::vector<std::string>(20, "hello"));
  EXPECT_EQ(told.count("broken: of an owner"), 20u);
}

TEST_F(Streams, Peer_BehindHundredsOfClientsInTheKernelsQueue_IsReadFirst) {
  constexpr std::size_t kSockets = 400;
  std::vector<Socket> senders;
  std::size_t clients_before = 0;
  on_accepted = [&](StreamEnd& end) {
    told.add("accepted");
    end.on_input = [&, is_peer = accepted.size() == kSockets] {
      is_peer ? told.add("peer after " + std::to_string(clients_before)) : void(++clients_before);
    };
  };
  loop.start();
  while (senders.size() < kSockets) {
    senders.push_back(dial_and_leave(listener.address()));
    ASSERT_TRUE(told.wait("accepted", senders.size()));
  }
  on_loop(loop, [&] { accepted.back()->stream.prioritise(); });
  on_loop(loop, [&] {
    for (const Socket& sender : senders) EXPECT_EQ(::send(sender.descriptor(), "x", 1, 0), 1);
  });
  EXPECT_TRUE(told.wait_for_lines(kSockets + 1));
  loop.stop();
#ifdef __linux__  // Other systems may report their sockets later, or one at a time.
  EXPECT_EQ(told.lines().back(), "peer after 0");
#endif
}

#ifdef __linux__  // Other systems may report their sockets later.
/// After a pause of the process, a deadline must not be judged while its answer lies unread.
TEST_F(Streams, Input_ThatIsThereWhenATimerIsDue_IsReadFirst) {
  on_accepted = [&](StreamEnd& end) {
    end.on_input = [&] { told.add("input"); };
    told.add("accepted");
  };
  loop.start();
  const Socket sender = dial_and_leave(listener.address());
  ASSERT_TRUE(told.wait("accepted"));
  std::vector<std::string> expected{"accepted"};
  while (expected.size() < 100) {
    on_loop(loop, [&] {
      loop.call_after(std::chrono::microseconds{0}, [&] { told.add("timer"); });
      EXPECT_EQ(::send(sender.descriptor(), "x", 1, 0), 1);
    });
    expected.insert(expected.end(), {"input", "timer"});
    ASSERT_TRUE(told.wait_for_lines(expected.size()));
  }
  loop.stop();
  EXPECT_EQ(told.lines(), expected);
}
#endif

#ifdef SIGPIPE
/// The loop's own thread blocks all signals, but one that borrows its turn does not.
TEST_F(Streams, WriteToAPeerThatHasGone_InABorrowedTurn_RaisesNoSignal) {
  const auto before = std::signal(SIGPIPE, SIG_DFL);
  loop.start();
  const Socket other_end = dial_and_leave(listener.address());
  ASSERT_TRUE(other_end.end_output() && told.wait("end"));
  StreamEnd& end = *accepted.front();
  end.pieces = {"late"};
  const auto write = [&end] {
    end.stream.prioritise();
    EXPECT_TRUE(end.stream.end_output());  // From now on the system refuses writes with EPIPE.
    end.stream.send(end.pieces);
  };
  while (!loop.try_borrow(write)) std::this_thread::yield();
  EXPECT_EQ(told.count("closed"), 1U);
  loop.stop();
  (void)std::signal(SIGPIPE, before);
}
#endif

TEST_F(Streams, Close_CancelsTheWrite_AndReleasesTheOwner) {
  const std::weak_ptr<StreamEnd> end = dial({"never"});
  ASSERT_FALSE(end.expired());
  end.lock()->after_send = [](StreamEnd& self) { self.stream.close(); };
  EXPECT_EQ(run(1), std::vector<std::string>{""});
  EXPECT_TRUE(end.expired());
  EXPECT_EQ(told.lines(), std::vector<std::string>{"end"});
}

}  // namespace
}  // namespace cairn::net::test
