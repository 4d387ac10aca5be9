// Wakes the requests that wait for a lock when the lock may have changed. With a local replica,
// this class sees each change as it is applied, and reads the lock once for all waiters. Without a
// replica it asks another node.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kv/command/codec/lease_command.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/routing/map_waits.h"

namespace cairn::kv {

class LockWaiters {
 public:
  struct Waiter {
    Revision token = 0;  // the holder's token as the waiter saw it, or 0 for a free lock
    Revision seen = 0;   // the revision at which the waiter saw that token
    /// If set, only a grant to this ticket counts as a change.
    std::optional<std::uint64_t> ticket{};
    /// Is called once: with the lock's report if the local replica shows the change, else null.
    std::function<void(const LeaseReport*)> wake{};
  };

  LockWaiters(Runtime& runtime, NodeStorage& storage, Reads& reads, MapWaits& map_waits)
      : runtime_(runtime), storage_(storage), reads_(reads), map_waits_(map_waits) {}

  /// Wakes the waiter when the lock may have changed, and at `until` in any case.
  void await(raft::GroupId group, const std::string& name, Waiter waiter, Micros until);
  /// Wakes the waiters whose locks these entries have changed.
  void look(const std::vector<ApplyResult>& applied);

 private:
  struct Watched {
    raft::GroupId group = 0;
    std::uint32_t changes = 0;          // LeaseReader::changes_of() before `report` was read
    std::optional<LeaseReport> report;  // empty if the lock cannot be read locally
    std::map<std::uint64_t, Waiter> waiters;
  };

  /// Reads the lock again if it may have changed, and says whether it did so.
  bool refresh(const std::string& name, Watched& lock);
  void wake(const std::string& name, std::uint64_t id, bool with_report);

  Runtime& runtime_;
  NodeStorage& storage_;
  Reads& reads_;
  MapWaits& map_waits_;
  std::map<std::string, Watched> watched_;
  std::uint64_t last_id_ = 0;
};

}  // namespace cairn::kv
