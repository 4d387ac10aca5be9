// A damaged log gives up every entry that follows without a gap, and none behind a gap.
#include "wal/log_salvage.h"

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <string>

#include "tests/wal/log_fixture.h"

namespace cairn::wal::test {
namespace {

class Salvage : public LogTest {
 protected:
  /// Each entry consists of one letter, and seven of them fill a segment.
  void write(GroupId group, std::uint64_t index, std::uint64_t term, const std::string& letters) {
    for (const char letter : letters) {
      append(group, index++, term, std::string(1000, letter));
      ASSERT_FALSE(commit_and_run());
    }
  }
  /// Flips a bit in the entry's payload, or with a negative distance in its header.
  void damage(char letter, int distance) {
    for (const std::string& path : segments())
      if (const auto at = files.read_file(path).find(std::string(1000, letter));
          at != std::string::npos)
        files.flip_bit(path, at + distance, 0);
  }
  /// Returns the letters of all groups, and the indexes that are missing.
  std::string salvaged(LogSalvage::Position applied = {}, bool has_peers = true) {
    std::string out;
    const auto take = [&out](GroupId, LogEntry&& entry) {
      out += entry.data.front();
      return true;
    };
    for (const auto& [group, gap] :
         salvage_log(files, "log", {options.node_id, {{1, applied}}, has_peers, take}))
      out += " without " + std::to_string(gap.first) + '-' + std::to_string(gap.last);
    return out;
  }
};

TEST_F(Salvage, AnyDamageToAppliedEntries_CostsNothing) {
  write(1, 1, 1, "abcdefghijklmnopq");
  kill();
  const MemoryFileSystem::Image sound = files.image();
  const std::string first = segments().at(0), second = segments().at(1);
  const std::map<std::string, std::function<void()>> harms{
      {"payload", [&] { damage('i', 5); }},
      {"record header", [&] { damage('i', -16); }},
      {"segment header", [&] { files.flip_bit(second, 121, 0); }},
      {"zeroed start", [&] { files.overwrite(second, 0, std::string(2048, '\0')); }},
      {"bad sector", [&] { files.set_bad_sector(second, 0); }},
      {"short file", [&] { files.resize_file(first, 3000); }},
      {"lost file", [&] { EXPECT_TRUE(files.remove(first)); }}};
  for (const auto& [name, harm] : harms) {
    files.load(sound);
    harm();
    EXPECT_TRUE(open()) << name;
    EXPECT_EQ(salvaged({9, 1}), "jklmnopq") << name;
  }
}

TEST_F(Salvage, Gap_EndsOnlyItsOwnGroup_AndIsNamed) {
  write(1, 1, 1, "abcd");
  write(2, 1, 1, "uvwxyz");
  damage('c', 5);
  EXPECT_EQ(salvaged(), "abuvwxyz without 3-4");
  damage('b', -16);
  EXPECT_EQ(salvaged(), "auvwxyz without 2-4");
}

TEST_F(Salvage, ReplacedEntry_DoesNotBridgeTheGapThatItsLostSuccessorLeaves) {
  write(1, 1, 1, "abc");
  write(1, 2, 2, "xyz");
  EXPECT_EQ(salvaged(), "axyz");
  damage('x', -16);
  EXPECT_EQ(salvaged(), "ab without 3-4");
  EXPECT_EQ(salvaged({2, 2}), "yz");
}

TEST_F(Salvage, DamageBetweenTwoTerms_IsNoGap_AfterACommitOrWithoutPeers) {
  write(1, 1, 1, "a");
  vote(1, {1, 1, 1});
  write(2, 1, 1, "x");
  write(1, 2, 2, "b");
  write(2, 2, 1, "y");
  write(1, 3, 3, "c");
  for (const char letter : {'x', 'y'}) damage(letter, -16);
  EXPECT_EQ(salvaged(), "ab without 3-3");
  EXPECT_EQ(salvaged({}, false), "abc");
}

TEST_F(Salvage, EntriesThatASnapshotHasReplaced_AreLeftOut) {
  write(1, 1, 1, "ab");
  write(1, 3, 3, "c");
  EXPECT_EQ(salvaged({2, 2}), " without 3-3");
}

}  // namespace
}  // namespace cairn::wal::test
