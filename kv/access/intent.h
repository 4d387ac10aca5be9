// A request as the gate sees it: what is asked, and by whom.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "kv/access/caller.h"
#include "kv/command/command.h"

namespace cairn::kv {

struct MemberChange;

/// It points into the request, and is valid only during the gate's call.
struct Intent {
  enum class Kind : std::uint8_t {
    kWrite,
    kRemovePrefix,
    kOpenSession,
    kTable,
    kGet,
    kScan,
    kView,
    kBackup,
    kBackupPiece,
    kChangeMembers,
    kMoveLeader,
    kCompareStates,
    kCompact,
    kDrain,
    kRequest,     // one of <cairn/kv/request.h>
    kInspect,     // readiness, status, metrics, the cluster and the ring
    kCoordinate,  // what nodes ask each other on their own behalf
    kDebug,       // slow requests and the log level
  };
  Kind kind = Kind::kInspect;
  Timeout timeout{};
  const Command* command = nullptr;      // kWrite, kRemovePrefix, kOpenSession, kTable
  std::string_view key{};                // kGet
  const ScanOptions* scan = nullptr;     // kScan, unless a peer forwards it
  Revision min_revision = 0;             // kGet, kScan, kView
  std::uint32_t partition = 0;           // where the caller names one
  std::uint64_t node = 0;                // kCompareStates, kMoveLeader
  const Request* request = nullptr;      // kRequest
  const Fence* fence = nullptr;          // kGet, kScan, kView
  const MemberChange* change = nullptr;  // kChangeMembers
  bool on = false;                       // kDrain
};

/// Returns how a command is described to the gate.
[[nodiscard]] inline Intent::Kind intent_of(CommandKind kind) {
  if (kind == CommandKind::kRemovePrefix) return Intent::Kind::kRemovePrefix;
  if (kind == CommandKind::kTable) return Intent::Kind::kTable;
  return kind == CommandKind::kOpenSession ? Intent::Kind::kOpenSession : Intent::Kind::kWrite;
}

/// A further check, which the gate makes before its own. It returns the refusal, if any.
using GateRule = std::function<std::optional<Error>(const Intent&, const Caller&)>;

}  // namespace cairn::kv
