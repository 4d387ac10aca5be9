// Tables read in pieces by those who walk through them.
#include "kv/engine/storage/leveldb/read_ahead.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <span>
#include <string>

namespace cairn::kv::test {
namespace {

constexpr std::size_t kBlock = 4096;

/// A table of `size` bytes whose end may be damaged. It counts how often it is read.
class Table final : public wal::File {
 public:
  Table(std::uint64_t number, std::size_t size) : number_(number), bytes_(size, '\0') {
    for (std::size_t i = 0; i < size; ++i) bytes_[i] = static_cast<char>(i * number / 7);
  }

  wal::Result<std::size_t> read_at(std::uint64_t offset,
                                   std::span<char> out) const noexcept override {
    ++reads;
    if (offset + out.size() > damaged_from)
      return boost::system::errc::make_error_code(boost::system::errc::io_error);
    const std::size_t size = std::min(out.size(), bytes_.size() - offset);
    std::copy_n(bytes_.data() + offset, size, out.data());
    return size;
  }
  wal::Result<void> write_at(std::uint64_t, std::span<const char>) noexcept override { return {}; }
  wal::Result<void> sync() noexcept override { return {}; }
  wal::Result<std::uint64_t> size() const noexcept override { return bytes_.size(); }
  wal::Result<void> truncate(std::uint64_t) noexcept override { return {}; }

  /// As LevelDB reads a block: ahead if it can be, else by itself. False: neither gave it.
  bool read(std::uint64_t offset) const {
    std::string out(std::min(kBlock, bytes_.size() - offset), '?');
    if (!ReadAhead::read(*this, number_, offset, out) && !read_at(offset, out)) return false;
    EXPECT_TRUE(out == bytes_.substr(offset, out.size())) << "at " << offset;
    return true;
  }

  mutable int reads = 0;
  std::uint64_t damaged_from = ~std::uint64_t{0};

 private:
  const std::uint64_t number_;
  std::string bytes_;
};

TEST(ReadAheadTest, Walk_ThroughATable_IsReadInPieces) {
  const Table table(1'000'001, 256 * kBlock + 100);
  for (std::size_t block = 0; block <= 256; ++block) EXPECT_TRUE(table.read(block * kBlock));
  EXPECT_LT(table.reads, 44);
}

TEST(ReadAheadTest, ShortWalks_ReadOnlyTheirBlocks) {
  const Table table(1'000'006, 256 * kBlock);
  std::string out(kBlock, '?');
  for (const std::size_t first : {200U, 100U, 0U})
    for (std::size_t block = first; block < first + 6; ++block)
      EXPECT_FALSE(ReadAhead::read(table, 1'000'006, block * kBlock, out));
  EXPECT_EQ(table.reads, 0);
}

TEST(ReadAheadTest, Walk_ThroughTablesSideBySide_MixesNothingUp) {
  const Table low(1'000'002, 128 * kBlock), high(1'000'003, 128 * kBlock);
  for (std::size_t block = 0; block < 128; ++block) {
    EXPECT_TRUE(low.read(block * kBlock));
    EXPECT_TRUE(high.read(block * kBlock));
  }
  EXPECT_LT(low.reads + high.reads, 50);
}

TEST(ReadAheadTest, BlocksHereAndThere_AreReadByThemselves) {
  const Table table(1'000'004, 256 * kBlock);
  for (const std::size_t block : {200u, 100u, 0u, 50u, 150u, 250u}) {
    std::string out(kBlock, '?');
    EXPECT_FALSE(ReadAhead::read(table, 1'000'004, block * kBlock, out));
  }
  EXPECT_EQ(table.reads, 0);
}

TEST(ReadAheadTest, DamageAhead_FailsOnlyWhoReadsIt) {
  Table table(1'000'005, 32 * kBlock);
  table.damaged_from = 20 * kBlock;
  for (std::size_t block = 0; block < 20; ++block) EXPECT_TRUE(table.read(block * kBlock));
  EXPECT_FALSE(table.read(20 * kBlock));
}

}  // namespace
}  // namespace cairn::kv::test
