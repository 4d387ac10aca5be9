// The reference solution of assignment 3: Raft's election, without a log.

#include <cstdint>
#include <set>
#include <string>
#include <variant>

#include "tools/lab/assignments/assignment.h"

namespace cairn::lab {

namespace {

using Term = std::int64_t;

struct VoteRequest {
  Term term = 0;
};
struct VoteReply {
  Term term = 0;
  bool granted = false;
};
struct Heartbeat {
  Term term = 0;
};
using Message = std::variant<VoteRequest, VoteReply, Heartbeat>;

Term term_of(const Message& message) {
  return std::visit([](const auto& m) { return m.term; }, message);
}

/// How a message appears in --trace and --report.
Words describe(const Message& message) {
  const std::string term = "term " + std::to_string(term_of(message));
  const auto* reply = std::get_if<VoteReply>(&message);
  if (reply != nullptr) return {reply->granted ? "yes" : "no", term};
  return {std::holds_alternative<Heartbeat>(message) ? "heartbeat" : "vote?", term};
}

/// All that survives a crash.
struct Durable {
  Term term = 0;
  NodeId voted_for = kNobody;  // in that term
};

class Voter final : public ElectionMachine<Message, Durable> {
 public:
  using ElectionMachine::ElectionMachine;

  void start() override { restart_timer(); }

  void tick() override {
    if (role_ != Role::kLeader) {
      if (now() >= deadline_) stand_for_election();
    } else if (now() >= next_heartbeat_) {
      send_heartbeats();
    }
  }

  void step(NodeId from, const Message& message) override {
    if (term_of(message) > disk_.term) enter_term(term_of(message));
    std::visit([this, from](const auto& m) { on(from, m); }, message);
  }

 private:
  enum class Role { kFollower, kCandidate, kLeader };

  /// A random timeout makes it unlikely that two candidates split the votes again and again.
  void restart_timer() {
    const auto timeout = static_cast<std::uint64_t>(pace().patience.count());
    deadline_ = now() + Time{static_cast<Time::rep>(random().between(timeout, 2 * timeout))};
  }

  void enter_term(Term term) {
    if (role_ == Role::kLeader) restart_timer();
    role_ = Role::kFollower;
    disk_ = {term, kNobody};
    save();
    announce(term, kNobody);
  }

  void stand_for_election() {
    enter_term(disk_.term + 1);
    role_ = Role::kCandidate;
    vote_for(id());
    votes_.clear();
    broadcast(VoteRequest{disk_.term});
    count_vote(id());
  }

  void vote_for(NodeId candidate) {
    disk_.voted_for = candidate;
    save();
    restart_timer();
  }

  void count_vote(NodeId voter) {
    votes_.insert(voter);
    if (static_cast<int>(votes_.size()) < majority()) return;
    role_ = Role::kLeader;
    announce(disk_.term, id());
    send_heartbeats();
  }

  void send_heartbeats() {
    next_heartbeat_ = now() + pace().beat;
    broadcast(Heartbeat{disk_.term});
  }

  void on(NodeId from, const VoteRequest& request) {
    const bool free_to_vote = disk_.voted_for == kNobody || disk_.voted_for == from;
    const bool granted = request.term == disk_.term && free_to_vote;
    if (granted) vote_for(from);
    send(from, VoteReply{disk_.term, granted});
  }

  void on(NodeId from, const VoteReply& reply) {
    if (role_ == Role::kCandidate && reply.granted && reply.term == disk_.term) count_vote(from);
  }

  void on(NodeId from, const Heartbeat& heartbeat) {
    // The reply tells a leader of an older term that it has been replaced.
    if (heartbeat.term < disk_.term) return send(from, VoteReply{disk_.term, false});
    role_ = Role::kFollower;
    restart_timer();
    announce(disk_.term, from);
  }

  Role role_ = Role::kFollower;
  std::set<NodeId> votes_;  // as a candidate
  Time deadline_{0};
  Time next_heartbeat_{0};
};

}  // namespace

Solution solution() {
  return {Assignment::kElection, start<Voter>};
}

}  // namespace cairn::lab
