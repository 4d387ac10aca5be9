// The table of items: the keys and values that clients see, and the metadata group's records.
#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/cluster/placement/step_scope.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/command/requests/range_rules.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/item_store.h"
#include "kv/engine/core/quota_check.h"
#include "kv/engine/core/table.h"
#include "kv/engine/leases/leases.h"
#include "kv/engine/txn/range_apply.h"
#include "kv/engine/txn/txn_apply.h"

namespace cairn::kv {
namespace {

/// Bytes of keys and values that one step of a prefix removal may visit. Replicas must agree on it,
/// so it changes only with a feature level.
constexpr std::size_t kRemovePrefixBytesMax = 16u << 20;

class Items final : public Table {
 public:
  explicit Items(Group& group) : group_(group) {}

  /// Loads nothing: items are read when a command asks for them.
  EngineResult<void> load(const Database& /*database*/, std::uint32_t /*count*/) override {
    return {};
  }

  EngineResult<Answer> apply(Applying& entry) override {
    switch (entry.command.kind) {
      case CommandKind::kWrite:
        return write(entry);
      case CommandKind::kRemovePrefix:
        return remove_prefix(entry);
      case CommandKind::kTxn:
        return apply_txn(entry);
      case CommandKind::kFound:
        return found(entry);
      case CommandKind::kSetCluster:
        return set_cluster(entry);
      default:
        return is_range_txn(entry.command) ? apply_range_txn(entry) : entry.pass_on();
    }
  }

  bool reads_database(const Command* next, ItemStore& items) const override {
    if (next == nullptr) return false;
    if (next->kind == CommandKind::kRemovePrefix || next->kind == CommandKind::kSetCluster)
      return true;
    if (next->kind == CommandKind::kTxn) return txn_reads_batch(next->txn, group_, items);
    if (is_range_txn(*next)) return true;
    if (next->operations.empty()) return false;
    const Operation& first = next->operations.front();
    return (next->return_previous || first.keep_ttl) && items.maybe_unwritten(group_, first.key);
  }

  EngineResult<void> take_copy(Applying& entry, const CopiedRecord& record,
                               std::uint64_t /*giver_lease_ms*/) override {
    if (!group_.ownership->in_transit(record.key)) return {};
    const auto known = entry.items.look_up(group_, record.key);
    if (!known) return known.error();
    entry.items.transfer(group_, record.key, record.value ? *record.value : std::string_view(),
                         **known);
    return {};
  }

  EngineResult<void> drop_if_leftover(Applying& entry, const TableRecord& record) override {
    if (!group_.ownership->is_leftover(record.key)) return {};
    const auto known = entry.items.look_up(group_, record.key, record.value);
    if (!known) return known.error();
    entry.items.transfer(group_, record.key, {}, **known);
    return {};
  }

 private:
  EngineResult<Answer> write(Applying& entry);
  EngineResult<Answer> remove_prefix(Applying& entry);
  EngineResult<Answer> found(Applying& entry);
  EngineResult<Answer> set_cluster(Applying& entry);

