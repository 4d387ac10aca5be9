#include "kv/node/metrics_report.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <map>
#include <string>
#include <utility>

#include "cairn/kv/status.h"
#include "kv/engine/engine.h"
#include "kv/node/samples.h"
#include "kv/node/status_report.h"
#include "kv/node/writes.h"
#include "kv/repair/scrubber.h"
#include "kv/replica/durations.h"
#include "kv/replica/replica.h"
#include "kv/replica/routes.h"

namespace cairn::kv {
namespace {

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

/// The family's _bucket, _sum and _count.
void add_histogram(const char* family, const char* help, const Durations& durations,
                   const Labels& labels, Samples& out) {
  std::uint64_t total = 0;
  for (std::size_t i = 0; i <= Durations::kBoundsMicros.size(); ++i) {
    total += durations.count(i);
    std::string bound = "+Inf";
    if (i < Durations::kBoundsMicros.size()) {
      char text[24];
      std::snprintf(text, sizeof text, "%g",
                    static_cast<double>(Durations::kBoundsMicros[i]) / 1e6);
      bound = text;
    }
    out.part(family, "_bucket", help, static_cast<double>(total), labels + label("le", bound));
  }
  out.part(family, "_sum", help, durations.sum_seconds(), labels);
  out.part(family, "_count", help, static_cast<double>(total), labels);
}

void add_watch_metrics(const Watches& watches, const EventLog::Metrics& log, Samples& out) {
  const Watches::Counters& counted = watches.counters();
  out.gauge("cairn_watch_polls", "requests for events that are under way", double(watches.size()));
  out.counter("cairn_watch_events_total", "events given to watchers", counted.events);
  out.counter("cairn_watch_slow_reads_total", "steps of watchers that were behind",
              counted.slow_reads);
  out.counter("cairn_watch_relayed_total", "times that other nodes were asked for events",
              counted.relayed);
  out.counter("cairn_watch_compacted_total", "watches that ended as compacted", counted.compacted);
  out.counter("cairn_watch_refused_total", "requests for events beyond watchers_max",
              counted.refused);
  out.gauge("cairn_event_log_file_bytes", "bytes of events on disk", double(log.file_bytes));
  out.gauge("cairn_event_log_memory_bytes", "bytes of events in memory", double(log.memory_bytes));
  out.counter("cairn_event_log_failures_total", "failed reads and writes of the event log",
              log.failures);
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
  out.gauge("cairn_engine_failed", "1 once the engine has failed", engine.failed);
  out.gauge("cairn_engine_level0_files", "tables in level 0", double(engine.level0_files));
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
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(engine.recent_records_bytes),
            label("part", std::string("history_cache")));
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(engine.unflushed_bytes),
            label("part", std::string("engine_unflushed")));
}

void add_peer_metrics(const net::PeerMetrics& peers, Samples& out) {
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

void add_request_metrics(const NodeParts& parts, Samples& out) {
  const Pins& pins = parts.reads.pins();
  out.gauge("cairn_list_pins", "moments of partitions that are kept for the next pages of lists",
            double(pins.size()));
  out.counter("cairn_list_pins_missed_total", "pages of partitions whose moment was no longer kept",
              pins.missed());
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(pins.bytes()),
            label("part", std::string("list_pins")));
  out.counter("cairn_slow_requests_total", "requests that took longer than --slow-request",
              parts.timings.slow_total());
}

