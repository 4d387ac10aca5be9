#include "kv/replica/flights.h"

#include <algorithm>
#include <cstdint>

namespace cairn::kv {

void Flights::proposed(raft::Index first, raft::Index last, raft::Term term, Time taken, Time now) {
  while (!flights_.empty() && flights_.back().last >= first) flights_.pop_back();
  flights_.push_back({first, last, term, taken, now});
}

void Flights::persisting(const raft::Persist& persist) {
  if (persist.entries.empty()) return;
  for (auto flight = flights_.rbegin(); flight != flights_.rend() && !flight->token; ++flight)
    if (flight->first <= persist.entries.back().index) flight->token = persist.token;
}

void Flights::persisted(raft::PersistToken token, Time now) {
  for (Flight& flight : flights_) {
    if (!flight.token || *flight.token > token) return;
    if (!flight.logged) flight.logged = now;
  }
}

void Flights::acknowledged(raft::NodeId node, raft::Index index, Time now) {
  for (Flight& flight : flights_) {
    if (flight.first > index) return;
    const auto place = std::find_if(flight.acks.begin(), flight.acks.end(), [node](const Ack& ack) {
      return ack.node == node || ack.node == raft::kNobody;
    });
    if (place != flight.acks.end() && place->node != node) *place = {node, now};
  }
}

void Flights::committed(raft::Index index, Time now) {
  for (Flight& flight : flights_) {
    if (flight.first > index) return;
    if (!flight.committed) flight.committed = now;
  }
}

void Flights::applied(raft::Index index) {
  while (!flights_.empty() && flights_.front().last <= index) flights_.pop_front();
}

Laps Flights::laps_of(raft::Index index, raft::Term term, Time now) const {
  Laps laps;
  const auto flight = std::partition_point(flights_.begin(), flights_.end(),
                                           [index](const Flight& one) { return one.last < index; });
  if (flight == flights_.end() || flight->first > index || flight->term != term) return laps;
  const auto until = [&](Lap::Kind kind, std::optional<Time> end) {
    return Lap{.kind = kind, .unfinished = !end, .took = end.value_or(now) - flight->proposed};
  };
  laps.begun = flight->taken;
  laps.add({.kind = Lap::Kind::kPropose, .took = flight->proposed - flight->taken});
  laps.add(until(Lap::Kind::kLog, flight->logged));
  for (const Ack& ack : flight->acks) {
    if (ack.node == raft::kNobody) break;
    laps.add({.kind = Lap::Kind::kAck,
              .node = static_cast<std::uint32_t>(ack.node),
              .took = ack.at - flight->proposed});
  }
  laps.add(until(Lap::Kind::kCommit, flight->committed));
  if (flight->committed) laps.add({.kind = Lap::Kind::kApply, .took = now - *flight->committed});
  return laps;
}

}  // namespace cairn::kv
