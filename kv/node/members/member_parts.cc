#include "kv/node/members/member_parts.h"

#include <utility>

#include "kv/node/peers/known_leader.h"

namespace cairn::kv {
namespace {

void add_member_metrics(const MemberParts& parts, Samples& out) {
  out.gauge("cairn_draining", "1 while this node hands its partitions to others",
            parts.balance.draining());
}

void start_replicas(MemberParts& parts) {
  if (const ClusterNode* me = parts.membership.record().node(parts.runtime.self());
      me != nullptr && !me->peer.empty() && me->peer != parts.runtime.options().peer)
    parts.runtime.log(LogLine::Level::kWarning,
                      "its peers know it at " + me->peer + ", and it listens at " +
                          parts.runtime.options().peer +
                          ": if they cannot reach it there, kvctl member update tells them");
  parts.records.refresh();
  parts.replica_manager.start();
}

void check_health(MemberParts& parts) {
  HealthFacts facts;
  for (PeerStatus& peer : parts.links.statuses())
    facts.peers.push_back({peer.node, std::move(peer.address), peer.up, std::move(peer.trouble)});
  for (const auto& [group, r] : parts.replicas) {
    if (group > parts.routes.partitions()) continue;  // It is outside the map.
    if (r->leads()) facts.leads.push_back(group);
    if (r->has_state() && known_leader(parts.router, *r) == raft::kNobody)
      facts.leaderless.push_back(group);
  }
  facts.clock_offset = parts.runtime.cluster_clock().offset();
  facts.founded = !parts.life.joining() || parts.joining.cluster_id() != 0;
  parts.health.look(facts, parts.runtime.now());
}

Fitness::Handicap handicap_of(const MemberParts& parts) {
  using enum Fitness::Handicap;
  if (parts.life.withdrawn() || parts.life.lacks_room()) return kCannotWrite;
  if (parts.balance.draining()) return kDraining;
  return parts.disk.low() ? kDiskNearlyFull : kNone;
}

/// A leader without room refuses writes, so none would stall and make it step down.
void compare_fitness(MemberParts& parts) {
  const Fitness own{handicap_of(parts), parts.storage.fastest_sync(), parts.balance.preference()};
  parts.gossip.announce(own);
  if (parts.life.works()) parts.balance.give_way_to_fitter(own);
}

/// Plans need the size of each group, and the room on each disk.
void announce_sizes(MemberParts& parts) {
  constexpr std::uint64_t kTicksPerTurn = 20, kTurns = 25;  // Each group is measured every 5 s.
  if (!parts.links.networked() || !parts.life.works()) return;
  parts.gossip.announce(parts.disk_load(parts.runtime.self()));
  for (const auto& [group, replica] : parts.replicas)
    if (replica->leads() && (parts.ticker.ticks() / kTicksPerTurn + group) % kTurns == 0)
      parts.gossip.announce_bytes(group, parts.replica_manager.bytes_of(group));
}

void propose_founding(MemberParts& parts) {
  if (Replica* metadata = parts.replicas.find(kMetadataGroup))
    parts.records.propose_founding(*metadata);
}

void reconcile_groups(MemberParts& parts) {
  if (parts.life.withdrawn() || parts.life.lacks_room()) return;
  parts.records.reconcile();
  for (const auto& [group, replica] : parts.replicas)
    if (replica->serves()) parts.reconciler.step(*replica);
  parts.balance.ask_to_lead();
  parts.healer.reconcile();
}

void follow_cluster_record(MemberParts& parts) {
  parts.replica_manager.campaign_first();
  reconcile_groups(parts);
  parts.admission.watch_refusal();
  for (const NodeNumber node : parts.links.drop_departed()) parts.states.forget_node(node);
  parts.replica_manager.create_wanted();
}

}  // namespace

MemberParts::MemberParts(const NodeSeams& seams, Options options)
    : ServeParts(seams, std::move(options)) {
  PartList<MemberParts, ServeParts>(*this)
      .add<TickPhase::kDeadlines, StopPhase::kAdminCalls>(transfers, admin)
      .add(replica_manager, records, admin_service, balance, reconciler, joining, admission, health)
      .add(healer)
      .on_start([this] { start_replicas(*this); })
      .on(TickPhase::kHealth, [this] { check_health(*this); })
      .on(TickPhase::kUpkeep, [this] { compare_fitness(*this); })
      .on(TickPhase::kUpkeep, [this] { announce_sizes(*this); })
      .on(TickPhase::kUpkeep, [this] { healer.watch(); })
      .on(TickPhase::kLogs, [this] { propose_founding(*this); })
      .on(TickPhase::kProposals, [this] { follow_cluster_record(*this); })
      .on(TickPhase::kFounding, [this] { joining.announce(); })
      .metrics(add_member_metrics)
      .complete();
}

DiskLoad MemberParts::disk_load(NodeNumber node) const {
  if (node != runtime.self()) return gossip.disk_load(node);
  if (!storage.has_engine()) return {};
  const EngineMetrics engine = storage.engine().metrics();
  return {disk.room_for_copies(),
          backlog_of(engine.buffered_bytes, write_buffer_bytes(runtime.options()),
                     engine.level0_files)};
}

}  // namespace cairn::kv
