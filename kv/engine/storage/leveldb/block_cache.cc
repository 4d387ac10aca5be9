#include "kv/engine/storage/leveldb/block_cache.h"

#include <functional>
#include <new>
#include <utility>

#include "kv/command/util/bytes.h"
#include "kv/engine/storage/leveldb/leveldb_slice.h"

namespace cairn::kv {
namespace {

/// Nothing may be thrown through LevelDB, so a block for which there is no memory takes one of
/// these. It is not cached, and comes back as soon as it has been read.
template <class Block>
class SpareBlocks {
 public:
  static Block* take() {
    for (std::size_t i = 0; i < kCount; ++i)
      if (!is_taken[i].exchange(true)) return &blocks[i];
    return nullptr;
  }
  /// Returns false if the block is none of them.
  static bool give_back(const Block* block) {
    if (std::less<>()(block, &blocks.front()) || std::less<>()(&blocks.back(), block)) return false;
    is_taken[block - blocks.data()] = false;
    return true;
  }

 private:
  static constexpr std::size_t kCount = 64;
  static inline std::array<Block, kCount> blocks;
  static inline std::array<std::atomic<bool>, kCount> is_taken{};
};

}  // namespace

std::uint64_t BlockCache::open() {
  const std::uint64_t id = lru_->NewId();
  const std::lock_guard lock(mutex_);
  open_.try_emplace(id);
  return id;
}

std::uint64_t BlockCache::NewId() try {
  OpenTable* const table = std::exchange(OpenTable::newest, nullptr);
  const std::uint64_t id = open();
  if (table != nullptr) {
    table->cache_ = this;
    table->id_ = id;
  }
  return id;
} catch (const std::bad_alloc&) {
  return lru_->NewId();  // The table counts as closed, so its blocks stay only briefly.
}

void BlockCache::close(std::uint64_t id) noexcept {
  const std::lock_guard lock(mutex_);
  if (const auto table = open_.extract(id)) closed_.splice(closed_.end(), table.mapped());
}

void BlockCache::drop_closed() noexcept {
  for (std::array<char, kKeyBytes> key{};; lru_->Erase({key.data(), key.size()})) {
    const std::lock_guard lock(mutex_);
    if (closed_.empty()) return;
    key = closed_.front().key;
    closed_.pop_front();
  }
}

BlockCache::Handle* BlockCache::Insert(const leveldb::Slice& key, void* value, std::size_t charge,
                                       Deleter deleter) {
  Block* block = nullptr;
  bool is_cached = !block_reads.replaces_blocks;
  try {
    block = new Block;
  } catch (const std::bad_alloc&) {
    block = SpareBlocks<Block>::take();
    if (block == nullptr) throw;
    is_cached = false;
  }
  block->value = value;
  block->deleter = deleter;
  view_of(key).copy(block->key.data(), kKeyBytes);
  if (!is_cached) return block;
  block->cache = this;
  block->bytes = charge;
  block->in_lru.store(lru_->Insert(key, block, charge, &destroy), std::memory_order_relaxed);
  const std::lock_guard lock(mutex_);
  bytes_ += charge;
  const auto table = open_.find(ByteReader(view_of(key)).le<std::uint64_t>());
  (table != open_.end() ? table->second : closed_).push_back(*block);
  return block;
}

BlockCache::Handle* BlockCache::Lookup(const leveldb::Slice& key) {
  Handle* const found = lru_->Lookup(key);
  ++block_reads.count;
  block_reads.last_was_cached = found != nullptr;
  if (found == nullptr) return nullptr;
  if (block_reads.replaces_blocks && !has_room()) lru_->Erase(key);
  auto* const block = static_cast<Block*>(lru_->Value(found));
  block->in_lru.store(found, std::memory_order_relaxed);  // Its Insert() may not have returned yet.
  return block;
}

void BlockCache::touch(const leveldb::Slice& key) {
  if (Handle* const found = lru_->Lookup(key)) lru_->Release(found);
}

void BlockCache::Release(Handle* handle) {
  auto* const block = static_cast<Block*>(handle);
  Handle* const cached = block->in_lru.load(std::memory_order_relaxed);
  cached != nullptr ? lru_->Release(cached) : destroy({block->key.data(), kKeyBytes}, block);
}

void BlockCache::destroy(const leveldb::Slice& key, void* entry) {
  auto* const block = static_cast<Block*>(entry);
  block->deleter(key, block->value);
  if (SpareBlocks<Block>::give_back(block)) return;
  const std::unique_ptr<Block> owned(block);
  if (block->cache == nullptr) return;
  const std::lock_guard lock(block->cache->mutex_);
  block->cache->bytes_ -= block->bytes;
  block->unlink();
}

}  // namespace cairn::kv
