#include "tools/sim/link_costs.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <functional>
#include <map>
#include <set>
#include <stdexcept>
#include <utility>
#include <variant>
#include <vector>

#include "kv/sim/world/world.h"
#include "tools/sim/alone.h"
#include "tools/sim/links.h"

namespace cairn::sim_tool {

namespace {

using Time = std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr int kCallsMeasured = 9;
constexpr int kElectionsWaited = 40;  // Every wait ends after so many election timeouts.
constexpr milliseconds kHeartbeatMax{1005};
/// Ten seconds after a cluster is founded, the preferred leader asks for its partition once.
constexpr std::chrono::seconds kLeadersSettle{11};

enum class Access { kWrite, kRead };

/// The defaults of kvd are stretched where links are too long for them, by the rule that kvlab
/// uses.
milliseconds heartbeat_for(const Links& links) {
  return std::max(kv::Options{}.heartbeat, std::chrono::ceil<milliseconds>(links.heartbeat()));
}
milliseconds election_timeout_for(const Links& links) {
  return std::max(kv::Options{}.election_timeout, 4 * heartbeat_for(links));
}

/// Counts Raft messages, except those that carry neither entries nor a read.
struct MessageCounter final : kv::sim::Observer {
  void on_sent(const kv::sim::FrameSent& frame) override {
    for (const net::GroupMessage& sent : frame.messages) {
      if (std::visit([](const auto& body) { return counts(body); }, sent.message.body)) ++messages;
    }
  }
  static bool counts(const raft::Heartbeat& body) { return body.read_round != 0; }
  static bool counts(const raft::HeartbeatReply& body) { return body.read_round != 0; }
  static bool counts(const raft::AppendRequest& body) { return !body.entries.empty(); }
  static bool counts(const auto&) { return true; }

  int messages = 0;
};

struct CallCost {
  Time latency{0};      // The median.
  double messages = 0;  // The mean.
};

/// One partition with a replica on every node. Throws std::runtime_error if it does not serve.
class DistantCluster {
 public:
  DistantCluster(const Links& links, int leader, std::uint64_t seed)
      : links_(links),
        leader_(leader),
        election_(election_timeout_for(links)),
        world_(options_for(links, seed)) {
    const int nodes = static_cast<int>(links.place.size());
    for (int from = 1; from <= nodes; ++from) {
      for (int to = 1; to <= nodes; ++to) {
        world_.network().set_delay(from, to, links.between(links.site_of(from), links.site_of(to)));
      }
    }
    world_.observe(&counter_);
    world_.start_all();
    require(wait([this] { return world_.all_ready() && world_.leader() != 0; }),
            "no leader was elected");
    world_.run_for(kLeadersSettle + 8 * election_);
    move_leader(leader);
    world_.run_for(2 * election_);
  }

  /// Measures a client at `site` that asks the nearest node, one call at a time.
  CallCost measure(Access access, int site) {
    const int node = links_.nearest_node(site);
    std::vector<Time> latencies;
    counter_.messages = 0;
    for (int i = 0; i < kCallsMeasured; ++i) {
      latencies.push_back(access == Access::kWrite ? latency_of(world_.put(node, "key", "value"))
                                                   : latency_of(world_.get(node, "key")));
      world_.run_for(2 * links_.heartbeat());
    }
    require(world_.leader() == leader_, "the leader changed during the measurement");
    std::sort(latencies.begin(), latencies.end());
    return {latencies[kCallsMeasured / 2] + 2 * links_.between(site, links_.site_of(node)),
            static_cast<double>(counter_.messages) / kCallsMeasured};
  }

  /// Cuts the power of `victim`, so that no closed connection gives it away. Returns the time until
  /// a write has succeeded at every other node.
  Time silence_without(int victim) {
    // As in a cluster under load, every node has written before and the group is awake.
    for (const raft::NodeId node : world_.running())
      (void)latency_of(world_.put(node, "key", "value"));
    (void)latency_of(world_.put(leader_, "key", "value"));
    const Time death = world_.now();
    world_.crash(victim, kv::sim::CrashKind::kPower);
    std::map<raft::NodeId, kv::sim::CallPtr<kv::PutResult>> writes;
    kv::WriteOptions impatient;  // The clients of kvlab --compare give up just as soon.
    impatient.timeout = election_ * 2 / 3;
    const auto all_written = [this, &writes, &impatient] {
      for (const raft::NodeId node : world_.running()) {
        auto& write = writes[node];
        if (!write || (write->done() && !write->ok()))
          write = world_.put(node, "key", "value", impatient);
      }
      return std::all_of(writes.begin(), writes.end(),
                         [](const auto& write) { return write.second->ok(); });
    };
    require(wait(all_written), "writes did not resume after a node died");
    return world_.now() - death;
  }

 private:
  static kv::sim::WorldOptions options_for(const Links& links, std::uint64_t seed) {
    kv::sim::WorldOptions world;
    world.seed = seed;
    world.nodes = links.place.size();
    world.network.latency_min = world.network.latency_max = Time{1};
    world.network.spike_per_mille = 0;
    world.log = {Time{200}, Time{200}};
    world.home = world.apply = world.read = {Time{5}, Time{5}};
    world.wall_offset_ms_max = 0;
    world.adjust = [links](kv::Options& options) {
      options.replicas = static_cast<std::uint32_t>(links.place.size());
      options.heartbeat = heartbeat_for(links);
      options.election_timeout = election_timeout_for(links);
    };
    return world;
  }

