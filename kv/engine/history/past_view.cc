#include "kv/engine/history/past_view.h"

#include <algorithm>
#include <utility>

#include "kv/command/util/bytes.h"
#include "kv/command/util/range.h"
#include "kv/engine/core/digest.h"

namespace cairn::kv {
namespace {

std::string index_prefix_of(std::string_view key) {
  std::string prefix;
  append_index_prefix(prefix, key);
  return prefix;
}

/// Wraps an error explicitly, because an error_code would otherwise convert to the result's bool.
EngineResult<bool> cannot_advance(const boost::system::error_code& error) {
  return {boost::system::in_place_error, error};
}

}  // namespace

EngineResult<std::optional<HistoryHead>> read_history_head(const Database& database,
                                                           const Moment& moment,
                                                           const std::string& prefix) {
  std::string key = prefix;
  append_be(key, kHistoryHeadSequence);
  std::string bytes;
  const EngineResult<bool> found = database.get(key, &bytes, moment);
  if (!found) return found.error();
  if (!*found) return std::optional<HistoryHead>();
  const std::optional<HistoryHead> head = decode_history_head(bytes);
  if (!head) return database.corrupt();
  return head;
}

Revision oldest_answerable(Revision kept_from, const OwnershipPtr& ownership) {
  if (!ownership) return kept_from;
  Revision oldest = ownership->known_from;
  if (kept_from <= oldest) return oldest;
  const EngineResult<HashedKeys> before = ownership->owned_at(kept_from - 1);
  if (!before || !before->ranges.empty()) return kept_from;
  for (const Ownership::Change& change : ownership->changes)
    if (change.revision < kept_from) oldest = change.revision;
  return oldest;
}

EngineResult<HistoryState> read_history_state(const Database& database, raft::GroupId group) {
  const Moment moment = database.moment();
  const EngineResult<GroupRecord> record = read_group(database, moment, group);
  if (!record) return record.error();
  const auto stored =
      read_history_head(database, moment, space_prefix(group, record->generation, Space::kOldItem));
  if (!stored) return stored.error();
  const HistoryHead head = stored->value_or(HistoryHead());
  HistoryState state;
  state.settings = head.settings;
  state.bytes = head.bytes;
  state.compacted = head.compacted;
  state.serves_etcd = head.serves_etcd;
  state.revision = record->last_revision;
  state.ttls_unknown_until = record->ttls_unknown_until;
  // If no item has ever changed, report where history begins, although any revision is readable.
  if (head.on()) state.oldest = record->last_change != 0 ? head.oldest(*record) : head.floor;
  const EngineResult<OwnershipPtr> ownership = read_ownership(database, moment, group, *record);
  if (!ownership) return ownership.error();
  if (head.on()) state.oldest = oldest_answerable(state.oldest, *ownership);
  return state;
}

void seek_old_item(Cursor& cursor, Revision replaced, std::uint64_t sequence) {
  std::string key;
  append_block_key(key, replaced, sequence);
  cursor.seek(key);
  if (cursor.valid() && first_in_block(cursor.value()) <= sequence) return;
  key.clear();
  append_be(key, sequence);
  if (cursor.passed()) cursor.seek(key);
}

OldItems::OldItems(const Database& database, const Moment& moment, raft::GroupId group,
                   std::uint64_t generation, Revision revision)
    : database_(database),
      revision_(revision),
      index_(database, space_prefix(group, generation, Space::kOldItemIndex), moment, true,
             Cursor::Begin::kNowhere),
      items_(database, space_prefix(group, generation, Space::kOldItem), moment, true,
             Cursor::Begin::kNowhere) {}

std::optional<OldItems::Link> OldItems::before(const Later& item) const {
  if (item.create_revision > revision_) return std::nullopt;
  return Link{item.mod_revision};
}

EngineResult<std::optional<OldItems::Link>> OldItems::find(std::string_view key,
                                                           const std::optional<Later>& present) {
  using Found = std::optional<Link>;
  std::string first_after;
  append_index_key(first_after, key, revision_ + 1, 0);
  std::optional<OldItemPlace> place;
  Revision written = 0;
  // Skip transaction writes that were applied after `revision_` but committed at or before it.
  for (index_.seek(first_after);; index_.next()) {
    if (auto done = index_.status(); !done) return done.error();
    place = index_.valid() ? decode_index_key(index_.key()) : std::nullopt;
    if (index_.valid() && !place) return database_.corrupt();
    if (!place || place->key != key) return present ? before(*present) : Found();
    ByteReader value(index_.value());
    written = value.le<Revision>();
    const Revision replaced = value.rest().empty() ? place->replaced : value.le<Revision>();
    if (!value.done()) return database_.corrupt();
    if (replaced > revision_) break;
  }
  const Link indexed{place->replaced, place->sequence};
  if (written <= revision_) return Found(indexed);
  const EngineResult<std::string_view> record = record_at(key, indexed);
  if (!record) return record.error();
  const std::optional<ItemMeta> meta = parse_item_trailer(*record);
  if (!meta) return database_.corrupt();
  return before({meta->create_revision, meta->mod_revision});
}

EngineResult<std::string> OldItems::read(std::string_view key, Link link) {
  for (;;) {
    const EngineResult<std::string_view> record = record_at(key, link);
    if (!record) return record.error();
    const std::optional<ItemMeta> meta = parse_item_trailer(*record);
    if (!meta || meta->mod_revision >= link.replaced) return database_.corrupt();
    if (meta->mod_revision <= revision_) return std::string(*record);
    link = {meta->mod_revision};
  }
}

EngineResult<std::string_view> OldItems::record_at(std::string_view key, const Link& link) {
  if (link.sequence) {
    seek_old_item(items_, link.replaced, *link.sequence);
  } else {
    std::string first_block;
    append_block_key(first_block, link.replaced, 0);
    items_.seek(first_block);
  }
  for (; items_.valid() && items_.passed(); items_.next()) {
    OldItemReader reader(items_.key(), items_.value());
    while (reader.next()) {
      const OldItem& item = reader.item();
      if (item.replaced > link.replaced) return database_.corrupt();
      if (item.replaced == link.replaced && item.key == key &&
          link.sequence.value_or(reader.sequence()) == reader.sequence())
        return item.record;
    }
    if (reader.damaged()) return database_.corrupt();
  }
  if (auto done = items_.status(); !done) return done.error();
  return database_.corrupt();
}

PastCursor::PastCursor(const Database& database, const Moment& moment, raft::GroupId group,
                       std::uint64_t generation, const EngineView::Range& range)
    : database_(database),
      range_(range),
      items_(database, space_prefix(group, generation, Space::kCurrent), moment, false,
             Cursor::Begin::kNowhere),
      index_(database, space_prefix(group, generation, Space::kOldItemIndex), moment, true,
             Cursor::Begin::kNowhere),
      old_items_(database, moment, group, generation, range.revision) {
  items_.leave_values_in_files();
  items_.stop_at(range_.reverse ? range_.start : range_.end);
}

EngineResult<bool> PastCursor::advance() {
  if (auto done = leave_key(); !done) return cannot_advance(done.error());
  if (auto done = items_.status(); !done) return cannot_advance(done.error());
  if (!items_.valid() && !indexed_) return false;
  if (items_.valid() && indexed_) {
    const std::string_view present = items_.key(), past = *indexed_;
    key_ = range_.reverse ? std::max(present, past) : std::min(present, past);
  } else {
    key_ = indexed_ ? std::string_view(*indexed_) : items_.key();
  }
  if (key_ < range_.start || (!range_.end.empty() && key_ >= range_.end)) return false;
  if (auto done = look_at_key(); !done) return cannot_advance(done.error());
  return true;
}

/// Moves both cursors beyond the present key, or to the beginning of the range.
EngineResult<void> PastCursor::leave_key() {
  if (key_.empty()) {
    const std::string& from = range_.reverse ? range_.end : range_.start;
    range_.reverse ? items_.seek_below(from) : items_.seek(from);
    return seek_index(from.empty() ? std::string() : index_prefix_of(from));
  }
  if (items_.valid() && items_.key() == key_) range_.reverse ? items_.prev() : items_.next();
  if (indexed_ != key_) return {};
  const std::string versions = index_prefix_of(key_);
  return seek_index(range_.reverse ? versions : prefix_end(versions));
}

EngineResult<void> PastCursor::seek_index(std::string_view bound) {
  range_.reverse ? index_.seek_below(bound) : index_.seek(bound);
  indexed_.reset();
  // Check the status first: after a failed read the cursor may be valid, at a later key.
  if (auto done = index_.status(); !done || !index_.valid()) return done;
  std::optional<OldItemPlace> place = decode_index_key(index_.key());
  if (!place) return database_.corrupt();
  indexed_ = std::move(place->key);
  return {};
}

EngineResult<void> PastCursor::look_at_key() {
  unchanged_ = false;
  link_.reset();
  std::optional<OldItems::Later> present;
  if (items_.valid() && items_.key() == key_) {
    const std::optional<ItemMeta> meta = parse_stored_item(items_.value());
    if (!meta) return database_.corrupt();
    unchanged_ = meta->mod_revision <= range_.revision;
    present = {meta->create_revision, meta->mod_revision};
  }
  if (unchanged_) return {};
  if (present && indexed_ != key_) {
    link_ = old_items_.before(*present);
    return {};
  }
  const auto found = old_items_.find(key_, present);
  if (!found) return found.error();
  link_ = *found;
  return {};
}

EngineResult<std::string_view> PastCursor::record() {
  if (!link_ && !range_.keys_only)
    if (auto loaded = items_.load_value(); !loaded) return loaded.error();
  if (!link_) return items_.value();
  EngineResult<std::string> read = old_items_.read(key_, *link_);
  if (!read) return read.error();
  old_record_ = std::move(*read);
  return std::string_view(old_record_);
}

}  // namespace cairn::kv
