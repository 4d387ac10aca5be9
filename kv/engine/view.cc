#include "kv/engine/view.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <utility>

#include "kv/command/codec/lease_id.h"
#include "kv/command/codec/lifetime_word.h"
#include "kv/command/util/range.h"
#include "kv/engine/core/digest.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/history/past_view.h"
#include "kv/engine/storage/common/hash.h"
#include "kv/engine/usage/usage_view.h"

namespace cairn::kv {
namespace {

using Page = EngineView::Page;
using Range = EngineView::Range;

/// Bounds what one page reads of items that the group does not own.
constexpr std::size_t kPassedBytesMax = 1u << 20;

/// A freeze leaves only the owner of the frozen keys open.
EngineResult<void> check_owned_at(const Ownership& ownership, std::string_view key,
                                  Revision revision) {
  if (ownership.frozen() && !ownership.in_transit(key))
    revision = std::min(revision, ownership.handover.frozen_at);
  const EngineResult<HashedKeys> owned = ownership.owned_at(revision);
  if (!owned) return owned.error();
  if (!owned->contains(key)) return EngineError::kMoved;
  return {};
}

/// A cursor moves away from where go_to_first() has put it, so only the far end is checked.
bool within(const Range& range, std::string_view key) {
  return range.reverse ? key >= range.start : range.end.empty() || key < range.end;
}

void go_to_first(Cursor& cursor, const Range& range) {
  cursor.stop_at(range.reverse ? range.start : range.end);
  if (range.reverse) {
    cursor.seek_below(range.end);
  } else {
    cursor.seek(range.start);
  }
}

/// Makes room for a usual page, if all its items are like the first one.
void expect_more_like(std::size_t item_bytes, const Range& range, Page& page) {
  constexpr std::size_t kItems = 1024, kBytes = 288u << 10;
  const std::size_t items = range.limit == 0 ? kItems : std::min<std::size_t>(range.limit, kItems);
  page.items.reserve(items, std::min(items * item_bytes, kBytes));
}

/// Notes a record in the page, and sets its last key only in a count. Returns the record's bytes,
/// or nullopt if it is damaged. `from` is the cursor that has the record, or null.
std::optional<std::size_t> visit(std::string_view key, std::string_view record, const Range& range,
                                 Page& page, const Cursor* from) {
  ++page.count;
  if (range.count_only) {
    page.last_key.assign(key);
    return key.size() + record.size();
  }
  const std::optional<ItemMeta> meta = parse_stored_item(record);
  if (!meta) return std::nullopt;
  const std::string_view value = record.substr(0, range.keys_only ? 0 : meta->value_size);
  const auto is_sound = [&] { return hash128(value) == meta->value_hash; };
  if (!range.keys_only && !(from != nullptr ? from->check_once(is_sound) : is_sound()))
    return std::nullopt;
  if (page.items.empty()) expect_more_like(key.size() + value.size(), range, page);
  page.items.add(
      {key, value, meta->create_revision, meta->mod_revision, meta->version, meta->lease});
  return key.size() + value.size() + kItemTrailerBytes;
}

}  // namespace

EngineResult<std::optional<Item>> read_item_at(const Database& database, const Moment& moment,
                                               raft::GroupId group, std::uint64_t generation,
                                               std::string_view key) {
  boost::container::small_vector<char, 256> bytes(kSpacePrefixBytes + key.size(),
                                                  boost::container::default_init);
  store_space_prefix(group, generation, Space::kCurrent, bytes.data());
  key.copy(bytes.data() + kSpacePrefixBytes, key.size());
  const std::string_view full_key(bytes.data(), bytes.size());
  std::string record;
  const EngineResult<bool> found =
      moment ? database.get(full_key, &record, moment) : database.get_cached(full_key, &record);
  if (!found) return found.error();
  if (!*found) return std::optional<Item>();
  std::optional<Item> item = to_item(key, std::move(record));
  if (!item) return database.corrupt();
  return item;
}

EngineResult<std::chrono::milliseconds> TtlCountdown::left_of(std::string_view key,
                                                              std::chrono::milliseconds ttl) const {
  std::string bytes;
  const EngineResult<bool> found =
      database.get(space_prefix(group, generation, Space::kKeyLife).append(key), &bytes, moment);
  if (!found) return found.error();
  KeyLifeRecord life;  // Without a moment, the key may have expired since its item was read.
  if (*found && !decode_record(bytes, life)) return database.corrupt();
  return life.left_of(ttl, now_ms);
}

EngineResult<void> TtlCountdown::apply_to(Item& item) const {
  if (item.ttl.count() == 0) return {};
  const auto left = left_of(item.key, item.ttl);
  if (!left) return left.error();
  item.ttl = *left;
  return {};
}

EngineResult<void> TtlCountdown::apply_to(PackedItems& items) const {
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (items.ttl_of(i).count() == 0) continue;
    const auto left = left_of(items[i].key, items.ttl_of(i));
    if (!left) return left.error();
    items.set_ttl(i, *left);
  }
  return {};
}

