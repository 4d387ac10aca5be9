// How far LevelDB's merges are behind the writes, and what will stall the writes.
//
// A flush waits for the merge that is running, and level 0 holds at most twelve tables. LevelDB
// merges the level that is furthest above its target first, so level 0 may also wait for the levels
// below it. The apply thread blocks once three buffers' worth has piled up meanwhile.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "wal/executor.h"

namespace cairn::kv {

/// With this many tables in level 0, LevelDB blocks whoever rotates its memtable.
inline constexpr std::uint64_t kLevel0StopFiles = 12;

struct TableLevels {
  std::uint64_t level0_files = 0;
  std::array<std::uint64_t, 7> bytes{};
  bool is_known = true;  // It is false if the statistics had an unknown form.
};

/// Reads LevelDB's property "leveldb.stats", which rounds the sizes to MiB.
[[nodiscard]] TableLevels parse_levels(const std::string& stats);
/// Estimates what merges must write to empty level 0 and to bring the other levels back to their
/// sizes. It is 0 while no merge is overdue.
[[nodiscard]] std::uint64_t pending_merge_bytes(const TableLevels& levels);

/// The backlog of LevelDB's merges. `pending_bytes` and `written_bytes` also count any other work
/// that flushes have to wait for.
struct MergeBacklog {
  std::uint64_t pending_bytes = 0;  // bytes that the background has yet to write
  std::uint64_t written_bytes = 0;  // bytes written in the background since the database was opened
  std::uint64_t level0_files = 0;
  /// The bytes in the write buffer while the previous buffer is not flushed yet; otherwise 0.
  std::uint64_t waiting_bytes = 0;
  /// The free space that the merge of level 0 needs. No other merge is unbounded in size.
  std::uint64_t level0_merge_bytes = 0;
};

/// Gives flushes and merges a duration in the simulator, where they run on their callers' thread.
/// Each is carried out in an instant, and the next waits until that duration has passed.
class MergeTimer {
 public:
  virtual ~MergeTimer() = default;
  /// Receives MergeBacklog::written_bytes after each piece of work.
  virtual void count(std::uint64_t written_bytes) = 0;
  [[nodiscard]] virtual bool is_busy() const = 0;
  [[nodiscard]] virtual wal::Executor::Activity activity() const = 0;
  /// Makes the apply thread wait for all work so far.
  virtual void block_writer() = 0;
};

}  // namespace cairn::kv
