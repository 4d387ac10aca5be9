// The adapter beside the real LevelDB, and what a program sees when it loses the lock.
#include "tools/examples/leveldb_adapter.h"

#include <gtest/gtest.h>
#include <leveldb/write_batch.h>

#include <atomic>
#include <condition_variable>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <future>
#include <iostream>
#include <memory>
#include <mutex>
#include <random>
#include <vector>

#include "kv/store/host/store_files.h"
#include "kv/store/host/store_impl.h"
#include "tests/kv/store/hanging_disk.h"

namespace cairn::leveldb_adapter {
namespace {

using namespace std::chrono_literals;
using Db = std::unique_ptr<leveldb::DB>;

std::string value_of(leveldb::DB& db, const std::string& key, const leveldb::ReadOptions& at = {}) {
  std::string value;
  const leveldb::Status status = db.Get(at, key, &value);
  return status.ok() ? value : status.IsNotFound() ? "absent" : "error";
}

/// Makes random calls, and says what each has returned.
class RandomUser {
 public:
  RandomUser(leveldb::DB& db, unsigned seed) : db_(db), random_(seed) {}
  ~RandomUser() {
    for (const leveldb::Snapshot* snapshot : snapshots_) db_.ReleaseSnapshot(snapshot);
  }

  std::string call() {
    const std::string key = draw_key();
    switch (random_() % 12) {
      case 0:
        return db_.Put({}, key, draw_key()).ToString();
      case 1:
        return db_.Delete({}, key).ToString();
      case 2:
        return write_batch();
      case 3:
        return take_snapshot();
      case 4:
      case 5:
        return value_of(db_, key, draw_moment());
      default:
        return move_iterator(key);
    }
  }

 private:
  std::string draw_key() {
    std::string key(random_() % 3, ' ');
    for (char& c : key) c = "\0a{}\xff"[random_() % 5];
    return random_() % 30 == 0 ? key + std::string(4089, 'k') : key;
  }
  leveldb::ReadOptions draw_moment() {
    leveldb::ReadOptions options;
    if (const std::size_t i = random_() % 6; i < snapshots_.size())
      options.snapshot = snapshots_[i];
    return options;
  }
  std::string write_batch() {
    leveldb::WriteBatch batch;
    for (auto n = random_() % 8; n > 0; --n) {
      const std::string key = draw_key();
      random_() % 3 == 0 ? batch.Delete(key) : batch.Put(key, std::to_string(random_()));
    }
    leveldb::WriteOptions options;
    options.sync = random_() % 20 == 0;
    return db_.Write(options, &batch).ToString();
  }
  std::string take_snapshot() {
    snapshots_.push_back(db_.GetSnapshot());
    if (snapshots_.size() <= 3) return "taken";
    db_.ReleaseSnapshot(snapshots_.front());
    snapshots_.pop_front();
    return "replaced";
  }
  std::string move_iterator(const std::string& key) {
    const auto move = random_() % (at_->Valid() ? 16 : 5);
    if (move == 0) at_.reset(db_.NewIterator(draw_moment()));
    if (move == 1) at_->SeekToFirst();
    if (move == 2) at_->SeekToLast();
    if (move == 3) at_->Seek(key);
    if (move == 4) at_->Seek(key + std::string(5000, 'k'));
    if (move > 4) move % 2 == 0 ? at_->Next() : at_->Prev();
    return at_->Valid() ? at_->key().ToString() + '=' + at_->value().ToString()
                        : at_->status().ToString();
  }

