#include "kv/node/service/requests.h"

#include <concepts>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "kv/command/requests/traits.h"
#include "kv/command/util/bytes.h"
#include "kv/node/service/cluster_report.h"
#include "kv/node/service/reshard_call.h"
#include "kv/node/service/status_report.h"
#include "net/address.h"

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

// Each kind of request has an answer(), which takes the AuthContext if the caller matters. A kind
// that a node without a replica relays to another node has an answer_peer() too.

// Transactions.
void answer(Services& parts, Txn&& txn, const AuthContext& pass, Callback<Reply> done) {
  const Micros deadline = parts.ticker.deadline_of(txn.timeout);
  parts.transactions.answer(std::move(txn), deadline, std::move(done), pass.auth_stamp);
}

void answer_peer(Services& parts, raft::GroupId group, Txn&& txn, Micros deadline,
                 Callback<TxnResult> done) {
  parts.transactions.answer_peer(group, std::move(txn), deadline, std::move(done));
}

// Ranges.
void answer(Services& parts, RangeRead&& asked, Callback<RangePage> done) {
  const Micros deadline = parts.ticker.deadline_of(asked.timeout);
  parts.ranges.answer(std::move(asked), deadline, std::move(done));
}
void answer_peer(Services& parts, raft::GroupId /*group*/, RangeRead&& asked, Micros deadline,
                 Callback<RangePage> done) {
  parts.ranges.read_here(asked, deadline, std::move(done));
}

void answer(Services& parts, RangeTxn&& txn, const AuthContext& pass,
            Callback<RangeTxnResult> done) {
  const Micros deadline = parts.ticker.deadline_of(txn.timeout);
  parts.ranges.answer(std::move(txn), pass.auth_stamp, deadline, std::move(done));
}
void answer_peer(Services& parts, raft::GroupId /*group*/, RangeTxn&& txn, Micros deadline,
                 Callback<RangeTxnResult> done) {
  parts.ranges.read_here(std::move(txn), deadline, std::move(done));
}

// History.
void answer(Services& parts, HistoryRequest&& asked, Callback<HistoryState> done) {
  parts.all_partition_reads.history(asked, std::move(done));
}
void answer_peer(Services& parts, raft::GroupId group, HistoryRequest&& asked, Micros deadline,
                 Callback<HistoryState> done) {
  parts.all_partition_reads.read_here(group, asked, deadline, std::move(done));
}

// Usage.
void answer(Services& parts, UsageRequest&& asked, Callback<Usage> done) {
  parts.all_partition_reads.usage(asked, std::move(done));
}
void answer_peer(Services& parts, raft::GroupId group, UsageRequest&& asked, Micros deadline,
                 Callback<Usage> done) {
  parts.all_partition_reads.read_here(group, asked, deadline, std::move(done));
}

// Leases.
void answer(Services& parts, LeaseRequest&& asked, const AuthContext& pass, Callback<Lease> done) {
  parts.leases.answer(std::move(asked), std::move(done), pass.auth_stamp);
}

void answer_peer(Services& parts, raft::GroupId group, LeaseRequest&& asked, Micros deadline,
                 Callback<Lease> done) {
  parts.leases.inspect_here(group, asked.id, deadline, std::move(done));
}

// Locks.
void answer(Services& parts, LockRequest&& asked, const AuthContext& pass,
            Callback<LockState> done) {
  parts.locks.answer(std::move(asked), std::move(done), false, pass.auth_stamp);
}

void answer_peer(Services& parts, raft::GroupId /*group*/, LockRequest&& asked, Micros /*deadline*/,
                 Callback<LockState> done) {
  parts.locks.answer(std::move(asked), std::move(done), true);
}

// Lists of leases and locks.
template <class Asked>
concept ListsHolders =
    std::same_as<Asked, LeaseListRequest> || std::same_as<Asked, LockListRequest>;

template <ListsHolders Asked>
void answer(Services& parts, Asked&& asked, Callback<typename Asked::Reply> done) {
  parts.all_partition_reads.list(asked, std::move(done));
}

