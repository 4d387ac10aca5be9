#include "kv/node/hosting/node_ticks.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "kv/node/hosting/peers/known_leader.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

/// Records in the identity file that a log exists. If that fails, the next startup retries.
void record_log(NodeDirectory& directory) {
  if (directory.identity().has_log()) return;
  directory.change_identity([](Identity& identity) { return identity.record_log(); },
                            [](const Result<void>&) {});
}

void check_not_replaced(NodeParts& parts) {
  if (parts.membership.removed() && parts.membership.record().node(parts.runtime.self()) != nullptr)
    parts.damage.disowned(Distrust::kReplaced, "another directory has taken its place");
}

void start_replicas(NodeParts& parts) {
  if (const ClusterNode* me = parts.membership.record().node(parts.runtime.self());
      me != nullptr && !me->peer.empty() && !parts.runtime.options().peer.empty() &&
      me->peer != parts.runtime.options().peer)
    parts.runtime.log(LogLine::Level::kWarning,
                      "its peers know it at " + me->peer + ", and it listens at " +
                          parts.runtime.options().peer +
                          ": if they cannot reach it there, kvctl member update tells them");
  parts.records.refresh();
  parts.replica_manager.start();
}

void space_candidates(NodeParts& parts) {
  const auto ticks = static_cast<int>(parts.round_trips.to_farthest() / Ticks::kLength);
  for (const auto& [group, replica] : parts.replicas) replica->set_round_trip(ticks);
}

/// Redirects the reads that wait at replicas for which Router::left_behind() holds. Such a replica
/// may be removed from its group, and would then never get its read index.
void redirect_reads_left_behind(const NodeParts& parts) {
  constexpr Micros kAnswerWithin = std::chrono::milliseconds{100};
  for (const auto& [group, replica] : parts.replicas)
    if (parts.router.left_behind(group)) replica->redirect_reads(kAnswerWithin);
}

Fitness::Handicap handicap_of(const NodeParts& parts) {
  using enum Fitness::Handicap;
  if (parts.stalls.stalled()) return kStalled;
  if (parts.life.withdrawn() || parts.life.lacks_room()) return kCannotWrite;
  if (parts.balance.draining()) return kDraining;
  return parts.disk.low() ? kDiskNearlyFull : kNone;
}

/// Samples the stall monitor. After a stall, the node is ready again only once its replicas have
/// caught up.
void watch_for_stalls(NodeParts& parts) {
  const bool was_stalled = parts.stalls.stalled();
  parts.stalls.look();
  parts.router.set_stalled(parts.stalls.stalled());
  std::optional<Error> stall;
  if (parts.stalls.stalled())
    stall = try_again(Errc::kTimeout, "this node is " + parts.stalls.reason() + "; check its disk",
                      1000);
  parts.runtime.waits().set_stall(std::move(stall));
  if (was_stalled && !parts.stalls.stalled())
    for (const auto& [group, replica] : parts.replicas) replica->catch_up_again();
}

/// Returns the leader preference to gossip. A node that leads nothing reports none while its work
/// hangs, so that it attracts no leadership. A leader keeps its preference until it counts as
/// stalled, so that a busy machine causes no leader changes.
Fitness::Preference preference_to_announce(const NodeParts& parts) {
  const auto leads = [](const auto& replica) { return replica.second->leads(); };
  if (parts.stalls.is_suspect() && std::ranges::none_of(parts.replicas, leads))
    return Fitness::Preference::kNone;
  return parts.balance.preference();
}

/// Gossips how well this node could lead, and transfers leaderships to better nodes. A leader
/// without disk space would not step down by itself: it refuses writes, so no write stalls.
void compare_fitness(NodeParts& parts) {
  const Fitness own{handicap_of(parts), parts.storage.fastest_sync(),
                    preference_to_announce(parts)};
  parts.gossip.announce(own);
  if (parts.life.works()) parts.balance.give_way_to_fitter(own, parts.merges.holds_others_up());
}

/// Gossips this node's free disk space and the size of each group that it leads, for planning.
void announce_sizes(NodeParts& parts) {
  constexpr std::uint64_t kTicksPerSlot = 20, kSlots = 25;  // Each group is measured every 5 s.
  if (!parts.links.networked() || !parts.life.works()) return;
  parts.gossip.announce(parts.disk_load(parts.runtime.self()));
  for (const auto& [group, replica] : parts.replicas)
    if (replica->leads() && (parts.ticker.ticks() / kTicksPerSlot + group) % kSlots == 0)
      parts.gossip.announce_bytes(group, parts.replica_manager.bytes_of(group));
}

