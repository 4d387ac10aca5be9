// Lists of one level of keys, compared with full lists that the test folds itself.
#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <random>

#include "tests/kv/key_value/contract.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;
using Names = std::vector<std::string>;

TEST_P(Contract, Delimiter_ListsOneLevel_OrIsRefused) {
  for (const char* name : {"", "a/", "a/1", "a/b/2", "b", "c/3"}) set(name, "v");
  ScanOptions level{.prefix = key(""), .delimiter = "/"};
  const ScanResult page = kv().scan(level).value();
  EXPECT_EQ(page.prefixes, (Names{key("a/"), key("c/")}));
  EXPECT_EQ(values_of(page.items), "vv");
  EXPECT_FALSE(page.next);
  EXPECT_EQ(outcome_of(kv().for_each(level, [](const Item&) { return true; })), "bad_request");
  level.count_only = true;
  EXPECT_EQ(outcome_of(kv().scan(level)), "bad_request");
  EXPECT_EQ(outcome_of(kv().scan({.delimiter = std::string(257, '/')})), "bad_request");
}

TEST(FoldersOfASnapshot, AreThoseOfItsRevision) {
  Store store = Store::open({.storage = Storage::kMemory}).value();
  store.write(WriteBatch().put("a/1", "").put("a/2", "").put("b/1", "")).value();
  const Snapshot snapshot = store.snapshot().value();
  store.write(WriteBatch().remove("b/1").put("c/1", "")).value();
  EXPECT_EQ(snapshot.scan({.delimiter = "/"}).value().prefixes, (Names{"a/", "b/"}));
}

class RandomFolders : public testing::Test {
 protected:
  static std::uint64_t seed() {
    const char* const given = std::getenv("CAIRN_SEED");
    return given != nullptr ? std::stoull(given) : 1;
  }
  static void adjust(Options& options) { options.partitions = 2; }
  void SetUp() override {
    std::cout << "seed " << seed() << '\n';
    ASSERT_TRUE(cluster_.start());
    ASSERT_TRUE(takes_transactions(cluster_.node(1)));
  }

  bool one_in(unsigned n) { return random_() % n == 0; }
  std::string word(std::size_t least, std::size_t most) {
    std::string text(least + random_() % (most - least + 1), ' ');
    for (char& byte : text) byte = "a//0\xff\0"[random_() % 6];
    return text;
  }
  Revision write_keys() {
    WriteBatch batch;
    for (int i = 0; i < 150; ++i) batch.put(word(1, 5), std::to_string(i));
    return cluster_.node(1).write(batch).value().revision;
  }
  Credentials user_with_scattered_rights() {
    using Action = AuthRequest::Action;
    KeyValue& kv = cluster_.node(1);
    std::vector<Grant> grants{{.prefix = "a/0", .read = true}, {.prefix = "a/a", .read = true}};
    for (int i = 0; i < 30; ++i) grants.push_back({.prefix = word(2, 4), .read = true});
    kv.auth({.action = Action::kInit}).value();
    kv.auth({.action = Action::kPutRole, .name = "some", .grants = grants}).value();
    kv.auth({.action = Action::kPutUser, .name = "ann", .roles = {"some"}}).value();
    return {.token = kv.auth({.action = Action::kCreateToken, .name = "ann"}).value().secret};
  }
  ScanOptions random_scan(Revision past) {
    ScanOptions scan{.prefix = word(0, 1), .delimiter = one_in(2) ? "/" : word(1, 2)};
    if (one_in(3)) scan.start = scan.prefix + word(1, 3);
    if (one_in(3)) scan.end = scan.prefix + word(1, 3);
    scan.limit = static_cast<std::uint32_t>(1 + random_() % (one_in(2) ? 4 : 60));
    scan.reverse = one_in(2);
    scan.keys_only = one_in(4);
    if (one_in(4)) scan.read.consistency = Consistency::kEventual;
    if (one_in(3)) scan.read.revision = past;
    scan.read.timeout = 1min;
    return scan;
  }