  void move_leader(raft::NodeId to) {
    if (world_.leader() == to) return;
    (void)world_.call<std::uint64_t>(
        to, [this, to](kv::Node& node, kv::Callback<std::uint64_t> done) {
          node.move_leader(0, to, kElectionsWaited * election_, std::move(done));
        });
    require(wait([this, to] { return world_.leader() == to; }), "the leader could not be moved");
  }

  template <class T>
  Time latency_of(const kv::sim::CallPtr<T>& call) {
    require(wait([&call] { return call->done(); }) && call->ok(), "a call failed");
    return call->answered - call->invoked;
  }

  bool wait(const std::function<bool()>& condition) {
    return world_.run_until(condition, kElectionsWaited * election_);
  }

  void require(bool holds, const char* otherwise) const {
    if (!world_.failures().empty()) throw std::runtime_error(world_.failures().front());
    if (!holds) throw std::runtime_error(otherwise);
  }

  Links links_;
  raft::NodeId leader_;
  milliseconds election_;
  MessageCounter counter_;
  kv::sim::World world_;
};

std::string figure(const char* format, double value) {
  char text[32];
  std::snprintf(text, sizeof text, format, value);
  return text;
}

double in_ms(Time time) {
  return std::chrono::duration<double, std::milli>(time).count();
}

std::string column(std::string text, std::size_t width) {
  text.resize(std::max(width, text.size() + 1), ' ');
  return text;
}

std::size_t latency_width(const Links& links) {
  return std::max<std::size_t>(links.sites.size(), 2) * 6 + 2;
}

std::string longest_silence(const Links& links, int leader, std::uint64_t seed) {
  const int nodes = static_cast<int>(links.place.size());
  if (nodes < 3) return "   blocks";  // The survivors are not a majority.
  std::pair<Time, int> longest{};
  for (int victim = 1; victim <= nodes; ++victim) {
    longest =
        std::max(longest, {DistantCluster(links, leader, seed).silence_without(victim), victim});
  }
  return figure("%6.0f ms", in_ms(longest.first)) + " (node " + std::to_string(longest.second) +
         ')';
}

std::string row_for_leader_at(int leader_site, const Links& links, std::uint64_t seed) {
  const int leader = links.nearest_node(leader_site);
  DistantCluster cluster(links, leader, seed);
  std::string messages, latencies;
  for (const Access access : {Access::kWrite, Access::kRead}) {
    std::string by_site;
    for (int site = 0; site < static_cast<int>(links.sites.size()); ++site) {
      const CallCost cost = cluster.measure(access, site);
      by_site += figure(" %5.0f", in_ms(cost.latency));
      if (site == leader_site) messages += figure("%7.1f", cost.messages);
    }
    latencies += column(by_site, latency_width(links));
  }
  return column(links.sites[leader_site], 14) + column(messages, 18) + latencies +
         longest_silence(links, leader, seed) + '\n';
}

std::string round_trips(int nodes, std::uint64_t seed) {
  std::string error;
  DistantCluster cluster(find_links("mesh", nodes, error).value(), 1, seed);
  const auto trips = [&cluster](Access access, int site) {
    const auto one_way = cluster.measure(access, site).latency / kMeshDelay;
    return figure("%.1f", static_cast<double>(one_way) / 2);
  };
  std::string text;
  for (int site = 0; site < std::min(nodes, 2); ++site) {
    text += site == 0 ? "round trips at the leader: " : "; at a follower: ";
    text += "write " + trips(Access::kWrite, site);
    text += ", read " + trips(Access::kRead, site);
  }
  return text + '\n';
}

std::string table_for(const Links& links, std::uint64_t seed) {
  const Alone no_clock_or_file;
  const int nodes = static_cast<int>(links.place.size());
  std::string text = "nodes: " + std::to_string(nodes) + ", each with" +
                     figure(" --heartbeat %.0fms", in_ms(heartbeat_for(links))) +
                     figure(" --election-timeout %.0fms\n", in_ms(election_timeout_for(links)));
  for (const std::string& site : links.sites) {
    text += (site == links.sites.front() ? "one client a site; ms by site: " : ", ") + site;
  }
  const std::size_t width = latency_width(links);
  text += "\n\n" + column("", 16) + column("messages per", 16) + column(" write ms", width) +
          column(" read ms", width) + " longest silence\n";
  text += column("leader in", 16) + column("write   read", 16 + 2 * width) + " when a node dies\n";
  for (const int site : std::set(links.place.begin(), links.place.end())) {
    text += row_for_leader_at(site, links, seed);
  }
  return text + '\n' + round_trips(nodes, seed);
}

}  // namespace

int print_link_costs(const std::string& layout, int nodes, std::uint64_t seed) {
  std::string error;
  const auto links = find_links(layout, nodes, error);
  if (links && heartbeat_for(*links) > kHeartbeatMax) error = "a link may take at most 500ms";
  if (!links || !error.empty()) {
    std::fprintf(stderr, "error: --links: %s\n", error.c_str());
    return 2;
  }
  try {
    std::fputs(table_for(*links, seed).c_str(), stdout);
    return 0;
  } catch (const std::runtime_error& failure) {
    std::fprintf(stderr, "error: the cluster does not serve on these links: %s\n", failure.what());
    return 1;
  }
}

}  // namespace cairn::sim_tool