void reconcile_groups(NodeParts& parts) {
  if (parts.life.withdrawn() || parts.life.lacks_room()) return;
  parts.records.reconcile();
  parts.admission.add_listed_nodes();
  for (const auto& [group, replica] : parts.replicas)
    if (replica->serves()) parts.reconciler.step(*replica);
  if (!parts.stalls.is_suspect()) parts.balance.ask_to_lead();
  parts.healer.reconcile();
}

}  // namespace

void start_running(NodeParts& parts) {
  record_log(parts.directory);
  parts.disk_monitor.look();  // A small disk can fill before the first tick.
  parts.adjust_date();
  parts.directory.note_level(parts.levels.agreed());
  check_not_replaced(parts);
  start_replicas(parts);
}

void tick_raft(NodeParts& parts) {
  for (const auto& [group, replica] : parts.replicas) replica->tick();
  if (parts.storage.has_engine()) parts.storage.apply().kick(true);
}

void send_heartbeats(NodeParts& parts) {
  if (parts.life.works()) parts.states.say();
  const bool quiet = std::any_of(parts.replicas.begin(), parts.replicas.end(),
                                 [](const auto& r) { return r.second->core().quiet(); });
  if (quiet) {
    net::RaftBatch here;
    here.wall_ms = parts.runtime.cluster_clock().own_vote_ms();
    parts.links.send_to_all(net::PeerMessage(std::move(here)));
  }
  for (const NodeNumber peer :
       parts.beats.gone_silent(parts.runtime.now(), parts.runtime.options().election_timeout))
    for (auto& [group, r] : parts.replicas)
      if (r->core().quiet() && parts.membership.member_of(peer) != raft::kNobody)
        r->unreachable(parts.membership.member_of(peer));
}

void expire_replica_calls(NodeParts& parts) {
  parts.replicas.tick();
  parts.forwarder.tick();
  parts.reads.tick();
  parts.requests.tick();
  redirect_reads_left_behind(parts);
}

void check_health(NodeParts& parts) {
  HealthFacts facts;
  for (PeerStatus& peer : parts.links.statuses())
    facts.peers.push_back({peer.node, std::move(peer.address), peer.up, std::move(peer.trouble)});
  for (const auto& [group, r] : parts.replicas) {
    if (group > parts.routes.partitions()) continue;  // The group has left the partition map.
    if (r->leads()) facts.leads.push_back(group);
    if (r->has_state() && known_leader(parts.router, *r) == raft::kNobody)
      facts.leaderless.push_back(group);
  }
  facts.clock_offset = parts.runtime.cluster_clock().offset();
  facts.founded = !parts.life.joining() || parts.joining.cluster_id() != 0;
  parts.health.look(facts, parts.runtime.now());
}

void maintain_replicas(NodeParts& parts) {
  parts.round_trips.tick();
  space_candidates(parts);
  parts.directory.note_level(parts.levels.agreed());
  parts.outbox.tick(parts.disk.low());
  parts.inbox.tick(parts.disk.low());
  parts.backups.tick(parts.disk.low(), parts.stalls.stalled());
  parts.backup_cuts.tick(parts.disk.low());
  if (parts.disk.low())  // Drop pinned read views, which keep deleted data on the disk.
    parts.routes.partitions() > 1 ? parts.reads.pins().shed() : parts.reads.pins().clear();
  parts.states.tick(parts.disk.low());
}

void maintain_placement(NodeParts& parts) {
  watch_for_stalls(parts);
  parts.link_monitor.tick();
  parts.gossip.announce(parts.link_monitor.report());
  compare_fitness(parts);
  parts.balance.abandon_cut_off_leaders();
  announce_sizes(parts);
  parts.healer.watch();
}

void maintain_logs(NodeParts& parts) {
  parts.memory_budget.look();
  parts.upkeep.trim_and_flush();
  if (Replica* metadata = parts.replicas.find(kMetadataGroup))
    parts.records.propose_founding(*metadata);
}

void follow_cluster_record(NodeParts& parts) {
  parts.replica_manager.campaign_first();
  reconcile_groups(parts);
  for (const NodeNumber node : parts.links.drop_departed()) parts.states.forget_node(node);
  parts.replica_manager.create_wanted();
}

}  // namespace cairn::kv
