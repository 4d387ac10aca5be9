#include "kv/node/service/write/conflict_queue.h"

#include <algorithm>
#include <chrono>
#include <variant>

#include "kv/command/types/invariant.h"
#include "kv/engine/core/undecided.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kConflictsWaitingMax = 4096;
constexpr std::size_t kConflictBytesMax = 64u << 20;
constexpr Micros kConflictWaitMax = std::chrono::milliseconds{100};
/// How long a blocked command reserves its keys against younger transactions. This exceeds both the
/// sender's retry pause and the time between two ticks of the lease table.
constexpr Micros kClaimLasts = std::chrono::milliseconds{250};
/// A transaction that has blocked others for this long counts as stalled. The commands that it
/// blocks then reserve no keys, which would delay commands unrelated to the stalled transaction.
constexpr Micros kStalledAfter = std::chrono::milliseconds{500};

}  // namespace

ConflictQueue::Contender ConflictQueue::contender_of(const Command& command) {
  if (is_prepare(command)) {
    const Prepare prepare = std::get<Prepare>(commit_command_of(command).value_or(Prepare()));
    return {prepare.priority, footprint_of(prepare), true, !prepare.alone};
  }
  if (command.decide.empty()) return {{0, ++last_ticket_}, footprint_of(command)};
  return {decode_decide(command.decide).value_or(Decide()).priority, footprint_of(command), false,
          true};
}

void ConflictQueue::hold(BlockedWrite&& write) {
  ++conflicts_;
  const Micros now = runtime_.now();
  const Conflict conflict = conflict_in(write.answer).value_or(Conflict());
  const auto command = decode_command(write.command);
  Waiting waiting{std::move(write), command ? contender_of(*command) : Contender(), conflict};
  const raft::GroupId group = waiting.write.group;
  const TxnId priority = waiting.contender.priority;
  drop_claim(group, priority);
  if (conflict.kind != Conflict::Kind::kLocked) return give_back(std::move(waiting));
  GroupQueue& queue = groups_[group];
  const Micros since = queue.holders.try_emplace(conflict.prepared, now).first->second;
  if (now - since >= kStalledAfter) waiting.conflict.kind = Conflict::Kind::kStalled;
  if (now - since >= kStalledAfter || !waiting.contender.may_wait_for(conflict.priority) ||
      size_ >= kConflictsWaitingMax || bytes_ > kConflictBytesMax)
    return give_back(std::move(waiting));
  waiting.until = std::min(now + kConflictWaitMax, waiting.write.deadline - kConflictWaitMax);
  if (waiting.until <= now) return give_back(std::move(waiting));
  queue.claims[priority] = {waiting.contender, waiting.until + kClaimLasts};
  ++size_;
  bytes_ += waiting.write.command.size();
  queue.waiting.emplace(priority, std::move(waiting));
}

std::optional<Answer> ConflictQueue::judge_newcomer(raft::GroupId group, const Command& command) {
  const auto queue = groups_.find(group);
  if (queue == groups_.end() || queue->second.claims.empty()) return std::nullopt;
  if (!is_prepare(command) && command.decide.empty()) return std::nullopt;
  const Contender newcomer = contender_of(command);
  for (const auto& [priority, claim] : queue->second.claims) {
    if (!newcomer.takes_locks || priority >= newcomer.priority) break;
    if (claim.until > runtime_.now() && claim.by.footprint.conflicts_with(newcomer.footprint))
      return conflict_answer({.priority = priority});
  }
  queue->second.claims.erase(newcomer.priority);  // This retry uses up its own reservation.
  return std::nullopt;
}

void ConflictQueue::applied(std::span<const ApplyResult> results) {
  for (const ApplyResult& result : results) {
    if (!result.answer || !result.answer->postponed()) continue;
    const Replica* const replica = replicas_.find(result.group);
    if (replica == nullptr || !replica->leads() || result.answer->last_key.empty()) continue;
    const KeySet key({range_of_key(result.answer->last_key)});
    const TxnId ticket{0, ++last_ticket_};
    groups_[result.group].claims[ticket] = {{ticket, {key, key}}, runtime_.now() + kClaimLasts};
  }
  if (size_ == 0) return;
  raft::GroupId last = kMetadataGroup;
  for (const ApplyResult& result : results)
    if (std::exchange(last, result.group) != result.group) look(result.group);
}