  leveldb::DB& db_;
  std::mt19937 random_;
  std::deque<const leveldb::Snapshot*> snapshots_;
  std::unique_ptr<leveldb::Iterator> at_{db_.NewIterator({})};
};

/// Keeps what a callback of the adapter is told.
class Reports {
 public:
  void add(const std::string& text) {
    const std::lock_guard lock(mutex_);
    latest_ = text;
    added_.notify_all();
  }
  /// Waits until the latest report contains `part`.
  testing::AssertionResult tell(const std::string& part) {
    std::unique_lock lock(mutex_);
    if (added_.wait_for(lock, 1min, [&] { return latest_.find(part) != std::string::npos; }))
      return testing::AssertionSuccess();
    return testing::AssertionFailure() << "the latest report is: " << latest_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable added_;
  std::string latest_;
};

/// Leaves only the reserve for deletes on a small disk, by a file that no flush gives back.
void fill_disk_of(kv::Store& node) {
  wal::FileSystem& disk = kv::files_of_store(node);
  const std::uint64_t used = static_cast<wal::MemoryFileSystem&>(disk).used_bytes();
  const std::string ballast((29U << 20) - used, 'b');
  ASSERT_TRUE(disk.open("/ballast", wal::OpenMode::kCreate).value()->write_at(0, ballast));
  const auto deadline = std::chrono::steady_clock::now() + 1min;
  while (!node.status().disk.full) ASSERT_LT(std::chrono::steady_clock::now(), deadline);
}

/// Puts values that cannot be compressed until one fails, and returns that error.
leveldb::Status fill(leveldb::DB& db) {
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp)
  std::string value(200'000, ' ');
  for (char& byte : value) byte = static_cast<char>(random());
  leveldb::Status status;
  for (int i = 0; i < 300 && status.ok(); ++i) status = db.Put({}, std::to_string(i), value);
  return status;
}

class LeveldbAdapter : public testing::Test {
 protected:
  LeveldbAdapter() {
    EXPECT_NE(::mkdtemp(home_.data()), nullptr);
    options_.create_if_missing = true;
  }
  ~LeveldbAdapter() override { std::filesystem::remove_all(home_); }

  static kv::TestCluster three_nodes(std::chrono::milliseconds idempotency_window = 10min) {
    const auto adjust = [=](kv::Options& node) {
      node.partitions = 4;
      node.storage = kv::Storage::kMemory;
      node.timeout = 500ms;
      node.idempotency_window = idempotency_window;
    };
    return kv::TestCluster::start(3, adjust).value();
  }

  /// The nodes up to `last_small` have a disk that fill() fills.
  static kv::TestCluster small_disks_up_to(std::uint64_t last_small) {
    const auto adjust = [=](kv::Options& node) {
      node.storage = kv::Storage::kMemory;
      if (node.node_id <= last_small) node.storage_bytes_max = 32u << 20;
    };
    return kv::TestCluster::start(3, adjust).value();
  }

  /// Returns null if that fails, and leaves the reason in `status_`.
  Db open_at(auto&& where) {
    leveldb::DB* db = nullptr;
    status_ = open(options_, where, adapter_, &db);
    return Db(db);
  }
  Db open_alone() { return open_at(kv::Options{.data_dir = home_ + "/store"}); }

  void expect_answers_of_leveldb(leveldb::DB& db, int calls, const std::function<void()>& halfway) {
    const char* const given = std::getenv("CAIRN_SEED");  // NOLINT(concurrency-mt-unsafe)
    const auto seed =
        static_cast<unsigned>(given != nullptr ? std::stoul(given) : std::random_device()());
    std::cout << "CAIRN_SEED=" << seed << '\n';
    leveldb::DB* opened = nullptr;
    ASSERT_TRUE(leveldb::DB::Open(options_, home_ + "/real", &opened).ok());
    const Db real(opened);
    RandomUser ours(db, seed), theirs(*real, seed);
    for (int i = 0; i < calls; ++i) {
      if (i == calls / 2) halfway();
      ASSERT_EQ(ours.call(), theirs.call()) << "call " << i;
    }
    EXPECT_EQ(losses_, 0);
  }

