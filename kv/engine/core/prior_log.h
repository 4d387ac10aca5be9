// What entries found of their keys when they were applied, kept in files until the entries are
// flushed. After a crash they are applied again, and find here what would otherwise be read from
// tables key by key, which takes five times as long as all the rest of applying them.
//
// What an entry finds is a function of the log up to it, and index and term name that log (Raft's
// Log Matching Property). So a note never grows old, whatever the database has flushed, and any of
// them may be missing: then LevelDB is read. Where something other than the log changes the state,
// notes are made again only when that is flushed.
//
// Two files take turns, each from its start: the one whose entries are flushed is written over.
// Nothing is synced, and no error harms anybody. Apply thread.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/engine/core/metadata_table.h"
#include "raft/types.h"
#include "wal/file_system.h"

namespace cairn::kv {

class PriorLog {
 public:
  /// Who finds something: the entry, and how many keys it looked up before this one.
  struct Finder {
    raft::GroupId group = 0;
    std::uint32_t number = 0;
    raft::Index index = 0;
    raft::Term term = 0;
  };
  using Found = MetadataTable::Entry;

  /// `directory`: the database's. `buffer_bytes`: of its write buffer, which bounds a file.
  PriorLog(wal::FileSystem& files, std::string directory, std::uint64_t cluster_id,
           std::size_t buffer_bytes);

  /// Reads what an earlier process noted of entries behind those that the database has. Before the
  /// first one is applied.
  void load(std::span<const std::pair<raft::GroupId, raft::Index>> applied);
  /// What `by` found then; entries come in the order of their log.
  [[nodiscard]] std::optional<Found> recall(const Finder& by);
  void note(const Finder& by, const Found& found);
  /// Says whether so many more notes are taken without a write to the disk.
  [[nodiscard]] bool buffers(std::size_t notes) const;
  /// So many flushes have begun since the database was opened, each when the one before it was on
  /// disk. True: it is news.
  bool begun(std::uint64_t flushes);
  /// All entries are flushed: the next start has nothing to read here.
  void drop();
  /// The state was changed otherwise than by an entry.
  void interrupt();

 private:
  struct Note {
    Finder by;
    Found found;
  };
  struct Notes {
    raft::Index applied = 0;
    std::vector<Note> notes;  // sorted
    std::size_t next = 0;
  };
  struct Turn {
    std::unique_ptr<wal::File> file;  // null: it could not be opened
    std::uint64_t size = 0;           // written in this turn
    bool holds_any = false;           // of whatever turn
  };

  [[nodiscard]] std::string path(std::size_t which) const;
  void load_file(Turn& from);
  void load_notes(std::string_view bytes);
  void write_block();

  wal::FileSystem& files_;
  const std::string directory_;
  const std::uint64_t seed_;  // of the blocks' hashes
  const std::size_t block_bytes_, file_bytes_max_;
  std::map<raft::GroupId, Notes> loaded_;  // until they are recalled
  std::array<Turn, 2> turns_;
  std::uint64_t turn_ = 1;  // stands in each block: what follows of an earlier one is old
  std::string block_;
  std::uint64_t flushes_ = 0;
  std::uint64_t resume_at_ = 0;  // flushes
};

}  // namespace cairn::kv
