#include "kv/node/service/write/write_router.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>

#include "kv/command/codec/footprint.h"
#include "kv/command/codec/txn_codec.h"

namespace cairn::kv {
namespace {

bool drops_lifetime(const TxnOp& op) {
  return op.kind == TxnOp::Kind::kAdd && !op.keep_ttl && !adds_with_lifetime(op);
}

/// Makes a transaction's adds keep their keys' lifetimes, unless they are given others. Returns the
/// command as it was given, or null if that is the same.
std::shared_ptr<Command> keep_lifetimes(Command& command) {
  if (std::ranges::none_of(command.txn.then, drops_lifetime) &&
      std::ranges::none_of(command.txn.otherwise, drops_lifetime))
    return nullptr;
  auto as_given = std::make_shared<Command>(command);
  for (auto* const branch : {&command.txn.then, &command.txn.otherwise})
    for (TxnOp& op : *branch) op.keep_ttl = op.keep_ttl || drops_lifetime(op);
  return as_given;
}

bool is_idempotency_mismatch(const Result<Answer>& answer) {
  if (answer) return answer->error == Errc::kIdempotencyMismatch;
  return answer.error().code == Errc::kIdempotencyMismatch &&
         answer.error().committed == Committed::kNo;
}

}  // namespace

void WriteRouter::submit(raft::GroupId group, Command&& command, Micros deadline,
                         Callback<Answer> done) {
  if (command.kind != CommandKind::kTxn)
    return route(group, std::move(command), deadline, std::move(done));
  if (auto as_given = keep_lifetimes(command))
    done = resending(std::move(as_given), deadline, std::move(done));
  reserve_answer(group, std::move(command), deadline, std::move(done));
}

bool WriteRouter::takes_directly(raft::GroupId group, const Command& command) const {
  return writes_.takes_directly(group) &&
         (command.kind != CommandKind::kTxn || memory_.bytes_for(command.txn) == 0) &&
         !spans_partitions(command, routes_.map()) && !has_prerequisites(command);
}

std::optional<Result<Answer>> WriteRouter::submit_directly(Command&& command, DirectWrite& write) {
  const std::shared_ptr<Command> as_given = keep_lifetimes(command);
  if (!as_given) return writes_.submit_directly(std::move(command), write);
  write.later = [this, as_given, deadline = write.deadline, later = std::move(write.later)] {
    return resending(as_given, deadline, later());
  };
  std::optional<Result<Answer>> answer = writes_.submit_directly(std::move(command), write);
  if (!answer || !is_idempotency_mismatch(*answer)) return answer;
  write.later()(std::move(*answer));
  return std::nullopt;
}

/// `keep_ttl` is part of what an idempotency key compares, and nodes up to 0.9.0 log an add without
/// it. So a mismatch may be the retry of such a request, which must get its first answer.
Callback<Answer> WriteRouter::resending(std::shared_ptr<Command> as_given, Micros deadline,
                                        Callback<Answer> done) {
  return [this, deadline, as_given = std::move(as_given),
          done = std::move(done)](Result<Answer> answer) {
    if (!is_idempotency_mismatch(answer)) return done(std::move(answer));
    const raft::GroupId owner = routes_.group_of(first_key_of(as_given->txn));
    reserve_answer(owner, std::move(*as_given), deadline, done);
  };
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
  if (spans_partitions(command, routes_.map()))
    return detours_.across_partitions(std::move(command), deadline, std::move(done));
  if (has_prerequisites(command))
    return detours_.after_prerequisites(group, std::move(command), deadline, std::move(done));
  writes_.submit(group, std::move(command), deadline, std::move(done));
}

}  // namespace cairn::kv
