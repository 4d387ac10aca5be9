#include "kv/node/members/leader_balance.h"

#include <chrono>
#include <utility>

namespace cairn::kv {
namespace {

using Handicap = Fitness::Handicap;

constexpr Micros kHandOverEvery = std::chrono::seconds{1};
constexpr Micros kSettlesIn = std::chrono::seconds{10};
constexpr Micros kSlowFor = std::chrono::seconds{5};  // before a slow disk costs the leadership
constexpr unsigned kLeavingAttemptsMax = 3;
constexpr raft::Index kTakesOverWithin = 64;  // entries

}  // namespace

void LeaderBalance::ask_to_lead() {
  if (draining_) return;
  if (lead_epoch_ != membership_.record().epoch) ask_anew();
  const bool ready = membership_.record().settled() &&
                     std::all_of(replicas_.begin(), replicas_.end(),
                                 [](const auto& r) { return r.second->caught_up(); });
  if (!ready) lead_after_ = runtime_.now() + kSettlesIn;
  if (asks_to_lead_ || runtime_.now() < lead_after_) return;
  while (lead_next_ < map_.serving()) {
    const std::uint32_t partition = lead_next_++;
    const raft::GroupId group = map_.group_of_partition(partition);
    const Replica* here = replicas_.find(group);
    // A new leader of a giver would begin its copy again.
    const std::optional<Move>& move = membership_.record().resharding.move;
    if (here == nullptr || here->leads() || (move && move->from == partition) ||
        membership_.record().groups[group].voters.front() != membership_.member() ||
        is_fitter(links_.fitness(node_of(here->core().leader())), own_))
      continue;
    asks_to_lead_ = true;
    return admin_.move_leader({partition, runtime_.self()}, ticker_.deadline_of({}),
                              [this](const Result<std::uint64_t>&) { asks_to_lead_ = false; });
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
  if (outdone && (own.handicap != Handicap::kNone || is_slow)) hand_leaders_over();
}

std::vector<raft::NodeId> LeaderBalance::successors(const raft::Status& status) const {
  std::vector<raft::NodeId> best;
  Handicap least = own_.handicap;
  for (const raft::PeerStatus& peer : status.peers) {
    const Fitness fitness = links_.fitness(node_of(peer.id));
    if (peer.id == membership_.member() || peer.learner || !links_.answers(node_of(peer.id)) ||
        peer.match + kTakesOverWithin < status.last || !is_fitter(fitness, own_) ||
        fitness.handicap > least)
      continue;
    if (std::exchange(least, fitness.handicap) != fitness.handicap) best.clear();
    best.push_back(peer.id);
  }
  return best;
}

void LeaderBalance::hand_leaders_over() {
  for (const auto& [group, r] : replicas_) {
    if (!r->leads()) continue;
    const raft::Status status = r->core().status();
    Micros& last = handed_over_[group];
    if (status.transferee != raft::kNobody ||
        (last != Micros{0} && runtime_.now() - last < kHandOverEvery))
      continue;
    const std::vector<raft::NodeId> ready = successors(status);
    if (ready.empty()) continue;
    // A node of an older version does not say that it drains or lacks room, and hands the group
    // back. So only a draining node's first choice is spread evenly, and all others are drawn.
    const std::uint64_t choice = draining_ && last == Micros{0} ? group : runtime_.random();
    last = runtime_.now();
    if (!draining_)
      runtime_.log(LogLine::Level::kWarning,
                   own_.handicap == Handicap::kNone
                       ? "hands its partitions over, because other nodes' disks sync much faster"
                       : "hands its partitions over, because other nodes' disks have more room");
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
