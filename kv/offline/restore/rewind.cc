#include "kv/offline/restore/rewind.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "kv/command/codec/history_command.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/quota_command.h"
#include "kv/engine/core/digest.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/core/ownership.h"
#include "kv/engine/snapshot/snapshot_chunk.h"
#include "kv/engine/usage/usage_records.h"
#include "kv/node/replica/time/revision_clock.h"
#include "kv/offline/backups/backup_folder.h"
#include "kv/offline/restore/restored_locks.h"
#include "kv/offline/restore/scratch_map.h"
#include "kv/offline/restore/state_installer.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kRewindChunkBytes = 256u << 10;
/// A key whose lease is not in the full backup gets that lease's ttl from the change file. If the
/// lease had ended before the writer could look its ttl up, the key gets this one.
constexpr std::chrono::minutes kTtlOfUnknownLease{1};

std::string key_in(Space space, std::string_view key) {
  return std::string(1, static_cast<char>(space)).append(key);
}

std::optional<HistoryHead> history_head_in(std::string_view key, std::string_view value) {
  if (key != key_in(Space::kOldItem, numbered_key(kHistoryHeadSequence))) return std::nullopt;
  return decode_history_head(value);
}

/// Returns the prefix under which FoldedChanges::last stores the keys of this group.
std::string changes_prefix(raft::GroupId group) {
  std::string prefix;
  append_be(prefix, group);
  return prefix;
}

/// The changes that follow a full backup, reduced to their net effect.
struct FoldedChanges {
  explicit FoldedChanges(const Rewind& job)
      : last(job.files, job.options.data_dir + "/scratch-changes") {}

  ScratchMap last;  // the last change of each key
  /// The backup's leases that later changes attach keys to, each with those keys' partitions.
  std::set<std::pair<LeaseId, std::uint32_t>> lease_partitions;
};

/// Builds one group's state at the revision to be restored, and installs it in the engine like a
/// Raft snapshot. Items are streamed, and all other records are collected in a scratch map on disk.
class GroupRewind {
 public:
  /// `changes` are applied to go forward from the backup. Null means going back in its history.
  GroupRewind(const Rewind& job, raft::GroupId group, const FoldedChanges* changes)
      : job_(job), group_(group), changes_(changes) {}

  EngineResult<void> run(const HistoryCensus& history, const PartitionMap& map) {
    const std::uint32_t partition = map.partition_of_group(group_);
    EngineResult<void> done = read_tables(history.settings_of(partition));
    if (const OwnershipPtr now = engine_.ownership(group_))
      own_again(*now, map.partitions()[partition].intervals, history.quotas());
    if (changes_ != nullptr)
      for (const auto& [lease, where] : changes_->lease_partitions) {
        if (where == partition)
          add_lease_branch(lease);
        else
          register_lease_branch(lease, where);
      }
    // The snapshot's header holds the number of timers, and each item with a ttl has one. So a
    // first pass over the items counts them, and install() writes the items in a second.
    if (done) done = for_each_item(&GroupRewind::account_for);
    if (!done) return done;
    for (const auto& [prefix, quota] : quotas_) {
      std::string bytes;
      append_quota_record(bytes, quota);
      records_.put(key_in(Space::kQuota, kQuotaKeyLead + prefix), bytes);
    }
    // The counters of keys and bytes by prefix were not copied, because the items change. This
    // record names the first key that is not counted yet, so the node counts all items again.
    records_.put(key_in(Space::kUsage, kUsageProgressKey), std::string(1, '\0'));
    record_.counts.set(Space::kSession, 0);
    record_.counts.set(Space::kIdempotency, 0);
    record_.last_change = record_.last_revision;
    return install();
  }

 private:
  using ItemStep = EngineResult<void> (GroupRewind::*)(const PackedItems::View&);

  EngineResult<void> read_tables(const HistorySettings& history) {
    const auto source = engine_.snapshot(group_);
    if (!source) return source.error();
    for (ChunkReader reader; !reader.tail();) {
      const auto next = (*source)->next(kRewindChunkBytes);
      if (!next) return next.error();
      const std::string chunk = next->value_or("");
      if (auto read = reader.read(chunk); !read) return read;
      head_ = reader.head().value_or(head_);
      const std::optional<GroupRecord> record = decode_replicated(head_.replicated);
      if (!record) return EngineError::kCorrupt;
      record_ = *record;
      EngineResult<bool> more = reader.next();
      for (; more && *more; more = reader.next()) keep(reader.key(), reader.value(), history);
      if (!more) return more.error();
    }
    return {};
  }

