#include "tests/stress/slow_client.h"

#include <string>
#include <thread>
#include <vector>

#include "cairn/kv/client.h"
#include "tests/stress/failure.h"
#include "tests/stress/reach.h"
#include "tests/stress/space.h"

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

  nodes.disk().delay_log_syncs(kv::ClientOptions().stall_timeout +
                               milliseconds{dice.between(100, 500)});
  std::vector<std::jthread> threads;
  for (int i = 0; i < kClientThreads; ++i)
    threads.emplace_back(create_and_count, kv::KeyValue(client), kClientPrefix + std::to_string(i),
                         dice.noise(dice.of_any_size(1, 100'000)), counter);
  threads.clear();
  nodes.disk().delay_log_syncs({});

  const auto count = must(client.get(counter), "a get");
  require(count && count->value == std::to_string(kClientThreads),
          "slow transactions have not each taken effect once");
  remove_all(*nodes.at(0), kClientPrefix);
  reach("slow calls of a client");
}

}  // namespace cairn::stress
