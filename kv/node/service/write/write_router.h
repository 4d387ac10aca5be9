// Routes a write to the log. It uses two-phase commit if the write spans partitions. If the write
// may depend on a lease or a fencing token in another partition, the steps for those come first.
// Any other write is submitted directly. A transaction whose answer may be large first waits for
// the memory.
#pragma once

#include <functional>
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
  };

  WriteRouter(const Routes& routes, Writes& writes, AnswerMemory& memory, Detours detours)
      : routes_(routes), writes_(writes), memory_(memory), detours_(std::move(detours)) {}

  /// Routes the command. `group` owns the command's first key, or is its explicit target.
  void submit(raft::GroupId group, Command&& command, Micros deadline, Callback<Answer> done,
              WriteWay way = WriteWay::kPosted) {
    if (command.kind == CommandKind::kTxn)
      return keep_lifetimes(group, std::move(command), deadline, std::move(done), way);
    route(group, std::move(command), deadline, std::move(done), way);
  }

 private:
  /// Submits a transaction, whose adds keep their keys' lifetimes unless they are given others.
  void keep_lifetimes(raft::GroupId group, Command&& command, Micros deadline,
                      Callback<Answer> done, WriteWay way);
  void reserve_answer(raft::GroupId group, Command&& command, Micros deadline,
                      Callback<Answer> done, WriteWay way);
  void route(raft::GroupId group, Command&& command, Micros deadline, Callback<Answer>&& done,
             WriteWay way) {
    if (spans_partitions(command, routes_.map()))
      return detours_.across_partitions(std::move(command), deadline, std::move(done));
    if (level_of(command) >= kCoordinationLevel && routes_.partitions() != 1)
      return detours_.after_prerequisites(group, std::move(command), deadline, std::move(done));
    writes_.submit(group, std::move(command), deadline, std::move(done), way);
  }

  const Routes& routes_;
  Writes& writes_;
  AnswerMemory& memory_;
  const Detours detours_;
};

}  // namespace cairn::kv
