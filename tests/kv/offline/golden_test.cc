// What earlier versions wrote stays readable, byte for byte as they left it; what a later one wrote
// is refused with a line that says so. golden/ is written by tests/fuzz/make_corpus.cc when a
// format gets a new version, and then kept beside the old ones.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "kv/engine/storage/common/hash.h"
#include "kv/offline/restore/restore.h"
#include "kv/offline/verify.h"
#include "kv/offline/wal_dump.h"
#include "kv/sim/oracles/value_files_check.h"
#include "tests/kv/offline/disk_tools.h"
#include "tests/kv/store/support.h"

namespace cairn::kv::sim {
namespace {

namespace fs = std::filesystem;
using Image = wal::MemoryFileSystem::Image;

std::string file(const fs::path& path) {
  std::ifstream in(path, std::ios::binary);
  EXPECT_TRUE(in) << path;
  return {std::istreambuf_iterator<char>(in), {}};
}

/// A golden node's directory: "node" has format versions 1, "node-2" an identity of version 2.
Image golden_node(const std::string& name = "node") {
  Image image;
  image.directories = {"node", "node/engine", "node/wal"};
  const fs::path root = fs::path(CAIRN_GOLDEN) / name;
  if (fs::exists(root / "events")) image.directories.insert(image.directories.end(), "node/events");
  for (const auto& entry : fs::recursive_directory_iterator(root)) {
    if (!entry.is_regular_file()) continue;
    image.files["node/" + fs::relative(entry.path(), root).generic_string()] = file(entry.path());
  }
  return image;
}

const std::map<std::string, std::string> kGoldenItems{{"key0", "value 0"},
                                                      {"key1", "value 1"},
                                                      {"key2", "value 2"},
                                                      {"key4", "value 4"},
                                                      {"once", "1"}};

void expect_golden(Story& story) {
  std::map<std::string, std::string> found;
  for (const auto& [key, item] : all_items(story, 1)) found[key] = item.value;
  EXPECT_EQ(found, kGoldenItems);
}

TEST(Golden, DirectoryOfEachVersion_IsWholeAndStarts) {
  for (const char* name : {"node", "node-2"}) {
    SCOPED_TRACE(name);
    Story story(1, 1);
    story.world.disk(1).load(golden_node(name));
    const auto report = verify_directory(story.world.disk(1), "node");
    ASSERT_TRUE(report) << report.error().message();
    for (const Finding& f : report->findings) ADD_FAILURE() << f.file << ' ' << f.what;
    ASSERT_TRUE(story.up());
    expect_golden(story);
    EXPECT_TRUE(story.put(1, "goes on", "v"));
  }
}

/// Expects every group of the node at `level`, with a kept hash that its records add up to.
void expect_sound_groups(Node& node, FeatureLevel level) {
  ASSERT_EQ(node.groups().size(), 3u);
  for (const Node::GroupStatus& status : node.groups()) {
    const auto view = node.engine()->state_view(status.group).value();
    StateView::Count counted;
    ASSERT_TRUE(view->count(counted, 1u << 20));
    EXPECT_EQ(counted.buckets, view->buckets());
    EXPECT_EQ(node.engine()->level(status.group), level);
  }
}

// The kvd of that release wrote these directories and was killed: tests/process/old_release.py.
TEST(Golden, ClusterOfAnOlderRelease_GoesOn_AtLevel10OrTheNewest) {
  for (const FeatureLevel level : {kTenthLevel, kNewestLevel}) {
    Story story(level, 3);
    for (NodeId id = 1; id <= 3; ++id) {
      story.world.disk(id).load(golden_node("cluster-6c6af68/" + std::to_string(id)));
      story.world.offer_level(id, level);
    }
    ASSERT_TRUE(story.up());
    story.world.run_for(seconds{1});
    expect_golden(story);
    EXPECT_GT(story.world.node(1).engine()->metrics().sessions, 0u);
    const auto again = story.finish(story.world.put(2, "once", "1", {.idempotency_key = "first"}));
    EXPECT_TRUE(again.value().replayed);
    EXPECT_TRUE(story.put(3, "goes on", "v"));
    story.converge();
    for (NodeId id = 1; id <= 3; ++id) expect_sound_groups(story.world.node(id), level);
  }
}

void expect_coordination_of_second_release(Story& story, bool adds_kept_ttl) {
  const Item leased = *story.finish(story.world.get(1, "leased")).value().item;
  EXPECT_EQ(story.ask(2, LeaseRequest{.id = leased.lease}).value().keys,
            std::vector<std::string>{"leased"});
  const LockState lock = story.ask(3, LockRequest{.name = "job"}).value();
  EXPECT_EQ(lock.value, "its holder");
  for (const char* key : {"fenced/a", "fenced/b", "fenced/c"}) {
    const WriteOptions stale{.fence = Fence{"job", lock.token - 1}};
    EXPECT_EQ(story.finish(story.world.put(1, key, "2", stale)).error().code, Errc::kStaleToken);
  }
  const Txn sale{.then = {TxnOp::add("shop/sold", 7)}, .idempotency_key = "sale"};
  // Its key is still known. Releases before 0.10.0 logged it without keep_ttl, as another request.
  const Result<TxnResult> again = story.ask(2, sale);
  EXPECT_TRUE(adds_kept_ttl ? again.value().replayed : again.error() == Errc::kIdempotencyMismatch);
}

void expect_history_and_policy_of_second_release(Story& story) {
  const Revision first = story.finish(story.world.get(1, "past")).value().item->create_revision;
  const auto then = story.finish(story.world.get(2, "past", {.revision = first}));
  EXPECT_TRUE(then.value().item->value.starts_with("version 1."));
  EXPECT_EQ(story.ask(3, UsageRequest{.prefix = "fenced/"}).value().total.keys, 3u);
  const Quota quota = story.ask(1, QuotaRequest{}).value().quotas.at(0);
  EXPECT_EQ(std::tuple(quota.prefix, quota.keys_max, quota.keys), std::tuple("shop/", 2u, 1u));
  const AuthState ann =
      story.ask(2, AuthRequest{.action = AuthRequest::Action::kListUsers, .name = "ann"}).value();
  EXPECT_TRUE(ann.enabled);
  EXPECT_EQ(ann.users.at(0).roles, std::vector<std::string>{"shop"});
}

void expect_every_table(Story& story, bool adds_kept_ttl = false) {
  auto items = all_items(story, 1);
  std::erase_if(items, [](const auto& item) { return item.first.starts_with("large/"); });
  for (const auto& [key, value] : kGoldenItems) EXPECT_EQ(items.at(key).value, value);
  EXPECT_EQ(items.size(), kGoldenItems.size() + 7);
  expect_coordination_of_second_release(story, adds_kept_ttl);
  expect_history_and_policy_of_second_release(story);
}

TEST(Golden, ClusterOfTheSecondRelease_KeepsEveryTable_AtLevel10OrTheNewest) {
  for (const FeatureLevel level : {kTenthLevel, kNewestLevel}) {
    Story story(level, 3);
    for (NodeId id = 1; id <= 3; ++id) {
      story.world.disk(id).load(golden_node("cluster-3cf798d/" + std::to_string(id)));
      story.world.offer_level(id, level);
    }
    ASSERT_TRUE(story.up() && story.at_level(level));
    EXPECT_GT(story.world.node(1).engine()->metrics().sessions, 0u);
    expect_every_table(story);
    story.converge();
    for (NodeId id = 1; id <= 3; ++id) expect_sound_groups(story.world.node(id), level);
  }
}

/// Starts the directories that 7eaad2bf left after a split and a merge, or amid a split.
void expect_third_release(const std::string& when, std::size_t partitions, FeatureLevel level) {
  Story story(level, 3);
  for (NodeId id = 1; id <= 3; ++id) {
    story.world.disk(id).load(golden_node("cluster-7eaad2bf-" + when + "/" + std::to_string(id)));
    story.world.offer_level(id, level);
  }
  story.world.start_all();
  EXPECT_EQ(story.world.node(1).cluster().resharding.has_value(), when == "handover");
  ASSERT_TRUE(story.ready());
  const auto settled = [&] {
    const ClusterView view = story.world.node(1).cluster();
    return !view.resharding && view.partitions.size() == partitions;
  };
  ASSERT_TRUE(story.world.run_until(settled, seconds{30}) && story.at_level(level));
  expect_every_table(story);
  story.converge();
}

TEST(Golden, ReshardedClusterOfTheThirdRelease_KeepsEveryTable_AtLevel10OrTheNewest) {
  for (const FeatureLevel level : {kTenthLevel, kNewestLevel}) {
    expect_third_release("merged", 3, level);
    expect_third_release("handover", 4, level);
  }
}

/// Gives each node its directory of a golden cluster, in which verification must find no fault.
void load_whole_cluster(Story& story, const std::string& name, FeatureLevel level) {
  for (NodeId id = 1; id <= story.world.nodes(); ++id) {
    story.world.disk(id).load(golden_node(name + "/" + std::to_string(id)));
    story.world.offer_level(id, level);
    const auto report = verify_directory(story.world.disk(id), "node");
    ASSERT_TRUE(report) << report.error().message();
    for (const Finding& f : report->findings) ADD_FAILURE() << f.file << ' ' << f.what;
  }
}

void expect_tables_of_fourth_release(Story& story, const std::string& replace_after,
                                     bool adds_kept_ttl = false) {
  expect_every_table(story, adds_kept_ttl);
  const std::vector<ConfigValue> settings{{"leader_node", "2"}, {"replace_after", replace_after}};
  EXPECT_EQ(story.ask(1, ConfigRequest{}).value().versions.at(0).values, settings);
}

TEST(Golden, ClusterOfTheFourthRelease_KeepsEveryTable_AtLevel10OrTheNewest) {
  for (const FeatureLevel level : {kTenthLevel, kNewestLevel}) {
    Story story(level, 3);
    load_whole_cluster(story, "cluster-63f4cf4a", level);
    ASSERT_TRUE(story.up() && story.at_level(level));
    expect_tables_of_fourth_release(story, "1h");
    EXPECT_TRUE(story.put(3, "goes on", "v"));
    story.converge();
    for (NodeId id = 1; id <= 3; ++id) {
      expect_sound_groups(story.world.node(id), level);
    }
  }
}

// Node 4 was killed first, so its directory still has the replica that node 1 has taken over.
TEST(Golden, ClusterThatHasReplacedANode_ServesWithoutIt_AndTakesItBack) {
  for (const FeatureLevel level : {kTenthLevel, kNewestLevel}) {
    Story story(level, 4, [](Options& o) { o.replace_after = seconds{5}; });
    load_whole_cluster(story, "cluster-63f4cf4a-replaced", level);
    for (NodeId id = 1; id <= 3; ++id) ASSERT_TRUE(story.world.start(id));
    ASSERT_TRUE(story.ready());
    expect_tables_of_fourth_release(story, "1s");
    EXPECT_TRUE(story.put(3, "goes on", "v"));
    story.converge();
    EXPECT_TRUE(story.world.node(1).cluster().nodes.at(3).vacated);
    for (NodeId id = 1; id <= 3; ++id) EXPECT_EQ(story.world.node(id).groups().size(), 3u);

    ASSERT_TRUE(story.up());
    const auto has_its_share = [&] {
      const ClusterView view = story.world.node(1).cluster();
      return !view.nodes.at(3).vacated && !view.change_under_way &&
             std::ranges::any_of(story.world.node(4).groups(),
                                 [](const auto& g) { return g.group != kMetadataGroup; });
    };
    ASSERT_TRUE(story.world.run_until(has_its_share, seconds{60})) << story.states();
    ASSERT_TRUE(story.ready() && story.at_level(level));
    story.converge();
    expect_same(all_items(story, 4), all_items(story, 1));
  }
}

/// Reads the values from each node's own replicas. The release has overwritten two of them.
void expect_large_values(Story& story, std::string_view deleted = "bd") {
  story.converge();
  const ReadOptions local{.consistency = Consistency::kEventual};
  for (char letter = 'a'; letter <= 'p'; ++letter) {
    std::string value{letter, ' ', letter == 'a' || letter == 'c' ? '2' : '1'};
    value.resize(1100, letter);
    if (deleted.find(letter) != std::string_view::npos) value = "-";
    for (NodeId id = 1; id <= 3; ++id)
      EXPECT_EQ(story.get(id, std::string("large/") + letter, local), value);
  }
}

/// The kept answer still lists large/b, which was deleted afterwards.
void expect_kept_result(Story& story) {
  const Txn listing{.then = {TxnOp::list("large/", 10, {"large/b", "large/d"})},
                    .idempotency_key = "listing",
                    .result = "its result"};
  const TxnResult kept = story.ask(2, listing).value();
  EXPECT_TRUE(kept.replayed);
  EXPECT_EQ(kept.result, "its result");
  EXPECT_EQ(kept.results.at(0).items.at(0).key, "large/b");
}

ValueFileMetrics value_files_of(Story& story, NodeId id) {
  return story.world.node(id).engine()->metrics().value_files;
}

/// A file is collected once a third of it is dead. The values that died under the release must
/// count toward that, since the three that are deleted here are less than a third.
void expect_dead_values_to_be_collected(Story& story) {
  for (const char* key : {"large/e", "large/f", "large/g"})
    ASSERT_TRUE(story.finish(story.world.remove(1, key)));
  story.converge();
  for (NodeId id = 1; id <= 3; ++id) ASSERT_TRUE(story.world.stop(id));  // A stop flushes.
  ASSERT_TRUE(story.up());
  for (NodeId id = 1; id <= 3; ++id) {
    const auto is_collected = [&] {
      const ValueFileMetrics files = value_files_of(story, id);
      return files.live_bytes == files.bytes && files.retired_bytes == 0;
    };
    EXPECT_TRUE(story.world.run_until(is_collected, seconds{10}));
    EXPECT_FALSE(story.world.disk(id).image().files.contains("node/engine/000001.val"));
  }
  expect_large_values(story, "bdefg");
}

TEST(Golden, ClusterOfTheFifthRelease_KeepsItsLargeValues_AndCollectsTheDeadOnes) {
  for (const FeatureLevel level : {kTenthLevel, kNewestLevel}) {
    Story story(level, 3);
    load_whole_cluster(story, "cluster-4f4d1fe0", level);
    ASSERT_TRUE(story.up() && story.at_level(level));
    expect_tables_of_fourth_release(story, "1h");
    expect_kept_result(story);
    expect_large_values(story);
    for (NodeId id = 1; id <= 3; ++id)
      EXPECT_LT(value_files_of(story, id).live_bytes, value_files_of(story, id).bytes);
    EXPECT_GT(check_value_files(story.world), 0u);

    expect_dead_values_to_be_collected(story);
    EXPECT_GT(check_value_files(story.world), 0u);
    for (NodeId id = 1; id <= 3; ++id) expect_sound_groups(story.world.node(id), level);
  }
}

using GoldenStore = StoreFixture;

// tests/process/programs/killed_store.cc wrote 30 steps, and flushed after 20. A kill loses none of
// them.
TEST_F(GoldenStore, WithBackgroundSyncs_KeepsEveryWriteAfterAKill_InEitherStorage) {
  for (const Storage storage : {Storage::kBackgroundSync, Storage::kDurable}) {
    Options copy = options(storage == Storage::kDurable ? "durable" : "background");
    copy.storage = storage;
    copy.timeout = seconds{30};
    fs::copy(fs::path(CAIRN_GOLDEN) / "store-63f4cf4a-background-sync", copy.data_dir,
             fs::copy_options::recursive);
    ASSERT_TRUE(fs::exists(fs::path(copy.data_dir) / "wal/unsynced"));
    open(copy);
    for (const char* key : {"a", "b", "c", "d", "e"}) EXPECT_EQ(get(key), "29");
    for (int step = 0; step < 30; ++step)
      EXPECT_EQ(get("step/" + std::to_string(step)), std::to_string(step));
    const Revision last = store().get("step/29").value().value().mod_revision;
    EXPECT_GT(store().put("goes on", "v").value().revision, last);
    close();
    const auto report = verify_directory(copy.data_dir);
    ASSERT_TRUE(report) << report.error().message();
    for (const Finding& f : report->findings) ADD_FAILURE() << f.file << ' ' << f.what;
  }
}

/// Restores the golden backup on the empty disk of each node.
void restore_golden(Story& story, const std::string& name) {
  std::uint64_t chance = 1;
  for (NodeId id = 1; id <= story.world.nodes(); ++id) {
    wal::MemoryFileSystem& disk = story.world.disk(id);
    auto backup = disk.open("backup", wal::OpenMode::kCreateTruncate);
    ASSERT_TRUE((*backup)->write_at(0, file(fs::path(CAIRN_GOLDEN) / name)));
    RestoreOptions options;
    options.backup = "backup";
    options.data_dir = "node";
    options.keep_tokens = true;
    options.cluster = story.world.options_of(id).cluster;
    options.node_id = options.cluster.empty() ? 0 : id;
    const auto restored = restore_backup(
        disk, options, [&] { return ++chance; }, nullptr);
    ASSERT_TRUE(restored) << restored.error().message();
  }
}

TEST(Golden, BackupOfVersion1_IsRestored) {
  Story story(2, 1);
  restore_golden(story, "backup");
  ASSERT_TRUE(story.up());
  for (const Node::GroupStatus& status : story.world.node(1).groups())
    EXPECT_GE(story.world.node(1).engine()->level(status.group), kTenthLevel) << "it is ready";
  expect_golden(story);
}

TEST(Golden, CompressedBackupOfTheFourthRelease_IsRestoredWithEveryTable) {
  Story story(Story::options(2, 3));
  restore_golden(story, "backup-63f4cf4a");
  ASSERT_TRUE(story.up() && story.at_level());
  expect_tables_of_fourth_release(story, "1h");
}

TEST(Golden, BackupOfTheFifthRelease_IsRestoredWithItsLargeValues_AtLevel10OrTheNewest) {
  for (const FeatureLevel level : {kTenthLevel, kNewestLevel}) {
    Story story(level, 3);
    for (NodeId id = 1; id <= 3; ++id) story.world.offer_level(id, level);
    restore_golden(story, "backup-4f4d1fe0");
    ASSERT_TRUE(story.up() && story.at_level(level));
    expect_tables_of_fourth_release(story, "1h");
    expect_kept_result(story);
    expect_large_values(story);
  }
}

void expect_every_table_and_a_long_lease(const std::string& release,
                                         FeatureLevel lowest = kTenthLevel) {
  for (FeatureLevel level = lowest; level <= kNewestLevel; ++level) {
    for (const bool restores : {false, true}) {
      Story story(level, 3);
      for (NodeId id = 1; id <= 3; ++id) story.world.offer_level(id, level);
      restores ? restore_golden(story, "backup-" + release)
               : load_whole_cluster(story, "cluster-" + release, level);
      ASSERT_TRUE(story.up() && story.at_level(level));
      expect_tables_of_fourth_release(story, "1h", lowest >= kEleventhLevel);
      expect_kept_result(story);
      expect_large_values(story);
      const Item counter = story.finish(story.world.get(1, "large/year")).value().item.value();
      EXPECT_EQ(counter.value, "2");
      EXPECT_EQ(story.ask(2, LeaseRequest{.id = counter.lease}).value().ttl,
                std::chrono::days{365});
    }
  }
}

TEST(Golden, ClusterAndBackupOfTheSixthRelease_KeepEveryTable_AndALeaseOfAYear) {
  expect_every_table_and_a_long_lease("fa13db68");
}

TEST(Golden, ClusterAndBackupOfTheSeventhRelease_KeepEveryTable_AndALeaseOfAYear) {
  expect_every_table_and_a_long_lease("02a2d591");
}

TEST(Golden, ClusterAndBackupOfTheEighthRelease_KeepEveryTable_AndALeaseOfAYear) {
  expect_every_table_and_a_long_lease("b518b176");
}

TEST(Golden, ClusterAndBackupOfTheNinthRelease_KeepEveryTable_AndALeaseOfAYear) {
  expect_every_table_and_a_long_lease("01b90243");
}

TEST(Golden, ClusterAndBackupOfTheTenthRelease_KeepEveryTable_AndALeaseOfAYear) {
  expect_every_table_and_a_long_lease("3ba00183", kEleventhLevel);
}

TEST(Golden, LogOfVersion1_IsDumped) {
  wal::MemoryFileSystem disk;
  disk.load(golden_node());
  int entries = 0;
  ASSERT_TRUE(dump_wal(disk, "node", [&](const WalLine& line) {
    entries += line.kind == "entry";
    EXPECT_NE(line.kind, "bad") << line.note;
    EXPECT_EQ(line.note.find("does not decode"), std::string::npos);
  }));
  EXPECT_GE(entries, 8);
}

void set64(std::string& bytes, std::size_t at, std::uint64_t value) {
  for (std::size_t i = 0; i < 8; ++i) bytes[at + i] = static_cast<char>(value >> (8 * i));
}

/// As kv/cluster/identity/sealed_file.cc does.
void seal(std::string& file) {
  const std::string_view all = file;
  set64(file, 24, hash64(all.substr(32), hash64(all.substr(0, 24))));
}

/// Starts from the image; the error must be one of version.
void expect_newer(const Image& image) {
  Story story(3, 1);
  story.world.disk(1).load(image);
  const Image before = story.world.disk(1).image();
  const auto started = story.world.start(1);
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, Errc::kNewerFormat) << started.error().message();
  EXPECT_NE(started.error().message().find("newer"), std::string::npos)
      << started.error().message();
  const auto report = verify_directory(story.world.disk(1), "node");
  ASSERT_TRUE(report);
  ASSERT_FALSE(report->findings.empty());
  EXPECT_NE(report->findings.front().advice.find("version"), std::string::npos);
}

TEST(Golden, NewerLog_IsRefusedAndSaysSo) {
  Image image = golden_node();
  std::string& segment = image.files.at("node/wal/wal-0000000000000001");
  segment[8] = 2;
  set64(segment, 120, hash64(std::string_view(segment).substr(0, 120)));
  expect_newer(image);
}

TEST(Golden, NewerIdentity_IsRefusedAndSaysSo) {
  Image image = golden_node();
  std::string& identity = image.files.at("node/identity");
  identity[10] = 4;
  seal(identity);
  expect_newer(image);
}

// Version 1 did not note that there is a log: a database that was never flushed tells of it.
TEST(Golden, IdentityOfVersion1_WhoseLogIsGone_IsNoFreshStart) {
  Story story(4, 1);
  story.world.offer_level(1, kFirstLevel);
  ASSERT_TRUE(story.up());
  ASSERT_TRUE(story.put(1, "k", "v"));
  story.world.crash(1, CrashKind::kPower);
  story.world.offer_level(1, kNewestLevel);
  Image image = story.world.disk(1).image();
  std::string& identity = image.files.at("node/identity");
  identity.pop_back();
  identity[10] = 1;
  set64(identity, 16, identity.size() - 32);
  seal(identity);
  story.world.disk(1).load(image);
  ASSERT_TRUE(story.up());
  EXPECT_EQ(story.get(1, "k"), "v");
  story.world.crash(1, CrashKind::kPower);
  std::erase_if(image.files, [](const auto& f) { return f.first.starts_with("node/wal/"); });
  story.world.disk(1).load(image);
  const auto started = story.world.start(1);
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, Errc::kCorrupt);
}

}  // namespace
}  // namespace cairn::kv::sim
