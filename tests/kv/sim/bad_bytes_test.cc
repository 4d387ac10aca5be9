// Bad bytes stop a node only if something needs them. Bytes that the disk cannot read are bad too,
// unless the error passes.
#include <gtest/gtest.h>

#include <cerrno>
#include <string>

#include "kv/engine/storage/database.h"
#include "kv/offline/verify.h"
#include "tests/kv/sim/damage_story.h"

namespace cairn::kv::sim {
namespace {

/// A lone node has one value file. Its first value is that of the key "a".
class DeadValueStory : public DamageStory {
 public:
  static constexpr int kKeys = 200;
  static constexpr std::uint64_t kInHead = 9, kInValue = 1000;

  explicit DeadValueStory(bool scrubs)
      : DamageStory(Story::options(1, 1, [scrubs](Options& o) {
          o.value_file_threshold = 7;
          if (!scrubs) o.scrub_bytes_per_second = 0;
        })) {
    EXPECT_TRUE(up());
    world.run_for(seconds{3});
    EXPECT_TRUE(restart(1));
    put_until_ok(1, "a", std::string(scrubs ? 3'000 : 30'000, 'a'));
    put_many(1, 0, kKeys);
    EXPECT_TRUE(restart(1));
    path = file_with(1, "engine/", std::string(3'000, 'a'));
  }

  void expect_that_the_file_goes() {
    world.run_for(seconds{40});
    ASSERT_FALSE(set_aside(1)) << note(1);
    EXPECT_FALSE(world.disk(1).exists(path).value());
    EXPECT_NE(world.recent_log().find(path + " at "), std::string::npos) << "it warns";
    ASSERT_TRUE(restart(1));
    expect_all(1, kKeys);
  }

  std::string path;
};

TEST(SimDeadValue, FlippedBit_MetByTheScrubOrByACollection_CostsOnlyItsFile) {
  for (const bool scrubs : {true, false}) {
    for (const std::uint64_t at : {DeadValueStory::kInHead, DeadValueStory::kInValue}) {
      SCOPED_TRACE(std::to_string(at) + (scrubs ? ", scrub" : ", collection"));
      DeadValueStory story(scrubs);
      story.put_until_ok(1, "a", "");
      story.world.disk(1).flip_bit(story.path, at, 0);
      if (!scrubs) {
        ASSERT_TRUE(story.restart(1));
      }
      story.expect_that_the_file_goes();
    }
  }
}

TEST(SimDeadValue, FlippedBit_IsANoteOfVerify_AndAFindingWhileTheValueLives) {
  for (const bool is_dead : {true, false}) {
    DeadValueStory story(true);
    if (is_dead) story.put_until_ok(1, "a", "");
    ASSERT_TRUE(story.world.stop(1));
    for (const std::uint64_t at : {DeadValueStory::kInValue, DeadValueStory::kInHead}) {
      story.world.disk(1).flip_bit(story.path, at, 0);
      const DirectoryReport report = verify_directory(story.world.disk(1), "node").value();
      ASSERT_EQ(report.findings.empty(), is_dead) << at;
      EXPECT_TRUE((is_dead ? report.notes.at(0) : report.findings[0].file).starts_with(story.path));
    }
  }
}

TEST(SimDeadValue, BadSector_CostsOnlyItsFile) {
  DeadValueStory story(true);
  story.put_until_ok(1, "a", "");
  story.world.disk(1).set_bad_sector(story.path, 0);
  story.expect_all(1, DeadValueStory::kKeys);
  story.expect_that_the_file_goes();
}

/// Node 2 has just started, and has tables and a value file.
class BadSectorStory : public DamageStory {
 public:
  static constexpr int kKeys = 150;

  explicit BadSectorStory(bool scrubs, std::size_t nodes = 3)
      : DamageStory(Story::options(1, nodes, [scrubs](Options& o) {
          if (!scrubs) o.scrub_bytes_per_second = 0;
        })) {
    EXPECT_TRUE(up() && at_level());
    put_until_ok(1, "large", large);
    put_many(1, 0, kKeys);
    converge();
    EXPECT_TRUE(restart(2));
  }

  /// Makes the sector bad that holds `text`, in one of these files.
  void spoil(const std::string& part, const std::string& text) {
    path = file_with(2, part, text);
    offset = world.disk(2).read_file(path).find(text);
    world.disk(2).set_bad_sector(path, offset);
  }
  std::string get_here(const std::string& key) {
    return get(2, key, {.consistency = Consistency::kEventual});
  }
  void expect_healing() {
    world.run_for(seconds{15});
    ASSERT_NE(note(2).find(path + " at "), std::string::npos) << path << ": " << note(2);
    ASSERT_TRUE(ready(seconds{30}));
    converge();
    EXPECT_EQ(get_here("large"), large);
  }

  const std::string large = std::string(3'000, 'l');
  std::string path;
  std::uint64_t offset = 0;
};

TEST(SimBadSector, MetByTheScrub_IsNamedAndHeals) {
  for (const auto& [part, text] :
       {std::pair{"engine/0", "llll"}, {"engine/0", "value-42"}, {"engine/CURRENT", ""}}) {
    BadSectorStory story(true);
    story.spoil(part, text);
    story.expect_healing();
  }
}

TEST(SimBadSector, MetByAGet_IsNamedAndHeals) {
  for (const auto& [key, text] : {std::pair{"large", "llll"}, {"k42", "value-42"}}) {
    BadSectorStory story(false);
    story.spoil("engine/0", text);
    EXPECT_TRUE(story.get_here(key).starts_with("?"));
    story.expect_healing();
  }
}

TEST(SimBadSector, MetByAStart_IsNamedByVerifyToo_AndHeals) {
  for (const auto& [part, text] : {std::pair{"wal/wal-", ""},
                                   {"wal/wal-", "value-42"},
                                   {"engine/MANIFEST", ""},
                                   {"engine/CURRENT", ""},
                                   {"peers", ""}}) {
    BadSectorStory story(false);
    ASSERT_TRUE(story.world.stop(2));
    story.spoil(part, text);
    const Finding found = verify_directory(story.world.disk(2), "node").value().findings.at(0);
    EXPECT_NE((found.file + found.what).find(story.path), std::string::npos) << found.what;
    ASSERT_TRUE(story.world.start(2)) << story.path;
    ASSERT_TRUE(story.ready(seconds{30}));
    EXPECT_NE(story.note(2).find(story.path), std::string::npos) << story.note(2);
    story.converge();
  }
}

TEST(SimBadSector, ThatPassesWithinSeconds_SetsNothingAside) {
  for (const bool scrubs : {true, false}) {
    BadSectorStory story(scrubs);
    story.spoil("engine/0", "llll");
    if (!scrubs) (void)story.get_here("large");
    story.world.run_for(seconds{4});
    story.world.disk(2).set_bad_sector(story.path, story.offset, false);
    story.world.run_for(seconds{15});
    EXPECT_FALSE(story.set_aside(2)) << story.note(2);
    ASSERT_TRUE(story.ready());
    EXPECT_EQ(story.get_here("large"), story.large);
  }
}

TEST(SimBadSector, OneFailedRead_IsRetried_AndADiskThatReadsNothingIsNoDamage) {
  BadSectorStory story(false);
  story.world.disk(2).fail(wal::MemoryFileSystem::Call::kRead, 1, EIO);
  EXPECT_EQ(story.get_here("k42"), "value-42");
  story.world.allow_failure(2);
  story.world.disk(2).fail(wal::MemoryFileSystem::Call::kRead, 1, EIO, true);
  (void)story.get_here("large");
  story.world.run_for(seconds{30});
  EXPECT_FALSE(story.set_aside(2)) << story.note(2);
  EXPECT_NE(story.reasons().find("could not read node/engine/"), std::string::npos)
      << story.reasons();
}

TEST(SimBadSector, InAnEventFileOrBehindTheLog_OnlyWarns) {
  for (const char* part : {"events/events-", "wal/wal-"}) {
    BadSectorStory story(true, 2);
    ASSERT_TRUE(story.world.stop(2));
    const std::string path = story.files(2, part).back();
    story.world.disk(2).set_bad_sector(path, story.world.disk(2).file_size(path).value() - 1);
    ASSERT_TRUE(story.world.start(2)) << path;
    story.world.run_for(seconds{15});
    EXPECT_NE(story.world.recent_log().find(path + " at "), std::string::npos) << path;
    EXPECT_FALSE(story.set_aside(2));
    story.expect_all(2, BadSectorStory::kKeys);
  }
}

TEST(MergeOfADamagedTable, MakesTheDatabaseCorrupt_WithoutAFurtherWrite) {
  wal::MemoryFileSystem disk;
  std::string detail;
  const auto database = Database::open(disk, "d", {}, nullptr, &detail).value();
  RecordBatch batch;
  for (const char* key : {"a", "z"}) batch.put(key, "v");
  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(database->write(batch, {}));
    database->flush([](const auto& point) { EXPECT_TRUE(point); });
  }
  const std::vector<std::string> names = disk.list("d").value();
  disk.flip_bit("d/" + *std::ranges::find_if(names, is_table), 3, 0);
  database->merge_at("m");
  EXPECT_TRUE(database->is_corrupt());
}

/// A lone node has 4 MB of tables, and a pass of its scrub takes one to two minutes.
class SlowScrubStory : public DamageStory {
 public:
  static constexpr int kKeys = 200;
  static constexpr std::size_t kValueBytes = 20'000;

  SlowScrubStory()
      : DamageStory(Story::options(1, 1, [](Options& o) {
          o.value_file_threshold = 0;
          o.scrub_bytes_per_second = 200'000;
          o.log_bytes_kept = 1u << 20;
        })) {
    EXPECT_TRUE(up() && at_level());
    for (int i = 0; i < kKeys; ++i) write(i);
    EXPECT_TRUE(restart(1));
  }
  static std::string key_of(int i) { return "k" + std::to_string(i * 37 % kKeys); }
  void write(int i) { put_until_ok(1, key_of(i), std::string(kValueBytes, 'v')); }
  double scrubbed(const std::string& what) {
    for (const Sample& sample : world.node(1).metrics())
      if (sample.name == "cairn_scrub_" + what + "_total") return sample.value;
    return -1;
  }
};

TEST(SimScrub, RestartsThatComeFasterThanAPass_ThePassEnds) {
  SlowScrubStory story;
  int restarts = 0;
  for (; restarts < 5 && story.scrubbed("passes") == 0; ++restarts) {
    ASSERT_TRUE(story.restart(1));
    story.world.run_for(seconds{50});
  }
  EXPECT_GT(restarts, 1);
  EXPECT_EQ(story.scrubbed("passes"), 1);
}

TEST(SimScrub, SteadyDeletesAndPuts_TheFirstPassCompletesItsCount) {
  SlowScrubStory story;
  for (int i = 0; i < 600 && story.scrubbed("passes") == 0; ++i) {
    ASSERT_TRUE(story.ask(1, Txn{.then = {TxnOp::remove(story.key_of(i))}}));
    story.write(i);
    story.world.run_for(milliseconds{300});
  }
  EXPECT_EQ(story.scrubbed("passes"), 1);
  EXPECT_EQ(story.scrubbed("counts_given_up"), 0);
  EXPECT_EQ(story.scrubbed("finds"), 0);
}

}  // namespace
}  // namespace cairn::kv::sim
