// The promises of the election assignment, judged by what nodes announce (ElectionMachine).

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "tools/lab/assignments/parts.h"

namespace cairn::lab {

namespace {

/// A fault that lasts this many of the nodes' timeouts leaves enough time for an election.
constexpr int kTimeoutsToElect = 20;

/// What `node` announced last before `at`, unless it has restarted since. Null: nothing.
const Fact* announcement_of(const Record& record, NodeId node, Time at) {
  Time started{0};
  for (const LifeRecord& life : record.lives) {
    if (life.node == node && life.at < at) started = life.at;
  }
  const Fact* last = nullptr;
  for (const FactRecord& fact : record.facts) {
    if (fact.node != node || fact.at < started || fact.at >= at) continue;
    if (std::string_view(fact.fact.what) == "announces") last = &fact.fact;
  }
  return last;
}

std::string belief_in_words(NodeId node, const Fact& announcement) {
  return "node " + std::to_string(node) + " names node " + announcement.value + " in term " +
         std::to_string(announcement.subject);
}

/// Finds fault unless all of `group` name the same leader and term at `at`, and it is one of them.
std::optional<Finding> disagreement(const Record& record, const std::vector<NodeId>& group, Time at,
                                    const std::string& when) {
  const Fact* first = announcement_of(record, group.front(), at);
  for (const NodeId node : group) {
    const auto finding = [&](const std::string& text) {
      std::string whole = when;
      whole.append(", ").append(text);
      return Finding::at({at, node, {}}, whole);
    };
    const Fact* own = announcement_of(record, node, at);
    if (own == nullptr || own->value == std::to_string(kNobody)) {
      return finding("node " + std::to_string(node) + " knows no leader");
    }
    if (std::count(group.begin(), group.end(), std::stoi(own->value)) == 0) {
      return finding(belief_in_words(node, *own) + ", which it cannot reach");
    }
    if (own->value != first->value || own->subject != first->subject) {
      return finding(belief_in_words(group.front(), *first) + ", but " +
                     belief_in_words(node, *own));
    }
  }
  return std::nullopt;
}

/// Whether the fault takes a minority of the nodes away from the rest.
bool separates_minority(const Fault& fault, const Setting& setting) {
  const bool separates = fault.kind == FaultKind::kKill || fault.kind == FaultKind::kCut ||
                         fault.kind == FaultKind::kSplit;
  return separates && 2 * static_cast<int>(fault.nodes().size()) < setting.nodes;
}

Time end_of(const Fault& fault, const Setting& setting) {
  if (fault.length.count() == 0) return setting.calls_until;
  return std::min(fault.at + fault.length, setting.calls_until);
}

std::optional<Finding> judge_elected(const Record& record) {
  std::vector<NodeId> all;
  for (NodeId node = 1; node <= record.setting.nodes; ++node) all.push_back(node);
  for (const Fault& fault : record.setting.faults) {
    const Time end = end_of(fault, record.setting);
    if (!separates_minority(fault, record.setting)) continue;
    if (end - fault.at < record.pace.patience * kTimeoutsToElect) continue;
    std::vector<NodeId> majority = all;
    for (const NodeId node : fault.nodes()) std::erase(majority, node);
    auto finding = disagreement(record, majority, end, "at the end of '" + describe(fault) + "'");
    if (finding) return finding;
  }
  return disagreement(record, all, record.end, "at the end of the run");
}

std::optional<Finding> judge_needs_majority(const Record& record) {
  for (const Fault& fault : record.setting.faults) {
    if (!separates_minority(fault, record.setting)) continue;
    const std::vector<NodeId> minority = fault.nodes();
    // Votes and their duplicates that were on the way may still elect a leader at first.
    const Time from = fault.at + record.pace.patience * 2;
    for (const FactRecord& fact : record.facts) {
      if (std::string_view(fact.fact.what) != "leads term") continue;
      if (fact.at < from || fact.at >= end_of(fault, record.setting)) continue;
      if (std::count(minority.begin(), minority.end(), fact.node) == 0) continue;
      return Finding::at(fact, "node " + std::to_string(fact.node) + " became leader of term " +
                                   std::to_string(fact.fact.subject) +
                                   " while it could not reach a majority");
    }
  }
  return std::nullopt;
}

std::optional<Finding> judge_stable_leader(const Record& record) {
  for (const FactRecord& fact : record.facts) {
    if (std::string_view(fact.fact.what) != "leads term") continue;
    if (fact.at < record.pace.patience * kTimeoutsToElect) continue;
    return Finding::at(fact, "nothing has failed, yet node " + std::to_string(fact.node) +
                                 " is newly elected in term " + std::to_string(fact.fact.subject));
  }
  return std::nullopt;
}

}  // namespace

const Oracle kElected{"ELECTED", "a majority that can communicate comes to agree on a leader",
                      judge_elected};
const Oracle kNeedsMajority{"MAJORITY", "no node becomes leader while it is in a minority",
                            judge_needs_majority};
const Oracle kStableLeader{"STABLE", "while nothing fails, the leader stays the same",
                           judge_stable_leader};

}  // namespace cairn::lab
