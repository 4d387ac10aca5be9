#include "kv/sim/availability/broken_links.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <string>
#include <vector>

#include "kv/sim/availability/outage.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {

namespace {

constexpr Time kLinkCallsFor = std::chrono::seconds{1};
constexpr std::size_t kPacketBytesMax = 1'400;
constexpr std::uint64_t kThinBytesPerSecond = 64'000;

class BrokenLinks {
 public:
  BrokenLinks(World& world, const Plan& plan, Availability& availability)
      : world_(world),
        plan_(plan),
        availability_(availability),
        random_(world.random("broken-links")) {}

  bool play() {
    // Let earlier faults end first, or their end would heal the link.
    world_.run_for(std::chrono::seconds{3});
    const std::set<NodeId> sound = availability_.serving();
    nodes_.assign(sound.begin(), sound.end());
    const NodeId leader = world_.leader(1);
    if (nodes_.size() < 3 || !sound.contains(leader) || !newest_record(world_).settled())
      return false;
    const std::uint64_t way = random_.between(0, 5);
    if (way == 0 && can_go_thin()) return thin_out(leader);
    if (way == 1) {
      for (const NodeId other : nodes_) limit(leader, other);
    } else {
      break_one(chance(random_, 700) ? leader : other_than(leader));
      if (chance(random_, 300)) break_one(other_than(0));
    }
    play_calls(world_, plan_, availability_, kLinkCallsFor);
    // Wait for the links to settle. Leaders move meanwhile, and each election restarts that time.
    for (int second = 0; second < 30 && !availability_.links_have_settled(); ++second)
      world_.run_for(std::chrono::seconds{1});
    play_calls(world_, plan_, availability_, kLinkCallsFor);
    return true;
  }

 private:
  NodeId other_than(NodeId node) {
    NodeId other = node;
    while (other == node) other = nodes_[random_.next() % nodes_.size()];
    return other;
  }

  void limit(NodeId one, NodeId other) {
    world_.network().limit_packets(one, other, kPacketBytesMax);
    world_.network().limit_packets(other, one, kPacketBytesMax);
  }

  void break_one(NodeId one) {
    const NodeId other = other_than(one);
    const std::uint64_t way = random_.between(1, 6);
    if (way == 1 || way == 3) world_.network().cut(one, other);
    if (way == 2 || way == 3) world_.network().cut(other, one);
    if (way == 4) world_.network().clog(one, other);
    if (way == 5) world_.network().clog(other, one);
    if (way == 6) limit(one, other);
  }

  /// Says whether the leader's links may be slowed: the other links must be far better, and the
  /// other nodes must be a majority.
  [[nodiscard]] bool can_go_thin() const {
    std::set<NodeId> others(nodes_.begin(), nodes_.end());
    others.erase(world_.leader(1));
    return plan_.link.bytes_per_second == 0 && availability_.are_majority(others);
  }

  bool thin_out(NodeId leader) {
    const PartitionMap map = newest_record(world_).partition_map();
    if (map.partitions()[0].intervals.empty()) return false;
    std::string key = "thin/0";
    for (int i = 1; map.group_of(key) != 1; ++i) key = "thin/" + std::to_string(i);
    for (const NodeId other : nodes_) world_.network().set_rate(leader, other, kThinBytesPerSecond);
    for (int i = 0; i < 16; ++i) (void)world_.put(leader, key, std::string(60'000, 'v'));
    world_.run_for(kPoorLinkShowsWithin);
    const auto put =
        world_.put(other_than(leader), key, "small", {.timeout = std::chrono::seconds{2}});
    world_.run_until([&] { return put->done(); }, std::chrono::seconds{5});
    if (!put->ok())
      world_.fail("LEADERS: the links of " + of_node(leader) + " are thin, and " + key +
                  " cannot be written at " + of_node(put->at));
    return true;
  }

  World& world_;
  const Plan& plan_;
  Availability& availability_;
  raft::Random random_;
  std::vector<NodeId> nodes_;
};

}  // namespace

bool play_broken_links(World& world, const Plan& plan, Availability& availability) {
  return BrokenLinks(world, plan, availability).play();
}

}  // namespace cairn::kv::sim
