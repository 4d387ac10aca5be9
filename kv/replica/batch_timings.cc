#include "kv/replica/batch_timings.h"

#include <algorithm>
#include <cstdint>

namespace cairn::kv {

void BatchTimings::proposed(raft::Index first, raft::Index last, raft::Term term, Time taken,
                            Time now) {
  while (!batch_timings_.empty() && batch_timings_.back().last >= first) batch_timings_.pop_back();
  batch_timings_.push_back({first, last, term, taken, now});
}

void BatchTimings::persisting(const raft::Persist& persist) {
  if (persist.entries.empty()) return;
  for (auto flight = batch_timings_.rbegin(); flight != batch_timings_.rend() && !flight->token;
       ++flight)
    if (flight->first <= persist.entries.back().index) flight->token = persist.token;
}

void BatchTimings::persisted(raft::PersistToken token, Time now) {
  for (Flight& flight : batch_timings_) {
    if (!flight.token || *flight.token > token) return;
    if (!flight.logged) flight.logged = now;
  }
}

void BatchTimings::acknowledged(raft::NodeId node, raft::Index index, Time now) {
  for (Flight& flight : batch_timings_) {
    if (flight.first > index) return;
    const auto place = std::find_if(flight.acks.begin(), flight.acks.end(), [node](const Ack& ack) {
      return ack.node == node || ack.node == raft::kNobody;
    });
    if (place != flight.acks.end() && place->node != node) *place = {node, now};
  }
}

void BatchTimings::committed(raft::Index index, Time now) {
  for (Flight& flight : batch_timings_) {
    if (flight.first > index) return;
    if (!flight.committed) flight.committed = now;
  }
}

void BatchTimings::applied(raft::Index index) {
  while (!batch_timings_.empty() && batch_timings_.front().last <= index)
    batch_timings_.pop_front();
}

PhaseSpans BatchTimings::laps_of(raft::Index index, raft::Term term, Time now) const {
  PhaseSpans spans;
  const auto flight = std::partition_point(batch_timings_.begin(), batch_timings_.end(),
                                           [index](const Flight& one) { return one.last < index; });
  if (flight == batch_timings_.end() || flight->first > index || flight->term != term) return spans;
  const auto until = [&](PhaseSpan::Kind kind, std::optional<Time> end) {
    return PhaseSpan{
        .kind = kind, .unfinished = !end, .took = end.value_or(now) - flight->proposed};
  };
  spans.begun = flight->taken;
  spans.add({.kind = PhaseSpan::Kind::kPropose, .took = flight->proposed - flight->taken});
  spans.add(until(PhaseSpan::Kind::kLog, flight->logged));
  for (const Ack& ack : flight->acks) {
    if (ack.node == raft::kNobody) break;
    spans.add({.kind = PhaseSpan::Kind::kAck,
               .node = static_cast<std::uint32_t>(ack.node),
               .took = ack.at - flight->proposed});
  }
  spans.add(until(PhaseSpan::Kind::kCommit, flight->committed));
  if (flight->committed)
    spans.add({.kind = PhaseSpan::Kind::kApply, .took = now - *flight->committed});
  return spans;
}

}  // namespace cairn::kv
