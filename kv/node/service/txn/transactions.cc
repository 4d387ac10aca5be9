#include "kv/node/service/txn/transactions.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "cairn/kv/request.h"
#include "kv/command/codec/auth_stamp.h"
#include "kv/command/codec/builders.h"
#include "kv/command/codec/footprint.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/moved.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/engine/txn/txn_read.h"
#include "kv/node/service/txn/double_read.h"
#include "kv/node/two_phase/shares.h"

namespace cairn::kv {
namespace {

Result<Reply> txn_reply(Result<TxnResult>&& result) {
  if (!result) return std::move(result).error();
  return Reply(std::move(*result));
}

}  // namespace

void Transactions::read_here(raft::GroupId group, TxnBody&& txn, Micros deadline,
                             Callback<TxnResult> done) {
  const auto command = std::make_shared<Command>();
  command->kind = CommandKind::kTxn;
  command->txn = std::move(txn);
  constexpr std::size_t kFewKeys = 8;
  bool has_ranges = false;
  for_each_key_use(*command,
                   [&has_ranges](const KeyUse& use) { has_ranges |= use.range != nullptr; });
  const std::size_t keys = command->txn.members();
  const std::size_t bytes = keys * (limits_.key_bytes_max + limits_.value_bytes_max);
  reads_.with_view(
      group,
      {[command] { return footprint_of(*command).all; },
       [group, command](const EngineView& view) { return read_txn_at(view, group, command->txn); },
       has_ranges ? kAnswerRecordBytesMax : std::min(bytes, kAnswerRecordBytesMax),
       !has_ranges && keys <= kFewKeys},
      deadline, std::move(done));
}

void Transactions::answer(Txn&& txn, Micros deadline, Callback<Reply> done, AuthStamp auth_stamp) {
  const bool writes = needs_log_entry(txn);
  Command command = txn_command(txn);
  attach_auth_stamp(command, auth_stamp);
  const raft::GroupId group = routes_.group_of(first_key_of(command.txn));
  if (writes) return through_log(group, std::move(command), deadline, std::move(done));
  if (routes_.partitions() == 1)
    return read(group, std::move(command.txn), deadline,
                [done = std::move(done)](Result<TxnResult> result) {
                  // A conflict implies several partitions, so this node's map is out of date.
                  if (!result && result.error().code == Errc::kTxnConflict)
                    return done(keys_moved());
                  done(txn_reply(std::move(result)));
                });
  // Keep the command: if the read conflicts with other transactions, it is retried via the log.
  const auto kept = std::make_shared<Command>(std::move(command));
  auto was_read = [=, this, done = std::move(done)](Result<std::optional<TxnResult>> result) {
    if (!result) return done(result.error());
    if (*result) return done(Reply(std::move(**result)));
    through_log(group, std::move(*kept), deadline, [done](Result<Reply> reply) {
      const bool unknown = !reply && reply.error().committed != Committed::kNo;
      done(unknown ? Error(Errc::kTimeout, reply.error().detail) : std::move(reply));
    });
  };
  if (spans_partitions(*kept, routes_.map())) {
    const auto read_in = [this, deadline](raft::GroupId one, TxnBody gets,
                                          Callback<TxnResult> got) {
      read(one, std::move(gets), deadline, std::move(got));
    };
    ReadBudget& budget = reads_.budget(Reads::Large::kGathered);
    return read_twice(*kept, {routes_.map(), closed_revisions_, budget, read_in, deadline},
                      std::move(was_read));
  }
  read(group, TxnBody(kept->txn), deadline,
       [was_read = std::move(was_read)](Result<TxnResult> result) {
         if (result) return was_read(std::optional(std::move(*result)));
         if (result.error().code == Errc::kTxnConflict) return was_read(std::optional<TxnResult>());
         was_read(result.error());
       });
}

void Transactions::read(raft::GroupId group, TxnBody&& txn, Micros deadline,
                        Callback<TxnResult> done) {
  const auto here = [=, this](Txn&& same, Callback<TxnResult> answer) {
    read_here(group, {std::move(same.conditions), std::move(same.then), std::move(same.otherwise)},
              deadline, std::move(answer));
  };
  Txn asked{std::move(txn.conditions), std::move(txn.then), std::move(txn.otherwise)};
  reads_.ask_partition({group, deadline}, std::move(asked), here, std::move(done));
}

void Transactions::through_log(raft::GroupId group, Command&& command, Micros deadline,
                               Callback<Reply> done) {
  auto answered = [done = std::move(done)](Result<Answer>&& answer) {
    if (!answer) return done(std::move(answer).error());
    done(txn_reply(txn_result_of(*answer)));
  };
  router_.submit(group, std::move(command), deadline, std::move(answered));
}

void Transactions::answer_peer(raft::GroupId group, Txn&& txn, Micros deadline,
                               Callback<TxnResult> done) {
  const bool logged = needs_log_entry(txn);
  Command command = txn_command(txn);
  if (logged || !well_formed(command.txn))
    return done(Error(Errc::kBadRequest, "a relayed transaction must be valid and only read"));
  read_here(group, std::move(command.txn), deadline, std::move(done));
}

}  // namespace cairn::kv
