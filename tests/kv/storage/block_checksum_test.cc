// Damage to a table is an error value, for Cairn's reader and for LevelDB's merges.
#include <algorithm>
#include <cstddef>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "kv/engine/storage/common/crc32c.h"
#include "tests/kv/storage/items_on_disk.h"

namespace cairn::kv::test {
namespace {

using BlockChecksums = ItemsOnDisk;

TEST(Crc32c, HasTheStandardCheckValue_AndIsTheSameWithAndWithoutTheInstruction) {
  EXPECT_EQ(crc32c("123456789"), 0xE3069283);
  std::mt19937 random(1);
  std::string bytes(100, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random());
  for (std::size_t begin = 0; begin < 9; ++begin)
    for (std::size_t size = 0; begin + size <= bytes.size(); ++size) {
      const std::string_view part = std::string_view(bytes).substr(begin, size);
      ASSERT_EQ(crc32c(part), crc32c_by_table(part)) << size << " bytes from " << begin;
    }
}

TEST_F(BlockChecksums, FlipOfAnyByteOfATable_GivesAnErrorOrTheRightAnswer) {
  open();
  Items items;
  RecordBatch batch;
  for (int i = 0; i < 12; ++i) batch.put(prefix_ + name(i), items[name(i)] = name(-i));
  ASSERT_TRUE(database_->write(batch, {}) && flush());
  database_.reset();
  std::size_t refused = 0;
  for (const auto& [path, bytes] : disk_->image().files) {
    for (std::size_t at = 0; path.ends_with(".ldb") && at < bytes.size(); ++at) {
      disk_->flip_bit(path, at, at % 8);
      open();
      const EngineResult<Items> scanned = scan(database_->moment());
      if (!scanned) ++refused;
      EXPECT_TRUE(!scanned || *scanned == items) << "byte " << at;
      for (const auto& [key, value] : items) {
        std::string got;
        const EngineResult<bool> found = database_->get(prefix_ + key, &got);
        EXPECT_TRUE(!found || (*found && got == value)) << "byte " << at << ", key " << key;
      }
      database_.reset();
      disk_->flip_bit(path, at, at % 8);
    }
  }
  EXPECT_GT(refused, 200U);
}

TEST_F(BlockChecksums, FooterThatClaimsAHugeIndex_FailsReadsAndMerges) {
  open();
  RecordBatch batch;
  for (const char* key : {"a", "z"}) batch.put(key, "v");
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(database_->write(batch, {}) && flush());
  database_.reset();
  std::string handles(3, '\0');
  append_varint(handles, std::uint64_t{1} << 60);
  std::vector<std::string> names = disk_->list("d").value();
  std::ranges::sort(names);
  const std::string older = "d/" + *std::ranges::find_if(names, is_table);
  disk_->overwrite(older, disk_->file_size(older).value() - kFooterBytes, handles);
  open();
  std::string value;
  EXPECT_EQ(database_->get("m", &value).error(), EngineError::kCorrupt);
  open();
  database_->merge_at("m");
  EXPECT_TRUE(database_->is_corrupt());
}

}  // namespace
}  // namespace cairn::kv::test
