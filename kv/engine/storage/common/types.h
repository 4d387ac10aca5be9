// The options, errors and flush reports that the storage shares with the engine above it.
#pragma once

#include <boost/system/error_code.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "kv/command/codec/feature_level.h"
#include "raft/types.h"

namespace cairn::kv {

class MergeTimer;

enum class TableCompression {
  kOff,
  kOnceAllowed,  // from when the database is labelled with kCompressionLevel
  kOn,
};

struct EngineOptions {
  std::size_t write_buffer_bytes = 32u << 20;
  std::size_t block_cache_bytes = 32u << 20;  // also for the indexes and filters of open tables
  std::size_t record_cache_bytes = 8u << 20;
  std::size_t metadata_table_bytes = 32u << 20;  // 0: none, every lookup reads tables
  std::uint32_t sessions_max = 4096;             // per group; replicated limits, same on all nodes
  std::uint32_t session_answers_max = 1024;      // per session, unacknowledged
  std::uint64_t session_idle_ms = 600'000;       // a session expires after this much idle log time
  std::uint64_t session_yields_ms = 30'000;      // idle time before a new session may evict one
  int open_files_max = 512;
  /// Adopts a database of another cluster, whose node moves to this cluster (kvctl recover).
  bool takes_over = false;
  /// Databases, entries and snapshots above this level are refused, as an older build does.
  FeatureLevel feature_level = kNewestLevel;
  /// Applies to newly written tables. Both compressed and plain tables can always be read.
  TableCompression compression = TableCompression::kOff;
  MergeTimer* merge_timer = nullptr;  // only without a background executor
  /// From kValueFilesLevel on, a flush writes values of at least this size to value files. With 0
  /// it writes none, but those that exist are still read and collected.
  std::size_t value_file_threshold = 0;
  int open_value_files_max = 256;  // on top of `open_files_max`; rounded up to a multiple of 16
  /// Opens the database even if value files are missing or cut short, and collects no value files.
  bool salvages = false;
  /// Collects a half-dead value file even while all files together are mostly live.
  bool collects_eagerly = false;
  /// Reads, on any thread, a clock in milliseconds that keeps pace with lease time. Shown ttls
  /// count down by it between entries. It never affects what an entry does, and may be null.
  std::function<std::uint64_t()> lease_clock{};
  /// Lease time never pauses, and may run for long without an entry.
  bool lease_time_runs_on = false;
  std::size_t history_cache_bytes = 16u << 20;  // for recently written items, if history is on
  /// Open tables may take this much even if it exceeds `block_cache_bytes`. Otherwise most gets of
  /// a large store would reopen a table.
  std::size_t open_table_bytes = 1u << 20;
};

/// Returns the size of the table files that LevelDB's compactions write.
[[nodiscard]] std::size_t table_file_bytes(std::size_t write_buffer_bytes);
/// Returns how many tables may be open, given `memory_bytes` for their indexes and filters, and
/// `descriptors` for their files.
[[nodiscard]] int open_tables_within(std::size_t memory_bytes, std::size_t descriptors,
                                     std::size_t write_buffer_bytes);

enum class EngineError {
  kCorrupt = 1,  // the node quarantines its data and is re-seeded
  kNewerFormat,
  kForeign,         // another cluster or node
  kFailed,          // an earlier I/O error; close and reopen
  kUnknownCommand,  // a command of a newer feature level: this replica stops (hazard D1)
  kBadChunk,        // a snapshot chunk that is out of order, damaged, or of another stream
  kSuperseded,      // a newer install of the same group began
  kNoGroup,         // this node has no such group
  kCompacted,       // that revision is older than the history that is kept
  kNotReached,      // that revision is not applied here yet
  kMoved,           // the group does not own those keys, or is handing them over
};
boost::system::error_code make_error_code(EngineError e) noexcept;

/// How fast a flush runs. kAtOnce is for a flush that a caller waits for. kSteady is throttled as
/// long as there is room for new writes.
enum class FlushPace { kAtOnce, kSteady };

struct GarbageMetrics {
  std::uint64_t bytes = 0;  // size of deleted records whose compaction is not yet requested
  /// The part of `bytes` whose deletion is still in the write buffer.
  std::uint64_t unflushed_bytes = 0;
  std::uint64_t compactions = 0;
  std::uint64_t blocks_read = 0;    // by cursors
  std::uint64_t marks_passed = 0;   // deleted keys of the write buffer that cursors stepped over
  std::uint64_t deleted_bytes = 0;  // of all records deleted since the database was opened
};

struct ValueFileMetrics {
  std::uint64_t files = 0, bytes = 0, live_bytes = 0;
  std::uint64_t retired_bytes = 0;  // size of collected files that a snapshot still pins
  // The counters below start at 0 when the database is opened.
  std::uint64_t written_bytes = 0;
  std::uint64_t relocated_bytes = 0;  // the written bytes that were copied from collected files
  std::uint64_t reads = 0;            // calls to the file system, for gets and scans
  std::uint64_t miscounts = 0;        // how often a file's count of live bytes has proved wrong
};

/// What the engine reports when a flush has reached the disk: applied index of each group in it.
struct FlushPoint {
  std::vector<std::pair<raft::GroupId, raft::Index>> applied;  // sorted by group
};

}  // namespace cairn::kv

template <>
struct boost::system::is_error_code_enum<cairn::kv::EngineError> : std::true_type {};
