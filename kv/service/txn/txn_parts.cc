#include "kv/service/txn/txn_parts.h"

#include <utility>

namespace cairn::kv {
namespace {

void add_conflict_metrics(const TxnParts& parts, Samples& out) {
  if (parts.routes.partitions() < 2) return;
  out.counter("cairn_txn_lock_conflicts_total",
              "entries that met the lock of an undecided transaction where this node leads",
              parts.conflicts.conflicts());
  out.gauge("cairn_txn_waiting_requests", "requests here that wait for an undecided transaction",
            double(parts.conflicts.size() + parts.reads.writers().size()));
  out.counter("cairn_closing_entries_total",
              "entries that this node asked for to close a revision for lists, watches or backups",
              parts.moments.closing_entries());
}

}  // namespace

TxnParts::TxnParts(const NodeSeams& seams, Options options)
    : LeaseParts(seams, std::move(options)) {
  PartList<TxnParts, LeaseParts>(*this)
      .add<StopPhase::kReads>(commits)
      .add<TickPhase::kUpkeep>(resolver)
      .add(transactions, ranges)
      .metrics(add_conflict_metrics)
      .complete();
}

}  // namespace cairn::kv
