#include "kv/engine/applier.h"

#include <algorithm>
#include <string>
#include <utility>

#include "kv/command/codec/footprint.h"
#include "kv/command/codec/lease_command.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/command/types/invariant.h"
#include "kv/engine/core/cut_point.h"
#include "kv/engine/core/handover_source.h"
#include "kv/engine/storage/common/prefetch.h"
#include "raft/core.h"

namespace cairn::kv {
namespace {

/// A decoded command that holds more is given back after each call.
constexpr std::size_t kDecodedBytesKept = 4096;
/// The first may keep more: a bulk load comes as one large entry after the other.
constexpr std::size_t kFirstDecodedBytesKept = 1u << 20;
/// So many entries are decoded and then applied. That is enough for their look-ups to overlap, and
/// few enough for the decoded commands to stay in the processor's cache from one use to the next.
constexpr std::size_t kDecodedAtOnce = 16;
/// A batch ends with the entry that takes it past a quarter of the write buffer, within these
/// bounds: what waits for the Flusher stays bounded, however much has gathered.
constexpr std::size_t kBatchBytesMin = 1u << 20, kBatchBytesMax = 8u << 20;

void fetch_bytes(std::span<const ApplyItem> items) {
  for (const ApplyItem& item : items)
    if (const auto& bytes = item.entry.data) fetch_memory(bytes->data(), bytes->size());
}

}  // namespace

EngineResult<std::vector<ApplyResult>> Applier::apply(std::span<const ApplyItem> items) {
  CAIRN_INVARIANT(touched_.empty(), "all applied entries are written before more are taken");
  // A batch that holds a command of a newer version must leave no trace.
  if (has_unknown_command(items)) return EngineError::kUnknownCommand;
  std::vector<ApplyResult> results;
  results.reserve(items.size());
  const auto first_few = [](std::span<const ApplyItem> all) {
    return all.first(std::min(all.size(), kDecodedAtOnce));
  };
  fetch_bytes(first_few(items));
  for (std::span rest = items; !rest.empty();) {
    const std::span some = first_few(rest);
    rest = rest.subspan(some.size());
    decode(some);
    fetch_metadata(some);
    if (auto done = apply_decoded(some, first_few(rest), results); !done) return done.error();
  }
  if (auto done = write_out(); !done) return done.error();
  counters_.entries += items.size();
  // A lone entry that came decoded has used no buffer, and the first may hold many operations.
  if (items.size() > 1 || (!items.empty() && items.front().command == nullptr))
    release_large(items.size());
  return results;
}

EngineResult<void> Applier::apply_decoded(std::span<const ApplyItem> items,
                                          std::span<const ApplyItem> upcoming,
                                          std::vector<ApplyResult>& results) {
  Group* group = nullptr;
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (i < upcoming.size()) fetch_bytes(upcoming.subspan(i, 1));
    if (group == nullptr || group->id != items[i].group) group = groups_.find(items[i].group);
    if (group == nullptr) throw BrokenInvariant("apply: an entry of a group that is not here");
    if (items[i].entry.index != group->record.applied + 1) {
      throw BrokenInvariant("apply: entry " + std::to_string(items[i].entry.index) + " after " +
                            std::to_string(group->record.applied));
    }
    items_.expect(std::span(keys_).subspan(decoded_[i].first_key, decoded_[i].keys),
                  std::span(names_).subspan(decoded_[i].first_key, decoded_[i].keys));
    if (auto done = settle_before(*group, decoded_[i]); !done) return done;
    if (auto done = apply_entry(*group, items[i].entry, decoded_[i], results.emplace_back()); !done)
      return done;
    if (changes_.bytes() <= std::clamp(buffer_bytes_ / 4, kBatchBytesMin, kBatchBytesMax)) continue;
    if (auto done = write_out(); !done) return done;
  }
  return {};
}

/// A retry key may have a stored answer, and leases, locks and quotas have records.
bool Applier::applies_from_memory(raft::GroupId id, const Command& command) {
  const Group* const group = groups_.find(id);
  if (group == nullptr || group->quota_check != nullptr || !group->cut_points.empty()) return false;
  if ((command.kind != CommandKind::kWrite && command.kind != CommandKind::kTxn) ||
      is_extended(command) || command.return_previous || !command.idempotency_key.empty() ||
      !command.decide.empty() ||
      has_operation(command.txn, [](const TxnOp& op) { return op.ttl.count() != 0; }))
    return false;
  if (!priors_.buffers(command.operations.size() + command.txn.members())) return false;
  items_.expect({}, {});
  for (const auto& [type, table] : group->tables)
    if (table->reads_database(&command, items_)) return false;
  bool is_in_memory = true;
  for_each_key_use(command, [&](const KeyUse& use) {
    is_in_memory = is_in_memory && use.range == nullptr && use.read_bytes == 0 && use.lease == 0 &&
                   items_.changes_from_memory(*group, use.key);
  });
  return is_in_memory;
}

