// An election takes two syncs in a row: the candidate's, and then its voters'. If those outlast the
// election timeout, each election would be overtaken by the next. So a member whose disk is slow
// leaves the election in which it has voted alone for longer, and a candidate counts late votes.
#include <algorithm>
#include <utility>

#include "raft/impl.h"

namespace cairn::raft {
namespace {

/// Each of the two syncs may have to wait for one that has begun before.
constexpr std::uint64_t kWritesPerElection = 4;
/// The election's own writes would queue behind a probe, so the disk must have been idle for this
/// many maximum election timeouts.
constexpr std::uint64_t kTimeoutsBeforeProbe = 5;

}  // namespace

void Core::Impl::begin_timing(const Persist& persist) {
  if (timed_write_ || (!persist.hard_state && persist.entries.empty())) return;
  timed_write_ = TimedWrite{persist.token, now_};
}

/// Timed writes never overlap, and it takes two in a row: a disk that has hung once is not slow.
void Core::Impl::end_timing() {
  if (!timed_write_ || timed_write_->token > token_confirmed_) return;
  const std::uint64_t took = std::min(now_ - timed_write_->began, bulk_ticks_max());
  timed_write_.reset();
  const std::uint64_t usual = std::min(took, std::exchange(last_write_ticks_, took));
  const bool is_slow = 2 * usual >= static_cast<std::uint64_t>(options_.election_ticks_min);
  slow_write_ticks_ = is_slow ? usual : 0;
}

/// Meanwhile this member neither campaigns nor answers pre-votes. Quick members that are a majority
/// do not need it, and others cannot begin a new term without it.
bool Core::Impl::awaits_slow_election() const {
  return voted_at_ && now_ - *voted_at_ < kWritesPerElection * slow_write_ticks_;
}

/// A member that waits has nothing to write, and so would not notice that its disk has recovered.
/// It writes its vote again, and the first quick write ends the wait.
bool Core::Impl::probes_disk() const {
  return !timed_write_ && awaits_slow_election() &&
         now_ - disk_since_ >=
             kTimeoutsBeforeProbe * static_cast<std::uint64_t>(options_.election_ticks_max);
}

/// The candidate's timer has run out, but its term has neither ended nor found a leader.
void Core::Impl::count_late_vote(NodeId voter) {
  if (!late_votes_ || !promotable()) return;
  std::map<NodeId, bool>& votes = *late_votes_;
  votes[voter] = true;
  if (vote_durable()) votes[id_] = true;
  if (tally(votes) != VoteResult::kWon) return;
  wanted_ = Wanted::kNone;
  become_leader();
}

/// How long a leader's write may take before it looks for a successor. If its voters were as slow
/// as it is, one of them is often ahead by chance, and would lead no better.
std::uint64_t Core::Impl::write_ticks_max() const {
  return static_cast<std::uint64_t>(options_.election_ticks_max) +
         2 * std::min(slow_write_ticks_, voters_ticks_);
}

}  // namespace cairn::raft
