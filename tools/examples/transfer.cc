// A money transfer that never overdraws an account, and happens once however often it is ordered
// within Options::idempotency_window.
#include <cairn/kv/test_cluster.h>

#include <cstdint>
#include <iostream>
#include <string>

using namespace cairn::kv;

/// Fails with kOutOfRange if the money is lacking. After any error it is safe to repeat the order.
Result<void> transfer(KeyValue& kv, const std::string& order, const std::string& from,
                      const std::string& to, std::int64_t amount) {
  const auto move_money = [&](Transaction& t) -> Result<void> {
    t.add("bank/" + from, -amount).add("bank/" + to, amount);
    // An error undoes the two writes.
    if (t.number("bank/" + from) < 0) return Error(Errc::kOutOfRange, "not enough money");
    return {};
  };
  return kv.try_transact(move_money, {.idempotency_key = order});
}

int main() {
  auto cluster = TestCluster::start(1).value();
  KeyValue& kv = cluster.node(1);
  kv.put("bank/alice", "100").value();

  transfer(kv, "order-1", "alice", "bob", 70).value();
  transfer(kv, "order-1", "alice", "bob", 70).value();  // The repeat succeeds, and moves nothing.
  const Result<void> overdrawn = transfer(kv, "order-2", "alice", "bob", 70);
  const bool is_refused = !overdrawn && overdrawn.error() == Errc::kOutOfRange;

  std::string balances;
  const auto note = [&](const Item& account) {
    balances += account.key + " " + account.value + "\n";
    return true;
  };
  kv.for_each({.prefix = "bank/"}, note).value();
  std::cout << balances;
  return is_refused && balances == "bank/alice 30\nbank/bob 70\n" ? 0 : 1;
}
