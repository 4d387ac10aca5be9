// The fixture of the tests that run on a member of a cluster, on a Client and on a simulated node.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/client.h"
#include "cairn/kv/sim/cluster.h"
#include "cairn/kv/test_cluster.h"
#include "tests/kv/key_value/support.h"

namespace cairn::kv {

class Contract : public testing::TestWithParam<std::string> {
 protected:
  static void SetUpTestSuite() {
    const auto adjust = [](Options& options) { options.partitions = 3; };
    doors = std::make_unique<Doors>(Doors{TestCluster::start(3, adjust).value(), std::nullopt,
                                          sim::Cluster(1, {.adjust = adjust})});
    doors->client = Client::connect(doors->real.client_endpoints()).value();
    ASSERT_TRUE(doors->simulated.start());
  }
  static void TearDownTestSuite() { doors.reset(); }
  void SetUp() override { ASSERT_TRUE(takes_transactions(kv(), key("ready"))); }

  static KeyValue& kv() {
    if (GetParam() == "Store") return doors->real.node(2);
    return GetParam() == "Client" ? *doors->client : doors->simulated.node(2);
  }
  /// Each test has keys of its own, and the tests spread over the partitions.
  static std::string key(const std::string& name) {
    const std::string test = testing::UnitTest::GetInstance()->current_test_info()->name();
    return "{" + test + "}" + name;
  }
  static std::string at(const std::string& name) { return value_at(kv(), key(name)); }
  static Revision set(const std::string& name, const std::string& value) {
    return kv().put(key(name), value).value().revision;
  }
  static std::string values_of(const std::vector<Item>& items) {
    std::string all;
    for (const Item& item : items) all += item.value;
    return all;
  }
  static void pay_ten(Transaction& t) {
    const auto a = t.number(key("alice")), b = t.number(key("bob"));
    if (a < 10) return t.abort();
    t.put(key("alice"), a - 10).put(key("bob"), b + 10);
  }

 private:
  struct Doors {
    TestCluster real;
    std::optional<Client> client;
    sim::Cluster simulated;
  };
  static inline std::unique_ptr<Doors> doors;
};

}  // namespace cairn::kv
