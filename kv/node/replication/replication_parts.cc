#include "kv/node/replication/replication_parts.h"

#include <algorithm>
#include <utility>

namespace cairn::kv {
namespace {

void add_replication_metrics(const ReplicationParts& parts, Samples& out) {
  add_histogram("consensus_round_duration_seconds", "from proposal to applied",
                parts.driver.rounds(), label("node_id", parts.runtime.self()), out);
  out.counter("cairn_state_comparisons_total", "hashes of replicas' states compared with the own",
              parts.states.watch().compared());
  out.gauge("cairn_state_divergence", "replicas whose state differs from their leader's, this node",
            double(parts.states.watch().differing().size()));
  out.gauge("cairn_state_quarantined", "replicas here that are quarantined: their state is odd",
            double(std::count_if(parts.replicas.begin(), parts.replicas.end(),
                                 [](const auto& r) { return r.second->diverged(); })));
  const ScrubCounters& scrub = parts.damage.scrubbed();
  out.counter("cairn_scrub_bytes_total", "bytes read again to find rot", scrub.bytes);
  out.counter("cairn_scrub_passes_total", "passes through log, tables and items", scrub.passes);
  out.counter("cairn_scrub_counts_given_up_total",
              "counts of a partition's items that too many writes came in between", scrub.given_up);
  out.counter("cairn_scrub_finds_total", "damaged places that were found so", scrub.finds);
  out.counter("cairn_snapshots_installed_total", "snapshots installed from leaders",
              parts.inbox.counters().installed);
  out.counter("cairn_snapshots_sent_total", "snapshots sent to followers",
              parts.outbox.counters().sent);
  out.counter("cairn_snapshots_failed_total", "snapshot streams that failed, either way",
              parts.inbox.counters().install_failed + parts.outbox.counters().send_failed);
  out.counter("cairn_snapshots_no_room_total",
              "snapshot streams, either way, that the receiver's disk had no room for",
              parts.inbox.counters().no_room + parts.outbox.counters().no_room);
}

/// Sends one heartbeat for all quiet groups, and tells them of peers that have fallen silent.
void send_heartbeats(ReplicationParts& parts) {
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

void check_not_replaced(ReplicationParts& parts) {
  if (parts.membership.removed() && parts.membership.record().node(parts.runtime.self()) != nullptr)
    parts.damage.disowned(Distrust::kReplaced, "another directory has taken its place");
}

}  // namespace

ReplicationParts::ReplicationParts(const NodeSeams& seams, Options options)
    : PeerParts(seams, std::move(options)) {
  const auto drop_pins_if_low = [this] {
    if (!disk.low()) return;  // They keep deleted data on the disk.
    routes.partitions() > 1 ? reads.pins().shed() : reads.pins().clear();
  };
  PartList<ReplicationParts, PeerParts>(*this)
      .add<TickPhase::kUpkeep, StopPhase::kStreams>(outbox, inbox, backups, backup_cuts)
      .on(TickPhase::kUpkeep, drop_pins_if_low)
      .add<TickPhase::kUpkeep>(states)
      .on(StopPhase::kAdminCalls, [this](const Error& error) { states.end_comparison(error); })
      .on(StopPhase::kStreams, [this](const Error&) { states.stop_serving(); })
      .add<TickPhase::kMaintenance, StopPhase::kStreams>(damage)
      .add<StopPhase::kAdminCalls>(compaction)
      .add(driver, upkeep)
      .on_start([this] { check_not_replaced(*this); })
      .on(TickPhase::kHeartbeat, [this] { send_heartbeats(*this); })
      .on(TickPhase::kLogs, [this] { upkeep.trim_and_flush(); })
      .on(TickPhase::kMaintenance, [this] { upkeep.remove_old_states(); })
      .metrics(add_replication_metrics)
      .complete();
}

wal::Task ReplicationParts::before_install() {
  return [this] {
    states.end_comparison(Error(Errc::kTimeout, "the group's state is replaced by a snapshot"));
  };
}

States::Quarantined ReplicationParts::on_quarantine() {
  return [this](raft::GroupId group, raft::Index index) {
    outbox.keep_members(group, {});
    storage.mark_diverged(group, index);
  };
}

}  // namespace cairn::kv
