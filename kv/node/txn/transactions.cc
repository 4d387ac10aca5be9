#include "kv/node/txn/transactions.h"

#include <utility>
#include <variant>

#include "cairn/kv/request.h"
#include "kv/command/builders.h"
#include "kv/command/txn_codec.h"
#include "kv/command/warrant.h"
#include "kv/engine/txn/txn_read.h"

namespace cairn::kv {
namespace {

Result<Reply> txn_reply(Result<TxnResult>&& result) {
  if (!result) return std::move(result).error();
  return Reply(std::move(*result));
}

}  // namespace

void Transactions::read_here(raft::GroupId group, TxnBody&& txn, Micros deadline,
                             Callback<TxnResult> done) {
  reads_.with_view(
      group, deadline,
      [group, txn = std::move(txn)](const EngineView& view) {
        return read_txn_at(view, group, txn);
      },
      std::move(done));
}

void Transactions::read_elsewhere(raft::GroupId group, TxnBody&& txn, Micros deadline,
                                  Callback<TxnResult> done) {
  const Request asked =
      Txn{std::move(txn.conditions), std::move(txn.then), std::move(txn.otherwise)};
  relay_.ask(group, asked, deadline, [done = std::move(done)](Result<Reply> reply) {
    if (!reply) return done(std::move(reply).error());
    if (auto* result = std::get_if<TxnResult>(&*reply)) return done(std::move(*result));
    done(Error(Errc::kTimeout, "a peer gave an answer of another kind"));
  });
}

void Transactions::answer(Txn&& txn, Micros deadline, Callback<Reply> done, Warrant warrant) {
  const bool writes = needs_log_entry(txn);
  Command command = txn_command(txn);
  // Below its level the way through the log either raises the level or says who holds it back.
  const bool logged = writes || levels_.reached() < level_of(command);
  attach_warrant(command, warrant);
  const raft::GroupId group = routes_.group_of(first_key_of(command.txn));
  if (logged) {
    return prerequisites_.submit(group, std::move(command), deadline,
                                 [done = std::move(done)](Result<Answer> answer) {
                                   if (!answer) return done(std::move(answer).error());
                                   done(txn_reply(txn_result_of(*answer)));
                                 });
  }
  auto read = [done = std::move(done)](Result<TxnResult> result) {
    done(txn_reply(std::move(result)));
  };
  if (reads_.reads_here(group, {}))
    return read_here(group, std::move(command.txn), deadline, std::move(read));
  read_elsewhere(group, std::move(command.txn), deadline, std::move(read));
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
