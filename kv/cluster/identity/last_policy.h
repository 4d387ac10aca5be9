// The file in which a node keeps the last users, roles and tokens that it has seen. The file
// survives when the node's replicas are removed or its data are quarantined.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cairn/kv/error.h"
#include "wal/file_system.h"

namespace cairn::kv {

struct LastPolicy {
  std::uint64_t cluster_id = 0;
  std::string encoded;  // the whole policy, as a command carries it
};

/// Returns nullopt if there is no such file.
[[nodiscard]] Result<std::optional<LastPolicy>> read_last_policy(wal::FileSystem& files,
                                                                 const std::string& dir);
/// Writes the file and makes it durable.
[[nodiscard]] Result<void> write_last_policy(wal::FileSystem& files, const std::string& dir,
                                             const LastPolicy& last);

}  // namespace cairn::kv
