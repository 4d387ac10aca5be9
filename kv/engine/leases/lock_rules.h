// What the commands about locks do, what happens when their timers fire, and which tokens a fence
// lets pass. An object serves one log entry.
#pragma once

#include <optional>
#include <string_view>

#include "kv/command/codec/lease_command.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/core/table.h"
#include "kv/engine/leases/timed_records.h"

namespace cairn::kv {

class LockRules {
 public:
  explicit LockRules(Applying& entry) : entry_(entry), records_(entry) {}

  EngineResult<Answer> acquire(const LeaseCommand& command);
  EngineResult<Answer> leave(const LeaseCommand& command);
  /// Renews or releases a lock for its holder.
  EngineResult<Answer> as_holder(const LeaseCommand& command);
  EngineResult<Answer> hear_of_token(const LeaseCommand& command);
  /// Returns the refusal of a command with this fence, if any. Only the newest token that the
  /// partition knows passes, so a command cannot raise a fence with a token that it made up.
  EngineResult<std::optional<Answer>> check(const Fence& fence);

  /// Keeps only the fencing token in the record of a lock that another group owns.
  void keep_as_fence(std::string_view name, LockRecord& lock);

  /// Handles a record whose timer is due.
  EngineResult<void> ring(std::string_view name, LockRecord& lock);
  EngineResult<void> ring(std::string_view key, WaiterRecord& waiter);

 private:
  [[nodiscard]] Answer answer_with(const LockRecord& lock) const;
  EngineResult<Answer> enqueue(const LeaseCommand& command, LockRecord& lock);
  void grant(std::string_view name, LockRecord& lock, Claim claim);
  /// Takes the lock from its holder and gives it to the first waiter that is still alive.
  EngineResult<void> hand_over(std::string_view name, LockRecord& lock);
  void dequeue(std::string_view name, LockRecord& lock, WaiterRecord& waiter);
  void remember_token(std::string_view name, LockRecord& lock);

  Applying& entry_;
  TimedRecords records_;
};

}  // namespace cairn::kv
