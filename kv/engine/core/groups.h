// The groups of a node as the engine has them: their replicated heads, which the apply thread owns,
// and the few numbers that readers on other threads need.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "kv/engine/core/holding_ledger.h"
#include "kv/engine/core/item_observer.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/core/ownership.h"
#include "kv/engine/core/schema.h"
#include "kv/engine/core/state_hash.h"
#include "kv/engine/core/timers.h"
#include "kv/engine/core/undecided.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {

/// Our own mistake, or the host's; never what came from outside. Fails the engine.
class BrokenInvariant : public std::logic_error {
 public:
  using std::logic_error::logic_error;
};

class CutPoint;
class HandoverSource;
class QuotaCheck;

struct Group {
  Group(raft::GroupId id_, const Schema& schema_, const EngineOptions& options_)
      : id(id_), schema(schema_), options(options_) {}

  struct OpenTable {
    const TableType* type = nullptr;
    std::unique_ptr<Table> table;
  };

  const raft::GroupId id;
  const Schema& schema;
  const EngineOptions& options;
  // Apply thread.
  GroupRecord record;
  std::vector<OpenTable> tables;         // those of its level, in the order of the schema
  std::vector<ItemObserver*> observers;  // among them
  bool needs_replaced = false;           // one of these wants ItemUpdate::replaced
  QuotaCheck* quota_check = nullptr;     // among them too; null while there are no quotas
  std::uint64_t history_window_ms = 0;   // the table of history sets it
  StateHash hash;
  StateMarks marks;
  Timers timers;
  HoldingLedger holdings{hash, options.sessions_max};
  UndecidedTxns undecided;
  /// The revisions of the transactions whose writes this batch makes after their decision.
  std::vector<Revision> late_in_batch;
  std::vector<std::weak_ptr<CutPoint>> cut_points;  // that no entry has passed yet
  OwnershipPtr ownership;                           // null before its first handover
  std::weak_ptr<HandoverSource> handover_source;
  std::string current_prefix;
  /// What was last changed up to here is in tables or on its way: what entries find of it is noted
  /// for a restart (prior_log.h).
  Revision noted_upto = 0;
  /// These two tell without a read that a key is absent. Like a cache they decide nothing, and
  /// whoever adds items without the ItemStore must reset them.
  std::optional<std::string> greatest_key;  // no item has a greater key; none if that is unknown
  bool began_empty = false;                 // every item has passed through the metadata table
  /// No item was removed after `last_removal`. That is known only while the record's last change
  /// is `last_noted_change`: a start, a snapshot or a handover may have removed any.
  Revision last_removal = 0, last_noted_change = 0;
  bool touched = false;  // its record is to be written with the batch that is being built

  // Any thread: as of the last write.
  struct Published {
    std::atomic<std::uint64_t> generation{0};
    std::atomic<Revision> revision{0};
    std::atomic<Revision> last_change{0}, last_removal{0};  // they are stored first
    std::atomic<FeatureLevel> level{kFirstLevel};
    std::atomic<std::uint32_t> sessions{0};
    std::atomic<std::uint32_t> idempotency_records{0};
    // The tables of history and usage set these.
    std::atomic<std::int64_t> history_window_ms{0};
    std::atomic<std::uint64_t> history_bytes_max{0}, history_bytes{0};
    std::atomic<std::uint64_t> history_due_ms{0};
    std::atomic<Revision> history_compacted{0};
    std::atomic<bool> history_chosen{false}, usage_incomplete{false}, serves_etcd{false};
    // The tables of access and quotas set these.
    std::atomic<std::uint64_t> auth_floor{0};
    std::atomic<bool> quotas_pending{false};
    std::atomic<bool> takes_plain_batches{false};
    std::atomic<bool> has_gaps{false};  // the table of gaps sets it
    PublishedOwnership ownership;
    // These are the fields of GroupTime.
    std::atomic<bool> has_timeline{false};
    std::atomic<std::uint64_t> time_lead_ms{0}, last_entry_ms{0}, last_handover_ms{0};
    std::atomic<Revision> date{0}, misdated_from{0}, misdated_until{0};
  } published;

  [[nodiscard]] bool owns(std::string_view key) const {
    return !ownership || ownership->owned.contains(key);
  }
  [[nodiscard]] Revision removal_bound() const {
    return last_noted_change == record.change_bound() ? last_removal : record.change_bound();
  }
  /// Returns null if the group has no table with that space.
  [[nodiscard]] Table* table_of(Space space) const;
  [[nodiscard]] GroupMaintenance maintenance() const;

