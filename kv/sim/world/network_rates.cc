// Simulates links with limited bandwidth. A connection sends one slice at a time, so a large frame
// blocks later frames of its own connection, but only shares bandwidth with other connections.
#include <algorithm>
#include <numeric>

#include "kv/sim/world/network.h"

namespace cairn::kv::sim {

void Network::set_links(const LinkShape& shape) {
  usual_link_ = shape;
  for (auto& [ends, known] : links_) known.shape = shape;
}

bool Network::is_overloaded(NodeId from, NodeId to) const {
  const auto known = links_.find({from, to});
  if (known == links_.end() || known->second.shape.bytes_per_second == 0) return false;
  std::uint64_t waiting = 0;
  for (const auto& [number, connection] : connections_) {
    for (std::size_t side = 0; side < 2; ++side) {
      const Side& here = connection.sides[side];
      if (here.node == to && here.transport && connection.sides[1 - side].node == from)
        waiting = std::accumulate(here.unsent.begin(), here.unsent.end(), waiting);
    }
  }
  return waiting > known->second.shape.bytes_per_second;
}

Network::Link& Network::link(NodeId from, NodeId to) {
  return links_.try_emplace({from, to}, Link{usual_link_}).first->second;
}

Network::Link& Network::link_to(Number number, std::size_t to_side) {
  const auto& sides = connections_.at(number).sides;
  return link(sides[1 - to_side].node, sides[to_side].node);
}

void Network::carry_slice(Number number, std::size_t to_side) {
  const std::size_t bytes =
      std::min(connections_.at(number).sides[to_side].unsent.front(), net::kProgressBytes);
  Link& carrier = link_to(number, to_side);
  const std::uint64_t rate = carrier.shape.bytes_per_second;
  carrier.free_at = std::max(carrier.free_at, queue_.now()) +
                    Time(static_cast<std::int64_t>(rate == 0 ? 0 : bytes * 1'000'000 / rate));
  queue_.at(carrier.free_at, 0, "carry",
            [this, number, to_side, bytes] { slice_carried(number, to_side, bytes); });
}

void Network::slice_carried(Number number, std::size_t to_side, std::size_t bytes) {
  Side* const to = find(number, to_side);
  if (to == nullptr) return;
  if ((to->unsent.front() -= bytes) == 0) {
    to->unsent.pop_front();
    schedule_arrival(number, to_side, 0);
  }
  if (!to->unsent.empty()) carry_slice(number, to_side);
  if ((to->untold_bytes += bytes) < net::kProgressBytes) return;
  to->untold_bytes = 0;
  queue_.at(queue_.now() + link_to(number, to_side).shape.delay, 0, "progress",
            [this, number, to_side] {
              const Side* const here = find(number, to_side);
              if (here != nullptr && here->open &&
                  !is_held(*here, connections_.at(number).sides[1 - to_side].node))
                here->transport->tell_progress(id_of(number, to_side));
            });
}

}  // namespace cairn::kv::sim
