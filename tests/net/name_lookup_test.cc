// The threads of look-ups, with names for which no name server is asked.
// tests/process/clusters/names_test.py has the slow and the changing ones.
#include "net/loop/name_lookup.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <string>
#include <thread>
#include <vector>

#include "net/loop/asio_loop.h"
#include "tests/net/on_loop.h"

namespace cairn::net::test {
namespace {

constexpr std::chrono::seconds kLookupTimeout{60};

std::string own_address(std::uint16_t port) {
  const auto found = look_up({"localhost", port}, kLookupTimeout);
  return found ? listen_address(*found).text() : found.error().message();
}

TEST(NameLookup, OneName_FromManyThreads_GivesEachItsOwnPort) {
  std::vector<std::jthread> callers;
  for (std::uint16_t port = 1; port <= 8; ++port)
    callers.emplace_back([port] {
      for (int i = 0; i < 20; ++i)
        EXPECT_EQ(own_address(port), "127.0.0.1:" + std::to_string(port));
    });
  callers.clear();
  EXPECT_EQ(listen_address(last_addresses({"localhost", 9})).text(), "127.0.0.1:9");
}

TEST(NameLookup, MoreNamesThanAreKept_DisplaceOldOnes) {
  ASSERT_EQ(own_address(1), "127.0.0.1:1");
  for (int i = 0; i < 1100; ++i) {  // The label is too long to ask a name server.
    const auto found = look_up({std::string(64, 'x') + std::to_string(i), 1}, kLookupTimeout);
    ASSERT_EQ(found.error().category(), lookup_category());
  }
  EXPECT_TRUE(last_addresses({"localhost", 1}).empty());
  EXPECT_EQ(own_address(1), "127.0.0.1:1");
}

TEST(NameLookup, Loop_ThatEndsFirst_AndHandle_ThatIsDropped_AreNotCalled) {
  Told told;
  for (std::size_t round = 1; round <= 50; ++round) {
    AsioLoop::Lookup answered, abandoned;
    AsioLoop loop("lookups", broken_to(told));
    (void)loop.look_up({"localhost", 1}, [&](const LookupResult&) { told.add("dropped"); });
    answered = loop.look_up({"localhost", 1}, [&](const LookupResult&) { told.add("answered"); });
    loop.start();
    ASSERT_TRUE(told.wait("answered", round));
    abandoned = on_loop(loop, [&] { return loop.look_up({"localhost", 1}, [](const auto&) {}); });
  }
  EXPECT_EQ(told.lines(), std::vector<std::string>(50, "answered"));
}

TEST(NameLookup, ForkedChild_DoesNotWaitForItsParentsThreads) {
  ASSERT_EQ(own_address(1), "127.0.0.1:1");
  const pid_t child = ::fork();
  if (child == 0) ::_exit(last_addresses({"localhost", 1}).empty() ? 0 : 1);
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0) << "it has a table of its own";
}

}  // namespace
}  // namespace cairn::net::test
