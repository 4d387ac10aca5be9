// Reads what is left of a log that Wal::open() refuses. It is for exports and recoveries: a node
// must never vote with such a log in its old cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "wal/wal.h"

namespace cairn::wal {

struct LogSalvage {
  struct Position {
    std::uint64_t index = 0, term = 0;
  };
  struct Missing {
    std::uint64_t first = 0, last = 0;
  };

  std::uint64_t node_id = 0;
  /// The last entry of each group that the caller has already. Other groups begin at index 1.
  std::map<GroupId, Position> applied{};
  /// Says whether another leader may have replaced entries of this log.
  bool has_peers = true;
  /// Gets each group's entries in order, up to the first gap. Returning false ends that group.
  std::function<bool(GroupId, LogEntry&&)> take{};
};

/// Returns the entries that are known to have existed, and were not taken. Damage at the end of a
/// group's log may hide more. It changes nothing, and holds one segment in memory at a time.
[[nodiscard]] std::map<GroupId, LogSalvage::Missing> salvage_log(FileSystem& files,
                                                                 const std::string& directory,
                                                                 const LogSalvage& wanted);

}  // namespace cairn::wal
