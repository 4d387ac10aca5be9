// A cursor over the tables that reads cached pages where there are some, and LevelDB elsewhere. A
// new page holds just the records that the cursor has passed, so nothing is read for its sake.
#pragma once

#include <leveldb/db.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/engine/storage/garbage/table_cursor.h"
#include "kv/engine/storage/pages/page_cache.h"

namespace cairn::kv {

class PagedCursor {
 public:
  /// The snapshot of `options`, and `gaps`, must outlive the cursor.
  PagedCursor(leveldb::DB& db, const leveldb::ReadOptions& options, const TableGaps& gaps)
      : db_(db), options_(options), gaps_(gaps) {}
  ~PagedCursor() { keep_passed(); }
  PagedCursor(const PagedCursor&) = delete;
  PagedCursor& operator=(const PagedCursor&) = delete;

  /// Call it before the first seek. The cursor then walks only upwards, and ends with the keys that
  /// have `prefix`. No prefix that is used with the cache may begin another.
  void use_pages(PageCache& cache, std::uint64_t era, const std::string& prefix);

  void seek(std::string_view key);
  void seek_below(std::string_view bound);
  void next();
  void prev();

  [[nodiscard]] bool valid() const { return valid_; }
  [[nodiscard]] std::string_view key() const { return key_; }
  [[nodiscard]] std::string_view value() const { return value_; }
  [[nodiscard]] leveldb::Status status() const {
    return tables_ ? tables_->status() : leveldb::Status();
  }
  /// Returns the cursor over LevelDB, or null if none was needed so far.
  [[nodiscard]] TableCursor* tables() { return tables_ ? &*tables_ : nullptr; }

 private:
  TableCursor& open_tables();
  void show_tables();
  void show_place();
  /// Moves to the first record from `from_` on.
  void enter();
  /// Takes the record of LevelDB, or returns false if that has none below `limit_`.
  [[nodiscard]] bool take_from_tables();
  [[nodiscard]] bool wants_page() const;
  /// Caches the copied records as the page from `from_` to `end`.
  void keep_page(std::string_view end);
  void drop_copied();
  void keep_passed() noexcept;

  leveldb::DB& db_;
  const leveldb::ReadOptions options_;
  const TableGaps& gaps_;
  std::optional<TableCursor> tables_;
  bool valid_ = false;
  std::string_view key_, value_;

  PageCache* cache_ = nullptr;
  std::uint64_t era_ = PageCache::kNoEra;
  bool makes_pages_ = false;
  std::size_t steps_ = 0;  // since the last seek
  std::size_t prefix_bytes_ = 0;
  std::string whole_key_;  // begins with the prefix
  std::string end_;        // of the keys with the prefix

  std::shared_ptr<const RecordPage> page_;  // null while LevelDB is read
  const RecordPage::Place* place_ = nullptr;

  std::string from_, limit_;  // No page was cached between them.
  bool is_copying_ = false;   // All records from `from_` on are in the next two.
  std::string copied_;
  std::vector<RecordPage::Place> copied_places_;
};

}  // namespace cairn::kv
