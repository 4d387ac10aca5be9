#include "kv/offline/restore/restored_txns.h"

#include <optional>
#include <span>
#include <vector>

#include "kv/command/codec/lease_id.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/core/undecided.h"

namespace cairn::kv {

namespace {

boost::system::result<void> apply_next(Engine& engine, EngineGroup& group, const Command& command) {
  group.last_revision = (group.last_revision | 1) + 1;
  const ApplyItem item{group.group,
                       {++group.applied, group.applied_term, raft::EntryKind::kCommand,
                        make_entry({group.last_revision}, encode_command(command))}};
  if (const auto applied = engine.apply(std::span(&item, 1)); !applied) return applied.error();
  return {};
}

Command raise_to(FeatureLevel level) {
  Command raise;
  raise.kind = CommandKind::kRaiseLevel;
  raise.level = level;
  return raise;
}

/// Gives the group an Ownership, the record of which hashes it owns, if it has none. A group
/// without one is taken to own an equal share among the partitions with which its cluster was
/// founded. The restored cluster may be founded with another number of them, so that share would be
/// wrong.
boost::system::result<void> record_ownership(Engine& engine, EngineGroup& group,
                                             const PartitionMap& map) {
  if (engine.ownership(group.group)) return {};
  // An older backup has each partition at the lowest feature level that its records need, which may
  // be too low for handover commands. The Ownership is written by such a command, a kCancel that
  // moves no keys. So raise the level first.
  if (auto done = apply_next(engine, group, raise_to(kReshardingLevel)); !done) return done;
  return apply_next(
      engine, group,
      handover_table_command({.kind = HandoverCommand::Kind::kCancel,
                              .epoch = PartitionMap::kFoundingEpoch,
                              .moving = {map.hash(), {}},
                              .owned = map.partitions()[partition_in(group.group)].intervals}));
}

boost::system::result<void> end_handover(Engine& engine, EngineGroup& group, const BackupMap& map) {
  const OwnershipPtr ownership = engine.ownership(group.group);
  if (!ownership || ownership->handover.phase >= HandoverPhase::kDone) return {};
  const Revision accepted = map.accepted(partition_in(group.group));
  using Kind = HandoverCommand::Kind;
  return apply_next(engine, group,
                    handover_table_command({.kind = accepted != 0 ? Kind::kRelease : Kind::kCancel,
                                            .epoch = ownership->handover.epoch,
                                            .accepted = accepted}));
}

}  // namespace

void note_outcomes(const Decision& decision, DecidedOutcomes& outcomes) {
  for (std::size_t i = 0; i < decision.groups.size(); ++i)
    outcomes[{decision.groups[i], decision.outcomes[i].prepared}] = decision.whole_outcome(i);
}

void RestoredTxns::note(std::uint32_t partition, std::string_view key, std::string_view value) {
  map_.note(partition, key, value);
  if (!key.starts_with(static_cast<char>(Space::kDecision))) return;
  if (const std::optional<Decision> decision = decode_decision(value))
    note_outcomes(*decision, outcomes_);
}

boost::system::result<void> RestoredTxns::finish_in(Engine& engine,
                                                    const PartitionMap& restored) const {
  for (EngineGroup group : engine.groups()) {
    const UndecidedTxns& undecided = engine.undecided(group.group);
    std::vector<Finish> entries;
    for (const auto& [prepared, txn] : undecided.copy_prepared()) {
      const auto decided = outcomes_.find({group.group, prepared});
      entries.push_back(
          {.outcomes = {decided != outcomes_.end() ? decided->second : Outcome{txn->id.nonce}}});
    }
    Finish forget;
    for (const auto& [revision, decision] : undecided.copy_decisions(0))
      forget.forget.push_back(revision);
    if (!forget.forget.empty()) entries.push_back(std::move(forget));
    for (const Finish& finish : entries)
      if (auto done = apply_next(engine, group, commit_table_command(finish)); !done) return done;
    if (map_.empty()) continue;
    if (auto done = end_handover(engine, group, map_); !done) return done;
    if (auto done = record_ownership(engine, group, restored); !done) return done;
  }
  return {};
}

boost::system::result<void> raise_restored_group(Engine& engine, raft::GroupId group,
                                                 FeatureLevel level) {
  for (EngineGroup one : engine.groups())
    if (one.group == group) return apply_next(engine, one, raise_to(level));
  return EngineError::kNoGroup;
}

}  // namespace cairn::kv
