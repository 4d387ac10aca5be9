#include "net/port/readiness.h"

#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>
#include <array>
#include <string>

namespace cairn::port::test {
namespace {

class PortReadiness : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends_.data()), 0);
    ASSERT_TRUE(readiness_.add(ends_[0]));
    ASSERT_TRUE(next_event().write);
  }
  ~PortReadiness() override {
    readiness_.remove(ends_[0]);
    for (const int end : ends_) ::close(end);
  }

  static bool becomes_readable(int descriptor) {
    pollfd wait{descriptor, POLLIN, 0};
    return ::poll(&wait, 1, 20'000) == 1;
  }
  Ready next_event() {
    while (becomes_readable(readiness_.descriptor()))
      if (readiness_.take(events_) == 1) return events_[0].ready;
    ADD_FAILURE() << "no event has come";
    return {};
  }

  Readiness readiness_;
  std::array<int, 2> ends_{};
  std::array<Readiness::Event, Readiness::kEventsMax> events_;
};

TEST_F(PortReadiness, BytesThatNobodyReads_AreReportedOnce_AndNewOnesAfterAwait) {
  char byte = 'a';
  ASSERT_EQ(::write(ends_[1], &byte, 1), 1);
  EXPECT_TRUE(next_event().read);
  EXPECT_EQ(readiness_.take(events_), 0u);

  ASSERT_EQ(::read(ends_[0], &byte, 1), 1);
  readiness_.await(ends_[0], {.read = true});
  ASSERT_EQ(::write(ends_[1], &byte, 1), 1);
  EXPECT_TRUE(next_event().read);
}

TEST_F(PortReadiness, AFullSocket_IsReportedWhenItHasRoomAgain) {
  std::string bytes(1u << 16, 'x');
  while (::write(ends_[0], bytes.data(), bytes.size()) > 0) {
  }
  readiness_.await(ends_[0], {.write = true});
  EXPECT_EQ(readiness_.take(events_), 0u);

  while (::read(ends_[1], bytes.data(), bytes.size()) > 0) {
  }
  EXPECT_TRUE(next_event().write);
}

}  // namespace
}  // namespace cairn::port::test
