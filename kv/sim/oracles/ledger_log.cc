// What members send, commit and apply: logs that match, entries that agree, states that are equal.
#include "kv/sim/oracles/ledger.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>

#include "kv/cluster/placement/member.h"

namespace cairn::kv::sim {

namespace {

std::uint64_t hash_of(const raft::Entry& entry) {
  const auto kind = static_cast<std::uint64_t>(entry.kind);
  const std::string_view bytes = entry.data ? std::string_view(*entry.data) : std::string_view();
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), kind);
}

bool same_answer(const Answer& a, const Answer& b) {
  return encode_answer(a) == encode_answer(b);
}

}  // namespace

raft::GroupId Ledger::follow(const std::string& key) {
  const auto lineage = static_cast<raft::GroupId>(kFirstLineage + lineages_.size());
  lineages_[lineage] = key;
  return lineage;
}

const CommittedEntry& Ledger::entry(raft::GroupId group, raft::Index index) const {
  if (is_lineage(group)) std::tie(group, index) = in_order_.at(index - 1);
  return committed_.at(group).at(index - 1);
}

raft::Index Ledger::order_within(raft::GroupId group, raft::Index index) const {
  const std::vector<CommittedEntry>& log = committed_.at(group);
  return index < log.size() ? log[index].order - 1 : in_order_.size();
}

raft::Index Ledger::commit(raft::GroupId group) const {
  if (is_lineage(group)) return in_order_.size();
  const auto at = commit_.find(group);
  return at == commit_.end() ? 0 : at->second;
}

NodeId Ledger::only_member(raft::GroupId group) const {
  const raft::Configuration* const config = configuration(group);
  const bool alone = config && config->voters.size() == 1 && config->voters_outgoing.empty() &&
                     config->learners.empty();
  return alone ? node_of(config->voters.front()) : 0;
}

void Ledger::note_applied(const GroupEvent& event) {
  raft::Index& applied = applied_[event.group];
  applied = std::max(applied, event.now.applied);
  const bool resigns =
      event.before.role == raft::Role::kLeader && event.now.role != raft::Role::kLeader;
  if (resigns && only_member(event.group) == event.node)
    resignations_[event.group] = {event.at, applied};
}

raft::Index Ledger::owed(raft::GroupId group) const {
  if (is_lineage(group)) {
    raft::Index least = in_order_.size();
    for (const auto& [each, log] : committed_)
      least = std::min(least, order_within(each, owed(each)));
    return least;
  }
  const NodeId node = only_member(group);
  if (node == 0 || !world_.running(node)) return commit(group);
  const bool ended = ended_.contains(world_.life_of(node));
  const auto before = applied_.find(group);  // a new life may not have applied as much yet
  for (const Node::GroupStatus& status : world_.node(node).groups()) {
    if (status.group == group && (ended || !status.serves))
      return std::max(status.applied, before == applied_.end() ? 0 : before->second);
  }
  return commit(group);
}

raft::Index Ledger::still_owed(raft::GroupId group, Time begin, raft::Index at_begin) const {
  if (is_lineage(group))
    for (const auto& [each, resigned] : resignations_)
      if (resigned.at >= begin) at_begin = std::min(at_begin, order_within(each, resigned.applied));
  const auto last = resignations_.find(group);
  if (last == resignations_.end() || last->second.at < begin) return at_begin;
  return std::min(at_begin, last->second.applied);
}

void Ledger::entries(raft::GroupId group, raft::Term term, const raft::AppendRequest& append) {
  raft::Term previous = append.prev_term;
  raft::TermMap& led = led_[{group, term}];
  if (append.prev_index != 0) led.learn(append.prev_index, previous);
  for (const raft::Entry& entry : append.entries) {
    ++counts_.entries_sent;
    const SentEntry sent{hash_of(entry), previous};
    const auto [at, first] = sent_.emplace(EntryKey(group, entry.index, entry.term), sent);
    if (!first && (at->second.hash != sent.hash || at->second.previous_term != previous)) {
      fail("LOG-MATCHING: " + where(group, entry.index) + ", term " + std::to_string(entry.term) +
           ": two entries, or one after two different ones");
    }
    led.learn(entry.index, entry.term);
    previous = entry.term;
  }
}

