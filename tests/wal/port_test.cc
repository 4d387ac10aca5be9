#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <memory>
#include <string>

#include "wal/port/readiness.h"
#include "wal/port/system.h"
#include "wal/port/threads.h"

namespace cairn::port::test {
namespace {

/// Gives new threads a stack as small as musl's while it lives.
class SmallStacks {
 public:
  SmallStacks() {
    ::pthread_getattr_default_np(&usual_);
    pthread_attr_t small;
    ::pthread_attr_init(&small);
    ::pthread_attr_setstacksize(&small, 128u << 10);
    ::pthread_setattr_default_np(&small);
  }
  ~SmallStacks() { ::pthread_setattr_default_np(&usual_); }

 private:
  pthread_attr_t usual_;
};

TEST(PortThread, TheSystemsStacksAreSmall_ItStillHasMegabytes) {
  const SmallStacks as_with_musl;
  std::size_t stack_bytes = 0;
  Thread("deep", [&stack_bytes] {
    pthread_attr_t own;
    ::pthread_getattr_np(::pthread_self(), &own);
    ::pthread_attr_getstacksize(&own, &stack_bytes);
    ::pthread_attr_destroy(&own);
  }).join();
  EXPECT_GE(stack_bytes, 2u << 20);
}

TEST(PortSemaphore, TheWaiterDestroysItAsSoonAsItWakes) {
  for (int round = 0; round < 200; ++round) {
    auto semaphore = std::make_unique<Semaphore>();
    int answer = -1;
    const Thread poster("poster", [&answer, round, shared = semaphore.get()] {
      answer = round;
      shared->post();
    });
    semaphore->wait();
    semaphore.reset();
    ASSERT_EQ(answer, round);
  }
}

TEST(PortSystem, OneMoreFileIsOpened_OneMoreIsCounted) {
  const std::size_t before = open_files().value();
  const int file = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  EXPECT_EQ(open_files().value(), before + 1);
  ::close(file);
}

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
