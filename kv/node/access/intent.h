// Describes a request for the gate, which checks each request before it is served.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "kv/command/codec/command.h"
#include "kv/command/requests/traits.h"
#include "kv/node/access/caller.h"

namespace cairn::kv {

/// Describes a request to the gate. It points into the request, and is valid only during the check.
struct Intent {
  enum class Kind : std::uint8_t {
    kWrite,
    kRemovePrefix,
    kOpenSession,
    kTable,
    kGet,
    kScan,
    kView,
    /// kBackup to kDrain carry a Request, and kInspect may. The Request's Subject
    /// (requests/traits.h) decides the kind.
    kBackup,
    kBackupPiece,  // peers use a separate wire format for this kind
    kRequest,
    kAdmin,  // peers use a separate wire format for this kind
    kCompact,
    kDrain,       // draining and the log level
    kInspect,     // readiness, status, metrics, the cluster and the ring
    kCoordinate,  // what nodes ask each other on their own behalf
    kDebug,       // slow requests and the log level
  };
  Kind kind = Kind::kInspect;
  Timeout timeout{};
  const Command* command = nullptr;   // kWrite, kRemovePrefix, kOpenSession, kTable
  std::string_view key{};             // kGet
  const ScanOptions* scan = nullptr;  // kScan, unless a peer forwards it
  Revision min_revision = 0;          // kGet, kScan, kView
  std::uint32_t partition = 0;        // set if the caller names a partition
  const Request* request = nullptr;
  const Fence* fence = nullptr;  // kGet, kScan, kView
};

[[nodiscard]] inline bool concerns_only_the_node(const Intent& what) {
  return what.kind == Intent::Kind::kInspect || what.kind == Intent::Kind::kDrain ||
         what.kind == Intent::Kind::kDebug;
}

/// Returns the Intent::Kind under which a command of this kind is checked.
[[nodiscard]] inline Intent::Kind intent_of(CommandKind kind) {
  if (kind == CommandKind::kRemovePrefix) return Intent::Kind::kRemovePrefix;
  if (kind == CommandKind::kTable) return Intent::Kind::kTable;
  return kind == CommandKind::kOpenSession ? Intent::Kind::kOpenSession : Intent::Kind::kWrite;
}

[[nodiscard]] inline Intent intent_of(const Request& request) {
  using enum Intent::Kind;
  constexpr std::array kBySubject{kRequest, kAdmin,  kCompact,    kDrain,
                                  kInspect, kBackup, kBackupPiece};
  return {.kind = kBySubject[static_cast<std::size_t>(subject_of(request))],
          .timeout = timeout_of(request),
          .request = &request};
}

/// An extra admission check that runs before the built-in checks. Returns the refusal, if any.
using GateRule = std::function<std::optional<Error>(const Intent&, const Caller&)>;

}  // namespace cairn::kv