void ConflictQueue::look(raft::GroupId group) {
  const auto found = groups_.find(group);
  if (found == groups_.end() || found->second.waiting.empty()) return;
  GroupQueue& queue = found->second;
  Replica* const leader = replicas_.find(group);
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  const bool leads = engine && leader != nullptr && leader->leads();
  const auto prepared =
      leads ? engine->undecided(group).copy_prepared() : UndecidedTxns::Prepared();
  for (auto& [priority, waiting] : std::exchange(queue.waiting, {})) {
    const Footprint& wanted = waiting.contender.footprint;
    bool blocked = false, dies = !leads;
    for (const auto& [revision, holder] : prepared) {
      if (!holder->locks.conflicts_with(wanted)) continue;
      blocked = true;
      dies = dies || !waiting.contender.may_wait_for(holder->priority);
      waiting.conflict = {Conflict::Kind::kLocked, revision, holder->priority, holder->decider};
    }
    // Keep waiting if a conflicting Prepare was just proposed: a retry would waste an entry.
    blocked = blocked || std::ranges::any_of(queue.claims, [&wanted](const auto& other) {
                const Claim& claim = other.second;
                return claim.proposed && claim.by.takes_locks &&
                       claim.by.footprint.conflicts_with(wanted);
              });
    if (blocked && !dies && runtime_.now() < waiting.until) {
      queue.waiting.emplace(priority, std::move(waiting));
      continue;
    }
    --size_;
    bytes_ -= waiting.write.command.size();
    // Keep the keys reserved only for a transaction: nothing else retries with the same priority.
    if (dies || priority.begun == 0) queue.claims.erase(priority);
    blocked || dies ? give_back(std::move(waiting)) : propose_again(*leader, std::move(waiting));
  }
}

void ConflictQueue::propose_again(Replica& leader, Waiting&& waiting) {
  const TxnId priority = waiting.contender.priority;
  BlockedWrite& write = waiting.write;
  groups_[write.group].claims[priority] = {std::move(waiting.contender),
                                           runtime_.now() + kClaimLasts, true};
  leader.propose(
      write.command, write.deadline,
      [this, group = write.group, priority, done = std::move(write.done)](ProposeResult result) {
        if (!conflict_in(result.answer)) drop_claim(group, priority);
        done(std::move(result));
      });
}

void ConflictQueue::give_back(Waiting&& waiting) {
  Answer answer = conflict_answer(waiting.conflict);
  answer.set_applied(waiting.write.answer.applied());
  waiting.write.done({ProposeResult::Kind::kAnswer, std::move(answer), raft::kNobody,
                      std::move(waiting.write.command)});
}

void ConflictQueue::drop_claim(raft::GroupId group, const TxnId& priority) {
  if (const auto queue = groups_.find(group); queue != groups_.end())
    queue->second.claims.erase(priority);
}

void ConflictQueue::tick() {
  CAIRN_INVARIANT(!groups_.empty() || (size_ == 0 && bytes_ == 0),
                  "only writes that wait count against the bounds of the conflict queue");
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  for (auto at = groups_.begin(); at != groups_.end();) {
    const raft::GroupId group = at->first;
    GroupQueue& queue = at->second;
    std::erase_if(queue.claims,
                  [&](const auto& one) { return one.second.until <= runtime_.now(); });
    std::erase_if(queue.holders, [&](const auto& one) {
      return !engine || !engine->undecided(group).is_prepared(one.first);
    });
    look(group);
    const bool unused = queue.waiting.empty() && queue.claims.empty() && queue.holders.empty();
    at = unused ? groups_.erase(at) : std::next(at);
  }
}

/// Returns all waiting commands as not proposed. None has had an effect, so their senders may send
/// them to any leader again.
void ConflictQueue::end_all(const Error& /*error*/) {
  for (auto& [group, queue] : groups_) {
    queue.claims.clear();
    for (auto& [priority, waiting] : std::exchange(queue.waiting, {})) {
      --size_;
      bytes_ -= waiting.write.command.size();
      waiting.write.done(
          {ProposeResult::Kind::kNotProposed, {}, raft::kNobody, std::move(waiting.write.command)});
    }
  }
}

}  // namespace cairn::kv
