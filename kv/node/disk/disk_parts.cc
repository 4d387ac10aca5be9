#include "kv/node/disk/disk_parts.h"

#include <cstdint>
#include <string>
#include <utility>

#include "kv/engine/engine.h"

namespace cairn::kv {
namespace {

void add_log_metrics(const wal::WalMetrics& log, std::uint64_t node, Samples& out) {
  out.counter("cairn_wal_syncs_total", "fdatasync calls of the write-ahead log", log.syncs);
  out.counter("cairn_wal_bytes_total", "bytes written to the write-ahead log", log.bytes);
  out.counter("cairn_wal_batches_total", "batches of the write-ahead log", log.batches);
  out.gauge("cairn_wal_segments", "segments of the write-ahead log", double(log.segments));
  out.gauge("cairn_wal_fenced", "1 once a write or sync of the log has failed", log.fenced);
  out.counter("raft_log_entries_total", "records appended to the log", log.records,
              label("node_id", node));
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(log.pending_bytes),
            label("part", std::string("wal_pending")));
}

void add_engine_metrics(const EngineMetrics& engine, Samples& out) {
  out.counter("cairn_applied_entries_total", "entries applied", engine.applied_entries);
  out.counter("cairn_apply_batches_total", "write batches of the engine", engine.batches);
  out.counter("cairn_engine_flushes_total", "flushes of the engine", engine.flushes);
  out.gauge("cairn_engine_failed", "1 once the engine has failed", engine.failed);
  out.gauge("cairn_engine_level0_files", "tables in level 0", double(engine.level0_files));
  out.gauge("cairn_engine_garbage_bytes", "deleted records that wait to be compacted",
            double(engine.garbage.bytes));
  out.counter("cairn_engine_garbage_compactions_total",
              "ranges compacted for their deleted records", engine.garbage.compactions);
  out.counter("cairn_engine_scan_blocks_total", "blocks of tables read by scans",
              engine.garbage.blocks_read);
  out.counter("cairn_engine_scan_deleted_keys_total", "deleted keys in memory that scans passed",
              engine.garbage.marks_passed);
  out.gauge("cairn_sessions", "sessions open in the partitions here", double(engine.sessions));
  out.gauge("cairn_idempotency_records", "answers kept for idempotency keys",
            double(engine.idempotency_records));
  out.gauge("cairn_history_bytes", "bytes of old items that are kept for reads of the past",
            double(engine.history_bytes));
  out.counter("cairn_metadata_table_misses_total", "metadata looked up in LevelDB",
              engine.metadata_table_misses);
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(engine.metadata_table_bytes),
            label("part", std::string("metadata_table")));
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(engine.block_cache_bytes),
            label("part", std::string("block_cache")));
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(engine.record_cache_bytes),
            label("part", std::string("record_cache")));
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(engine.recent_records_bytes),
            label("part", std::string("history_cache")));
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(engine.unflushed_bytes),
            label("part", std::string("engine_unflushed")));
}

void add_disk_metrics(const DiskParts& parts, Samples& out) {
  out.gauge("cairn_disk_full", "1 while writes are refused for want of disk space",
            parts.disk.low() || parts.life.lacks_room());
  if (parts.disk.line() != 0)
    out.gauge("cairn_disk_full_below_bytes", "with less free than this, writes are refused",
              double(parts.disk.line()));
  if (parts.disk_monitor.space()) {
    out.gauge("cairn_disk_free_bytes", "free for this node on the data directory's file system",
              static_cast<double>(parts.disk_monitor.space()->free));
    out.gauge("cairn_disk_total_bytes", "size of the data directory's file system",
              static_cast<double>(parts.disk_monitor.space()->total));
    out.gauge("cairn_database_bytes", "size of the database's files",
              static_cast<double>(parts.disk_monitor.database_bytes()));
  }
  add_histogram("cairn_wal_sync_duration_seconds", "time of a sync of the write-ahead log",
                parts.storage.syncs(), {}, out);
  if (parts.storage.has_log())
    add_log_metrics(parts.storage.wal().metrics(), parts.runtime.self(), out);
  if (parts.storage.has_engine()) add_engine_metrics(parts.storage.engine().metrics(), out);
  out.gauge("cairn_quarantines", "folders of damaged or outdated data that were set aside",
            double(parts.directory.quarantined()));
}

/// Notes in the identity that the directory has a log. If that fails, the next start tries again.
void record_log(NodeDirectory& directory) {
  if (directory.identity().has_log()) return;
  directory.change_identity([](Identity& identity) { return identity.record_log(); },
                            [](const Result<void>&) {});
}

}  // namespace

DiskParts::DiskParts(const NodeSeams& seams, Options options)
    : RuntimeParts(seams, std::move(options)) {
  PartList<DiskParts, RuntimeParts>(*this)
      .add(disk, directory, storage, disk_monitor)
      .on_start([this] { record_log(directory); })
      .on_start([this] { disk_monitor.look(); })  // A small disk can fill before the first tick.
      .on(TickPhase::kDiskSpace, [this] { disk_monitor.look(); })
      .on(TickPhase::kDirectory, [this] { directory.check_in_place(); })
      .metrics(add_disk_metrics)
      .complete();
}

}  // namespace cairn::kv
