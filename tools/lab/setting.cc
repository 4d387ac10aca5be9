#include "tools/lab/setting.h"

#include <algorithm>
#include <array>

#include "kv/sim/world/random.h"
#include "tools/lab/protocol.h"

namespace cairn::lab {

namespace {

constexpr Time kLength{1'500'000};

template <class List>
auto one_of(raft::Random& random, const List& list) {
  return list[random.next() % list.size()];
}

/// In whole milliseconds, so that the text of a fault says all of it.
Time between(raft::Random& random, Time low, Time high) {
  const auto ms = random.between(static_cast<std::uint64_t>(low.count()) / 1000,
                                 static_cast<std::uint64_t>(high.count()) / 1000);
  return Time{static_cast<Time::rep>(ms) * 1000};
}

/// Every node is a site of its own; some are near each other, some far.
Links draw_links(raft::Random& random, int nodes) {
  constexpr std::array kDelays{1, 1, 3, 10, 25};  // ms
  Links links;
  for (int a = 0; a < nodes; ++a) {
    links.sites.push_back("site " + std::to_string(a + 1));
    links.place.push_back(a);
    links.delay.emplace_back(nodes, Time{100});
    for (int b = 0; b < a; ++b) {
      links.delay[a][b] = links.delay[b][a] = Time{1000 * one_of(random, kDelays)};
    }
  }
  return links;
}

/// Of the kinds that the protocol bears, one node at a time.
std::vector<Fault> draw_faults(const Protocol& protocol, const Setting& setting,
                               std::uint64_t seed) {
  raft::Random random = kv::sim::stream(seed, "faults");
  // Some runs have one kind of trouble alone: what one kind hides, another run shows.
  std::vector<FaultKind> kinds;
  for (const FaultKind kind : protocol.bears) {
    if (!is_link_fault(kind) && random.next() % 2 == 0) kinds.push_back(kind);
  }
  std::vector<Fault> faults;
  if (kinds.empty()) return faults;
  const Time timeout = pace_of(setting.links).patience;
  std::vector<NodeId> whole;  // with a master: whoever was in trouble may be out for good
  for (NodeId node = 1; node <= setting.nodes; ++node) whole.push_back(node);
  const Time length = setting.calls_until - setting.calls_from;
  Time at = setting.calls_from + between(random, Time{0}, length / 4);
  while (at < setting.calls_until && !kinds.empty() && (!protocol.mastered || whole.size() > 1)) {
    Fault fault{one_of(random, kinds), one_of(random, whole), at, {}};
    const bool brief = random.next() % 3 == 0;
    fault.length = brief ? between(random, Time{1000}, Time{20'000})
                         : between(random, timeout / 8, timeout * 4);
    at += fault.length + between(random, Time{1000}, timeout);
    if (fault.kind == FaultKind::kLie) {
      fault = {fault.kind, fault.node, Time{0}, {}};
      std::erase(kinds, FaultKind::kLie);  // one liar is what the smallest group bears
    }
    if (fault.kind == FaultKind::kBlackout) fault.node = kNobody;
    if (protocol.mastered) std::erase(whole, fault.node);
    faults.push_back(fault);
  }
  return faults;
}

/// The nodes that a split may take away from the rest, in random order. A master leaves out those
/// that it cannot hear, so one node that has no other trouble must stay with it.
std::vector<NodeId> draw_separable(const Protocol& protocol, const Setting& setting,
                                   raft::Random& random) {
  std::vector<NodeId> nodes;
  for (NodeId node = 1; node <= setting.nodes; ++node) {
    nodes.push_back(node);
    std::swap(nodes.back(), nodes[random.next() % nodes.size()]);
  }
  const auto untroubled = std::find_if(nodes.begin(), nodes.end(), [&setting](NodeId node) {
    return std::none_of(setting.faults.begin(), setting.faults.end(),
                        [node](const Fault& fault) { return fault.node == node; });
  });
  if (protocol.mastered && untroubled != nodes.end()) nodes.erase(untroubled);
  return nodes;
}

/// Each fault of links that the protocol bears comes once in a quarter of the runs, whatever else
/// is going wrong at that time.
void add_link_faults(const Protocol& protocol, Setting& setting, std::uint64_t seed) {
  raft::Random random = kv::sim::stream(seed, "link faults");
  const std::vector<NodeId> separable = draw_separable(protocol, setting, random);
  const Time timeout = pace_of(setting.links).patience;
  const auto nodes = static_cast<std::uint64_t>(setting.nodes);
  for (const FaultKind kind : protocol.bears) {
    if (!is_link_fault(kind) || random.next() % 4 != 0 || nodes < 2) continue;
    Fault fault{kind, kNobody, between(random, setting.calls_from, setting.calls_until), {}};
    fault.length = between(random, timeout, timeout * 6);
    if (kind == FaultKind::kSplit) {
      fault.node = separable.front();
      fault.others.assign(separable.begin() + 1, separable.begin() + setting.nodes / 2);
    } else if (kind != FaultKind::kDuplicate) {
      const std::uint64_t from = random.next() % nodes;
      fault.node = static_cast<NodeId>(from + 1);
      fault.others.push_back(
          static_cast<NodeId>((from + random.between(1, nodes - 1)) % nodes + 1));
    }
    setting.faults.push_back(std::move(fault));
  }
}

}  // namespace

Pace pace_of(const Links& links) {
  const Time beat = links.heartbeat();
  return {beat / 4, beat, 4 * beat};
}

Overrides quiet_mesh() {
  Overrides overrides;
  overrides.links = "mesh";
  overrides.jitter = overrides.loss = 0.0;
  return overrides;
}

Overrides with_story(const Protocol& protocol, Overrides overrides) {
  if (!protocol.story) return overrides;
  const Overrides& story = *protocol.story;
  // Whoever asks for other clients gets random calls in place of the story's.
  if (!overrides.clients && !overrides.write_percent && !overrides.think)
    overrides.script = story.script;
  const auto fill = [&overrides, &story](auto... field) {
    ((overrides.*field = overrides.*field ? overrides.*field : story.*field), ...);
  };
  fill(&Overrides::nodes, &Overrides::clients, &Overrides::keys, &Overrides::write_percent,
       &Overrides::links, &Overrides::jitter, &Overrides::loss, &Overrides::think,
       &Overrides::client_timeout, &Overrides::length, &Overrides::clock_error,
       &Overrides::disk_sync, &Overrides::faults);
  return overrides;
}

Setting draw_setting(const Protocol& protocol, std::uint64_t seed, const Overrides& asked) {
  const Overrides overrides = with_story(protocol, asked);
  // Every value is drawn even if it is overridden, so an override changes no other value.
  raft::Random random = kv::sim::stream(seed, "setting");
  Setting setting;
  setting.nodes = overrides.nodes.value_or(one_of(random, protocol.sizes));
  setting.loss = overrides.loss.value_or(one_of(random, std::array{0.0, 0.0, 0.02, 0.1}));
  setting.clients = overrides.clients.value_or(static_cast<int>(random.between(2, 6)));
  if (!protocol.serves) setting.clients = 0;
  const int keys = static_cast<int>(random.between(1, 2)) + (protocol.transactions ? 1 : 0);
  setting.keys = overrides.keys.value_or(keys);
  setting.write_percent =
      overrides.write_percent.value_or(static_cast<int>(random.between(30, 60)));
  setting.jitter = overrides.jitter.value_or(setting.jitter);
  setting.think = overrides.think.value_or(Time{one_of(random, std::array{3'000, 30'000, 30'000})});
  const Time disk{one_of(random, std::array{200, 200, 8'000})};  // flash, or a slow one
  setting.disk_sync = overrides.disk_sync.value_or(disk);
  setting.client_timeout = overrides.client_timeout.value_or(setting.client_timeout);
  setting.clock_error = overrides.clock_error.value_or(setting.clock_error);
  std::string error;
  setting.links = overrides.links ? find_links(*overrides.links, setting.nodes, error).value()
                                  : draw_links(random, setting.nodes);
  setting.calls_from = pace_of(setting.links).patience * 4;
  setting.calls_until = setting.calls_from + overrides.length.value_or(kLength);
  setting.faults = overrides.faults ? *overrides.faults : draw_faults(protocol, setting, seed);
  if (!overrides.faults) add_link_faults(protocol, setting, seed);
  if (overrides.script) setting.script = *overrides.script;
  return setting;
}

}  // namespace cairn::lab