/// The buffers of small commands serve again; what is large is given back.
void Applier::release_large(std::size_t used) {
  for (Decoded& decoded : std::span(decoded_).first(std::min(used, decoded_.size()))) {
    Command& command = decoded.buffer;
    std::size_t held = command.prefix.capacity() + command.record.capacity() +
                       command.decide.capacity() +
                       command.operations.capacity() * sizeof(Operation);
    for (const Operation& o : command.operations) held += o.key.capacity() + o.value.capacity();
    held += command.requirements.capacity() * sizeof(WriteBatch::Requirement);
    if (command.kind == CommandKind::kTxn) held += memory_held_by(command.txn);
    const bool first = &decoded == &decoded_.front();
    if (held > (first ? kFirstDecodedBytesKept : kDecodedBytesKept)) command = Command();
  }
}

bool Applier::has_unknown_command(std::span<const ApplyItem> items) const {
  // Another thread wrote the entries. The second loop follows a pointer that the first has fetched.
  for (const ApplyItem& item : items) fetch_memory(item.entry.data.get(), sizeof(std::string));
  for (const ApplyItem& item : items)
    if (item.entry.data) fetch_memory(item.entry.data->data(), 2 * kEntryHeadBytes);
  return std::ranges::any_of(items, [this](const ApplyItem& item) {
    if (item.entry.kind != raft::EntryKind::kCommand || !item.entry.data) return false;
    const auto split = split_entry(*item.entry.data);
    if (!split) return split.error() == CommandError::kNewerVersion;
    const auto level = peek_level(split->command);
    if (level && *level <= std::min(level_max_, kNewestLevel)) return false;
    const auto decoded = decode_command(split->command);
    return decoded ? decoded->level > level_max_ : decoded.error() == CommandError::kNewerVersion;
  });
}

void Applier::decode(std::span<const ApplyItem> items) {
  if (decoded_.size() < items.size()) decoded_.resize(items.size());
  for (std::size_t i = 0; i < items.size(); ++i) {
    Decoded& out = decoded_[i];
    out.command = nullptr;
    out.first_key = out.keys = 0;
    const raft::Entry& entry = items[i].entry;
    if (entry.kind != raft::EntryKind::kCommand || !entry.data) continue;
    const auto split = split_entry(*entry.data);
    if (!split) continue;
    out.stamp = split->stamp;
    out.command = items[i].command;
    if (out.command == nullptr && decode_command(split->command, out.buffer, Values::kInPlace))
      out.command = &out.buffer;
  }
}

/// The look-ups of these entries wait for memory side by side, not one after the other.
void Applier::fetch_metadata(std::span<const ApplyItem> items) {
  keys_.clear();
  names_.clear();
  const Group* group = nullptr;
  for (std::size_t i = 0; i < items.size(); ++i) {
    if (decoded_[i].command == nullptr) continue;
    if (group == nullptr || group->id != items[i].group) group = groups_.find(items[i].group);
    if (group == nullptr) return;  // apply_decoded() will say so
    const auto fetch = [&](const auto& operations) {
      for (const auto& o : operations) {
        keys_.push_back(o.key);
        names_.push_back(table_.name_of(group->id, group->record.generation, o.key));
        table_.fetch_bucket(names_.back());
      }
    };
    decoded_[i].first_key = keys_.size();
    fetch(decoded_[i].command->operations);
    fetch(decoded_[i].command->txn.then);
    decoded_[i].keys = keys_.size() - decoded_[i].first_key;
  }
  table_.fetch_entries(names_);
  items_.recent_records().fetch(names_);
}

EngineResult<void> Applier::settle_before(Group& group, const Decoded& decoded) {
  const Command* const command = decoded.command;
  if (command != nullptr && command->kind == CommandKind::kRaiseLevel) return write_out();
  if (command != nullptr && !group.cut_points.empty())
    if (auto done = pass_cut_points(group, decoded.stamp.revision); !done) return done;
  for (const auto& [type, table] : group.tables) {
    if (!table->reads_database(command, items_)) continue;
    if (auto done = write_out(); !done) return done;
    if (auto done = table->prepare(database_); !done) return done;
  }
  return {};
}

EngineResult<void> Applier::pass_cut_points(Group& group, Revision next) {
  for (auto at = group.cut_points.begin(); at != group.cut_points.end();) {
    const std::shared_ptr<CutPoint> cut = at->lock();
    if (cut != nullptr && next <= cut->revision()) {
      ++at;
      continue;
    }
    if (auto done = write_out(); !done) return done;
    if (cut != nullptr) cut->pass(database_.moment());
    at = group.cut_points.erase(at);
  }
  return {};
}

