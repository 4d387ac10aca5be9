// Bulk data on a thin link holds up the messages behind it. That must not look like a dead peer or
// a lost append. Nothing here counts as an answer to a read round or as a promise for a lease.
#include "raft/impl.h"

namespace cairn::raft {

/// After so long a peer counts as silent, whatever arrives from it.
std::uint64_t Core::Impl::bulk_ticks_max() const {
  return 25 * static_cast<std::uint64_t>(options_.election_ticks_max);
}

void Core::Impl::bytes_arriving(NodeId id) {
  if (stopped_) return;
  if (role_ != Role::kLeader) {
    if (id == leader_) excuse_leader();
  } else if (Progress* const peer = progress_of(id)) {
    peer->excused += now_ - peer->last_active;
    if (peer->excused < bulk_ticks_max()) peer->last_active = now_;
  }
}

/// The leader gets no answers while its heartbeats are stuck, so it is told that this one is there.
void Core::Impl::excuse_leader() {
  excused_ += static_cast<std::uint64_t>(quiet_ ? options_.heartbeat_ticks : election_elapsed_);
  if (excused_ >= bulk_ticks_max()) {
    if (!quiet_) return;
    wake();  // No timer runs in a quiet member, so it would never give its leader up.
    excused_ = 0;
  }
  election_elapsed_ = 0;
  send(leader_, HeartbeatReply{0, quiet_});
}

/// Appends to a follower that is heard may only be slow, and sending them again would slow them
/// further. An empty one goes behind them: the follower rejects it if one of them was lost.
bool Core::Impl::ask_about_pipeline(Progress& peer) {
  const bool heard =
      now_ - peer.last_active < static_cast<std::uint64_t>(options_.election_ticks_min);
  if (!heard || peer.inflights.empty() || peer.next <= log_.start()) return false;
  const std::optional<Term> term = log_.term_at(peer.next - 1);
  if (!term) return false;
  send(peer.id, AppendRequest{peer.next - 1, *term, commit_, {}});
  peer.waited = 0;
  peer.reading_from = 0;  // That answer may be the lost one.
  return true;
}

std::uint64_t Core::Impl::abandon_ticks() const {
  return 5 * static_cast<std::uint64_t>(options_.election_ticks_max);
}

/// Treats the leader as unreachable. With leader leases, this member still votes for nobody until
/// the leader's lease has ended.
void Core::Impl::abandon_leader() {
  if (stopped_ || role_ == Role::kLeader || leader_ == kNobody) return;
  if (abandoned_ == leader_ && now_ - abandoned_at_ < 2 * abandon_ticks()) return;
  abandoned_ = leader_;
  abandoned_at_ = now_;
  unreachable(leader_);
}

/// A leader that hands over has given its lease up, and is still obeyed.
bool Core::Impl::ignores(const Message& message) const {
  return message.from == abandoned_ && now_ - abandoned_at_ < abandon_ticks() &&
         !std::holds_alternative<TimeoutNow>(message.body);
}

}  // namespace cairn::raft
