// Reads the keys of one stopped node, however damaged its directory is, and reports what is
// missing. It changes nothing on the disk.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/item.h"
#include "wal/file_system.h"

namespace cairn::kv {

struct Salvage {
  struct Partition {
    std::uint32_t number = 0;
    Revision revision = 0;  // The partition has no later write.
  };
  std::vector<Partition> partitions;  // whose keys were read
  /// One sentence for each kind of missing data, other than writes after Partition::revision.
  std::vector<std::string> lacks;
  bool is_damaged = false;  // Some of the `lacks` are due to damage.
};

/// `dir` is a data directory, or a folder of its quarantine. `take` gets each item once, partition
/// by partition, until it returns false. The ttl of an item with a lease is the time that the lease
/// had left. Errors: kLocked, kForeign (there are no data), kNewerFormat, kCorrupt (nothing can be
/// read), kIo.
[[nodiscard]] Result<Salvage> salvage(wal::FileSystem& files, const std::string& dir,
                                      const std::string& prefix,
                                      const std::function<bool(Item&&)>& take);

}  // namespace cairn::kv
