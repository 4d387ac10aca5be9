// LevelDB's manifest: the edits that made a database what it is. Each is there as a whole or not at
// all, whatever moment the power goes: the type of its first record is the last byte to be written,
// and until then something else stands in its place. So what is damaged behind a type was whole
// once, and is no torn end.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "kv/engine/storage/common/file_fault.h"
#include "wal/file_system.h"

namespace cairn::kv {

[[nodiscard]] bool is_manifest(std::string_view path);

/// What the file CURRENT says.
struct Current {
  std::string manifest;  // its name; without a fault it has digits alone behind the prefix
  std::optional<FileFault> fault;
};
[[nodiscard]] Current read_current(const wal::File& file);

/// Stands for the type of an edit that is not all there yet. No single bit makes it one, or one it.
inline constexpr char kUnfinishedEdit = '\xff';
/// Where, in what is appended at `offset`, the type of the first record lies.
[[nodiscard]] std::size_t place_of_type(std::uint64_t offset);

struct Manifest {
  std::set<std::uint64_t> tables;  // what the database is made of, by number
  std::uint64_t end = 0;           // of the finished edits
  bool torn = false;               // behind them lies one that a crash cut off
  std::optional<FileFault> fault;
  std::set<std::string> split_keys;  // each ends one table and begins the next of its level
  std::uint64_t log_number = 0, last_sequence = 0;
};
[[nodiscard]] Manifest read_manifest(const wal::File& file);

/// Returns a manifest whose only edit has the effect of all edits in `file`. Returns nothing unless
/// those are intact and end at `end`.
[[nodiscard]] std::optional<std::string> compacted_manifest(const wal::File& file,
                                                            std::uint64_t end);

/// Convert between one edit and its records, which begin at `offset` of their file.
[[nodiscard]] std::string to_records(std::string_view content, std::uint64_t offset);
[[nodiscard]] std::string from_records(std::string_view records, std::uint64_t offset);

struct ListedTable {
  std::uint64_t number = 0, bytes = 0;
  std::string first, last;           // keys
  std::uint64_t first_sequence = 0;  // of the table's first record
};
struct AddedTable {
  ListedTable table;
  std::uint64_t level = 0;
  std::string field;  // the bytes that have added the table
};
/// A table that moves to another level is both removed and added.
struct TableChanges {
  std::set<std::uint64_t> removed;
  std::map<std::uint64_t, AddedTable> added;  // by number
  std::uint64_t last_sequence = 0;
};
/// Returns nothing if the edit has an unknown form.
[[nodiscard]] std::optional<TableChanges> table_changes_in(std::string_view edit);
/// Returns the split keys among the new tables of one edit.
[[nodiscard]] std::set<std::string> keys_split_by_edit(std::string_view edit);
/// Returns the bytes of a log of LevelDB, whose records are like those of a manifest. It deletes
/// the keys, with sequence numbers from `sequence` on.
[[nodiscard]] std::string log_of_deletions(std::span<const std::string> keys,
                                           std::uint64_t sequence);

/// The path of the manifest that CURRENT names; of CURRENT itself if it names none.
[[nodiscard]] std::string manifest_in_use(wal::FileSystem& files, const std::string& directory);

/// The names of the tables and the one manifest that the database in `directory` is made of. What
/// else is there, a crash left half made or half removed, and the next start removes it. Nothing:
/// CURRENT or the manifest do not tell.
[[nodiscard]] std::optional<std::set<std::string>> files_in_use(wal::FileSystem& files,
                                                                const std::string& directory);

}  // namespace cairn::kv