EngineResult<bool> TtlCountdown::has_expired(std::string_view key, std::uint64_t lifetime) const {
  if (lifetime == 0) return false;
  const LeaseId id = lease_in_word(lifetime);
  std::string full_key = space_prefix(group, generation, id != 0 ? Space::kLease : Space::kKeyLife);
  full_key += id != 0 ? numbered_key(id) : std::string(key);
  std::string bytes;
  const EngineResult<bool> found = database.get(full_key, &bytes, moment);
  if (!found || !*found) return found;
  KeyLifeRecord life;
  LeaseRecord lease;
  if (!(id != 0 ? decode_record(bytes, lease) : decode_record(bytes, life)))
    return {boost::system::in_place_error, database.corrupt()};
  if (id == 0) return life.deadline_ms <= now_ms;
  const raft::GroupId home = partition_group(home_of(id));
  if (lease.ended() || lease.branch == 0 || home == group)
    return lease.ended() || lease.deadline_ms <= now_ms;
  // Only the granting partition knows the deadline of a lease.
  const EngineResult<GroupRecord> head = read_group(database, moment, home);
  if (!head && head.error() == EngineError::kNoGroup) return false;
  if (!head) return {boost::system::in_place_error, head.error()};
  const std::uint64_t home_ms = groups.shown_time_ms(home, head->lease_elapsed, groups.clock_ms());
  return TtlCountdown{database, groups, moment, home, head->generation, home_ms}.has_expired(
      key, lifetime);
}

EngineResult<void> TtlCountdown::hide_if_expired(std::optional<Item>& item) const {
  if (!item) return {};
  const EngineResult<bool> expired = has_expired(item->key, lifetime_word(*item));
  if (!expired) return expired.error();
  if (*expired) item.reset();
  return {};
}

std::shared_ptr<SnapshotView::Heads> SnapshotView::NewestHeads::of(const FrozenDatabase& state) {
  const std::lock_guard lock(mutex_);
  if (!heads_ || at_ != state.buffer.at) heads_ = std::make_shared<Heads>();
  at_ = state.buffer.at;
  return heads_;
}

/// The disk is read without the lock, so that a slow read holds up no other view.
EngineResult<const SnapshotView::Head*> SnapshotView::head(raft::GroupId group) const {
  std::unique_lock lock(heads_->mutex);
  if (const auto known = heads_->read.find(group); known != heads_->read.end())
    return &known->second;
  lock.unlock();
  EngineResult<GroupRecord> record = read_group(database_, moment(), group);
  if (!record) return record.error();
  EngineResult<OwnershipPtr> ownership = read_ownership(database_, moment(), group, *record);
  if (!ownership) return ownership.error();
  lock.lock();
  return &heads_->read.emplace(group, Head{std::move(*record), std::move(*ownership)})
              .first->second;
}

boost::system::result<std::optional<Item>> SnapshotView::get(raft::GroupId group,
                                                             std::string_view key) const {
  const auto known = head(group);
  if (!known) return known.error();
  const Head* const record = *known;
  if (record->ownership && !record->ownership->owned.contains(key)) return EngineError::kMoved;
  const Moment frozen = moment();
  auto item = read_item_at(database_, frozen, group, record->generation, key);
  if (!item || !*item) return item;
  const TtlCountdown ttls{database_,
                          groups_,
                          frozen,
                          group,
                          record->generation,
                          groups_.shown_time_ms(group, record->lease_elapsed, made_at_ms_)};
  if (auto done = ttls.apply_to(**item); !done) return done.error();
  if (hides_expired_)
    if (auto done = ttls.hide_if_expired(*item); !done) return done.error();
  return item;
}