template <ListsHolders Asked>
void answer_peer(Services& parts, raft::GroupId group, Asked&& asked, Micros deadline,
                 Callback<typename Asked::Reply> done) {
  parts.all_partition_reads.read_here(group, asked, deadline, std::move(done));
}

// Events.
void answer(Services& parts, EventsRequest&& asked, Callback<EventBatch> done) {
  parts.watches.poll(asked, std::move(done));
}

void answer_peer(Services& parts, raft::GroupId group, EventsRequest&& asked, Micros /*deadline*/,
                 Callback<EventBatch> done) {
  parts.watches.poll(asked, std::move(done), group);
}

// Users, roles and tokens.
void answer(Services& parts, AuthRequest&& asked, const AuthContext& pass,
            Callback<AuthState> done) {
  const Micros deadline = parts.ticker.deadline_of(asked.timeout);
  parts.access.service.answer(std::move(asked), pass.who, deadline, std::move(done));
}

// Quotas.
void answer(Services& parts, QuotaRequest&& asked, Callback<Quotas> done) {
  parts.quotas.answer(asked, parts.ticker.deadline_of(asked.timeout), std::move(done));
}

// The cluster's settings.
void answer(Services& parts, ConfigRequest&& asked, const AuthContext& pass,
            Callback<ConfigState> done) {
  std::string author = pass.who.login ? pass.who.login->credentials.address : "the program";
  if (pass.user) author = pass.user->name;
  parts.config.answer(std::move(asked), std::move(author), std::move(done));
}

void answer_peer(Services& parts, raft::GroupId /*group*/, ConfigRequest&& asked, Micros deadline,
                 Callback<ConfigState> done) {
  parts.config.read_here(asked, deadline, std::move(done));
}

// The cluster.

/// Dials the nodes whose address the change updates, at their new address, for as long as the call
/// lasts. A node that has moved waits until a member dials it, and the change may need its vote.
void dial_moved_nodes(Services& parts, const MemberChange& change, Callback<MemberPlan>& done) {
  if (change.update.empty() || change.dry_run || !parts.life.works() || !parts.links.networked())
    return;
  for (const Member& moved : change.update)
    if (parts.links.all().contains(moved.id) && !parts.links.up(moved.id) &&
        net::parse_dialable(moved.peer))
      parts.links.add(moved.id, moved.peer);
  done = [&parts, done = std::move(done)](Result<MemberPlan> plan) {
    if (!plan && parts.life.works()) parts.links.follow_record();
    done(std::move(plan));
  };
}

void answer(Services& parts, MemberChange&& asked, Callback<MemberPlan> done) {
  dial_moved_nodes(parts, asked, done);
  parts.admin.change_members(asked, parts.ticker.deadline_of(asked.timeout), std::move(done));
}

void answer(Services& parts, ReshardRequest&& asked, Callback<ReshardPlan> done) {
  answer_reshard(parts, asked, std::move(done));
}

void answer(Services& parts, MoveLeaderRequest&& asked, Callback<PartitionLeader> done) {
  auto moved = [partition = asked.partition,
                done = std::move(done)](const Result<std::uint64_t>& leader) {
    leader ? done(PartitionLeader{partition, *leader}) : done(leader.error());
  };
  parts.balance.move(asked, parts.ticker.deadline_of(asked.timeout), std::move(moved));
}

void answer(Services& parts, StateComparison&& asked, Callback<StateReport> done) {
  if (parts.membership.record().node(asked.node) == nullptr)
    return done(
        Error(Errc::kUnknownNode, "node " + std::to_string(asked.node) + " is not a member"));
  parts.states.compare(asked, std::move(done));
}

void answer(Services& parts, ClusterRequest&& asked, Callback<ClusterView> done) {
  survey_cluster(parts, asked.timeout, std::move(done));
}

// This node.

std::optional<Error> refuse_other_node(const Services& parts, const RoutingKey& to) {
  if (to.kind != RoutingKey::Kind::kNode || to.id == parts.runtime.self()) return std::nullopt;
  return Error(Errc::kUnknownNode, "node " + std::to_string(parts.runtime.self()) +
                                       " got a request for node " + std::to_string(to.id) +
                                       ": check that it is a member and can be reached");
}

