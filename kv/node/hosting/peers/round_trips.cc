#include "kv/node/hosting/peers/round_trips.h"

#include <algorithm>
#include <chrono>
#include <string>

namespace cairn::kv {
namespace {

/// The ping interval. It is just under a second, so that rounding up to a tick gives one second.
constexpr Micros kPingAfter = std::chrono::milliseconds{900};
constexpr Micros kPingLostAfter = std::chrono::seconds{10};
/// An election takes two round trips and a sync, and must be over well within a timeout.
constexpr int kTripsPerElectionMin = 4, kTripsPerElectionAdvised = 10;
/// A request may have to wait for an election, and then takes a few round trips itself.
constexpr int kTripsPerRequestMin = 10, kElectionsPerRequestAdvised = 5;

std::string whole_ms(Micros time) {
  return std::to_string(std::chrono::round<std::chrono::milliseconds>(time).count());
}

}  // namespace

void RoundTrips::tick() {
  std::erase_if(peers_, [this](const auto& peer) { return !links_.all().contains(peer.first); });
  for (const auto& [node, facts] : links_.all()) {
    Peer& peer = peers_[node];
    if (!peer.under_way && runtime_.now() >= peer.next_ping && links_.up(node)) ping(node, peer);
  }
  sum_up();
}

void RoundTrips::ping(NodeNumber node, Peer& peer) {
  const Micros sent = runtime_.now();
  peer.pinged_at = sent;
  peer.next_ping = sent + kPingAfter;
  peer.on_bulk = !peer.on_bulk;
  peer.under_way = calls_.try_request(
      node, peer.on_bulk ? net::Channel::kBulk : net::Channel::kControl, RequestKind::kPing, {},
      sent + kPingLostAfter, [this, node, sent](const std::optional<RpcReply>& reply) {
        answered(node, reply ? std::optional(runtime_.now() - sent) : std::nullopt);
      });
}

void RoundTrips::answered(NodeNumber node, std::optional<Micros> took) {
  const auto known = peers_.find(node);
  if (known == peers_.end()) return;
  Peer& peer = known->second;
  peer.under_way = false;
  if (!peer.on_bulk) peer.last_delay = runtime_.now() - peer.pinged_at;
  if (!took) return;
  peer.filter.add(*took);
  peer.pings.add(*took);
  links_.set_round_trip(node, peer.filter.value());
  sum_up();
  if (peer.filter.is_in_doubt()) ping(node, peer);
}

Micros RoundTrips::answer_delay(NodeNumber node) const {
  const auto known = peers_.find(node);
  if (known == peers_.end()) return Micros{0};
  const Peer& peer = known->second;
  const bool waits = peer.under_way && !peer.on_bulk;
  return std::max(peer.last_delay, waits ? runtime_.now() - peer.pinged_at : Micros{0});
}

void RoundTrips::sum_up() {
  std::vector<Micros> trips;
  std::size_t voters = 0;
  for (const ClusterNode& node : membership_.record().nodes) {
    if (node.learner) continue;
    ++voters;
    const auto peer = peers_.find(node.id);
    if (peer != peers_.end() && links_.answers(node.id))
      trips.push_back(peer->second.filter.value());
  }
  std::ranges::sort(trips);
  const std::size_t needed = std::min(voters / 2, trips.size());
  to_quorum_ = needed == 0 ? Micros{0} : trips[needed - 1];
  to_farthest_ = trips.empty() ? Micros{0} : trips.back();
}

void RoundTrips::add_metrics(Samples& out) const {
  for (const auto& [node, peer] : peers_)
    add_histogram("cairn_peer_ping_duration_seconds", "from a ping to the peer's answer",
                  peer.pings, label("peer", node), out);
}

void RoundTrips::add_warnings(std::vector<NodeWarning>& warnings) const {
  std::pair<Micros, NodeNumber> farthest{};
  for (const auto& [node, peer] : peers_)
    if (peer.filter.is_settled() && links_.answers(node))
      farthest = std::max(farthest, {peer.filter.value(), node});
  const auto [trip, node] = farthest;
  const Options& options = runtime_.options();
  const std::string finding = "the round trip to node " + std::to_string(node) + " is " +
                              whole_ms(trip) + " ms, too long for ";
  using Tenths = std::chrono::duration<std::int64_t, std::deci>;
  const Micros election = std::chrono::ceil<Tenths>(kTripsPerElectionAdvised * trip);
  if (kTripsPerElectionMin * trip > options.election_timeout)
    warnings.push_back({finding + "an election timeout of " + whole_ms(options.election_timeout) +
                        " ms: start every node with --election-timeout " + whole_ms(election) +
                        "ms --heartbeat " + whole_ms(election / kTripsPerElectionAdvised) + "ms"});
  if (kTripsPerRequestMin * trip > options.timeout)
    warnings.push_back({finding + "a request timeout of " + whole_ms(options.timeout) +
                        " ms: kvctl config set timeout " +
                        whole_ms(kElectionsPerRequestAdvised * election) + "ms"});
}

}  // namespace cairn::kv
