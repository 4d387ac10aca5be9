#include "kv/node/replica/rpc/trace_context.h"

#include <algorithm>

namespace cairn::kv {

PhaseSpans TraceContext::since(std::chrono::microseconds arrived) const {
  PhaseSpans whole;
  whole.begun = arrived;
  if (spans_ == nullptr || spans_->begun < arrived) return whole;
  whole.group = spans_->group;
  whole.add({.kind = PhaseSpan::Kind::kQueue, .took = spans_->begun - arrived});
  for (const PhaseSpan& span : spans_->all()) whole.add(span);
  return whole;
}

PhaseSpans forwarded_spans(raft::NodeId peer, std::chrono::microseconds sent,
                           std::chrono::microseconds now, const PhaseSpans* there) {
  const auto node = static_cast<std::uint32_t>(peer);
  const auto told = there != nullptr ? there->all() : std::span<const PhaseSpan>();
  std::chrono::microseconds rest = now - sent;
  for (const PhaseSpan& span : told)
    if (!span.overlaps()) rest -= std::min(rest, span.took);
  PhaseSpans spans;
  spans.begun = sent;
  spans.group = there != nullptr ? there->group : 0;
  spans.add({.kind = PhaseSpan::Kind::kForward,
             .unfinished = there == nullptr,
             .node = node,
             .took = rest});
  for (PhaseSpan span : told) {
    if (span.node == 0) span.node = node;
    spans.add(span);
  }
  return spans;
}

}  // namespace cairn::kv
