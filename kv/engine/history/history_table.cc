// The table of history: it keeps the items that entries replace, and removes them when they are
// older than the window or beyond the bound in bytes. kv/engine/history/history_records.h describes
// the records. While history is off and nothing is left of it, the table reads and writes nothing.
#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "kv/command/codec/history_command.h"
#include "kv/command/codec/limits.h"
#include "kv/command/util/bytes.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/item_observer.h"
#include "kv/engine/core/table.h"
#include "kv/engine/history/history_records.h"
#include "kv/engine/history/past_view.h"

namespace cairn::kv {
namespace {

static_assert(Space{kHistoryTable} == Space::kOldItem);

// Replicas must agree on these constants, so they change only with a feature level.

/// Limits on the history that one entry expires. The long step applies above the limit in bytes.
constexpr std::size_t kExpiryStep = 1024;
constexpr std::size_t kLongExpiryStep = 16 * kExpiryStep;
constexpr std::uint64_t kExpiryStepBytes = 32u << 20;
/// An expiry step reads the database and so ends a batch. To make steps rare, a client's entry runs
/// one only when it is kExpirySlackMs overdue, and a step frees up to kSpareBytesMax extra.
constexpr std::uint64_t kExpirySlackMs = 1000;
constexpr std::uint64_t kSpareBytesMax = 256u << 10;
/// If one entry replaces more bytes than this, the history before it is dropped, because an entry's
/// writes must fit one batch in memory.
constexpr std::uint64_t kKeptPerEntryBytesMax = 64u << 20;
/// A block is closed once it reaches this size, like a block of LevelDB's tables.
constexpr std::size_t kHistoryBlockBytes = 4096;
/// One in this many versions of a key has an index entry, which bounds the steps of a reader.
constexpr std::uint64_t kIndexedVersions = 16;
/// The shortest window while the cluster serves etcd clients, unless a request sets a shorter one.
constexpr std::chrono::milliseconds kEtcdWindowMin = std::chrono::minutes{10};

/// Returns what an old item in a block adds to the state hash. `item_word` is what it added while
/// it was present, which spares hashing its value again.
std::uint64_t word_in_block(std::uint64_t sequence, Revision replaced, bool indexed,
                            std::uint64_t item_word) {
  std::array<char, 3 * sizeof(std::uint64_t)> bytes;
  store_le(sequence, bytes.data());
  store_le(replaced, bytes.data() + sizeof sequence);
  store_le(std::uint64_t{indexed}, bytes.data() + sizeof sequence + sizeof replaced);
  return hash64({bytes.data(), bytes.size()}, item_word);
}

std::uint64_t word_in_block(const OldItemReader& reader) {
  const OldItem& item = reader.item();
  return word_in_block(reader.sequence(), item.replaced, reader.indexed(),
                       StateHash::word_of_record(StateHash::key_hash(item.key), item.record));
}

/// Says whether a transferred item may be one that the group gave away, not an unaccepted copy. The
/// last ownership change decides, since a group receives nothing until it has cleaned up.
bool may_have_been_given(const Ownership& ownership, std::string_view key) {
  return !ownership.changes.empty() && !ownership.changes.back().gained &&
         !ownership.in_transit(key);
}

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
    return !head_.empty() && (over_bytes() || is_due(kExpirySlackMs));
  }
  EngineResult<void> prepare(const Database& /*database*/) override {
    settled_at_ = group_.record.applied;
    return {};
  }

  EngineResult<std::string> obstacle_to(Applying& /*entry*/, HandoverPhase /*wanted*/) override {
    return std::string(
        head_.serves_etcd ? "the cluster serves etcd clients, which need one partition" : "");
  }
  EngineResult<std::string> summary(Applying& /*entry*/) override {
    std::string head;
    append_history_head(head, head_);
    return head;
  }
  /// Adopts the sender's settings if this group owns no keys. A group with keys is in the map, and
  /// so has got every change of the settings itself.
  EngineResult<void> inherit(Applying& /*entry*/, std::string_view summary) override {
    const std::optional<HistoryHead> given = decode_history_head(summary);
    if (!given || !group_.ownership->owned.ranges.empty()) return {};
    head_.chosen = given->chosen;
    configure(given->settings);
    return {};
  }