  /// Copies a record into the rewound state. Sessions and idempotency keys are dropped, because
  /// they would answer a retry with the result of a write that has been undone.
  void keep(std::string_view key, std::string_view value, const HistorySettings& history) {
    const auto space = static_cast<Space>(key.front());
    std::string scratch;
    if (const auto old = history_head_in(key, value)) {
      append_history_head(
          scratch, {.settings = history, .chosen = old->chosen, .floor = record_.last_revision});
      records_.put(key, scratch);
    } else if (space == Space::kQuota) {
      keep_quota(std::string(key.substr(2)), decode_quota_record(value).value_or(QuotaRecord()));
    } else if (space == kHoldingsSpace) {
      if (const auto kept = with_holdings_uncounted(key, value, scratch)) records_.put(key, *kept);
    } else if (space > Space::kIdempotencyExpiry && space != Space::kUsage) {
      records_.put(key, value);
    }
  }

  void keep_quota(const std::string& prefix, QuotaRecord quota) {
    quota.used = {};
    quota.uncounted.reset();
    quota.leaving.reset();
    // A quota's limit is divided into shares, one for each partition. Set this one's share to 0:
    // the first write that needs some of it has the limit divided again.
    for (const auto measure : kMeasures)
      if (quota.share.*measure != kUnlimited) quota.share.*measure = 0;
    quotas_.emplace(prefix, quota);
  }

  /// Gives the group the hash ranges `then`, which it owned at the revision to be restored. A quota
  /// on a tag lives with that tag's keys, so the group keeps exactly those whose tags it then
  /// owned.
  void own_again(Ownership state, const HashRanges& then, const QuotaRecords& all_quotas) {
    state.owned.ranges = then;
    state.changes.clear();
    state.known_from = record_.last_revision;
    state.has_leftovers = true;
    records_.put(key_in(kHandoverSpace, kOwnershipKey), encode_ownership(state));
    for (const auto& [prefix, quota] : all_quotas) {
      if (hashed_part(prefix) == prefix) continue;
      if (state.owned.contains(prefix))
        keep_quota(prefix, quota);
      else
        quotas_.erase(prefix);
    }
    record_.counts.set(Space::kQuota, static_cast<std::uint32_t>(quotas_.size()));
  }

  /// A change since the backup has attached a key in this partition to the lease. Gives the lease a
  /// branch here unless it has a live record, so that the key ends when the lease does.
  void add_lease_branch(LeaseId id) {
    const std::string key = numbered_key(id);
    LeaseRecord lease;
    if (!find(key, lease)) {
      lease.branch = record_.last_revision;
      lease.deadline_ms = lease.timer_ms = record_.lease_elapsed + kLifeGraceMs;
      records_.put(key_in(Space::kTimer, timer_key(lease.timer_ms, Space::kLease, key)), "");
      record_.counts.set(Space::kTimer, record_.counts.of(Space::kTimer) + 1);
    } else if (lease.state < LeaseState::kPrepared) {
      return;
    }
    lease.state = LeaseState::kHere;
    lease.follows_home = true;
    records_.put(key_in(Space::kLease, key), encode_record(lease));
  }

  /// A change since the backup has attached a key in another `partition` to the lease. If this
  /// group is the lease's home, it lists that branch, so that ending the lease removes the key too.
  void register_lease_branch(LeaseId id, std::uint32_t partition) {
    LeaseRecord lease;
    if (!find(numbered_key(id), lease) || lease.is_branch() ||
        std::ranges::contains(lease.branches, partition))
      return;
    lease.branches.push_back(partition);
    records_.put(key_in(Space::kLease, numbered_key(id)), encode_record(lease));
  }

  EngineResult<void> for_each_item(ItemStep step) {
    EngineView::Range range;
    range.revision = job_.options.at;
    std::unique_ptr<Cursor> changed;
    if (changes_ != nullptr) {
      auto opened = changes_->last.walk(changes_prefix(group_));
      if (!opened) return opened.error();
      changed = std::move(*opened);
    }
    for (bool more = true; more;) {
      const auto page = view_->scan(group_, range);
      if (!page) return page.error();
      for (std::size_t i = 0; i < page->items.size(); ++i) {
        const PackedItems::View item = page->items[i];
        bool is_replaced = false;
        for (; changed && changed->valid() && changed->key() <= item.key; changed->next()) {
          is_replaced = changed->key() == item.key;
          if (auto done = pass_change(changed->value(), step); !done) return done;
        }
        note_progress(item.key.size() + item.value.size());
        if (is_replaced) continue;
        if (auto done = (this->*step)(item); !done) return done;
      }
      more = page->more;
      range.start = page->last_key + '\0';
    }
    for (; changed && changed->valid(); changed->next())
      if (auto done = pass_change(changed->value(), step); !done) return done;
    return changed ? changed->status() : EngineResult<void>();
  }

