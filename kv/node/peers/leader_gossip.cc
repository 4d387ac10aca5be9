#include "kv/node/peers/leader_gossip.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

namespace cairn::kv {
namespace {

constexpr Micros kVoiceMax = std::chrono::seconds{3};
constexpr Micros kSyncToldMax = std::chrono::hours{1};  // It fits 32 bits.

}  // namespace

void LeaderGossip::send() {
  due_ = false;  // even without peers, or the node would never sleep
  if (!links_.networked()) return;
  net::Gossip word;
  word.http = runtime_.options().http;
  word.client = runtime_.options().client;
  word.etcd = runtime_.options().etcd;
  word.zone = runtime_.options().zone;
  word.record_epoch = membership_.record().epoch;
  word.handicap = static_cast<std::uint8_t>(fitness_.handicap);
  word.preference = static_cast<std::uint8_t>(fitness_.preference);
  word.fastest_sync_us =
      static_cast<std::uint32_t>(std::min(fitness_.fastest_sync, kSyncToldMax).count());
  const ClusterClock& clock = runtime_.cluster_clock();
  word.time = {clock.own_vote_ms(), clock.agreed_date_ms(), clock.newest_revision()};
  for (const auto& [group, r] : replicas_) {
    if (!r->leads()) continue;
    const Reached& reached = reached_[group];
    const bool mine = reached.term == r->core().term();
    word.leads.push_back({group, r->core().term(), mine ? reached.epoch : 0,
                          mine ? reached.bytes : 0, was_moved(*r)});
  }
  links_.send_to_all(net::PeerMessage(std::move(word)));
}

void LeaderGossip::heard(NodeNumber from, const net::Gossip& word) {
  ClusterClock& clock = runtime_.cluster_clock();
  clock.heard_vote(from, word.time.wall_ms);
  clock.heard_agreed(from, word.time.agreed_ms);
  clock.saw(word.time.newest_revision);
  for (const net::Gossip::Lead& lead : word.leads) {
    if (!routes_.known(lead.group)) continue;
    routes_.leads(lead.group, lead.term, from);
    forwarder_.leader_known(lead.group);
    Reached& reached = reached_[lead.group];
    if (lead.term >= reached.term) {
      reached = {lead.reached, lead.term, lead.bytes};
      raft::Term& moved_in = moved_in_[lead.group];
      if (lead.term >= moved_in) moved_in = lead.moved ? lead.term : 0;
    }
    if (lead.group != kMetadataGroup) continue;
    metadata_voice_epoch_ = word.record_epoch;
    metadata_voice_at_ = runtime_.now();
  }
}

void LeaderGossip::on_raft_event(const Replica& replica, const raft::Event& event) {
  using Kind = raft::Event::Kind;
  if (event.kind != Kind::kBecameLeader && event.kind != Kind::kLeaderChanged &&
      event.kind != Kind::kSteppedDown)
    return;
  const NodeNumber leader = node_of(replica.core().leader());
  if (leader == raft::kNobody) {
    routes_.forget(replica.group(), routes_.leader(replica.group()));
    return;
  }
  if (routes_.leader(replica.group()) != leader) ++leader_changes_;
  routes_.leads(replica.group(), event.term, leader);
  if (event.kind == Kind::kBecameLeader) {
    runtime_.log(LogLine::kDebug, "leads " + routes_.map().group_name(replica.group()) +
                                      " in term " + std::to_string(event.term));
    send();
  }
  forwarder_.leader_known(replica.group());
}

bool LeaderGossip::reached_everywhere(std::uint64_t epoch) const {
  return std::all_of(reached_.begin(), reached_.end(),
                     [epoch](const Reached& reached) { return reached.epoch == epoch; });
}

bool LeaderGossip::confirms(std::uint64_t epoch) const {
  return metadata_voice_epoch_ == epoch && runtime_.now() - metadata_voice_at_ < kVoiceMax;
}

}  // namespace cairn::kv
