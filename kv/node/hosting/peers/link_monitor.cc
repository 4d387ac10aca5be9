#include "kv/node/hosting/peers/link_monitor.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "kv/node/replica/rpc/rpc.h"

namespace cairn::kv {
namespace {

constexpr Micros kLinkTickMax = std::chrono::milliseconds{400};
constexpr Micros kGossipPeriod = std::chrono::seconds{1};
constexpr Micros kStampsLagAfter = 2 * kGossipPeriod;

constexpr std::size_t kProbePaddingBytes = 2'048;  // more than an Ethernet frame holds
constexpr Micros kPaddedProbeEvery = std::chrono::seconds{2};
constexpr Micros kLargeLostAfter = std::chrono::seconds{5};

/// A link counts as kThin (low bandwidth) only if others are this many times as fast. A leader's
/// six followers may share its uplink, so a smaller factor would prove nothing.
constexpr int kTimesFasterThanThin = 8;
constexpr std::uint64_t kComparedBytesMin = 32u << 10;
constexpr std::size_t kComparedPeersMax = 5;
constexpr Micros kComparisonEvery = std::chrono::seconds{5};

}  // namespace

void LinkMonitor::tick() {
  if (!links_.networked()) return;
  const Micros elapsed = std::clamp(runtime_.now() - ticked_at_, Micros{0}, kLinkTickMax);
  ticked_at_ = runtime_.now();
  now_ += elapsed;
  const NodeNumber self = runtime_.self();
  std::set<NodeNumber> nodes{self};
  for (const ClusterNode& node : membership_.record().nodes)
    if (node.incarnation != 0) nodes.insert(node.id);
  std::erase_if(peers_, [this](const auto& peer) { return !links_.all().contains(peer.first); });

  std::map<NodeNumber, LinkGraph::Report> reports;
  report_.clear();
  for (const auto& known : links_.all()) {
    const NodeNumber node = known.first;
    Peer& peer = peers_[node];
    watch(node, peer, elapsed);
    if (!nodes.contains(node)) continue;
    if (const LinkFault fault = fault_of(peer); fault != LinkFault::kNone)
      report_.push_back({node, self, static_cast<std::uint8_t>(fault)});
    if (!peer.report || peer.without_gossip >= kSilentAfter + kGossipPeriod || peer.is_thin ||
        peer.silent_for >= kSilentAfter)
      continue;
    reports[node] = *peer.report;
    // Relay the peer's report of a faulty link from here, for nodes that cannot hear the peer.
    const auto is_about_self = [&](const auto& link) {
      return link.from == self && link.to == node;
    };
    if (const auto link = std::ranges::find_if(*peer.report, is_about_self);
        link != peer.report->end())
      report_.push_back(*link);
  }
  reports[self] = report_;
  graph_.update(reports, nodes, now_, kGossipPeriod + 2 * runtime_.options().election_timeout);
  for (const auto& [node, peer] : peers_)
    links_.set_link_broken(node, graph_.is_broken(self, node));
}

void LinkMonitor::watch(NodeNumber node, Peer& peer, Micros elapsed) {
  // A joining node sends no messages, so its silence is not a link fault.
  const bool joins = links_.up(node) && !links_.all().at(node).heard_at;
  peer.silent_for = joins ? Micros{0} : peer.silent_for + elapsed;
  peer.without_gossip += elapsed;
  peer.behind += elapsed;
  if (peer.behind < kStampsLagAfter) peer.is_thin = false;
  if (peer.silent_for >= kSilentAfter && peer.without_large < kLargeLostAfter)
    peer.without_large = Micros{0};
  if (peer.report && links_.up(node)) {
    // Count lost probes only while the link keeps up: a full link loses or delays everything.
    if (peer.without_gossip < kSilentAfter && peer.behind < kStampsLagAfter)
      peer.without_large += elapsed;
    if (peer.behind >= kStampsLagAfter && !peer.pinged) confirm_lag(node, peer);
    if (now_ >= peer.next_probe &&
        calls_.try_request(node, net::Channel::kBulk, RequestKind::kPing,
                           to_plain_form(LinkProbe{0, std::string(kProbePaddingBytes, 'p')}),
                           runtime_.now() + kPaddedProbeEvery, [](const auto&) {}))
      peer.next_probe = now_ + kPaddedProbeEvery;
  }
  // Do not log silence: the log has its own lines for a peer that is down.
  const LinkFault fault = fault_of(peer);
  if (fault != LinkFault::kSilent && std::exchange(peer.logged, fault) != fault)
    runtime_.log(fault == LinkFault::kNone ? LogLine::Level::kInfo : LogLine::Level::kWarning,
                 describe_link(node, runtime_.self(), fault));
}

LinkFault LinkMonitor::fault_of(const Peer& peer) {
  if (peer.silent_for >= kSilentAfter) return LinkFault::kSilent;
  if (peer.is_thin) return LinkFault::kThin;
  return peer.report && peer.without_large >= kLargeLostAfter ? LinkFault::kLosesLargePackets
                                                              : LinkFault::kNone;
}

void LinkMonitor::confirm_lag(NodeNumber node, Peer& peer) {
  const Micros wait = kGossipPeriod + 3 * runtime_.options().election_timeout;
  const auto ended = [this, node, wait, sent = runtime_.now()](const auto& reply) {
    Peer* const pinged = find(node);
    if (pinged == nullptr) return;
    pinged->pinged = false;
    if (reply) pinged->behind = Micros{0};
    if (reply || runtime_.now() - sent < wait || pinged->bytes == 0 || pinged->is_thin ||
        now_ < pinged->next_comparison)
      return;
    pinged->next_comparison = now_ + kComparisonEvery;
    compare_with_others(node, pinged->bytes * 1'000'000 / static_cast<std::uint64_t>(wait.count()));
  };
  peer.bytes = 0;
  peer.pinged = calls_.try_request(node, net::Channel::kControl, RequestKind::kPing, {},
                                   runtime_.now() + wait, ended);
}

void LinkMonitor::compare_with_others(NodeNumber slow, std::uint64_t bytes_per_second) {
  if (bytes_per_second > LinkProbe::kReplyBytesMax) return;
  const auto bytes = static_cast<std::uint32_t>(std::max(bytes_per_second, kComparedBytesMin));
  std::vector<NodeNumber> others;
  for (const auto& [node, peer] : peers_)
    if (node != slow && peer.silent_for < kSilentAfter && others.size() < kComparedPeersMax)
      others.push_back(node);
  // The number of fast peers still needed to form, with this node, a majority of those compared.
  const auto missing = std::make_shared<std::size_t>((others.size() + 2) / 2);
  for (const NodeNumber node : others) {
    if (peers_.at(node).behind >= kStampsLagAfter) continue;
    const Micros deadline = runtime_.now() + links_.link_to(node).round_trip +
                            Micros(std::chrono::seconds{1}) / kTimesFasterThanThin;
    const auto ended = [this, slow, bytes, deadline, missing](const auto& reply) {
      const auto* const padded = reply ? std::get_if<AdminReply>(&*reply) : nullptr;
      if (padded == nullptr || padded->body.size() < bytes || runtime_.now() > deadline) return;
      if (Peer* const peer = find(slow); --*missing == 0 && peer != nullptr)
        peer->is_thin = peer->behind >= kStampsLagAfter;
    };
    (void)calls_.try_request(node, net::Channel::kBulk, RequestKind::kPing,
                             to_plain_form(LinkProbe{bytes}), deadline, ended);
  }
}

void LinkMonitor::message_arrived(NodeNumber from, net::Channel channel) {
  if (channel != net::Channel::kControl) return;
  if (Peer* const peer = find(from)) peer->silent_for = Micros{0};
}

void LinkMonitor::bytes_arrived(NodeNumber from, net::Channel channel) {
  message_arrived(from, channel);
  if (channel == net::Channel::kBulk) probe_arrived(from);  // A probe may wait behind these bytes.
  Peer* const peer = find(from);
  if (peer == nullptr) return;
  peer->bytes += net::kProgressBytes;
  if (channel == net::Channel::kControl) peer->busy_until = now_ + kSilentAfter;
}

void LinkMonitor::probe_arrived(NodeNumber from) {
  if (Peer* const peer = find(from)) peer->without_large = Micros{0};
}

void LinkMonitor::heard(NodeNumber from, const net::Gossip& word) {
  constexpr std::uint64_t kAdvanceMsMax = 86'400'000;
  Peer* const peer = find(from);
  if (peer == nullptr) return;
  peer->report = word.broken_links;
  peer->without_gossip = Micros{0};
  const std::uint64_t stamp = word.time.wall_ms, before = std::exchange(peer->stamp_ms, stamp);
  const std::chrono::milliseconds advance{std::min(stamp - std::min(stamp, before), kAdvanceMsMax)};
  peer->behind = std::max(Micros{0}, peer->behind - advance);
}

bool LinkMonitor::is_busy(NodeNumber peer) const {
  const auto known = peers_.find(peer);
  return known != peers_.end() && now_ < known->second.busy_until;
}

bool LinkMonitor::reports_links(NodeNumber peer) const {
  const auto known = peers_.find(peer);
  return known != peers_.end() && known->second.report;
}

LinkMonitor::Peer* LinkMonitor::find(NodeNumber node) {
  const auto known = peers_.find(node);
  return known == peers_.end() ? nullptr : &known->second;
}

}  // namespace cairn::kv
