#include "kv/node/service/status_report.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "cairn/kv/config.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/command/requests/open_ports.h"
#include "kv/engine/engine.h"
#include "kv/node/hosting/peers/known_leader.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/network_warnings.h"

namespace cairn::kv {
namespace {

/// A replica that lags by more than this does not count towards fault tolerance, because it would
/// delay the writes that need it for a quorum.
constexpr Micros kBehindMax = std::chrono::seconds{5};

/// Returns how many more of these voters may fail, or -1 if no majority is up.
template <class IsUp>
std::int64_t failures_tolerated(const std::vector<raft::NodeId>& voters, IsUp is_up) {
  const auto up = std::count_if(voters.begin(), voters.end(), is_up);
  return std::max<std::int64_t>(-1, up - static_cast<std::int64_t>(voters.size() / 2 + 1));
}

/// Says whether the group waits for keys or has retired. No request depends on such a group.
bool is_spare(const Services& parts, raft::GroupId group) {
  return group > parts.routes.partitions();
}

/// Says whether the cluster is moving a replica of the group to this node by itself. The node stays
/// ready meanwhile, and forwards the group's requests as before. Otherwise all nodes that take over
/// a dead node's replicas would be unready together.
bool is_moving_here(const Services& parts, raft::GroupId group) {
  const ClusterRecord& record = parts.membership.record();
  const ClusterNode* const me = record.node(parts.runtime.self());
  if (record.level() == kFirstLevel || me == nullptr || me->learner ||
      me->state != ClusterNode::State::kActive)
    return false;
  const Replica* const here = parts.replicas.find(group);
  if (here != nullptr && has_member(here->core().config().voters, me->member())) return false;
  return parts.gossip.is_led(group);
}

void add_zone_warning(const Services& parts, std::vector<NodeWarning>& warnings) {
  const ClusterNode* const me = parts.membership.record().node(parts.runtime.self());
  const std::string& zone = parts.runtime.options().zone;
  if (me == nullptr || zone.empty() || me->zone == zone) return;
  if (me->zone.empty())
    warnings.push_back(
        {"--zone takes effect once all members are up with one, at feature level 5"});
  else
    warnings.push_back({"the cluster has it in zone " + me->zone +
                        ", against its --zone: kvctl member zone " + std::to_string(me->id) + "=" +
                        zone + " moves it"});
}

void add_address_warning(const Services& parts, std::vector<NodeWarning>& warnings) {
  const ClusterNode* const me = parts.membership.record().node(parts.runtime.self());
  const std::string& before = parts.links.reached_at();
  if (me == nullptr || before.empty() || me->peer == before) return;
  warnings.push_back({"it listens at " + parts.runtime.options().peer +
                      ", and no peer has reached it at its new address " + me->peer +
                      ": if that is wrong, run kvctl member update " + std::to_string(me->id) +
                      "=" + before + " before any node restarts"});
}

/// Warns if this node hears fewer than half of the nodes. It cannot tell whether the others have
/// failed or its own links have.
void add_cut_off_warning(const Services& parts, std::vector<NodeWarning>& warnings) {
  std::vector<ClusterNode> nodes = parts.membership.record().nodes;
  std::erase_if(nodes, [](const ClusterNode& node) { return node.vacated; });
  const auto heard = static_cast<std::size_t>(std::ranges::count_if(
      nodes, [&parts](const ClusterNode& node) { return parts.links.answers(node.id); }));
  if (parts.life.running() && !parts.membership.removed() && heard * 2 < nodes.size())
    warnings.push_back({"it hears only " + std::to_string(heard) + " of " +
                            std::to_string(nodes.size()) +
                            " nodes, and may be the one that is cut off: ask another node",
                        true});
}

/// Warns of ports without access control. `stand_in` is checked too, because a node without a copy
/// of the access policy may still know that its cluster has access control.
void add_open_ports_warning(const Services& parts, std::vector<NodeWarning>& warnings) {
  if (parts.access.copy.shared()->enabled ||
      parts.access.stand_in.refuse({.kind = Intent::Kind::kInspect}, {}))
    return;
  for (std::string& text : open_port_warnings(parts.runtime.options()))
    warnings.push_back({std::move(text)});
}

/// Adds the warnings to `status`, with the resource counts and the backup status they refer to.
void add_findings(const Services& parts, const Principal* viewer, NodeStatus& status) {
  const Options& options = parts.runtime.options();
  add_cut_off_warning(parts, status.warnings);
  if (auto unused = parts.admission.unused_list_warning()) status.warnings.push_back(*unused);
  if (auto missing = parts.lone_store.missing_list_warning()) status.warnings.push_back(*missing);
  parts.access.add_warnings(status.warnings);
  add_open_ports_warning(parts, status.warnings);
  add_zone_warning(parts, status.warnings);
  add_address_warning(parts, status.warnings);
  add_network_warnings(parts, status.warnings);
  parts.pacer.add_warnings(status.warnings);
  parts.storage.add_warnings(status.warnings);
  parts.log_rescue.add_warnings(status.warnings);
  if (options.idempotency_keys_max == 0)
    status.warnings.push_back(
        {"idempotency_keys_max is 0, so it refuses every write with an idempotency key, and kvctl "
         "and the clients send one: raise that setting"});
  parts.holdings.add_status(viewer, status);
  parts.backup_ledger.add_status(status);
  parts.history.add_status(status);
  if (const auto& add = parts.runtime.seams().add_warnings) add(status.warnings);
  if (options.config_handler) options.config_handler->add_warnings(status.warnings);
}

/// Says whether a new cluster is still spreading its replicas over the zones. The cluster record
/// has no zones at epoch 1 and gets them at epoch 2. Epoch 3 ends the moves.
bool awaits_zones(const Services& parts) {
  const ClusterRecord& record = parts.membership.record();
  if (!parts.life.running() || parts.runtime.options().zone.empty() ||
      parts.directory.identity().boot() != 1)
    return false;
  // Do not wait if a node is down: the moves may wait for it, but the other nodes can serve.
  for (const ClusterNode& node : record.nodes)
    if (!parts.links.reaches(node.id)) return false;
  return record.epoch == 1 ? !parts.records.new_zones(record).empty()
                           : record.epoch == 2 && record.has_zones() && !record.settled();
}

/// Adds a not-ready reason for each group whose leader this node cannot reach. A node without a
/// replica of the group may not know the leader, and then checks its links to the group's voters.
void add_unreachable_leaders(const Services& parts, std::vector<std::string>& reasons) {
  if (!parts.life.works() || !parts.links.networked()) return;
  const LinkGraph& graph = parts.link_monitor.graph();
  const auto is_cut_off = [&](NodeNumber node) {
    return graph.is_broken(parts.runtime.self(), node);
  };
  std::vector<raft::NodeId> nodes;
  for (const ClusterNode& node : parts.membership.record().nodes)
    if (!node.vacated && node.incarnation != 0) nodes.push_back(node.id);
  const bool is_in_minority =
      !graph.reaches_majority(parts.runtime.self(), nodes, LinkGraph::Certainty::kConfirmed);
  if (!is_in_minority && graph.broken_links(parts.runtime.self()) == 0) return;
  for (raft::GroupId group = 0; !is_spare(parts, group); ++group) {
    const Replica* const here = parts.replicas.find(group);
    const NodeNumber leader =
        here != nullptr ? known_leader(parts.router, *here) : parts.routes.leader(group);
    const std::string name = parts.routes.map().group_name(group);
    if (is_cut_off(leader))
      reasons.push_back("its link to node " + std::to_string(leader) + ", which leads " + name +
                        ", is broken");
    else if (here == nullptr && !parts.gossip.is_led(group) &&
             (is_in_minority || std::ranges::any_of(parts.routes.members(group), is_cut_off)))
      reasons.push_back("it hears no leader of " + name);
  }
}

/// Adds a not-ready reason for each leader whose answers wait too long behind its log entries.
/// Every linearizable read needs such an answer, whether it is forwarded or not.
void add_congested_leaders(const Services& parts, std::vector<std::string>& reasons) {
  const Micros limit =
      std::max<Micros>(parts.runtime.options().timeout / 2, std::chrono::seconds{2});
  for (const auto& peer : parts.links.all()) {
    const NodeNumber node = peer.first;
    const auto follows = [node](const auto& one) {
      return node_of(one.second->core().leader()) == node;
    };
    if (parts.round_trips.answer_delay(node) > limit && parts.link_monitor.is_busy(node) &&
        std::ranges::any_of(parts.replicas, follows))
      reasons.push_back("it catches up over a full link from node " + std::to_string(node) +
                        ", whose answers come too late for requests");
  }
}

std::vector<std::string> work_under_way(const Services& parts) {
  std::vector<std::string> all;
  if (parts.balance.draining()) all.emplace_back("drains");
  if (parts.compaction.under_way()) all.emplace_back("compacts its database");
  for (const auto& [group, peer] : parts.outbox.under_way())
    all.push_back("sends a snapshot of " + parts.routes.map().group_name(group) + " to node " +
                  std::to_string(node_of(peer)));
  for (const auto& [group, peer] : parts.inbox.under_way())
    all.push_back("takes a snapshot of " + parts.routes.map().group_name(group) + " from node " +
                  std::to_string(node_of(peer)));
  for (const auto& [group, why] : parts.reconciler.stalled())
    if (!why.empty()) all.push_back("moves " + parts.routes.map().group_name(group) + ": " + why);
  return all;
}

}  // namespace

std::vector<std::string> report_not_ready(const Services& parts) {
  std::vector<std::string> reasons;
  if (parts.life.failed()) reasons.push_back("this node has stopped serving");
  if (!parts.life.fault_reason().empty()) reasons.push_back("fenced: " + parts.life.fault_reason());
  if (parts.stalls.stalled()) reasons.push_back(parts.stalls.reason());
  if (parts.damage.has_no_database()) reasons.push_back("its database is damaged");
  if (parts.disk.low())
    reasons.push_back("the disk is full");
  else if (parts.life.lacks_room())
    reasons.push_back(kShortage);
  for (std::string& obstacle : parts.admission.obstacles()) reasons.push_back(std::move(obstacle));
  for (const RequestObserver* const observer : parts.gate.observers())
    if (std::string why = observer->obstacle(); !why.empty()) reasons.push_back(std::move(why));
  if (parts.balance.draining()) reasons.push_back("draining: other nodes lead its partitions");
  if (parts.life.stop_requested()) reasons.push_back("stopping");
  if (std::string why = parts.lone_store.reason(); !why.empty())
    reasons.push_back(std::move(why));
  else if (parts.life.joining() && !parts.suspension.active())
    reasons.push_back(parts.joining.reason());
  const ClusterNode* const me = parts.membership.record().node(parts.runtime.self());
  if (me != nullptr && me->peer.empty() && !parts.runtime.options().peer.empty())
    reasons.push_back("the cluster does not know this node's peer address yet");
  if (awaits_zones(parts)) reasons.push_back("the replicas are not spread over the zones yet");
  if (parts.life.running() && parts.directory.identity().boot() == 1 &&
      parts.healer.awaits_even_placement())
    reasons.push_back("the replicas are not spread evenly yet");
  if (parts.membership.removed())
    reasons.push_back(
        "this node was removed from the cluster: stop it, its data may go, but keep any backups");
  for (raft::GroupId group = 0; parts.life.running() && !is_spare(parts, group); ++group)
    if (parts.membership.wants(group) && parts.replicas.find(group) == nullptr &&
        !is_moving_here(parts, group))
      reasons.push_back(parts.routes.map().group_name(group) + " has no replica here yet");
  for (std::string& fault : parts.states.faults()) reasons.push_back(std::move(fault));
  for (const auto& [group, r] : parts.replicas) {
    if (is_spare(parts, group) || is_moving_here(parts, group)) continue;
    const std::string name = parts.routes.map().group_name(group);
    if (known_leader(parts.router, *r) == raft::kNobody)
      reasons.push_back(name + (parts.links.networked() ? " has no leader" : " does not serve"));
    else if (!r->caught_up() && !parts.router.left_behind(group))
      reasons.push_back(name + " has not caught up");
  }
  add_unreachable_leaders(parts, reasons);
  add_congested_leaders(parts, reasons);
  return reasons;
}

bool takes_requests(const Services& parts) {
  const std::size_t reasons = report_not_ready(parts).size();
  const bool cannot_write = parts.life.lacks_room();
  if (!cannot_write && !parts.disk.low()) return reasons == 0;
  // A node whose database has run out of space has also disconnected from its peers. It still
  // serves reads if it is the only node.
  const std::vector<ClusterNode>& nodes = parts.membership.record().nodes;
  if (parts.life.withdrawn())
    return cannot_write && nodes.size() == 1 && parts.life.serves_reads() &&
           !parts.balance.draining();
  const auto is_better_off = [&](const ClusterNode& node) {
    const Fitness::Handicap handicap = parts.links.fitness(node.id).handicap;
    return node.id != parts.runtime.self() && !node.learner && !node.vacated &&
           parts.links.answers(node.id) && !parts.links.all().at(node.id).unready &&
           (handicap == Fitness::Handicap::kNone ||
            (cannot_write && handicap == Fitness::Handicap::kDiskNearlyFull));
  };
  return reasons == 1 && std::ranges::none_of(nodes, is_better_off);
}

NodeStatus report_status(const Services& parts, const Principal* viewer) {
  NodeStatus status;
  status.node = parts.runtime.self();
  status.version = CAIRN_VERSION;
  status.not_ready = report_not_ready(parts);
  status.draining = parts.balance.draining();
  status.running_for =
      std::chrono::duration_cast<std::chrono::milliseconds>(parts.runtime.running_for());
  status.clock_offset = parts.runtime.cluster_clock().offset();
  if (parts.disk_monitor.space()) {
    status.disk.free_bytes = parts.disk_monitor.space()->free;
    status.disk.total_bytes = parts.disk_monitor.space()->total;
  }
  status.disk.full = parts.disk.low() || parts.life.lacks_room();
  status.disk.database_bytes = parts.disk_monitor.database_bytes();
  status.disk.log_bytes = parts.disk_monitor.log_bytes();
  status.peers = parts.links.statuses();
  for (const auto& [group, r] : parts.replicas) {
    if (is_spare(parts, group)) continue;
    if (r->leads()) status.leads.push_back(led_partition(parts, *r));
    if (known_leader(parts.router, *r) == raft::kNobody && group != kMetadataGroup)
      status.leaderless.push_back(parts.routes.map().partition_of_group(group));
  }
  status.feature_level = parts.levels.reached();
  status.feature_level_offered = parts.levels.offered();
  status.under_way = work_under_way(parts);
  if (parts.life.running()) status.healing = parts.healer.statuses();
  if (parts.storage.has_engine()) {
    const EngineMetrics engine = parts.storage.engine().metrics();
    status.counts = {{"sessions", engine.sessions},
                     {"idempotency keys", engine.idempotency_records}};
    for (const auto& [group, replica] : parts.replicas)
      if (parts.storage.engine().maintenance(group).serves_etcd) status.serves_etcd = true;
  }
  add_findings(parts, viewer, status);
  return status;
}

NodeStatus report_status(Services& parts, const Caller& who) {
  (void)parts.access.copy.policy();  // loads the policy, if nothing has since the start
  const auto viewer = who.is_outsider() ? parts.access.rights.principal_of(who) : nullptr;
  return report_status(parts, viewer.get());
}

std::vector<raft::NodeId> unable_members(const Services& parts, const Replica& replica) {
  const raft::Status status = replica.core().status();
  std::vector<raft::NodeId> unable;
  // Count the leader as unable if its disk lags: it can still commit, but needs one more follower.
  if (replica.behind_since(status.durable) > kBehindMax || parts.stalls.stalled())
    unable.push_back(parts.membership.member());
  for (const raft::PeerStatus& peer : status.peers) {
    if (peer.id == parts.membership.member()) continue;
    const NodeNumber node = node_of(peer.id);
    // A replica without an entry of this term counts as unable, because a new leader does not know
    // for how long it has been behind.
    const bool has_followed =
        parts.storage.wal().term_at(replica.group(), peer.match) == status.term;
    if (!has_followed || !parts.links.answers(node) ||
        peer.state == raft::PeerStatus::State::kSnapshot ||
        parts.links.fitness(node).handicap >= Fitness::Handicap::kCannotWrite ||
        replica.behind_since(peer.match) > kBehindMax)
      unable.push_back(peer.id);
  }
  // Voters that do not reach each other count as unable: they could not elect a new leader.
  std::vector<raft::NodeId> able = status.config.voters;
  std::erase_if(able, [&unable](raft::NodeId voter) { return has_member(unable, voter); });
  for (const raft::NodeId voter : parts.link_monitor.graph().partly_linked(
           able, parts.membership.member(), status.config.voters.size() / 2 + 1))
    unable.push_back(voter);
  return unable;
}

LedPartition led_partition(const Services& parts, const Replica& replica) {
  const raft::Status status = replica.core().status();
  const std::vector<raft::NodeId> unable = unable_members(parts, replica);
  const auto up = [&unable](raft::NodeId member) { return !has_member(unable, member); };
  LedPartition led;
  led.metadata = replica.group() == kMetadataGroup;
  if (!led.metadata) led.partition = parts.routes.map().partition_of_group(replica.group());
  led.term = status.term;
  led.failures_tolerated = failures_tolerated(status.config.voters, up);
  if (!status.config.voters_outgoing.empty())
    led.failures_tolerated =
        std::min(led.failures_tolerated, failures_tolerated(status.config.voters_outgoing, up));
  for (const raft::PeerStatus& peer : status.peers) {
    if (peer.id == parts.membership.member()) continue;
    const Micros behind = replica.behind_since(peer.match);
    led.replicas.push_back({node_of(peer.id), !peer.learner, parts.links.answers(node_of(peer.id)),
                            status.last - std::min(status.last, peer.match),
                            std::chrono::duration_cast<std::chrono::milliseconds>(behind)});
  }
  return led;
}

}  // namespace cairn::kv