  /// Names with their values. A folder has the value "folder".
  using Entries = std::vector<std::pair<std::string, std::string>>;

  static Entries folded(const ScanResult& full, const ScanOptions& scan) {
    Entries all;
    for (const Item& item : full.items) {
      const std::size_t at = item.key.find(scan.delimiter, scan.prefix.size());
      if (at == std::string::npos)
        all.emplace_back(item.key, item.value);
      else
        all.emplace_back(item.key.substr(0, at) + scan.delimiter, "folder");
    }
    all.erase(std::unique(all.begin(), all.end()), all.end());
    return all;
  }

  void compare(const KeyValue& kv, const ScanOptions& scan) {
    SCOPED_TRACE(testing::PrintToString(std::tie(scan.prefix, scan.delimiter, scan.start, scan.end,
                                                 scan.limit, scan.reverse, scan.read.revision)));
    Entries listed;
    const auto walked = kv.for_each_page(scan, [&](const ScanResult& page) {
      Entries items, folders;
      for (const Item& item : page.items) items.emplace_back(item.key, item.value);
      for (const std::string& folder : page.prefixes) folders.emplace_back(folder, "folder");
      EXPECT_LE(items.size() + folders.size(), scan.limit);
      std::ranges::merge(
          items, folders, std::back_inserter(listed),
          [&](const auto& a, const auto& b) { return scan.reverse ? b < a : a < b; });
      folders_ += folders.size();
      return listed.size() < 1000;
    });
    ScanOptions plain = scan;
    plain.delimiter.clear();
    plain.limit = 1000;
    const Result<ScanResult> full = kv.scan(plain);
    ASSERT_EQ(outcome_of(walked), outcome_of(full));
    if (!full) return;
    EXPECT_EQ(listed, folded(*full, scan));
  }

  std::mt19937_64 random_{seed()};
  sim::Cluster cluster_{seed(), {.nodes = 4, .adjust = adjust}};  // Some reads go to a peer.
  std::size_t folders_ = 0;
};

TEST_F(RandomFolders, EqualAFoldedFullList_AlsoDuringASplit) {
  KeyValue& kv = cluster_.node(1);
  kv.history({.change = HistorySettings{.window = 1h}}).value();
  const Credentials ann = user_with_scattered_rights();
  cluster_.run_for(2s);
  const Revision past = write_keys();
  write_keys();
  for (int i = 0; i < 4; ++i) kv.remove_prefix(word(2, 2)).value();
  cluster_.run_for(2s);
  int during_split = 0;
  std::uint32_t partitions = 2;
  for (int round = 0; round < 180 && !HasFailure(); ++round) {
    const bool splits = kv.ask(ClusterRequest{}).value().resharding.has_value();
    if (round >= 140 && !splits && partitions < 12) kv.reshard({.count = partitions += 2}).value();
    during_split += splits ? 1 : 0;
    const std::uint64_t node = 1 + random_() % 4;
    const ScanOptions scan = random_scan(past);
    compare(one_in(2) ? cluster_.node_as(node, ann) : cluster_.node(node), scan);
  }
  EXPECT_GT(during_split, 3);
  EXPECT_GT(folders_, 150u);
}

TEST_F(RandomFolders, ThatAreLargerThanAPage_ComeInOneAnswer) {
  WriteBatch batch;
  for (int i = 0; i < 1000; ++i) batch.put(std::to_string(i % 10) + "/" + std::to_string(i), "");
  cluster_.node(1).write(batch).value();
  for (std::uint64_t node = 1; node <= 4; ++node) {
    const ScanResult page = cluster_.node(node).scan({.limit = 11, .delimiter = "/"}).value();
    EXPECT_EQ(page.prefixes.size(), 10u);
    EXPECT_FALSE(page.next);
  }
}

}  // namespace
}  // namespace cairn::kv
