#include "kv/engine/leases/lock_rules.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/types/invariant.h"

namespace cairn::kv {
namespace {

/// Says whether `asked` is a retry of the claim `known`, and if so records the attempt in `known`.
bool repeats(const Claim& asked, Claim& known) {
  if (asked.value != known.value || asked.ttl_ms != known.ttl_ms) return false;
  known.retried = known.retried || asked.attempt != known.attempt;
  known.attempt = asked.attempt;
  return true;
}

}  // namespace

Answer LockRules::answer_with(const LockRecord& lock) const {
  return records_.answer_with({.lock = lock.status(records_.now_ms())});
}

EngineResult<Answer> LockRules::acquire(const LeaseCommand& command) {
  auto lock = records_.read<LockRecord>(command.name);
  if (!lock) return lock.error();
  if (!lock->holder) {
    if (!lock->stored() && records_.full()) return records_.no_room();
    lock->owner = records_.owner();
    lock->holder = command.claim;
    if (auto refusal = records_.refusal_to_hold(lock->holding(command.name), lock->stored_holding))
      return std::move(*refusal);
    grant(command.name, *lock, command.claim);
  } else if (lock->holder->ticket == command.claim.ticket) {
    if (!repeats(command.claim, *lock->holder)) return refused_with(Errc::kIdempotencyMismatch);
    lock->deadline_ms = records_.deadline_after(lock->holder->ttl_ms);
    records_.write(command.name, *lock);
  } else if (command.queues()) {
    return enqueue(command, *lock);
  }
  return answer_with(*lock);
}

EngineResult<Answer> LockRules::enqueue(const LeaseCommand& command, LockRecord& lock) {
  const std::string key = numbered_key(command.claim.ticket, command.name);
  auto waiter = records_.read<WaiterRecord>(key);
  if (!waiter) return waiter.error();
  if (!waiter->stored()) {
    if (lock.queue.size() >= kLockWaitersMax || records_.full()) return records_.no_room();
    waiter->claim = command.claim;
    waiter->owner = records_.owner();
    if (auto refusal = records_.refusal_to_hold(waiter->holding(key))) return std::move(*refusal);
    lock.queue.push_back(command.claim.ticket);
    records_.write(command.name, lock);
  } else if (!repeats(command.claim, waiter->claim)) {
    return refused_with(Errc::kIdempotencyMismatch);
  }
  waiter->deadline_ms = records_.deadline_after(std::min(command.claim.ttl_ms, kPlaceLifeMs));
  records_.write(key, *waiter);
  return answer_with(lock);
}

EngineResult<Answer> LockRules::leave(const LeaseCommand& command) {
  const Claim& claim = command.claim;
  auto lock = records_.read<LockRecord>(command.name);
  if (!lock) return lock.error();
  if (lock->holder && lock->holder->ticket == claim.ticket) {
    // Release the lock only if no other attempt may have learned of the grant and rely on it.
    const bool only_attempt = lock->holder->attempt == claim.attempt && !lock->holder->retried;
    if (command.gives_back() && only_attempt) {
      if (auto done = hand_over(command.name, *lock); !done) return done.error();
    } else if (!command.gives_back() && lock->holder->attempt != claim.attempt) {
      lock->holder->retried = true;  // this attempt learns of the grant too
      records_.write(command.name, *lock);
    }
    return answer_with(*lock);
  }
  auto waiter = records_.read<WaiterRecord>(numbered_key(claim.ticket, command.name));
  if (!waiter) return waiter.error();
  if (waiter->stored() && waiter->claim.attempt == claim.attempt)
    dequeue(command.name, *lock, *waiter);
  return answer_with(*lock);
}

EngineResult<Answer> LockRules::as_holder(const LeaseCommand& command) {
  auto lock = records_.read<LockRecord>(command.name);
  if (!lock) return lock.error();
  if (!lock->holder || lock->token != command.revision) return refused_with(Errc::kLockLost);
  if (command.kind == LeaseCommand::Kind::kRelease) {
    if (auto done = hand_over(command.name, *lock); !done) return done.error();
  } else {
    lock->deadline_ms = records_.deadline_after(lock->holder->ttl_ms);
    records_.write(command.name, *lock);
  }
  return answer_with(*lock);
}

EngineResult<Answer> LockRules::hear_of_token(const LeaseCommand& command) {
  auto lock = records_.read<LockRecord>(command.name);
  if (!lock) return lock.error();
  const bool held_here = lock->holder && entry_.group.owns(command.name);
  if (!held_here && command.revision > lock->token && records_.now_ms() < command.until_ms) {
    if (!lock->stored() && records_.full()) return records_.no_room();
    lock->token = command.revision;
    if (lock->holder) keep_as_fence(command.name, *lock);
  }
  if (lock->token != 0 && lock->token == command.revision) remember_token(command.name, *lock);
  return records_.answer_with({.lock = {.token = lock->token}});
}

EngineResult<std::optional<Answer>> LockRules::check(const Fence& fence) {
  auto lock = records_.read<LockRecord>(fence.name);
  if (!lock) return lock.error();
  if (lock->stored() && lock->token == fence.token) {
    remember_token(fence.name, *lock);
    return std::optional<Answer>();
  }
  Answer refusal = refused_with(Errc::kStaleToken);
  refusal.revision = lock->token;
  return std::optional(std::move(refusal));
}

EngineResult<void> LockRules::ring(std::string_view name, LockRecord& lock) {
  if (lock.deadline_ms > records_.now_ms()) {
    records_.write(name, lock, lock.deadline_ms);
  } else if (lock.holder && records_.in_transit(name)) {
    records_.write(name, lock, records_.after_transit(lock.deadline_ms));
  } else if (lock.holder && !entry_.group.owns(name)) {
    keep_as_fence(name, lock);
    records_.write(name, lock, lock.deadline_ms);
  } else if (lock.holder) {
    if (auto done = hand_over(name, lock); !done) return done;
    records_.write(name, lock, lock.deadline_ms);
  } else {
    GroupRecord& group = entry_.group.record;
    if (group.level >= kForgottenTokensLevel)
      group.forgotten_token = std::max(group.forgotten_token, lock.token);
    records_.remove(name, lock);
  }
  return {};
}

EngineResult<void> LockRules::ring(std::string_view key, WaiterRecord& waiter) {
  if (waiter.deadline_ms > records_.now_ms()) {
    records_.write(key, waiter, waiter.deadline_ms);
    return {};
  }
  const std::string_view name = key.substr(sizeof(waiter.claim.ticket));
  if (records_.in_transit(name)) {
    // Extend the waiter's place in the queue, since its node cannot renew it during a handover.
    waiter.deadline_ms = records_.now_ms() + std::min(waiter.claim.ttl_ms, kPlaceLifeMs);
    records_.write(key, waiter, waiter.deadline_ms);
    return {};
  }
  auto lock = records_.read<LockRecord>(name);
  if (!lock) return lock.error();
  dequeue(name, *lock, waiter);
  return {};
}

void LockRules::grant(std::string_view name, LockRecord& lock, Claim claim) {
  lock.token = entry_.revision;
  lock.deadline_ms = records_.deadline_after(claim.ttl_ms);
  lock.holder = std::move(claim);
  records_.write(name, lock);
  entry_.group.timers.lock_changed(name);
}

EngineResult<void> LockRules::hand_over(std::string_view name, LockRecord& lock) {
  CAIRN_INVARIANT(lock.holder.has_value(), "only a lock that is held is handed over");
  while (!lock.queue.empty()) {
    const std::string key = numbered_key(lock.queue.front(), name);
    lock.queue.erase(lock.queue.begin());
    auto waiter = records_.read<WaiterRecord>(key);
    if (!waiter) return waiter.error();
    // Check the waiter's deadline, since its timer may not have fired yet (hazard K2).
    const bool alive = waiter->deadline_ms > records_.now_ms();
    records_.remove(key, *waiter);
    if (!alive) continue;
    CAIRN_INVARIANT(lock.token <= entry_.revision,
                    "a lock's token does not fall from holder to holder");
    lock.owner = waiter->owner;
    grant(name, lock, std::move(waiter->claim));
    return {};
  }
  lock.holder.reset();
  lock.deadline_ms = records_.now_ms() + kFenceMemoryMs;
  records_.write(name, lock);
  entry_.group.timers.lock_changed(name);
  return {};
}

void LockRules::dequeue(std::string_view name, LockRecord& lock, WaiterRecord& waiter) {
  if (std::erase(lock.queue, waiter.claim.ticket) != 0) records_.write(name, lock);
  records_.remove(numbered_key(waiter.claim.ticket, name), waiter);
}

void LockRules::keep_as_fence(std::string_view name, LockRecord& lock) {
  lock.holder.reset();
  lock.queue.clear();
  lock.owner = 0;
  remember_token(name, lock);
}

void LockRules::remember_token(std::string_view name, LockRecord& lock) {
  if (lock.holder) return;
  lock.deadline_ms = records_.now_ms() + kFenceMemoryMs;
  records_.write(name, lock);
}

}  // namespace cairn::kv
