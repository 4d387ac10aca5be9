// A money transfer that never overdraws an account, and happens once however often it is ordered.
#include <cairn/kv/test_cluster.h>

#include <cstdint>
#include <iostream>
#include <string>

using namespace cairn::kv;

/// Says whether the money was moved. After any error it is safe to repeat the same order.
Result<bool> transfer(KeyValue& kv, const std::string& order, const std::string& from,
                      const std::string& to, std::int64_t amount) {
  const auto move_money = [&](Transaction& t) {
    if (t.number("bank/" + from) < amount) return t.abort();
    t.add("bank/" + from, -amount).add("bank/" + to, amount);
  };
  const auto result = kv.transact(move_money, {.idempotency_key = order});
  if (!result) return result.error();
  return result->committed;
}

int main() {
  auto cluster = TestCluster::start(1).value();
  KeyValue& kv = cluster.node(1);
  kv.put("bank/alice", "100").value();

  const bool paid = transfer(kv, "order-1", "alice", "bob", 70).value();
  const bool repeated = transfer(kv, "order-1", "alice", "bob", 70).value();
  const bool overdrawn = transfer(kv, "order-2", "alice", "bob", 70).value();

  std::string balances;
  const auto note = [&](const Item& account) {
    balances += account.key + " " + account.value + "\n";
    return true;
  };
  kv.for_each({.prefix = "bank/"}, note).value();
  std::cout << balances;
  return paid && repeated && !overdrawn && balances == "bank/alice 30\nbank/bob 70\n" ? 0 : 1;
}
