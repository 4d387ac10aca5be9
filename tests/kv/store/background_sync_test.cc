// A store with Storage::kBackgroundSync, on a disk whose power is cut.
#include <algorithm>
#include <cstdlib>
#include <random>

#include "kv/store/host/store_impl.h"
#include "tests/kv/store/hanging_disk.h"
#include "tests/kv/store/threads.h"
#include "wal/memory_file_system.h"

namespace cairn::kv {
namespace {

using Disk = wal::MemoryFileSystem;

class BackgroundSyncTest : public testing::Test {
 protected:
  Store& open(Storage storage = Storage::kBackgroundSync) {
    store_.reset();
    const Options options{.data_dir = "/store",
                          .partitions = partitions_,
                          .segment_bytes = 64u << 10,
                          .storage = storage};
    store_.emplace(StoreAccess::open(options, disk_).value());
    EXPECT_TRUE(eventually(*store_, [&] { return store_->write(accounts(-1), {}).has_value(); }));
    return *store_;
  }
  /// One transaction in all partitions. Step -1 changes nothing.
  static WriteBatch accounts(int step) {
    WriteBatch batch;
    for (const char* key : {"a", "b", "c", "d", "e"})
      step < 0 ? batch.remove(std::string("none/") + key) : batch.put(key, std::to_string(step));
    if (step >= 0) batch.put("step/" + std::to_string(step), std::string(3000, 'x'));
    return batch;
  }
  void cut_power(Disk::Crash how, std::uint64_t seed = 0) {
    disk_->fail_changes(1, EIO);
    store_.reset();
    disk_->crash(how, seed);
  }
  /// Checks that the store has the first steps, each of them whole, and returns their number.
  int whole_steps() {
    const int steps =
        static_cast<int>(store_->scan({.prefix = "step/", .count_only = true})->count);
    for (const char* key : {"a", "b", "c", "d", "e"})
      EXPECT_EQ(store_->get(key).value().value_or(Item{.value = "-1"}).value,
                std::to_string(steps - 1));
    return steps;
  }

