#include "kv/node/hosting/members/leader_balance.h"

#include <chrono>
#include <string>
#include <utility>

#include "kv/command/codec/plain_form.h"

namespace cairn::kv {
namespace {

using Certainty = LinkGraph::Certainty;
using Handicap = Fitness::Handicap;
using Preference = Fitness::Preference;

constexpr Micros kHandOverEvery = std::chrono::seconds{1};
constexpr Micros kSettlesIn = std::chrono::seconds{10};
/// A leader whose disk stays slow for this long gives up its leaderships.
constexpr Micros kSlowFor = std::chrono::seconds{5};
constexpr unsigned kLeavingAttemptsMax = 3;
constexpr raft::Index kTakesOverWithin = 64;  // the log entries by which a successor may lag
/// A node's configured preference as leader applies once the node has been ready for this long. A
/// new leader waits as long before yielding to a preferred node, in case an operator has chosen it.
constexpr Micros kPreferenceAfter = std::chrono::seconds{2};

bool is_a_failure(Handicap handicap) {
  return handicap != Handicap::kNone && handicap != Handicap::kDraining;
}

/// Says whether the node's flushes are behind. Its log may then be up to date while its apply
/// thread waits, so as a leader it would serve nothing.
bool is_behind_with_tables(const LeaderGossip& gossip, NodeNumber node) {
  return gossip.disk_load(node).backlog == DiskLoad::Backlog::kFlushing;
}

Preference preference_in_settings(const Options& options, const ClusterNode* node) {
  if (node == nullptr) return Preference::kNone;
  if (options.leader_node == node->id) return Preference::kNode;
  return !node->zone.empty() && node->zone == options.leader_zone ? Preference::kZone
                                                                  : Preference::kNone;
}

std::string reason_to_give_way(const LeaderRank& own, const LeaderRank& better) {
  if (own == better) return "it cannot compact its tables as fast as they are written";
  if (own.handicap == Handicap::kStalled) return "it is stalled";
  if (own.handicap != better.handicap) return "other nodes' disks have more free space";
  return own.broken_links != better.broken_links ? "other nodes have fewer broken links"
                                                 : "other nodes' disks sync much faster";
}

}  // namespace

void LeaderBalance::ask_to_lead() {
  if (draining_) return;
  if (lead_epoch_ != membership_.record().epoch) ask_anew();
  const ClusterRecord& record = membership_.record();
  if (!record.settled() || !holds_its_share()) {
    // Skip the delay while a new cluster first rebalances: it has no clients or caches yet.
    const bool is_new = record.spreads && record.epoch == 2 && runtime_.running_for() < kSettlesIn;
    lead_after_ = runtime_.now() + (is_new ? Micros{1} : kSettlesIn);
  }
  if (asks_to_lead_ || runtime_.now() < lead_after_ ||
      is_behind_with_tables(gossip_, runtime_.self()) ||
      !probations_[runtime_.self()].is_over(runtime_.now()))
    return;
  // Wait until this node has gossiped its leader preference. Otherwise a preferred node that just
  // restarted would bypass its backoff (Probation) by asking to lead like an ordinary node.
  if (rank_.broken_links == 0 &&
      own_.preference != preference_in_settings(runtime_.options(), record.node(runtime_.self())))
    return;
  if (has_asked_for_all()) return check_for_lost_leads();
  check_leads_at_ = runtime_.now() + kSettlesIn;
  while (lead_next_ < map_.serving()) {
    const std::uint32_t partition = lead_next_++;
    if (!should_ask_for(partition)) continue;
    asks_to_lead_ = true;
    return admin_.move_leader({partition, runtime_.self()}, ticker_.deadline_of({}),
                              [this](const Result<std::uint64_t>&) { asks_to_lead_ = false; });
  }
}

bool LeaderBalance::should_ask_for(std::uint32_t partition) const {
  const raft::GroupId group = map_.group_of_partition(partition);
  const Replica* here = replicas_.find(group);
  if (here == nullptr || here->leads() || gives_keys(group) || gossip_.was_moved(*here) ||
      favourite(group) != membership_.member())
    return false;
  // A preferred node need not ask: the leader hands over once that node's backoff has ended.
  const NodeNumber leader = node_of(here->core().leader());
  return rank_of(leader) >= rank_ &&
         (!monitor_.reports_links(leader) || links_.fitness(leader).preference >= own_.preference);
}

void LeaderBalance::check_for_lost_leads() {
  const Micros now = runtime_.now();
  if (now < check_leads_at_) return;
  check_leads_at_ = now + kSettlesIn;
  for (std::uint32_t partition = 0; partition < map_.serving(); ++partition) {
    // An outage is no failure of this node, and there is nobody to ask.
    if (!should_ask_for(partition) ||
        replicas_.find(map_.group_of_partition(partition))->core().leader() == raft::kNobody)
      continue;
    lost_leads_.failed(now);
    ask_anew();
    lead_after_ = now + kSettlesIn + lost_leads_.length();
    return;
  }
}

bool LeaderBalance::holds_its_share() const {
  const std::vector<WantedGroup>& groups = membership_.record().groups;
  for (raft::GroupId group = 0; group < groups.size(); ++group) {
    const Replica* const here = replicas_.find(group);
    if (here != nullptr && (!here->caught_up() || here->is_far_behind())) return false;
    // Skip a group that waits for a dead node: it must not keep this node from leading the others.
    if (has_member(groups[group].voters, membership_.member()) && !gossip_.is_blocked(group) &&
        (here == nullptr || !has_member(here->core().config().voters, membership_.member())))
      return false;
  }
  return true;
}

bool LeaderBalance::gives_keys(raft::GroupId group) const {
  const std::optional<Move>& move = membership_.record().resharding.move;
  return move && move->giver() == group;
}

raft::NodeId LeaderBalance::favourite(raft::GroupId group) const {
  const auto usable_preference = [this](raft::NodeId member) {
    const Fitness fitness = member == membership_.member() ? own_ : links_.fitness(node_of(member));
    const bool could_lead = links_.answers(node_of(member)) && fitness.handicap == Handicap::kNone;
    return could_lead ? fitness.preference : Preference::kNone;
  };
  return *std::ranges::max_element(membership_.record().groups[group].voters, {},
                                   usable_preference);
}

void LeaderBalance::move(const MoveLeaderRequest& request, Micros deadline,
                         Callback<std::uint64_t> done) {
  auto moved = [this, to = request.to, group = map_.group_of_partition(request.partition), deadline,
                done = std::move(done)](const Result<std::uint64_t>& leader) {
    if (!leader && leader.error().code != Errc::kUnchanged) return done(leader);
    if (to == runtime_.self())
      keep_lead(group);
    else
      peers_.request(to, net::Channel::kControl, RequestKind::kKeepLead, to_plain_form(group),
                     deadline, [](const std::optional<RpcReply>&) {});
    done(leader);
  };
  admin_.move_leader(request, deadline, std::move(moved));
}

void LeaderBalance::keep_lead(raft::GroupId group) {
  follow_preference();  // An earlier change of the preference must not undo this move.
  const Replica* const here = replicas_.find(group);
  if (here != nullptr && here->leads()) gossip_.announce_moved(group, here->core().term());
}

Preference LeaderBalance::preference() const {
  // Claim no preference while a link is broken: a leader of an older version knows nothing of
  // links, and would hand the lead back.
  if (rank_.broken_links != 0 || !ready_since_ || runtime_.now() - *ready_since_ < kPreferenceAfter)
    return Preference::kNone;
  return preference_in_settings(runtime_.options(), membership_.record().node(runtime_.self()));
}

void LeaderBalance::follow_preference() {
  const auto has_caught_up = [](const auto& replica) { return replica.second->caught_up(); };
  if (!ready_since_ && std::ranges::all_of(replicas_, has_caught_up)) ready_since_ = runtime_.now();
  const std::pair preferred{runtime_.options().leader_node, runtime_.options().leader_zone};
  const bool changed = std::exchange(preferred_, preferred) != preferred;
  for (const auto& [group, replica] : replicas_) {
    if (!replica->leads())
      followed_at_[group] = runtime_.now();
    else if (changed)
      gossip_.announce_moved(group, 0);
  }
}

bool LeaderBalance::hand_over_first(Replica& replica, const raft::Status& status,
                                    const WantedGroup& wanted) {
  if (has_member(wanted.voters, membership_.member())) return false;
  const std::uint64_t epoch = membership_.record().epoch;
  if (std::exchange(leaving_epoch_, epoch) != epoch) leaving_attempts_.clear();
  unsigned& attempts = leaving_attempts_[replica.group()];
  if (attempts == kLeavingAttemptsMax) return false;
  Micros& last = handed_over_[replica.group()];
  if (last != Micros{0} && runtime_.now() - last < kHandOverEvery) return true;
  const raft::PeerStatus* best = nullptr;
  for (const raft::PeerStatus& peer : status.peers) {
    if (peer.id == membership_.member() || !peer.recently_active ||
        !has_member(wanted.voters, peer.id))
      continue;
    if (!has_member(status.config.voters, peer.id)) continue;
    if (best == nullptr || peer.match > best->match) best = &peer;
  }
  // No current voter can take over, so the joint change must first promote the new members.
  if (best == nullptr) return false;
  last = runtime_.now();
  ++attempts;
  (void)replica.transfer(best->id);
  return true;
}

void LeaderBalance::drain(bool on) {
  if (std::exchange(draining_, on) == on) return;
  if (on) {
    runtime_.log(LogLine::Level::kInfo,
                 "drains: others lead its partitions until kvctl drain --undo, "
                 "or until it restarts");
    handed_over_.clear();
    rank_.handicap = own_.handicap = std::max(own_.handicap, Handicap::kDraining);
    hand_leaders_over();
  } else {
    runtime_.log(LogLine::Level::kInfo, "drains no more: it asks for its partitions soon");
    if (own_.handicap == Handicap::kDraining) rank_.handicap = own_.handicap = Handicap::kNone;
    ask_anew();
  }
}

void LeaderBalance::rank_self() {
  fastest_sync_ = own_.fastest_sync;
  for (const auto& [peer, facts] : links_.all()) {
    const Micros sync = facts.fitness.fastest_sync;
    if (sync != Micros{0} && links_.answers(peer) &&
        (fastest_sync_ == Micros{0} || sync < fastest_sync_))
      fastest_sync_ = sync;
  }
  const int slowness = slowness_of(own_.fastest_sync, fastest_sync_);
  if (slowness <= rank_.slowness) fast_enough_at_ = runtime_.now();
  rank_ = {
      own_.handicap, monitor_.graph().broken_links(runtime_.self()),
      runtime_.now() - fast_enough_at_ >= kSlowFor ? slowness : std::min(slowness, rank_.slowness)};
}

LeaderRank LeaderBalance::rank_of(NodeNumber peer) const {
  const Fitness fitness = links_.fitness(peer);
  LeaderRank rank{fitness.handicap, rank_.broken_links, rank_.slowness};
  if (monitor_.reports_links(peer))
    rank.broken_links = monitor_.graph().broken_links(peer, Certainty::kSuspect);
  if (fitness.fastest_sync != Micros{0})
    rank.slowness = slowness_of(fitness.fastest_sync, fastest_sync_);
  return rank;
}

Preference LeaderBalance::preference_of(NodeNumber node) const {
  if (node == runtime_.self()) return own_.preference;
  const auto probation = probations_.find(node);
  const bool is_trusted =
      probation == probations_.end() || probation->second.is_over(runtime_.now());
  return is_trusted ? links_.fitness(node).preference : Preference::kNone;
}

void LeaderBalance::watch_preferred_leaders() {
  for (const auto& [group, replica] : replicas_) {
    const NodeNumber leader = node_of(replica->core().leader());
    if (leader == raft::kNobody) continue;
    const Preference preferred =
        leader == runtime_.self() ? own_.preference : links_.fitness(leader).preference;
    auto& [former, was_preferred] = leaders_[group];
    if (former != leader && former != runtime_.self() && was_preferred > preferred &&
        links_.fitness(former).handicap != Handicap::kDraining)
      probations_[former].failed(runtime_.now());
    was_preferred = former == leader ? std::max(was_preferred, preferred) : preferred;
    former = leader;
  }
  for (auto& [node, probation] : probations_)
    if (node != runtime_.self() && (!monitor_.graph().is_running(node) || rank_of(node) > rank_))
      probation.restart(runtime_.now());
}

void LeaderBalance::give_way_to_fitter(const Fitness& own, bool holds_others_up) {
  const LeaderRank before = rank_;
  own_ = own;
  holds_others_up_ = holds_others_up;
  rank_self();
  const bool has_recovered = own.handicap == Handicap::kNone && is_a_failure(before.handicap);
  if (has_recovered || rank_.broken_links < before.broken_links) {
    ask_anew();
    lead_after_ = runtime_.now() + kSettlesIn;
  }
  const bool is_unfit = std::ranges::any_of(links_.all(), [this](const auto& peer) {
    return links_.answers(peer.first) && rank_of(peer.first) < rank_;
  });
  if (is_a_failure(own.handicap) || holds_others_up || (is_unfit && rank_.broken_links != 0))
    probations_[runtime_.self()].failed(runtime_.now());
  follow_preference();
  watch_preferred_leaders();
  const bool another_is_preferred = std::ranges::any_of(links_.all(), [this](const auto& peer) {
    return preference_of(peer.first) > own_.preference;
  });
  if (is_unfit || holds_others_up || another_is_preferred) hand_leaders_over();
}

void LeaderBalance::abandon_cut_off_leaders() {
  const LinkGraph& graph = monitor_.graph();
  for (const auto& [group, replica] : replicas_) {
    const NodeNumber leader = node_of(replica->core().leader());
    // Treat a stalled leader as cut off: with hanging reads it cannot bring a successor up to date.
    const bool is_stalled = links_.is_stalled(leader);
    if (!is_stalled && !graph.is_broken(runtime_.self(), leader)) continue;
    const std::vector<raft::NodeId>& voters = replica->core().config().voters;
    const auto cannot_vote = [this](raft::NodeId voter) {
      const Fitness fitness = voter == membership_.member() ? own_ : links_.fitness(node_of(voter));
      return fitness.handicap >= Handicap::kCannotWrite;
    };
    std::vector<raft::NodeId> able = voters;
    std::ranges::replace_if(able, cannot_vote, raft::kNobody);
    const auto could_lead = [&](raft::NodeId voter) {
      return graph.reaches_majority(node_of(voter), able, Certainty::kSuspect);
    };
    if ((is_stalled || !graph.reaches_majority(leader, voters, Certainty::kConfirmed)) &&
        std::ranges::any_of(able, could_lead))
      replica->abandon_leader();
  }
}

bool LeaderBalance::goes_before(NodeNumber other, const Replica& led) const {
  const auto reaches_majority = [&](NodeNumber node) {
    return monitor_.graph().reaches_majority(node, led.core().config().voters, Certainty::kSuspect);
  };
  if (!reaches_majority(other) && reaches_majority(runtime_.self())) return false;
  const LeaderRank rank = rank_of(other);
  if (rank.handicap != rank_.handicap || rank.broken_links != rank_.broken_links)
    return rank < rank_;
  // Require a disk twice as fast, since nearly equal disks may fall into different speed classes.
  if (rank != rank_)
    return rank < rank_ && own_.fastest_sync >= 2 * links_.fitness(other).fastest_sync;
  if (is_behind_with_tables(gossip_, other)) return false;
  if (holds_others_up_) return true;
  if (gossip_.was_moved(led) || gives_keys(led.group())) return false;
  const auto followed = followed_at_.find(led.group());
  return preference_of(other) > own_.preference &&
         (followed == followed_at_.end() || runtime_.now() - followed->second >= kPreferenceAfter);
}

std::vector<raft::NodeId> LeaderBalance::successors(const Replica& led,
                                                    const raft::Status& status) const {
  // Only a leader that cannot serve well risks a transfer that may stop the writes in vain.
  const bool must_go =
      rank_.handicap != Handicap::kNone || rank_.broken_links != 0 || holds_others_up_;
  const auto is_up_to_date = [&](const raft::PeerStatus& peer) {
    if (!must_go)
      return led.could_take_over(peer, runtime_.options().election_timeout / 2 +
                                           links_.link_to(node_of(peer.id)).round_trip);
    // A follower that lacks only entries in flight is up to date: a distant one always lacks many.
    return peer.match + kTakesOverWithin >= status.last ||
           (peer.state == raft::PeerStatus::State::kReplicate && peer.next > status.last &&
            led.behind_since(peer.match) < runtime_.options().election_timeout);
  };
  std::map<std::pair<LeaderRank, int>, std::vector<raft::NodeId>> by_rank;
  for (const raft::PeerStatus& peer : status.peers) {
    const NodeNumber node = node_of(peer.id);
    // Skip a voter that is leaving, unless it ranks better: it would only transfer the lead again.
    const bool stays = rank_of(node) < rank_ || membership_.record().wants(led.group(), peer.id);
    if (!peer.learner && stays && links_.answers(node) && is_up_to_date(peer) &&
        goes_before(node, led))
      by_rank[{rank_of(node), -static_cast<int>(preference_of(node))}].push_back(peer.id);
  }
  return by_rank.empty() ? std::vector<raft::NodeId>() : by_rank.begin()->second;
}

void LeaderBalance::hand_leaders_over() {
  for (const auto& [group, r] : replicas_) {
    if (!r->leads()) continue;
    const raft::Status status = r->core().status();
    Micros& last = handed_over_[group];
    const std::vector<raft::NodeId> ready = successors(*r, status);
    if (ready.empty() || status.transferee != raft::kNobody) continue;
    const LeaderRank better = rank_of(node_of(ready.front()));
    const bool gives_way = better < rank_ || holds_others_up_;
    // Retry less often for a mere preference, because an attempt that fails holds writes up.
    const Micros pause = gives_way ? kHandOverEvery : kSettlesIn;
    if (last != Micros{0} && runtime_.now() - last < pause) continue;
    // An unfit node picks its successor at random, except at the first attempt of a drain. A node
    // of an older version does not report that it drains or lacks room, and hands the group back.
    const bool spreads = !gives_way || (draining_ && last == Micros{0});
    const std::uint64_t choice = spreads ? group : runtime_.random();
    last = runtime_.now();
    if (gives_way && !draining_) {
      runtime_.log(LogLine::Level::kWarning,
                   "hands its partitions over, because " + reason_to_give_way(rank_, better));
    }
    (void)r->transfer(ready[choice % ready.size()]);
  }
  driver_.schedule_ready();
}

void LeaderBalance::ask_anew() {
  lead_epoch_ = membership_.record().epoch;
  lead_next_ = 0;
  lead_after_ = {};
}

}  // namespace cairn::kv
