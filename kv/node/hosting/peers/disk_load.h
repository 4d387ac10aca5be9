// A node's free disk space and write backlog. Nodes report changes to each other, and use the
// reports to throttle data transfers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "kv/command/codec/plain_form.h"
#include "raft/types.h"

namespace cairn::kv {

struct DiskLoad {
  /// How far flushes and compactions are behind. If they fall too far, the database blocks writes.
  enum class Backlog : std::uint8_t { kNone, kMerging, kFlushing };

  std::optional<std::uint64_t> room{};  // DiskGuard::room_for_copies(); empty from older versions
  Backlog backlog = Backlog::kNone;
};

/// The body of RequestKind::kLoad.
struct LoadReport {
  std::optional<std::uint64_t> room{};
  std::uint8_t backlog = 0;
  /// The groups led by the sender whose membership change waits for a new member that is down.
  std::vector<raft::GroupId> blocked{};
  friend void plain_fields(auto& f, OfType<LoadReport> auto& x) { f(x.room, x.backlog, x.blocked); }
  friend bool operator==(const LoadReport&, const LoadReport&) = default;
};

/// Classifies a database's backlog, well before it blocks: LevelDB takes no further table at twelve
/// files in level 0, and a write waits at three full buffers.
[[nodiscard]] constexpr DiskLoad::Backlog backlog_of(std::uint64_t buffered_bytes,
                                                     std::size_t buffer_bytes,
                                                     std::uint64_t level0_files) {
  constexpr std::uint64_t kLevel0FilesMax = 8;
  if (buffered_bytes >= buffer_bytes) return DiskLoad::Backlog::kFlushing;
  return level0_files >= kLevel0FilesMax ? DiskLoad::Backlog::kMerging : DiskLoad::Backlog::kNone;
}

}  // namespace cairn::kv
