#include "kv/node/hosting/replication/log_mismatch.h"

#include <optional>
#include <variant>

namespace cairn::kv {
namespace {

/// Says whether the leader's entry at `index`, which is of `term`, cannot be the committed entry.
bool contradicts_commit(const Replica& replica, const wal::Wal& log, raft::Index index,
                        raft::Term term) {
  const raft::Core& core = replica.core();
  if (index == 0 || index > core.commit()) return false;
  if (const std::optional<raft::Term> own = core.term_at(index)) return *own != term;
  // The entry has been trimmed. Terms never fall along a log, so compare with a later entry's term.
  std::optional<raft::Term> newest = core.term_at(core.commit());
  if (!newest) newest = log.term_at(replica.group(), core.commit());
  return newest && term > *newest;
}

bool contradicts_commit(const Replica& replica, const wal::Wal& log,
                        const raft::AppendRequest& append) {
  if (contradicts_commit(replica, log, append.prev_index, append.prev_term)) return true;
  for (const raft::Entry& entry : append.entries) {
    if (entry.index > replica.core().commit()) break;
    if (contradicts_commit(replica, log, entry.index, entry.term)) return true;
  }
  return false;
}

}  // namespace

LogMismatch find_log_mismatch(const Replica& replica, const wal::Wal& log,
                              const raft::Message& message) {
  const raft::Core& core = replica.core();
  // Skip stale messages, and a replica without a configuration, which awaits a snapshot.
  if (message.term < core.term() || core.config().voters.empty()) return LogMismatch::kNone;
  bool differs = false;
  if (const auto* beat = std::get_if<raft::Heartbeat>(&message.body)) {
    // A heartbeat's commit index is at most what this replica acknowledged in the leader's term.
    if (beat->commit > replica.last() || (beat->commit > 0 && message.term > core.term()))
      return LogMismatch::kLostEntries;
  } else if (const auto* append = std::get_if<raft::AppendRequest>(&message.body)) {
    differs = contradicts_commit(replica, log, *append);
  } else if (const auto* read = std::get_if<raft::ReadIndexReply>(&message.body)) {
    // A read index always points to an entry of the leader's own term.
    differs = contradicts_commit(replica, log, read->index, message.term);
  }
  return differs ? LogMismatch::kDifferentEntries : LogMismatch::kNone;
}

}  // namespace cairn::kv
