#include "kv/node/members/leader_balance.h"

#include <chrono>
#include <utility>

#include "kv/command/plain_form.h"

namespace cairn::kv {
namespace {

using Handicap = Fitness::Handicap;
using Preference = Fitness::Preference;

constexpr Micros kHandOverEvery = std::chrono::seconds{1};
constexpr Micros kSettlesIn = std::chrono::seconds{10};
constexpr Micros kSlowFor = std::chrono::seconds{5};  // before a slow disk costs the leadership
constexpr unsigned kLeavingAttemptsMax = 3;
constexpr raft::Index kTakesOverWithin = 64;  // entries
/// A node is preferred once it has been ready for so long. A new leader also stays for so long, to
/// hear whether an operator has chosen it.
constexpr Micros kPreferenceAfter = std::chrono::seconds{2};

}  // namespace

void LeaderBalance::ask_to_lead() {
  if (draining_) return;
  if (lead_epoch_ != membership_.record().epoch) ask_anew();
  const ClusterRecord& record = membership_.record();
  if (!record.settled() || !holds_its_share()) {
    // A cluster that evens out after its founding has no clients and no caches to wait for.
    const bool is_new = record.spreads && record.epoch == 2 && runtime_.running_for() < kSettlesIn;
    lead_after_ = runtime_.now() + (is_new ? Micros{1} : kSettlesIn);
  }
  if (asks_to_lead_ || runtime_.now() < lead_after_) return;
  while (lead_next_ < map_.serving()) {
    const std::uint32_t partition = lead_next_++;
    const raft::GroupId group = map_.group_of_partition(partition);
    const Replica* here = replicas_.find(group);
    if (here == nullptr || here->leads() || gives_keys(group) || gossip_.was_moved(*here) ||
        favourite(group) != membership_.member() ||
        is_fitter(links_.fitness(node_of(here->core().leader())), own_))
      continue;
    asks_to_lead_ = true;
    return admin_.move_leader({partition, runtime_.self()}, ticker_.deadline_of({}),
                              [this](const Result<std::uint64_t>&) { asks_to_lead_ = false; });
  }
}

bool LeaderBalance::holds_its_share() const {
  const std::vector<WantedGroup>& groups = membership_.record().groups;
  for (raft::GroupId group = 0; group < groups.size(); ++group) {
    const Replica* const here = replicas_.find(group);
    if (here != nullptr && !here->caught_up()) return false;
    // A group that waits for a dead node must not keep this one from leading the others.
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
  const auto preference_of = [this](raft::NodeId member) {
    const Fitness fitness = member == membership_.member() ? own_ : links_.fitness(node_of(member));
    const bool could_lead = links_.answers(node_of(member)) && fitness.handicap == Handicap::kNone;
    return could_lead ? fitness.preference : Preference::kNone;
  };
  return *std::ranges::max_element(membership_.record().groups[group].voters, {}, preference_of);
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
  follow_preference();  // A change that came before this move must not end it.
  const Replica* const here = replicas_.find(group);
  if (here != nullptr && here->leads()) gossip_.announce_moved(group, here->core().term());
}

Preference LeaderBalance::preference() const {
  const Options& options = runtime_.options();
  const ClusterNode* const me = membership_.record().node(runtime_.self());
  if (me == nullptr || !ready_since_ || runtime_.now() - *ready_since_ < kPreferenceAfter)
    return Preference::kNone;
  if (options.leader_node == me->id) return Preference::kNode;
  return !me->zone.empty() && me->zone == options.leader_zone ? Preference::kZone
                                                              : Preference::kNone;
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
  if (best == nullptr) return false;  // nobody stays: the joint change makes them voters first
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
    own_.handicap = std::max(own_.handicap, Handicap::kDraining);
    is_unfit_ = true;
    hand_leaders_over();
  } else {
    runtime_.log(LogLine::Level::kInfo, "drains no more: it asks for its partitions soon");
    if (own_.handicap == Handicap::kDraining) own_.handicap = Handicap::kNone;
    ask_anew();
  }
}

void LeaderBalance::give_way_to_fitter(const Fitness& own) {
  const Handicap before = std::exchange(own_, own).handicap;
  if (own.handicap == Handicap::kNone && before != Handicap::kNone &&
      before != Handicap::kDraining) {
    ask_anew();
    lead_after_ = runtime_.now() + kSettlesIn;
  }
  const bool outdone = std::ranges::any_of(links_.all(), [this](const auto& peer) {
    return links_.answers(peer.first) && is_fitter(peer.second.fitness, own_);
  });
  if (!outdone) as_fit_as_all_at_ = runtime_.now();
  const bool is_slow = runtime_.now() - as_fit_as_all_at_ >= kSlowFor;
  is_unfit_ = outdone && (own.handicap != Handicap::kNone || is_slow);
  follow_preference();
  const bool another_is_preferred = std::ranges::any_of(links_.all(), [this](const auto& peer) {
    return peer.second.fitness.preference > own_.preference;
  });
  if (is_unfit_ || another_is_preferred) hand_leaders_over();
}

bool LeaderBalance::goes_before(const Fitness& other, const Replica& led) const {
  if (is_unfit_) return is_fitter(other, own_);
  if (is_fitter(own_, other) || gossip_.was_moved(led) || gives_keys(led.group())) return false;
  const auto followed = followed_at_.find(led.group());
  return other.preference > own_.preference &&
         (followed == followed_at_.end() || runtime_.now() - followed->second >= kPreferenceAfter);
}

std::vector<raft::NodeId> LeaderBalance::successors(const Replica& led,
                                                    const raft::Status& status) const {
  // On a long link many entries are always under way.
  const auto is_up_to_date = [&](const raft::PeerStatus& peer) {
    return peer.match + kTakesOverWithin >= status.last ||
           (peer.state == raft::PeerStatus::State::kReplicate && peer.next > status.last &&
            led.behind_since(peer.match) < runtime_.options().election_timeout);
  };
  std::map<std::pair<Handicap, int>, std::vector<raft::NodeId>> by_rank;
  for (const raft::PeerStatus& peer : status.peers) {
    const Fitness fitness = links_.fitness(node_of(peer.id));
    // A voter that is to leave the group would only hand it on.
    const bool stays = is_unfit_ || membership_.record().wants(led.group(), peer.id);
    if (!peer.learner && stays && links_.answers(node_of(peer.id)) && is_up_to_date(peer) &&
        goes_before(fitness, led))
      by_rank[{fitness.handicap, -static_cast<int>(fitness.preference)}].push_back(peer.id);
  }
  return by_rank.empty() ? std::vector<raft::NodeId>() : by_rank.begin()->second;
}

void LeaderBalance::hand_leaders_over() {
  for (const auto& [group, r] : replicas_) {
    if (!r->leads()) continue;
    const raft::Status status = r->core().status();
    Micros& last = handed_over_[group];
    // An attempt that fails holds writes up, which a mere preference is seldom worth.
    const Micros pause = is_unfit_ ? kHandOverEvery : kSettlesIn;
    if (status.transferee != raft::kNobody || (last != Micros{0} && runtime_.now() - last < pause))
      continue;
    const std::vector<raft::NodeId> ready = successors(*r, status);
    if (ready.empty()) continue;
    // A node of an older version does not say that it drains or lacks room, and hands the group
    // back. So of an unfit node's choices only a draining one's first is spread evenly.
    const bool spreads = !is_unfit_ || (draining_ && last == Micros{0});
    const std::uint64_t choice = spreads ? group : runtime_.random();
    last = runtime_.now();
    if (is_unfit_ && !draining_)
      runtime_.log(
          LogLine::Level::kWarning,
          own_.handicap == Handicap::kNone
              ? "hands its partitions over, because other nodes' disks sync much faster"
              : "hands its partitions over, because other nodes' disks have more free space");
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