EngineResult<Revision> SnapshotView::oldest(raft::GroupId group, const Head& record) const {
  const auto history = read_history_head(database_, moment(),
                                         space_prefix(group, record.generation, Space::kOldItem));
  if (!history) return history.error();
  return oldest_answerable(history->value_or(HistoryHead()).oldest(record), record.ownership);
}

EngineResult<void> SnapshotView::check_gaps(raft::GroupId group, const GroupRecord& record,
                                            Revision revision) const {
  if (gaps_.contain(group, revision, record.last_revision)) return EngineError::kCompacted;
  if (record.counts.of(kGapSpace) == 0) return {};
  const auto shared = read_shared_gaps(database_, moment(), group, record.generation);
  if (!shared) return shared.error();
  for (const RevisionGap& gap : *shared)
    if (gap.contains(revision, record.last_revision)) return EngineError::kCompacted;
  return {};
}

EngineResult<void> SnapshotView::check_kept(raft::GroupId group, const Head& record,
                                            Revision revision) const {
  if (revision > record.last_revision) return EngineError::kNotReached;
  if (auto own = check_gaps(group, record, revision); !own) return own;
  if (revision >= record.last_change) return {};
  const EngineResult<Revision> kept_from = oldest(group, record);
  if (!kept_from) return kept_from.error();
  if (revision < *kept_from) return EngineError::kCompacted;
  return {};
}

boost::system::result<std::optional<Item>> SnapshotView::get_at(raft::GroupId group,
                                                                std::string_view key,
                                                                Revision revision) const {
  const auto known = head(group);
  if (!known) return known.error();
  const Head* const record = *known;
  if (record->ownership && revision <= record->last_revision)
    if (auto owned = check_owned_at(*record->ownership, key, revision); !owned)
      return owned.error();
  if (auto kept = check_kept(group, *record, revision); !kept) return kept.error();
  if (hides_expired_ && revision >= record->last_change) return get(group, key);
  return get_past(group, *record, key, revision);
}

boost::system::result<std::optional<Item>> SnapshotView::get_before(raft::GroupId group,
                                                                    std::string_view key,
                                                                    Revision revision) const {
  const auto known = head(group);
  if (!known) return known.error();
  const Head* const record = *known;
  if (auto kept = check_kept(group, *record, revision); !kept) return kept.error();
  const auto history = read_history_head(database_, moment(),
                                         space_prefix(group, record->generation, Space::kOldItem));
  if (!history) return history.error();
  if (!*history || !(*history)->on() || revision <= (*history)->floor)
    return EngineError::kCompacted;
  return get_past(group, *record, key, revision - 1);
}

EngineResult<std::optional<Item>> SnapshotView::get_past(raft::GroupId group,
                                                         const GroupRecord& record,
                                                         std::string_view key,
                                                         Revision revision) const {
  const Moment frozen = moment();
  auto present = read_item_at(database_, frozen, group, record.generation, key);
  if (!present || revision >= record.last_change) return present;
  if (*present && (*present)->mod_revision <= revision) return present;
  OldItems old_items(database_, frozen, group, record.generation, revision);
  std::optional<OldItems::Later> later;
  if (*present) later = {(*present)->create_revision, (*present)->mod_revision};
  const auto link = old_items.find(key, later);
  if (!link) return link.error();
  if (!*link) return std::optional<Item>();
  EngineResult<std::string> old = old_items.read(key, **link);
  if (!old) return old.error();
  std::optional<Item> item = to_item(key, std::move(*old));
  if (!item) return database_.corrupt();
  return item;
}

