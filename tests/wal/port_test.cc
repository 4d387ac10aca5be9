#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <memory>
#include <string>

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

}  // namespace
}  // namespace cairn::port::test
