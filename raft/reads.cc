// Linearizable reads without the log (dissertation 6.4). A round is one exchange of heartbeats,
// minted after the reads that share it arrived; a quorum's answers to it, or to a later one, prove
// that no newer leader had been elected when they arrived. Followers ask for the index only, and
// need no round if they are a quorum with the leader.
#include <algorithm>
#include <utility>

#include "raft/impl.h"

namespace cairn::raft {

namespace {

// Rounds, or questions to the leader, under way at once: one gathers while one travels, and a lost
// one does not hold up the next. A leader's second round leaves only when the first is late, by a
// tick: fewer and larger ones cost less.
constexpr std::size_t kReadsInFlight = 2;
// As many may be under way if the host starts them.
constexpr std::size_t kPacedReadsInFlight = 64;

// Ticks until a round that nobody confirmed is told to those who were spared.
constexpr std::uint64_t kRoundPatience = 2;

}  // namespace

/// With check quorum a lost leadership ends the reads, so they can wait for answers that are stuck
/// behind bulk data. Asking anew would only put them at the end of the same queue.
std::uint64_t Core::Impl::read_patience() const {
  return options_.check_quorum ? bulk_ticks_max()
                               : static_cast<std::uint64_t>(options_.election_ticks_max);
}

ReadOutcome Core::Impl::read_index(std::uint64_t request) {
  if (stopped_ || leader_ == kNobody) return ReadOutcome::kNoLeader;
  if (reads_pending_ >= options_.pending_reads_max) return ReadOutcome::kOverloaded;
  wake();
  ++reads_pending_;
  const std::uint64_t patience = read_patience();
  reads_.push_back(WaitingRead{request, kNobody, now_ + patience});
  return ReadOutcome::kAccepted;
}

bool Core::Impl::gathers_reads() const {
  if (stopped_ || reads_.empty()) return false;
  // Until an entry of its own term is committed a leader does not know what is (Q2, Q6).
  if (role_ == Role::kLeader) return commit_ >= own_first_ && rounds_.size() < kPacedReadsInFlight;
  return leader_ != kNobody && batches_.size() < kPacedReadsInFlight;
}

bool Core::Impl::can_start_reads() const {
  if (!gathers_reads()) return false;
  if (role_ != Role::kLeader) return batches_.size() < kReadsInFlight;
  return rounds_.empty() || (rounds_.back().began != now_ && rounds_.size() < kReadsInFlight);
}

/// All voters are asked: with several rounds under way each owes an answer, so that the quickest
/// cannot be told from the others.
void Core::Impl::start_read_round() {
  if (!gathers_reads()) return;
  if (role_ != Role::kLeader) return ask_leader();
  start_round();
  ask_everybody();
}

void Core::Impl::start_reads() {
  if (!can_start_reads()) return;
  if (role_ == Role::kLeader) {
    start_round();
  } else {
    ask_leader();
  }
}

void Core::Impl::start_round() {
  rounds_.push_back(ReadRound{++round_, commit_, now_, std::move(reads_)});
  reads_.clear();
  ask_quorum();
  settle_rounds();  // a single voter is its own quorum
}

/// As many as decide together with this member: whoever is asked costs messages and wake-ups on
/// both sides.
void Core::Impl::ask_quorum() {
  if (is_joint(config_)) return ask_everybody();
  std::size_t missing = majority_of(config_.voters.size()) - (is_voter(config_, id_) ? 1 : 0);
  for (; missing > 0; --missing) {
    Progress* const peer = quickest_unasked();
    if (peer == nullptr) return;
    send_heartbeat(*peer);
  }
}

/// Who owes an answer, or may be gone, comes last: while one is slow the next round asks another,
/// and its answer serves both.
Progress* Core::Impl::quickest_unasked() {
  const auto reluctance = [](const Progress& peer) {
    return std::pair(peer.state != Progress::State::kReplicate || peer.beat_unanswered ||
                         peer.round_acked < peer.round_asked,
                     peer.answered_after);
  };
  Progress* quickest = nullptr;
  for (Progress& peer : followers_) {
    if (peer.learner || peer.round_asked == round_) continue;
    if (quickest == nullptr || reluctance(peer) < reluctance(*quickest)) quickest = &peer;
  }
  return quickest;
}

void Core::Impl::ask_everybody() {
  for (Progress& peer : followers_) {
    if (!peer.learner && peer.round_asked < round_) send_heartbeat(peer);
  }
}

void Core::Impl::ask_leader() {
  batches_.push_back(ReadBatch{++batch_, now_, std::move(reads_)});
  reads_.clear();
  send(leader_, ReadIndexRequest{batch_});
}

void Core::Impl::settle_rounds() {
  const std::uint64_t confirmed = quorum_value(config_, [&](NodeId id) -> std::uint64_t {
    if (id == id_) return round_;
    const Progress* peer = progress_of(id);
    return peer == nullptr ? 0 : peer->round_acked;
  });
  while (!rounds_.empty() && rounds_.front().id <= confirmed) {
    for (const WaitingRead& read : rounds_.front().reads) answer_read(read, rounds_.front().index);
    rounds_.pop_front();
  }
}

void Core::Impl::answer_read(const WaitingRead& read, Index index) {
  --reads_pending_;
  if (read.from == kNobody) {
    out_.reads.push_back(ReadState{read.request, index});
    return;
  }
  send(read.from, ReadIndexReply{read.request, index});
  announce_commit(read.from, index);
}

void Core::Impl::announce_commit(NodeId to, Index index) {
  Progress* const peer = progress_of(to);
  if (peer == nullptr) return;
  peer->commit_wanted = std::max(peer->commit_wanted, index);
  if (peer->commit_wanted > peer->commit_told) feed_due_ = true;
}

void Core::Impl::fail_read(const WaitingRead& read) {
  --reads_pending_;
  if (read.from == kNobody) {
    out_.failed_reads.push_back(ReadFailure{read.request});
  } else {
    send(read.from, ReadIndexReply{read.request, 0});
  }
}

void Core::Impl::fail_reads() {
  for (const ReadRound& round : rounds_) {
    for (const WaitingRead& read : round.reads) fail_read(read);
  }
  for (const ReadBatch& batch : batches_) {
    for (const WaitingRead& read : batch.reads) fail_read(read);
  }
  for (const WaitingRead& read : reads_) fail_read(read);
  rounds_.clear();
  batches_.clear();
  reads_.clear();
}

void Core::Impl::expire(std::vector<WaitingRead>& reads) {
  auto kept = reads.begin();
  for (; kept != reads.end() && kept->deadline <= now_; ++kept) fail_read(*kept);
  reads.erase(reads.begin(), kept);
}

void Core::Impl::expire_reads() {
  if (!rounds_.empty() && now_ - rounds_.front().began >= kRoundPatience) ask_everybody();
  for (ReadRound& round : rounds_) expire(round.reads);
  while (!rounds_.empty() && rounds_.front().reads.empty()) rounds_.pop_front();
  for (ReadBatch& batch : batches_) expire(batch.reads);
  while (!batches_.empty() && batches_.front().reads.empty()) batches_.pop_front();
  expire(reads_);
  const auto lost_after = static_cast<std::uint64_t>(options_.election_ticks_max);
  if (!batches_.empty() && now_ - batches_.back().began >= lost_after) ask_leader();
}

void Core::Impl::on_read_request(const Message& message, const ReadIndexRequest& request) {
  if (role_ != Role::kLeader || reads_pending_ >= options_.pending_reads_max) {
    send(message.from, ReadIndexReply{request.request, 0});
    return;
  }
  wake();
  Progress& peer = *progress_of(message.from);
  peer.last_active = now_;
  peer.quiet = false;  // who asks is awake
  ++reads_pending_;
  const WaitingRead read{request.request, message.from, now_ + read_patience()};
  // The question left after its reads had arrived, and has this term. So it confirms this leader as
  // its sender's answer to a heartbeat would.
  const auto confirms = [&](NodeId id) { return id == id_ || id == message.from; };
  const bool is_confirmed = quorum_present(config_, confirms);
  const bool knows_commit = commit_ >= own_first_;
  if (is_confirmed && knows_commit) return answer_read(read, commit_);
  reads_.push_back(read);
}

void Core::Impl::on_read_reply(const Message& message, const ReadIndexReply& reply) {
  if (role_ == Role::kLeader || message.from != leader_) return;
  auto batch = std::find_if(batches_.begin(), batches_.end(),
                            [&](const ReadBatch& b) { return b.id == reply.request; });
  if (batch == batches_.end()) return;
  // The reads of earlier batches had arrived before this question left, so its answer is theirs.
  for (auto answered = batches_.begin(); answered <= batch; ++answered) {
    for (const WaitingRead& read : answered->reads)
      reply.index == 0 ? fail_read(read) : answer_read(read, reply.index);
  }
  batches_.erase(batches_.begin(), batch + 1);
}

}  // namespace cairn::raft
