// Reads a group's leases, locks and lease time on any thread. It is valid while its engine is.
#pragma once

#include <boost/system/result.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "cairn/kv/item.h"
#include "cairn/kv/lease.h"
#include "kv/engine/core/timers.h"
#include "raft/types.h"

namespace cairn::kv {

class Database;
class Groups;
struct Command;
struct LeaseReport;

/// What a command uses of the keys and leases that have expired, but are still stored.
struct Overdue {
  WriteBatch removal;  // of the first keys with a ttl; it fails if one of them has changed
  bool has_lease = false;
};

/// The search for a group's first timer that will end something. A key that is deleted, or put
/// without a ttl, leaves a timer behind that will not.
struct TimerSearch {
  std::uint64_t at_ms = 0;  // no earlier timer will end anything; UINT64_MAX: none will
  std::string from{};       // where the search goes on
  bool done = false;
};

class LeaseReader {
 public:
  LeaseReader(const Database& database, const Groups& groups)
      : database_(database), groups_(groups) {}

  /// Returns all zeros for a group that is not here.
  [[nodiscard]] Timers::Shown timers(raft::GroupId group) const;
  /// Lets reads count on from this lease time, and hide what has expired until all that is due now
  /// is removed. It changes no stored state.
  void hide_overdue(raft::GroupId group, std::uint64_t now_ms) const;
  /// See Groups::hides_expired().
  [[nodiscard]] bool hides_expired() const;
  /// Looks at the ranges that the command uses, and at those of its keys that `is_here` accepts.
  [[nodiscard]] boost::system::result<Overdue> overdue(
      raft::GroupId group, const Command& command,
      const std::function<bool(std::string_view)>& is_here) const;
  /// Advances the search by a bounded step.
  [[nodiscard]] boost::system::result<void> search(raft::GroupId group, TimerSearch& so_far) const;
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