  std::string home_ = std::filesystem::temp_directory_path() / "cairn-adapter-XXXXXX";
  std::atomic<int> losses_{0};
  leveldb::Options options_;
  Options adapter_{.on_lost = [this](const leveldb::Status&) { ++losses_; }, .lock_ttl = 1h};
  leveldb::Status status_;
};

TEST_F(LeveldbAdapter, Alone_AnswersAsLevelDbDoes) {
  const Db db = open_alone();
  ASSERT_TRUE(db) << status_.ToString();
  expect_answers_of_leveldb(*db, 20'000, [&] { db->CompactRange(nullptr, nullptr); });
}

TEST_F(LeveldbAdapter, AtAFollower_AnswersAsLevelDbDoes_AlsoWhenTheLeaderStops) {
  kv::TestCluster cluster = three_nodes();
  const std::uint64_t leader = std::max<std::uint64_t>(cluster.node(1).ring("{db}").leader, 1);
  const Db db = open_at(cluster.node(leader % 3 + 1));
  ASSERT_TRUE(db) << status_.ToString();
  expect_answers_of_leveldb(*db, 1500, [&] { cluster.stop(leader); });
}

TEST_F(LeveldbAdapter, WhatIsTooLarge_IsRefused_AndABatchIsNotSplit) {
  const Db db = open_alone();
  EXPECT_TRUE(db->Put({}, std::string(4092, 'k'), "").IsInvalidArgument());
  EXPECT_EQ(value_of(*db, std::string(4092, 'k')), "absent");
  EXPECT_TRUE(db->Put({}, "large", std::string(8 << 20, 'v')).ok());
  leveldb::WriteBatch many, heavy;
  for (int i = 0; i <= 65'536; ++i) many.Put(std::to_string(i), "");
  for (int i = 0; i < 9; ++i) heavy.Put(std::to_string(i), std::string(1 << 20, 'v'));
  EXPECT_TRUE(db->Write({}, &many).IsInvalidArgument());
  EXPECT_TRUE(db->Write({}, &heavy).IsInvalidArgument());
  EXPECT_EQ(value_of(*db, "0"), "absent");
  EXPECT_EQ(losses_, 0);
}

TEST_F(LeveldbAdapter, ADatabase_ExistsFromItsCreationUntilItIsDestroyed) {
  leveldb::WriteBatch batch;
  for (int i = 0; i < 2500; ++i) batch.Put(std::to_string(i), "kept");
  options_.error_if_exists = true;
  ASSERT_TRUE(open_alone()->Write({}, &batch).ok());
  EXPECT_FALSE(open_alone());
  options_ = {};
  EXPECT_EQ(value_of(*open_alone(), "999"), "kept");
  EXPECT_TRUE(destroy(open_alone().release()).ok());
  EXPECT_FALSE(open_alone());
  options_.create_if_missing = true;
  EXPECT_EQ(value_of(*open_alone(), "999"), "absent");
}

TEST_F(LeveldbAdapter, ADestructionThatWasCutOff_IsFinishedByTheNextOpen) {
  ASSERT_TRUE(open_alone()->Put({}, "key", "left over").ok());
  ASSERT_TRUE(kv::Store::open({.data_dir = home_ + "/store"}).value().put("{db}", "destroyed"));
  EXPECT_EQ(value_of(*open_alone(), "key"), "absent");
}

TEST_F(LeveldbAdapter, ANodeWithoutAReplica_IsRefused_AndNothingIsLost) {
  auto cluster = kv::TestCluster::start(2, [](kv::Options& node) { node.replicas = 1; }).value();
  EXPECT_FALSE(open_at(cluster.node(3 - cluster.node(1).ring("{db}").nodes.at(0))));
  EXPECT_TRUE(status_.IsInvalidArgument()) << status_.ToString();
  EXPECT_EQ(losses_, 0);
}

TEST_F(LeveldbAdapter, WithoutTheCallback_NothingOpens) {
  adapter_.on_lost = nullptr;
  EXPECT_FALSE(open_alone());
  EXPECT_TRUE(status_.IsInvalidArgument());
}

TEST_F(LeveldbAdapter, AHolderThatHasNotNoticedItsLoss_IsFenced_AndToldBeforeItsCallsFail) {
  kv::TestCluster cluster = three_nodes();
  const Db first = open_at(cluster.node(1));
  ASSERT_TRUE(first->Put({}, "key", "first").ok());
  const std::unique_ptr<leveldb::Iterator> at(first->NewIterator({}));
  adapter_.wait = 0ms;
  EXPECT_FALSE(open_at(cluster.node(2)));

  kv::Store& other = cluster.node(3);
  kv::LockRequest request{.name = "{db}", .timeout = 1min};
  request.token = other.ask(request).value().token;
  request.action = kv::LockRequest::Action::kRelease;
  ASSERT_TRUE(other.ask(request));
  adapter_.wait.reset();
  const Db second = open_at(cluster.node(2));
  EXPECT_TRUE(first->Put({}, "key", "too late").IsIOError());
  EXPECT_EQ(losses_, 1);
  EXPECT_EQ(value_of(*second, "key"), "first");
  EXPECT_EQ(value_of(*first, "key"), "error");
  at->SeekToFirst();
  EXPECT_FALSE(at->Valid() || at->status().ok());
  EXPECT_EQ(losses_, 1);
}

TEST_F(LeveldbAdapter, AWriteWithoutAMajority_Waits_AndIsAppliedOnce) {
  kv::TestCluster cluster = three_nodes();
  const std::uint64_t leader = std::max<std::uint64_t>(cluster.node(1).ring("{db}").leader, 1);
  const Db db = open_at(cluster.node(leader));
  cluster.stop(leader % 3 + 1);
  cluster.stop((leader + 1) % 3 + 1);
  auto put = std::async(std::launch::async, [&] { return db->Put({}, "key", "value"); });
  EXPECT_EQ(put.wait_for(1s), std::future_status::timeout) << "It outlasts the store's timeout.";
  ASSERT_TRUE(cluster.restart(leader % 3 + 1));
  EXPECT_TRUE(put.get().ok());
  EXPECT_EQ(cluster.node(leader).get("{db}/key", {.timeout = 1min}).value().value().version, 1u);
  EXPECT_EQ(losses_, 0);
}

TEST_F(LeveldbAdapter, AWriteThatStaysUnresolved_CountsAsALostLock) {
  kv::TestCluster cluster = three_nodes(8s);
  const Db db = open_at(cluster.node(1));
  ASSERT_TRUE(db) << status_.ToString();
  cluster.stop(2);
  cluster.stop(3);
  EXPECT_TRUE(db->Put({}, "key", "value").IsIOError());
  EXPECT_EQ(losses_, 1);
  EXPECT_EQ(value_of(*db, "key"), "error");
}

TEST_F(LeveldbAdapter, ACopyWhoseDiskAloneIsFull_HandsOverToAStandby) {
  kv::TestCluster cluster = small_disks_up_to(1);
  adapter_.lock_ttl = 3s;
  const Db first = open_at(cluster.node(1));
  EXPECT_TRUE(cluster.node(1).takes_requests());
  // A write only fails until the node has heard that its peers are ready. It also does if the disk
  // has room again by the time that the adapter looks.
  std::string failure;
  const auto deadline = std::chrono::steady_clock::now() + 1min;
  while (losses_ == 0 && std::chrono::steady_clock::now() < deadline)
    failure = fill(*first).ToString();
  EXPECT_NE(failure.find("restart the program: disk_full"), std::string::npos) << failure;
  ASSERT_EQ(losses_, 1);
  EXPECT_TRUE(open_at(cluster.node(2))->Put({}, "key", "value").ok());
}

TEST_F(LeveldbAdapter, ACopyWhoseDiskFails_HandsOverToAStandby) {
  kv::TestCluster cluster = three_nodes();
  kv::Options replaced = cluster.node(1).options();
  replaced.storage = kv::Storage::kDurable;
  cluster.stop(1);
  const auto disk = std::make_shared<kv::HangingDisk>();
  kv::Store store = kv::StoreAccess::open(replaced, disk).value();
  ASSERT_TRUE(store.wait_ready(1min) && store.wait_for_replicas(3, 1min));
  adapter_.lock_ttl = 3s;
  const Db first = open_at(store);
  ASSERT_TRUE(first) << status_.ToString();
  disk->fail_writes();
  EXPECT_TRUE(fill(*first).IsIOError());
  EXPECT_EQ(losses_, 1);
  EXPECT_TRUE(open_at(cluster.node(2))->Put({}, "key", "value").ok());
}

TEST_F(LeveldbAdapter, WithAllDisksFull_OrAtAQuota_WritesOnlyFail) {
  kv::TestCluster cluster = small_disks_up_to(3);
  const Db db = open_at(cluster.node(1));
  kv::QuotaRequest quota{
      .action = kv::QuotaRequest::Action::kSet, .prefix = "{db}/", .keys_max = 3};
  ASSERT_TRUE(cluster.node(1).quotas(quota));
  cluster.node(1).drain(true);  // It takes no requests, but a standby would meet the same quota.
  EXPECT_NE(fill(*db).ToString().find("quota_exceeded"), std::string::npos);
  cluster.node(1).drain(false);
  ASSERT_TRUE(
      cluster.node(1).quotas({.action = kv::QuotaRequest::Action::kRemove, .prefix = "{db}/"}));
  EXPECT_NE(fill(*db).ToString().find("disk_full"), std::string::npos);
  EXPECT_TRUE(db->Delete({}, "0").ok());
  EXPECT_EQ(losses_, 0);
}

TEST_F(LeveldbAdapter, WithAllDisksFull_ItOpensAndDeletes) {
  kv::TestCluster cluster = small_disks_up_to(3);
  ASSERT_TRUE(open_at(cluster.node(1)));
  for (const std::uint64_t id : {1U, 2U, 3U}) fill_disk_of(cluster.node(id));
  adapter_.wait = 10s;
  for (const std::uint64_t id : {1U, 2U, 3U}) {
    const Db db = open_at(cluster.node(id));
    ASSERT_TRUE(db) << status_.ToString();
    EXPECT_FALSE(db->Put({}, "key", "value").ok());
    EXPECT_TRUE(db->Delete({}, "key").ok());
  }
}

TEST_F(LeveldbAdapter, AStandbyWithAFullDisk_IsReported) {
  kv::TestCluster cluster = small_disks_up_to(1);
  Reports reports;
  adapter_.on_replicas = [&](const leveldb::Status& replicas) { reports.add(replicas.ToString()); };
  const Db db = open_at(cluster.node(2));
  fill_disk_of(cluster.node(1));
  EXPECT_TRUE(reports.tell("the disk of node 1 is full"));
}

TEST_F(LeveldbAdapter, DestroyDB_Fails_AndTheStoreStaysLocked) {
  Db db = open_alone();
  ASSERT_TRUE(db->Put({}, "key", "kept").ok());
  EXPECT_FALSE(leveldb::DestroyDB(home_ + "/store", options_).ok());
  EXPECT_EQ(kv::Store::open({.data_dir = home_ + "/store"}).error().code, kv::Errc::kLocked);
  db.reset();
  EXPECT_FALSE(leveldb::DestroyDB(home_ + "/store", options_).ok());
  EXPECT_EQ(value_of(*open_alone(), "key"), "kept");
}

TEST_F(LeveldbAdapter, AStandby_IsToldWhatItWaitsFor_AndCanBeStopped) {
  kv::TestCluster cluster = three_nodes();
  const Db first = open_at(cluster.node(2));
  Reports reports;
  std::stop_source stop;
  adapter_.stop = stop.get_token();
  adapter_.on_waiting = [&](const std::string& reason) { reports.add(reason); };
  auto standby = std::async(std::launch::async, [&] { return open_at(cluster.node(2)); });
  EXPECT_TRUE(reports.tell("the lock {db}, which node 2 holds"));
  cluster.stop(3);
  cluster.stop(1);
  EXPECT_TRUE(reports.tell("has no leader"));
  stop.request_stop();
  EXPECT_FALSE(standby.get());
}

TEST_F(LeveldbAdapter, InAProgramsOwnStore_ReplicasThatGoAndReturn_AreReported) {
  kv::TestCluster cluster = three_nodes();
  Reports reports;
  adapter_.on_replicas = [&](const leveldb::Status& replicas) { reports.add(replicas.ToString()); };
  const Db db = open_at(cluster.node(1));
  ASSERT_TRUE(db) << status_.ToString();
  EXPECT_TRUE(reports.tell("OK"));
  cluster.stop(3);
  EXPECT_TRUE(reports.tell("node 3 is not connected"));
  ASSERT_TRUE(cluster.restart(3));
  EXPECT_TRUE(reports.tell("OK"));
}

TEST_F(LeveldbAdapter, SeveralDatabases_ShareOneStore) {
  kv::TestCluster cluster = three_nodes();
  const Db first = open_at(cluster.node(1));
  adapter_.name = "index";
  const Db second = open_at(cluster.node(1));
  ASSERT_TRUE(first->Put({}, "key", "first").ok());
  EXPECT_EQ(value_of(*second, "key"), "absent");
}

}  // namespace
}  // namespace cairn::leveldb_adapter
