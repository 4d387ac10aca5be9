// The table of usage: counters of keys and bytes by prefix, which follow every change of an item.
// All of them are in memory, so a put reads nothing, and a put that keeps the size changes nothing.
//
// A counter is exact because it is made only for a prefix that has no keys yet. That is certain
// while no key of the parent has overflowed (found no free counter for its prefix). A counter is
// removed with its last key.
//
// Items from before the table existed are counted in key order, one step per entry. Meanwhile the
// counters cover the keys below the point reached.
#include <algorithm>
#include <array>
#include <atomic>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/command/codec/history_command.h"
#include "kv/command/codec/limits.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/item_observer.h"
#include "kv/engine/core/table.h"
#include "kv/engine/usage/usage_records.h"

namespace cairn::kv {
namespace {

static_assert(Space{kUsageTable} == Space::kUsage);

/// Limits on how much existing data one log entry counts. Replicas must agree on them.
constexpr std::size_t kCountStepKeys = 10'000;
constexpr std::size_t kCountStepBytes = 4u << 20;

class UsageTable final : public Table, public ItemObserver {
 public:
  explicit UsageTable(Group& group) : group_(group), prefix_(group.prefix(Space::kUsage)) {
    group.observers.push_back(this);
  }

  EngineResult<void> load(const Database& database, std::uint32_t count) override;
  EngineResult<void> introduce(const Database& database) override {
    return count_from(database, {});
  }
  EngineResult<Answer> apply(Applying& entry) override;
  void item_changed(const ItemUpdate& update, Changes& changes) override;
  void entry_ended() override;
  void save(Changes& changes) override;

  bool reads_database(const Command* next, ItemStore& /*items*/) const override {
    return next != nullptr && next->kind == CommandKind::kTable && next->table == kUsageTable;
  }

 private:
  /// A node without keys counts as absent. It stays in memory until the batch ends.
  struct Node {
    std::string key;  // the record's key in Space::kUsage
    UsageCounter counter;
    std::uint32_t children = 0;
    std::uint64_t word = 0;  // its contribution to the state hash; 0 while it has no keys
    bool unhashed = false, unsaved = false;

    std::string_view prefix() const { return std::string_view(key).substr(1); }
    std::size_t depth() const { return static_cast<unsigned char>(key.front()); }
  };
  /// What a change adds to the counters, modulo 2^64.
  struct Delta {
    std::uint64_t keys = 0;
    std::uint64_t bytes = 0;
  };
  struct PrefixHash {
    using is_avalanching = void;
    std::size_t operator()(std::string_view prefix) const noexcept { return hash64(prefix, 0); }
  };

  Node& node_of(std::string_view prefix);
  void add(std::string_view key, const Delta& delta);
  Node* child_for(Node& parent, std::string_view key, const Delta& delta);
  void count_child(Node& parent, bool present);
  void changed(Node& node);
  static std::uint64_t word_of(const Node& node);
  EngineResult<void> count_from(const Database& database, const std::string& first);
  void set_progress(std::optional<std::string> uncounted);

