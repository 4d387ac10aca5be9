// Applies key handovers to the model of one group, and models keys that move between groups.
#include <algorithm>
#include <utility>

#include "kv/engine/core/keyspace.h"
#include "kv/sim/oracles/model.h"

namespace cairn::kv::sim {

void Model::take_handover_step(raft::Index index, const Command& command, const Answer& answer) {
  const std::optional<HandoverCommand> step = handover_command_of(command);
  const auto status = from_plain_form<HandoverStatus>(answer.record);
  if (!step || !status) return fail(index, "a step of a handover does not decode");
  if (step->kind == HandoverCommand::Kind::kCleanUp) return;
  if (step->epoch != handover_.epoch) handover_ = {.epoch = step->epoch, .keys = step->moving};
  const HandoverPhase now = status->phase, before = std::exchange(handover_.phase, now);
  if (before >= HandoverPhase::kDone) {
    if (step->kind == HandoverCommand::Kind::kExpect) ++probes_["handover-found-decided"];
    if (step->kind == HandoverCommand::Kind::kCancel && status->accepted != 0)
      ++probes_["handover-cancelled-too-late"];
    return;
  }
  if (step->kind == HandoverCommand::Kind::kExpect &&
      std::exchange(handover_.attempt, step->attempt) != step->attempt) {
    if (!handover_.items.empty()) ++probes_["handover-copied-anew"];
    handover_.items.clear();
  }
  take_copies(index, *step);
  if (now == before) return;
  if (now == HandoverPhase::kDraining) ++probes_["handover-drained"];
  if (now == HandoverPhase::kCancelled) ++probes_["handover-cancelled"];
  if (now == HandoverPhase::kFrozen) {
    handover_.items = items_at(index);
    std::erase_if(handover_.items,
                  [this](const auto& item) { return !handover_.keys.contains(item.first); });
    transfer(index, Transfer::Kind::kFrozen);
  } else if (before == HandoverPhase::kFrozen && now != HandoverPhase::kDone) {
    ++probes_["handover-resumed"];
    transfer(index, Transfer::Kind::kResumed);
  } else if (step->kind == HandoverCommand::Kind::kAccept) {
    ++probes_["handover-accepted"];
    if (step->chunk > 1) ++probes_["handover-of-several-chunks"];
    transfer(index, Transfer::Kind::kAccepted);
  }
}

void Model::take_copies(raft::Index index, const HandoverCommand& step) {
  for (const CopiedRecord& record : step.records) {
    if (Space{record.space} != Space::kCurrent) continue;
    if (handover_.items.erase(record.key) != 0) ++probes_["handover-item-copied-again"];
    if (!record.value) continue;
    std::optional<Item> item = to_item(record.key, std::string(*record.value));
    if (!item) return fail(index, "the copy of " + record.key + " is damaged");
    handover_.items.emplace(record.key, std::move(*item));
  }
}

/// Moves items in or out, without a change that a client could see.
void Model::transfer(raft::Index index, Transfer::Kind kind) {
  const bool gains = kind != Transfer::Kind::kFrozen;
  const HashRanges& ranges = handover_.keys.ranges;
  owned_.ranges = gains ? joined(owned_.ranges, ranges) : without(owned_.ranges, ranges);
  for (const auto& [key, item] : handover_.items)
    keys_[key].push_back({index, gains ? std::optional(item) : std::nullopt});
  transfers_.push_back(
      {kind, group_, index, commands_.at(index), handover_.epoch, handover_.keys, handover_.items});
}

Model::Model(raft::GroupId lineage, const Ledger& ledger, const Models& groups)
    : group_(lineage), last_(ledger.commit(lineage)) {
  const std::string& key = ledger.lineages().at(lineage);
  owned_.hash = groups.at(1).owned_.hash;
  const std::uint64_t position = hash_bytes(hashed_part(key), owned_.hash);
  owned_.ranges = {{position, position}};
  const Model* owner = nullptr;
  raft::Index from = 1;
  for (const auto& [group, model] : groups)
    if (model.founded_with_.contains(key)) owner = &model;
  for (const Transfer* const transfer : transfers_in_order(groups, ledger)) {
    if (!transfer->keys.contains(key)) continue;
    if (owner != nullptr) append(ledger, *owner, from, transfer->index);
    owner = transfer->kind == Transfer::Kind::kFrozen ? nullptr : &groups.at(transfer->group);
    from = transfer->index;
  }
  if (owner != nullptr) append(ledger, *owner, from, owner->last_);
}

void Model::append(const Ledger& ledger, const Model& owner, raft::Index from, raft::Index to) {
  const std::vector<CommittedEntry>& log = ledger.committed().at(owner.group_);
  for (auto command = owner.commands_.lower_bound(from);
       command != owner.commands_.end() && command->first <= to; ++command) {
    const raft::Index index = log[command->first - 1].order;
    commands_.emplace_hint(commands_.end(), index, command->second);
    revisions_.emplace_hint(revisions_.end(), command->second, index);
    for (const Change& change : owner.changes_at(command->first))
      if (owns(change.key)) record(index, change);
  }
}

std::vector<const Model::Transfer*> transfers_in_order(const Models& models, const Ledger& ledger) {
  std::vector<const Model::Transfer*> all;
  for (const auto& [group, model] : models)
    for (const Model::Transfer& transfer : model.transfers()) all.push_back(&transfer);
  std::ranges::sort(all, {}, [&ledger](const Model::Transfer* transfer) {
    return ledger.entry(transfer->group, transfer->index).order;
  });
  return all;
}

}  // namespace cairn::kv::sim
