// What members say: votes and acks, against what is on their disks when they say it and when they
// start.
#include <algorithm>

#include "kv/cluster/placement/member.h"
#include "kv/sim/oracles/durable_log.h"
#include "kv/sim/oracles/ledger.h"

namespace cairn::kv::sim {

namespace {

/// Every promise is compared with the disk as it leaves. That the log's own recovery would find the
/// same there costs as much to ask as a hundred events: votes and starts are worth it, and some
/// acks, now and then.
constexpr std::uint64_t kAcksPerAudit = 48;
constexpr Time kAuditsApart{500'000};

/// Does it lead, vote or acknowledge?
bool binds(const raft::Message& message) {
  if (const auto* vote = std::get_if<raft::VoteReply>(&message.body)) {
    return vote->granted && !vote->pre_vote;
  }
  if (const auto* reply = std::get_if<raft::AppendReply>(&message.body)) return !reply->rejected;
  return std::holds_alternative<raft::AppendRequest>(message.body) ||
         std::holds_alternative<raft::Heartbeat>(message.body);
}

}  // namespace

/// Frames name nodes; what they promise is the promise of the members that they are in this life.
raft::NodeId Ledger::member_of(NodeId node, LifeId life) {
  const auto [at, first] = members_.emplace(life, node);
  if (first && world_.running(node)) {
    const auto groups = world_.node(node).groups();
    if (!groups.empty()) at->second = groups.front().member;
  }
  return at->second;
}

void Ledger::on_sent(const FrameSent& event) {
  const auto ended = ended_.find(event.life);
  const bool has_ended = ended != ended_.end() && event.at > ended->second;
  for (const net::GroupMessage& m : event.messages) {
    if (has_ended && binds(m.message)) {
      fail("FENCED: " + of_node(event.from) + " leads, votes or acknowledges in group " +
           std::to_string(m.group) + " after it said that it serves no more");
    }
    const raft::Message& message = m.message;
    const raft::NodeId member = member_of(event.from, event.life);
    if (const auto* reply = std::get_if<raft::VoteReply>(&message.body)) {
      if (reply->granted && !reply->pre_vote)
        vote(event.from, member, event.to, m.group, message.term);
    } else if (const auto* request = std::get_if<raft::VoteRequest>(&message.body)) {
      if (!request->pre_vote) vote(event.from, member, event.from, m.group, message.term);
    } else if (std::holds_alternative<raft::TimeoutNow>(message.body)) {
      handed_.emplace(m.group, message.term + 1, event.to);
    } else if (const auto* append = std::get_if<raft::AppendRequest>(&message.body)) {
      entries(m.group, message.term, *append);
    } else if (const auto* acked = std::get_if<raft::AppendReply>(&message.body)) {
      if (!acked->rejected) ack(event.from, member, m.group, message.term, acked->index);
    }
  }
}

void Ledger::vote(NodeId node, raft::NodeId voter, NodeId candidate, raft::GroupId group,
                  raft::Term term) {
  ++counts_.votes;
  const auto [at, first] = votes_.emplace(std::tuple(group, term, voter), candidate);
  if (!first) {
    if (at->second != candidate) {
      fail("ONE-VOTE: " + of_member(voter) + ", group " + std::to_string(group) + ", term " +
           std::to_string(term) + ": for " + std::to_string(at->second) + " and for " +
           std::to_string(candidate));
    }
    return;
  }
  Promise& promise = promises_[voter][group];
  if (term >= promise.vote_term) {
    promise.vote_term = term;
    promise.vote = candidate;
  }
  compare(node, voter, group);
  audit(node, voter);
}

void Ledger::ack(NodeId node, raft::NodeId member, raft::GroupId group, raft::Term term,
                 raft::Index index) {
  Promise& promise = promises_[member][group];
  if (term > promise.ack_term) {
    promise.ack_term = term;
    promise.ack_index = index;
  } else if (term == promise.ack_term) {
    promise.ack_index = std::max(promise.ack_index, index);
  }
  raft::Index& known = acked_[{group, term}][member];
  known = std::max(known, index);
  compare(node, member, group);
  same_entry(node, member, group, term, index);
  if (++counts_.acks % kAcksPerAudit == 0) audit(node, member);
}

const DurableTail::Group* Ledger::durable(NodeId node, raft::GroupId group) {
  if (!world_.running(node) || !is_sound_(node)) return nullptr;
  const LifeId life = world_.life_of(node);
  auto at = tails_.find(node);
  if (at == tails_.end() || at->second.first != life) {
    const std::string directory = world_.options_of(node).data_dir + "/wal";
    at = tails_.insert_or_assign(node, std::pair(life, DurableTail(directory))).first;
  }
  DurableTail& tail = at->second.second;
  tail.follow(world_.disk(node));
  static const DurableTail::Group kNothing;
  const auto found = tail.groups().find(group);
  return found == tail.groups().end() ? &kNothing : &found->second;
}

void Ledger::compare(NodeId node, raft::NodeId member, raft::GroupId group) {
  const DurableTail::Group* const held = durable(node, group);
  if (held == nullptr) return;
  ++counts_.compared;
  judge(member, group, promises_[member][group], held->state, held->last);
}

void Ledger::judge(raft::NodeId member, raft::GroupId group, const Promise& promise,
                   const wal::LogHardState& state, raft::Index last) {
  const raft::Configuration* config = configuration(group);
  const bool may_go = config && !names(*config, member);  // and its log with it: not term and vote
  const auto broken = [&](const char* oracle, const std::string& said, const std::string& durable) {
    fail(oracle + (": " + of_member(member)) + ", group " + std::to_string(group) + said +
         ", durable is " + durable);
  };
  const raft::Term spoke = std::max(promise.vote_term, promise.ack_term);
  if (state.term < spoke) {
    broken("DURABLE-TERM", " spoke in term " + std::to_string(spoke), std::to_string(state.term));
  } else if (state.term == promise.vote_term && node_of(state.vote) != promise.vote) {
    broken("DURABLE-VOTE",
           ", term " + std::to_string(state.term) + " voted for " + std::to_string(promise.vote),
           std::to_string(node_of(state.vote)));
  }
  if (!may_go && state.term == promise.ack_term && last < promise.ack_index) {
    broken("DURABLE-ACK",
           ", term " + std::to_string(state.term) + " acknowledged " +
               std::to_string(promise.ack_index),
           std::to_string(last));
  }
}

/// An ack says that the log is the leader's up to there: an older one, as long, is not.
void Ledger::same_entry(NodeId node, raft::NodeId member, raft::GroupId group, raft::Term term,
                        raft::Index index) {
  const DurableTail::Group* const held = durable(node, group);
  if (held == nullptr || held->state.term != term || held->last < index) return;
  const raft::Term own = held->term_at(index);
  const raft::Term leaders = led_[{group, term}].at(index).value_or(0);
  if (own == leaders || own == 0 || leaders == 0) return;
  fail("DURABLE-ACK: " + of_member(member) + " acknowledged " + where(group, index) + " of term " +
       std::to_string(leaders) + ", durable there is an entry of term " + std::to_string(own));
}

void Ledger::audit(NodeId node, raft::NodeId member) {
  if (world_.now() < next_audit_ || !is_sound_(node) || !world_.running(node)) return;
  const auto promises = promises_.find(member);
  if (promises == promises_.end()) return;
  next_audit_ = world_.now() + kAuditsApart;
  ++counts_.audits;
  const DurableLog log = read_durable_log(world_, node);
  if (!log.error.empty()) {
    fail("DURABLE: the log of " + of_node(node) +
         " could not be read after a power cut now: " + log.error);
    return;
  }
  for (const auto& [group, promise] : promises->second) {
    const auto at = log.groups.find(group);
    const wal::RecoveredGroup found = at == log.groups.end() ? wal::RecoveredGroup{} : at->second;
    judge(member, group, promise, found.hard_state, found.last_index);
    const DurableTail::Group* const followed = durable(node, group);
    if (followed->state != found.hard_state || followed->last != found.last_index) {
      fail("HARNESS: the log of " + of_node(node) + ", " + where(group, found.last_index) +
           ", was followed up to " + std::to_string(followed->last));
    }
  }
}

/// A damaged log is repaired or refused, never shorter than what it acknowledged (hazard W2).
void Ledger::recall(NodeId node) {
  for (const Node::GroupStatus& now : world_.node(node).groups())
    begins(now.member, now.group, now.term, now.last);
}

/// So does a replica that went and is begun anew while its node runs.
void Ledger::begins(raft::NodeId member, raft::GroupId group, raft::Term term, raft::Index last) {
  const auto promises = promises_.find(member);
  if (promises == promises_.end()) return;
  const auto at = promises->second.find(group);
  if (at == promises->second.end()) return;
  const Promise& promise = at->second;
  ++counts_.recalls;
  const std::string who = of_member(member) + ", group " + std::to_string(group);
  const raft::Term spoke = std::max(promise.vote_term, promise.ack_term);
  const raft::Configuration* config = configuration(group);
  const bool may_go = config && !names(*config, member);
  if (term < spoke) {
    fail("REMEMBERED: " + who + " spoke in term " + std::to_string(spoke) + ", and starts in " +
         std::to_string(term));
  } else if (!may_go && term == promise.ack_term && last < promise.ack_index) {
    fail("REMEMBERED: " + who + " acknowledged " + std::to_string(promise.ack_index) +
         ", and starts with a log up to " + std::to_string(last));
  }
}

/// Who is no member drops its log; if it comes again it begins anew, but in the term that it was
/// in, and with the vote that it gave.
void Ledger::forget_acks(raft::GroupId group, const raft::Configuration& config) {
  for (auto& [member, promises] : promises_) {
    const auto at = promises.find(group);
    if (at != promises.end() && !names(config, member)) at->second.ack_index = 0;
  }
}

}  // namespace cairn::kv::sim
