// Finds out from the messages and the commits of a run whether a node has been shown a history of a
// group that differs from its own. That happens only after disks were rolled back.
#pragma once

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <variant>

#include "kv/sim/world/observer.h"

namespace cairn::kv::sim {

class LogConflicts {
 public:
  void note_committed(NodeId node, raft::GroupId group, raft::Index index, raft::Term term) {
    logs_[{node, group}].committed[index] = term;
  }

  void note_sent(NodeId to, const net::GroupMessage& sent) {
    Log& log = logs_[{to, sent.group}];
    if (const auto* append = std::get_if<raft::AppendRequest>(&sent.message.body)) {
      if (append->prev_index != 0) log.offered.emplace(append->prev_index, append->prev_term);
      for (const raft::Entry& entry : append->entries) log.offered.emplace(entry.index, entry.term);
    } else if (const auto* read = std::get_if<raft::ReadIndexReply>(&sent.message.body)) {
      log.offered.emplace(read->index, sent.message.term);
    } else if (const auto* ack = std::get_if<raft::AppendReply>(&sent.message.body)) {
      if (!ack->rejected) log.acknowledged = std::max(log.acknowledged, ack->index);
    }
  }

  /// Says whether the replica leads without entries that a follower has acknowledged, or was sent
  /// an entry for a committed index that is not known to match its own entry there.
  [[nodiscard]] bool has_conflict(NodeId node, const Node::GroupStatus& replica) {
    const Log& log = logs_[{node, replica.group}];
    const auto differs = [&](const std::pair<raft::Index, raft::Term>& entry) {
      const auto own = log.committed.find(entry.first);
      return entry.first <= replica.commit &&
             (own == log.committed.end() || own->second != entry.second);
    };
    return (replica.leads && log.acknowledged > replica.last) ||
           std::ranges::any_of(log.offered, differs);
  }

 private:
  struct Log {
    std::map<raft::Index, raft::Term> committed;
    std::set<std::pair<raft::Index, raft::Term>> offered;
    raft::Index acknowledged = 0;
  };

  std::map<std::pair<NodeId, raft::GroupId>, Log> logs_;
};

}  // namespace cairn::kv::sim
