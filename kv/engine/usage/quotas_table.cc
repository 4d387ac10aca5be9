// The table of quotas: for each prefix that has one, its limit, this partition's share of it, and
// what is used here. All records are in memory and follow every change of an item. A group without
// quotas is neither observed nor checked.
//
// Items from before a quota existed are counted in key order, one step per entry. Meanwhile `used`
// covers the keys below the point reached.
#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/command/codec/limits.h"
#include "kv/command/codec/quota_command.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/item_observer.h"
#include "kv/engine/core/item_store.h"
#include "kv/engine/core/quota_check.h"
#include "kv/engine/core/table.h"
#include "kv/engine/usage/quota_records.h"

namespace cairn::kv {
namespace {

static_assert(Space{kQuotaTable} == Space::kQuota);

Volume volume_of(std::string_view key, const MetadataTable::Entry& item) {
  return item.present() ? Volume{1, key.size() + item.value_size} : Volume();
}

class QuotaTable final : public Table, public ItemObserver, public QuotaCheck {
 public:
  explicit QuotaTable(Group& group)
      : group_(group), space_(group.prefix(Space::kQuota) + kQuotaKeyLead) {}

  EngineResult<void> load(const Database& database, std::uint32_t count) override;
  EngineResult<Answer> apply(Applying& entry) override;
  std::uint32_t count() const override { return static_cast<std::uint32_t>(quotas_.size()); }
  void save(Changes& changes) override;
  EngineResult<std::string> obstacle_to(Applying& entry, HandoverPhase wanted) override;
  EngineResult<void> phase_changed(Applying& entry, HandoverPhase before) override;
  EngineResult<std::string> summary(Applying& entry) override;
  EngineResult<void> inherit(Applying& entry, std::string_view summary) override;
  bool reads_database(const Command* next, ItemStore& /*items*/) const override {
    return next != nullptr && next->kind == CommandKind::kTable && next->table == kQuotaTable;
  }

  void item_changed(const ItemUpdate& update, Changes& changes) override;
  EngineResult<std::optional<Answer>> refusal(Applying& entry,
                                              const std::vector<IntendedWrite>& writes) override;
  std::vector<ReportedQuota> quotas_on(const KeySet& keys) override;
  void forfeit(const ForfeitedShare& share) override;

 private:
  struct Held {
    std::string prefix;
    QuotaRecord record;
    Held* outer = nullptr;   // the innermost quota that encloses this prefix
    std::uint64_t word = 0;  // the record's contribution to the state hash
    bool unsaved = false;
  };
  /// The volume of a command's written keys below one quota's prefix, before and after the command.
  struct Effect {
    const Held* quota = nullptr;
    Volume before{}, after{};
    Volume growth() const {
      return {after.keys - std::min(before.keys, after.keys),
              after.bytes - std::min(before.bytes, after.bytes)};
    }
  };

  Held* innermost(std::string_view key);
  /// Returns the quota's record with what prepared transactions may still add counted as used.
  QuotaRecord with_reserved(const Held& quota) const;
  EngineResult<std::vector<Effect>> effects_of(Applying& entry,
                                               const std::vector<IntendedWrite>& writes);
  EngineResult<void> update(Applying& entry, const QuotaCommand& command, Held& quota);
  EngineResult<void> count_some(const Database& database, Held& quota, Volume& visited);
  Held& add(const std::string& prefix);
  void drop(Held& quota, Changes& changes);
  void relink();
  void publish();
  void changed(Held& quota);
  std::uint64_t word_of(const Held& quota);
  std::string_view encoded(const QuotaRecord& record);

