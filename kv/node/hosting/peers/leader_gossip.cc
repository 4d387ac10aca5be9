#include "kv/node/hosting/peers/leader_gossip.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <string>
#include <utility>

namespace cairn::kv {
namespace {

constexpr Micros kVoiceMax = std::chrono::seconds{3};
constexpr Micros kSyncToldMax = std::chrono::hours{1};  // fits 32 bits in microseconds
constexpr Micros kLoadToldWithin = std::chrono::seconds{2};

/// Rounds down to the five highest bits, so that the report of a busy disk seldom changes.
std::uint64_t rounded_down(std::uint64_t bytes) {
  const int dropped = std::max(static_cast<int>(std::bit_width(bytes)) - 5, 0);
  return bytes >> dropped << dropped;
}

}  // namespace

void LeaderGossip::send() {
  due_ = false;  // Clear this even without peers, or the node would never sleep.
  if (!links_.networked()) return;
  net::Gossip word;
  word.http = runtime_.options().http;
  word.client = runtime_.options().client;
  word.etcd = runtime_.etcd_address();
  word.zone = runtime_.options().zone;
  word.record_epoch = membership_.record().epoch;
  word.unready = unready_;
  word.broken_links = broken_links_;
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
    word.leads.push_back({group, r->core().term(), mine ? reached.epoch : 0, reached.bytes,
                          was_moved(*r), static_cast<std::uint32_t>(stuck(group))});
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
      voices_[lead.group] = {runtime_.now(), from, lead.stuck};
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
  LeadersSeen& seen = leaders_seen_[replica.group()];
  if (std::exchange(seen.newest, event.term) != event.term) ++seen.count;
  routes_.leads(replica.group(), event.term, leader);
  if (event.kind == Kind::kBecameLeader) {
    runtime_.log(LogLine::kDebug, "leads " + routes_.map().group_name(replica.group()) +
                                      " in term " + std::to_string(event.term));
    send();
  }
  forwarder_.leader_known(replica.group());
}

void LeaderGossip::announce(const DiskLoad& load) {
  disk_load_ = load;
  if (!links_.networked()) return;
  LoadReport report{.backlog = static_cast<std::uint8_t>(load.backlog)};
  if (load.room) report.room = rounded_down(*load.room);
  for (const auto& [group, replica] : replicas_)
    if (replica->leads() && is_blocked(group)) report.blocked.push_back(group);
  for (const auto& [peer, facts] : links_.all()) {
    if (facts.load_told == report || !links_.up(peer)) continue;
    const auto answered = [this, to = peer](const std::optional<RpcReply>& reply) {
      if (!reply) links_.set_load_told(to, std::nullopt);
    };
    if (calls_.try_request(peer, net::Channel::kControl, RequestKind::kLoad, to_plain_form(report),
                           runtime_.now() + kLoadToldWithin, answered))
      links_.set_load_told(peer, report);
  }
}

DiskLoad LeaderGossip::disk_load(NodeNumber node) const {
  if (node == runtime_.self()) return disk_load_;
  if (!links_.answers(node)) return {};
  const LoadReport& told = links_.all().at(node).load;
  return {told.room,
          std::min(static_cast<DiskLoad::Backlog>(told.backlog), DiskLoad::Backlog::kFlushing)};
}

bool LeaderGossip::is_led(raft::GroupId group) const {
  const Replica* const here = replicas_.find(group);
  const std::optional<Micros> heard = voices_[group].at;
  return (here != nullptr && here->leads()) || (heard && runtime_.now() - *heard < kVoiceMax);
}

bool LeaderGossip::is_blocked(raft::GroupId group) const {
  const Replica* const here = replicas_.find(group);
  if (here == nullptr || !here->leads()) {
    const auto leader = links_.all().find(voices_[group].of);
    return leader != links_.all().end() &&
           std::ranges::contains(leader->second.load.blocked, group);
  }
  const auto is_awaited = [&](raft::NodeId member) {
    return std::ranges::count(here->core().config().voters, member) == 0 &&
           (!links_.answers(node_of(member)) || links_.is_stalled(node_of(member)));
  };
  const WantedGroup& wanted = membership_.record().groups[group];
  return std::ranges::any_of(wanted.voters, is_awaited) ||
         std::ranges::any_of(wanted.learners, is_awaited);
}

bool LeaderGossip::reached_everywhere(std::uint64_t epoch) const {
  return std::all_of(reached_.begin(), reached_.end(),
                     [epoch](const Reached& reached) { return reached.epoch == epoch; });
}

bool LeaderGossip::confirms(std::uint64_t epoch) const {
  return metadata_voice_epoch_ == epoch && runtime_.now() - metadata_voice_at_ < kVoiceMax;
}

}  // namespace cairn::kv
