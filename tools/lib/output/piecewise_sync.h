// Syncs a large file in pieces, as wal::FileAppender does, for code that writes to a descriptor.
#pragma once

#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>

#include "wal/file_appender.h"

namespace cairn::tools {

/// Syncs the file if the last `written` bytes have completed a piece. It leaves pipes and devices
/// alone. After a result of false, errno says why the sync failed.
[[nodiscard]] inline bool sync_full_piece(int file, std::size_t written) {
  const off_t end = ::lseek(file, 0, SEEK_CUR);
  if (end <= 0 || static_cast<std::uint64_t>(end) % wal::kSyncPieceBytes >= written) return true;
  return ::fsync(file) == 0 || errno == EINVAL || errno == EROFS;
}

}  // namespace cairn::tools
