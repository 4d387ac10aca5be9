#include "kv/engine/past_view.h"

#include <algorithm>
#include <utility>

#include "kv/command/bytes.h"
#include "kv/command/range.h"
#include "kv/engine/digest.h"

namespace cairn::kv {
namespace {

std::string index_prefix_of(std::string_view key) {
  std::string prefix;
  append_index_prefix(prefix, key);
  return prefix;
}

/// An error_code converts to bool, so a result of bool must be told that it gets an error.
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
  state.revision = record->last_revision;
  // A group in which no item has ever changed could be read at any revision.
  if (head.on()) state.oldest = record->last_change != 0 ? head.oldest(*record) : head.floor;
  return state;
}

OldItems::OldItems(const Database& database, const Moment& moment, raft::GroupId group,
                   std::uint64_t generation, Revision revision)
    : database_(database),
      moment_(moment),
      items_prefix_(space_prefix(group, generation, Space::kOldItem)),
      revision_(revision),
      index_(database, space_prefix(group, generation, Space::kOldItemIndex), moment, true,
             Cursor::Begin::kNowhere) {}

EngineResult<std::optional<std::uint64_t>> OldItems::find(std::string_view key) {
  using Found = std::optional<std::uint64_t>;
  std::string first_after;
  append_index_key(first_after, key, revision_ + 1, 0);
  index_.seek(first_after);
  if (auto done = index_.status(); !done) return done.error();
  if (!index_.valid()) return Found();
  const std::optional<OldItemPlace> place = decode_index_key(index_.key());
  ByteReader value(index_.value());
  const auto written = value.le<Revision>();
  if (!place || !value.done()) return database_.corrupt();
  return place->key == key && written <= revision_ ? Found(place->sequence) : Found();
}

EngineResult<std::string> OldItems::read(std::string_view key, std::uint64_t sequence) const {
  std::string full_key = items_prefix_;
  append_be(full_key, sequence);
  std::string bytes;
  const EngineResult<bool> found = database_.get(full_key, &bytes, moment_);
  if (!found) return found.error();
  const std::optional<OldItem> item = *found ? decode_old_item(bytes) : std::nullopt;
  if (!item || item->key != key) return database_.corrupt();
  bytes.erase(0, bytes.size() - item->record.size());
  return bytes;
}

PastCursor::PastCursor(const Database& database, const Moment& moment, raft::GroupId group,
                       std::uint64_t generation, const EngineView::Range& range)
    : database_(database),
      range_(range),
      items_(database, space_prefix(group, generation, Space::kCurrent), moment, false,
             Cursor::Begin::kNowhere),
      index_(database, space_prefix(group, generation, Space::kOldItemIndex), moment, true,
             Cursor::Begin::kNowhere),
      old_items_(database, moment, group, generation, range.revision) {}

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
  if (!index_.valid()) return index_.status();
  std::optional<OldItemPlace> place = decode_index_key(index_.key());
  if (!place) return database_.corrupt();
  indexed_ = std::move(place->key);
  return {};
}

EngineResult<void> PastCursor::look_at_key() {
  unchanged_ = false;
  sequence_.reset();
  if (items_.valid() && items_.key() == key_) {
    const std::optional<ItemMeta> meta = parse_item_trailer(items_.value());
    if (!meta) return database_.corrupt();
    unchanged_ = meta->mod_revision <= range_.revision;
  }
  if (unchanged_ || indexed_ != key_) return {};
  const auto found = old_items_.find(key_);
  if (!found) return found.error();
  sequence_ = *found;
  return {};
}

EngineResult<std::string_view> PastCursor::record() {
  if (!sequence_) return items_.value();
  EngineResult<std::string> read = old_items_.read(key_, *sequence_);
  if (!read) return read.error();
  old_record_ = std::move(*read);
  return std::string_view(old_record_);
}

}  // namespace cairn::kv