/// Adds what alerts look at first.
void add_health_metrics(const NodeParts& parts, Samples& out) {
  const Replica* const metadata = parts.replicas.find(kMetadataGroup);
  out.gauge("cairn_build_info", "1, with the program's version as a label", 1,
            label("version", std::string(CAIRN_VERSION)));
  out.gauge("cairn_feature_level", "the feature level of this node's data", parts.levels.reached());
  out.gauge("cairn_feature_level_offered", "the highest feature level that this node offers",
            parts.levels.offered());
  out.gauge("cairn_ready", "1 while /readyz says that this node is ready",
            report_not_ready(parts).empty());
  out.gauge("cairn_draining", "1 while this node hands its partitions to others",
            parts.balance.draining());
  out.gauge("cairn_is_metadata_leader", "1 where this node leads the metadata group",
            metadata != nullptr && metadata->leads());
  for (const auto& [group, r] : parts.replicas) {
    if (group == kMetadataGroup || !r->leads()) continue;
    const LedPartition led = led_partition(parts, *r);
    const auto missing = std::count_if(led.replicas.begin(), led.replicas.end(),
                                       [](const ReplicaStatus& one) { return !one.up; });
    out.gauge("cairn_failures_tolerated",
              "further nodes that may fail before the partition stops taking writes; -1: it has",
              static_cast<double>(led.failures_tolerated), label("partition", led.partition));
    out.gauge("cairn_replicas_missing", "replicas of the partition whose nodes are not connected",
              static_cast<double>(missing), label("partition", led.partition));
  }
  for (const auto& [group, r] : parts.replicas)
    if (group != kMetadataGroup)
      out.gauge("cairn_has_leader", "1 while this node knows a leader of the partition",
                r->core().leader() != raft::kNobody,
                label("partition", parts.routes.map().partition_of_group(group)));
  for (const PeerStatus& peer : parts.links.statuses())
    out.gauge("cairn_peer_up", "1 while this node is connected to the peer", peer.up,
              label("peer", peer.node));
  out.counter("cairn_leader_changes_total", "changes of leader seen in the partitions here",
              parts.gossip.leader_changes());
  out.gauge("cairn_clock_offset_seconds",
            "own clock minus the median of all nodes'; positive: it is ahead",
            std::chrono::duration<double>(parts.clocks.offset()).count());
  out.gauge("cairn_disk_full", "1 while writes are refused for want of disk space",
            parts.disk.low() || parts.life.lacks_room());
  if (parts.disk.line() != 0)
    out.gauge("cairn_disk_full_below_bytes", "with less free than this, writes are refused",
              double(parts.disk.line()));
  if (parts.disk_watch.space()) {
    out.gauge("cairn_disk_free_bytes", "free for this node on the data directory's file system",
              static_cast<double>(parts.disk_watch.space()->free));
    out.gauge("cairn_disk_total_bytes", "size of the data directory's file system",
              static_cast<double>(parts.disk_watch.space()->total));
    out.gauge("cairn_database_bytes", "size of the database's files",
              static_cast<double>(parts.disk_watch.database_bytes()));
  }
}

void add_lease_metrics(const NodeParts& parts, Samples& out) {
  std::uint64_t timers = 0;
  for (const auto& [group, replica] : parts.replicas)
    if (parts.storage.has_engine()) timers += parts.storage.engine().leases().timers(group).count;
  out.gauge("cairn_lease_timers", "leases, keys with a ttl, locks, waiters and fences stored here",
            double(timers));
  out.counter("cairn_lease_ticks_total", "entries proposed to move lease time and end what is due",
              parts.lease_expiry.ticks());
  out.gauge("cairn_lease_expiry_lag_seconds",
            "how overdue the oldest timer is where this node leads",
            double(parts.lease_expiry.lag_ms()) / 1000);
  const KeepAlives::Counters& kept = parts.keep_alives.counters();
  out.counter("cairn_lease_keep_alives_total", "keep-alives that this node took to a log",
              kept.renewals);
  out.counter("cairn_lease_keep_alive_entries_total", "log entries that they shared", kept.entries);
  out.gauge("cairn_lock_requests_waiting", "requests here that wait for a lock or for its change",
            double(parts.locks.waiting()));
}

