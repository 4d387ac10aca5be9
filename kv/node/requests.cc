#include "kv/node/requests.h"

#include <concepts>
#include <utility>
#include <variant>

#include "kv/node/transactions.h"

namespace cairn::kv {
namespace {

/// Turns a callback for any reply into one for the reply `T`.
template <class T>
Callback<T> as_reply(Callback<Reply>&& done) {
  return [done = std::move(done)](Result<T> result) {
    if (!result) return done(std::move(result).error());
    done(Reply(std::move(*result)));
  };
}

/// Most kinds are answered in the same way whoever asks.
template <class Asked>
concept TakesPass = std::same_as<Asked, LeaseRequest> || std::same_as<Asked, LockRequest> ||
    std::same_as<Asked, AuthRequest>;

// Transactions.
Transactions transactions_of(NodeParts& parts) {
  return {parts.routes, parts.levels, parts.reads, parts.relay, parts.prerequisites};
}

void answer(NodeParts& parts, Txn&& txn, const Pass& pass, Callback<Reply> done) {
  const Micros deadline = parts.ticker.deadline_of(txn.timeout);
  transactions_of(parts).answer(std::move(txn), deadline, std::move(done), pass.warrant);
}

void answer_peer(NodeParts& parts, raft::GroupId group, Txn&& txn, Micros deadline,
                 Callback<TxnResult> done) {
  transactions_of(parts).answer_peer(group, std::move(txn), deadline, std::move(done));
}

// History.
void answer(NodeParts& parts, HistoryRequest&& asked, Callback<HistoryState> done) {
  parts.surveys.history(asked, std::move(done));
}
void answer_peer(NodeParts& parts, raft::GroupId group, HistoryRequest&& asked, Micros deadline,
                 Callback<HistoryState> done) {
  parts.surveys.read_here(group, asked, deadline, std::move(done));
}

// Usage.
void answer(NodeParts& parts, UsageRequest&& asked, Callback<Usage> done) {
  parts.surveys.usage(asked, std::move(done));
}
void answer_peer(NodeParts& parts, raft::GroupId group, UsageRequest&& asked, Micros deadline,
                 Callback<Usage> done) {
  parts.surveys.read_here(group, asked, deadline, std::move(done));
}

// Leases.
void answer(NodeParts& parts, LeaseRequest&& asked, const Pass& pass, Callback<Lease> done) {
  parts.leases.answer(std::move(asked), std::move(done), pass.warrant);
}

void answer_peer(NodeParts& parts, raft::GroupId group, LeaseRequest&& asked, Micros deadline,
                 Callback<Lease> done) {
  parts.leases.inspect_here(group, asked.id, deadline, std::move(done));
}

// Locks.
void answer(NodeParts& parts, LockRequest&& asked, const Pass& pass, Callback<LockState> done) {
  parts.locks.answer(std::move(asked), std::move(done), false, pass.warrant);
}

void answer_peer(NodeParts& parts, raft::GroupId /*group*/, LockRequest&& asked,
                 Micros /*deadline*/, Callback<LockState> done) {
  parts.locks.answer(std::move(asked), std::move(done), true);
}

// Lists of leases and locks.
template <class Asked>
concept ListsHolders =
    std::same_as<Asked, LeaseListRequest> || std::same_as<Asked, LockListRequest>;

template <ListsHolders Asked>
void answer(NodeParts& parts, Asked&& asked, Callback<typename Asked::Reply> done) {
  Command of_this_level;  // A peer below that level could not read the request.
  of_this_level.level = kFifthLevel;
  if (auto refused = parts.levels.admit(of_this_level, nullptr)) return done(*refused);
  parts.surveys.list(asked, std::move(done));
}

template <ListsHolders Asked>
void answer_peer(NodeParts& parts, raft::GroupId group, Asked&& asked, Micros deadline,
                 Callback<typename Asked::Reply> done) {
  parts.surveys.read_here(group, asked, deadline, std::move(done));
}

// Events.
void answer(NodeParts& parts, EventsRequest&& asked, Callback<EventBatch> done) {
  parts.watches.poll(asked, std::move(done));
}

void answer_peer(NodeParts& parts, raft::GroupId group, EventsRequest&& asked, Micros /*deadline*/,
                 Callback<EventBatch> done) {
  parts.watches.poll(asked, std::move(done), group);
}

// Users, roles and tokens.
void answer(NodeParts& parts, AuthRequest&& asked, const Pass& pass, Callback<AuthState> done) {
  const Micros deadline = parts.ticker.deadline_of(asked.timeout);
  parts.access.desk.answer(std::move(asked), pass.who, deadline, std::move(done));
}

void answer_peer(NodeParts& /*parts*/, raft::GroupId /*group*/, AuthRequest&& /*asked*/,
                 Micros /*deadline*/, Callback<AuthState> done) {
  done(Error(Errc::kBadRequest, "requests about users are not relayed"));
}

// Quotas.
void answer(NodeParts& parts, QuotaRequest&& asked, Callback<Quotas> done) {
  if (auto refused = parts.levels.admit(quota_command({}), nullptr)) return done(*refused);
  parts.quotas.answer(asked, parts.ticker.deadline_of(asked.timeout), std::move(done));
}

void answer_peer(NodeParts& /*parts*/, raft::GroupId /*group*/, QuotaRequest&& /*asked*/,
                 Micros /*deadline*/, Callback<Quotas> done) {
  done(Error(Errc::kBadRequest, "requests about quotas are not relayed"));
}

}  // namespace

void dispatch_request(NodeParts& parts, Request&& request, const Pass& pass,
                      Callback<Reply>&& done) {
  std::visit(
      [&]<class T>(T& asked) {
        if constexpr (std::same_as<T, Txn>)  // so frequent that it is spared a callback
          answer(parts, std::move(asked), pass, std::move(done));
        else if constexpr (TakesPass<T>)
          answer(parts, std::move(asked), pass, as_reply<typename T::Reply>(std::move(done)));
        else
          answer(parts, std::move(asked), as_reply<typename T::Reply>(std::move(done)));
      },
      request);
}

void dispatch_relayed(NodeParts& parts, RelayedRequest&& relayed, Micros deadline,
                      Callback<Reply>&& done) {
  std::visit(
      [&]<class T>(T& asked) {
        answer_peer(parts, relayed.group, std::move(asked), deadline,
                    as_reply<typename T::Reply>(std::move(done)));
      },
      relayed.request);
}

}  // namespace cairn::kv
