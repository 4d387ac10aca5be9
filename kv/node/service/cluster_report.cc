#include "kv/node/service/cluster_report.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include "cairn/kv/options.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/cluster/placement/move_planner.h"
#include "kv/cluster/placement/resharding.h"
#include "kv/command/requests/admin_messages.h"
#include "kv/node/hosting/peers/known_leader.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/replica/rpc/rpc.h"
#include "kv/node/service/status_report.h"
#include "net/wire/wire.h"

namespace cairn::kv {
namespace {

constexpr std::chrono::milliseconds kPeerViewsTimeout{1'000};

struct PeerViews {
  ClusterView view;
  std::size_t waiting = 0;  // the number of replies that are missing
  Callback<ClusterView> done;

  void heard(const std::optional<RpcReply>& reply) {
    if (const auto* body = reply ? std::get_if<AdminReply>(&*reply) : nullptr)
      if (const auto told = AdminCodec<PartitionsRequest>::decode_reply(body->body))
        for (const PartitionView& partition : told->partitions) take(partition);
    if (--waiting == 0) done(std::move(view));
  }

 private:
  void take(PartitionView told) {
    const std::size_t serving = view.partitions.size();
    if (told.id >= serving + view.emptied.size()) return;
    PartitionView& known =
        told.id < serving ? view.partitions[told.id] : view.emptied[told.id - serving];
    if (told.term < known.term) return;
    told.wanted = std::move(known.wanted);  // Keep `wanted` and `intervals` from our record.
    told.intervals = std::move(known.intervals);
    known = std::move(told);
  }
};

const char* state_name(raft::PeerStatus::State state) {
  switch (state) {
    case raft::PeerStatus::State::kProbe:
      return "probe";
    case raft::PeerStatus::State::kReplicate:
      return "follower";
    case raft::PeerStatus::State::kSnapshot:
      return "snapshot";
  }
  return "unknown";
}

const char* membership_name(ClusterNode::State state) {
  switch (state) {
    case ClusterNode::State::kJoining:
      return "joining";
    case ClusterNode::State::kActive:
      return "active";
    case ClusterNode::State::kLeaving:
      return "leaving";
  }
  return "";
}

void add_replicas(const raft::Configuration& config, const raft::Status& status, raft::NodeId self,
                  PartitionView& out) {
  std::map<raft::NodeId, const char*> roles;
  for (const raft::NodeId m : config.voters_outgoing) roles[m] = "leaving";
  for (const raft::NodeId m : config.learners) roles.emplace(m, "learner");
  for (const raft::NodeId m : config.voters) roles[m] = "voter";
  for (const auto& [member, role] : roles) {
    ReplicaView replica{node_of(member), 0, "unknown", role};
    if (member == self) replica.match = status.durable;
    if (member == status.leader)
      replica.state = "leader";
    else if (member == self)
      replica.state = "follower";
    for (const raft::PeerStatus& peer : status.peers) {
      if (peer.id != member || member == self) continue;
      replica.match = peer.match;
      replica.state = state_name(peer.state);
    }
    out.replicas.push_back(std::move(replica));
  }
}

NodeView node_view(const Services& parts, NodeNumber id) {
  const ClusterRecord& record = parts.membership.record();
  const Options& options = parts.runtime.options();
  NodeView view;
  view.id = id;
  const ClusterNode* known = (record.epoch != 0 ? record : parts.joining.candidate()).node(id);
  if (known != nullptr) {
    view.membership = membership_name(known->state);
    view.learner = known->learner;
    view.zone = known->zone;
    view.vacated = known->vacated;
  } else if (record.epoch != 0) {
    view.membership = "removed";
  }
  if (id == parts.runtime.self()) {
    view.http = options.http;
    view.client = options.client;
    view.etcd = parts.runtime.etcd_address();
    view.peer = options.peer;
    view.state = "self";
    view.stalled = parts.stalls.stalled();
    view.refuses_writes = parts.disk.low() || parts.life.lacks_room();
    return view;
  }
  const auto facts = parts.links.all().find(id);
  if (facts != parts.links.all().end()) {
    view.http = facts->second.http;
    view.client = facts->second.client;
    view.etcd = facts->second.etcd;
    view.peer = facts->second.address;
  }
  view.stalled = parts.links.is_stalled(id);
  const Fitness::Handicap handicap = parts.links.fitness(id).handicap;
  view.refuses_writes =
      handicap == Fitness::Handicap::kDiskNearlyFull || handicap == Fitness::Handicap::kCannotWrite;
  const bool up = parts.links.answers(id);
  view.state = facts != parts.links.all().end() && facts->second.refused ? "refused"
               : up                                                      ? "up"
                                                                         : "down";
  return view;
}

/// Says whether a follower that can write reaches this node, but not all others.
bool is_partly_linked_follower(const Services& parts, NodeNumber node) {
  const LinkGraph& graph = parts.link_monitor.graph();
  return node != parts.runtime.self() && graph.broken_links(node) != 0 &&
         parts.links.answers(node) && !graph.is_broken(parts.runtime.self(), node) &&
         parts.links.fitness(node).handicap < Fitness::Handicap::kCannotWrite;
}

/// Marks the replicas that could not help to commit, unless their own state already says why. The
/// leader marks them, because the node that shows the view may reach a replica that the leader does
/// not.
void mark_stalled(const Services& parts, const Replica& leader, PartitionView& view) {
  for (const raft::NodeId member : unable_members(parts, leader))
    for (ReplicaView& replica : view.replicas)
      if (replica.node == node_of(member) &&
          replica.state != state_name(raft::PeerStatus::State::kSnapshot))
        replica.state =
            is_partly_linked_follower(parts, replica.node) ? "partly_linked" : "stalled";
}

PartitionView partition_view(const Services& parts, std::uint32_t partition) {
  const raft::GroupId group = parts.routes.map().group_of_partition(partition);
  PartitionView view;
  view.id = partition;
  view.leader = parts.routes.leader(group);
  view.wanted = parts.routes.members(group);
  const Replica* here = parts.replicas.find(group);
  if (here != nullptr && here->has_state()) {
    const raft::Status status = here->core().status();
    view.leader = known_leader(parts.router, *here);
    view.term = status.term;
    view.commit = here->commit();
    view.applied = here->applied();
    view.joint = !status.config.voters_outgoing.empty();
    const auto [undecided, oldest] = parts.resolver.undecided(group);
    view.undecided = undecided;
    view.oldest_undecided_ms = static_cast<std::uint64_t>(oldest.count() / 1000);
    add_replicas(status.config, status, parts.membership.member(), view);
    for (ReplicaView& replica : view.replicas)
      replica.diverged = parts.states.diverged(group, replica.node);
    if (here->leads()) mark_stalled(parts, *here, view);
  } else {
    for (const NodeNumber node : view.wanted)
      view.replicas.push_back({node, 0, node == view.leader ? "leader" : "unknown", "wanted"});
  }
  return view;
}

/// Says whether the group's leader is known and answers. Knowing it is not enough: a node without a
/// replica goes on naming a dead leader until it hears of the next one.
bool has_live_leader(const Services& parts, raft::GroupId group) {
  const raft::NodeId leader = parts.routes.leader(group);
  return leader != raft::kNobody && parts.links.answers(node_of(leader));
}

ReshardingView resharding_view(const Services& parts) {
  const ClusterRecord& record = parts.membership.record();
  const Resharding& state = record.resharding;
  ReshardingView view{.to = state.wanted, .moves_done = state.moves_done};
  const PartitionMap map = record.partition_map();
  std::uint64_t left = surplus_of(map, state.wanted);
  if (state.move && state.move->percent != 0 && !state.move->cancelled) {
    const std::uint64_t after = surplus_of(after_move(map, *state.move, 0), state.wanted);
    left -= (left - std::min(left, after)) * state.move->percent / 100;
  }
  if (left < state.surplus)
    view.percent = static_cast<std::uint32_t>(100 * (state.surplus - left) / state.surplus);
  if (const std::optional<Move>& move = state.move) {
    view.move = KeyMove{move->from, move->to, interval_views(move->ranges), move->copied_bytes};
    view.obstacle = move->obstacle;
    // A leaderless source partition is reported here, since only its leader records obstacles.
    if (!has_live_leader(parts, move->giver()))
      view.obstacle = "partition " + std::to_string(move->from) +
                      " has no leader: start the nodes that are down";
  } else if (!record.settled()) {
    view.obstacle = "a change of members goes first";
  } else if (state.wanted >= record.groups.size()) {
    for (const ClusterNode& node : record.nodes)
      if (!parts.links.reaches(node.id) && !node.vacated)
        view.obstacle =
            "new partitions need node " + std::to_string(node.id) + ": start it or remove it";
  }
  return view;
}

}  // namespace

std::vector<IntervalView> interval_views(const HashRanges& ranges) {
  std::vector<IntervalView> views;
  for (const HashInterval& interval : ranges) views.push_back({interval.first, interval.last});
  return views;
}

ClusterView report_cluster(const Services& parts) {
  const ClusterRecord& record = parts.membership.record();
  ClusterView view;
  const std::uint64_t id = parts.directory.identity().founding().cluster_id;
  view.cluster_id = cluster_text(id != 0 ? id : parts.joining.cluster_id());
  view.node = parts.runtime.self();
  view.epoch = record.epoch;
  view.change_under_way = (record.epoch != 0 && !record.settled()) || parts.admin.awaits_record();
  view.replicas = record.replicas;
  std::set<NodeNumber> ids{parts.runtime.self()};
  if (!parts.lone_store.is_lone())  // Such a store dials the listed nodes, which are no members.
    for (const auto& [peer, facts] : parts.links.all()) ids.insert(peer);
  for (const ClusterNode& node : record.nodes) ids.insert(node.id);
  for (const NodeNumber node : ids) view.nodes.push_back(node_view(parts, node));
  for (std::uint32_t p = 0; p < parts.routes.partitions(); ++p) {
    PartitionView partition = partition_view(parts, p);
    partition.intervals = interval_views(parts.routes.map().partitions()[p].intervals);
    (partition.intervals.empty() ? view.emptied : view.partitions).push_back(std::move(partition));
  }
  if (record.resharding.wanted != 0) view.resharding = resharding_view(parts);
  if (record.epoch != 0) view.metadata_nodes = parts.routes.members(kMetadataGroup);
  return view;
}

PartitionSummary report_summary(const Services& parts) {
  PartitionSummary summary{.cluster_id = parts.membership.record().cluster_id,
                           .node = parts.runtime.self(),
                           .partitions = parts.routes.partitions(),
                           .serves_reads = parts.life.serves_reads()};
  if (summary.partitions == 0) return summary;
  const raft::GroupId group = parts.routes.map().group_of_partition(0);
  summary.leader = parts.routes.leader(group);
  summary.term = parts.routes.term(group);
  const Replica* const here = parts.replicas.find(group);
  if (here == nullptr || !here->has_state() || !parts.storage.has_engine()) return summary;
  summary.leader = known_leader(parts.router, *here);
  summary.term = here->core().term();
  summary.revision = std::max(parts.storage.engine().revision(group), here->answered_revision());
  summary.compacted = parts.storage.engine().maintenance(group).compacted;
  summary.commit_index = here->commit();
  summary.applied_index = here->applied();
  return summary;
}

LeaderHint report_leader(const Services& parts, std::optional<std::string_view> key) {
  const PartitionMap& map = parts.routes.map();
  if (parts.routes.partitions() == 0 || (map.serving() > 1 && !key)) return {};
  const raft::GroupId group =
      map.size() == 1 ? map.group_of_partition(0) : parts.routes.group_of(key.value_or(""));
  return report_leader_of(parts, group);
}

LeaderHint report_leader_of(const Services& parts, raft::GroupId group) {
  const PartitionMap& map = parts.routes.map();
  LeaderHint hint{.node = parts.routes.leader(group)};
  hint.is_here = hint.node == parts.runtime.self();
  if (map.serving() > 1) hint.partition = map.partition_of_group(group);
  const auto facts = hint.is_here ? parts.links.all().end() : parts.links.all().find(hint.node);
  if (facts == parts.links.all().end()) return hint;
  hint.http = facts->second.http;
  // If the leader listens on all interfaces, use the host of its peer address.
  const std::string& peer = facts->second.address;
  if (hint.http.starts_with("0.0.0.0:") || hint.http.starts_with("[::]:"))
    hint.http.replace(0, hint.http.rfind(':'), peer, 0, peer.rfind(':'));
  return hint;
}

void survey_cluster(Services& parts, std::chrono::milliseconds timeout,
                    Callback<ClusterView> done) {
  auto views = std::make_shared<PeerViews>();
  views->view = report_cluster(parts);
  views->done = std::move(done);
  std::map<NodeNumber, std::vector<std::uint32_t>> asked;
  const auto choose_node = [&](const PartitionView& partition) {
    const raft::GroupId group = parts.routes.map().group_of_partition(partition.id);
    NodeNumber who = partition.leader;
    if (who == 0) who = parts.router.any_member(group, 0);  // a member may know the leader
    if (who != 0 && who != parts.runtime.self()) asked[who].push_back(partition.id);
  };
  std::ranges::for_each(views->view.partitions, choose_node);
  std::ranges::for_each(views->view.emptied, choose_node);
  if (asked.empty() || !parts.life.works()) return views->done(std::move(views->view));
  views->waiting = asked.size();
  const Micros deadline =
      parts.ticker.deadline_of(timeout.count() > 0 ? timeout : kPeerViewsTimeout);
  for (const auto& [node, partitions] : asked)
    parts.requests.request(node, net::Channel::kControl, RequestKind::kPartitions,
                           AdminCodec<PartitionsRequest>::encode({partitions}), deadline,
                           [views](const std::optional<RpcReply>& reply) { views->heard(reply); });
}

std::vector<PartitionView> held_partitions(const Services& parts,
                                           const std::vector<std::uint32_t>& partitions) {
  std::vector<PartitionView> views;
  for (const std::uint32_t partition : partitions)
    if (partition < parts.routes.partitions() &&
        parts.replicas.find(parts.routes.map().group_of_partition(partition)) != nullptr)
      views.push_back(partition_view(parts, partition));
  return views;
}

RingView report_ring(const Services& parts, std::string_view key) {
  RingView view;
  if (parts.routes.partitions() == 0) return view;
  const raft::GroupId group = parts.routes.group_of(key);
  view.partition = parts.routes.map().partition_of_group(group);
  const Replica* here = parts.replicas.find(group);
  view.leader = here != nullptr && here->has_state() ? known_leader(parts.router, *here)
                                                     : parts.routes.leader(group);
  view.nodes = parts.routes.members(group);
  return view;
}

ClusterMap report_map(const Services& parts) {
  const ClusterRecord& record = parts.membership.record();
  ClusterMap map;
  if (record.epoch == 0) return map;
  map.cluster_id = record.cluster_id;
  map.epoch = record.epoch;
  map.partition_map = parts.routes.map();
  for (const ClusterNode& node : record.nodes) {
    const auto facts = parts.links.all().find(node.id);
    std::string address;
    if (node.id == parts.runtime.self())
      address = parts.runtime.options().client;
    else if (facts != parts.links.all().end())
      address = facts->second.client;
    if (!address.empty()) map.doors.push_back({node.id, std::move(address)});
  }
  map.partitions.reserve(parts.routes.partitions());
  for (std::uint32_t p = 0; p < parts.routes.partitions(); ++p) {
    const raft::GroupId group = parts.routes.map().group_of_partition(p);
    map.partitions.push_back(
        {parts.routes.leader(group), parts.routes.term(group), parts.routes.members(group)});
  }
  return map;
}

}  // namespace cairn::kv
