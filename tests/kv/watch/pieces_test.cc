// Cursors, the bytes of a change, and the indexes of ranges.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "kv/node/watch/change_record.h"
#include "kv/node/watch/previous_ranges.h"
#include "kv/node/watch/range_index.h"
#include "kv/node/watch/watch_cursor.h"

namespace cairn::kv {
namespace {

TEST(WatchCursorText, IsBoundToItsCluster) {
  const std::string text = encode_watch_cursor({.cluster = 7, .partition = 3, .position = 99});
  EXPECT_EQ(decode_watch_cursor(text, 7).value().position, 99u);
  EXPECT_FALSE(decode_watch_cursor(text, 8));
}

TEST(WatchCursorText, AnyCharacterChangedCutOrAdded_IsRefused) {
  const std::string text = encode_watch_cursor({.cluster = 7, .partition = 3, .position = 99});
  for (std::size_t at = 0; at < text.size(); ++at) {
    EXPECT_FALSE(decode_watch_cursor(text.substr(0, at), 7));
    EXPECT_FALSE(decode_watch_cursor(text + std::string(100 * at + 2, '0'), 7));
    for (int c = 0; c < 256; ++c) {
      std::string changed = text;
      changed[at] = static_cast<char>(c);
      ASSERT_EQ(decode_watch_cursor(changed, 7).has_value(), changed == text);
    }
  }
}

TEST(ChangeRecord, ComesBackWhole_AndNeverReachesPastItsBytes) {
  std::string bytes;
  append_change(bytes, {"key", "value", 9, 8, 7, 6, 5, true, true, true, "old", 4});
  ChangeView change;
  std::string_view rest = bytes;
  ASSERT_TRUE(take_change(rest, change) && rest.empty());
  std::string again;
  append_change(again, change);
  EXPECT_EQ(again, bytes);
  EXPECT_EQ(change.previous_value, "old");
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    rest = std::string_view(bytes).substr(0, at);
    EXPECT_FALSE(take_change(rest, change));
    std::string changed = bytes;
    changed[at] = '\xff';
    rest = changed;
    if (!take_change(rest, change)) continue;
    EXPECT_EQ(change.key.size() + change.value.size() + change.previous_value.size(), 11u);
  }
}

TEST(RangeIndexTest, EveryKeyOfEveryRange_HasItsStem) {
  std::vector<std::string> words{""};
  for (std::size_t i = 0; words[i].size() < 3; ++i)
    for (const char c : {'\0', 'a', 'b', '\xff'}) words.push_back(words[i] + c);
  for (const std::string& start : words) {
    EXPECT_EQ(stem_of(range_of_prefix(start)), start);
    EXPECT_EQ(stem_of(range_of_key(start)), start);
    for (const std::string& end : words) {
      const KeyRange range{start, end};
      const std::string_view stem = stem_of(range);
      ASSERT_TRUE(std::none_of(words.begin(), words.end(), [&](const std::string& key) {
        return range.contains(key) && !key.starts_with(stem);
      }));
    }
  }
}

TEST(RangeIndexTest, AKey_VisitsOnlyTheStemsThatItBeginsWith) {
  RangeIndex<int> index;
  for (int i = 0; i < 1000; ++i) (void)index.add("user/" + std::to_string(i), i);
  index.remove("", index.add("", -1));
  std::vector<int> visited;
  index.for_each_candidate("user/123/name", [&](int i) { visited.push_back(i); });
  EXPECT_EQ(visited, (std::vector<int>{1, 12, 123}));
}

TEST(PreviousRangesTest, AreShared_Bounded_AndForgotten) {
  using Micros = PreviousRanges::Micros;
  PreviousRanges wanted;
  wanted.ask_for(range_of_prefix("a"), Micros{1});
  wanted.ask_for(range_of_prefix("b"), Micros{1});
  wanted.ask_for(range_of_key("ab"), Micros{5});
  EXPECT_TRUE(wanted.expire(Micros{3}));
  EXPECT_EQ(wanted.ranges(), std::vector{range_of_prefix("a")});
  for (int i = 0; i < 100; ++i) wanted.ask_for(range_of_key(std::to_string(i)), Micros{6});
  EXPECT_EQ(wanted.ranges(), std::vector{KeyRange()});
}

}  // namespace
}  // namespace cairn::kv