  void note_progress(std::size_t bytes) {
    unreported_ += bytes;
    if (job_.later != nullptr && unreported_ > kRewindChunkBytes)
      job_.later->merged(std::exchange(unreported_, 0));
  }

  /// Decodes a key's last change, and passes the resulting item to `step`, unless it is a removal.
  /// Change files do not record the grants of leases, so an item whose lease is not alive in the
  /// backup gets a ttl instead, or is skipped if the options say so.
  EngineResult<void> pass_change(std::string_view bytes, ItemStep step) {
    note_progress(bytes.size());
    const std::optional<SavedChange> saved = take_saved_change(bytes);
    if (!saved) return EngineError::kCorrupt;
    const ChangeView& put = saved->change;
    if (put.removed) return {};
    PackedItems::View item{put.key,      put.value,   put.create_revision,
                           put.revision, put.version, put.lease};
    const LeaseId id = lease_in_word(put.lease);
    LeaseRecord lease;
    if (id == 0 || (find(numbered_key(id), lease) && lease.state < LeaseState::kPrepared))
      return (this->*step)(item);
    const bool counts = step == &GroupRewind::account_for;
    if (counts) ++losses_.of_later_leases;
    if (job_.options.skip_leased) return {};
    item.lease = ttl_word(job_.options.leased_ttl.value_or(
        saved->lease_ttl.count() != 0 ? saved->lease_ttl : kTtlOfUnknownLease));
    const EngineResult<void> done = (this->*step)(item);
    // The key got a ttl in place of its lease. That lease may have been renewed just before the
    // revision to be restored, so none of the ttl counts as used up.
    if (counts && item.lease != 0) restore_ttl(item, 0);
    return done;
  }

  template <class Record>
  bool find(std::string_view key, Record& record) {
    const std::optional<std::string> found = records_.find(key_in(Record::kSpace, key));
    return found && decode_record(*found, record);
  }

  /// Says whether the item's lease is missing in the backup or, in a restore to a revision before
  /// the backup's (`changes_` is null), has ended. Leases stay as they were at the backup, so
  /// nothing would ever remove such a key, and the callers leave it out.
  bool has_lost_its_lease(const PackedItems::View& item, LeaseRecord& lease) {
    const LeaseId id = lease_in_word(item.lease);
    return id != 0 && (!find(numbered_key(id), lease) || (lease.ended() && changes_ == nullptr));
  }

  EngineResult<void> account_for(const PackedItems::View& item) {
    LeaseRecord lease;
    if (has_lost_its_lease(item, lease)) {
      ++losses_.of_ended_leases;
      return {};
    }
    for (auto& [prefix, quota] : quotas_) {
      if (!item.key.starts_with(prefix)) continue;
      ++quota.used.keys;
      quota.used.bytes += item.key.size() + item.value.size();
    }
    if (const LeaseId id = lease_in_word(item.lease); id != 0) {
      const std::string attached = key_in(Space::kLeaseKey, numbered_key(id, item.key));
      if (!records_.find(attached)) ++lease.keys;
      if (lease.state == LeaseState::kUnbound) lease.state = LeaseState::kHere;
      records_.put(attached, encode_revision(item.mod_revision));
      records_.put(key_in(Space::kLease, numbered_key(id)), encode_record(lease));
    } else if (item.lease != 0) {
      restore_ttl(item, lived_ms_of(item));
    } else if (changes_ == nullptr &&
               (record_.level < kItemTtlLevel || item.mod_revision <= record_.ttls_unknown_until)) {
      const auto present = view_->get(group_, item.key);
      if (!present && present.error() != EngineError::kMoved) return present.error();
      if (!present || present->value_or(Item()).mod_revision != item.mod_revision)
        ++losses_.of_unknown_ttl;
    }
    return {};
  }

