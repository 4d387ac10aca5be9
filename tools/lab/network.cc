#include "tools/lab/network.h"

#include <algorithm>

#include "kv/sim/world/random.h"

namespace cairn::lab {

namespace {

constexpr int kSlowLinksFactor = 8;

/// In [0, 1).
double fraction(raft::Random& random) {
  return static_cast<double>(random.next() >> 11) * 0x1p-53;
}

}  // namespace

Network::Network(const Setting& setting, std::uint64_t seed)
    : setting_(setting),
      clients_(kv::sim::stream(seed, "client links")),
      duplicates_(kv::sim::stream(seed, "duplicates")),
      loss_(setting.loss),
      mute_(setting.nodes + 1),
      deaf_(setting.nodes + 1),
      slow_(setting.nodes + 1) {
  const int ends = setting.nodes + 1;
  for (int i = 0; i < ends * ends; ++i) {
    links_.push_back(kv::sim::stream(seed, "link", static_cast<std::uint64_t>(i)));
  }
  blocked_.resize(links_.size());
}

std::optional<Time> Network::way(NodeId from, NodeId to) {
  raft::Random& random = links_[link(from, to)];
  const Links& links = setting_.links;
  const Time time = drawn(links.between(links.site_of(from), links.site_of(to)), random);
  const bool lost = fraction(random) < loss_;  // drawn always: a cut does not shift the rest
  if (lost || mute_[from] > 0 || deaf_[to] > 0 || blocked_[link(from, to)] > 0) return std::nullopt;
  return slow_[from] + slow_[to] > 0 ? time * kSlowLinksFactor : time;
}

/// A duplicate may come late enough to meet a newer term, epoch or life of its receiver.
std::optional<Time> Network::duplicate_delay() {
  if (duplicating_ == 0) return std::nullopt;
  const auto longest = static_cast<std::uint64_t>(pace_of(setting_.links).patience.count());
  return Time{static_cast<Time::rep>(duplicates_.between(0, longest))};
}

Time Network::client_way(int site, NodeId node) {
  return drawn(setting_.links.between(site, setting_.links.site_of(node)), clients_);
}

Time Network::drawn(Time base, raft::Random& random) const {
  const double factor = 1 + setting_.jitter * fraction(random);
  return Time{static_cast<Time::rep>(static_cast<double>(base.count()) * factor)};
}

void Network::apply(const Fault& fault, bool begins) {
  const int by = begins ? 1 : -1;
  const FaultKind kind = fault.kind;
  if (kind == FaultKind::kCut || kind == FaultKind::kMute) mute_[fault.node] += by;
  if (kind == FaultKind::kCut || kind == FaultKind::kDeaf) deaf_[fault.node] += by;
  if (kind == FaultKind::kSlowLinks) slow_[fault.node] += by;
  if (kind == FaultKind::kSplit) split(fault.nodes(), by);
  if (kind == FaultKind::kCutLink || kind == FaultKind::kMuteLink) {
    blocked_[link(fault.node, fault.others.front())] += by;
  }
  if (kind == FaultKind::kCutLink) blocked_[link(fault.others.front(), fault.node)] += by;
  if (kind == FaultKind::kDuplicate) duplicating_ += by;
}

void Network::split(const std::vector<NodeId>& group, int by) {
  for (NodeId outside = kNobody; outside <= setting_.nodes; ++outside) {
    if (std::count(group.begin(), group.end(), outside) > 0) continue;
    for (const NodeId inside : group) {
      blocked_[link(inside, outside)] += by;
      blocked_[link(outside, inside)] += by;
    }
  }
}

}  // namespace cairn::lab
