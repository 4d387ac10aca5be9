// What the manual's C++ examples take for given: a simulated cluster, and the names that they use.
// The test's parameter is the number of partitions.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <iostream>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "cairn/kv/ordered_key.h"
#include "cairn/kv/sim/cluster.h"

namespace cairn::kv {

class ManualExample : public testing::TestWithParam<std::uint32_t> {
 protected:
  /// An example throws if one of its calls fails.
  void run(const std::function<void()>& example) {
    store.put("alice", "100").value();
    example();
  }
  /// A watcher must go on, past a change, until the cluster's time is over.
  void run_watcher(const std::function<void()>& example) {
    cluster_.at(cluster_.now() + std::chrono::seconds{1}, [this] {
      cluster_.async_put(2, "config/color", "blue", {}, [](const Result<PutResult>&) {});
    });
    testing::internal::CaptureStdout();
    try {
      example();
    } catch (const std::exception& ended) {
      std::cerr << ended.what() << '\n';
    }
    EXPECT_EQ(testing::internal::GetCapturedStdout(), "config/color\n");
    EXPECT_TRUE(cluster_.out_of_time());
  }

  void expect_only_older_keys_deleted(void (*forget_before)(KeyValue&, const std::string&)) {
    const std::map<std::string, bool> stays{
        {"log", true},       {"log/2024", false},      {"log/2024-12-31", false},
        {"log/2025", true},  {"log/2025-01-01", true}, {"log/2026", true},
        {"login/2024", true}};
    for (const auto& [key, is_kept] : stays) store.put(key, "v").value();
    forget_before(store, "2025");
    for (const auto& [key, is_kept] : stays)
      EXPECT_EQ(store.get(key).value().has_value(), is_kept) << key;
  }

  void expect_newest_orders_first(auto place_order, auto newest_orders) {
    for (int id = 1; id <= 22; ++id) place_order(store, id == 21 ? "anna" : "ann");
    const auto page = newest_orders(store, "ann");
    ASSERT_EQ(page.size(), 20U);
    EXPECT_EQ(page[0].value().key, OrderedKey("orders/").add(22).str());
    EXPECT_EQ(page[1].value().key, OrderedKey("orders/").add(20).str());
    EXPECT_TRUE(newest_orders(store, "bob").empty());
  }

  static std::string one_less(const std::optional<Item>& /*stock*/) { return "6"; }

 private:
  KeyValue& start() {
    EXPECT_TRUE(cluster_.start());
    return cluster_.node(1);
  }

  cairn::sim::Cluster cluster_{1,
                               {.adjust = [](Options& options) { options.partitions = GetParam(); },
                                .time_max = std::chrono::seconds{20}}};

 protected:
  KeyValue& store = start();
  KeyValue& client = store;
  const Lock lock = store.lock("stock").value();
  const Revision revision = store.put("n", "4").value().revision;
  const std::string header = "00-11111111111111111111111111111111-2222222222222222-01";
};

}  // namespace cairn::kv
