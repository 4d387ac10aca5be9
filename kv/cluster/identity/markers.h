// Small files in the data directory in which a node leaves notes for its next start. Older releases
// ignore them, so they need no feature level. kv/FORMAT.md has their contents.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/error.h"
#include "wal/file_system.h"

namespace cairn::kv {

enum class Marker {
  kRolledBack,        // why this directory must not vote or serve
  kAddress,           // the peer address at which this directory last took part
  kTokenDate,         // a date by which tokens have expired, in decimal milliseconds since 1970
  kRecoveredBatches,  // how much of the log each boot has found
  kUnannouncedBoot,   // Identity::boot_name() of a boot that has sent no hello
  kCountedSince,      // the cluster's id, and the date from which its closed time counts
  kFoundedAlone,      // the cluster that this node has founded alone, in an empty directory
};

/// Returns the marker's text, or nullopt if it is absent. Errors: kCorrupt, kNewerFormat and kIo.
[[nodiscard]] Result<std::optional<std::string>> read_marker(wal::FileSystem& files,
                                                             const std::string& dir, Marker marker);
/// Writes a marker. Writing, renaming and removing are all durable when the function returns.
[[nodiscard]] Result<void> write_marker(wal::FileSystem& files, const std::string& dir,
                                        Marker marker, std::string_view text);
/// Renames a marker, which needs no free disk space. Reading `to` afterwards gives kCorrupt.
[[nodiscard]] Result<void> rename_marker(wal::FileSystem& files, const std::string& dir,
                                         Marker from, Marker to);
[[nodiscard]] Result<void> remove_marker(wal::FileSystem& files, const std::string& dir,
                                         Marker marker);

}  // namespace cairn::kv
