// Applies the log entries of two-phase commit to the model of one group.
#include <algorithm>
#include <utility>

#include "kv/sim/oracles/model.h"
#include "kv/sim/oracles/txn_model.h"

namespace cairn::kv::sim {

void Model::learn_remote_items(const Command& command) {
  remote_.clear();
  if (command.decide.empty()) return;
  const std::optional<Decide> decide = decode_decide(command.decide);
  if (!decide) return;
  // A key may appear several times, with its value cut to different lengths. Keep the longest.
  const auto learn = [this](const RemoteItem& remote) {
    Item& known = remote_[remote.item.key];
    if (known.value.size() <= remote.item.value.size()) known = remote.item;
  };
  const auto learn_all = [&learn](const Gathered& gathered) {
    std::ranges::for_each(gathered.keys, learn);
    for (const RemoteRange& range : gathered.ranges) std::ranges::for_each(range.items, learn);
  };
  learn_all(decide->gathered);
  for (auto [page, end] = staged_.equal_range(decide->id.nonce); page != end; ++page)
    learn_all(page->second);
}

void Model::note_decision(raft::Index index, const Stamp& stamp, const Command& command) {
  ++probes_["commit-decisions"];
  if (stamp.revision % 2 == 0)
    fail(index, "a decision has the even revision " + std::to_string(stamp.revision));
  Txn txn{command.txn.conditions, command.txn.then, command.txn.otherwise};
  for (const auto& [key, revision] : command.requirements)
    txn.conditions.push_back(Compare::revision_is(key, revision));
  for (const kv::Operation& operation : command.operations) {
    const bool puts = operation.kind == kv::Operation::Kind::kPut;
    txn.then.push_back(puts ? TxnOp::put(operation.key, operation.value)
                            : TxnOp::remove(operation.key));
    txn.then.back().lease = operation.lease;
    txn.then.back().keep_ttl = operation.keep_ttl;
  }
  decisions_.push_back({index, stamp.revision, std::move(txn)});
}

/// Counts a conflict by its wait-die outcome. A command waits if it holds no lock, or is older than
/// the lock's holder.
void Model::count_conflict(const Command& command, const Conflict& conflict) {
  if (conflict.kind == Conflict::Kind::kAborted) {
    if (!conflict.missing) ++probes_["commit-decided-too-late"];
    return;
  }
  bool dies = false;
  if (!command.decide.empty()) {
    const std::optional<Decide> decide = decode_decide(command.decide);
    dies = decide && conflict.priority < decide->priority;
  } else if (const std::optional<CommitCommand> step = commit_command_of(command)) {
    const auto* const prepare = std::get_if<Prepare>(&*step);
    dies = prepare != nullptr && !prepare->alone && conflict.priority < prepare->priority;
  }
  ++probes_[dies ? "commit-dies" : "commit-waits"];
}

void Model::take_commit_step(raft::Index index, const Stamp& stamp, const Command& command) {
  const std::optional<CommitCommand> step = commit_command_of(command);
  if (!step) return fail(index, "a step of two-phase commit that does not decode took effect");
  if (const auto* const prepare = std::get_if<Prepare>(&*step)) {
    ++probes_["commit-prepares"];
    prepared_[prepare->id.nonce] = {stamp.revision, prepare->reads};
  } else if (const auto* const ending = std::get_if<Finish>(&*step)) {
    if (ending->outcomes.empty() && ending->forget.empty()) {
      ++probes_["commit-revisions-closed"];
      closed_.insert(ending->at_least);
    }
    for (const kv::Outcome& outcome : ending->outcomes) finish(index, stamp, outcome);
  } else if (const auto* const stage = std::get_if<Stage>(&*step)) {
    ++probes_["commit-pages-staged"];
    staged_.emplace(stage->nonce, stage->page);
  } else if (std::holds_alternative<Abort>(*step)) {
    ++probes_["commit-aborts-by-patience"];
  }
}

void Model::finish(raft::Index index, const Stamp& stamp, const kv::Outcome& outcome) {
  const auto locks = prepared_.find(outcome.nonce);
  if (locks == prepared_.end()) return;
  const Revision prepared = locks->second.prepared;
  if (outcome.prepared != 0 && outcome.prepared != prepared) return;
  prepared_.erase(locks);
  if (outcome.decided == 0) {
    ++probes_["commit-releases"];
    return;
  }
  if (outcome.decided <= prepared || outcome.decided >= stamp.revision) {
    fail(index, "the decision " + std::to_string(outcome.decided) + " is not between its Prepare " +
                    std::to_string(prepared) + " and its Finish " + std::to_string(stamp.revision));
  }
  for (const kv::Operation& late : outcome.writes) {
    Change change{late.key, outcome.decided, at(late.key, index), std::nullopt};
    if (late.kind != kv::Operation::Kind::kRemove)
      change.after =
          item_after_put(current(late.key), late.key, late.value, outcome.decided, late.lease);
    if (!change.before && !change.after) continue;
    ++probes_["commit-late-writes"];
    record(index, std::move(change));
  }
  for (const std::string& prefix : outcome.removed_prefixes) {
    ++probes_["commit-prefixes-removed"];
    for (const auto& [key, item] : items_at(index))
      if (key.starts_with(prefix) && item.mod_revision < outcome.decided)
        record(index, {key, outcome.decided, item, std::nullopt});
  }
}

void Model::check_unlocked(raft::Index index, const std::string& key) {
  const auto names = [&key](const WantedRead& read) {
    return read.limit == 0 ? read.range.start == key : read.range.contains(key);
  };
  for (const auto& [nonce, locks] : prepared_)
    if (std::ranges::any_of(locks.keys, names))
      fail(index,
           key + " changed under the locks of the Prepare " + std::to_string(locks.prepared));
}

}  // namespace cairn::kv::sim
