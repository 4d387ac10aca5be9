#include "kv/node/service/leases/lock_waiters.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "cairn/kv/lease.h"
#include "kv/command/codec/moved.h"
#include "kv/engine/leases/lease_reader.h"

namespace cairn::kv {
namespace {

/// A wait that is relayed to a peer gets this much extra time for the network and the peer's reads.
constexpr Micros kRelayedWaitSlack = std::chrono::seconds{1};

bool fulfils(const std::optional<LeaseReport>& report, const LockWaiters::Waiter& waiter) {
  if (!report || report->revision < waiter.seen) return false;
  const LockStatus& lock = report->lock;
  if (waiter.ticket) return lock.holder && lock.holder->ticket == *waiter.ticket;
  return lock.held_token() != waiter.token;
}

}  // namespace

void LockWaiters::await(raft::GroupId group, const std::string& name, Waiter waiter, Micros until) {
  const std::uint64_t id = ++last_id_;
  const Micros time = until - runtime_.now();
  Watched& lock = watched_[name];
  if (std::exchange(lock.group, group) != group) lock.report.reset();
  const Waiter& added = lock.waiters.emplace(id, std::move(waiter)).first->second;
  const auto look_again = [this, name, id] { wake(name, id, false); };
  runtime_.after(time, look_again);
  // Wake the waiter when the map changes: a group that does not own the lock never sees it change.
  const auto follow_lock = [this, look_again] {
    map_waits_.wait([look_again](bool again) {
      if (again) look_again();
    });
  };
  if (reads_.reads_here(group)) {
    if (!lock.report) refresh(name, lock);
    if (!lock.report) follow_lock();
    if (fulfils(lock.report, added)) wake(name, id, true);
    return;
  }
  const LockRequest inspect{.name = name,
                            .wait = std::chrono::ceil<std::chrono::milliseconds>(time),
                            .token = added.token};
  const Callback<LockState> answered = [this, group, look_again,
                                        follow_lock](const Result<LockState>& lock_there) {
    if (is_moved(lock_there)) return follow_lock();
    if (lock_there || reads_.reads_here(group)) look_again();
  };
  reads_.remote().ask({.group = group, .deadline = until + kRelayedWaitSlack, .wait = time},
                      inspect, answered);
}

void LockWaiters::look(const std::vector<ApplyResult>& applied) {
  const auto may_change_locks = [](const ApplyResult& result) {
    return result.answer && !result.answer->record.empty();
  };
  if (watched_.empty() || std::none_of(applied.begin(), applied.end(), may_change_locks)) return;
  std::vector<std::pair<std::string, std::uint64_t>> fulfilled;
  for (auto& [name, lock] : watched_) {
    const bool was_here = lock.report.has_value();
    if (!refresh(name, lock)) continue;
    const bool has_left = was_here && !lock.report;
    for (const auto& [id, waiter] : lock.waiters)
      if (has_left || fulfils(lock.report, waiter)) fulfilled.emplace_back(name, id);
  }
  for (const auto& [name, id] : fulfilled) wake(name, id, true);
}

bool LockWaiters::refresh(const std::string& name, Watched& lock) {
  if (!storage_.has_engine() || !reads_.reads_here(lock.group)) {
    lock.report.reset();
    return false;
  }
  const LeaseReader reader = storage_.engine().leases();
  const std::uint32_t changes = reader.changes_of(lock.group, name);
  if (lock.report && changes == lock.changes) return false;
  lock.changes = changes;
  auto report = reader.lock(lock.group, name);
  lock.report = report ? std::optional(std::move(*report)) : std::nullopt;
  return true;
}

void LockWaiters::wake(const std::string& name, std::uint64_t id, bool with_report) {
  const auto lock = watched_.find(name);
  if (lock == watched_.end()) return;
  const auto waiter = lock->second.waiters.extract(id);
  if (waiter.empty()) return;
  const std::optional<LeaseReport> report = with_report ? lock->second.report : std::nullopt;
  if (lock->second.waiters.empty()) watched_.erase(lock);
  waiter.mapped().wake(report ? &*report : nullptr);
}

}  // namespace cairn::kv
