#include "kv/service/resharding/resharding_parts.h"

#include <utility>

namespace cairn::kv {
namespace {

void add_moved_request_metrics(const ReshardingParts& parts, Samples& out) {
  if (!parts.membership.record().resharding.map) return;
  out.counter("cairn_moved_requests_total",
              "times that a request waited here for keys that were moving",
              parts.map_waits.waits());
}

}  // namespace

ReshardingParts::ReshardingParts(const NodeSeams& seams, Options options)
    : TxnParts(seams, std::move(options)) {
  PartList<ReshardingParts, TxnParts>(*this)
      .add<TickPhase::kDeadlines, StopPhase::kProposals>(resharder)
      .on(TickPhase::kProposals, [this] { resharder.reconcile(); })
      .metrics(add_moved_request_metrics)
      .complete();
}

}  // namespace cairn::kv
