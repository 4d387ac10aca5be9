#include "kv/offline/recover/stale_tokens.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/codec/lease_command.h"
#include "kv/engine/core/lease_records.h"
#include "kv/offline/recover/cluster_tables.h"

namespace cairn::kv {
namespace {

using LeaseStep = LeaseCommand::Kind;

Result<std::vector<LeaseCommand>> steps_to_stale_tokens(const ForcedGroup& group, Revision token) {
  const auto waiters = records_in(group.engine(), group.id(), Space::kLockWaiter);
  const auto locks = waiters ? records_in(group.engine(), group.id(), Space::kLock) : waiters;
  if (!locks) return locks.error();
  const auto owns = [state = group.ownership()](const std::string& name) {
    return !state || state->owned.contains(name);
  };
  std::vector<LeaseCommand> steps;
  for (const auto& [key, value] : *waiters) {
    std::string name = key.substr(sizeof(Claim::ticket));
    if (WaiterRecord waiter; decode_record(value, waiter) && owns(name))
      steps.push_back({.kind = LeaseStep::kLeave, .name = std::move(name), .claim = waiter.claim});
  }
  for (const auto& [name, value] : *locks) {
    LockRecord lock;
    if (!decode_record(value, lock) || !lock.holder || !owns(name)) {
      steps.push_back({.kind = LeaseStep::kHearOfToken,
                       .revision = token,
                       .until_ms = UINT64_MAX,
                       .name = name});
      continue;
    }
    steps.push_back({.kind = LeaseStep::kRelease, .revision = lock.token, .name = name});
    // With another ticket, not even a retry of the holder's request is granted the lock.
    lock.holder->ticket = token;
    steps.push_back({.kind = LeaseStep::kAcquire, .name = name, .claim = *lock.holder});
  }
  // A group without locks needs an entry too, so that its next token is newer than this one.
  steps.push_back({.kind = LeaseStep::kTick});
  return steps;
}

}  // namespace

Result<bool> has_tokens(const GroupHomes& homes) {
  for (const auto& [group, home] : homes) {
    const auto locks = records_in(*home->engine, group, Space::kLock);
    if (!locks) return locks.error();
    if (!locks->empty()) return true;
  }
  return false;
}

Result<void> make_tokens_stale(ForcedGroups& groups, Revision newest) {
  for (auto& [id, group] : groups) {
    // No lock was ever granted at an odd revision, and each later entry has a higher one.
    auto steps = steps_to_stale_tokens(group, newest | 1);
    if (!steps) return steps.error();
    std::vector<Command> commands;
    std::ranges::transform(*steps, std::back_inserter(commands), lease_table_command);
    if (auto done = group.submit(commands); !done) return done.error();
  }
  return {};
}

}  // namespace cairn::kv
