#include "kv/sim/availability/spares.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <string>
#include <vector>

#include "kv/command/requests/health.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {

namespace {

constexpr int kHealthIsTrueAfterSeconds = 13;  // A node counts as stalled after 10 s.
constexpr Time kSurvivorsServeWithin = std::chrono::seconds{20};

class Spares {
 public:
  Spares(World& world, const std::set<NodeId>& sound)
      : world_(world), sound_(sound.begin(), sound.end()), random_(world.random("spares")) {
    const PartitionMap map = newest_record(world).partition_map();
    for (raft::GroupId group = 1; group <= map.serving(); ++group) {
      std::string& key = keys_.emplace_back("spare/0");
      for (int i = 1; map.group_of(key) != group; ++i) key = "spare/" + std::to_string(i);
    }
  }

  std::size_t play() {
    impair_one();
    // Keep writing: a replica that cannot write shows that only by falling behind.
    for (int second = 0; second < kHealthIsTrueAfterSeconds; ++second) {
      for (const std::string& key : keys_) (void)world_.put(sound_.front(), key, "before");
      world_.run_for(std::chrono::seconds{1});
    }
    const auto asked = world_.request(sound_.front(), ClusterRequest{});
    world_.run_until([&] { return asked->done(); }, std::chrono::seconds{5});
    if (!asked->ok()) return 0;
    const ClusterView& view = **asked->answer;
    const health::Report report = report_of(view);
    if (report.failures_tolerated < 0) return 0;
    const std::size_t before = sound_.size();
    std::string claim = std::to_string(report.failures_tolerated) + " more nodes";
    if (report.zone_failures_tolerated.value_or(0) > 0) {
      claim = "a zone";
      kill_zone(view);
    } else {
      for (auto left = report.failures_tolerated; left > 0 && !sound_.empty(); --left)
        world_.crash(take_one(), CrashKind::kPower);
    }
    const std::size_t killed = before - sound_.size();
    // The node with hung I/O may be the only survivor: a hang in an idle component does no harm.
    if (sound_.empty() && hung_ != 0) sound_.push_back(hung_);
    for (const std::string& key : keys_)
      if (!writes(key))
        world_.fail("TOLERANCE: the health said that " + claim + " may fail, " + impairment_ +
                    "; after that " + key + " cannot be written");
    return killed;
  }

 private:
  NodeId take_one() {
    const auto at = sound_.begin() + static_cast<std::ptrdiff_t>(random_.next() % sound_.size());
    const NodeId node = *at;
    sound_.erase(at);
    return node;
  }

  void impair_one() {
    const std::uint64_t way = random_.between(0, 7);
    if (way == 0 || sound_.size() < 2) return;
    const NodeId node = take_one();
    if (way >= 6) return break_link(node, /*both_ways=*/way == 7);
    static constexpr const char* kWords[] = {"",     "frozen", "without a disk",
                                             "deaf", "mute",   "cut off"};
    impairment_ = "while " + of_node(node) + " was " + kWords[way];
    if (way == 1) world_.pause(node, std::chrono::hours{1});
    if (way == 2) hung_ = node;
    if (way == 2) world_.hang_disk(node, std::chrono::hours{1}, World::any_io(random_));
    for (NodeId other = 1; other <= world_.nodes(); ++other) {
      if (other != node && (way == 3 || way == 5)) world_.network().cut(other, node);
      if (other != node && (way == 4 || way == 5)) world_.network().cut(node, other);
    }
  }

  void break_link(NodeId node, bool both_ways) {
    const NodeId other = sound_[random_.next() % sound_.size()];
    impairment_ = "while the link from " + of_node(node) + " to " + of_node(other) + " was broken";
    world_.network().cut(node, other);
    if (both_ways) world_.network().cut(other, node);
  }

  /// Builds the health report either from one node's status, as the console does, or from all nodes
  /// that answer, as kvctl does.
  health::Report report_of(const ClusterView& view) {
    std::vector<NodeStatus> statuses{world_.node(view.node).status()};
    if (chance(random_, 500)) return health::assess(view, statuses);
    for (const NodeView& node : view.nodes)
      if (node.id != view.node && node.id <= world_.nodes() && world_.running(node.id) &&
          !world_.is_paused(node.id))
        statuses.push_back(world_.node(node.id).status());
    return health::assess(view, statuses);
  }

  void kill_zone(const ClusterView& view) {
    const auto zone_of = [&view](NodeId id) {
      const auto node = std::ranges::find(view.nodes, id, &NodeView::id);
      return node != view.nodes.end() && !node->zone.empty() ? node->zone : of_node(id);
    };
    const std::string zone = zone_of(sound_[random_.next() % sound_.size()]);
    for (const NodeId node : std::vector(sound_)) {
      if (zone_of(node) != zone) continue;
      world_.crash(node, CrashKind::kPower);
      std::erase(sound_, node);
    }
  }

  bool writes(const std::string& key) {
    const Time deadline = world_.now() + kSurvivorsServeWithin;
    for (std::size_t at = random_.next() % 64; !sound_.empty() && world_.now() < deadline; ++at) {
      const auto put = world_.put(sound_[at % sound_.size()], key, "after");
      world_.run_until([&] { return put->done(); }, kSurvivorsServeWithin);
      if (put->ok()) return true;
      world_.run_for(std::chrono::milliseconds{100});
    }
    return false;
  }

  World& world_;
  std::vector<NodeId> sound_;
  NodeId hung_ = 0;
  raft::Random random_;
  std::vector<std::string> keys_;  // one of each partition
  std::string impairment_ = "while no node was impaired";
};

}  // namespace

std::size_t kill_spares(World& world, Availability& availability) {
  // Let earlier faults of the links end first, or their end would heal a part of the impairment.
  world.run_for(std::chrono::seconds{3});
  const std::set<NodeId> sound = availability.serving();
  // Skip this phase during a membership change, which may make a spare node a needed voter.
  if (sound.empty() || !newest_record(world).settled()) return 0;
  return Spares(world, sound).play();
}

}  // namespace cairn::kv::sim
