// Queues the commands that had no effect because an undecided transaction had locked one of their
// keys. The leader proposes them again when the lock is gone. Only the event loop uses this class.
//
// Wait-die prevents deadlock: a command that holds locks elsewhere waits only for a younger
// transaction, and is otherwise returned to its sender. To avoid starvation, a waiting command
// reserves (claims) its keys against younger transactions. Waits are short: the sender then
// retries, and meanwhile holds neither locks nor a sequence number of its session.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "kv/command/codec/commit_command.h"
#include "kv/command/codec/footprint.h"
#include "kv/engine/engine.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/roles.h"

namespace cairn::kv {

class ConflictQueue {
 public:
  ConflictQueue(const Runtime& runtime, const LocalReplicas& replicas, const LocalData& data)
      : runtime_(runtime), replicas_(replicas), data_(data) {}

  /// Queues a write that hit a lock conflict, or returns it to its sender if it may not wait.
  void hold(BlockedWrite&& write);
  /// Returns a conflict answer for a Prepare that must not overtake a waiting command.
  [[nodiscard]] std::optional<Answer> turn_away(raft::GroupId group, const Command& command) {
    return groups_.empty() ? std::nullopt : judge_newcomer(group, command);
  }
  void applied(std::span<const ApplyResult> results);

  void tick();
  void end_all(const Error& error);
  [[nodiscard]] bool waited_for() const { return !groups_.empty(); }
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] std::uint64_t conflicts() const { return conflicts_; }

 private:
  /// The facts about a command that decide its order among conflicting commands.
  struct Contender {
    TxnId priority{};  // A command that takes no locks has a `begun` of 0, and so goes first.
    Footprint footprint{};
    bool takes_locks = false;
    bool holds_locks = false;

    [[nodiscard]] bool may_wait_for(const TxnId& holder) const {
      return !holds_locks || priority < holder;
    }
  };
  struct Claim {
    Contender by;
    Micros until{0};
    bool proposed = false;
  };
  struct Waiting {
    BlockedWrite write;
    Contender contender;
    Conflict conflict;
    Micros until{0};
  };
  struct GroupQueue {
    std::multimap<TxnId, Waiting> waiting;
    std::map<TxnId, Claim> claims;
    std::map<Revision, Micros> holders;  // when each lock holder first blocked a command
  };

  [[nodiscard]] Contender contender_of(const Command& command);
  [[nodiscard]] std::optional<Answer> judge_newcomer(raft::GroupId group, const Command& command);
  void look(raft::GroupId group);
  void propose_again(Replica& leader, Waiting&& waiting);
  void give_back(Waiting&& waiting);
  void drop_claim(raft::GroupId group, const TxnId& priority);

  const Runtime& runtime_;
  const LocalReplicas& replicas_;
  const LocalData& data_;
  std::map<raft::GroupId, GroupQueue> groups_;
  std::size_t size_ = 0, bytes_ = 0;
  std::uint64_t conflicts_ = 0, last_ticket_ = 0;
};

}  // namespace cairn::kv
