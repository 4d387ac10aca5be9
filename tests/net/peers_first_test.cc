// Peers' traffic does not wait behind clients': neither in a turn of the loop, nor on the way to a
// peer that clients' requests are forwarded to (hazard O4).
#include <gtest/gtest.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <cstddef>
#include <exception>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "net/loop/turns.h"
#include "tests/net/peer_world.h"

namespace cairn::net::test {
namespace {

/// A stream that writes down what happens to it.
class Conversation final : public Turns::Party, public std::enable_shared_from_this<Conversation> {
 public:
  Conversation(Turns& turns, std::string name, std::vector<std::string>& diary)
      : turns_(turns), name_(std::move(name)), diary_(diary) {}

  void arrives(std::size_t bytes) { turns_.arrived(weak_from_this(), {.bytes = bytes}); }

 private:
  std::size_t read(Turns::Input input) override {
    diary_.push_back(name_ + " read");
    return input.bytes;
  }
  void on_turn_end() override { turns_.write_soon(*this); }
  void write() override { diary_.push_back(name_ + " written"); }
  void await_input() override {}
  void close() noexcept override {}

  Turns& turns_;
  const std::string name_;
  std::vector<std::string>& diary_;
};

class PeersFirst : public testing::Test {
 protected:
  PeersFirst() { Turns::prioritise(*peer_); }

  std::shared_ptr<Conversation> open(const std::string& name) {
    auto conversation = std::make_shared<Conversation>(turns_, name, diary_);
    turns_.join(conversation);
    return conversation;
  }
  std::vector<std::string> turn() {
    turns_.begin_turn();
    turns_.read_arrivals();
    turns_.end_turn();
    return std::exchange(diary_, {});
  }

  std::vector<std::string> diary_;
  boost::asio::io_context context_;
  Turns turns_{context_, [] {}, [](const std::exception_ptr&) { ADD_FAILURE(); }};
  const std::shared_ptr<Conversation> peer_ = open("peer");
};

TEST_F(PeersFirst, APeerIsWrittenToAndReadBeforeClientsThatCameEarlier) {
  for (int i = 0; i < 20; ++i) open("client")->arrives(10);
  peer_->arrives(10);
  turns_.notify_soon(*peer_);
  const std::vector<std::string> served = turn();
  ASSERT_EQ(served.size(), 22u);
  EXPECT_EQ(served[0], "peer read");
  EXPECT_EQ(served[1], "peer written");
}

TEST_F(PeersFirst, ABacklogOfClientsIsServedInOrderOverSeveralTurns_AndAPeerInEachOfThem) {
  for (const auto& [bytes, per_turn] : {std::pair{10u, 128u}, std::pair{32u << 10, 8u}}) {
    std::vector<std::string> expected, clients;
    for (int i = 0; i < 200; ++i) {
      open(std::to_string(i))->arrives(bytes);
      expected.push_back(std::to_string(i) + " read");
    }
    while (clients.size() < expected.size()) {
      peer_->arrives(10);
      const std::vector<std::string> served = turn();
      ASSERT_GT(served.size(), 1u);
      ASSERT_LE(served.size(), 1 + per_turn);
      ASSERT_EQ(served.front(), "peer read");
      clients.insert(clients.end(), served.begin() + 1, served.end());
    }
    EXPECT_EQ(clients, expected);
  }
}

class PeersFirstOnALink : public PeerWorld {
 protected:
  void SetUp() override {
    control_queue_bytes_max = 4u << 20;
    add(1), add(2);
    start_all();
    run(100);
    network.stall(address_of(1), address_of(2));
  }
  /// Forwards requests until the link takes no more, and returns their number.
  std::size_t flood() {
    std::size_t sent = 0;
    for (const std::size_t bytes : {64u << 10, 1u})
      while (node(1).peers.send(2, Channel::kControl, Reply{sent + 1, std::string(bytes, 'x')}))
        ++sent;
    return sent;
  }
};

TEST_F(PeersFirstOnALink, AHeartbeatOvertakesForwardedRequests_WhichAllArriveInOrder) {
  const std::size_t forwarded = flood();
  node(1).peers.send_raft(2, 1, heartbeat(1, 2));
  node(1).peers.flush();
  network.heal();
  run(100);
  std::vector<PeerMessage>& arrived = node(2).events.messages;
  const auto beat = std::find_if(arrived.begin(), arrived.end(), [](const PeerMessage& message) {
    return std::holds_alternative<RaftBatch>(message);
  });
  ASSERT_NE(beat, arrived.end());
  EXPECT_LE(beat - arrived.begin(), 4);
  arrived.erase(beat);
  ASSERT_EQ(arrived.size(), forwarded);
  for (std::size_t i = 0; i < forwarded; ++i) ASSERT_EQ(std::get<Reply>(arrived[i]).id, i + 1);
}

TEST_F(PeersFirstOnALink, WhatIsHeldBackEndsWithItsConnection) {
  flood();
  network.cut(address_of(1), address_of(2));
  run(10);
  network.heal();
  run(5000);
  ASSERT_TRUE(up(1, 2));
  EXPECT_TRUE(node(2).events.messages.empty());
  EXPECT_TRUE(node(1).peers.send(2, Channel::kControl, Reply{1, std::string(1u << 20, 'x')}));
}

}  // namespace
}  // namespace cairn::net::test