 private:
  bool over_bytes() const { return head_.bytes > head_.settings.bytes_max; }
  bool is_urgent() const {
    return !head_.on() || over_bytes() || head_.first_replaced <= head_.floor;
  }
  bool is_due(std::uint64_t for_ms = 0) const;
  void tell_group();
  EngineResult<Answer> obey(Applying& entry);
  std::optional<Answer> refusal(const HistoryCommand& command, Revision now) const;
  void configure(const HistorySettings& settings);
  EngineResult<void> expire_some(Applying& entry);
  void keep_alone(const OldItem& item, std::uint64_t sequence, Changes& changes);
  void keep_in_block(const OldItem& item, std::uint64_t sequence, bool indexed,
                     std::uint64_t item_word, Changes& changes);
  void remove_first(const OldItemReader& reader, Changes& changes);
  void cut_record(const Cursor& record, bool whole, Applying& entry);
  std::string_view item_key(std::uint64_t sequence);
  std::string_view index_key(const OldItem& item, std::uint64_t sequence);
  void toggle(Space space, std::string_view full_key, std::string_view value);
  std::uint64_t head_word();
  void head_changed();
  void publish();
  void publish_due();

  Group& group_;
  const std::string items_prefix_;
  const std::string index_prefix_;
  HistoryHead head_;
  std::uint64_t word_ = 0;  // what the head record adds to the state hash; 0 without one
  bool unsaved_ = false;
  /// The block that still grows. It is written once per batch, and only its size closes it, so
  /// blocks do not depend on how entries are batched.
  std::string open_;
  bool open_unsaved_ = false;
  /// The applied index at the last prepare(). The database holds all entries up to it.
  std::optional<raft::Index> settled_at_;
  /// `kept_bytes_` counts the old items kept for the entry after the applied index `kept_after_`.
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
    const auto found = database.get(items_prefix_ + std::string(kOpenBlockKey), &open_);
    if (!found) return found.error();
  }
  tell_group();
  publish();
  return {};
}

/// Says whether the first old item, if there is one, has been due for removal for `for_ms`.
bool HistoryTable::is_due(std::uint64_t for_ms) const {
  if (is_urgent()) return group_.record.last_revision > for_ms << kRevisionCounterBits;
  return head_.first_replaced <= head_.window_start(group_.record, for_ms);
}

void HistoryTable::tell_group() {
  group_.needs_replaced = head_.on();
  group_.history_window_ms = static_cast<std::uint64_t>(head_.settings.window.count());
}

EngineResult<Answer> HistoryTable::apply(Applying& entry) {
  if (entry.is_for(Space::kOldItem)) return obey(entry);
  if (settled_at_ == group_.record.applied)
    if (auto done = expire_some(entry); !done) return done.error();
  return entry.pass_on();
}

/// Returns why the command is refused, if it is. A compaction to a revision that has left the
/// window succeeds, since its sender cannot know that.
std::optional<Answer> HistoryTable::refusal(const HistoryCommand& command, Revision now) const {
  using Kind = HistoryCommand::Kind;
  if (command.kind == Kind::kChange && head_.serves_etcd && command.settings.window.count() == 0)
    return refused_with(Errc::kBadRequest);
  if (command.kind == Kind::kMarkEtcd && group_.ownership &&
      !group_.ownership->owned.is_everything())
    return refused_with(Errc::kCrossPartition);
  if (command.kind != Kind::kCompact) return std::nullopt;
  if (command.revision >= now) return refused_with(Errc::kFutureRevision);
  if (command.revision > head_.compacted) return std::nullopt;
  Answer repeated = refused_with(Errc::kCompacted);
  repeated.revision = head_.compacted;
  return repeated;
}