  /// Returns how much of the item's ttl had passed at the revision to be restored. That is the time
  /// since the item was written. But when change files are applied (`job_.later`), an item that
  /// comes from the backup carries only the ttl that it had left at the backup, so its time counts
  /// from there.
  std::uint64_t lived_ms_of(const PackedItems::View& item) const {
    if (job_.later == nullptr)
      return record_.log_time_of(job_.options.at) - record_.log_time_of(item.mod_revision);
    const Revision since = std::clamp(item.mod_revision, job_.later->after, job_.later->upto);
    return (job_.later->upto - since) >> kRevisionCounterBits;
  }

  /// Restores a key's ttl with the time that the key had left.
  void restore_ttl(const PackedItems::View& item, std::uint64_t lived_ms) {
    KeyLifeRecord life;
    const auto timer = [&] {
      return key_in(Space::kTimer, timer_key(life.timer_ms, Space::kKeyLife, item.key));
    };
    if (find(item.key, life))
      records_.erase(timer());
    else
      record_.counts.set(Space::kTimer, record_.counts.of(Space::kTimer) + 1);
    const auto ttl_ms = static_cast<std::uint64_t>(ttl_in_word(item.lease).count());
    life.deadline_ms = life.timer_ms =
        record_.lease_elapsed + ttl_ms - std::min(ttl_ms, lived_ms) + kLifeGraceMs;
    life.mod_revision = item.mod_revision;
    records_.put(timer(), "");
    records_.put(key_in(Space::kKeyLife, item.key), encode_record(life));
  }

  EngineResult<void> write_item(const PackedItems::View& item) {
    if (LeaseRecord lease; has_lost_its_lease(item, lease)) return {};
    std::string record(item.value);
    append_item_trailer(record,
                        {item.create_revision, item.mod_revision, item.version, item.lease,
                         static_cast<std::uint32_t>(item.value.size()), hash128(item.value)});
    return state_.add(key_in(Space::kCurrent, item.key), record);
  }

  EngineResult<void> install() {
    EngineResult<void> done = state_.begin(engine_, head_.cluster, group_, record_);
    if (done) done = for_each_item(&GroupRewind::write_item);
    const auto rest = records_.walk("");
    if (!rest) return rest.error();
    for (Cursor& record = **rest; done && record.valid(); record.next())
      done = state_.add(record.key(), record.value());
    if (done) done = (*rest)->status();
    return done ? state_.finish() : done;
  }

  const Rewind& job_;
  const raft::GroupId group_;
  const FoldedChanges* const changes_;
  Engine& engine_ = job_.engine;
  RewindLosses& losses_ = job_.losses;
  std::uint64_t unreported_ = 0;
  const std::unique_ptr<EngineView> view_ = engine_.view();
  StreamHead head_;
  GroupRecord record_;
  /// All records of the new state but the items. A key's first byte, its Space, tells its kind.
  ScratchMap records_{job_.files, job_.options.data_dir + "/scratch-records"};
  std::map<std::string, QuotaRecord> quotas_;  // by prefix
  StateInstaller state_;
};

/// Reads the change files, and keeps the last change of each key whose partition is on this node.
/// The restored cluster has the backup's partition map, so later splits do not matter.
Result<void> fold_changes(const Rewind& job, FoldedChanges& changes) {
  std::set<raft::GroupId> here;
  for (const EngineGroup& group : job.engine.groups()) here.insert(group.group);
  std::string bytes;
  return job.later->read([&](const SavedChange& saved) {
    const raft::GroupId group = job.map.group_of(saved.change.key);
    if (const LeaseId lease = lease_in_word(saved.change.lease); job.history.has_lease(lease))
      changes.lease_partitions.emplace(lease, job.map.partition_of_group(group));
    if (!here.contains(group)) return;
    bytes.clear();
    append_saved_change(bytes, saved);
    changes.last.put(changes_prefix(group).append(saved.change.key), bytes);
  });
}

EngineResult<void> rewind_group(const Rewind& job, raft::GroupId group,
                                const FoldedChanges* changes) {
  // An older backup has each group at the lowest feature level that its own records need. A later
  // change may have a ttl, so raise the group to the level that this needs.
  if (changes != nullptr) {
    const FeatureLevel level = job.later->has_long_ttl ? kLongTtlLevel : kItemTtlLevel;
    if (auto raised = raise_restored_group(job.engine, group, level); !raised) return raised;
  }
  // A group below this feature level keeps no history. The restore was then accepted only if the
  // group has not changed since the revision to be restored, so there is nothing to undo.
  if (job.engine.level(group) < kCoordinationLevel) return {};
  if (auto done = GroupRewind(job, group, changes).run(job.history, job.map); !done) return done;
  for (;;) {  // Let the engine delete the group's old state, step by step.
    const auto more = job.engine.maintain();
    if (!more) return more.error();
    if (!*more) return {};
  }
}

}  // namespace