  Group& group_;
};

bool has_valid_keys(const Command& command) {
  if (command.operations.empty()) return false;
  return std::all_of(command.operations.begin(), command.operations.end(), [](const Operation& o) {
    return !o.key.empty() && o.key.size() <= kCommandKeyBytesMax;
  });
}

Answer mismatch_with(Revision current) {
  Answer mismatch = refused_with(Errc::kRevisionMismatch);
  mismatch.revision = current;
  return mismatch;
}

/// Returns the refusal of a write whose requirements do not hold or whose lease is gone.
EngineResult<std::optional<Answer>> extensions_refusal(Applying& entry, bool keeps_lifetime) {
  const Command& command = entry.command;
  for (std::size_t i = 0; i < command.requirements.size(); ++i) {
    const auto known = entry.items.look_up(entry.group, command.requirements[i].key);
    if (!known) return known.error();
    const Revision current = (*known)->present() ? (*known)->mod_revision : 0;
    if (current == command.requirements[i].revision) continue;
    Answer mismatch = mismatch_with(current);
    mismatch.member = member_name("require", i);
    return std::optional(std::move(mismatch));
  }
  LeaseId checked = 0;
  for (const Operation& operation : command.operations) {
    if (keeps_lifetime || operation.lease == 0 || operation.lease == checked) continue;
    const auto refusal = check_lease(entry, operation.lease);
    if (!refusal) return refusal.error();
    if (*refusal) return std::optional(refused_with(**refusal));
    checked = operation.lease;
  }
  return std::optional<Answer>();
}

EngineResult<Answer> Items::write(Applying& entry) {
  const Command& command = entry.command;
  if (!has_valid_keys(command)) return refused_with(Errc::kBadRequest);
  const Operation& first = command.operations.front();
  EngineResult<MetadataTable::Entry*> known = entry.items.look_up(group_, first.key);
  if (!known) return known.error();
  const bool was_present = (*known)->present();
  const Revision was_revision = was_present ? (*known)->mod_revision : 0;
  if (!command.condition.holds(was_revision)) return mismatch_with(was_revision);
  std::optional<Item> previous;
  if ((command.return_previous || first.keep_ttl) && was_present) {
    EngineResult<Item> stored = entry.items.read_item(group_, first.key);
    if (!stored) return stored.error();
    if (auto done = count_down_ttl(entry, *stored); !done) return done.error();
    previous = std::move(*stored);
  }
  std::optional<KeyLifetime> kept;
  if (first.keep_ttl && previous && lifetime_word(*previous) != 0)
    kept = KeyLifetime{previous->lease, ttl_ms_of(previous->ttl), true};
  if (command.level >= kCoordinationLevel) {
    auto refusal = extensions_refusal(entry, kept.has_value());
    if (!refusal) return refusal.error();
    if (*refusal) return std::move(**refusal);
  }
  if (group_.quota_check != nullptr) {
    auto refusal = group_.quota_check->refusal(entry, intended_writes(command.operations));
    if (!refusal) return refusal.error();
    if (*refusal) return std::move(**refusal);
  }
  Answer answer = entry.applied();
  if (command.return_previous) answer.previous = std::move(previous);
  for (const Operation& operation : command.operations) {
    if (&operation != &first) {
      known = entry.items.look_up(group_, operation.key);
      if (!known) return known.error();
    }
    if (operation.kind == Operation::Kind::kPut) {
      const auto put =
          put_item(entry, operation.key, operation.value_bytes(),
                   kept.value_or(KeyLifetime{operation.lease, operation.ttl_ms}), **known);
      if (!put) return put.error();
      if (&operation == &first) {
        answer.created = !was_present;
        answer.version = (*known)->version;
      }
    } else if ((*known)->present()) {
      entry.items.remove(group_, entry.revision, operation.key, **known);
      ++answer.deleted;
    }
  }
  return answer;
}

StepScope scope_of_step(const Command& step, const OwnershipPtr& ownership) {
  if (!ownership) return {.map_epoch = step.epoch};
  std::uint64_t positions = 0;
  for (const auto& [first, last] : ownership->owned.ranges) positions += last - first + 1;
  return {step.epoch, ownership->epoch, positions};
}

EngineResult<Answer> Items::remove_prefix(Applying& entry) {
  const Command& command = entry.command;
  Answer answer = entry.applied();
  if (command.epoch > group_.record.epoch)
    answer.record = to_plain_form(scope_of_step(command, group_.ownership));
  const std::uint32_t limit = std::clamp(command.limit, 1u, kCommandRemoveLimitMax);
  Cursor cursor(entry.database, group_.current_prefix + command.prefix, nullptr, false,
                Cursor::Begin::kNowhere);
  KeyRange range = range_of_prefix(command.prefix, command.bounds.start, command.bounds.end);
  if (!command.start_after.empty())
    range.start = std::max(range.start, key_after(command.start_after));
  if (range.empty()) return answer;
  // The cursor's keys lack the prefix, with which every key of the range begins.
  const std::string end =
      range.end.starts_with(command.prefix) ? range.end.substr(command.prefix.size()) : "";
  cursor.leave_values_in_files();
  cursor.stop_at(end);
  cursor.seek(std::string_view(range.start).substr(command.prefix.size()));
  std::size_t bytes = 0;
  std::string key;
  for (; cursor.valid() && (end.empty() || cursor.key() < end); cursor.next()) {
    if (answer.deleted == limit || bytes > kRemovePrefixBytesMax) {
      answer.more = true;
      answer.last_key = std::move(key);
      break;
    }
    key = command.prefix;
    key.append(cursor.key());
    bytes += key.size() + cursor.record_bytes();
    if (!group_.owns(key)) continue;
    const auto known = entry.items.look_up(group_, key, cursor.value());
    if (!known) return known.error();
    entry.items.remove(group_, entry.revision, key, **known);
    ++answer.deleted;
  }
  if (auto done = cursor.status(); !done) return done.error();
  return answer;
}

EngineResult<Answer> Items::found(Applying& entry) {
  const Command& command = entry.command;
  EngineResult<MetadataTable::Entry*> known = entry.items.look_up(group_, kFoundingKey);
  if (!known) return known.error();
  if ((*known)->present()) return mismatch_with((*known)->mod_revision);
  entry.items.put(group_, entry.revision, kFoundingKey, command.record, **known);
  Answer answer = entry.applied();
  answer.created = true;
  answer.version = 1;
  return answer;
}

EngineResult<Answer> Items::set_cluster(Applying& entry) {
  const Command& command = entry.command;
  const auto next = decode_cluster_record(command.record);
  if (!next) return refused_with(Errc::kBadRequest);
  EngineResult<MetadataTable::Entry*> known = entry.items.look_up(group_, kClusterKey);
  if (!known) return known.error();
  std::uint64_t epoch = 1;  // the epoch of a new cluster
  if ((*known)->present()) {
    const EngineResult<Item> item = entry.items.read_item(group_, kClusterKey);
    if (!item) return item.error();
    const auto present = decode_cluster_record(item->value);
    if (!present) return entry.database.corrupt();
    if (present->cluster_id != next->cluster_id) return refused_with(Errc::kBadRequest);
    epoch = present->epoch;
  }
  if (next->epoch != epoch + 1) {
    Answer mismatch = mismatch_with((*known)->present() ? (*known)->mod_revision : 0);
    mismatch.set_cluster_epoch(epoch);
    return mismatch;
  }
  entry.items.put(group_, entry.revision, kClusterKey, command.record, **known);
  Answer answer = entry.applied();
  answer.set_cluster_epoch(next->epoch);
  return answer;
}

bool accepts_item(const TableRecord& record) {
  const std::optional<ItemMeta> meta = parse_item_trailer(record.value);
  return meta && !record.key.empty() && record.key.size() <= kCommandKeyBytesMax &&
         hash128(record.value.substr(0, meta->value_size)) == meta->value_hash;
}

void hash_item(const TableRecord& record, StateHash& hash) {
  const std::uint64_t key_hash = StateHash::key_hash(record.key);
  hash.toggle(key_hash, StateHash::word_of_record(key_hash, record.value));
}

}  // namespace

TableType items_table() {
  return {.first_space = Space::kCurrent,
          .last_space = Space::kCurrent,
          .counted = false,  // The GroupRecord does not store the number of items.
          .make = make_table<Items>,
          .accepts = accepts_item,
          .hash = hash_item,
          .copied = {Space::kCurrent},
          .copies = [](const TableRecord& record, const HashedKeys& moving) {
            return moving.contains(record.key);
          }};
}

}  // namespace cairn::kv
