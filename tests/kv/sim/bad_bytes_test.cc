// Bad bytes stop a node only if something needs them. Bytes that the disk cannot read are bad too,
// unless the error passes.
#include <gtest/gtest.h>

#include <string>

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
      : DamageStory(newest(1, 1, [scrubs](Options& o) {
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

}  // namespace
}  // namespace cairn::kv::sim
