// The table of history: it keeps the items that entries replace, and removes them when they are
// older than the window or beyond the bound in bytes. kv/engine/history_records.h describes the
// records. While history is off and nothing is left of it, the table reads and writes nothing.
#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/command/bytes.h"
#include "kv/command/history_command.h"
#include "kv/command/limits.h"
#include "kv/engine/groups.h"
#include "kv/engine/history_records.h"
#include "kv/engine/item_observer.h"
#include "kv/engine/past_view.h"
#include "kv/engine/table.h"

namespace cairn::kv {
namespace {

static_assert(Space{kHistoryTable} == Space::kOldItem);

// Replicas must agree on these constants, so they change only with a feature level.

/// Bounds what one entry removes: the longer step is for a history that is over its bytes.
constexpr std::size_t kExpiryStep = 1024;
constexpr std::size_t kLongExpiryStep = 16 * kExpiryStep;
constexpr std::uint64_t kExpiryStepBytes = 32u << 20;
/// A step reads the database and so ends a batch. To make that rare, clients' entries take one only
/// when it is overdue by this much, and it frees up to this many bytes more than it must.
constexpr Revision kExpirySlack = Revision{1000} << kRevisionCounterBits;
constexpr std::uint64_t kSpareBytesMax = 256u << 10;
/// An entry is one batch in memory. If it replaces more than this, history begins anew after it.
constexpr std::uint64_t kKeptPerEntryBytesMax = 64u << 20;

class HistoryTable final : public Table, public ItemObserver {
 public:
  explicit HistoryTable(Group& group)
      : group_(group),
        items_prefix_(group.prefix(Space::kOldItem)),
        index_prefix_(group.prefix(Space::kOldItemIndex)) {
    group.observers.push_back(this);
  }

  EngineResult<void> load(const Database& database, std::uint32_t count) override;
  EngineResult<Answer> apply(Applying& entry) override;
  void item_changed(const ItemUpdate& update, Changes& changes) override;
  void save(Changes& changes) override;

  bool reads_database(const Command* next, ItemStore& /*items*/) const override {
    if (next == nullptr) return false;
    if (next->kind == CommandKind::kTable && next->table == kHistoryTable) return true;
    return !head_.empty() && (over_bytes() || due() + kExpirySlack <= group_.record.last_revision);
  }
  EngineResult<void> prepare(const Database& /*database*/) override {
    settled_at_ = group_.record.applied;
    return {};
  }

 private:
  bool over_bytes() const { return head_.bytes > head_.settings.bytes_max; }
  Revision due() const;
  EngineResult<Answer> obey(Applying& entry);
  void configure(const HistorySettings& settings);
  EngineResult<void> expire_some(Applying& entry);
  void remove_first(const OldItem& item, std::string_view stored, Changes& changes);
  std::string_view item_key(std::uint64_t sequence);
  std::string_view index_key(const OldItem& item, std::uint64_t sequence);
  void toggle(Space space, std::string_view full_key, std::string_view value);
  std::uint64_t head_word();
  void head_changed();
  void publish();

