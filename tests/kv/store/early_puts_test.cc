// A lone store answers unsynced puts before it applies them, and no call can tell.
#include <cerrno>
#include <cstdint>
#include <functional>
#include <map>
#include <thread>

#include "kv/store/host/store_impl.h"
#include "tests/kv/store/threads.h"
#include "wal/memory_file_system.h"

namespace cairn::kv {
namespace {

void expect_same(const std::optional<Item>& read, const Item& put) {
  ASSERT_TRUE(read);
  EXPECT_EQ(std::tie(read->value, read->version, read->create_revision, read->mod_revision),
            std::tie(put.value, put.version, put.create_revision, put.mod_revision));
}

class EarlyPutsTest : public testing::Test {
 protected:
  EarlyPutsTest() { open(); }
  void open() {
    store_.emplace(
        StoreAccess::open(
            {.data_dir = "/store", .segment_bytes = 64u << 10, .storage = Storage::kBackgroundSync},
            disk_)
            .value());
  }
  double metric(const std::string& name) {
    for (const Sample& sample : store_->metrics())
      if (sample.name == name) return sample.value;
    return -1;
  }
  double early() { return metric("cairn_puts_answered_early_total"); }
  /// Puts a new key three times, and checks. It repeats that until all three were answered early.
  void after_early_puts(const std::function<void(const Item&)>& check) {
    EXPECT_TRUE(eventually(*store_, [&] {
      const double before = early();
      Item item{.key = "key/" + std::to_string(++keys_)};
      while (item.version < 3) {
        item.value = std::to_string(++item.version);
        const PutResult put = store_->put(item.key, item.value).value();
        EXPECT_EQ(put.version, item.version);
        EXPECT_EQ(put.created, item.version == 1);
        item.mod_revision = put.revision;
        if (put.created) item.create_revision = put.revision;
      }
      check(item);
      return early() >= before + 3;
    }));
  }

  std::shared_ptr<wal::MemoryFileSystem> disk_ = std::make_shared<wal::MemoryFileSystem>();
  std::optional<Store> store_;
  std::uint64_t keys_ = 0;
};

TEST_F(EarlyPutsTest, EveryKindOfCall_SeesThem) {
  Store& store = *store_;
  after_early_puts([&](const Item& put) { expect_same(store.get(put.key).value(), put); });
  after_early_puts(
      [&](const Item& put) { expect_same(store.snapshot()->get(put.key).value(), put); });
  after_early_puts(
      [&](const Item& put) { expect_same(store.scan({.start = put.key})->items.at(0), put); });
  after_early_puts([&](const Item&) { EXPECT_EQ(store.usage()->total.keys, keys_); });
  after_early_puts([&](const Item& put) {
    expect_same(store.put(put.key, "", {.if_revision = put.mod_revision, .return_previous = true})
                    .value()
                    .previous,
                put);
  });
  after_early_puts([&](const Item& put) {
    EXPECT_TRUE(store.remove(put.key)->deleted);
    EXPECT_TRUE(store.put(put.key, "again")->created);
  });
}

TEST_F(EarlyPutsTest, WhatTheGateOrAQuotaRefuses_IsRefused) {
  after_early_puts(
      [&](const Item&) { EXPECT_EQ(store_->put("", "v").error().code, Errc::kKeyEmpty); });
  ASSERT_TRUE(store_->ask(
      QuotaRequest{.action = QuotaRequest::Action::kSet, .prefix = "key/", .keys_max = 1}));
  for (int i = 0; i < 20; ++i)
    EXPECT_EQ(store_->put("key/more", "v").error().code, Errc::kQuotaExceeded);
}

TEST_F(EarlyPutsTest, DiskFailsInARun_AndTheProcessDies_AllAnsweredOnesAreKept) {
  for (const int count : {1, 5, 17, 700}) {
    after_early_puts([](const Item&) {});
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

TEST_F(EarlyPutsTest, ThreadsThatShareAKey_GetEachVersionOnce_AndReadTheirWrites) {
  std::array<std::map<std::uint64_t, Revision>, 3> answers;
  after_early_puts([](const Item&) {});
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