bool HistoryCensus::header(const BackupHeader& header) {
  date_ = revision_at(header.wall_ms);
  newest_ = std::max(header.moment, date_);
  has_one_revision_ = header.moment != 0;
  return true;
}

bool HistoryCensus::partition_begin(std::uint32_t partition, const StreamHead& head) {
  const std::optional<GroupRecord> record = decode_replicated(head.replicated);
  if (!record) return false;
  const Misdated& noted = misdated_.emplace_back(record->timeline.misdated());
  // `misdated_` gets the revisions whose timestamps are wrong, so that a restore to a time can be
  // refused. The partition records those that it has noticed. If its last revision is far ahead of
  // the backup's date and that record does not explain it, all its revisions count as wrong. If the
  // partitions were read one after another, only the first is checked, because the others were read
  // later and may rightly be ahead of that date.
  const Revision late = date_ + kAheadOfBackupMax;
  if ((has_one_revision_ || oldest_.empty()) && record->last_revision > late &&
      (record->last_revision > noted.until || record->timeline.date() > late))
    misdated_.push_back({0, record->last_revision});
  oldest_[partition] = record->change_bound();
  newest_ = std::max(newest_, has_one_revision_ || oldest_.size() > 1 ? 0 : record->last_revision);
  return true;
}

bool HistoryCensus::entry(std::uint32_t partition, std::string_view key, std::string_view value) {
  if (const auto head = history_head_in(key, value)) {
    settings_[partition] = head->settings;
    if (head->on()) oldest_[partition] = std::min(oldest_[partition], head->floor);
  } else if (key.starts_with(static_cast<char>(Space::kQuota))) {
    quotas_.emplace(key.substr(2), decode_quota_record(value).value_or(QuotaRecord()));
  } else if (LeaseRecord lease; key.starts_with(static_cast<char>(Space::kLease))) {
    if (decode_record(value, lease) && !lease.is_branch() && !lease.ended())
      leases_.insert(ByteReader(key.substr(1)).be<LeaseId>());
  }
  return true;
}

Result<void> HistoryCensus::covers(Revision revision, bool by_time) const {
  const auto is_there = [revision](const Misdated& span) { return span.contains(revision); };
  if (by_time && std::ranges::any_of(misdated_, is_there))
    return Error(
        Errc::kConfiguration,
        "the revisions of that time do not tell when they were made, because the cluster's "
        "clock was wrong: give --at a revision, or an earlier time");
  if (revision >> kRevisionCounterBits > newest_ >> kRevisionCounterBits)
    return Error(Errc::kConfiguration, "--at is after this backup, which was taken at " +
                                           revision_time_text(newest_) + ": use a later one");
  if (revision >= oldest()) return {};
  return Error(Errc::kConfiguration,
               "--at is before this backup's history, which begins at " +
                   revision_time_text(oldest()) +
                   ": use an earlier backup, or a revision for the first minute after a restore");
}

Revision HistoryCensus::oldest() const {
  Revision oldest = 0;
  for (const auto& [partition, own] : oldest_) oldest = std::max(oldest, own);
  return oldest;
}

bool HistoryCensus::has_history() const {
  return std::ranges::any_of(settings_,
                             [](const auto& one) { return one.second.window.count() > 0; });
}

HistorySettings HistoryCensus::settings_of(std::uint32_t partition) const {
  const auto found = settings_.find(partition);
  return found == settings_.end() ? HistorySettings() : found->second;
}

std::string_view with_endless_history(std::string_view key, std::string_view value,
                                      std::string& scratch) {
  std::optional<HistoryHead> head = history_head_in(key, value);
  if (!head || !head->on()) return value;
  head->settings = {kHistoryWindowMax, UINT64_MAX / 2};
  scratch.clear();
  append_history_head(scratch, *head);
  return scratch;
}

Result<void> rewind_groups(const Rewind& job) {
  std::optional<FoldedChanges> changes;
  if (job.later != nullptr) {
    changes.emplace(job);
    if (auto folded = fold_changes(job, *changes); !folded) return folded;
  }
  for (const EngineGroup& group : job.engine.groups())
    if (const auto done = rewind_group(job, group.group, changes ? &*changes : nullptr); !done)
      return Error(Errc::kIo,
                   "the backup could not be taken to that time: " + done.error().message());
  return {};
}

}  // namespace cairn::kv