EngineResult<Answer> HistoryTable::obey(Applying& entry) {
  using Kind = HistoryCommand::Kind;
  const std::optional<HistoryCommand> command = history_command_of(entry.command);
  if (!command) return refused_with(Errc::kBadRequest);
  if (auto refused = refusal(*command, entry.revision)) return std::move(*refused);
  if (command->kind == Kind::kChange || (command->kind == Kind::kSuggest && !head_.chosen)) {
    head_.chosen = command->kind == Kind::kChange;
    HistorySettings settings = command->settings;
    if (head_.serves_etcd && !head_.chosen)
      settings.window = std::max(settings.window, kEtcdWindowMin);
    configure(settings);
  } else if (command->kind == Kind::kCompact) {
    head_.compacted = command->revision;
    head_.floor = std::max(head_.floor, command->revision - 1);
    head_changed();
  } else if (command->kind == Kind::kMarkEtcd || command->kind == Kind::kUnmarkEtcd) {
    const bool was_marked = std::exchange(head_.serves_etcd, command->kind == Kind::kMarkEtcd);
    if (head_.serves_etcd && !was_marked && head_.settings.window < kEtcdWindowMin)
      configure({command->settings.window, head_.settings.bytes_max});
    head_changed();
  }
  if (auto done = expire_some(entry); !done) return done.error();
  Answer answer = entry.applied();
  answer.more = !head_.empty() && is_due();
  return answer;
}

/// Changes the settings. Revisions that the old settings made unreadable stay unreadable.
void HistoryTable::configure(const HistorySettings& settings) {
  const Revision readable = head_.oldest(group_.record);
  head_.settings = settings;
  head_.floor = std::max({head_.floor, readable, head_.window_start(group_.record)});
  tell_group();
  head_changed();
}

void HistoryTable::item_changed(const ItemUpdate& update, Changes& changes) {
  if (!head_.on() || !update.before.present()) return;
  if (update.transferred && !may_have_been_given(*group_.ownership, update.key)) return;
  const bool in_block = group_.record.level >= kHistoryBlocksLevel;
  // Index the "landmarks": writes applied after their own revision, removals, and every
  // kIndexedVersions-th version. Readers need the first two, and skip versions by the third.
  const bool late = !group_.late_in_batch.empty() && update.revision < group_.record.last_revision;
  const Revision position = late ? group_.record.last_revision : update.revision;
  const bool landmark =
      late || !update.after.present() || update.before.version % kIndexedVersions == 0;
  // No reader can see an item that one entry both puts and replaces. Keep it only if it is a
  // landmark, whose index entry leads to the previous version.
  if (update.before.mod_revision >= update.revision && !(in_block && landmark)) return;
  if (kept_after_ != group_.record.applied) {
    kept_after_ = group_.record.applied;
    kept_bytes_ = 0;
  }
  kept_bytes_ += update.key.size() + update.replaced.size();
  if (kept_bytes_ > kKeptPerEntryBytesMax) {
    head_.floor = std::max(head_.floor, position);
    return head_changed();
  }
  const OldItem item{position, update.key, update.replaced, update.transferred};
  if (head_.empty()) head_.first_replaced = item.replaced;
  const std::uint64_t sequence = head_.next++;
  // Once an entry has replaced a block's worth, index every old item: without an index entry a
  // reader searches all that the log entry replaced.
  const bool indexed = !in_block || landmark || kept_bytes_ > kHistoryBlockBytes;
  if (in_block) {
    keep_in_block(item, sequence, indexed, update.before.word, changes);
  } else {
    keep_alone(item, sequence, changes);
  }
  if (indexed) {
    value_.clear();
    append_le(value_, update.before.mod_revision);
    toggle(Space::kOldItemIndex, index_key(item, sequence), value_);
    if (late) append_le(value_, update.revision);
    changes.put(key_, value_);
  }
  head_changed();
}

void HistoryTable::keep_alone(const OldItem& item, std::uint64_t sequence, Changes& changes) {
  value_.clear();
  append_old_item(value_, item);
  head_.bytes += value_.size();
  changes.put(item_key(sequence), value_);
  toggle(Space::kOldItem, key_, value_);
}

