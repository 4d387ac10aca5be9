#include "net/loop/poller.h"

#include <gtest/gtest.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <memory>
#include <vector>

namespace cairn::net::test {
namespace {

/// A descriptor that is ready from the start, and counts how often it is served.
struct ReadyDescriptor final : Poller::Watcher {
  ~ReadyDescriptor() { ::close(number); }
  void on_ready(Poller::Ready) override { ++served; }

  const int number = ::eventfd(1, EFD_CLOEXEC);
  int served = 0;
};

TEST(Poller, MoreClientsThanATurnServes_APeerDoesNotWaitBehindThem) {
  Poller poller([] {}, [](std::exception_ptr) { ADD_FAILURE(); });
  std::vector<std::shared_ptr<ReadyDescriptor>> all;
  for (int i = 0; i < 300; ++i) {
    all.push_back(std::make_shared<ReadyDescriptor>());
    ASSERT_TRUE(poller.add(all.back()->number, all.back()));
  }
  const ReadyDescriptor& last_client = *all[298];
  const ReadyDescriptor& peer = *all[299];
  poller.prioritise(peer.number);

  poller.dispatch_events();

  EXPECT_EQ(peer.served, 1);
  EXPECT_EQ(last_client.served, 0);
}

}  // namespace
}  // namespace cairn::net::test