void answer(Services& parts, CompactRequest&& /*asked*/, Callback<CompactResult> done) {
  parts.compaction.request(std::move(done));
}

void answer(Services& parts, DrainRequest&& asked, const Callback<DrainResult>& done) {
  parts.balance.drain(asked.on);
  done(DrainResult{parts.runtime.self()});
}

void answer(Services& parts, StatusRequest&& /*asked*/, const AuthContext& pass,
            const Callback<NodeStatus>& done) {
  done(report_status(parts, pass.who));
}

void answer(Services& parts, LogLevelRequest&& asked, const Callback<LogLevelResult>& done) {
  auto& in_force = *parts.runtime.seams().log_level;
  if (const auto level = log_level_named(asked.level))
    in_force = *level;
  else if (!asked.level.empty())
    return done(Error(Errc::kBadRequest, "the level must be debug, info, warning or error"));
  done(LogLevelResult{parts.runtime.self(), name_of(in_force.load())});
}

// Backups.

void answer(Services& parts, BeginBackupRequest&& asked, const Callback<BackupHandle>& done) {
  if (asked.by_schedule) return parts.backup_ledger.order_backup(asked.timeout, done);
  const Result<std::uint64_t> handle = parts.backups.begin(
      parts.directory.identity().founding(), parts.runtime.cluster_clock().earliest_date_ms());
  handle ? done(BackupHandle{parts.runtime.self(), *handle}) : done(handle.error());
}

void answer(Services& parts, BackupPieceRequest&& asked, Callback<BackupPiece> done) {
  if (asked.abandon) {
    parts.backups.end(asked.handle);
    return done(BackupPiece{});
  }
  parts.backups.next(asked.handle,
                     [done = std::move(done)](Result<std::optional<std::string>> piece) {
                       piece ? done(BackupPiece{std::move(*piece)}) : done(piece.error());
                     });
}

template <class Asked>
concept TakesPass = requires(Services& parts, const AuthContext& pass) {
  answer(parts, Asked(), pass, Callback<typename Asked::Reply>());
};

template <class Asked>
concept IsRelayed = requires(Services& parts) {
  answer_peer(parts, raft::GroupId(), Asked(), Micros(), Callback<typename Asked::Reply>());
};

}  // namespace

void dispatch_request(Services& parts, Request&& request, const AuthContext& pass,
                      Callback<Reply>&& done) {
  std::visit(
      [&]<class T>(T& asked) {
        if constexpr (std::same_as<T, Txn>)  // so frequent that it skips as_reply()
          answer(parts, std::move(asked), pass, std::move(done));
        else if (auto refused = refuse_other_node(parts, routing_key_of(request)))
          done(std::move(*refused));
        else if constexpr (TakesPass<T>)
          answer(parts, std::move(asked), pass, as_reply<typename T::Reply>(std::move(done)));
        else
          answer(parts, std::move(asked), as_reply<typename T::Reply>(std::move(done)));
      },
      request);
}

Result<RelayedRequest> decode_relayed(std::string_view body) {
  ByteReader in(body);
  const auto group = in.le<std::uint32_t>();
  Result<Request> request = request_from(in.rest());
  if (!request) return request.error();
  if (may_write(*request)) return Error(Errc::kBadRequest, "a write is not relayed");
  return RelayedRequest{group, std::move(*request)};
}

void dispatch_relayed(Services& parts, RelayedRequest&& relayed, Micros deadline,
                      Callback<Reply>&& done) {
  std::visit(
      [&]<class T>(T& asked) {
        if constexpr (IsRelayed<T>)
          answer_peer(parts, relayed.group, std::move(asked), deadline,
                      as_reply<typename T::Reply>(std::move(done)));
        else
          done(Error(Errc::kBadRequest, "such a request is not relayed"));
      },
      relayed.request);
}

}  // namespace cairn::kv
