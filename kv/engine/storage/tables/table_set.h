// The tables that LevelDB's manifest names, for readers. LevelDB writes, merges and recovers them.
// Its memtable never holds what the write buffer lacks, so a reader needs only a set of files that
// never change, and a sequence number that says which versions it sees.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/engine/storage/tables/open_table.h"

namespace cairn::kv {

/// A table whose file stays on disk for as long as this object lives. Any thread may use it.
class TableFile {
 public:
  TableFile(TableContext& context, ListedTable listed)
      : context_(context), listed_(std::move(listed)) {}
  ~TableFile() { context_.tables.drop(std::span(&slot_, 1)); }
  TableFile(const TableFile&) = delete;
  TableFile& operator=(const TableFile&) = delete;

  [[nodiscard]] const ListedTable& listed() const { return listed_; }
  [[nodiscard]] std::string_view first() const { return listed_.first; }
  [[nodiscard]] std::string_view last() const { return listed_.last; }
  [[nodiscard]] TableContext& context() const { return context_; }
  /// Takes the open table from the cache, or opens it. The result must not outlive this object.
  [[nodiscard]] leveldb::Status open(TablePtr* table) const;

 private:
  TableContext& context_;
  const ListedTable listed_;
  mutable CacheSlot slot_;
};

/// Tables in the order of their keys. If two share a key, the first has its newer versions.
struct TableRun {
  std::vector<std::shared_ptr<const TableFile>> tables;
  KeyIndex last_keys;
};

struct TableSet {
  std::vector<TableRun> runs;  // Of two that share a key, the first has its newer versions.

  /// Looks for the newest version of `key` whose number is not above `sequence`.
  [[nodiscard]] leveldb::Status find(std::string_view key, std::uint64_t sequence, Found* found,
                                     std::string* value) const;
  /// Estimates the bytes of the files that hold the keys from `start` to below `end`. A table's
  /// index and filter count with its last key, and so does all of a table that cannot be opened.
  [[nodiscard]] std::uint64_t bytes_between(std::string_view start, std::string_view end) const;
};

/// Follows the edits of the manifest. Any thread may use it, except where noted.
class TableCatalog {
 public:
  explicit TableCatalog(TableContext& context) : context_(context) {}

  [[nodiscard]] std::shared_ptr<const TableSet> current() const;
  /// Takes an edit that is durable. The first edit of a manifest names all tables. This function
  /// and the next are for the thread of LevelDB's work.
  [[nodiscard]] leveldb::Status apply(std::string_view edit, bool is_first);
  /// Returns the number of the last record that LevelDB had got before that edit.
  [[nodiscard]] std::uint64_t last_sequence() const { return last_sequence_; }

  /// Says whether a table that LevelDB no longer needs may be removed, which is so unless a set
  /// still names it.
  [[nodiscard]] bool may_remove(std::uint64_t number);
  /// Returns the tables that may_remove() has refused, and that no set names any more.
  [[nodiscard]] std::vector<std::uint64_t> released() const;

 private:
  struct LiveTable {
    std::uint64_t level = 0;
    std::shared_ptr<const TableFile> file;
  };
  using LiveTables = std::map<std::uint64_t, LiveTable>;  // by number

  [[nodiscard]] static std::shared_ptr<const TableSet> set_of(const LiveTables& tables);

  TableContext& context_;
  LiveTables live_;
  std::uint64_t last_sequence_ = 0;

  mutable port::Mutex mutex_;  // the innermost lock
  std::shared_ptr<const TableSet> current_ CAIRN_GUARDED_BY(mutex_) = std::make_shared<TableSet>();
  std::map<std::uint64_t, std::weak_ptr<const TableFile>> named_ CAIRN_GUARDED_BY(mutex_);
  std::set<std::uint64_t> refused_ CAIRN_GUARDED_BY(mutex_);  // All of these are in `named_`.
};

}  // namespace cairn::kv
