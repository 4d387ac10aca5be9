#include "kv/node/hosting/node_metrics.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include "kv/engine/engine.h"
#include "kv/node/hosting/peers/known_leader.h"

namespace cairn::kv {
namespace {

void add_runtime_metrics(const NodeParts& parts, Samples& out) {
  out.gauge("cairn_build_info", "1, with the program's version as a label", 1,
            label("version", std::string(CAIRN_VERSION)));
  out.counter("cairn_slow_requests_total", "requests that took longer than --slow-request",
              parts.timings.slow_total());
}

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
  out.counter("cairn_engine_flushes_in_parts_total",
              "flushes that gave a run of new keys a table of its own", engine.flushes_in_parts);
  out.gauge("cairn_engine_failed", "1 once the engine has failed", engine.failed);
  out.gauge("cairn_engine_level0_files", "tables in level 0", double(engine.level0_files));
  out.gauge("cairn_engine_garbage_bytes", "deleted records that wait to be compacted",
            double(engine.garbage.bytes));
  out.counter("cairn_engine_garbage_compactions_total",
              "ranges compacted for their deleted records", engine.garbage.compactions);
  out.counter("cairn_engine_scan_blocks_total", "blocks of tables read by scans",
              engine.garbage.blocks_read);
  out.counter("cairn_engine_scan_page_hits_total", "blocks that scans found in the cache",
              engine.scan_cache_hits);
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
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(engine.open_table_bytes),
            label("part", std::string("table_indexes")));
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(engine.record_cache_bytes),
            label("part", std::string("record_cache")));
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(engine.recent_records_bytes),
            label("part", std::string("history_cache")));
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(engine.unflushed_bytes),
            label("part", std::string("engine_unflushed")));
}

void add_value_file_metrics(const ValueFileMetrics& values, Samples& out) {
  out.gauge("cairn_value_files", "value files in use", double(values.files));
  out.gauge("cairn_value_file_bytes", "size of the value files in use", double(values.bytes));
  out.gauge("cairn_value_file_live_bytes", "bytes of value files that items still refer to",
            double(values.live_bytes));
  out.gauge("cairn_value_file_retired_bytes",
            "size of the collected value files that are not yet removed",
            double(values.retired_bytes));
  out.counter("cairn_value_file_written_bytes_total", "bytes written to value files",
              values.written_bytes);
  out.counter("cairn_value_file_relocated_bytes_total",
              "bytes of live values that garbage collection has copied", values.relocated_bytes);
  out.counter("cairn_value_file_reads_total", "reads of value files", values.reads);
  out.counter("cairn_value_file_miscounts_total",
              "value files whose count of live bytes was found wrong", values.miscounts);
}

void add_disk_metrics(const NodeParts& parts, Samples& out) {
  out.gauge("cairn_disk_full", "1 while writes are refused because the disk is full",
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
    out.gauge("cairn_wal_file_bytes", "size of the write-ahead log's files, with the spare ones",
              static_cast<double>(parts.disk_monitor.log_bytes()));
    out.gauge("cairn_quarantine_bytes", "size of the data that were set aside",
              static_cast<double>(parts.disk_monitor.quarantine_bytes()));
  }
  add_histogram("cairn_wal_sync_duration_seconds", "time of a sync of the write-ahead log",
                parts.storage.syncs(), {}, out);
  if (parts.storage.has_log())
    add_log_metrics(parts.storage.wal().metrics(), parts.runtime.self(), out);
  if (parts.storage.has_engine()) {
    const EngineMetrics engine = parts.storage.engine().metrics();
    add_engine_metrics(engine, out);
    add_value_file_metrics(engine.value_files, out);
  }
  out.gauge("cairn_merge_backlog_bytes", "what the overdue compactions have yet to write",
            double(parts.merges.backlog_bytes()));
  out.gauge("cairn_quarantines", "folders of damaged or outdated data that were set aside",
            double(parts.directory.quarantined()));
}