  Group& group_;
  const std::string prefix_;
  /// Nothing that is replicated may depend on the order of this map.
  boost::unordered_flat_map<std::string_view, std::unique_ptr<Node>, PrefixHash> nodes_;
  std::array<std::uint32_t, kUsageDepthMax + 1> at_depth_{};
  std::vector<Node*> unhashed_, unsaved_;
  std::optional<std::string> uncounted_;  // the first key that the counters do not cover
  bool progress_unsaved_ = false;
  std::string key_;  // scratch
};

bool accepts_usage(const TableRecord& record) {
  if (record.key == kUsageProgressKey)
    return !record.value.empty() && record.value.size() <= kCommandKeyBytesMax;
  if (record.key.empty()) return false;
  const std::string_view prefix = record.key.substr(1);
  return is_countable(prefix) && usage_key(prefix) == record.key &&
         decode_usage_counter(record.value).has_value();
}

std::string_view parent_prefix(std::string_view prefix) {
  prefix.remove_suffix(1);
  return prefix.substr(0, prefix.rfind('/') + 1);  // npos + 1 is 0
}

EngineResult<void> UsageTable::load(const Database& database, std::uint32_t /*count*/) {
  Cursor cursor(database, prefix_, nullptr, false);
  for (; cursor.valid(); cursor.next()) {
    if (!accepts_usage({Space::kUsage, cursor.key(), cursor.value()})) return database.corrupt();
    if (cursor.key() == kUsageProgressKey) {
      uncounted_ = cursor.value();
      continue;
    }
    Node& node = node_of(cursor.key().substr(1));
    node.counter = decode_usage_counter(cursor.value()).value_or(UsageCounter());
    node.word = word_of(node);
    if (node.depth() > 0) count_child(node_of(parent_prefix(node.prefix())), true);
  }
  group_.published.usage_incomplete.store(uncounted_.has_value(), std::memory_order_relaxed);
  return cursor.status();
}

UsageTable::Node& UsageTable::node_of(std::string_view prefix) {
  if (const auto found = nodes_.find(prefix); found != nodes_.end()) return *found->second;
  auto node = std::make_unique<Node>();
  node->key = usage_key(prefix);
  const std::string_view owned = node->prefix();
  return *nodes_.emplace(owned, std::move(node)).first->second;
}

EngineResult<Answer> UsageTable::apply(Applying& entry) {
  if (!entry.is_for(Space::kUsage)) return entry.pass_on();
  if (!entry.command.record.empty()) return refused_with(Errc::kBadRequest);
  if (uncounted_)
    if (auto done = count_from(entry.database, *uncounted_); !done) return done.error();
  Answer answer = entry.applied();
  answer.more = uncounted_.has_value();
  return answer;
}

void UsageTable::item_changed(const ItemUpdate& update, Changes& /*changes*/) {
  const auto size = [&update](const MetadataTable::Entry& item) {
    return item.present() ? Delta{1, update.key.size() + item.value_size} : Delta();
  };
  const Delta before = size(update.before), after = size(update.after);
  if (before.bytes == after.bytes || (uncounted_ && update.key >= *uncounted_)) return;
  add(update.key, {after.keys - before.keys, after.bytes - before.bytes});
}

void UsageTable::add(std::string_view key, const Delta& delta) {
  Node* parent = nullptr;
  for (Node* node = &node_of({}); node != nullptr;) {
    const bool was_present = node->counter.keys != 0;
    node->counter.keys += delta.keys;
    node->counter.bytes += delta.bytes;
    const bool present = node->counter.keys != 0;
    if (parent != nullptr && present != was_present) count_child(*parent, present);
    Node* const child = child_for(*node, key, delta);
    changed(*node);
    parent = std::exchange(node, child);
  }
}

/// Returns the next counter on the way to `key`. If there is none, notes the reason in `parent`.
UsageTable::Node* UsageTable::child_for(Node& parent, std::string_view key, const Delta& delta) {
  const std::size_t slash = key.find('/', parent.prefix().size());
  if (slash == std::string_view::npos) return nullptr;
  const std::string_view prefix = key.substr(0, slash + 1);
  if (parent.depth() == kUsageDepthMax || prefix.size() > kUsagePrefixBytesMax) {
    parent.counter.out_of_reach += delta.keys;
    return nullptr;
  }
  const auto found = nodes_.find(prefix);
  if (found != nodes_.end() && found->second->counter.keys != 0) return found->second.get();
  const bool has_room = parent.counter.overflowed == 0 && parent.children < kUsageChildrenMax &&
                        at_depth_[parent.depth() + 1] < kUsageCountersPerDepthMax;
  if (delta.keys == 1 && has_room) return &node_of(prefix);
  parent.counter.overflowed += delta.keys;
  return nullptr;
}

void UsageTable::count_child(Node& parent, bool present) {
  std::uint32_t& at_depth = at_depth_[parent.depth() + 1];
  parent.children = present ? parent.children + 1 : parent.children - 1;
  at_depth = present ? at_depth + 1 : at_depth - 1;
}

/// Marks a counter as changed. The state hash is updated after every entry, whereas the record is
/// written once per batch.
void UsageTable::changed(Node& node) {
  if (node.counter.keys == 0) node.counter = {};
  if (!std::exchange(node.unhashed, true)) unhashed_.push_back(&node);
  if (!std::exchange(node.unsaved, true)) unsaved_.push_back(&node);
}

void UsageTable::entry_ended() {
  for (Node* const node : unhashed_) {
    node->unhashed = false;
    const std::uint64_t word = word_of(*node);
    group_.hash.toggle_other(std::exchange(node->word, word) ^ word);
  }
  unhashed_.clear();
}

std::uint64_t UsageTable::word_of(const Node& node) {
  if (node.counter.keys == 0) return 0;
  char bytes[kUsageCounterBytes];
  store_usage_counter(node.counter, bytes);
  return StateHash::record_word(Space::kUsage, node.key, {bytes, sizeof bytes});
}

/// Counts one step of items. The database holds all earlier entries, and the current entry changes
/// no item.
EngineResult<void> UsageTable::count_from(const Database& database, const std::string& first) {
  Cursor cursor(database, group_.current_prefix, nullptr, false, Cursor::Begin::kNowhere);
  cursor.leave_values_in_files();
  std::size_t keys = 0, bytes = 0;
  for (cursor.seek(first); cursor.valid() && keys < kCountStepKeys && bytes < kCountStepBytes;
       cursor.next()) {
    if (cursor.value().size() < kItemTrailerBytes) return database.corrupt();
    const std::size_t size = cursor.key().size() + cursor.record_bytes() - kItemTrailerBytes;
    add(cursor.key(), {1, size});
    ++keys;
    bytes += size;
  }
  set_progress(cursor.valid() ? std::optional<std::string>(cursor.key()) : std::nullopt);
  return cursor.status();
}

void UsageTable::set_progress(std::optional<std::string> uncounted) {
  if (uncounted == uncounted_) return;
  for (const std::optional<std::string>* value : {&uncounted_, &uncounted})
    if (*value)
      group_.hash.toggle_other(StateHash::record_word(Space::kUsage, kUsageProgressKey, **value));
  uncounted_ = std::move(uncounted);
  progress_unsaved_ = true;
}

void UsageTable::save(Changes& changes) {
  for (Node* const node : unsaved_) {
    node->unsaved = false;
    key_.assign(prefix_).append(node->key);
    if (node->counter.keys == 0) {
      changes.remove(key_);
      nodes_.erase(nodes_.find(node->prefix()));
      continue;
    }
    char bytes[kUsageCounterBytes];
    store_usage_counter(node->counter, bytes);
    changes.put(key_, {bytes, sizeof bytes});
  }
  unsaved_.clear();
  if (!std::exchange(progress_unsaved_, false)) return;
  key_.assign(prefix_).append(kUsageProgressKey);
  uncounted_ ? changes.put(key_, *uncounted_) : changes.remove(key_);
  group_.published.usage_incomplete.store(uncounted_.has_value(), std::memory_order_relaxed);
}

}  // namespace

TableType usage_table() {
  return {.first_space = Space::kUsage,
          .last_space = Space::kUsage,
          .since = kCoordinationLevel,
          .counted = false,
          .make = make_table<UsageTable>,
          .accepts = accepts_usage,
          .hash = hash_whole_record};
}

}  // namespace cairn::kv
