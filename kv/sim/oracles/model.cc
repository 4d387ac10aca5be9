#include "kv/sim/oracles/model.h"

#include <algorithm>

#include "kv/command/codec/holdings.h"
#include "kv/command/codec/lease_command.h"
#include "kv/command/requests/range_rules.h"
#include "kv/sim/oracles/range_model.h"
#include "kv/sim/oracles/txn_model.h"

namespace cairn::kv::sim {

namespace {

bool is_reported_as(const Model::Change& change, const ItemChange& reported) {
  const Item& subject = change.after ? *change.after : change.before.value();
  const bool put = reported.kind == ItemChange::Kind::kPut;
  return put == change.after.has_value() && reported.key == change.key &&
         reported.value == (put ? subject.value : "") && reported.revision == change.revision &&
         reported.replaced == change.before.value_or(Item{}).mod_revision &&
         reported.create_revision == subject.create_revision &&
         reported.version == subject.version && reported.expired == change.expired &&
         (!put || reported.lease == subject.lease);
}

}  // namespace

Model::Model(raft::GroupId group, const std::vector<CommittedEntry>& log,
             const HashedKeys& founded_with)
    : group_(group), founded_with_(founded_with), owned_(founded_with) {
  for (const CommittedEntry& entry : log) apply(entry.entry.index, entry);
  last_ = log.size();
}

bool are_whole(const Models& models) {
  return std::ranges::all_of(models, [](const auto& model) { return model.second.whole(); });
}

void Model::fail(raft::Index index, const std::string& what) {
  if (whole_) failures_.push_back("MODEL: " + where(group_, index) + ": " + what);
}

const Item* Model::current(const std::string& key) const {
  if (const auto remote = remote_.find(key); remote != remote_.end())
    return remote->second.version != 0 ? &remote->second : nullptr;
  const auto at = keys_.find(key);
  if (at == keys_.end() || !at->second.back().item) return nullptr;
  return &*at->second.back().item;
}

Revision Model::mod_revision_of(const std::string& key) const {
  const Item* const item = current(key);
  return item ? item->mod_revision : 0;
}

void Model::set(const std::string& key, raft::Index index, std::optional<Item> item, bool expired) {
  if (const auto remote = remote_.find(key); remote != remote_.end())
    remote->second = std::move(item).value_or(Item{});
  else
    record(index, {key, commands_.at(index), at(key, index), std::move(item), expired});
}

void Model::record(raft::Index index, Change change) {
  check_unlocked(index, change.key);
  if (!owns(change.key)) fail(index, change.key + " changed in a group that does not own it");
  if (change.after) writes_[change.after->value].push_back(index);
  keys_[change.key].push_back({index, change.after});
  changes_[index].push_back(std::move(change));
}

void Model::apply(raft::Index index, const CommittedEntry& committed) {
  const raft::Entry& entry = committed.entry;
  if (entry.kind != raft::EntryKind::kCommand || !entry.data) return;
  const auto split = split_entry(*entry.data);
  const auto command =
      split ? decode_command(split->command) : boost::system::result<Command>(split.error());
  if (!command) return fail(index, "a command that does not decode was committed");
  if (command->kind == CommandKind::kRaiseLevel) {
    level_ = std::max(level_, command->level);
    return;
  }
  const Stamp& stamp = split->stamp;
  if (!revisions_.empty() && stamp.revision <= revisions_.rbegin()->first) {
    fail(index, "revision " + std::to_string(stamp.revision) + " after " +
                    std::to_string(revisions_.rbegin()->first));
  }
  revisions_[stamp.revision] = index;
  commands_[index] = stamp.revision;
  const bool early = command->level > level_;
  if (committed.answer && early != (committed.answer->error == Errc::kUpgradePending))
    fail(index, "the answer does not fit the group's feature level");
  if (committed.answer && level_ >= kHoldingsLevel && is_lease_upkeep(*command) &&
      no_room_text(*committed.answer))
    fail(index, "a release or a renewal was refused for want of room");
  if (!committed.answer && (command->level >= kCoordinationLevel || command->auth_revision != 0 ||
                            !prepared_.empty() || handover_.epoch != 0))
    whole_ = false;
  learn_remote_items(*command);
  if (command->kind == CommandKind::kTable && !is_commit_command(*command) &&
      !is_range_txn(*command) && committed.changes)
    take_over(index, *committed.changes);
  if (!early && executes(stamp, *command, committed.answer))
    execute(index, stamp, *command, committed.answer);
  const bool modelled =
      command->kind != CommandKind::kFound && command->kind != CommandKind::kSetCluster;
  if (modelled && committed.changes &&
      !std::ranges::equal(changes_at(index), *committed.changes, is_reported_as))
    fail(index, "the engine reported other changes than the command makes");
}

void Model::execute(raft::Index index, const Stamp& stamp, const Command& command,
                    const std::optional<Answer>& known) {
  ++effects_;
  Answer answer = known.value_or(Answer{});
  if (!known) answer.revision = stamp.revision;
  if (command.kind == CommandKind::kWrite) {
    write(index, stamp, command, answer);
  } else if (command.kind == CommandKind::kRemovePrefix) {
    remove_prefix(index, command, answer);
  } else if (command.kind == CommandKind::kTxn) {
    transact(index, stamp, command);
  } else if (is_range_txn(command)) {
    transact_on_ranges(index, stamp, command);
  } else if (is_commit_command(command)) {
    take_commit_step(index, stamp, command);
  } else if (is_handover_command(command)) {
    take_handover_step(index, command, answer);
  }
  if (!command.decide.empty()) note_decision(index, stamp, command);
}

void Model::transact(raft::Index index, const Stamp& stamp, const Command& command) {
  Items items;
  for (const auto& [key, versions] : keys_)
    if (const auto& item = versions.back().item) items.emplace_hint(items.end(), key, *item);
  for (const auto& [key, item] : remote_)
    if (item.version != 0) items.emplace(key, item);
  const Txn txn{command.txn.conditions, command.txn.then, command.txn.otherwise};
  const TxnEffect effect = effect_of(txn, std::move(items), stamp.revision);
  if (effect.error) fail(index, std::string("executed in spite of ") + name(*effect.error));
  for (const auto& [key, item] : effect.writes) set(key, index, item);
  // The key keeps no attempt whose conditions failed.
  if (command.txn.attempt && !effect.result.succeeded) keyed_.erase(command.idempotency_key);
}

/// No write depends on what the transaction reads of the past.
void Model::transact_on_ranges(raft::Index index, const Stamp& stamp, const Command& command) {
  const std::optional<RangeTxn> txn = range_txn_of(command);
  if (!txn) return fail(index, "executed a transaction that is not valid");
  const RangeTxnEffect effect =
      range_effect_of(*txn, items_at(index), stamp.revision, [](Revision) { return Items(); });
  if (effect.lacks_key) return fail(index, "kept the value or the lease of an absent key");
  if (effect.writes.size() >
      (level_ >= kLargeRangeTxnLevel ? 100'000 : 10'000) + measure(*txn).writes)
    return fail(index, "deleted more keys than a transaction may visit");
  for (const auto& [key, item] : effect.writes) set(key, index, item);
}

void Model::take_over(raft::Index index, const std::vector<ItemChange>& reported) {
  for (const ItemChange& change : reported)
    if (change.kind == ItemChange::Kind::kRemove && current(change.key))
      set(change.key, index, std::nullopt, change.expired);
}

bool Model::meets_conditions(const Command& command) const {
  const Condition& condition = command.condition;
  const Revision revision = mod_revision_of(command.operations.front().key);
  if (condition.if_absent && revision != 0) return false;
  if (condition.if_revision != 0 && condition.if_revision != revision) return false;
  if (const auto& set = condition.revision_in)
    if (set->all_but == (std::ranges::count(set->revisions, revision) != 0)) return false;
  return std::ranges::all_of(command.requirements, [this](const auto& required) {
    return mod_revision_of(required.key) == required.revision;
  });
}

/// Does it take effect: for the first time, with its condition met? Where the answer is known it
/// says so, and is checked; of an entry whose answers all died with their nodes the model decides.
bool Model::executes(const Stamp& stamp, const Command& command,
                     const std::optional<Answer>& answer) {
  if (answer && answer->wrong_epoch) {
    ++probes_["handover-entries-refused"];
    return false;
  }
  // A command that met a lock leaves no record, and may come again under the same number.
  if (const auto conflict = answer ? conflict_in(*answer) : std::nullopt) {
    count_conflict(command, *conflict);
    return false;
  }
  // A Decide may be refused for a participant's reasons, and then carries none of its items.
  if (answer && !command.decide.empty() && answer->error &&
      answer->error != Errc::kRevisionMismatch)
    return false;
  const raft::Index index = revisions_.rbegin()->second;
  const bool writes = command.kind == CommandKind::kWrite && !command.operations.empty();
  const bool met = !writes || meets_conditions(command);
  const std::pair session(command.session.client, command.session.sequence);
  const bool numbered = session.first != 0 && command.kind != CommandKind::kOpenSession;
  const bool again = numbered && executed_.contains(session);
  if (const auto kept = keyed_.find(command.idempotency_key);
      kept != keyed_.end() && kept->second <= stamp.lease_elapsed)
    keyed_.erase(kept);
  // The record of its first time may have come with the keys.
  const bool inherited = handover_.epoch != 0 && answer && answer->replayed;
  const bool keyed_again =
      !command.idempotency_key.empty() && (inherited || keyed_.contains(command.idempotency_key));
  bool executed = met && !again && !keyed_again;
  if (answer) {
    executed = !answer->error && !answer->replayed && answer->revision == stamp.revision;
    if (executed && again) {
      fail(index, "command " + std::to_string(session.second) + " of session " +
                      std::to_string(session.first) + " was executed twice, first at " +
                      std::to_string(executed_.at(session)));
    }
    if (executed && keyed_again) fail(index, "an idempotency key was executed twice");
    if (executed && !met) fail(index, "executed, though its condition does not hold");
    const bool refused = answer->error == Errc::kRevisionMismatch;
    if (refused && writes && !again && !keyed_again) {
      if (met) fail(index, "refused, though its condition holds");
      const Revision revision = mod_revision_of(command.operations.front().key);
      if (command.requirements.empty() && answer->revision != revision)
        fail(index, "a mismatch names a wrong revision");
    }
  }
  if (numbered && (executed || !met)) executed_.emplace(session, index);
  if (!command.idempotency_key.empty() && (executed || !met))
    keyed_.emplace(command.idempotency_key, stamp.lease_elapsed + command.idempotency_window_ms);
  return executed;
}

void Model::write(raft::Index index, const Stamp& stamp, const Command& command,
                  const Answer& answer) {
  bool first = true;
  std::uint64_t deleted = 0;
  for (const Operation& o : command.operations) {
    const Item* before = current(o.key);
    if (o.kind == Operation::Kind::kRemove) {
      if (before) {
        ++deleted;
        set(o.key, index, std::nullopt);
      }
    } else {
      Item item = item_after_put(before, o.key, o.value, stamp.revision, o.lease, o.keep_ttl);
      if (first && answer.version != 0 &&
          (answer.version != item.version || answer.created != (before == nullptr))) {
        fail(index, "a put was answered with version " + std::to_string(answer.version) +
                        ", the model says " + std::to_string(item.version));
      }
      set(o.key, index, std::move(item));
    }
    first = false;
  }
  if (answer.deleted != deleted && (answer.version != 0 || answer.deleted != 0)) {
    fail(index,
         "deleted " + std::to_string(deleted) + ", answered " + std::to_string(answer.deleted));
  }
}

void Model::remove_prefix(raft::Index index, const Command& command, const Answer& answer) {
  std::vector<std::string> gone;
  for (const auto& [key, versions] : keys_) {
    if (gone.size() >= command.limit) break;
    const bool in_bounds =
        key >= command.bounds.start && (command.bounds.end.empty() || key < command.bounds.end);
    if (key.starts_with(command.prefix) && in_bounds && key > command.start_after &&
        versions.back().item) {
      gone.push_back(key);
    }
  }
  for (const std::string& key : gone) set(key, index, std::nullopt);
  if (answer.deleted != gone.size() && answer.deleted != 0) {
    fail(index, "a prefix delete removed " + std::to_string(answer.deleted) + " keys, the model " +
                    std::to_string(gone.size()));
  }
}

// --- questions -----------------------------------------------------------------------------------

raft::Index Model::index_of(Revision revision) const {
  const auto at = revisions_.find(revision);
  return at == revisions_.end() ? 0 : at->second;
}

raft::Index Model::next_command(raft::Index index) const {
  const auto at = commands_.upper_bound(index);
  return at == commands_.end() ? last_ + 1 : at->first;
}

raft::Index Model::index_at(Revision revision) const {
  const auto after = revisions_.upper_bound(revision);
  return after == revisions_.begin() ? 0 : std::prev(after)->second;
}

Revision Model::revision_at(raft::Index index) const {
  const auto after = commands_.upper_bound(index);
  return after == commands_.begin() ? 0 : std::prev(after)->second;
}

std::span<const Model::Change> Model::changes_at(raft::Index index) const {
  const auto at = changes_.find(index);
  return at == changes_.end() ? std::span<const Change>() : at->second;
}

std::optional<Item> Model::at(const std::string& key, raft::Index index) const {
  const auto versions = keys_.find(key);
  if (versions == keys_.end()) return std::nullopt;
  const auto after = std::upper_bound(versions->second.begin(), versions->second.end(), index,
                                      [](raft::Index i, const Version& v) { return i < v.index; });
  if (after == versions->second.begin()) return std::nullopt;
  return std::prev(after)->item;
}

std::vector<Item> Model::at_prefix(const std::string& prefix, raft::Index index) const {
  std::vector<Item> items;
  for (auto at_key = keys_.lower_bound(prefix);
       at_key != keys_.end() && at_key->first.starts_with(prefix); ++at_key) {
    if (auto item = at(at_key->first, index)) items.push_back(std::move(*item));
  }
  return items;
}

Items Model::items_at(raft::Index index) const {
  Items items;
  for (const Item& item : at_prefix("", index)) items.emplace_hint(items.end(), item.key, item);
  return items;
}

std::vector<raft::Index> Model::writes_of(const std::string& value) const {
  const auto at = writes_.find(value);
  return at == writes_.end() ? std::vector<raft::Index>() : at->second;
}

std::vector<raft::Index> Model::removals_of(const std::string& key) const {
  std::vector<raft::Index> removals;
  const auto versions = keys_.find(key);
  if (versions == keys_.end()) return removals;
  for (const Version& v : versions->second) {
    if (!v.item) removals.push_back(v.index);
  }
  return removals;
}

bool Model::had_revision(const std::string& key, Revision revision, raft::Index from,
                         raft::Index to) const {
  const auto held = [revision](const std::optional<Item>& item) {
    return (item ? item->mod_revision : 0) == revision;
  };
  if (held(at(key, from))) return true;
  const auto versions = keys_.find(key);
  if (versions == keys_.end()) return false;
  return std::any_of(versions->second.begin(), versions->second.end(), [&](const Version& v) {
    return v.index > from && v.index <= to && held(v.item);
  });
}

}  // namespace cairn::kv::sim
