// Finds the change files that a newer full backup supersedes, so that they can be deleted when the
// disk is short of space. The backup has their effects only if it is of the same timeline. Files of
// an abandoned timeline may be the only copy of their writes, and are never returned.
#pragma once

#include <deque>
#include <stop_token>
#include <string>

#include "cairn/kv/config.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// What a node knows about which files are of the present timeline.
struct PresentHistory {
  HistoryMark saved;  // where the last change file ends, according to the replicated status
  /// Change files that end at this revision or later are of the present timeline, unless the
  /// directory has files of several timelines.
  Revision own_from = 0;
};

/// Verifies a backup, and returns the paths of the change files that end before it and are known to
/// be of its timeline, oldest first.
[[nodiscard]] std::deque<std::string> files_superseded_by(wal::FileSystem& files,
                                                          const std::string& backup,
                                                          const PresentHistory& present,
                                                          const std::stop_token& stop);

}  // namespace cairn::kv