  std::uint32_t partitions_ = 1;
  std::shared_ptr<Disk> disk_ = std::make_shared<Disk>();
  std::optional<Store> store_;
};

TEST_F(BackgroundSyncTest, PowerCuts_KeepAPrefixWithAllThatWasFlushed_AndNoRevisionComesTwice) {
  const char* const given = std::getenv("CAIRN_SEED");
  const std::uint64_t seed = given != nullptr ? std::stoull(given) : std::random_device()();
  SCOPED_TRACE("CAIRN_SEED=" + std::to_string(seed));
  std::mt19937_64 random(seed);
  for (const std::uint32_t partitions : {1u, 3u}) {
    partitions_ = partitions;
    store_.reset();
    disk_ = std::make_shared<Disk>();
    int flushed = 0, answered = 0;
    Revision newest = 0;
    for (int life = 0; life < 8; ++life) {
      Store& store = open();
      int steps = whole_steps();
      ASSERT_GE(steps, flushed);
      ASSERT_LE(steps, answered);
      for (int left = static_cast<int>(random() % 300); left > 0; --left) {
        const Revision revision = store.write(accounts(steps++)).value().revision;
        ASSERT_GT(revision, std::exchange(newest, revision));
        if (random() % 100 == 0 && store.flush()) flushed = steps;
        if (random() % 100 == 0) store.async_compact({});  // Tables must not get ahead of the log.
      }
      answered = steps;
      cut_power(Disk::Crash::kRandomTorn, random());
    }
    open(Storage::kDurable);
    EXPECT_GE(whole_steps(), flushed);
  }
}

TEST_F(BackgroundSyncTest, Puts_ShareTheirSyncs_AndBecomeDurableByThemselves) {
  Store& store = open();
  const std::uint64_t before = disk_->calls(Disk::Call::kSync);
  for (int i = 0; i < 200; ++i) store.put("k", "value " + std::to_string(i)).value();
  EXPECT_LT(disk_->calls(Disk::Call::kSync) - before, 100u);
  EXPECT_TRUE(eventually(store, [&] {
    return std::ranges::any_of(disk_->durable_image().files, [](const auto& file) {
      return file.second.find("value 199") != std::string::npos;
    });
  }));
  cut_power(Disk::Crash::kLoseUnsynced);
  EXPECT_EQ(open().get("k").value()->value, "value 199");
}

TEST_F(BackgroundSyncTest, RevisionOfALostWrite_IsSkipped_AndEndsAWatchThatSawIt) {
  Revision lost = 0;
  // The sync in the background may come between the put and the cut.
  for (int i = 0; i < 100 && (i == 0 || store_->get("k").value()->mod_revision == lost); ++i) {
    open().put("k", "kept").value();
    store_->flush().value();
    lost = store_->put("k", "lost").value().revision;
    cut_power(Disk::Crash::kLoseUnsynced);
    open();
  }
  const Item kept = store_->get("k").value().value();
  ASSERT_EQ(kept.value, "kept");
  EXPECT_GE(time_of(store_->put("k", "new").value().revision) - time_of(kept.mod_revision),
            seconds{1});
  EXPECT_EQ(store_->ask(EventsRequest{{.prefix = "k", .after = lost}}).error().code,
            Errc::kCompacted);
}

TEST_F(BackgroundSyncTest, RevisionOfALostWrite_StillEndsAWatch_AfterManyMoreKills) {
  Revision lost = 0;
  for (int i = 0; i < 100 && (i == 0 || store_->get("k").value()->mod_revision == lost); ++i) {
    open().put("k", "kept").value();
    store_->flush().value();
    lost = store_->put("k", "lost").value().revision;
    cut_power(Disk::Crash::kLoseUnsynced);
    open();
  }
  for (int kill = 0; kill < 20; ++kill) {  // A partition keeps 16 gaps.
    store_->put("other", "v").value();
    cut_power(Disk::Crash::kKeepAll);
    const auto batch = open().ask(EventsRequest{{.prefix = "k", .after = lost}});
    ASSERT_EQ(batch ? Errc::kInternal : batch.error().code, Errc::kCompacted) << "kill " << kill;
  }
}

TEST_F(BackgroundSyncTest, RevisionsThatMayBeLost_AreSkipped_AfterACleanStopWithoutAWrite) {
  const Revision before = open().put("k", "v").value().revision;
  cut_power(Disk::Crash::kKeepAll);
  ASSERT_TRUE(StoreAccess::open({.data_dir = "/store", .segment_bytes = 64u << 10}, disk_));
  EXPECT_GE(time_of(open().put("k", "w").value().revision) - time_of(before), seconds{1});
}

TEST_F(BackgroundSyncTest, KilledProcess_LosesNothing) {
  Store& store = open();
  for (int step = 0; step < 50; ++step) store.write(accounts(step)).value();
  cut_power(Disk::Crash::kKeepAll);
  open();
  EXPECT_EQ(whole_steps(), 50);
}

TEST_F(BackgroundSyncTest, FailedSync_IsToldByFlush_AndFencesTheStore) {
  Store& store = open();
  disk_->fail(Disk::Call::kSync, 1, EIO, true);
  (void)store.put("k", "v");
  EXPECT_EQ(store.flush().error().code, Errc::kIo);
  EXPECT_FALSE(store.put("k", "w"));
}

TEST_F(BackgroundSyncTest, CleanStop_LeavesAnOrdinaryDirectory) {
  open().put("k", "v").value();
  store_.reset();
  EXPECT_FALSE(disk_->exists("/store/wal/unsynced").value());
  disk_->crash(Disk::Crash::kLoseUnsynced);
  EXPECT_EQ(open(Storage::kDurable).get("k").value()->value, "v");
}

TEST(BackgroundSyncThatHangs, EndsPutsWithinTheirTimeout_AndHoldsUpNoRead) {
  // Small values wait because their revisions are far ahead, and large ones for a new segment.
  for (const std::size_t size : {1, 30'000}) {
    const auto disk = std::make_shared<HangingDisk>();
    const Options options{
        .data_dir = "/store", .segment_bytes = 64u << 10, .storage = Storage::kBackgroundSync};
    Store store = StoreAccess::open(options, disk).value();
    store.put("read", "v").value();
    disk->hang(true);
    auto refused = std::async(std::launch::async, [&] {
      Result<PutResult> put;
      (void)eventually(store, [&] {
        put = store.put("k", std::string(size, 'v'), {.timeout = milliseconds{200}});
        return !put;
      });
      return !put && put.error().code == Errc::kOutcomeUnknown && store.get("read").has_value();
    });
    EXPECT_EQ(refused.wait_for(seconds{30}), std::future_status::ready);
    disk->hang(false);
    EXPECT_TRUE(refused.get());
    EXPECT_TRUE(store.put("k", "again"));
  }
}

TEST(BackgroundSyncOption, WithPeers_IsRefused) {
  const Options member{.data_dir = "never",
                       .node_id = 1,
                       .peer = "127.0.0.1:1",
                       .storage = Storage::kBackgroundSync};
  EXPECT_EQ(Store::open(member).error().code, Errc::kConfiguration);
}

}  // namespace
}  // namespace cairn::kv