EngineResult<Page> SnapshotView::scan_past(raft::GroupId group, const GroupRecord& record,
                                           const Range& range, const Shown& shown) const {
  Page page;
  std::size_t bytes = 0;
  const Moment frozen = moment();
  PastCursor cursor(database_, frozen, group, record.generation, range);
  for (;;) {
    const EngineResult<bool> found = cursor.advance();
    if (!found) return found.error();
    if (!*found) break;
    const bool existed = cursor.existed() && (!shown || shown->contains(cursor.key()));
    const bool full = range.limit != 0 && page.count == range.limit;
    page.more = (full && existed) || bytes > range.bytes_max;
    if (page.more) return page;
    if (!existed || range.count_only) {
      page.count += existed ? 1 : 0;
      page.last_key = cursor.key();
      bytes += cursor.key().size() + kItemTrailerBytes;
      continue;
    }
    const EngineResult<std::string_view> item = cursor.record();
    if (!item) return item.error();
    const std::optional<std::size_t> visited = visit(cursor.key(), *item, range, page, nullptr);
    if (!visited) return database_.corrupt();
    page.last_key = cursor.key();
    bytes += *visited;
  }
  page.last_key.clear();
  return page;
}

EngineResult<SnapshotView::Shown> SnapshotView::shown_by(const Head& record, const Range& range) {
  if (!record.ownership) return Shown();
  const Ownership& ownership = *record.ownership;
  const auto suffice = [&range](const HashedKeys& owned) {
    const KeyRange keys{range.start, range.end};
    return !range.whole || keys.empty() || owned.contains_all(keys);
  };
  if (!suffice(ownership.owned)) return EngineError::kMoved;
  if (range.revision == 0)
    return ownership.stores_foreign_items() ? Shown(ownership.owned) : Shown();
  EngineResult<HashedKeys> then = ownership.owned_at(range.revision);
  if (!then) return then.error();
  if (!suffice(*then)) return EngineError::kCompacted;
  if (range.revision >= record.last_change && !ownership.stores_foreign_items()) return Shown();
  return Shown(std::move(*then));
}

boost::system::result<Page> SnapshotView::scan(raft::GroupId group, const Range& range) const {
  const auto known = head(group);
  if (!known) return known.error();
  const Head* const record = *known;
  if (range.revision > record->last_revision) return EngineError::kNotReached;
  const EngineResult<Shown> shown = shown_by(*record, range);
  if (!shown) return shown.error();
  if (const Shown& keys = *shown; keys && keys->ranges.empty()) return Page();
  if (range.revision != 0) {
    // Each group's window ends by its own clock, so only a group that had the keys may refuse.
    if (const Shown& keys = *shown; keys && !keys->contains_any({range.start, range.end}) &&
                                    check_gaps(group, *record, range.revision))
      return Page();
    if (auto kept = check_kept(group, *record, range.revision); !kept) return kept.error();
    if (range.revision < record->last_change) return scan_past(group, *record, range, *shown);
  }
  return scan_present(group, *record, range, *shown);
}

/// A group that also stores keys of other groups, as during a split, is left to scan().
std::unique_ptr<ItemCursor> SnapshotView::cursor(raft::GroupId group, const Range& range) const {
  const Head* const record = lasting_ && !hides_expired_ ? head_or_null(group) : nullptr;
  if (record == nullptr) return nullptr;
  if (const EngineResult<Shown> shown = shown_by(*record, range); !shown || *shown) return nullptr;
  return ItemCursor::open(database_, *lasting_,
                          space_prefix(group, record->generation, Space::kCurrent),
                          {range.start, range.end}, range.keys_only);
}

ParkedCursor SnapshotView::cursor_for(const std::string& prefix, const Range& range,
                                      const Moment& frozen) const {
  const bool fills_cache = !range.count_only;
  ParkedCursor parked = lasting_ ? lasting_->take_parked() : ParkedCursor();
  if (parked.cursor && !range.reverse && parked.fills_cache == fills_cache &&
      parked.from.starts_with(prefix) &&
      std::string_view(parked.from).substr(prefix.size()) == range.start) {
    parked.cursor->stop_at(range.end);
    return parked;
  }
  parked.fills_cache = fills_cache;
  parked.cursor =
      std::make_shared<Cursor>(database_, prefix, frozen, fills_cache, Cursor::Begin::kNowhere);
  parked.cursor->leave_values_in_files();
  go_to_first(*parked.cursor, range);
  return parked;
}

