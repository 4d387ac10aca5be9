// One of LevelDB's tables, read without LevelDB: its file, its index and its filter.
//
// Each block's checksum is verified when it is read from the file. Damage, and whatever has an
// unknown form, is a Corruption. No lock is held during a read, so a slow one delays nobody else.
#pragma once

#include <leveldb/filter_policy.h>
#include <leveldb/status.h>

#include <boost/container/small_vector.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "kv/engine/storage/leveldb/leveldb_files.h"
#include "kv/engine/storage/leveldb/manifest.h"
#include "kv/engine/storage/tables/key_index.h"
#include "kv/engine/storage/tables/table_block.h"

namespace cairn::kv {

/// A read at this sequence number sees the newest version of each key.
inline constexpr std::uint64_t kNewestVersions = UINT64_MAX;

/// What all tables of a database share. It must outlive them.
struct TableContext {
  wal::FileSystem& files;
  const std::string directory;
  DiskHealth& health;
  const leveldb::FilterPolicy& filter;
  /// The memory for open tables and blocks together, and the most tables that stay open.
  const ClockCache::Limits limits;
  /// A long walk calls it now and then, so that the background thread can report its progress.
  const std::function<void()> rest{};
  /// Open tables may take this much even if it exceeds `limits`.
  const std::size_t open_table_bytes = 0;
  ClockCache blocks{}, tables{};
  const std::shared_ptr<BlockMemory> block_memory = std::make_shared<BlockMemory>();

  /// Open tables come first, since opening one costs as much as reading dozens of blocks.
  [[nodiscard]] ClockCache::Limits table_limits() const;
  [[nodiscard]] ClockCache::Limits block_limits() const;
  /// Frees the memory of evicted blocks that the cache has no room to use again.
  void trim_block_memory() const;
};

/// What is known of a key after a look into one place.
enum class Found { kUnknown, kAbsent, kPresent };

/// A cache with room takes every block. A full one takes a block only at its nth miss, where n is
/// the value below, so that what is read once evicts nothing.
enum class Caching : unsigned { kNever = 0, kUsual = 2, kLongWalk = 8 };

/// The stored bytes of the blocks that a walk upwards comes to next in one table. A system call
/// costs more than copying a block, so a walk reads more at once with each miss.
struct BlocksAhead {
  std::size_t first = 0, end = 0, misses = 0;
  boost::container::vector<char> bytes;
};

/// Any thread may use it.
class OpenTable final : public CacheEntry {
 public:
  [[nodiscard]] static leveldb::Status open(TableContext& context, const ListedTable& listed,
                                            boost::intrusive_ptr<OpenTable>* opened);
  ~OpenTable() override { context_.blocks.drop(std::span(slots_)); }

  [[nodiscard]] std::size_t bytes() const override { return bytes_; }
  [[nodiscard]] std::size_t blocks() const { return slots_.size(); }
  /// Returns the first block that may have a key that is not below `key`, or blocks().
  [[nodiscard]] std::size_t block_for(std::string_view key) const {
    return index_.lower_bound(key);
  }
  /// Says whether `key`, with which the next block begins, has newer versions in `block`.
  [[nodiscard]] bool ends_with(std::size_t block, std::string_view key) const {
    return index_.is_at(block, key);
  }
  [[nodiscard]] std::uint64_t offset_of(std::size_t block) const { return slots_[block].offset; }

  /// Looks for the newest version of `key` whose number is not above `sequence`.
  [[nodiscard]] leveldb::Status find(std::string_view key, std::uint64_t sequence, Found* found,
                                     std::string* value) const;
  /// Asks the processor for the places and keys of a block, if that is cached.
  void prefetch(std::size_t block) const;
  [[nodiscard]] BlockPtr cached(std::size_t block) const {
    prefetch(block);
    return slots_[block].get<TableBlock>();
  }
  /// Reads a block from the file. `ahead` may be null.
  [[nodiscard]] leveldb::Status read(std::size_t block, Caching caching, BlocksAhead* ahead,
                                     BlockPtr* records) const;

 private:
  struct BlockSlot : CacheSlot {
    std::uint32_t offset = 0;
    std::uint32_t filter_at = 0, filter_size = 0;
    std::uint64_t last_sequence = 0;  // of the block's key in the index
  };
  /// A usual block fits into it without an allocation.
  using Buffer = boost::container::small_vector<char, 6 << 10>;

  OpenTable(TableContext& context, std::string path, std::unique_ptr<wal::File> file)
      : context_(context), path_(std::move(path)), file_(std::move(file)) {}
  [[nodiscard]] leveldb::Status read_index(const BlockHandle& handle, std::string_view last_key);
  [[nodiscard]] leveldb::Status read_filter(const BlockHandle& metaindex);
  void assign_filters(std::string_view block);
  [[nodiscard]] bool may_have(std::size_t block, std::string_view key) const;

  [[nodiscard]] std::uint64_t end_of(std::size_t block) const {
    return block + 1 < blocks() ? slots_[block + 1].offset : blocks_end_;
  }
  void read_ahead(std::size_t block, BlocksAhead& ahead) const;
  [[nodiscard]] leveldb::Status read_bytes(std::uint64_t offset, std::uint64_t end,
                                           Buffer& bytes) const;
  /// Checks a stored block, and replaces `block` by its content, which may lie in `plain`.
  [[nodiscard]] leveldb::Status unpack(std::string_view& block, Buffer& plain) const;
  [[nodiscard]] leveldb::Status read_whole(const BlockHandle& handle, std::string* content) const;
  [[nodiscard]] leveldb::Status damage(const char* what) const {
    return leveldb::Status::Corruption(path_, what);
  }

  TableContext& context_;
  const std::string path_;
  const std::unique_ptr<wal::File> file_;
  KeyIndex index_;  // A block's keys are not above its own, and not below that of the block before.
  mutable std::vector<BlockSlot> slots_;
  std::string filters_;
  std::uint64_t blocks_end_ = 0;
  std::size_t bytes_ = 0;
};

using TablePtr = boost::intrusive_ptr<const OpenTable>;

}  // namespace cairn::kv
