#include "kv/node/replica/member/batch_timings.h"

#include <algorithm>
#include <cstdint>

namespace cairn::kv {

void BatchTimings::proposed(raft::Index first, raft::Index last, raft::Term term, Time taken,
                            Time now) {
  while (!batches_.empty() && batches_.back().last >= first) batches_.pop_back();
  batches_.push_back({first, last, term, taken, now});
}

void BatchTimings::persisting(const raft::Persist& persist) {
  if (persist.entries.empty()) return;
  for (auto batch = batches_.rbegin(); batch != batches_.rend() && !batch->token; ++batch)
    if (batch->first <= persist.entries.back().index) batch->token = persist.token;
}

void BatchTimings::persisted(raft::PersistToken token, Time now) {
  for (TimedBatch& batch : batches_) {
    if (!batch.token || *batch.token > token) return;
    if (!batch.logged) batch.logged = now;
  }
}

void BatchTimings::acknowledged(raft::NodeId node, raft::Index index, Time now) {
  for (TimedBatch& batch : batches_) {
    if (batch.first > index) return;
    const auto place = std::find_if(batch.acks.begin(), batch.acks.end(), [node](const Ack& ack) {
      return ack.node == node || ack.node == raft::kNobody;
    });
    if (place != batch.acks.end() && place->node != node) *place = {node, now};
  }
}

void BatchTimings::committed(raft::Index index, Time now) {
  for (TimedBatch& batch : batches_) {
    if (batch.first > index) return;
    if (!batch.committed) batch.committed = now;
  }
}

void BatchTimings::applied(raft::Index index) {
  while (!batches_.empty() && batches_.front().last <= index) batches_.pop_front();
}

PhaseSpans BatchTimings::spans_of(raft::Index index, raft::Term term, Time now) const {
  PhaseSpans spans;
  const auto batch =
      std::partition_point(batches_.begin(), batches_.end(),
                           [index](const TimedBatch& one) { return one.last < index; });
  if (batch == batches_.end() || batch->first > index || batch->term != term) return spans;
  const auto until = [&](PhaseSpan::Kind kind, std::optional<Time> end) {
    return PhaseSpan{.kind = kind, .unfinished = !end, .took = end.value_or(now) - batch->proposed};
  };
  spans.begun = batch->taken;
  spans.add({.kind = PhaseSpan::Kind::kPropose, .took = batch->proposed - batch->taken});
  spans.add(until(PhaseSpan::Kind::kLog, batch->logged));
  for (const Ack& ack : batch->acks) {
    if (ack.node == raft::kNobody) break;
    spans.add({.kind = PhaseSpan::Kind::kAck,
               .node = static_cast<std::uint32_t>(ack.node),
               .took = ack.at - batch->proposed});
  }
  spans.add(until(PhaseSpan::Kind::kCommit, batch->committed));
  if (batch->committed)
    spans.add({.kind = PhaseSpan::Kind::kApply, .took = now - *batch->committed});
  return spans;
}

}  // namespace cairn::kv
