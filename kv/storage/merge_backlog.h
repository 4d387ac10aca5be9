// How far LevelDB's merges are behind the writes, and what the writes will run into.
//
// A flush waits for the merge that is running, and level 0 takes no table beyond its twelfth.
// LevelDB merges the level that is furthest above its target first, so level 0 may also wait for
// the levels below it. The apply thread blocks once three buffers' worth has gathered meanwhile.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "wal/executor.h"

namespace cairn::kv {

/// LevelDB makes whoever rotates its memtable wait when level 0 has this many tables.
inline constexpr std::uint64_t kLevel0StopFiles = 12;

struct TableLevels {
  std::uint64_t level0_files = 0;
  std::array<std::uint64_t, 7> bytes{};
};

/// Reads LevelDB's property "leveldb.stats", which rounds the sizes to MiB.
[[nodiscard]] TableLevels parse_levels(const std::string& stats);
/// Estimates what merges must write to empty level 0 and to bring the other levels back to their
/// sizes. It is 0 while no merge is overdue.
[[nodiscard]] std::uint64_t pending_merge_bytes(const TableLevels& levels);

/// Other work that flushes have to wait for adds to both of the first two fields.
struct MergeBacklog {
  std::uint64_t pending_bytes = 0;  // that the background has yet to write
  std::uint64_t written_bytes = 0;  // that it has written since the database was opened
  std::uint64_t level0_files = 0;
  /// What the write buffer has taken while the one before it is not flushed; otherwise 0.
  std::uint64_t waiting_bytes = 0;
  /// The merge of level 0 needs so much free space. It alone has no bound on its size.
  std::uint64_t level0_merge_bytes = 0;
};

/// Gives flushes and merges a duration in the simulator, where they run on their callers' thread.
/// Each runs at once when its turn has come, and the next one waits until its time is over.
class MergeTimer {
 public:
  virtual ~MergeTimer() = default;
  /// Is told MergeBacklog::written_bytes after each piece of work.
  virtual void count(std::uint64_t written_bytes) = 0;
  [[nodiscard]] virtual bool is_busy() const = 0;
  [[nodiscard]] virtual wal::Executor::Activity activity() const = 0;
  /// The apply thread has to wait for all work so far.
  virtual void block_writer() = 0;
};

}  // namespace cairn::kv
