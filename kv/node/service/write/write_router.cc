#include "kv/node/service/write/write_router.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>

#include "kv/command/codec/txn_codec.h"

namespace cairn::kv {
namespace {

bool drops_lifetime(const TxnOp& op) {
  return op.kind == TxnOp::Kind::kAdd && !op.keep_ttl && !adds_with_lifetime(op);
}

bool drops_a_lifetime(const TxnBody& txn) {
  return std::ranges::any_of(txn.then, drops_lifetime) ||
         std::ranges::any_of(txn.otherwise, drops_lifetime);
}

}  // namespace

/// `keep_ttl` is part of what an idempotency key compares, and nodes up to 0.9.0 log an add without
/// it. So a mismatch may be the retry of such a request, which must get its first answer. The
/// transaction is then sent again as it came.
void WriteRouter::keep_lifetimes(raft::GroupId group, Command&& command, Micros deadline,
                                 Callback<Answer> done, WriteWay way) {
  if (!drops_a_lifetime(command.txn))
    return reserve_answer(group, std::move(command), deadline, std::move(done), way);
  const auto as_given = std::make_shared<Command>(command);
  for (auto* const branch : {&command.txn.then, &command.txn.otherwise})
    for (TxnOp& op : *branch) op.keep_ttl = op.keep_ttl || drops_lifetime(op);
  auto answered = [this, deadline, as_given, done = std::move(done)](Result<Answer> answer) {
    const std::optional<Errc> error = answer ? answer->error : answer.error().code;
    const bool is_refused = answer || answer.error().committed == Committed::kNo;
    if (!is_refused || error != Errc::kIdempotencyMismatch) return done(std::move(answer));
    const raft::GroupId owner = routes_.group_of(first_key_of(as_given->txn));
    reserve_answer(owner, std::move(*as_given), deadline, done, WriteWay::kPosted);
  };
  reserve_answer(group, std::move(command), deadline, std::move(answered), way);
}

void WriteRouter::reserve_answer(raft::GroupId group, Command&& command, Micros deadline,
                                 Callback<Answer> done, WriteWay way) {
  const std::size_t bytes = memory_.bytes_for(command.txn);
  if (bytes == 0) return route(group, std::move(command), deadline, std::move(done), way);
  auto reserved = [this, deadline, command = std::move(command)](Callback<Answer> answer) mutable {
    const raft::GroupId owner = routes_.group_of(first_key_of(command.txn));
    route(owner, std::move(command), deadline, std::move(answer), WriteWay::kPosted);
  };
  memory_.reserve(bytes, deadline, std::move(reserved), std::move(done));
}

}  // namespace cairn::kv
