#include "kv/node/peers/peer_parts.h"

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "kv/node/peers/known_leader.h"

namespace cairn::kv {
namespace {

void add_lag_metrics(const PeerParts& parts, const Replica& replica, Samples& out) {
  const NodeNumber self = parts.runtime.self();
  if (!replica.leads()) return;
  const auto add = [&](std::uint64_t node, Micros behind) {
    out.gauge("replication_lag_seconds", "how long a replica has been behind its leader's log",
              static_cast<double>(behind.count()) / 1e6,
              label("shard", parts.routes.map().partition_of_group(replica.group())) +
                  label("replica", node));
  };
  add(self, Micros{0});
  for (const raft::PeerStatus& peer : replica.core().status().peers)
    if (node_of(peer.id) != self) add(node_of(peer.id), replica.behind_since(peer.match));
}

void add_replica_metrics(const PeerParts& parts, Samples& out) {
  const Replica* const metadata = parts.replicas.find(kMetadataGroup);
  out.gauge("cairn_is_metadata_leader", "1 where this node leads the metadata group",
            metadata != nullptr && metadata->leads());
  for (const auto& [group, r] : parts.replicas) {
    const std::uint32_t number = parts.routes.map().partition_of_group(group);
    if (number == kNoPartition) continue;
    const auto partition = label("partition", number);
    out.gauge("cairn_has_leader", "1 while this node knows a leader of the partition",
              known_leader(parts.router, *r) != raft::kNobody, partition);
    out.gauge("cairn_is_leader", "1 where this node leads the partition", r->leads(), partition);
    out.gauge("cairn_applied_index", "newest applied entry, by partition", double(r->applied()),
              partition);
    add_lag_metrics(parts, *r, out);
  }
  out.counter("cairn_leader_changes_total", "changes of leader seen in the partitions here",
              parts.gossip.leader_changes());
  out.gauge("cairn_forwarded_writes_waiting", "writes under way to other nodes",
            double(parts.forwarder.waiting()));
  out.counter("cairn_long_read_turns_total", "further steps of counts and of reads of usage",
              parts.reads.turns().turns());
  const Pins& pins = parts.reads.pins();
  out.gauge("cairn_list_pins", "moments of partitions that are kept for the next pages of lists",
            double(pins.size()));
  out.counter("cairn_list_pins_missed_total", "pages of partitions whose moment was no longer kept",
              pins.missed());
  out.counter("cairn_list_pins_evicted_total", "moments that were dropped to free their memory",
              pins.evicted());
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(pins.bytes()),
            label("part", std::string("list_pins")));
}

void add_read_budget_metrics(const PeerParts& parts, Samples& out) {
  std::uint64_t reserved = 0, waiting = 0, refused = 0;
  for (const ReadBudget& budget : parts.reads.budgets()) {
    reserved += budget.reserved();
    waiting += budget.waiting();
    refused += budget.refused();
  }
  out.gauge("cairn_memory_bytes", "memory in use, by part", double(reserved),
            label("part", std::string("large_reads")));
  out.gauge("cairn_large_reads_waiting", "reads that wait for memory", double(waiting));
  out.counter("cairn_queue_refused_total", "requests refused because a queue was full, by queue",
              refused, label("queue", std::string("large_reads")));
}

void add_peer_metrics(const PeerParts& parts, Samples& out) {
  out.gauge("cairn_feature_level", "the feature level of this node's data", parts.levels.reached());
  out.gauge("cairn_feature_level_offered", "the highest feature level that this node offers",
            parts.levels.offered());
  out.gauge("cairn_clock_offset_seconds",
            "own clock minus the median of all nodes'; positive: it is ahead",
            std::chrono::duration<double>(parts.runtime.cluster_clock().offset()).count());
  for (const PeerStatus& peer : parts.links.statuses())
    out.gauge("cairn_peer_up", "1 while the peer is connected and not silent", peer.up,
              label("peer", peer.node));
  for (const PeerStatus& peer : parts.links.statuses())
    if (peer.round_trip.count() != 0)
      out.gauge("cairn_peer_round_trip_seconds", "the shortest round trip of the last half minute",
                std::chrono::duration<double>(peer.round_trip).count(), label("peer", peer.node));
  const net::PeerMetrics peers = parts.links.metrics();
  out.counter("cairn_peer_frames_sent_total", "frames sent to peers", peers.frames_sent);
  out.counter("cairn_peer_frames_received_total", "frames received from peers",
              peers.frames_received);
  out.counter("cairn_peer_bytes_sent_total", "bytes sent to peers", peers.bytes_sent);
  out.counter("cairn_peer_bytes_received_total", "bytes received from peers", peers.bytes_received);
  out.counter("cairn_peer_messages_dropped_total", "messages dropped: peer down or queue full",
              peers.messages_dropped);
  std::map<std::string, std::uint64_t> rejected = peers.frames_rejected;
  for (const char* reason : {"garbage", "too_large", "checksum"}) rejected[reason];  // shown from 0
  for (const auto& [reason, count] : rejected)
    out.counter("cairn_peer_frames_rejected_total", "frames or connections refused, by reason",
                count, label("reason", reason));
}

void tick_raft(PeerParts& parts) {
  for (const auto& [group, replica] : parts.replicas) replica->tick();
  if (parts.storage.has_engine()) parts.storage.apply().kick(true);
}

void space_candidates(PeerParts& parts) {
  const auto ticks = static_cast<int>(parts.round_trips.to_farthest() / Ticks::kLength);
  for (const auto& [group, replica] : parts.replicas) replica->set_round_trip(ticks);
}

/// A replica may be removed while a read waits there, and then gets no read index any more.
void redirect_reads_left_behind(const PeerParts& parts) {
  for (const auto& [group, replica] : parts.replicas)
    if (parts.router.left_behind(group)) replica->end_unanswered_reads();
}

}  // namespace

PeerParts::PeerParts(const NodeSeams& seams, Options options)
    : DiskParts(seams, std::move(options)) {
  PartList<PeerParts, DiskParts>(*this)
      .add<TickPhase::kDeadlines, StopPhase::kProposals>(replicas)
      .add<TickPhase::kDeadlines, StopPhase::kWrites>(forwarder)
      .add<TickPhase::kDeadlines, StopPhase::kReads>(reads)
      .add<TickPhase::kDeadlines, StopPhase::kPeerRequests>(requests)
      .on(TickPhase::kDeadlines, [this] { redirect_reads_left_behind(*this); })
      .add<StopPhase::kStreams>(map_waits)
      .add<TickPhase::kUpkeep>(round_trips)
      .on(TickPhase::kUpkeep, [this] { space_candidates(*this); })
      .add(beats, refusals, links, levels, router, gossip)
      .on_start([this] { adjust_date(); })
      .on(TickPhase::kDate, [this] { adjust_date(); })
      .on(TickPhase::kRaft, [this] { tick_raft(*this); })
      .wake_for(TickPhase::kRaft, [this] { return storage.apply().gathers(); })
      .on_start([this] { directory.note_level(levels.agreed()); })
      .on(TickPhase::kUpkeep, [this] { directory.note_level(levels.agreed()); })
      .on(TickPhase::kProposals, [this] { levels.reconcile(replicas.all()); })
      .on(TickPhase::kGossip, [this] { gossip.send(); })
      .wake_for(TickPhase::kGossip, [this] { return gossip.due(); })
      .metrics(add_replica_metrics)
      .metrics(add_read_budget_metrics)
      .metrics(add_peer_metrics)
      .complete();
}

}  // namespace cairn::kv
