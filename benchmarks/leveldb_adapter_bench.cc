// One thread's calls of leveldb::DB: on LevelDB, on the adapter alone, and at a follower of three.
#include <benchmark/benchmark.h>
#include <leveldb/write_batch.h>

#include <cstdlib>
#include <filesystem>
#include <memory>
#include <optional>
#include <random>
#include <string>

#include "tools/examples/leveldb_adapter.h"

namespace {

enum class Call { kPut, kSyncedPut, kGet };

void make_calls(benchmark::State& state, Call call, leveldb::DB& db) {
  constexpr unsigned kKeyCount = 100'000;
  const std::string value(100, 'v');
  bool is_ok = true;
  for (unsigned key = 0; key < kKeyCount;) {
    leveldb::WriteBatch batch;
    for (int i = 0; i < 1000; ++i) batch.Put(std::to_string(key++), value);
    is_ok = is_ok && db.Write({}, &batch).ok();
  }
  leveldb::WriteOptions options;
  options.sync = call == Call::kSyncedPut;
  std::minstd_rand random(std::random_device{}());
  for (std::string read; is_ok && state.KeepRunning();) {
    const std::string key = std::to_string(random() % kKeyCount);
    is_ok = (call == Call::kGet ? db.Get({}, key, &read) : db.Put(options, key, value)).ok();
  }
  state.SetItemsProcessed(state.iterations());
  if (!is_ok) state.SkipWithError("a call has failed");
}

/// The argument is the number of Cairn's nodes, or 0 for LevelDB.
void calls(benchmark::State& state, Call call) {
  std::string home = std::filesystem::temp_directory_path() / "cairn-adapter-XXXXXX";
  if (::mkdtemp(home.data()) == nullptr) return state.SkipWithError("there is no directory");
  leveldb::Options options;
  options.create_if_missing = true;
  const cairn::leveldb_adapter::Options adapter{.on_lost = [](const leveldb::Status&) {}};
  std::optional<cairn::kv::TestCluster> cluster;
  leveldb::DB* db = nullptr;
  leveldb::Status status;
  if (state.range() == 0) {
    status = leveldb::DB::Open(options, home, &db);
  } else if (state.range() == 1) {
    status = cairn::leveldb_adapter::open(options, {.data_dir = home}, adapter, &db);
  } else {
    cluster = cairn::kv::TestCluster::start(3).value();
    const auto follower = cluster->node(1).ring("{db}").leader % 3 + 1;
    status = cairn::leveldb_adapter::open(options, cluster->node(follower), adapter, &db);
  }
  if (status.ok())
    make_calls(state, call, *std::unique_ptr<leveldb::DB>(db));
  else
    state.SkipWithError(status.ToString().c_str());
  std::filesystem::remove_all(home);
}

void on_each_store(benchmark::internal::Benchmark* one) {
  one->ArgName("nodes")->Arg(0)->Arg(1)->Arg(3)->UseRealTime();
}

BENCHMARK_CAPTURE(calls, put, Call::kPut)->Apply(on_each_store);
BENCHMARK_CAPTURE(calls, synced_put, Call::kSyncedPut)->Apply(on_each_store);
BENCHMARK_CAPTURE(calls, get, Call::kGet)->Apply(on_each_store);

}  // namespace