  Group& group_;
  const std::string space_;
  std::map<std::string, Held, std::less<>> quotas_;
  std::vector<Held*> unsaved_;
  bool commanded_ = false;  // this batch has a quota command or a handover's phase change
  std::string key_, scratch_;
};

bool accepts_quota(const TableRecord& record) {
  return record.key.starts_with(kQuotaKeyLead) && record.key.size() <= kCommandKeyBytesMax + 1 &&
         decode_quota_record(record.value).has_value();
}

EngineResult<void> QuotaTable::load(const Database& database, std::uint32_t count) {
  Cursor cursor(database, space_, nullptr, false);
  for (; cursor.valid(); cursor.next()) {
    const std::optional<QuotaRecord> record = decode_quota_record(cursor.value());
    if (!record) return database.corrupt();
    const std::string prefix(cursor.key());
    Held& quota = quotas_[prefix] = {prefix, *record};
    quota.word = word_of(quota);
  }
  if (auto done = cursor.status(); !done) return done;
  if (quotas_.size() != count) return database.corrupt();
  relink();
  publish();
  return {};
}

/// Returns the quota with the longest prefix of `key`, or null. Any such prefix is also a prefix of
/// the last quota that sorts before the key, so the search goes outwards from there.
QuotaTable::Held* QuotaTable::innermost(std::string_view key) {
  const auto after = quotas_.upper_bound(key);
  Held* quota = after == quotas_.begin() ? nullptr : &std::prev(after)->second;
  while (quota != nullptr && !key.starts_with(quota->prefix)) quota = quota->outer;
  return quota;
}

QuotaRecord QuotaTable::with_reserved(const Held& quota) const {
  QuotaRecord record = quota.record;
  for (const auto& [revision, txn] : group_.undecided.prepared()) {
    for (const ReservedGrowth& growth : txn->growth) {
      if (!growth.key.starts_with(quota.prefix)) continue;
      record.used.keys += growth.keys;
      record.used.bytes += growth.bytes;
    }
  }
  return record;
}

void QuotaTable::relink() {
  Held* last = nullptr;
  for (auto& [prefix, quota] : quotas_) {
    while (last != nullptr && !prefix.starts_with(last->prefix)) last = last->outer;
    quota.outer = std::exchange(last, &quota);
  }
  std::erase(group_.observers, this);
  if (!quotas_.empty()) group_.observers.push_back(this);
  group_.quota_check = quotas_.empty() ? nullptr : this;
}

// --- writes of items ---------------------------------------------------------------------------

void QuotaTable::item_changed(const ItemUpdate& update, Changes& /*changes*/) {
  const Volume before = volume_of(update.key, update.before);
  const Volume after = volume_of(update.key, update.after);
  if (before == after || update.transferred) return;
  for (Held* quota = innermost(update.key); quota != nullptr; quota = quota->outer) {
    QuotaRecord& record = quota->record;
    const auto follow = [&](Volume& sum, const std::optional<std::string>& uncounted) {
      if (uncounted && update.key.substr(quota->prefix.size()) >= *uncounted) return;
      for (const auto measure : kMeasures) sum.*measure += after.*measure - before.*measure;
    };
    follow(record.used, record.uncounted);
    if (record.leaving && group_.ownership && group_.ownership->handover.keys.contains(update.key))
      follow(record.leaving->used, record.leaving->uncounted);
    changed(*quota);
  }
}

EngineResult<std::vector<QuotaTable::Effect>> QuotaTable::effects_of(
    Applying& entry, const std::vector<IntendedWrite>& writes) {
  std::map<std::string_view, IntendedWrite> last_writes;
  for (const IntendedWrite& write : writes)
    if (innermost(write.key) != nullptr) last_writes[write.key] = write;
  std::vector<Effect> effects;
  for (const auto& [key, write] : last_writes) {
    const auto known = entry.items.look_up(group_, key);
    if (!known) return known.error();
    const Volume before = volume_of(key, **known);
    const Volume after = write.removes ? Volume() : Volume{1, key.size() + write.value_bytes};
    for (const Held* quota = innermost(key); quota != nullptr; quota = quota->outer) {
      // Search backwards: the keys come in order, so a quota that was seen before is near the end.
      const auto met = std::find_if(effects.rbegin(), effects.rend(),
                                    [quota](const Effect& one) { return one.quota == quota; });
      Effect& effect = met != effects.rend() ? *met : effects.emplace_back(Effect{quota});
      for (const auto measure : kMeasures) {
        effect.before.*measure += before.*measure;
        effect.after.*measure += after.*measure;
      }
    }
  }
  return effects;
}

EngineResult<std::optional<Answer>> QuotaTable::refusal(Applying& entry,
                                                        const std::vector<IntendedWrite>& writes) {
  if (entry.fits_quotas) return std::optional<Answer>();
  const auto effects = effects_of(entry, writes);
  if (!effects) return effects.error();
  std::optional<Answer> refused;
  for (const Effect& effect : *effects) {
    const QuotaRecord record = with_reserved(*effect.quota);
    if (const char* bound = bound_passed(record.used, effect.growth(), record.limit)) {
      refused = quota_exceeded_answer(bound, effect.quota->prefix, record.limit);
      break;
    }
    if (!refused && bound_passed(record.used, effect.growth(), record.share) != nullptr)
      refused = shortfall_answer({effect.quota->prefix, effect.growth()});
  }
  // Do not store a refusal: the same command and idempotency key may succeed once there is room.
  if (refused) entry.may_repeat = true;
  return refused;
}

std::vector<ReportedQuota> QuotaTable::quotas_on(const KeySet& keys) {
  std::vector<ReportedQuota> found;
  for (const auto& [prefix, quota] : quotas_)
    if (keys.overlaps(range_of_prefix(prefix)))
      found.push_back({prefix, std::string(encoded(with_reserved(quota)))});
  return found;
}

void QuotaTable::forfeit(const ForfeitedShare& share) {
  const auto found = quotas_.find(share.prefix);
  if (found == quotas_.end()) return;
  QuotaRecord& record = found->second.record;
  record.ballot = std::max(record.ballot, share.ballot);
  for (const auto measure : kMeasures)
    if (record.share.*measure != kUnlimited) record.share.*measure = 0;
  changed(found->second);
}

// --- the table's own commands ------------------------------------------------------------------

EngineResult<Answer> QuotaTable::apply(Applying& entry) {
  using Kind = QuotaCommand::Kind;
  if (!entry.is_for(Space::kQuota)) return entry.pass_on();
  std::optional<QuotaCommand> command = decode_quota_command(entry.command.record);
  if (!command) return refused_with(Errc::kBadRequest);
  if (command->kind <= Kind::kBegin) command->ballot = entry.revision;
  commanded_ = true;
  Answer answer = entry.applied();

  const auto found = quotas_.find(command->prefix);
  if (found == quotas_.end()) {
    const bool counts = command->kind == Kind::kCount || command->kind == Kind::kFreeze;
    if (command->kind == Kind::kGrant || (counts && command->at_home))
      return refused_with(Errc::kTxnConflict);
    if (!counts && command->kind != Kind::kSet) return answer;
    if (!counts && quotas_.size() >= kQuotasMax) return refused_with(Errc::kTooLarge);
  } else if (command->ballot < found->second.record.ballot ||
             (command->kind == Kind::kGrant && command->ballot != found->second.record.ballot)) {
    return refused_with(Errc::kTxnConflict);
  } else if (command->kind == Kind::kDrop) {
    drop(found->second, entry.changes);
    return answer;
  }

  Held& quota = found != quotas_.end() ? found->second : add(command->prefix);
  if (auto done = update(entry, *command, quota); !done) return done.error();
  changed(quota);
  answer.record = encoded(with_reserved(quota));
  return answer;
}

EngineResult<void> QuotaTable::update(Applying& entry, const QuotaCommand& command, Held& quota) {
  using Kind = QuotaCommand::Kind;
  QuotaRecord& record = quota.record;
  record.ballot = command.ballot;
  Volume visited;
  switch (command.kind) {
    case Kind::kSet:
      record.state = QuotaRecord::State::kChanging;
      record.limit = command.volume;
      break;
    case Kind::kRemove:
      record.state = QuotaRecord::State::kRemoving;
      break;
    case Kind::kFreeze:
      for (const auto measure : kMeasures)
        record.share.*measure = command.volume.*measure == kUnlimited ? kUnlimited : 0;
      [[fallthrough]];
    case Kind::kCount:
      record.limit = command.volume;
      return count_some(entry.database, quota, visited);
    case Kind::kGrant:
      record.state = QuotaRecord::State::kSettled;
      record.share = command.volume;
      break;
    case Kind::kBegin:
    case Kind::kDrop:
      break;
  }
  return {};
}

/// Counts more of the quota's items. The database holds all earlier entries, and the current entry
/// changes no item.
EngineResult<void> QuotaTable::count_some(const Database& database, Held& quota, Volume& visited) {
  return count_items(database, group_, quota.prefix,
                     group_.ownership ? &group_.ownership->owned : nullptr, quota.record.uncounted,
                     quota.record.used, visited);
}

QuotaTable::Held& QuotaTable::add(const std::string& prefix) {
  Held& quota = quotas_[prefix];
  quota.prefix = prefix;
  quota.record.uncounted.emplace();
  relink();
  return quota;
}

void QuotaTable::drop(Held& quota, Changes& changes) {
  group_.hash.toggle_other(quota.word);
  changes.remove(space_ + quota.prefix);
  std::erase(unsaved_, &quota);
  quotas_.erase(quotas_.find(quota.prefix));
  relink();
}

/// Updates the state hash for a changed quota. The hash changes with every entry, whereas the
/// record is written once per batch.
void QuotaTable::changed(Held& quota) {
  const std::uint64_t word = word_of(quota);
  group_.hash.toggle_other(std::exchange(quota.word, word) ^ word);
  if (!std::exchange(quota.unsaved, true)) unsaved_.push_back(&quota);
}

std::uint64_t QuotaTable::word_of(const Held& quota) {
  key_.assign(1, kQuotaKeyLead).append(quota.prefix);
  return StateHash::record_word(Space::kQuota, key_, encoded(quota.record));
}

/// Encodes the record into `scratch_`. The result is valid until the next call.
std::string_view QuotaTable::encoded(const QuotaRecord& record) {
  scratch_.clear();
  append_quota_record(scratch_, record);
  return scratch_;
}

void QuotaTable::save(Changes& changes) {
  for (Held* const quota : unsaved_) {
    quota->unsaved = false;
    changes.put(space_ + quota->prefix, encoded(quota->record));
  }
  unsaved_.clear();
  if (std::exchange(commanded_, false)) publish();
}

void QuotaTable::publish() {
  const bool pending = std::any_of(quotas_.begin(), quotas_.end(), [](const auto& quota) {
    return quota.second.record.state != QuotaRecord::State::kSettled;
  });
  group_.published.quotas_pending.store(pending, std::memory_order_relaxed);
}

// --- handovers ---------------------------------------------------------------------------------

/// Delays a handover's freeze until the moving keys are counted. Each call counts some more.
EngineResult<std::string> QuotaTable::obstacle_to(Applying& entry, HandoverPhase wanted) {
  const HashedKeys& moving = group_.ownership->handover.keys;
  Volume visited;
  for (auto& [prefix, quota] : quotas_) {
    if (wanted != HandoverPhase::kFrozen || !moving.contains_any(range_of_prefix(prefix))) continue;
    auto& leaving = quota.record.leaving;
    if (!leaving) leaving = QuotaRecord::Leaving{.uncounted = std::string()};
    auto counted = count_some(entry.database, quota, visited);
    if (counted)
      counted = count_items(entry.database, group_, prefix, &moving, leaving->uncounted,
                            leaving->used, visited);
    if (!counted) return counted.error();
    changed(quota);
    if (quota.record.uncounted || leaving->uncounted)
      return std::string("the keys under a quota are being counted");
  }
  return std::string();
}

EngineResult<void> QuotaTable::phase_changed(Applying& entry, HandoverPhase before) {
  const Ownership& now = *group_.ownership;
  const bool released =
      before == HandoverPhase::kFrozen && now.handover.phase == HandoverPhase::kDone;
  commanded_ = true;
  for (auto at = quotas_.begin(); at != quotas_.end();) {
    Held& quota = at++->second;
    if (!quota.record.leaving) continue;
    follow_phase(quota.record, before, now.handover.phase);
    if (released && !now.owned.contains(quota.prefix))
      quota.record.state = QuotaRecord::State::kSettled;
    changed(quota);
    const bool is_tagged = hashed_part(quota.prefix) != quota.prefix;
    if (released && is_tagged) drop(quota, entry.changes);
  }
  return {};
}

EngineResult<std::string> QuotaTable::summary(Applying& /*entry*/) {
  QuotaRecords given;
  for (const auto& [prefix, quota] : quotas_)
    if (quota.record.leaving) given.emplace(prefix, quota.record);
  return encode_quota_records(given);
}

/// Merges in the sending group's quotas. A quota exists if the partition to which its prefix hashes
/// has its record. A group without keys first drops its own records, which may be stale.
EngineResult<void> QuotaTable::inherit(Applying& entry, std::string_view summary) {
  const QuotaRecords given = decode_quota_records(summary).value_or(QuotaRecords());
  const HashedKeys &owned = group_.ownership->owned, &moving = group_.ownership->handover.keys;
  for (auto at = quotas_.begin(); at != quotas_.end();) {
    Held& quota = at++->second;
    const bool unheard_of =
        !given.contains(quota.prefix) && moving.contains_any(range_of_prefix(quota.prefix));
    if (owned.ranges.empty() || (unheard_of && moving.contains(quota.prefix))) {
      drop(quota, entry.changes);
    } else if (unheard_of) {
      add_given(quota.record, nullptr, false);
      changed(quota);
    }
  }
  for (const auto& [prefix, record] : given) {
    if (!quotas_.contains(prefix)) {
      if (owned.contains(prefix)) continue;
      QuotaRecord& fresh = add(prefix).record;
      fresh.limit = record.limit;
      for (const auto measure : kMeasures)
        if (record.share.*measure != kUnlimited) fresh.share.*measure = 0;
      if (!owned.contains_any(range_of_prefix(prefix))) fresh.uncounted.reset();
    }
    add_given(quotas_.at(prefix).record, &record, moving.contains(prefix));
    changed(quotas_.at(prefix));
  }
  return {};
}

}  // namespace

TableType quotas_table() {
  return {.first_space = Space::kQuota,
          .last_space = Space::kQuota,
          .since = kAccessLevel,
          .make = make_table<QuotaTable>,
          .accepts = accepts_quota,
          .hash = hash_whole_record};
}

}  // namespace cairn::kv
