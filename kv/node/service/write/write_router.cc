#include "kv/node/service/write/write_router.h"

#include <cstddef>
#include <optional>

#include "kv/command/codec/footprint.h"
#include "kv/command/codec/txn_codec.h"

namespace cairn::kv {
namespace {

/// Makes a transaction's adds keep their keys' lifetimes, unless they are given others.
void keep_lifetimes(TxnBody& txn) {
  for (auto* const branch : {&txn.then, &txn.otherwise})
    for (TxnOp& op : *branch)
      if (op.kind == TxnOp::Kind::kAdd && !adds_with_lifetime(op)) op.keep_ttl = true;
}

}  // namespace

void WriteRouter::submit(raft::GroupId group, Command&& command, Micros deadline,
                         Callback<Answer> done) {
  if (command.kind != CommandKind::kTxn)
    return route(group, std::move(command), deadline, std::move(done));
  keep_lifetimes(command.txn);
  reserve_answer(group, std::move(command), deadline, std::move(done));
}

bool WriteRouter::takes_directly(raft::GroupId group, const Command& command) const {
  return writes_.takes_directly(group) &&
         (command.kind != CommandKind::kTxn || memory_.bytes_for(command.txn) == 0) &&
         !spans_partitions(command, routes_.map()) && !has_prerequisites(command) &&
         !detours_.has_overdue_keys();
}

std::optional<Result<Answer>> WriteRouter::submit_directly(Command&& command, DirectWrite& write) {
  keep_lifetimes(command.txn);
  return writes_.submit_directly(std::move(command), write);
}

void WriteRouter::reserve_answer(raft::GroupId group, Command&& command, Micros deadline,
                                 Callback<Answer> done) {
  const std::size_t bytes = memory_.bytes_for(command.txn);
  if (bytes == 0) return route(group, std::move(command), deadline, std::move(done));
  auto reserved = [this, deadline, command = std::move(command)](Callback<Answer> answer) mutable {
    const raft::GroupId owner = routes_.group_of(first_key_of(command.txn));
    route(owner, std::move(command), deadline, std::move(answer));
  };
  memory_.reserve(bytes, deadline, std::move(reserved), std::move(done));
}

bool WriteRouter::has_prerequisites(const Command& command) const {
  return routes_.partitions() != 1 && level_of(command) >= kCoordinationLevel &&
         (command.fence || !leases_of(command).empty());
}

void WriteRouter::route(raft::GroupId group, Command&& command, Micros deadline,
                        Callback<Answer>&& done) {
  if (!detours_.has_overdue_keys())
    return dispatch(group, std::move(command), deadline, std::move(done));
  if (command.epoch == 0) command.epoch = routes_.epoch();  // the map by which `group` was chosen
  const auto held = std::make_shared<Command>(std::move(command));
  detours_.clear_overdue_keys(
      held, deadline, [=, this, done = std::move(done)](const Result<void>& cleared) mutable {
        if (!cleared) return done(cleared.error());
        dispatch(group, std::move(*held), deadline, std::move(done));
      });
}

void WriteRouter::dispatch(raft::GroupId group, Command&& command, Micros deadline,
                           Callback<Answer>&& done) {
  if (spans_partitions(command, routes_.map()))
    return detours_.across_partitions(std::move(command), deadline, std::move(done));
  if (has_prerequisites(command))
    return detours_.after_prerequisites(group, std::move(command), deadline, std::move(done));
  writes_.submit(group, std::move(command), deadline, std::move(done));
}

}  // namespace cairn::kv
