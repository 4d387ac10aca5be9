// The room of deleted items comes back though nobody writes any more.
#include <set>

#include "kv/engine/core/deleted_key_sample.h"
#include "tests/kv/engine/fixture.h"

namespace cairn::kv::test {
namespace {

class Reclaim : public EngineTest {
 protected:
  void fill(int keys) {
    for (int i = 0; i < keys; ++i) {
      run(put("k" + std::to_string(1000 + i), std::string(10'000, 'v')));
      if (i % 50 == 0) {
        ASSERT_TRUE(flush());
      }
    }
    ASSERT_TRUE(flush());
  }
};

TEST_F(Reclaim, EverythingDeleted_ItsRoomComesBackWithoutAWrite) {
  fill(400);
  const std::uint64_t full = disk_.used_bytes();
  ASSERT_GT(full, 4'000'000u);
  while (run(remove_prefix("k", 100)).more) {
  }
  ASSERT_TRUE(flush());
  ASSERT_GT(disk_.used_bytes(), full / 2) << "it came back by itself: nothing is shown here";
  for (int step = 0; step < 400; ++step) engine_->reclaim();
  EXPECT_LT(disk_.used_bytes(), full / 8);
  EXPECT_EQ(keys(), std::vector<std::string>());
  reopen();
  EXPECT_EQ(keys(), std::vector<std::string>());
}

TEST_F(Reclaim, PartDeleted_TheRestStays) {
  fill(200);
  const std::uint64_t full = disk_.used_bytes();
  while (run(remove_prefix("k10", 100)).more) {
  }
  ASSERT_TRUE(flush());
  for (int step = 0; step < 400; ++step) engine_->reclaim();
  EXPECT_LT(disk_.used_bytes(), full * 3 / 4);
  EXPECT_EQ(keys().size(), 100u);
  EXPECT_EQ(value("k1100"), std::string(10'000, 'v'));
}

TEST(DeletedKeySample, ManyKeys_AFewPlacesSpreadOverThem) {
  DeletedKeySample deleted_keys;
  EXPECT_EQ(deleted_keys.next(), nullptr);
  for (int i = 0; i < 100'000; ++i) deleted_keys.note(std::to_string(100'000 + i));
  std::set<std::string> places;
  for (int i = 0; i < 1'000; ++i) places.insert(*deleted_keys.next());
  EXPECT_GE(places.size(), 32u);
  EXPECT_LE(places.size(), 64u);
  EXPECT_LT(*places.begin(), "110000");
  EXPECT_GT(*places.rbegin(), "190000");
}

}  // namespace
}  // namespace cairn::kv::test
