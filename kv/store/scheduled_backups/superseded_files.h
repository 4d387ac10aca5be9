// Finds the change files that a full backup may replace when their disk is short of room.
#pragma once

#include <deque>
#include <stop_token>
#include <string>

#include "cairn/kv/config.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// What a node knows about which files are of the present history.
struct PresentHistory {
  HistoryMark saved;  // the end of the last file, according to the replicated status
  Revision own_from =
      0;  // All files that end here or later are, unless their directory shows a fork.
};

/// Verifies a backup, and returns the paths of the change files that end before it and are known to
/// be of its history, oldest first.
[[nodiscard]] std::deque<std::string> files_superseded_by(wal::FileSystem& files,
                                                          const std::string& backup,
                                                          const PresentHistory& present,
                                                          const std::stop_token& stop);

}  // namespace cairn::kv
