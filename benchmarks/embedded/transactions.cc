#include "benchmarks/embedded/transactions.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <future>
#include <iostream>
#include <stdexcept>

#include "benchmarks/embedded/timing.h"
#include "benchmarks/scratch.h"

namespace cairn::embedded {
namespace {

constexpr std::size_t kKeysRead = 10, kAccounts = 1000, kJobs = 2000;

void load_records(Session& session, std::span<const Record> records) {
  for (std::size_t at = 0; at < records.size(); at += kBatchItems)
    session.load(records.subspan(at, std::min(kBatchItems, records.size() - at)));
}

/// A first pass checks every value, and warms the caches.
Measurement measure_reads(const Plan& plan, const Dataset& data, const Connect& connect) {
  const std::unique_ptr<Session> session = connect();
  load_records(*session, data.records);
  session->compact();
  for (const Record* record : data.shuffled)
    if (session->read({&record->key, 1}).at(0) != record->value)
      throw std::runtime_error("a wrong value");
  await_background_work(std::chrono::seconds{5});
  std::array<std::string, kKeysRead> keys;
  return in_threads(1, plan.slice, 16, [&](Worker& worker) {
    for (std::string& key : keys) key = data.records[worker.random() % data.records.size()].key;
    for (const std::string& value : session->read(keys))
      if (value.size() != plan.value_bytes) throw std::runtime_error("a wrong value");
  });
}

Measurement measure_transfers(const Plan& plan, const Connect& connect) {
  std::vector<Record> accounts;
  std::vector<std::string> keys;
  while (keys.size() < kAccounts) accounts.push_back({keys.emplace_back(key_of(keys.size())), "0"});
  const std::unique_ptr<Session> session = connect();
  load_records(*session, accounts);
  const Measurement rate = in_threads(1, plan.slice, 1, [&](Worker& worker) {
    const std::size_t from = worker.random() % kAccounts;
    session->transfer(keys[from], keys[(from + 1 + worker.random() % (kAccounts - 1)) % kAccounts]);
  });
  std::int64_t sum = 0;
  for (const std::string& balance : session->read(keys)) sum += std::stoll(balance);
  if (sum != 0) throw std::runtime_error("the transfers do not add up");
  return rate;
}

/// The time ends with the last claim, since a worker may sleep on for a while after a conflict.
Measurement measure_queue(unsigned workers, const Connect& connect) {
  std::vector<Record> jobs;
  while (jobs.size() < kJobs)
    jobs.push_back({std::string(kQueue) + key_of(jobs.size()), std::to_string(jobs.size())});
  std::vector<std::unique_ptr<Session>> sessions;
  while (sessions.size() < workers) sessions.push_back(connect());
  load_records(*sessions.front(), jobs);
  std::vector<std::atomic<int>> claims(kJobs);
  std::atomic_flag has_ended;  // One worker has found the queue empty, or has failed.
  const auto work = [&](Session* session) {
    const std::shared_ptr<void> tell(nullptr, [&has_ended](void*) {
      has_ended.test_and_set();
      has_ended.notify_one();
    });
    while (const std::optional<std::string> job = session->claim()) ++claims.at(std::stoul(*job));
  };
  std::vector<std::future<void>> running;
  const Measurement rate = timed([&] {
    for (const auto& session : sessions)
      running.push_back(std::async(std::launch::async, work, session.get()));
    has_ended.wait(false);
    return kJobs;
  });
  for (std::future<void>& worker : running) worker.get();
  if (std::ranges::any_of(claims, [](const std::atomic<int>& times) { return times != 1; }))
    throw std::runtime_error("a job was not claimed exactly once");
  return rate;
}

}  // namespace

std::vector<Row> measure_transactions(const Plan& plan) {
  std::vector<Row> rows;
  // Each measurement has a new store, and another store goes first in each round.
  const auto add = [&](Row row, Sync sync, const std::function<Measurement(const Connect&)>& once) {
    if (!plan.rows.empty() && !plan.rows.contains(row.id)) return;
    std::cerr << row.title << " ...\n";
    const std::size_t count = plan.stores.size();
    row.stores.resize(count);
    for (std::size_t turn = 0; turn < plan.rounds * count; ++turn) {
      const std::size_t store = (turn / count + turn) % count;
      const Scratch directory;
      row.stores[store].push_back(once(plan.stores[store].connect(directory / "store", sync)));
    }
    rows.push_back(std::move(row));
  };
  const Dataset data(plan.keys, plan.value_bytes);
  add({"txn_read", "transaction that reads ten keys"}, Sync::kBeforeItReturns,
      [&](const Connect& connect) { return measure_reads(plan, data, connect); });
  for (const Sync sync : {Sync::kBeforeItReturns, Sync::kLater}) {
    const std::string id = sync == Sync::kLater ? "_synced_later" : "";
    const std::string title = sync == Sync::kLater ? ", synced later" : ", durable";
    add({"txn_transfer" + id, "transfer" + title}, sync,
        [&](const Connect& connect) { return measure_transfers(plan, connect); });
    for (const unsigned workers : {1U, 8U, 16U}) {
      add({"txn_queue_" + std::to_string(workers).append(id),
           "queue, " + threads_text(workers).append(title)},
          sync, [workers](const Connect& connect) { return measure_queue(workers, connect); });
    }
  }
  return rows;
}

}  // namespace cairn::embedded
