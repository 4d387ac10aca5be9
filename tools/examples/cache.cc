// A cache whose entries end by themselves.
#include <cairn/kv/test_cluster.h>

#include <chrono>
#include <functional>
#include <iostream>
#include <string>

using namespace cairn::kv;
using namespace std::chrono_literals;

/// Returns the cached value, or computes it and keeps it for a second.
std::string cached(KeyValue& kv, const std::string& key,
                   const std::function<std::string()>& compute) {
  if (const auto hit = kv.get(key).value()) return hit->value;
  std::string value = compute();
  kv.put(key, value, {.ttl = 1s}).value();
  return value;
}

int main() {
  auto cluster = TestCluster::start(1).value();
  KeyValue& kv = cluster.node(1);
  auto expiry = kv.watch({.prefix = "cache/", .only = Event::Kind::kRemove}).value();

  int computed = 0;
  const auto render = [&] { return "page, version " + std::to_string(++computed); };
  std::cout << cached(kv, "cache/home", render) << '\n';
  std::cout << cached(kv, "cache/home", render) << '\n';

  const Event gone = expiry.next().value().events.front();
  std::cout << gone.item.key << " has expired\n";
  const int before = computed;
  std::cout << cached(kv, "cache/home", render) << '\n';
  return gone.expired && computed == before + 1 ? 0 : 1;
}
