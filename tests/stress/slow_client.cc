#include "tests/stress/slow_client.h"

#include <algorithm>
#include <future>
#include <string>
#include <vector>

#include "cairn/kv/client.h"
#include "tests/stress/failure.h"
#include "tests/stress/reach.h"

namespace cairn::stress {
namespace {

constexpr const char* kClientPrefix = "0{client}/";
constexpr int kClientThreads = 12;

void create_and_count(kv::KeyValue kv, const std::string& key, const std::string& value,
                      const std::string& counter) {
  const kv::PutResult put = must(kv.put(key, value, {.if_absent = true}), "a slow put");
  must(kv.txn({.then = {kv::TxnOp::add(counter, 1)}}), "a slow transaction");
  const auto item = must(kv.get(key), "a slow get");
  require(item && item->value == value && item->mod_revision == put.revision,
          key + " is not what a slow put has written");
}

bool lacks_a_leader(const kv::Store& store) {
  return std::ranges::count(store.cluster().partitions, 0u, &kv::PartitionView::leader) > 0;
}

}  // namespace

void call_through_slow_client(const Site& site, Nodes& nodes, Dice& dice) {
  const std::string counter = std::string(kClientPrefix) + "count";
  must(insist([&] { return nodes.at(0)->txn({.then = {kv::TxnOp::put(counter, "0")}}); }),
       "a transaction");
  tools::bench::Relay links(site.client_routes);
  const std::string obstacle = links.start();
  require(obstacle.empty(), obstacle);
  links.set_shape({milliseconds{dice.between(1, 300)}, dice.between(100, 1000) * kKiB});
  std::vector<std::string> endpoints;
  endpoints.reserve(nodes.size());
  for (const auto& route : site.client_routes) endpoints.push_back(loopback(route.listen));
  const kv::Client client =
      must(kv::Client::connect(endpoints, {.timeout = kWaitMax, .connect_timeout = kWaitMax}),
           "connecting");

  const auto delay = kv::ClientOptions().stall_timeout + milliseconds{dice.between(100, 500)};
  nodes.disk().delay_log_syncs(delay);
  std::vector<std::future<void>> callers(kClientThreads);
  for (std::size_t i = 0; i < callers.size(); ++i)
    callers[i] = std::async(std::launch::async, create_and_count, kv::KeyValue(client),
                            kClientPrefix + std::to_string(i),
                            dice.noise(dice.of_any_size(1, 100'000)), counter);
  // No leader is elected while the sync of a vote outlasts the election timeout.
  for (const std::future<void>& caller : callers)
    while (caller.wait_for(milliseconds{100}) == std::future_status::timeout)
      nodes.disk().delay_log_syncs(lacks_a_leader(*nodes.at(0)) ? milliseconds{} : delay);
  nodes.disk().delay_log_syncs({});

  const auto count = must(client.get(counter), "a get");
  require(count && count->value == std::to_string(kClientThreads),
          "slow transactions have not each taken effect once");
  must(insist([&] { return nodes.at(0)->remove_prefix(kClientPrefix); }), "a prefix delete");
  reach("slow calls of a client");
}

}  // namespace cairn::stress