  /// Takes a head over as the group's own, with what belongs to its generation.
  EngineResult<void> adopt(const GroupRecord& head, const StateHash& state,
                           const Database& database);
  /// Items were written without the ItemStore.
  void forget_which_keys_exist();
  /// Sets `greatest_key` and `began_empty` from the database, before any entry is applied.
  void find_greatest_key(const Database& database);
  /// Makes and loads the tables of the group's level that it does not have yet.
  EngineResult<void> open_tables(const Database& database);
  /// Ends a batch: the tables write what is left, and the head takes their counts.
  void save_tables(Changes& changes);
  void publish();
  void publish_time();
  /// Returns what the keys of a space begin with in the database.
  [[nodiscard]] std::string prefix(Space space) const {
    return space_prefix(id, record.generation, space);
  }
};

/// Reads a group's hash. It is counted again where it was not written with this very record, as by
/// an earlier version.
[[nodiscard]] EngineResult<StateHash> load_state_hash(Database& database, const Schema& schema,
                                                      raft::GroupId id, const GroupRecord& record);

/// Groups are added and dropped by the apply thread; any thread may look, and may go on looking at
/// one that was dropped: it is kept aside.
class Groups {
 public:
  /// These two are the fields of EngineOptions, and are set before the first group is added.
  std::function<std::uint64_t()> lease_clock;
  bool lease_time_runs_on = false;

  [[nodiscard]] std::uint64_t clock_ms() const { return lease_clock ? lease_clock() : 0; }
  /// Says whether a store that counts its closed time has yet to remove what expired before it was
  /// opened. Only then do reads hide expired keys, since log entries still find them.
  [[nodiscard]] bool hides_expired() const {
    if (!lease_time_runs_on) return false;
    bool is_late = false;
    for_each([&](const Group& group) { is_late = is_late || group.timers.has_backlog(); });
    return is_late;
  }
  /// Returns the lease time that a read at `at_ms` shows, if its state has `applied_ms`.
  [[nodiscard]] std::uint64_t shown_time_ms(raft::GroupId id, std::uint64_t applied_ms,
                                            std::uint64_t at_ms) const {
    // A leader adds an entry more often than this. Without a leader, lease time stands still.
    constexpr std::uint64_t kAheadMsMax = 1000;
    const Group* const group = lease_clock ? find(id) : nullptr;
    const std::int64_t estimate = group != nullptr ? group->timers.time_at(at_ms) : 0;
    if (std::cmp_less(estimate, applied_ms)) return applied_ms;
    const auto present_ms = static_cast<std::uint64_t>(estimate);
    return lease_time_runs_on ? present_ms : std::min(present_ms, applied_ms + kAheadMsMax);
  }

  Group* find(raft::GroupId id) const {
    if (id < by_id_.size()) return by_id_[id].load(std::memory_order_acquire);
    const std::shared_lock lock(mutex_);
    const auto found = groups_.find(id);
    return found == groups_.end() ? nullptr : found->second.get();
  }

  Group& add(std::unique_ptr<Group> group) {
    const std::unique_lock lock(mutex_);
    Group& added = *groups_.try_emplace(group->id, std::move(group)).first->second;
    if (added.id < by_id_.size()) by_id_[added.id].store(&added, std::memory_order_release);
    return added;
  }

  void drop(raft::GroupId id) {
    const std::unique_lock lock(mutex_);
    const auto found = groups_.find(id);
    if (found == groups_.end()) return;
    dropped_.push_back(std::move(found->second));
    groups_.erase(found);
    if (id < by_id_.size()) by_id_[id].store(nullptr, std::memory_order_release);
  }

  /// In order of their ids.
  template <class F>
  void for_each(F f) const {
    const std::shared_lock lock(mutex_);
    for (const auto& [id, group] : groups_) f(*group);
  }

 private:
  /// Every get looks its group up, and even a shared lock would have all readers write one word.
  std::array<std::atomic<Group*>, 1025> by_id_{};
  mutable std::shared_mutex mutex_;
  std::map<raft::GroupId, std::unique_ptr<Group>> groups_;
  std::vector<std::unique_ptr<Group>> dropped_;  // a few: only changes of placement drop groups
};

}  // namespace cairn::kv
