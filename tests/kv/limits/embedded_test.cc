// Limits and quotas as a program meets them: through Store and Client, on real nodes.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <future>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/client.h"
#include "cairn/kv/store.h"
#include "cairn/kv/test_cluster.h"

namespace cairn::kv {
namespace {

/// A new cluster raises its feature level first, and a busy machine may change leaders.
Quotas set_quota(KeyValue& store, std::uint64_t keys) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes{1};
  for (;;) {
    Result<Quotas> set = store.quotas({QuotaRequest::Action::kSet, "q/", keys});
    if (set || !retryable(set.error().code) || std::chrono::steady_clock::now() > deadline)
      return std::move(set).value();
  }
}

TEST(EmbeddedQuota, AClientsNumberedWritesFillItExactly) {
  TestCluster cluster =
      TestCluster::start(3, [](Options& options) { options.partitions = 4; }).value();
  Client client =
      Client::connect(cluster.client_endpoints(), {.timeout = std::chrono::seconds{60}}).value();
  EXPECT_EQ(set_quota(client, 50).quotas.at(0).keys_max, 50u);
  std::vector<std::promise<Result<PutResult>>> puts(80);
  for (std::size_t i = 0; i < puts.size(); ++i)
    client.async_put("q/" + std::to_string(i), "v", {}, [&put = puts[i]](Result<PutResult> result) {
      put.set_value(std::move(result));
    });
  int stored = 0, refused = 0;
  for (auto& put : puts) {
    const Result<PutResult> result = put.get_future().get();
    stored += result && result->version == 1 ? 1 : 0;
    refused += !result && result.error().code == Errc::kQuotaExceeded ? 1 : 0;
  }
  EXPECT_EQ(stored, 50);
  EXPECT_GT(refused, 0);
  EXPECT_EQ(cluster.node(2).quotas().value().quotas.at(0).keys, 50u);
  EXPECT_EQ(cluster.node(1).put("q/more", "v").error().code, Errc::kQuotaExceeded);
}

TEST(EmbeddedLimits, HoldForGuestsAndNotForTheProgram) {
  TestCluster cluster = TestCluster::start(1, [](Options& options) {
                          options.limits.per_address.bytes_per_second = 10;
                        }).value();
  Store& store = cluster.node(1);
  const std::string value(10'000, 'v');
  Store guest = store.as({.address = "192.0.2.1"});
  ASSERT_TRUE(guest.put("k", value));
  const Error refusal = guest.get("k").error();
  EXPECT_EQ(refusal.code, Errc::kOverloaded);
  EXPECT_GT(refusal.retry_after_ms, 900'000u);
  EXPECT_TRUE(store.as({.address = "192.0.2.2"}).get("k"));
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(store.put("k", value));
}

}  // namespace
}  // namespace cairn::kv