EngineResult<void> Applier::apply_entry(Group& group, const raft::Entry& entry,
                                        const Decoded& decoded, ApplyResult& result) {
  result.group = group.id;
  result.index = entry.index;
  result.term = entry.term;
  touch(group);
  items_.begin(group.id, entry,
               reports_.load(std::memory_order_relaxed) ? &result.changes : nullptr);
  if (entry.kind == raft::EntryKind::kConfig && entry.data) {
    // Raft refuses what does not decode before it is in a log.
    if (auto config = raft::decode_configuration(*entry.data)) {
      group.record.config = std::move(*config);
      group.record.config_index = entry.index;
    }
  } else if (entry.kind == raft::EntryKind::kCommand) {
    if (decoded.command != nullptr) {
      EngineResult<Answer> answer =
          apply_command(group, entry.term, decoded.stamp, *decoded.command);
      if (!answer) return answer.error();
      if (items_.failure()) return items_.failure();
      result.answer = std::move(*answer);
    } else {
      result.answer.emplace().error = Errc::kBadRequest;
    }
  }
  for (ItemObserver* const observer : group.observers) observer->entry_ended();
  group.record.applied = entry.index;
  group.marks.pass(entry.index, group.hash);
  group.record.applied_term = entry.term;
  // Its own entries are applied again: the WAL was reset to the snapshot that was installed.
  group.record.installed_index = 0;
  group.record.installed_term = 0;
  return {};
}

EngineResult<Answer> Applier::apply_command(Group& group, raft::Term term, const Stamp& stamp,
                                            const Command& command) {
  if (command.kind == CommandKind::kRaiseLevel) return raise_level(group, command.level);
  GroupRecord& record = group.record;
  gaps_.pass(group.id, record.last_revision, stamp.revision, changes_);
  const Timeline::Position before{record.last_revision, record.lease_elapsed};
  record.last_revision = std::max(record.last_revision, stamp.revision);
  record.ceiling = std::max(record.ceiling, stamp.ceiling);
  record.lease_elapsed = std::max(record.lease_elapsed, stamp.lease_elapsed);
  if (record.level >= kTimelineLevel)
    record.timeline.pass({before,
                          {record.last_revision, record.lease_elapsed},
                          stamp.ceiling,
                          term,
                          record.last_change,
                          group.history_window_ms});
  Applying entry{group, command, stamp.revision, record.log_time_ms(), database_, changes_, items_};
  for (const auto& [type, table] : group.tables) table->expire(entry);
  if (command.level > record.level) return refused_with(Errc::kUpgradePending);
  if (command.kind == CommandKind::kEmpty) return entry.applied();
  return entry.pass_on();
}

/// Like a change of members this takes no revision, so clients do not see it.
EngineResult<Answer> Applier::raise_level(Group& group, FeatureLevel level) {
  if (level <= group.record.level) return Answer();
  if (auto done = label_.raise(level); !done) return done.error();
  const FeatureLevel before = std::exchange(group.record.level, level);
  if (before < kCoordinationLevel) group.record.last_change = group.record.last_revision;
  // Levels 3 and 4 record neither an item's ttl, nor which fencing tokens they have forgotten.
  if (before >= kCoordinationLevel && before < kItemTtlLevel && level >= kItemTtlLevel) {
    constexpr Revision kRemembered = Revision{kFenceMemoryMs} << kRevisionCounterBits;
    group.record.ttls_unknown_until = group.record.last_change;
    group.record.forgotten_token = std::max(group.record.last_revision, kRemembered) - kRemembered;
  }
  if (auto done = group.open_tables(database_); !done) return done.error();
  for (const auto& [type, table] : group.tables)
    if (type->since > before)
      if (auto done = table->introduce(database_); !done) return done.error();
  return Answer();
}

void Applier::touch(Group& group) {
  if (group.touched) return;
  group.touched = true;
  touched_.push_back(&group);
}

EngineResult<void> Applier::write_out() {
  if (touched_.empty()) return {};
  applied_.clear();
  for (Group* group : touched_) {
    CAIRN_INVARIANT(group->record.last_revision >= group->published.revision,
                    "a group's revision never falls");
    CAIRN_INVARIANT(group->record.level <= label_.level(),
                    "the database's label has a feature level before any group uses it");
    group->save_tables(changes_);
    encode_group(group->record, head_bytes_);
    changes_.put(group_key(group->id), head_bytes_);
    group->hash.encode(group->record, head_bytes_);
    changes_.put(state_hash_key(group->id), head_bytes_);
    applied_.emplace_back(group->id, group->record.applied);
    const UndecidedTxns::Prepared& prepared = group->undecided.prepared();
    if (ChangeSink* const sink = items_.sink())
      sink->settled(group->id, group->published.revision, group->record.last_revision,
                    prepared.empty() ? 0 : prepared.begin()->first);
  }
  const RecordBatch& batch = changes_.finish();
  if (auto done = database_.write(batch, applied_); !done) return done;
  for (Group* group : touched_) {
    if (const auto source = group->handover_source.lock()) source->note(batch);
    if (group->timers.count != 0)
      group->timers.set_pace(group->record.lease_elapsed, groups_.clock_ms());
    group->publish();
    group->touched = false;
  }
  touched_.clear();
  changes_.clear();
  if (priors_.begun(database_.flusher().begun()))
    groups_.for_each([](Group& group) { group.noted_upto = group.record.last_revision; });
  table_.trim();
  items_.trim();
  ++counters_.batches;
  return {};
}

}  // namespace cairn::kv
