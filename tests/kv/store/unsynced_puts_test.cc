// Puts to a lone store that syncs in the background, which run on their caller's thread.
#include <array>
#include <cerrno>
#include <cstdint>
#include <future>
#include <map>
#include <thread>

#include "kv/store/host/store_impl.h"
#include "tests/kv/store/hanging_disk.h"
#include "tests/kv/store/threads.h"
#include "wal/memory_file_system.h"

namespace cairn::kv {
namespace {

Store open_unsynced(std::shared_ptr<wal::FileSystem> disk) {
  return StoreAccess::open({.data_dir = "/store",
                            .segment_bytes = 64u << 10,
                            .storage = Storage::kBackgroundSync},
                           std::move(disk))
      .value();
}

class UnsyncedPuts : public testing::Test {
 protected:
  UnsyncedPuts() { open(); }
  void open() { store_.emplace(open_unsynced(disk_)); }

  std::shared_ptr<wal::MemoryFileSystem> disk_ = std::make_shared<wal::MemoryFileSystem>();
  std::optional<Store> store_;
};

TEST(UnsyncedPut, ThatTheDiskHoldsUp_DelaysNoGetOfAnotherThread) {
  const auto disk = std::make_shared<HangingDisk>();
  std::optional<Store> store;
  std::vector<std::future<decltype(store->get(""))>> gets;
  int delayed = 0;
  static thread_local bool holds_writes = false;
  disk->before_write = [&](const std::string& /*path*/, std::uint64_t, std::uint64_t) {
    if (!std::exchange(holds_writes, false)) return;
    gets.push_back(std::async(std::launch::async, [&] { return store->get("setting"); }));
    if (gets.back().wait_for(seconds{10}) == std::future_status::timeout) ++delayed;
  };
  store.emplace(open_unsynced(disk));
  ASSERT_TRUE(store->put("setting", "1"));
  for (int i = 1; gets.size() < 5 && delayed == 0; ++i) {
    holds_writes = i % 50 == 0;
    ASSERT_TRUE(store->put("sample", std::to_string(i)));
    ASSERT_LT(i, 100'000) << "no put has written the log on its own thread";
  }
  holds_writes = false;
  EXPECT_EQ(delayed, 0);
  for (auto& get : gets) EXPECT_EQ(get.get().value().value().value, "1");
}

TEST_F(UnsyncedPuts, DiskFailsInARun_AndTheProcessDies_AllAnsweredOnesAreKept) {
  for (const int count : {1, 5, 17, 700}) {
    PutResult last;
    for (int i = 0; i < count; ++i) last = store_->put("k", std::string(200, 'v')).value();
    disk_->fail_changes(1, EIO);
    EXPECT_FALSE(store_->put("other", "v"));
    store_.reset();
    disk_->kill_process();
    disk_->clear_faults();
    open();
    const Item kept = store_->get("k").value().value();
    EXPECT_EQ(kept.version, last.version);
    EXPECT_EQ(kept.mod_revision, last.revision);
  }
}

TEST_F(UnsyncedPuts, ThreadsThatShareAKey_GetEachVersionOnce_AndReadTheirWrites) {
  std::array<std::map<std::uint64_t, Revision>, 3> answers;
  {
    std::vector<std::jthread> threads;
    for (auto& own : answers)
      threads.emplace_back([&] {
        for (int i = 1; i <= 1000; ++i) {
          const PutResult put = store_->put("shared", "v").value();
          own[put.version] = put.revision;
          if (i % 100 != 0) continue;
          EXPECT_GE(store_->get("shared").value()->version, put.version);
        }
      });
  }
  std::map<std::uint64_t, Revision> all;
  for (auto& own : answers) all.merge(own);
  EXPECT_EQ(all.size(), 3000u);
  EXPECT_EQ(all.rbegin()->first, 3000u);
  Revision before = 0;
  for (const auto& [version, revision] : all) ASSERT_GT(revision, std::exchange(before, revision));
}

}  // namespace
}  // namespace cairn::kv