void HistoryTable::keep_in_block(const OldItem& item, std::uint64_t sequence, bool indexed,
                                 std::uint64_t item_word, Changes& changes) {
  const std::size_t bytes = append_to_block(open_, sequence, item, indexed);
  if (!item.handed_over) head_.bytes += bytes;
  group_.hash.toggle_other(word_in_block(sequence, item.replaced, indexed, item_word));
  open_unsaved_ = true;
  if (open_.size() < kHistoryBlockBytes) return;
  key_.assign(items_prefix_);
  append_block_key(key_, item.replaced, sequence);
  changes.put(key_, open_);
  open_.clear();
  if (open_.capacity() > 4 * kHistoryBlockBytes) open_.shrink_to_fit();
}

EngineResult<void> HistoryTable::expire_some(Applying& entry) {
  if (head_.empty() || !is_due()) return {};
  const std::uint64_t bytes_max = head_.settings.bytes_max;
  const bool hurry = over_bytes();
  const std::uint64_t bytes_left =
      bytes_max - (hurry ? std::min(bytes_max / 16, kSpareBytesMax) : 0);
  const std::uint64_t end = head_.first + (hurry ? kLongExpiryStep : kExpiryStep);
  std::uint64_t removed_bytes = 0;
  Cursor cursor(entry.database, items_prefix_, nullptr, false, Cursor::Begin::kNowhere);
  seek_old_item(cursor, head_.first_replaced, head_.first);
  // The cursor sees all old items except those that other tables have replaced in this entry.
  bool stopped = false;
  while (!stopped && cursor.valid() && !head_.empty()) {
    // Stop if this entry has filled the open block. The next step finds it under its new key.
    const bool moved = cursor.key() == kOpenBlockKey && first_in_block(open_) != head_.first;
    const std::uint64_t first = head_.first;
    OldItemReader reader(cursor.key(), cursor.value());
    while (!stopped && reader.next()) {
      head_.first_replaced = reader.item().replaced;
      const bool needed = !is_due() && head_.bytes <= bytes_left;
      stopped = needed || moved || head_.first == end || removed_bytes >= kExpiryStepBytes;
      if (!stopped) remove_first(reader, entry.changes);
      removed_bytes += reader.stored().size();
    }
    if (reader.damaged()) return entry.database.corrupt();
    if (head_.first != first) cut_record(cursor, !stopped, entry);
    if (!stopped) cursor.next();
  }
  if (!stopped) head_.first_replaced = head_.empty() ? 0 : entry.revision;
  head_changed();
  return cursor.status();
}

/// Takes the first old item out of the history. cut_record() removes it from its record later.
void HistoryTable::remove_first(const OldItemReader& reader, Changes& changes) {
  const OldItem& item = reader.item();
  const std::uint64_t sequence = head_.first++;
  if (!item.handed_over)
    head_.bytes -= std::min<std::uint64_t>(head_.bytes, reader.stored().size());
  head_.floor = std::max(head_.floor, item.replaced);
  if (reader.in_block()) {
    group_.hash.toggle_other(word_in_block(reader));
  } else {
    toggle(Space::kOldItem, item_key(sequence), reader.stored());
  }
  if (!reader.indexed()) return;
  value_.clear();
  append_le(value_, parse_item_trailer(item.record).value_or(ItemMeta()).mod_revision);
  changes.remove(index_key(item, sequence));
  toggle(Space::kOldItemIndex, key_, value_);
}

/// Takes the removed old items out of their record. A block keeps its key while it shrinks.
void HistoryTable::cut_record(const Cursor& record, bool whole, Applying& entry) {
  if (record.key() == kOpenBlockKey) {
    open_unsaved_ = true;
    return cut_block(open_, head_.first);
  }
  key_.assign(items_prefix_).append(record.key());
  if (whole) entry.database.garbage().note_space(key_, record.value().size());
  if (whole) return entry.changes.remove(key_);
  cut_block(value_.assign(record.value()), head_.first);
  entry.changes.put(key_, value_);
}

/// item_key() and index_key() build a database key in `key_`.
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
  // This also strips `index_prefix_`, which is as long as `items_prefix_`.
  const std::string_view key = full_key.substr(items_prefix_.size());
  group_.hash.toggle_other(StateHash::record_word(space, key, value));
}

std::uint64_t HistoryTable::head_word() {
  value_.clear();
  append_history_head(value_, head_);
  const std::string_view key = item_key(kHistoryHeadSequence).substr(items_prefix_.size());
  return StateHash::record_word(Space::kOldItem, key, value_);
}

