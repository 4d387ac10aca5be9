// Routes a write to the log. It uses two-phase commit if the write spans partitions. If the write
// may depend on a lease or a fencing token in another partition, the steps for those come first.
// Any other write is submitted at once. A transaction whose answer may be large first waits for
// the memory.
#pragma once

#include <functional>
#include <optional>
#include <utility>

#include "kv/command/codec/command.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/write/answer_memory.h"
#include "kv/node/service/write/writes.h"
#include "kv/node/two_phase/shares.h"

namespace cairn::kv {

class WriteRouter {
 public:
  /// Calls into kv/node/service/txn and kv/node/service/leases, which themselves write through
  /// Writes.
  struct Detours {
    std::function<void(Command&&, Micros, Callback<Answer>)> across_partitions;
    std::function<void(raft::GroupId, Command&&, Micros, Callback<Answer>)> after_prerequisites;
    std::function<bool()> has_overdue_keys;
    std::function<void(std::shared_ptr<const Command>, Micros, Callback<void>)> clear_overdue_keys;
  };

  WriteRouter(const Routes& routes, Writes& writes, AnswerMemory& memory, Detours detours)
      : routes_(routes), writes_(writes), memory_(memory), detours_(std::move(detours)) {}

  /// Routes the command. `group` owns the command's first key, or is its explicit target.
  void submit(raft::GroupId group, Command&& command, Micros deadline, Callback<Answer> done);
  /// Says whether the command needs no step before its log entry, and the log can take that now.
  [[nodiscard]] bool takes_directly(raft::GroupId group, const Command& command) const;
  /// Does what Writes::submit_directly() does, for a command that takes_directly().
  [[nodiscard]] std::optional<Result<Answer>> submit_directly(Command&& command,
                                                              DirectWrite& write);

 private:
  void reserve_answer(raft::GroupId group, Command&& command, Micros deadline,
                      Callback<Answer> done);
  [[nodiscard]] bool has_prerequisites(const Command& command) const;
  void route(raft::GroupId group, Command&& command, Micros deadline, Callback<Answer>&& done);
  void dispatch(raft::GroupId group, Command&& command, Micros deadline, Callback<Answer>&& done);

  const Routes& routes_;
  Writes& writes_;
  AnswerMemory& memory_;
  const Detours detours_;
};

}  // namespace cairn::kv
