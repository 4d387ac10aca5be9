// A program that keeps one Client busy, and checks that every call succeeds and takes effect once.
// It uses only the interface of 3cf798d, so that resharded_clients_test.py can link it with that
// too.
//
//   steady_client PREFIX ENDPOINT
//
// It answers each line of its input with "ok" after two more rounds, and ends with the input.
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <thread>
#include <vector>

#include "cairn/kv/client.h"

namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kKeys = 8;

void expect(bool holds, const std::string& what) {
  if (holds) return;
  std::printf("error: %s\n", what.c_str());
  std::fflush(stdout);
  std::_Exit(1);
}

template <class T>
T must(cairn::kv::Result<T> result, const std::string& call) {
  if (!result) expect(false, call + ": " + result.error().message());
  return std::move(result).value();
}

void write_twice(cairn::kv::Client& client, const std::string& key, std::uint64_t round) {
  expect(must(client.put(key, "v"), "put").version == round, "a put did not run once");
  const auto sum =
      must(client.txn({.then = {cairn::kv::TxnOp::add(key + "+", 1)}}), "add").results[0].number;
  expect(sum == static_cast<std::int64_t>(round), "an add did not run once");
}

void lease_and_clear(cairn::kv::Client& client, const std::string& prefix) {
  cairn::kv::WriteOptions leased;
  leased.lease = must(client.grant_lease(600s), "grant").id;
  for (const char* name : {"a", "b", "c"})
    must(client.put(prefix + name, "v", leased), "leased put");
  must(client.keep_alive(leased.lease), "keep_alive");
  cairn::kv::RemovePrefixOptions page;
  page.limit = 2;
  page.idempotency_key = prefix;
  std::uint64_t deleted = 0;
  do {
    page.idempotency_key += '.';
    const auto step = must(client.remove_prefix(prefix, page), "remove_prefix");
    deleted += step.deleted;
    page.cursor = step.next.value_or("");
  } while (!page.cursor.empty());
  expect(deleted == 3, "a prefix delete counted " + std::to_string(deleted) + " of 3 keys");
  const auto revoked = client.revoke_lease(leased.lease);
  expect(revoked || revoked.error().committed == cairn::kv::Committed::kUnknown,
         "a revoke was refused");
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  const std::string prefix = argv[1];
  cairn::kv::ClientOptions options;
  options.timeout = options.connect_timeout = 30s;
  cairn::kv::Client client = must(cairn::kv::Client::connect({argv[2]}, options), "connect");
  std::atomic<std::uint64_t> round{1};
  const std::jthread work([&](const std::stop_token& stop) {
    for (; !stop.stop_requested(); ++round, round.notify_all()) {
      std::vector<std::jthread> writers;
      writers.reserve(kKeys);
      for (std::uint64_t i = 0; i < kKeys; ++i)
        writers.emplace_back([&, i] { write_twice(client, prefix + std::to_string(i), round); });
      lease_and_clear(client, prefix + "/" + std::to_string(round) + "/");
    }
  });
  while (std::getchar() != EOF) {
    for (int more = 0; more < 2; ++more) round.wait(round);
    std::puts("ok");
    std::fflush(stdout);
  }
  return 0;
}
