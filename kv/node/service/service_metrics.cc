#include "kv/node/service/service_metrics.h"

#include <cstddef>
#include <cstdint>
#include <string>

namespace cairn::kv {
namespace {

void add_queue_refusals(const char* queue, std::uint64_t count, Samples& out) {
  out.counter("cairn_queue_refused_total", "requests refused because a queue was full, by queue",
              count, label("queue", std::string(queue)));
}

void add_watch_metrics(const Services& parts, Samples& out) {
  if (!parts.storage.event_log()) return;
  const EventLog::Metrics log = parts.storage.event_log()->metrics();
  const Watches& watches = parts.watches;
  const Watches::Counters& counted = watches.counters();
  out.gauge("cairn_watch_polls", "requests for events that are in flight", double(watches.size()));
  out.counter("cairn_watch_events_total", "events given to watchers", counted.events);
  out.counter("cairn_watch_slow_reads_total", "steps of watchers that were behind",
              counted.slow_reads);
  out.counter("cairn_watch_relayed_total", "times that other nodes were asked for events",
              counted.relayed);
  out.counter("cairn_watch_compacted_total", "watches that ended as compacted", counted.compacted);
  out.counter("cairn_watch_refused_total", "requests for events beyond watchers_max",
              counted.refused);
  out.gauge("cairn_event_log_file_bytes", "bytes of events on disk",
            double(log.file_bytes + log.whole_file_bytes));
  out.gauge("cairn_event_log_memory_bytes", "bytes of events in memory", double(log.memory_bytes));
  out.counter("cairn_event_log_failures_total", "failed reads and writes of the event log",
              log.failures);
}

void add_limit_metrics(const Services& parts, Samples& out) {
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
              parts.quota_manager.rounds());
  out.gauge("cairn_quota_writes_waiting", "writes that wait for a larger share of a quota",
            double(parts.quota_blocked_writes.size()));
  add_queue_refusals("log", parts.writes.refused().log, out);
  add_queue_refusals("proposals", parts.writes.refused().proposals, out);
  add_queue_refusals("merges", parts.pacer.refused(), out);
  parts.pacer.add_metrics(out);
}

void add_lease_metrics(const Services& parts, Samples& out) {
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
  add_queue_refusals("keep_alives", kept.refused, out);
  add_queue_refusals("locks", parts.locks.refused(), out);
}

void add_conflict_metrics(const Services& parts, Samples& out) {
  if (parts.routes.partitions() < 2) return;
  out.counter("cairn_txn_lock_conflicts_total",
              "entries that met the lock of an undecided transaction where this node leads",
              parts.conflicts.conflicts());
  out.gauge("cairn_txn_waiting_requests", "requests here that wait for an undecided transaction",
            double(parts.conflicts.size() + parts.reads.writers().size()));
  out.counter("cairn_closing_entries_total",
              "entries that this node asked for to close a revision for lists, watches or backups",
              parts.closed_revisions.closing_entries());
}

}  // namespace

void add_service_metrics(const Services& parts, Samples& out) {
  parts.access.add_metrics(out);
  parts.history.add_metrics(out);
  parts.backup_ledger.add_metrics(out);
  out.counter("cairn_proposals_failed_total", "writes that found no leader or no quorum in time",
              parts.writes.failed());
  out.gauge("cairn_requests_waiting",
            "requests here that wait for a revision, a quota, rights, memory or a compaction",
            double(parts.runtime.waits().waiting()));
  add_queue_refusals("waits", parts.runtime.waits().refused(), out);
  add_watch_metrics(parts, out);
  add_limit_metrics(parts, out);
  parts.holdings.add_metrics(out);
  add_lease_metrics(parts, out);
  parts.commits.add_metrics(out);
  parts.resolver.add_metrics(out);
  add_conflict_metrics(parts, out);
  parts.resharder.add_metrics(out);
  if (parts.membership.record().resharding.map)
    out.counter("cairn_moved_requests_total",
                "times that a request waited here for keys that were moving",
                parts.map_waits.waits());
}

}  // namespace cairn::kv
