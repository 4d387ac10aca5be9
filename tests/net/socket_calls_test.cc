#include "net/loop/socket_calls.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <string>
#include <vector>

namespace cairn::net {
namespace {

struct Pair {
  Pair() { EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0); }
  ~Pair() {
    ::close(ends[0]);
    ::close(ends[1]);
  }
  Pair(const Pair&) = delete;
  Pair& operator=(const Pair&) = delete;
  std::array<int, 2> ends{};
};

/// Both ways do the same; where the kernel has no ring, the first is the second.
class SocketCallsTest : public ::testing::TestWithParam<SocketCalls::Way> {
 protected:
  static SocketCall send(int socket, std::string& bytes) {
    return {SocketCall::Kind::kSend, socket, bytes.data(), bytes.size(), 0};
  }
  static SocketCall receive(int socket, std::string& space) {
    return {SocketCall::Kind::kReceive, socket, space.data(), space.size(), 0};
  }
  SocketCalls calls_{GetParam()};
};

TEST_P(SocketCallsTest, MoreThanFitTogether_EachMovesItsOwnBytes) {
  constexpr std::size_t kPairs = 300;
  std::vector<Pair> pairs(kPairs);
  std::vector<std::string> said(kPairs), heard(kPairs, std::string(16, ' '));
  std::vector<SocketCall> calls;
  for (std::size_t i = 0; i < kPairs; ++i) {
    said[i] = "pair " + std::to_string(i);
    calls.push_back(send(pairs[i].ends[0], said[i]));
  }
  calls_.perform(calls);
  for (std::size_t i = 0; i < kPairs; ++i) {
    EXPECT_EQ(calls[i].result, static_cast<int>(said[i].size()));
    calls[i] = receive(pairs[i].ends[1], heard[i]);
  }
  calls_.perform(calls);
  for (std::size_t i = 0; i < kPairs; ++i)
    EXPECT_EQ(heard[i].substr(0, static_cast<std::size_t>(calls[i].result)), said[i]);
}

TEST_P(SocketCallsTest, NothingThere_EndThere_PeerGone_AreToldAtOnce) {
  Pair silent, ended, gone;
  ::shutdown(ended.ends[1], SHUT_WR);
  ::shutdown(gone.ends[1], SHUT_RDWR);
  std::string space(16, ' ');
  std::array calls{receive(silent.ends[0], space), receive(ended.ends[0], space),
                   send(gone.ends[0], space)};
  calls_.perform(calls);
  EXPECT_EQ(calls[0].result, -EAGAIN);
  EXPECT_EQ(calls[1].result, 0);
  EXPECT_EQ(calls[2].result, -EPIPE) << "and no signal";
}

TEST_P(SocketCallsTest, MoreThanTheSocketTakes_SaysHowMuch_AndThenNotNow) {
  Pair pair, other;
  std::string much(8u << 20, 'x'), little = "x";
  std::array calls{send(pair.ends[0], much), send(other.ends[0], little)};
  calls_.perform(calls);
  EXPECT_GT(calls[0].result, 0);
  EXPECT_LT(calls[0].result, static_cast<int>(much.size()));
  calls_.perform(calls);
  EXPECT_EQ(calls[0].result, -EAGAIN);
  EXPECT_EQ(calls[1].result, 1);
}

INSTANTIATE_TEST_SUITE_P(Ways, SocketCallsTest,
                         ::testing::Values(SocketCalls::Way::kTogether,
                                           SocketCalls::Way::kOneByOne));

}  // namespace
}  // namespace cairn::net
