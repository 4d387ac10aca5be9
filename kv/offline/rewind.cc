#include "kv/offline/rewind.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "kv/command/history_command.h"
#include "kv/command/limits.h"
#include "kv/command/plain_text.h"
#include "kv/command/quota_command.h"
#include "kv/engine/core/digest.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/core/ownership.h"
#include "kv/engine/snapshot/snapshot_chunk.h"
#include "kv/engine/usage/usage_records.h"
#include "kv/offline/restored_locks.h"
#include "kv/offline/state_installer.h"
#include "kv/replica/revision_clock.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kRewindChunkBytes = 256u << 10;
/// How far a backup's revisions may be ahead of its date. A restore puts revisions a minute ahead.
constexpr Revision kAheadOfBackupMax = Revision{90'000} << kRevisionCounterBits;

std::string key_in(Space space, std::string_view key) {
  return std::string(1, static_cast<char>(space)).append(key);
}

std::optional<HistoryHead> history_head_in(std::string_view key, std::string_view value) {
  if (key != key_in(Space::kOldItem, numbered_key(kHistoryHeadSequence))) return std::nullopt;
  return decode_history_head(value);
}

std::string revision_time_text(Revision revision) {
  const auto since_1970 = time_of(revision).time_since_epoch();
  std::string text;
  append_utc_time(text, static_cast<std::uint64_t>(since_1970 / std::chrono::milliseconds{1}));
  return text;
}

/// Installs the earlier state as a snapshot. Items are streamed, and other records are in memory.
class GroupRewind {
 public:
  GroupRewind(Engine& engine, raft::GroupId group, Revision revision, RewindLosses& losses)
      : engine_(engine), group_(group), revision_(revision), losses_(losses) {}

  EngineResult<void> run(const HistoryCensus& history, const PartitionMap& map) {
    const std::uint32_t partition = map.partition_of_group(group_);
    EngineResult<void> done = read_tables(history.settings_of(partition));
    if (const OwnershipPtr now = engine_.ownership(group_))
      own_again(*now, map.partitions()[partition].intervals, history.quotas());
    // Count the items' timers in a first pass, because the snapshot's header holds their number.
    if (done) done = for_each_item(&GroupRewind::account_for);
    if (!done) return done;
    for (const auto& [prefix, quota] : quotas_)
      append_quota_record(records_[key_in(Space::kQuota, kQuotaKeyLead + prefix)], quota);
    records_[key_in(Space::kUsage, kUsageProgressKey)] = std::string(1, '\0');  // the least key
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
          records_[std::string(key)],
          {.settings = history, .chosen = old->chosen, .floor = record_.last_revision});
    } else if (space == Space::kQuota) {
      keep_quota(std::string(key.substr(2)), decode_quota_record(value).value_or(QuotaRecord()));
    } else if (space == kHoldingsSpace) {
      if (const auto kept = with_holdings_uncounted(key, value, scratch))
        records_.emplace(key, *kept);
    } else if (space > Space::kIdempotencyExpiry && space != Space::kUsage) {
      records_.emplace(key, value);
    }
  }

  void keep_quota(const std::string& prefix, QuotaRecord quota) {
    quota.used = {};
    quota.uncounted.reset();
    quota.leaving.reset();
    // Zero this partition's part of the quota. The first write that needs some redistributes it.
    for (const auto measure : kMeasures)
      if (quota.share.*measure != kUnlimited) quota.share.*measure = 0;
    quotas_.emplace(prefix, quota);
  }

  /// Restores the hash ranges that the group owned at the target revision, and their tags' quotas.
  void own_again(Ownership state, const HashRanges& then, const QuotaRecords& all_quotas) {
    state.owned.ranges = then;
    state.changes.clear();
    state.known_from = record_.last_revision;
    state.has_leftovers = true;
    records_[key_in(kHandoverSpace, kOwnershipKey)] = encode_ownership(state);
    for (const auto& [prefix, quota] : all_quotas) {
      if (hashed_part(prefix) == prefix) continue;
      if (state.owned.contains(prefix))
        keep_quota(prefix, quota);
      else
        quotas_.erase(prefix);
    }
    record_.counts.set(Space::kQuota, static_cast<std::uint32_t>(quotas_.size()));
  }

  EngineResult<void> for_each_item(ItemStep step) {
    EngineView::Range range;
    range.revision = revision_;
    for (;;) {
      const auto page = view_->scan(group_, range);
      if (!page) return page.error();
      for (std::size_t i = 0; i < page->items.size(); ++i)
        if (auto done = (this->*step)(page->items[i]); !done) return done;
      if (!page->more) return {};
      range.start = page->last_key + '\0';
    }
  }

  template <class Record>
  bool find(std::string_view key, Record& record) const {
    const auto found = records_.find(key_in(Record::kSpace, key));
    return found != records_.end() && decode_record(found->second, record);
  }

  /// Says whether the item's lease is gone. Leases are not rewound, so the key would never expire.
  bool has_lost_its_lease(const PackedItems::View& item, LeaseRecord& lease) const {
    const LeaseId id = lease_in_word(item.lease);
    return id != 0 && (!find(numbered_key(id), lease) || lease.ended());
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
      std::string& attached = records_[key_in(Space::kLeaseKey, numbered_key(id, item.key))];
      if (attached.empty()) ++lease.keys;
      attached = encode_revision(item.mod_revision);
      records_[key_in(Space::kLease, numbered_key(id))] = encode_record(lease);
    } else if (item.lease != 0) {
      restore_ttl(item);
    } else if (record_.level < kItemTtlLevel || item.mod_revision <= record_.ttls_unknown_until) {
      const auto present = view_->get(group_, item.key);
      if (!present && present.error() != EngineError::kMoved) return present.error();
      if (!present || present->value_or(Item()).mod_revision != item.mod_revision)
        ++losses_.of_unknown_ttl;
    }
    return {};
  }

  /// Restores a key's ttl with the time that the key had left.
  void restore_ttl(const PackedItems::View& item) {
    KeyLifeRecord life;
    const auto timer = [&] {
      return key_in(Space::kTimer, timer_key(life.timer_ms, Space::kKeyLife, item.key));
    };
    if (find(item.key, life))
      records_.erase(timer());
    else
      record_.counts.set(Space::kTimer, record_.counts.of(Space::kTimer) + 1);
    const auto ttl_ms = static_cast<std::uint64_t>(ttl_in_word(item.lease).count());
    const std::uint64_t lived_ms =
        record_.log_time_of(revision_) - record_.log_time_of(item.mod_revision);
    life.deadline_ms = life.timer_ms =
        record_.lease_elapsed + ttl_ms - std::min(ttl_ms, lived_ms) + kLifeGraceMs;
    life.mod_revision = item.mod_revision;
    records_[timer()] = "";
    records_[key_in(Space::kKeyLife, item.key)] = encode_record(life);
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
    for (const auto& [key, value] : records_)
      if (done) done = state_.add(key, value);
    return done ? state_.finish() : done;
  }

  Engine& engine_;
  const raft::GroupId group_;
  const Revision revision_;
  RewindLosses& losses_;
  const std::unique_ptr<EngineView> view_ = engine_.view();
  StreamHead head_;
  GroupRecord record_;
  std::map<std::string, std::string> records_;  // by key, whose first byte is the Space
  std::map<std::string, QuotaRecord> quotas_;   // by prefix
  StateInstaller state_;
};

}  // namespace

