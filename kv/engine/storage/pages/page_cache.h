// Keeps the records that scans have read from the tables, so that the next scan needs none of
// LevelDB's iterators. The pages are entries of the block cache, which bounds and evicts them.
//
// The tables hold the same records from one flush to the next. That time is an era. A page serves
// only readers of its own era, and a flush drops all pages.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "kv/command/util/range.h"
#include "kv/engine/storage/leveldb/block_cache.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

class PageCache;

/// All records that the tables have in a range, whose keys share a prefix.
struct RecordPage {
  struct Place {
    std::uint16_t at = 0, key_size = 0;
  };
  KeyRange keys;
  std::string bytes;          // each key without the prefix, and then its value
  std::vector<Place> places;  // one for each record, and one for the end
  std::uint64_t era = 0;

 private:
  friend PageCache;
  PageCache* cache_ = nullptr;
  std::string name_;                  // in the block cache
  std::shared_ptr<RecordPage> self_;  // while it is there
  mutable std::weak_ptr<const RecordPage>
      next_;  // It spares a search. The cache's mutex guards it.
};

/// Any thread may use it.
class PageCache {
 public:
  static constexpr std::uint64_t kNoEra = 0;

  explicit PageCache(BlockCache& blocks) : blocks_(blocks), era_(blocks.open()) {}
  ~PageCache();
  PageCache(const PageCache&) = delete;
  PageCache& operator=(const PageCache&) = delete;

  [[nodiscard]] std::uint64_t era() const { return era_; }
  void begin_era();

  /// Returns the page whose range has `key`. Otherwise it lowers `limit` to the start of the next
  /// page. `before` is the page that ends at `key`, or null.
  [[nodiscard]] std::shared_ptr<const RecordPage> find(std::uint64_t era, std::string_view key,
                                                       const RecordPage* before,
                                                       std::string& limit);
  /// Drops the page instead if its era has ended, or if it overlaps another.
  void keep(const std::shared_ptr<RecordPage>& page);
  [[nodiscard]] std::uint64_t hits() const { return hits_; }

  /// Counts a get that reads the tables.
  void count_get();
  /// Counts a scan, and says whether it may make pages. Gets need blocks, so pages replace those in
  /// a full cache only while there are more scans than such gets.
  [[nodiscard]] bool admits_scan();

 private:
  using Index = std::map<std::string_view, std::shared_ptr<const RecordPage>>;  // by start

  static void evict(const leveldb::Slice& name, void* entry);

  BlockCache& blocks_;
  std::atomic<std::uint64_t> era_;  // the pages' id in `blocks_`; it changes under `mutex_`
  std::atomic<std::uint64_t> hits_{0}, made_{0};
  std::atomic<int> lead_of_gets_{0};
  port::Mutex mutex_;  // `blocks_` takes it under its own locks.
  Index pages_ CAIRN_GUARDED_BY(mutex_);
  std::uint64_t hits_before_era_ CAIRN_GUARDED_BY(mutex_) = 0, made_before_era_
                                                               CAIRN_GUARDED_BY(mutex_) = 0;
  std::atomic<std::uint64_t> scans_in_era_{0}, scans_without_pages_{0};
};

}  // namespace cairn::kv
