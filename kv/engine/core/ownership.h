// Which keys a group serves, now and at earlier revisions. The group's own log decides that, and
// the partition map follows. A group has no Ownership before its first handover: until then it
// serves whatever the initial map sends to it.
//
// A group may store items that it does not own: copies that it has not accepted, and what it has
// given away and not deleted yet. Whoever walks its items must pass over those.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/cluster/placement/handover_command.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/storage/database.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

inline constexpr Space kHandoverSpace{kHandoverTable};
inline constexpr std::string_view kOwnershipKey = "o";

struct Ownership {
  struct Handover {
    std::uint32_t epoch = 0;
    Revision attempt = 0;
    raft::GroupId peer = 0;
    HashedKeys keys{};
    HandoverPhase phase = HandoverPhase::kIdle;
    Revision frozen_at = 0;
    std::uint32_t epoch_before = 0;  // the group's epoch, restored if the group resumes
    Revision accepted = 0;
  };
  /// From this revision on the group owns these ranges, or no longer does.
  struct Change {
    Revision revision = 0;
    bool gained = false;
    HashRanges ranges{};
  };

  /// The keys that the group serves now: neither frozen keys nor copies that are not accepted.
  HashedKeys owned{};
  /// The epoch of the last handover that changed `owned`. A partition map is up to date for this
  /// group if the group's partition has the same epoch there.
  std::uint32_t epoch = PartitionMap::kFoundingEpoch;
  Handover handover{};  // the latest
  /// The group still stores records of keys that it neither owns nor hands over.
  bool has_leftovers = false;
  std::vector<Change> changes{};  // the changes after `known_from`, oldest first
  Revision known_from = 0;

  [[nodiscard]] bool frozen() const { return handover.phase == HandoverPhase::kFrozen; }
  [[nodiscard]] bool receiving() const { return handover.phase == HandoverPhase::kReceiving; }
  [[nodiscard]] bool stores_foreign_items() const {
    return has_leftovers || frozen() || receiving();
  }
  /// Says whether the key is between owners in a handover. Only the handover may change it then.
  [[nodiscard]] bool in_transit(std::string_view key) const {
    return (frozen() || receiving()) && handover.keys.contains(key);
  }
  [[nodiscard]] bool is_leftover(std::string_view key) const {
    return !owned.contains(key) && !in_transit(key);
  }
  /// Returns the keys owned at `revision`. Fails with kCompacted below `known_from`, and with
  /// kMoved if the answer depends on the outcome of a frozen handover.
  [[nodiscard]] EngineResult<HashedKeys> owned_at(Revision revision) const;
};

using OwnershipPtr = std::shared_ptr<const Ownership>;

[[nodiscard]] inline std::uint32_t epoch_of(const OwnershipPtr& ownership) {
  return ownership ? ownership->epoch : PartitionMap::kFoundingEpoch;
}

[[nodiscard]] std::string encode_ownership(const Ownership& ownership);
[[nodiscard]] std::optional<Ownership> decode_ownership(std::string_view bytes);
/// Reads the Ownership, or null if there is none. `head` must come from the snapshot `moment`.
[[nodiscard]] EngineResult<OwnershipPtr> read_ownership(const Database& database,
                                                        const Moment& moment, raft::GroupId group,
                                                        const GroupRecord& head);

/// Says whether the command was routed by a map that is outdated for this group.
[[nodiscard]] bool is_misrouted(const Command& command, const Ownership& ownership);

/// Publishes a group's ownership to all threads. Without an Ownership, a read is one atomic load.
class PublishedOwnership {
 public:
  /// Publishes `ownership`. Only the apply thread calls this, so it compares without the lock.
  void set(const OwnershipPtr& ownership) CAIRN_NO_LOCK_CHECK {
    if (ownership == value_) return;
    const std::lock_guard lock(mutex_);
    value_ = ownership;
    any_.store(true, std::memory_order_release);
    epoch_.store(epoch_of(ownership), std::memory_order_release);
  }
  [[nodiscard]] OwnershipPtr get() const {
    if (!any_.load(std::memory_order_acquire)) return nullptr;
    const std::lock_guard lock(mutex_);
    return value_;
  }
  /// Returns the epoch without locking, so that readers on many threads do not contend.
  [[nodiscard]] std::uint32_t epoch() const { return epoch_.load(std::memory_order_acquire); }

 private:
  std::atomic<bool> any_{false};
  std::atomic<std::uint32_t> epoch_{PartitionMap::kFoundingEpoch};
  mutable port::Mutex mutex_;
  OwnershipPtr value_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
