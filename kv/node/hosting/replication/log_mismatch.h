// Detects from a leader's message that a disk was rolled back, before the Raft core handles the
// message.
#pragma once

#include "kv/node/replica/member/replica.h"
#include "raft/message.h"
#include "wal/wal.h"

namespace cairn::kv {

enum class LogMismatch {
  kNone,
  kLostEntries,       // The replica lacks what it has acknowledged.
  kDifferentEntries,  // The leader's log differs from the replica's at a committed entry.
};

/// Checks the message against the replica's log. A late or repeated message never shows a mismatch:
/// each rule rests on what a replica makes durable before it acknowledges, and on entries that
/// every later leader must have.
[[nodiscard]] LogMismatch find_log_mismatch(const Replica& replica, const wal::Wal& log,
                                            const raft::Message& message);

}  // namespace cairn::kv
