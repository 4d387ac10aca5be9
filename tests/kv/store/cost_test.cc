// What calls cost in log entries and in pages, and what an idle store keeps.
#include <algorithm>
#include <fstream>
#include <map>

#include "tests/kv/store/threads.h"

namespace cairn::kv {
namespace {

class CostTest : public StoreFixture {
 protected:
  Store& open_with(std::uint32_t partitions) {
    Store& opened = open({.partitions = partitions, .storage = Storage::kMemory});
    WriteBatch spanning;
    for (int i = 0; i < 100; ++i) spanning.remove(std::to_string(i));
    EXPECT_TRUE(eventually(opened, [&] { return opened.write(spanning).has_value(); }));
    return opened;
  }
  /// An entry raises its partition's revision.
  std::vector<Revision> revisions() {
    std::map<std::uint32_t, Revision> all;
    for (int i = 0; i < 100; ++i) {
      const std::string key = std::to_string(i);
      all[store().ring(key).partition] = store().read(key).value().revision;
    }
    std::vector<Revision> in_order;
    for (const auto& [partition, revision] : all) in_order.push_back(revision);
    return in_order;
  }
};

TEST_F(CostTest, ReadsOfAbsentKeys_WriteNothing_EvenBesideAWriterOfOtherKeys) {
  open_with(8);
  // The background maintenance of a new store may write during the first attempts.
  EXPECT_TRUE(eventually(store(), [&] {
    put("other", "key");
    const std::vector<Revision> before = revisions();
    const auto read_all = [](Transaction& t) {
      for (int i = 0; i < 50; ++i) EXPECT_FALSE(t.get("absent/" + std::to_string(i)));
    };
    return store().transact(read_all).has_value() && revisions() == before;
  }));
}

TEST_F(CostTest, ReadsOfPresentKeys_NameARevisionThatHasThemAll) {
  open_with(8);
  Txn reads;
  Revision last = 0;
  for (int i = 0; i < 20; ++i) {
    last = store().put(std::to_string(i), "v").value().revision;
    reads.then.push_back(TxnOp::get(std::to_string(i)));
  }
  EXPECT_GE(store().txn(reads).value().revision, last);
}

TEST_F(CostTest, Pages_AreFull_HoweverTheKeysAreSpread) {
  open_with(16);
  std::vector<std::string> keys;
  // Runs of keys with one tag are in one partition, and have far more than its share of a page.
  for (int i = 1000; i < 1600; ++i)
    keys.push_back(std::to_string(i) + (i / 70 % 2 == 0 ? "{" + std::to_string(i / 70) + "}" : ""));
  WriteBatch batch;
  for (const std::string& key : keys) batch.put(key, "v");
  store().write(batch).value();
  for (const bool reverse : {false, true}) {
    std::vector<std::string> listed;
    const auto take = [&](const ScanResult& page) {
      EXPECT_EQ(page.items.size(), 50u);
      for (const Item& item : page.items) listed.push_back(item.key);
      return true;
    };
    store().for_each_page({.limit = 50, .reverse = reverse}, take).value();
    if (reverse) std::ranges::reverse(listed);
    EXPECT_EQ(listed, keys);
  }
}

TEST_F(CostTest, IdleStore_KeepsFourThreadsAndASmallDirectory) {
  open({.data_dir = directory()});
  put("k", "v");
  const auto threads = [] {
    int own = 0;
    for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
      std::string name;
      std::ifstream(task.path() / "comm") >> name;
      own += name.starts_with("cairn1-") ? 1 : 0;
    }
    return own;
  };
  EXPECT_TRUE(eventually(store(), [&] { return threads() <= 4; }));
  EXPECT_EQ(store().scan({.count_only = true}).value().count, 1u);  // on a new thread
  close();
  std::uintmax_t bytes = 0;
  for (const auto& file : std::filesystem::recursive_directory_iterator(directory()))
    bytes += file.is_regular_file() ? file.file_size() : 0;
  EXPECT_LT(bytes, 256u << 10);
}

}  // namespace
}  // namespace cairn::kv