void add_limit_metrics(const NodeParts& parts, Samples& out) {
  for (const Limiter::Scope* scope : parts.limiter.scopes()) {
    const Labels by = label("by", std::string(scope->name));
    for (std::size_t i = 0; i < kLimitNames.size(); ++i) {
      if (scope->accounts.allowance().*kLimitFields[i] == 0) continue;
      out.counter("cairn_limit_refused_total",
                  "requests refused by a limit of a user or an address", scope->refused[i],
                  by + label("limit", std::string(kLimitNames[i])));
    }
    if (!scope->accounts.limits()) continue;
    out.gauge("cairn_limit_callers", "users or addresses that are being counted",
              double(scope->accounts.size()), by);
    out.counter("cairn_limit_callers_forgotten_total",
                "callers forgotten because too many are counted", scope->accounts.forgotten(), by);
  }
  out.counter("cairn_quota_rounds_total", "times that this node divided a quota among partitions",
              parts.quota_keeper.rounds());
  out.gauge("cairn_quota_writes_waiting", "writes that wait for a larger share of a quota",
            double(parts.short_writes.size()));
}

}  // namespace

std::vector<Sample> report_metrics(const NodeParts& parts) {
  std::vector<Sample> samples;
  Samples out(samples);
  add_health_metrics(parts, out);
  for (const auto& [group, r] : parts.replicas) {
    if (group == kMetadataGroup) continue;
    const std::uint32_t partition = parts.routes.map().partition_of_group(group);
    out.gauge("cairn_is_leader", "1 where this node leads the partition", r->leads(),
              label("partition", partition));
  }
  for (const auto& [group, r] : parts.replicas) {
    if (group == kMetadataGroup) continue;
    out.gauge("cairn_applied_index", "newest applied entry, by partition", double(r->applied()),
              label("partition", parts.routes.map().partition_of_group(group)));
  }
  for (const auto& [group, r] : parts.replicas)
    if (group != kMetadataGroup) add_lag_metrics(parts, *r, out);
  add_histogram("consensus_round_duration_seconds", "from proposal to applied", parts.turn.rounds(),
                label("node_id", parts.runtime.self()), out);
  add_histogram("cairn_wal_sync_duration_seconds", "time of a sync of the write-ahead log",
                parts.storage.syncs(), {}, out);
  if (parts.storage.has_log())
    add_log_metrics(parts.storage.wal().metrics(), parts.runtime.self(), out);
  if (parts.storage.has_engine()) add_engine_metrics(parts.storage.engine().metrics(), out);
  if (const auto& events = parts.storage.event_log())
    add_watch_metrics(parts.watches, events->metrics(), out);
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
              "counts of a partition's items that too many writes came in between", scrub.given_up);
  out.counter("cairn_scrub_finds_total", "damaged places that were found so", scrub.finds);
  out.gauge("cairn_quarantines", "folders of damaged or outdated data that were set aside",
            double(parts.directory.quarantined()));
  add_peer_metrics(parts.links.metrics(), out);
  add_request_metrics(parts, out);
  add_lease_metrics(parts, out);
  parts.access.add_metrics(out);
  add_limit_metrics(parts, out);
  out.counter("cairn_snapshots_installed_total", "snapshots installed from leaders",
              parts.inbox.counters().installed);
  out.counter("cairn_snapshots_sent_total", "snapshots sent to followers",
              parts.outbox.counters().sent);
  out.counter("cairn_snapshots_failed_total", "snapshot streams that failed, either way",
              parts.inbox.counters().install_failed + parts.outbox.counters().send_failed);
  out.counter("cairn_snapshots_no_room_total",
              "snapshot streams, either way, that the receiver's disk had no room for",
              parts.inbox.counters().no_room + parts.outbox.counters().no_room);
  const Writes::Refused& refused = parts.writes.refused();
  for (const auto& [queue, count] :
       {std::pair{"log", refused.log}, std::pair{"proposals", refused.proposals},
        std::pair{"keep_alives", parts.keep_alives.counters().refused},
        std::pair{"locks", parts.locks.refused()}}) {
    out.counter("cairn_queue_refused_total", "requests refused because a queue was full, by queue",
                count, label("queue", std::string(queue)));
  }
  out.gauge("cairn_forwarded_writes_waiting", "writes under way to other nodes",
            double(parts.forwarder.waiting()));
  return samples;
}

}  // namespace cairn::kv