EngineResult<Page> SnapshotView::scan_present(raft::GroupId group, const GroupRecord& record,
                                              const Range& range, const Shown& shown) const {
  const Moment frozen = moment();
  Page page;
  if (range.count_only && !shown && !hides_expired_ && range.end == prefix_end(range.start)) {
    const auto counted = counted_keys(database_, frozen, group, record, range.start);
    if (!counted) return counted.error();
    page.count = counted->value_or(0);
    if (*counted) return page;
  }
  std::size_t bytes = 0, passed = 0;
  const std::string prefix = space_prefix(group, record.generation, Space::kCurrent);
  ParkedCursor kept = cursor_for(prefix, range, frozen);
  Cursor& cursor = *kept.cursor;
  const TtlCountdown ttls{database_,
                          groups_,
                          frozen,
                          group,
                          record.generation,
                          groups_.shown_time_ms(group, record.lease_elapsed, made_at_ms_)};
  for (; cursor.valid() && within(range, cursor.key());
       range.reverse ? cursor.prev() : cursor.next()) {
    const auto meta = hides_expired_ ? parse_stored_item(cursor.value()) : std::nullopt;
    const EngineResult<bool> expired = meta ? ttls.has_expired(cursor.key(), meta->lease) : false;
    if (!expired) return expired.error();
    if (*expired || (shown && !shown->contains(cursor.key()))) {
      passed += cursor.key().size() + cursor.value().size();
      if (passed <= kPassedBytesMax) continue;
      page.more = page.interrupted = true;
      page.last_key = cursor.key();
      break;
    }
    if ((range.limit != 0 && page.count == range.limit) || bytes > range.bytes_max) {
      page.more = true;
      break;
    }
    if (!range.count_only && !range.keys_only && !cursor.load_value()) break;
    const std::optional<std::size_t> visited =
        visit(cursor.key(), cursor.value(), range, page, &cursor);
    if (!visited) return database_.corrupt();
    bytes += *visited;
  }
  if (auto done = cursor.status(); !done) return done.error();
  if (!page.more)
    page.last_key.clear();
  else if (!range.count_only && !page.interrupted)
    page.last_key = page.items[page.items.size() - 1].key;
  if (lasting_ && page.more && !page.interrupted && !shown && !range.reverse) {
    kept.from.assign(prefix).append(page.last_key).push_back('\0');
    lasting_->park(std::move(kept));
  }
  if (range.revision != 0) return page;
  if (auto done = ttls.apply_to(page.items); !done) return done.error();
  return page;
}

boost::system::result<bool> SnapshotView::usage_step(raft::GroupId group, const UsageRequest& asked,
                                                     UsageProgress& so_far) const {
  const auto known = head(group);
  if (!known) return {boost::system::in_place_error, known.error()};
  const Head* const record = *known;
  // The epoch is checked afterwards, and would not show a freeze that has been undone by then.
  if (record->ownership && record->ownership->frozen())
    return {boost::system::in_place_error, make_error_code(EngineError::kMoved)};
  return read_usage_step(database_, moment(), group, *record, asked, so_far);
}

Revision SnapshotView::revision(raft::GroupId group) const {
  const Head* const record = head_or_null(group);
  return record ? record->last_revision : 0;
}

std::optional<Revision> SnapshotView::last_change(raft::GroupId group) const {
  const Head* const record = head_or_null(group);
  if (!record || record->level < kSpanningLevel) return std::nullopt;
  return record->last_change;
}

std::uint32_t SnapshotView::epoch(raft::GroupId group) const {
  const Head* const record = head_or_null(group);
  return epoch_of(record ? record->ownership : nullptr);
}

raft::Index SnapshotView::applied(raft::GroupId group) const {
  const Head* const record = head_or_null(group);
  return record ? record->applied : 0;
}

Revision SnapshotView::oldest_revision(raft::GroupId group) const {
  const Head* const record = head_or_null(group);
  if (!record) return 0;
  const EngineResult<Revision> kept_from = oldest(group, *record);
  return kept_from ? *kept_from : record->last_change;
}

std::array<EngineView::Buffer, 2> SnapshotView::buffers() const {
  const auto describe = [this](const WriteBuffer::Table& table) {
    return table ? Buffer{table.get(), database_.buffer_bytes(*table)} : Buffer();
  };
  const Moment frozen = moment();
  return {describe(frozen->buffer.filling), describe(frozen->buffer.moving)};
}

}  // namespace cairn::kv
