#include "kv/node/transactions.h"

#include <utility>
#include <variant>

#include "cairn/kv/request.h"
#include "kv/command/builders.h"
#include "kv/command/txn_codec.h"
#include "kv/engine/txn_read.h"

namespace cairn::kv {
namespace {

void read_txn_here(NodeParts& parts, raft::GroupId group, TxnBody&& txn, Micros deadline,
                   Callback<TxnResult> done) {
  parts.reads.with_view(
      group, deadline,
      [group, txn = std::move(txn)](const EngineView& view) {
        return read_txn_at(view, group, txn);
      },
      std::move(done));
}

void read_txn_elsewhere(NodeParts& parts, raft::GroupId group, TxnBody&& txn, Micros deadline,
                        Callback<TxnResult> done) {
  const Request asked =
      Txn{std::move(txn.conditions), std::move(txn.then), std::move(txn.otherwise)};
  parts.relay.ask(group, asked, deadline, [done = std::move(done)](Result<Reply> reply) {
    if (!reply) return done(std::move(reply).error());
    if (auto* result = std::get_if<TxnResult>(&*reply)) return done(std::move(*result));
    done(Error(Errc::kTimeout, "a peer gave an answer of another kind"));
  });
}

}  // namespace

void answer_txn(NodeParts& parts, Txn&& txn, Callback<TxnResult> done) {
  const Micros deadline = parts.ticker.deadline_of(txn.timeout);
  // Below level 3 the way through the log either raises the level or says who holds it back.
  const bool logged = needs_log_entry(txn) || parts.levels.reached() < kCoordinationLevel;
  Command command = txn_command(txn);
  const raft::GroupId group = parts.routes.group_of(first_key_of(command.txn));
  if (logged) {
    return parts.prerequisites.submit(group, std::move(command), deadline,
                                      [done = std::move(done)](Result<Answer> answer) {
                                        if (!answer) return done(std::move(answer).error());
                                        done(txn_result_of(*answer));
                                      });
  }
  if (parts.reads.reads_here(group, {}))
    return read_txn_here(parts, group, std::move(command.txn), deadline, std::move(done));
  read_txn_elsewhere(parts, group, std::move(command.txn), deadline, std::move(done));
}

void answer_relayed_txn(NodeParts& parts, raft::GroupId group, Txn&& txn, Micros deadline,
                        Callback<TxnResult> done) {
  const bool logged = needs_log_entry(txn);
  Command command = txn_command(txn);
  if (logged || !well_formed(command.txn))
    return done(Error(Errc::kBadRequest, "a relayed transaction must be valid and only read"));
  read_txn_here(parts, group, std::move(command.txn), deadline, std::move(done));
}

}  // namespace cairn::kv
