#include "kv/engine/leases/lease_rules.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "kv/command/codec/commit_command.h"
#include "kv/command/codec/lease_id.h"
#include "kv/command/codec/lifetime_word.h"
#include "kv/command/types/invariant.h"
#include "kv/engine/core/item_store.h"

namespace cairn::kv {
namespace {

/// A lease's unconfirmed record in another partition outlives the lease's ttl by this much, so that
/// it is still there for the next keep-alive if the node that made it dies.
constexpr std::uint64_t kPreparedLongerMs = 60'000;
/// Removing a large value counts as more work, since history and watches copy it.
constexpr std::size_t kValueBytesPerWork = 16u << 10;
/// An expiry that a prepared transaction holds up is tried again after this time.
constexpr std::uint64_t kPostponedMs = 50;
/// How often an ended lease reminds the leader to end its records in other partitions.
constexpr std::uint64_t kBranchesAgainMs = 1000;
/// How often a partition with keys of a lease polls the partition that granted the lease, in case a
/// recovery has left their records inconsistent.
constexpr std::uint64_t kAskHomeEveryMs = 300'000;
/// A receiver remembers for this long how a lease has ended, for the lease's keys still in transit.
constexpr std::uint64_t kEndRememberedMs = 10'000;
constexpr std::uint64_t kCopiesPassedMax = 250'000;

}  // namespace

void LeaseRules::end_lease(LeaseRecord& lease, LeaseState how) const {
  CAIRN_INVARIANT(!lease.ended(), "a lease ends once");
  lease.state = how;
  lease.walk_from.clear();
  if (records_.receiving()) lease.deadline_ms = records_.now_ms() + kEndRememberedMs;
}

Answer LeaseRules::answer_with(LeaseId id, const LeaseRecord& lease) const {
  return records_.answer_with({.leases = {lease.status(id, records_.now_ms())}});
}

EngineResult<Answer> LeaseRules::grant(const LeaseCommand& command) {
  const bool chosen = command.id != 0 && entry_.command.level >= kChosenLeaseIdLevel;
  const std::uint32_t home =
      entry_.group.ownership ? partition_in(entry_.group.id) : command.partition;
  const LeaseId id = chosen ? command.id : lease_id(entry_.revision, home);
  if (is_ttl_word(id)) return refused_with(Errc::kBadRequest);
  const std::string key = numbered_key(id);
  auto lease = records_.read<LeaseRecord>(key);
  if (!lease) return lease.error();
  if (chosen && lease->stored()) return refused_with(Errc::kLeaseExists);
  if (records_.full() || lease->stored() || id == 0) return records_.no_room();
  lease->state = command.may_move() ? LeaseState::kUnbound : LeaseState::kHere;
  lease->ttl_ms = command.ttl_ms;
  lease->granted_by = records_.owner();
  if (auto refusal = records_.refusal_to_hold(lease->holding(key))) return std::move(*refusal);
  lease->deadline_ms = records_.deadline_after(command.ttl_ms);
  records_.write(key, *lease);
  return answer_with(id, *lease);
}

/// Renews leases. Log order alone decides a race between a renewal and an expiry (hazards K3, K4).
EngineResult<Answer> LeaseRules::keep_alive(const LeaseCommand& command) {
  LeaseReport report;
  report.leases.reserve(command.renewals.size());
  for (const Renewal& renewal : command.renewals) {
    const std::string key = numbered_key(renewal.id);
    auto lease = records_.read<LeaseRecord>(key);
    if (!lease) return lease.error();
    const bool of_branch = renewal.branch != 0;
    if (!lease->stored() || lease->ended() || (of_branch && renewal.branch != lease->branch)) {
      report.leases.push_back({.id = renewal.id});
      continue;
    }
    const std::uint64_t deadline =
        records_.deadline_after(of_branch ? renewal.life_ms : lease->ttl_ms);
    if (of_branch && lease->state == LeaseState::kPrepared) {
      lease->state = LeaseState::kHere;
      lease->deadline_ms = deadline;
    }
    lease->deadline_ms = std::max(lease->deadline_ms, deadline);
    records_.write(key, *lease);
    report.leases.push_back(lease->status(renewal.id, records_.now_ms()));
  }
  return records_.answer_with(std::move(report));
}

EngineResult<Answer> LeaseRules::revoke(const LeaseCommand& command) {
  const std::string key = numbered_key(command.id);
  auto lease = records_.read<LeaseRecord>(key);
  if (!lease) return lease.error();
  const bool goes_on = command.continues_revocation();
  if (!goes_on && (!lease->stored() || lease->ended())) return refused_with(Errc::kLeaseNotFound);
  // Stop if the lease that was being revoked is gone, and a client has reused its id.
  if (goes_on && lease->state == LeaseState::kHere && !lease->is_branch() &&
      entry_.group.record.level >= kChosenLeaseIdLevel)
    return answer_with(command.id, LeaseRecord());
  if (!lease->stored()) return removal_answer(command.id, *lease, false, false);
  // End the lease in its keys' partition first, so that an interrupted revocation can be retried.
  if (!goes_on && lease->state == LeaseState::kElsewhere) {
    Answer answer = answer_with(command.id, *lease);
    answer.set_by_granter(lease->granted_by != 0 && lease->granted_by == entry_.command.principal);
    return answer;
  }
  if (!lease->ended()) end_lease(*lease, LeaseState::kRevoked);
  return remove_keys(command.id, *lease);
}

EngineResult<Answer> LeaseRules::remove_keys(LeaseId id, LeaseRecord& lease) {
  CAIRN_INVARIANT(lease.ended(), "a lease loses its keys only after it has ended");
  const std::string key = numbered_key(id);
  const bool only_copies = has_only_copies(key, lease) && !entry_.group.undecided.keeps_lease(id);
  if (auto done = step(key, lease); !done) return done.error();
  if (only_copies) return removal_answer(id, lease, false, false);
  return removal_answer(id, lease, !lease.walk_from.empty(), awaits_transactions(key, lease));
}

Answer LeaseRules::removal_answer(LeaseId id, const LeaseRecord& lease, bool more,
                                  bool waits) const {
  Answer answer = answer_with(id, lease);
  answer.set_branch_count(lease.branches.size());
  answer.more = more || waits || has_outdated_map(entry_);
  if (answer.more && !more) answer.set_postponed();
  answer.last_key = postponed_;
  return answer;
}

bool LeaseRules::has_only_copies(std::string_view id, const LeaseRecord& lease) const {
  if (!records_.receiving() || !lease.walk_from.empty() || lease.keys > kCopiesPassedMax)
    return false;
  Cursor cursor(entry_.database, entry_.group.prefix(Space::kLeaseKey).append(id), nullptr, false);
  while (cursor.valid() && records_.in_transit(cursor.key())) cursor.next();
  return !cursor.valid() && cursor.status().has_value();
}

EngineResult<Answer> LeaseRules::maintain_branch(const LeaseCommand& command) {
  using Kind = LeaseCommand::Kind;
  if (command.kind == Kind::kDropBranches && command.revision != 0) {
    entry_.may_repeat = command.only_looks();
    if (command.only_looks()) return refused_with(Errc::kLeaseNotFound);
    return records_.answer_with({.leases = {{.id = command.id, .branch = command.revision}}});
  }
  const std::string key = numbered_key(command.id);
  auto lease = records_.read<LeaseRecord>(key);
  if (!lease) return lease.error();
  if (!lease->stored()) {
    if (command.kind != Kind::kEndBranch) return answer_with(command.id, *lease);
    if (!records_.receiving()) return removal_answer(command.id, *lease, false, false);
    lease->branch = entry_.revision;
  }
  if (command.kind == Kind::kAddBranch && lease->alive() &&
      !std::ranges::contains(lease->branches, command.partition)) {
    lease->branches.push_back(command.partition);
    records_.write(key, *lease);
  } else if (command.kind == Kind::kFollowHome && !lease->ended() &&
             lease->branch == command.revision) {
    lease->state = LeaseState::kHere;
    lease->follows_home = true;
    lease->deadline_ms = records_.now_ms() + kAskHomeEveryMs;
    records_.write(key, *lease, lease->deadline_ms);
  } else if (command.kind == Kind::kEndBranch && (lease->is_branch() || lease->ended())) {
    if (!lease->ended())
      end_lease(*lease, command.has_expired() ? LeaseState::kExpired : LeaseState::kRevoked);
    return remove_keys(command.id, *lease);
  } else if (command.kind == Kind::kDropBranches && lease->ended()) {
    lease->branches.clear();
    return remove_keys(command.id, *lease);
  }
  return answer_with(command.id, *lease);
}

Answer LeaseRules::tick_answer() const {
  Answer answer = records_.answer_with({.leases = spread_});
  if (!postponed_.empty()) answer.set_postponed();
  answer.last_key = postponed_;
  return answer;
}

bool LeaseRules::must_postpone(std::string_view key) {
  if (!entry_.group.undecided.locks(key)) return false;
  postponed_ = key;
  return true;
}

bool LeaseRules::awaits_transactions(std::string_view id, const LeaseRecord& lease) const {
  if (entry_.group.record.level < kSpanningLevel) return false;
  return lease.keys != 0 || entry_.group.undecided.keeps_lease(ByteReader(id).be<LeaseId>());
}

EngineResult<Answer> LeaseRules::prepare(const LeaseCommand& command) {
  const std::string key = numbered_key(command.id);
  auto lease = records_.read<LeaseRecord>(key);
  if (!lease) return lease.error();
  if (!lease->stored()) {
    if (records_.full()) return records_.no_room();
    lease->state = LeaseState::kPrepared;
    lease->ttl_ms = command.ttl_ms;
    lease->branch = entry_.revision;
  }
  if (lease->state == LeaseState::kPrepared) {
    lease->deadline_ms = records_.deadline_after(command.ttl_ms + kPreparedLongerMs);
    records_.write(key, *lease);
  }
  return answer_with(command.id, *lease);
}

EngineResult<Answer> LeaseRules::bind(const LeaseCommand& command) {
  const std::string key = numbered_key(command.id);
  auto lease = records_.read<LeaseRecord>(key);
  if (!lease) return lease.error();
  if (lease->alive() && lease->state == LeaseState::kUnbound && command.revision != 0) {
    lease->state = LeaseState::kElsewhere;
    lease->partition = command.partition;
    lease->branch = command.revision;
    records_.write(key, *lease);
  }
  return answer_with(command.id, *lease);
}

EngineResult<LeaseRecord> LeaseRules::read_due(std::string_view key) {
  if (!leases_.is_near(key)) {
    leases_.skip(key);
    return records_.read<LeaseRecord>(key);
  }
  const Cursor& cursor = leases_.seek(key);
  if (auto done = cursor.status(); !done) return done.error();
  if (!cursor.valid() || cursor.key() != key) return LeaseRecord();
  return records_.decode<LeaseRecord>(key, cursor.value());
}

EngineResult<void> LeaseRules::ring(std::string_view key, LeaseRecord& lease) {
  const std::uint64_t now_ms = records_.now_ms();
  const bool due = !lease.ended() && lease.deadline_ms <= now_ms;
  if (due && lease.follows_home)
    lease.deadline_ms = now_ms + kAskHomeEveryMs;
  else if (due)
    end_lease(lease, LeaseState::kExpired);
  if (lease.ended() ? !lease.branches.empty() : due)
    spread_.push_back(lease.status(ByteReader(key).be<LeaseId>(), now_ms));
  if (lease.ended() || lease.needs_sweep()) return step(key, lease);
  records_.write(key, lease, lease.deadline_ms);
  return {};
}

EngineResult<void> LeaseRules::ring(std::string_view key, KeyLifeRecord& life) {
  if (life.deadline_ms > records_.now_ms()) {
    records_.write(key, life, life.deadline_ms);
    return {};
  }
  if (records_.in_transit(key)) {
    records_.write(key, life, records_.after_transit(life.deadline_ms));
    return {};
  }
  const auto known = entry_.items.look_up(entry_.group, key);
  if (!known) return known.error();
  if (entry_.group.owns(key) && (*known)->present() &&
      (*known)->mod_revision == life.mod_revision) {
    if (must_postpone(key)) {
      records_.write(key, life, records_.now_ms() + kPostponedMs);
      return {};
    }
    work_ += (*known)->value_size / kValueBytesPerWork;
    entry_.items.remove(entry_.group, entry_.revision, key, **known, true);
  }
  records_.remove(key, life);
  return {};
}

EngineResult<void> LeaseRules::step(std::string_view id, LeaseRecord& lease) {
  if (lease.keys != 0)
    if (auto done = walk_keys(id, lease); !done) return done;
  if (!lease.walk_from.empty()) {
    records_.write(id, lease, records_.now_ms());  // queues behind the timers that are due
  } else if (lease.ended() && awaits_transactions(id, lease)) {
    const std::uint64_t now_ms = records_.now_ms();
    records_.write(id, lease,
                   met_transit_ ? records_.after_transit(now_ms) : now_ms + kPostponedMs);
  } else if (lease.ended() && !lease.branches.empty()) {
    records_.write(id, lease, records_.now_ms() + kBranchesAgainMs);
  } else if (lease.ended() && records_.receiving() && lease.deadline_ms > records_.now_ms()) {
    lease.granted_by = 0;  // The lease no longer counts for its user.
    lease.deadline_ms = std::min(lease.deadline_ms, records_.now_ms() + kEndRememberedMs);
    records_.write(id, lease, lease.deadline_ms);
  } else if (lease.ended()) {
    records_.remove(id, lease);
  } else {
    lease.keys_after_sweep = lease.keys;
    records_.write(id, lease, lease.deadline_ms);
  }
  return {};
}

EngineResult<void> LeaseRules::walk_keys(std::string_view id, LeaseRecord& lease) {
  Cursor& cursor = keys_.seek(std::string(id) + lease.walk_from);
  lease.walk_from.clear();
  const std::size_t enough = work_ + kLeaseStepWork;
  for (; cursor.valid() && cursor.key().starts_with(id); cursor.next()) {
    const std::string_view key = cursor.key().substr(id.size());
    if (work_++ >= enough) {
      lease.walk_from = key;
      break;
    }
    if (records_.in_transit(key)) {
      met_transit_ = true;
      continue;
    }
    const std::optional<Revision> attached = decode_revision(cursor.value());
    if (!attached) return entry_.database.corrupt();
    const auto known = entry_.items.look_up(entry_.group, key);
    if (!known) return known.error();
    if (entry_.group.owns(key) && (*known)->present() && (*known)->mod_revision == *attached) {
      if (!lease.ended() || must_postpone(key)) continue;
      work_ += (*known)->value_size / kValueBytesPerWork;
      CAIRN_INVARIANT((*known)->mod_revision == *attached && !entry_.group.undecided.locks(key),
                      "the end of a lease takes neither a newer put nor a locked key");
      entry_.items.remove(entry_.group, entry_.revision, key, **known,
                          lease.state == LeaseState::kExpired);
    }
    records_.replace_revision(Space::kLeaseKey, cursor.key(), *attached, 0);
    // Stop at the last key: a further step could pass the tombstones of many other leases.
    if (--lease.keys == 0) break;
  }
  return cursor.status();
}

}  // namespace cairn::kv
