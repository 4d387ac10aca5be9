#include "kv/engine/core/item_store.h"
#include "kv/command/codec/lifetime_word.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "kv/command/types/invariant.h"

namespace cairn::kv {
namespace {

/// The largest record that is cached for the history table after being read for its metadata.
constexpr std::size_t kReadRecordKeptMax = 4096;

/// Says whether the replaced item arrived by a handover. If so, this group has no event for its
/// put, and the key's watchers may not have asked this group for previous values yet.
bool was_put_elsewhere(const Group& group, const ChangeView& change) {
  if (!group.ownership) return false;
  const std::vector<Ownership::Change>& all = group.ownership->changes;
  for (auto at = all.rbegin(); at != all.rend() && at->revision > change.replaced; ++at)
    if (at->gained &&
        has_position(at->ranges, hash_bytes(hashed_part(change.key), group.ownership->owned.hash)))
      return true;
  return false;
}

bool is_part_of(std::string_view whole, std::string_view part) {
  constexpr std::less_equal<> kInOrder;
  return kInOrder(whole.data(), part.data()) &&
         kInOrder(part.data() + part.size(), whole.data() + whole.size());
}

}  // namespace

MetadataTable::Name ItemStore::name_of(const Group& group, std::string_view key) {
  const std::size_t end = std::min(expected_keys_.size(), first_expected_ + kExpectedMax);
  for (std::size_t i = first_expected_; i < end; ++i) {
    if (expected_keys_[i] != key) continue;
    // A large batch uses its keys in order, so the next search begins here.
    if (expected_keys_.size() > kExpectedMax) first_expected_ = i;
    return expected_names_[i];
  }
  return table_.name_of(group.id, group.record.generation, key);
}

std::string_view ItemStore::item_key(const Group& group, std::string_view key) {
  key_.assign(group.current_prefix);
  key_.append(key);
  return key_;
}

EngineResult<MetadataTable::Entry*> ItemStore::look_up(Group& group, std::string_view key) {
  const PriorLog::Finder finder = finder_;
  ++finder_.number;
  const MetadataTable::Name name = name_of(group, key);
  MetadataTable::Entry* entry = table_.find(name);
  if (entry == nullptr) {
    std::optional<MetadataTable::Entry> prior = priors_.recall(finder);
    if (!prior) {
      EngineResult<MetadataTable::Entry> read = read_metadata(group, key);
      if (!read) return read.error();
      prior = *read;
      if (group.needs_replaced && read->present() && value_.size() <= kReadRecordKeptMax &&
          !is_placed(value_))
        recent_.keep(name, read->word, value_);
    }
    entry = &table_.add(name);
    *entry = *prior;
  }
  // Log the metadata only if a replay would have to read it. Keys above the greatest need no read.
  if (entry->present() ? entry->mod_revision <= group.noted_upto
                       : !group.greatest_key || key <= *group.greatest_key)
    priors_.note(finder, *entry);
  return entry;
}

EngineResult<MetadataTable::Entry*> ItemStore::look_up(Group& group, std::string_view key,
                                                       std::string_view record) {
  const MetadataTable::Name name = name_of(group, key);
  if (MetadataTable::Entry* const known = table_.find(name)) return known;
  const EngineResult<MetadataTable::Entry> read = metadata_of(key, record);
  if (!read) return read.error();
  if (group.needs_replaced && !is_placed(record)) recent_.keep(name, read->word, record);
  return &(table_.add(name) = *read);
}

bool ItemStore::maybe_unwritten(const Group& group, std::string_view key) {
  const MetadataTable::Entry* const entry = peek(group, key);
  return entry != nullptr && table_.maybe_unwritten(*entry);
}

bool ItemStore::is_surely_absent(const Group& group, std::string_view key) {
  return (group.greatest_key && key > *group.greatest_key) ||
         (group.began_empty && !table_.may_have_evicted(name_of(group, key)));
}

bool ItemStore::changes_from_memory(const Group& group, std::string_view key) {
  const MetadataTable::Entry* const entry = peek(group, key);
  if (entry == nullptr) return is_surely_absent(group, key);
  if (!entry->present()) return true;
  return !group.needs_replaced &&
         !was_put_elsewhere(group, {.key = key, .replaced = entry->mod_revision}) &&
         (sink_ == nullptr || !sink_->wants_previous(group.id, key));
}

EngineResult<MetadataTable::Entry> ItemStore::read_metadata(Group& group, std::string_view key) {
  if (is_surely_absent(group, key)) return MetadataTable::Entry();
  ++counters_.table_misses;
  const EngineResult<bool> there = database_.get_stored(
      item_key(group, key), &value_, nullptr, group.needs_replaced ? kReadRecordKeptMax : 0);
  if (!there) return there.error();
  if (!*there) return MetadataTable::Entry();
  if (is_placed(value_)) {
    placed_key_ = key_;
    place_ = place_in(value_);
  }
  return metadata_of(key, value_);
}

EngineResult<MetadataTable::Entry> ItemStore::metadata_of(std::string_view key,
                                                          std::string_view record) const {
  const std::optional<ItemMeta> meta = parse_stored_item(record);
  if (!meta) return database_.corrupt();
  MetadataTable::Entry entry;
  entry.create_revision = meta->create_revision;
  entry.mod_revision = meta->mod_revision;
  entry.version = meta->version;
  entry.word = StateHash::word_of(key, *meta);
  entry.value_size = meta->value_size;
  return entry;
}

EngineResult<Item> ItemStore::read_item(Group& group, std::string_view key) {
  std::string record;
  const EngineResult<bool> there = database_.get(item_key(group, key), &record);
  if (!there) return there.error();
  if (!*there) throw BrokenInvariant("apply: the metadata table knows a key that is not there");
  std::optional<Item> item = to_item(key, std::move(record));
  if (!item) return database_.corrupt();
  return std::move(*item);
}

void ItemStore::tell_sink(Group& group, ChangeView change, const MetadataTable::Entry& before) {
  const bool present = before.present();
  change.replaced = present ? before.mod_revision : 0;
  change.create_revision = present ? before.create_revision : change.revision;
  change.version = (present ? before.version : 0) + (change.removed ? 0 : 1);
  if (!group.late_in_batch.empty() && change.revision < group.record.last_revision)
    change.late_at = group.record.last_revision;
  // Read the previous item only if the database has it. If this batch wrote the item, the sink has
  // just received that write.
  const bool stored =
      present && before.mod_revision <= group.published.revision.load(std::memory_order_relaxed) &&
      !std::ranges::contains(group.late_in_batch, before.mod_revision);
  if (!stored || !(was_put_elsewhere(group, change) || sink_->wants_previous(group.id, change.key)))
    return sink_->changed(group.id, change);
  const std::string* const recent =
      group.needs_replaced ? recent_.find(name_of(group, change.key), before.word) : nullptr;
  if (const auto meta = recent != nullptr ? parse_item_trailer(*recent) : std::nullopt) {
    change.has_previous = true;
    change.previous_value = std::string_view(*recent).substr(0, meta->value_size);
    change.previous_lease = meta->lease;
    return sink_->changed(group.id, change);
  }
  const EngineResult<Item> previous = read_item(group, change.key);
  if (previous) {
    change.has_previous = true;
    change.previous_value = previous->value;
    change.previous_lease = lifetime_word(*previous);
  }
  sink_->changed(group.id, change);
}

void ItemStore::put(Group& group, Revision revision, std::string_view key, std::string_view value,
                    MetadataTable::Entry& entry, std::uint64_t lifetime) {
  if (sink_ != nullptr)
    tell_sink(group, {.key = key, .value = value, .revision = revision, .lease = lifetime}, entry);
  const MetadataTable::Entry was = entry;
  const Revision replaced = entry.present() ? entry.mod_revision : 0;
  if (!entry.present()) {
    entry.create_revision = revision;
    entry.version = 0;
    if (group.greatest_key && key > *group.greatest_key) group.greatest_key->assign(key);
  }
  CAIRN_INVARIANT(!group.greatest_key || key <= *group.greatest_key,
                  "no item sorts after its group's greatest key");
  entry.mod_revision = revision;
  ++entry.version;
  table_.set_unwritten(entry);
  ItemMeta meta;
  meta.create_revision = entry.create_revision;
  meta.mod_revision = entry.mod_revision;
  meta.version = entry.version;
  meta.lease = lifetime;
  meta.value_size = static_cast<std::uint32_t>(value.size());
  entry.value_size = meta.value_size;
  meta.value_hash = hash128(value);
  const std::uint64_t key_hash = StateHash::key_hash(key);
  const std::uint64_t before = std::exchange(entry.word, StateHash::word_of(key_hash, meta));
  group.hash.change_item(key, key_hash, before ^ entry.word);
  const bool borrows = !group.needs_replaced && is_part_of(entry_bytes_, value);
  value_.assign(borrows ? "" : value);
  append_item_trailer(value_, meta);
  replace_record(item_key(group, key), was, {borrows ? value : "", value_});
  tell(group, {key, revision, was, entry}, value_);
  if (report_ == nullptr) return;
  report_->push_back({ItemChange::Kind::kPut, std::string(key), std::string(value),
                      entry.mod_revision, replaced, entry.create_revision, entry.version});
  report_->back().lease = lease_in_word(lifetime);
}

void ItemStore::remove(Group& group, Revision revision, std::string_view key,
                       MetadataTable::Entry& entry, bool expired) {
  if (sink_ != nullptr)
    tell_sink(group, {.key = key, .revision = revision, .removed = true, .expired = expired},
              entry);
  group.hash.change_item(key, StateHash::key_hash(key), entry.word);
  tell(group, {key, revision, entry, {}}, {});
  erase(group, key, entry);
  if (report_ == nullptr) return;
  report_->push_back({ItemChange::Kind::kRemove,
                      std::string(key),
                      {},
                      revision,
                      entry.mod_revision,
                      entry.create_revision,
                      entry.version});
  report_->back().expired = expired;
}

void ItemStore::remove_record(std::string_view full_key) {
  changes_.remove(full_key, full_key == placed_key_ ? std::exchange(place_, {}) : ValuePlace());
}

void ItemStore::erase(const Group& group, std::string_view key, MetadataTable::Entry& entry) {
  CAIRN_INVARIANT(entry.present(), "only an item that exists is removed");
  entry.word = 0;
  table_.set_unwritten(entry);
  const std::string_view full_key = item_key(group, key);
  remove_record(full_key);
  deleted_keys_.note(full_key);
  database_.garbage().note(full_key, full_key.size() + entry.value_size + kItemTrailerBytes);
  ++counters_.deletes;
}

void ItemStore::transfer(Group& group, std::string_view key, std::string_view record,
                         MetadataTable::Entry& entry) {
  const MetadataTable::Entry after =
      record.empty() ? MetadataTable::Entry() : metadata_of(key, record).value();
  if (after.word == entry.word) return;
  group.hash.change_item(key, StateHash::key_hash(key), entry.word ^ after.word);
  tell(group, {key, group.record.last_revision, entry, after, {}, true}, record);
  if (record.empty()) return erase(group, key, entry);
  replace_record(item_key(group, key), entry, {{}, record});
  if (group.greatest_key && key > *group.greatest_key) group.greatest_key->assign(key);
  entry.create_revision = after.create_revision;
  entry.mod_revision = after.mod_revision;
  entry.version = after.version;
  entry.word = after.word;
  entry.value_size = after.value_size;
  table_.set_unwritten(entry);
}

/// Overwrites a record. If the old value may be in a value file, the key is deleted first, because
/// the flush learns of dead values only from deletions. A value that shrinks much counts as
/// garbage, because such writes would take too long to cause a flush or a merge by themselves.
void ItemStore::replace_record(std::string_view full_key, const MetadataTable::Entry& before,
                               RecordBytes record) {
  if (before.present() && database_.value_files().may_hold(before.value_size))
    remove_record(full_key);
  changes_.put_parts(full_key, record);
  if (before.present() && before.value_size / 4 >= record.size())
    database_.garbage().note_space(full_key, before.value_size);
}

void ItemStore::tell(Group& group, ItemUpdate update, std::string_view record) {
  CAIRN_INVARIANT(group.touched, "a batch that changes an item carries its group's record");
  if (!update.transferred) {
    CAIRN_INVARIANT(group.owns(update.key), "a group changes only the keys that it owns");
    CAIRN_INVARIANT(!group.undecided.locks(update.key) ||
                        std::ranges::contains(group.late_in_batch, update.revision),
                    "only a transaction's outcome changes a locked key");
    group.last_removal = record.empty() ? group.record.last_revision : group.removal_bound();
    group.last_noted_change = group.record.last_change = group.record.last_revision;
  }
  MetadataTable::Name name;
  if (group.needs_replaced) {
    name = name_of(group, update.key);
    if (update.before.present()) update.replaced = replaced_record(group, update, name);
  }
  for (ItemObserver* const observer : group.observers) observer->item_changed(update, changes_);
  if (!group.needs_replaced) return;
  record.empty() ? recent_.forget(name) : recent_.keep(name, update.after.word, record);
}

/// Returns the record that an update replaces. All puts of this batch are among the recent records,
/// so any other record is in the database.
std::string_view ItemStore::replaced_record(Group& group, const ItemUpdate& update,
                                            const MetadataTable::Name& name) {
  if (const std::string* const recent = recent_.find(name, update.before.word)) return *recent;
  const EngineResult<bool> there = database_.get(item_key(group, update.key), &replaced_);
  if (there && *there) return replaced_;
  failure_ = there ? make_error_code(database_.corrupt()) : there.error();
  return {};
}

}  // namespace cairn::kv