  Group& group_;
  const std::string items_prefix_;
  const std::string index_prefix_;
  HistoryHead head_;
  std::uint64_t word_ = 0;  // of the head; 0 while the group has no such record
  bool unsaved_ = false;
  /// The database holds everything up to this applied index, because reads_database() asked.
  std::optional<raft::Index> settled_at_;
  /// What was kept of the entry that follows the applied index `kept_after_`.
  raft::Index kept_after_ = 0;
  std::uint64_t kept_bytes_ = 0;
  std::string key_, value_;  // scratch
};

EngineResult<void> HistoryTable::load(const Database& database, std::uint32_t /*count*/) {
  const auto stored = read_history_head(database, nullptr, items_prefix_);
  if (!stored) return stored.error();
  if (*stored) {
    head_ = **stored;
    word_ = head_word();
  }
  group_.needs_replaced = head_.on();
  publish();
  return {};
}

/// Returns the revision from which on the first old item is no longer needed, if there is one.
Revision HistoryTable::due() const {
  if (!head_.on() || over_bytes() || head_.first_replaced <= head_.floor) return 1;
  const auto window_ms = static_cast<Revision>(head_.settings.window.count());
  return head_.first_replaced + (window_ms << kRevisionCounterBits);
}

EngineResult<Answer> HistoryTable::apply(Applying& entry) {
  if (entry.is_for(Space::kOldItem)) return obey(entry);
  if (settled_at_ == group_.record.applied)
    if (auto done = expire_some(entry); !done) return done.error();
  return entry.pass_on();
}

EngineResult<Answer> HistoryTable::obey(Applying& entry) {
  using Kind = HistoryCommand::Kind;
  const std::optional<HistoryCommand> command = history_command_of(entry.command);
  if (!command) return refused_with(Errc::kBadRequest);
  if (command->kind == Kind::kChange || (command->kind == Kind::kSuggest && !head_.chosen)) {
    head_.chosen = command->kind == Kind::kChange;
    configure(command->settings);
  }
  if (auto done = expire_some(entry); !done) return done.error();
  Answer answer = entry.applied();
  answer.more = !head_.empty() && due() <= group_.record.last_revision;
  return answer;
}

/// What could not be read under the old settings does not come back under the new ones.
void HistoryTable::configure(const HistorySettings& settings) {
  const Revision readable = head_.oldest(group_.record);
  head_.settings = settings;
  head_.floor = std::max({head_.floor, readable, head_.window_start(group_.record.last_revision)});
  group_.needs_replaced = head_.on();
  head_changed();
}

void HistoryTable::item_changed(const ItemUpdate& update, Changes& changes) {
  if (!head_.on() || !update.before.present()) return;
  if (update.before.mod_revision >= update.revision) return;  // nobody could ever see it
  if (kept_after_ != group_.record.applied) {
    kept_after_ = group_.record.applied;
    kept_bytes_ = 0;
  }
  kept_bytes_ += update.key.size() + update.replaced.size();
  if (kept_bytes_ > kKeptPerEntryBytesMax) {
    head_.floor = std::max(head_.floor, update.revision);
    return head_changed();
  }
  const OldItem item{update.revision, update.key, update.replaced};
  if (head_.empty()) head_.first_replaced = item.replaced;
  const std::uint64_t sequence = head_.next++;
  value_.clear();
  append_old_item(value_, item);
  head_.bytes += value_.size();
  changes.put(item_key(sequence), value_);
  toggle(Space::kOldItem, key_, value_);
  value_.clear();
  append_le(value_, update.before.mod_revision);
  changes.put(index_key(item, sequence), value_);
  toggle(Space::kOldItemIndex, key_, value_);
  head_changed();
}

EngineResult<void> HistoryTable::expire_some(Applying& entry) {
  if (head_.empty() || due() > group_.record.last_revision) return {};
  const std::uint64_t bytes_max = head_.settings.bytes_max;
  const bool hurry = over_bytes();
  const std::uint64_t bytes_left =
      bytes_max - (hurry ? std::min(bytes_max / 16, kSpareBytesMax) : 0);
  const std::uint64_t end = head_.first + (hurry ? kLongExpiryStep : kExpiryStep);
  const std::uint64_t bytes_before = head_.bytes;
  Cursor cursor(entry.database, items_prefix_, nullptr, false, Cursor::Begin::kNowhere);
  cursor.seek(item_key(head_.first).substr(items_prefix_.size()));
  // The cursor lacks only what other tables have replaced in this very entry.
  Revision next_replaced = entry.revision;
  for (; cursor.valid() && !head_.empty(); cursor.next()) {
    const std::optional<OldItem> item = decode_old_item(cursor.value());
    if (!item) return entry.database.corrupt();
    head_.first_replaced = item->replaced;
    const bool needed = due() > group_.record.last_revision && head_.bytes <= bytes_left;
    if (needed || head_.first == end || bytes_before - head_.bytes >= kExpiryStepBytes) {
      next_replaced = item->replaced;
      break;
    }
    remove_first(*item, cursor.value(), entry.changes);
  }
  head_.first_replaced = head_.empty() ? 0 : next_replaced;
  head_changed();
  return cursor.status();
}

void HistoryTable::remove_first(const OldItem& item, std::string_view stored, Changes& changes) {
  const std::uint64_t sequence = head_.first++;
  head_.bytes -= std::min<std::uint64_t>(head_.bytes, stored.size());
  head_.floor = std::max(head_.floor, item.replaced);
  changes.remove(item_key(sequence));
  toggle(Space::kOldItem, key_, stored);
  value_.clear();
  append_le(value_, parse_item_trailer(item.record).value_or(ItemMeta()).mod_revision);
  changes.remove(index_key(item, sequence));
  toggle(Space::kOldItemIndex, key_, value_);
}

/// These two build a key of the database in `key_`.
std::string_view HistoryTable::item_key(std::uint64_t sequence) {
  key_.assign(items_prefix_);
  append_be(key_, sequence);
  return key_;
}

std::string_view HistoryTable::index_key(const OldItem& item, std::uint64_t sequence) {
  key_.assign(index_prefix_);
  append_index_key(key_, item.key, item.replaced, sequence);
  return key_;
}

void HistoryTable::toggle(Space space, std::string_view full_key, std::string_view value) {
  const std::string_view key = full_key.substr(items_prefix_.size());  // both are equally long
  group_.hash.toggle_other(StateHash::record_word(space, key, value));
}

std::uint64_t HistoryTable::head_word() {
  value_.clear();
  append_history_head(value_, head_);
  const std::string_view key = item_key(kHistoryHeadSequence).substr(items_prefix_.size());
  return StateHash::record_word(Space::kOldItem, key, value_);
}

/// The hash follows every entry, whereas the record is written once a batch.
void HistoryTable::head_changed() {
  const std::uint64_t word = head_word();
  group_.hash.toggle_other(word_ ^ word);
  word_ = word;
  unsaved_ = true;
}

void HistoryTable::save(Changes& changes) {
  if (!unsaved_) return;
  unsaved_ = false;
  value_.clear();
  append_history_head(value_, head_);
  changes.put(item_key(kHistoryHeadSequence), value_);
  publish();
}

void HistoryTable::publish() {
  constexpr auto kRelaxed = std::memory_order_relaxed;
  Group::Published& published = group_.published;
  published.history_window_ms.store(head_.settings.window.count(), kRelaxed);
  published.history_bytes_max.store(head_.settings.bytes_max, kRelaxed);
  published.history_chosen.store(head_.chosen, kRelaxed);
  published.history_bytes.store(head_.bytes, kRelaxed);
  published.history_due.store(head_.empty() ? 0 : due(), kRelaxed);
}

bool is_history_head(const TableRecord& record) {
  return record.space == Space::kOldItem &&
         ByteReader(record.key).be<std::uint64_t>() == kHistoryHeadSequence;
}

bool accepts_history(const TableRecord& record) {
  if (record.space == Space::kOldItemIndex)
    return decode_index_key(record.key) && record.value.size() == sizeof(Revision);
  if (record.key.size() != sizeof(std::uint64_t)) return false;
  if (is_history_head(record)) return decode_history_head(record.value).has_value();
  const std::optional<OldItem> item = decode_old_item(record.value);
  const std::optional<ItemMeta> meta = item ? parse_item_trailer(item->record) : std::nullopt;
  return meta && hash128(item->record.substr(0, meta->value_size)) == meta->value_hash;
}

bool says_history_is_off(const TableRecord& record) {
  const auto head = is_history_head(record) ? decode_history_head(record.value) : std::nullopt;
  return head && !head->on();
}

Half half_of_history(const TableRecord& record, const HalfOfKey& half_of) {
  if (record.space == Space::kOldItemIndex) {
    const std::optional<OldItemPlace> place = decode_index_key(record.key);
    return place ? half_of(place->key) : Half::kBoth;
  }
  const auto item = is_history_head(record) ? std::nullopt : decode_old_item(record.value);
  return item ? half_of(item->key) : Half::kBoth;
}

}  // namespace

TableType history_table() {
  return {.first_space = Space::kOldItem,
          .last_space = Space::kOldItemIndex,
          .since = kCoordinationLevel,
          .counted = false,  // its own head says how many there are, which may be over 2^32
          .make = make_table<HistoryTable>,
          .accepts = accepts_history,
          .hash = hash_whole_record,
          .half = half_of_history,
          .dispensable = says_history_is_off};
}

}  // namespace cairn::kv