void add_lag_metrics(const NodeParts& parts, const Replica& replica, Samples& out) {
  const NodeNumber self = parts.runtime.self();
  if (!replica.leads()) return;
  const auto add = [&](std::uint64_t node, Micros behind) {
    out.gauge("replication_lag_seconds", "how long a replica has been behind its leader's log",
              static_cast<double>(behind.count()) / 1e6,
              label("shard", parts.routes.map().partition_of_group(replica.group())) +
                  label("replica", node));
  };
  add(self, Micros{0});
  for (const raft::PeerStatus& peer : replica.core().status().peers)
    if (node_of(peer.id) != self) add(node_of(peer.id), replica.behind_since(peer.match));
}

void add_replica_metrics(const NodeParts& parts, Samples& out) {
  const Replica* const metadata = parts.replicas.find(kMetadataGroup);
  out.gauge("cairn_is_metadata_leader", "1 where this node leads the metadata group",
            metadata != nullptr && metadata->leads());
  for (const auto& [group, r] : parts.replicas) {
    const std::uint32_t number = parts.routes.map().partition_of_group(group);
    if (number == kNoPartition) continue;
    const auto partition = label("partition", number);
    out.gauge("cairn_has_leader", "1 while this node knows a leader of the partition",
              known_leader(parts.router, *r) != raft::kNobody, partition);
    out.gauge("cairn_is_leader", "1 where this node leads the partition", r->leads(), partition);
    out.counter("cairn_leaders_seen_total", "terms in which this replica has known a leader",
                parts.gossip.leaders_seen(group), partition);
    out.gauge("cairn_applied_index", "newest applied entry, by partition", double(r->applied()),
              partition);
    add_lag_metrics(parts, *r, out);
  }
  out.counter("cairn_leader_changes_total", "changes of leader seen in the partitions here",
              parts.gossip.leader_changes());
  out.gauge("cairn_forwarded_writes_waiting", "writes in flight to other nodes",
            double(parts.forwarder.waiting()));
  out.counter("cairn_long_read_turns_total", "further steps of counts and of reads of usage",
              parts.reads.long_reads().further_steps());
  const Pins& pins = parts.reads.pins();
  out.gauge("cairn_list_pins", "snapshots of partitions that are kept for the next pages of lists",
            double(pins.size()));
  out.counter("cairn_list_pins_missed_total",
              "pages of partitions whose snapshot was no longer kept", pins.missed());
  out.counter("cairn_list_pins_evicted_total",
              "snapshots of lists that were dropped to free their memory", pins.evicted());
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(pins.bytes()),
            label("part", std::string("list_pins")));
}

void add_read_budget_metrics(const NodeParts& parts, Samples& out) {
  std::uint64_t reserved = 0, waiting = 0, refused = 0;
  for (const ReadBudget& budget : parts.reads.budgets()) {
    reserved += budget.reserved();
    waiting += budget.waiting();
    refused += budget.refused();
  }
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(reserved),
            label("part", std::string("large_reads")));
  out.gauge("cairn_large_reads_waiting", "reads that wait for memory", double(waiting));
  out.counter("cairn_queue_refused_total", "requests refused because a queue was full, by queue",
              refused, label("queue", std::string("large_reads")));
}