/// Updates the state hash for a new head. The hash changes with every entry, whereas the record is
/// written once per batch.
void HistoryTable::head_changed() {
  const std::uint64_t word = head_word();
  group_.hash.toggle_other(word_ ^ word);
  word_ = word;
  unsaved_ = true;
}

void HistoryTable::save(Changes& changes) {
  if (!unsaved_) return publish_due();
  unsaved_ = false;
  value_.clear();
  append_history_head(value_, head_);
  changes.put(item_key(kHistoryHeadSequence), value_);
  if (std::exchange(open_unsaved_, false)) {
    key_.assign(items_prefix_).append(kOpenBlockKey);
    open_.empty() ? changes.remove(key_) : changes.put(key_, open_);
  }
  publish();
}

void HistoryTable::publish() {
  constexpr auto kRelaxed = std::memory_order_relaxed;
  Group::Published& published = group_.published;
  published.history_window_ms.store(head_.settings.window.count(), kRelaxed);
  published.history_bytes_max.store(head_.settings.bytes_max, kRelaxed);
  published.history_chosen.store(head_.chosen, kRelaxed);
  published.serves_etcd.store(head_.serves_etcd, kRelaxed);
  published.history_compacted.store(head_.compacted, kRelaxed);
  published.history_bytes.store(head_.bytes, kRelaxed);
  publish_due();
}

void HistoryTable::publish_due() {
  std::uint64_t due_ms = head_.empty() ? 0 : 1;
  if (!head_.empty() && !is_urgent())
    due_ms += group_.record.log_time_of(head_.first_replaced) + group_.history_window_ms;
  group_.published.history_due_ms.store(due_ms, std::memory_order_relaxed);
}

bool is_history_head(const TableRecord& record) {
  return record.space == Space::kOldItem && record.key.size() == sizeof(std::uint64_t) &&
         ByteReader(record.key).be<std::uint64_t>() == kHistoryHeadSequence;
}

bool accepts_history(const TableRecord& record) {
  if (record.space == Space::kOldItemIndex)
    return decode_index_key(record.key) &&
           (record.value.size() == sizeof(Revision) || record.value.size() == 2 * sizeof(Revision));
  if (is_history_head(record)) return decode_history_head(record.value).has_value();
  OldItemReader reader(record.key, record.value);
  for (Revision earlier = 0; reader.next(); earlier = reader.item().replaced) {
    const OldItem& item = reader.item();
    const std::optional<ItemMeta> meta = parse_item_trailer(item.record);
    if (item.replaced < earlier || !meta ||
        hash128(item.record.substr(0, meta->value_size)) != meta->value_hash)
      return false;
  }
  if (reader.damaged()) return false;
  if (!reader.in_block() || record.key == kOpenBlockKey) return true;
  std::string key;
  append_block_key(key, reader.item().replaced, reader.sequence());
  return record.key == key;
}

bool is_history_block(const TableRecord& record) {
  return record.space == Space::kOldItem && record.key.starts_with(kBlockKeyPrefix);
}

void hash_history(const TableRecord& record, StateHash& hash) {
  // Hash only the first revision in an index entry's value, because expiry must compute the same
  // hash without reading the entry.
  if (record.space == Space::kOldItemIndex)
    return hash_whole_record({record.space, record.key, record.value.substr(0, sizeof(Revision))},
                             hash);
  if (!is_history_block(record)) return hash_whole_record(record, hash);
  OldItemReader reader(record.key, record.value);
  while (reader.next()) hash.toggle_other(word_in_block(reader));
  if (reader.damaged()) hash_whole_record(record, hash);
}

}  // namespace

TableType history_table() {
  return {.first_space = Space::kOldItem,
          .last_space = Space::kOldItemIndex,
          .since = kCoordinationLevel,
          .counted = false,  // The history's head has the count, which may exceed 2^32.
          .make = make_table<HistoryTable>,
          .accepts = accepts_history,
          .hash = hash_history,
          .later_keys = kBlockKeyPrefix,
          .later_since = kHistoryBlocksLevel};
}

}  // namespace cairn::kv
