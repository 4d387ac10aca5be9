// The text of a list's cursor comes back from clients, so any text must be survived.
#include "kv/command/codec/list_cursor.h"

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

#include "kv/node/replica/read/scans.h"

namespace cairn::kv {
namespace {

TEST(ListCursor, ComesBackAsItWasMade) {
  for (const ListMoment& moment :
       {ListMoment{~0ull, 5, false, {3}}, ListMoment{1, 0, false, {3, 0xffff'ffff, 3, 1}},
        ListMoment{0, 77, true}}) {
    const std::string text = encode_list_cursor(moment, "10-6b");
    EXPECT_EQ(decode_list_cursor(text).value().moment, moment) << text;
    EXPECT_EQ(decode_list_cursor(text).value().position, "10-6b");
  }
}

TEST(ListCursor, OfTheLargestClusterAndKeyFitsARequestLine) {
  ListMoment moment{~0ull, 1ull << 52};
  for (raft::NodeId i = 0; i < 4096; ++i) moment.holders.push_back(0xffff'ff00 + i % 62);
  const std::string text = encode_list_cursor(moment, encode_cursor({0, std::string(4096, 'k')}));
  EXPECT_LT(text.size(), 13'000u);
  EXPECT_EQ(decode_list_cursor(text).value().moment, moment);

  moment.holders.back() = 1;  // one holder more than it can name
  EXPECT_EQ(decode_list_cursor(encode_list_cursor(moment, "10-6b")).value().moment.list, 0u);
}

TEST(ListCursor, AMutatedOneIsRefusedOrMakesSense) {
  const std::string sound = encode_list_cursor({0xabc, 99, false, {3, 12, 3, 1}}, "10-6b");
  const std::string letters = std::string("012azZ._-pn \xff") + '\0';
  int refused = 0, taken = 0;
  for (std::uint32_t seed = 1; seed <= 5000; ++seed) {
    std::mt19937 random(seed);
    std::string text = sound;
    for (auto edits = 1 + random() % 3; edits > 0; --edits) {
      const std::size_t at = 1 + random() % (text.size() - 1);
      text.replace(at, random() % 3, random() % 3, letters[random() % letters.size()]);
    }
    const auto cursor = decode_list_cursor(text);
    ++(cursor ? taken : refused);
    if (!cursor) continue;
    const std::string again = encode_list_cursor(cursor->moment, cursor->position);
    ASSERT_TRUE(decode_list_cursor(again)) << "seed " << seed;
    ASSERT_EQ(cursor->moment.list == 0, cursor->moment.holders.empty()) << "seed " << seed;
    for (const raft::NodeId holder : cursor->moment.holders) ASSERT_NE(holder, raft::kNobody);
  }
  EXPECT_GT(refused, 500);
  EXPECT_GT(taken, 500);
}

}  // namespace
}  // namespace cairn::kv