bool HistoryCensus::header(const BackupHeader& header) {
  date_ = revision_at(header.wall_ms);
  newest_ = std::max(header.moment, date_);
  has_one_moment_ = header.moment != 0;
  return true;
}

bool HistoryCensus::partition_begin(std::uint32_t partition, const StreamHead& head) {
  const std::optional<GroupRecord> record = decode_replicated(head.replicated);
  if (!record) return false;
  const Misdated& noted = misdated_.emplace_back(record->timeline.misdated());
  // Treat all revisions as wrongly dated if they are ahead of the backup's date and the timeline
  // does not say since when. If the backup is not one cluster-wide snapshot, check only the first
  // partition: the others were read later.
  const Revision late = date_ + kAheadOfBackupMax;
  if ((has_one_moment_ || oldest_.empty()) && record->last_revision > late &&
      (record->last_revision > noted.until || record->timeline.date() > late))
    misdated_.push_back({0, record->last_revision});
  oldest_[partition] = record->change_bound();
  newest_ = std::max(newest_, has_one_moment_ || oldest_.size() > 1 ? 0 : record->last_revision);
  return true;
}

bool HistoryCensus::entry(std::uint32_t partition, std::string_view key, std::string_view value) {
  if (const auto head = history_head_in(key, value)) {
    settings_[partition] = head->settings;
    if (head->on()) oldest_[partition] = std::min(oldest_[partition], head->floor);
  } else if (key.starts_with(static_cast<char>(Space::kQuota))) {
    quotas_.emplace(key.substr(2), decode_quota_record(value).value_or(QuotaRecord()));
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
  return Error(Errc::kConfiguration, "--at is before this backup's history, which begins at " +
                                         revision_time_text(oldest()) + ": use an earlier backup");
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

EngineResult<void> rewind_group(Engine& engine, const PartitionMap& map, raft::GroupId group,
                                Revision revision, const HistoryCensus& history,
                                RewindLosses& losses) {
  // A group below this level has no history, so covers() has ensured that it is unchanged.
  if (engine.level(group) < kCoordinationLevel) return {};
  if (auto done = GroupRewind(engine, group, revision, losses).run(history, map); !done)
    return done;
  for (;;) {  // Remove the state that was replaced.
    const auto more = engine.maintain();
    if (!more) return more.error();
    if (!*more) return {};
  }
}

}  // namespace cairn::kv
