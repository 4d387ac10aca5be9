// LevelDB's block cache, with a list of each table's blocks. LevelDB names blocks by an id that it
// draws when it opens a table, so nothing can find them once it has closed that table. Without the
// lists they would stay until the cache is full.
#pragma once

#include <leveldb/cache.h>

#include <array>
#include <atomic>
#include <boost/intrusive/list.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <unordered_map>

#include "kv/engine/storage/leveldb/leveldb_base.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

/// What a thread has asked of block caches. LevelDB passes nothing from an iterator to its cache.
struct BlockReads {
  std::uint64_t count = 0;
  bool last_was_cached = false;
  /// While it is set, the reader keeps the records in another form. Its blocks then do not enter
  /// the cache, and they leave a full one.
  bool replaces_blocks = false;
};
inline constinit thread_local BlockReads block_reads;

class BlockCache final : public LevelDbBase<leveldb::Cache> {
 public:
  using Deleter = void (*)(const leveldb::Slice&, void*);

  /// Lives as long as a table's file is open. It takes the next id that LevelDB draws on its
  /// thread.
  class OpenTable {
   public:
    OpenTable() { newest = this; }
    ~OpenTable() {
      if (cache_ != nullptr) cache_->close(id_);
    }
    OpenTable(const OpenTable&) = delete;
    OpenTable& operator=(const OpenTable&) = delete;

   private:
    friend BlockCache;
    static inline thread_local OpenTable* newest = nullptr;
    BlockCache* cache_ = nullptr;
    std::uint64_t id_ = 0;
  };

  explicit BlockCache(std::size_t bytes_max)
      : bytes_max_(bytes_max), lru_(leveldb::NewLRUCache(bytes_max)) {}

  /// Returns a new id. A key has 16 bytes, and begins with such an id in little-endian order.
  [[nodiscard]] std::uint64_t open();
  /// Only marks the id's entries for drop_closed(), since LevelDB closes tables under its mutex.
  void close(std::uint64_t id) noexcept;
  void drop_closed() noexcept;
  /// Makes the entry the last one to be evicted.
  void touch(const leveldb::Slice& key);
  [[nodiscard]] bool has_room() const { return bytes_ < bytes_max_ - bytes_max_ / 32; }

  Handle* Insert(const leveldb::Slice& key, void* value, std::size_t charge,
                 Deleter deleter) override;
  Handle* Lookup(const leveldb::Slice& key) override;
  void Release(Handle* handle) override;
  void* Value(Handle* handle) override { return static_cast<Block*>(handle)->value; }
  void Erase(const leveldb::Slice& key) override { lru_->Erase(key); }
  std::uint64_t NewId() override;
  void Prune() override { lru_->Prune(); }
  /// It takes no lock.
  [[nodiscard]] std::size_t TotalCharge() const override { return bytes_; }

 private:
  static constexpr std::size_t kKeyBytes = 16;
  using Hook =
      boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>>;
  struct Block : Handle, Hook {
    void* value = nullptr;
    std::atomic<Handle*> in_lru{nullptr};  // null if it is not cached
    Deleter deleter = nullptr;
    BlockCache* cache = nullptr;
    std::size_t bytes = 0;
    std::array<char, kKeyBytes> key{};
  };
  using Blocks = boost::intrusive::list<Block, boost::intrusive::constant_time_size<false>>;

  static void destroy(const leveldb::Slice& key, void* entry);

  const std::size_t bytes_max_;
  std::atomic<std::size_t> bytes_{0};
  port::Mutex mutex_;  // `lru_` takes it under its own locks.
  std::unordered_map<std::uint64_t, Blocks> open_ CAIRN_GUARDED_BY(mutex_);
  Blocks closed_ CAIRN_GUARDED_BY(mutex_);
  const std::unique_ptr<leveldb::Cache> lru_;  // the last member, since its end calls destroy()
};

}  // namespace cairn::kv
