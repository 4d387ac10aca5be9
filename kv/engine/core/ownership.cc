#include "kv/engine/core/ownership.h"

#include <algorithm>

#include "kv/command/codec/commit_command.h"
#include "kv/command/codec/footprint.h"
#include "kv/command/codec/lease_command.h"
#include "kv/command/requests/range_rules.h"

namespace cairn::kv {

void plain_fields(auto& f, OfType<Ownership::Handover> auto& x) {
  f(x.epoch, x.attempt, x.peer, x.keys, x.phase, x.frozen_at, x.epoch_before, x.accepted);
}
void plain_fields(auto& f, OfType<Ownership::Change> auto& x) {
  f(x.revision, x.gained, x.ranges);
}
void plain_fields(auto& f, OfType<Ownership> auto& x) {
  f(x.owned, x.epoch, x.handover, x.has_leftovers, x.changes, x.known_from);
}

namespace {

bool prepares_any_of(const Command& command, const HashedKeys& keys) {
  const std::optional<CommitCommand> prepare = commit_command_of(command);
  if (!prepare) return false;
  const Footprint locks = footprint_of(std::get<Prepare>(*prepare));
  return std::ranges::any_of(locks.all.ranges(),
                             [&keys](const KeyRange& range) { return keys.contains_any(range); });
}

}  // namespace

EngineResult<HashedKeys> Ownership::owned_at(Revision revision) const {
  if (revision < known_from) return EngineError::kCompacted;
  if (frozen() && revision > handover.frozen_at) return EngineError::kMoved;
  HashRanges then = frozen() ? joined(owned.ranges, handover.keys.ranges) : owned.ranges;
  for (auto at = changes.rbegin(); at != changes.rend() && at->revision > revision; ++at)
    then = at->gained ? without(then, at->ranges) : joined(std::move(then), at->ranges);
  return HashedKeys{owned.hash, std::move(then)};
}

std::string encode_ownership(const Ownership& ownership) {
  return to_plain_form(ownership);
}

std::optional<Ownership> decode_ownership(std::string_view bytes) {
  std::optional<Ownership> decoded = from_plain_form<Ownership>(bytes);
  if (!decoded || !decoded->owned.valid() || !decoded->handover.keys.valid() ||
      decoded->handover.phase > HandoverPhase::kCancelled ||
      !std::ranges::all_of(decoded->changes, is_ordered, &Ownership::Change::ranges))
    return std::nullopt;
  return decoded;
}

EngineResult<OwnershipPtr> read_ownership(const Database& database, const Moment& moment,
                                          raft::GroupId group, const GroupRecord& head) {
  if (head.counts.of(kHandoverSpace) == 0) return OwnershipPtr();
  std::string bytes;
  const EngineResult<bool> found = database.get(
      space_prefix(group, head.generation, kHandoverSpace).append(kOwnershipKey), &bytes, moment);
  if (!found) return found.error();
  std::optional<Ownership> ownership = *found ? decode_ownership(bytes) : std::nullopt;
  if (!ownership) return database.corrupt();
  return std::make_shared<const Ownership>(std::move(*ownership));
}

/// A step of a multi-partition request is misrouted if its map predates this group's last handover.
/// For other commands the group only has to own the keys, so a handover does not delay them.
bool is_misrouted(const Command& command, const Ownership& ownership) {
  const bool outdated = command.epoch != 0 && command.epoch < ownership.epoch;
  if (is_prepare(command))
    return outdated || (ownership.handover.phase == HandoverPhase::kDraining &&
                        prepares_any_of(command, ownership.handover.keys));
  if (!command.decide.empty() || command.kind == CommandKind::kRemovePrefix ||
      concerns_all_partitions(command))
    return outdated;
  // These commands name no key, but leave a record that must be in the group that gets the repeat
  // or the session's writes.
  if (command.kind == CommandKind::kOpenSession ||
      (!command.idempotency_key.empty() && lease_kind_of(command) == LeaseCommand::Kind::kGrant))
    return outdated;
  if (is_range_txn(command)) return !ownership.owned.is_everything();
  bool owned = true;
  for_each_key_use(command, [&owned, &keys = ownership.owned](const KeyUse& use) {
    owned =
        owned && (use.range != nullptr ? keys.contains_all(*use.range) : keys.contains(use.key));
  });
  return !owned;
}

}  // namespace cairn::kv