void add_peer_metrics(const NodeParts& parts, Samples& out) {
  out.gauge("cairn_feature_level", "the feature level of this node's data", parts.levels.reached());
  out.gauge("cairn_feature_level_offered", "the highest feature level that this node offers",
            parts.levels.offered());
  out.gauge("cairn_clock_offset_seconds",
            "own clock minus the median of all nodes'; positive: it is ahead",
            std::chrono::duration<double>(parts.runtime.cluster_clock().offset()).count());
  for (const PeerStatus& peer : parts.links.statuses())
    out.gauge("cairn_peer_up", "1 while the peer is connected and not silent", peer.up,
              label("peer", peer.node));
  for (const PeerStatus& peer : parts.links.statuses())
    if (peer.round_trip.count() != 0)
      out.gauge("cairn_peer_round_trip_seconds", "the shortest round trip of the last half minute",
                std::chrono::duration<double>(peer.round_trip).count(), label("peer", peer.node));
  parts.round_trips.add_metrics(out);
  out.gauge("cairn_broken_links",
            "running peers whose link with this node is silent, thin or loses large packets",
            static_cast<double>(parts.link_monitor.graph().broken_links(parts.runtime.self())));
  const net::PeerMetrics peers = parts.links.metrics();
  out.counter("cairn_peer_frames_sent_total", "frames sent to peers", peers.frames_sent);
  out.counter("cairn_peer_frames_received_total", "frames received from peers",
              peers.frames_received);
  out.counter("cairn_peer_bytes_sent_total", "bytes sent to peers", peers.bytes_sent);
  out.counter("cairn_peer_bytes_received_total", "bytes received from peers", peers.bytes_received);
  out.counter("cairn_peer_messages_dropped_total", "messages dropped: peer down or queue full",
              peers.messages_dropped);
  std::map<std::string, std::uint64_t> rejected = peers.frames_rejected;
  for (const char* reason : {"garbage", "too_large", "checksum"}) rejected[reason];  // shown from 0
  for (const auto& [reason, count] : rejected)
    out.counter("cairn_peer_frames_rejected_total", "frames or connections refused, by reason",
                count, label("reason", reason));
}

void add_replication_metrics(const NodeParts& parts, Samples& out) {
  add_histogram("consensus_round_duration_seconds", "from proposal to applied",
                parts.driver.rounds(), label("node_id", parts.runtime.self()), out);
  out.counter("cairn_state_comparisons_total", "hashes of replicas' states compared with the own",
              parts.states.watch().compared());
  out.gauge("cairn_state_divergence", "replicas whose state differs from their leader's, this node",
            double(parts.states.watch().differing().size()));
  out.gauge("cairn_state_quarantined", "replicas here that are quarantined: their state is odd",
            double(std::count_if(parts.replicas.begin(), parts.replicas.end(),
                                 [](const auto& r) { return r.second->diverged(); })));
  const ScrubCounters& scrub = parts.damage.scrubbed();
  out.counter("cairn_scrub_bytes_total", "bytes read again to find rot", scrub.bytes);
  out.counter("cairn_scrub_passes_total", "passes through log, tables and items", scrub.passes);
  out.counter("cairn_scrub_counts_given_up_total",
              "counts of a partition's items that too many writes or deletes came in between",
              scrub.given_up);
  out.counter("cairn_scrub_finds_total", "damaged places that were found so", scrub.finds);
  out.counter("cairn_wal_rescues_total",
              "times that the log was made whole after a file was removed or damaged",
              parts.log_rescue.completed());
  out.counter("cairn_snapshots_installed_total", "snapshots installed from leaders",
              parts.inbox.counters().installed);
  out.counter("cairn_snapshots_sent_total", "snapshots sent to followers",
              parts.outbox.counters().sent);
  out.counter("cairn_snapshots_failed_total", "snapshot streams that failed, either way",
              parts.inbox.counters().install_failed + parts.outbox.counters().send_failed);
  out.counter("cairn_snapshots_no_room_total",
              "snapshots, sent or received, for which the receiver had too little free space",
              parts.inbox.counters().no_room + parts.outbox.counters().no_room);
}

}  // namespace

void add_node_metrics(const NodeParts& parts, Samples& out) {
  add_runtime_metrics(parts, out);
  add_disk_metrics(parts, out);
  parts.stalls.add_metrics(out);
  add_replica_metrics(parts, out);
  add_read_budget_metrics(parts, out);
  add_peer_metrics(parts, out);
  add_replication_metrics(parts, out);
  parts.healer.add_metrics(out);
  out.gauge("cairn_draining", "1 while this node hands its partitions to others",
            parts.balance.draining());
}

}  // namespace cairn::kv
