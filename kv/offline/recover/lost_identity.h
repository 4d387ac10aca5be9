// Who a stopped node's directory is whose identity files are damaged: its log says of which node
// and cluster it is, and the metadata group how that was founded and who its members are.
#pragma once

#include <optional>
#include <string>

#include "kv/cluster/identity/identity.h"
#include "kv/cluster/placement/cluster_record.h"
#include "wal/file_system.h"

namespace cairn::kv {

struct LogOwner {
  std::uint64_t cluster = 0;
  std::uint64_t node = 0;
};
/// By the newest segment whose header can be read; nullopt: there is none.
[[nodiscard]] std::optional<LogOwner> owner_of_log(wal::FileSystem& files, const std::string& dir);

/// Moves the damaged files aside and writes a new identity: the incarnation that `record`, the
/// newest that is known, gives the node. `salt` is another one each time.
[[nodiscard]] Result<Identity> restore_identity(wal::FileSystem& files, const std::string& dir,
                                                NodeNumber node,
                                                const net::FoundingRecord& founding,
                                                const ClusterRecord& record, std::uint64_t salt);

}  // namespace cairn::kv
