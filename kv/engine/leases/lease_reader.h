// Reads a group's leases, locks and lease time on any thread. It is valid while its engine is.
#pragma once

#include <boost/system/result.hpp>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "cairn/kv/item.h"
#include "cairn/kv/lease.h"
#include "kv/engine/core/timers.h"
#include "raft/types.h"

namespace cairn::kv {

class Database;
class Groups;
struct LeaseReport;

class LeaseReader {
 public:
  LeaseReader(const Database& database, const Groups& groups)
      : database_(database), groups_(groups) {}

  /// Returns all zeros for a group that is not here.
  [[nodiscard]] Timers::Shown timers(raft::GroupId group) const;
  /// Lets reads count on from this lease time, and hide what has expired until all that is due now
  /// is removed. It changes no stored state.
  void hide_overdue(raft::GroupId group, std::uint64_t now_ms) const;
  /// See Timers::changes_of().
  [[nodiscard]] std::uint32_t changes_of(raft::GroupId group, std::string_view lock) const;

  /// Reports one lease with up to `keys_max` of its keys, all from one snapshot of the database.
  [[nodiscard]] boost::system::result<LeaseReport> lease(raft::GroupId group, LeaseId id,
                                                         std::size_t keys_max) const;
  /// Reports one lock. Fails with kMoved unless the group owns the lock's name.
  [[nodiscard]] boost::system::result<LeaseReport> lock(raft::GroupId group,
                                                        std::string_view name) const;
  /// These return a page of the group's leases or locks. If there are more, `next` is the last key
  /// that was visited: a lock's name, or a lease's id as numbered_key() writes it.
  [[nodiscard]] boost::system::result<LeaseList> list(raft::GroupId group,
                                                      const LeaseListRequest& asked) const;
  [[nodiscard]] boost::system::result<LockList> list(raft::GroupId group,
                                                     const LockListRequest& asked) const;

 private:
  const Database& database_;
  const Groups& groups_;
};

}  // namespace cairn::kv