void Ledger::on_committed(const EntriesCommitted& event) {
  std::vector<CommittedEntry>& log = committed_[event.group];
  raft::Index& commit = commit_[event.group];
  for (const raft::Entry& entry : event.entries) {
    ++counts_.committed;
    const auto at = [&] { return where(event.group, entry.index) + " at " + of_node(event.node); };
    const auto next = next_.find({event.life, event.group});
    if (next != next_.end()) {
      if (entry.index != next->second) {
        fail("APPLY-ORDER: " + at() + ", expected " + std::to_string(next->second));
      }
      next->second = entry.index + 1;
    }
    commit = std::max(commit, entry.index);
    if (entry.index == log.size() + 1) {
      in_order_.emplace_back(event.group, entry.index);
      log.push_back({.entry = entry, .at = event.at, .order = in_order_.size()});
      if (entry.kind == raft::EntryKind::kConfig) configuration(event.group, entry);
    } else if (entry.index > log.size()) {
      fail("COMMITTED-LOG: " + at() + " follows " + std::to_string(log.size()));
      return;
    } else if (const raft::Entry& known = log[entry.index - 1].entry;
               known.term != entry.term || hash_of(known) != hash_of(entry)) {
      fail("COMMITTED-LOG: " + at() + ": another entry was committed there in term " +
           std::to_string(known.term) + ", this one is of term " + std::to_string(entry.term));
    }
  }
}

void Ledger::on_applied(const EntriesApplied& event) {
  for (const ApplyResult& result : event.results) {
    std::vector<CommittedEntry>& log = committed_[result.group];
    if (result.index == 0 || result.index > log.size()) continue;
    state(event.node, result, log[result.index - 1]);
    if (!result.answer) continue;
    ++counts_.answers;
    auto& changes = log[result.index - 1].changes;
    if (!changes) {
      changes = result.changes;
    } else if (*changes != result.changes) {
      fail("APPLY: " + where(result.group, result.index) + " changed other items at " +
           of_node(event.node));
    }
    std::optional<Answer>& known = log[result.index - 1].answer;
    if (!known) {
      known = result.answer;
    } else if (!same_answer(*known, *result.answer)) {
      fail("APPLY: " + where(result.group, result.index) + " was answered differently at " +
           of_node(event.node));
    }
  }
}

/// The rolling hash that a node keeps of a group's state, as this entry left it. (The engine may be
/// further by now; it remembers the last few.)
void Ledger::state(NodeId node, const ApplyResult& result, CommittedEntry& entry) {
  if (!world_.running(node) || !is_sound_(node)) return;
  const auto hash = world_.node(node).engine()->state_mark_at(result.group, result.index);
  if (!hash) return;
  if (!entry.state) {
    entry.state = hash;
    return;
  }
  ++counts_.states;
  if (*entry.state == *hash) return;
  fail("STATE: " + where(result.group, result.index) + " left " + of_node(node) +
       " with another state than the first that applied it");
}

void Ledger::on_installed(const SnapshotInstalled& event) {
  ++counts_.snapshots;
  next_[{event.life, event.group}] = event.index + 1;
  const std::vector<CommittedEntry>& log = committed_[event.group];
  if (event.index > log.size() || log[event.index - 1].entry.term != event.term) {
    fail("COMMITTED-LOG: " + of_node(event.node) + " installed a snapshot of " +
         where(event.group, event.index) + ", term " + std::to_string(event.term) +
         ", which was never committed");
  }
}

/// The rolling hash is what counting gives, and nobody is odd: states are equal, as digests say.
void Ledger::kept_hash(NodeId node, const Node::GroupStatus& status) {
  constexpr std::size_t kBytesMax = 4u << 20;
  const auto view = world_.node(node).engine()->state_view(status.group);
  StateView::Count counted;
  if (!view || !(*view)->count(counted, kBytesMax) || !counted.after.empty()) return;
  if (counted.buckets != (*view)->buckets())
    fail("STATE-HASH: " + where(status.group, (*view)->applied()) + ": " + of_node(node) +
         " keeps a hash that its records do not have");
  if (status.diverged)
    fail("STATE-HASH: " + where(status.group, status.applied) + ": " + of_node(node) +
         " is quarantined");
}

void Ledger::compare_digests() {
  for (const NodeId node : world_.running()) {
    if (!is_sound_(node) || !world_.node(node).engine()) continue;
    for (const Node::GroupStatus& status : world_.node(node).groups()) {
      raft::Index& compared = compared_[{world_.life_of(node), status.group}];
      if (compared == status.applied) continue;
      // The engine may be further than the home executor knows: only what stands still counts.
      if (status.applied == 0 || status.applied != status.commit) continue;
      const auto state = world_.state_of(node, status.group);
      // The node has applied more than 0, so a view that says 0 could not read its index, and the
      // digest belongs to another one. A later round compares this state.
      if (!state || state->applied == 0) continue;
      compared = state->applied;
      kept_hash(node, status);
      const auto [at, first] =
          digests_.emplace(std::pair(status.group, state->applied), std::pair(state->digest, node));
      if (first) continue;
      ++counts_.digests;
      if (at->second.first != state->digest) {
        fail("DIGEST: " + where(status.group, state->applied) + ": " + of_node(node) +
             " and node " + std::to_string(at->second.second) + " differ");
      }
    }
  }
}

}  // namespace cairn::kv::sim
