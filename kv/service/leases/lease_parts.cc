#include "kv/service/leases/lease_parts.h"

#include <cstdint>
#include <utility>

namespace cairn::kv {
namespace {

void add_lease_metrics(const LeaseParts& parts, Samples& out) {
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

}  // namespace

LeaseParts::LeaseParts(const NodeSeams& seams, Options options)
    : MemberParts(seams, std::move(options)) {
  PartList<LeaseParts, MemberParts>(*this)
      .add<TickPhase::kLeases>(lease_expiry)
      .wake_for(TickPhase::kLeases, [this] { return lease_expiry.busy(); })
      .add<TickPhase::kLeases, StopPhase::kWrites>(keep_alives)
      .add<StopPhase::kWrites>(locks, lease_calls)
      .add<TickPhase::kUpkeep>(holdings)
      .add(lease_branches, leases, lock_waiters, prerequisites, fenced_queries)
      .metrics(add_lease_metrics)
      .complete();
}

HoldingsMonitor::PlacesOf LeaseParts::waiting_places() {
  return [this](WaitShares::Kind kind) -> WaitShares::Places {
    if (kind == WaitShares::kWatcher) return {watches.size(), runtime.options().watchers_max};
    return {locks.waiting(), LockService::kCallsMax};
  };
}

}  // namespace cairn::kv
