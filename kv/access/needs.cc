#include "kv/access/needs.h"

#include <algorithm>
#include <array>
#include <string>
#include <variant>
#include <vector>

#include "kv/command/txn_codec.h"

namespace cairn::kv {
namespace {

/// Every switch here is without a default and ends in `return false`, so a new kind of request is
/// refused until somebody has said what it needs, and the compiler points that out.
class NeedLister {
 public:
  explicit NeedLister(const std::function<void(const Need&)>& visit) : visit_(visit) {}

  bool list(const Intent& what) {
    using Kind = Intent::Kind;
    if (what.fence != nullptr) fence(*what.fence);
    switch (what.kind) {
      case Kind::kWrite:
      case Kind::kRemovePrefix:
      case Kind::kOpenSession:
        return what.command != nullptr && list(*what.command);
      case Kind::kGet:
        return need(Right::kRead, Extent::kKey, what.key);
      case Kind::kScan:  // it is given only the ranges that the user may read
      case Kind::kView:  // each of its reads is judged when it is made
      case Kind::kInspect:
        return true;
      case Kind::kRequest:
        return what.request != nullptr &&
               std::visit([this](const auto& asked) { return this->list(asked); }, *what.request);
      case Kind::kBackup:
      case Kind::kBackupPiece:
      case Kind::kChangeMembers:
      case Kind::kMoveLeader:
      case Kind::kCompareStates:
      case Kind::kCompact:
      case Kind::kDrain:
      case Kind::kDebug:
        return administrator();
      case Kind::kTable:
      case Kind::kCoordinate:
        break;
    }
    return false;
  }

 private:
  using Right = Need::Right;
  using Extent = Need::Extent;

  bool need(Right right, Extent extent, std::string_view key = {}, std::string_view end = {}) {
    visit_({right, extent, key, end, part_, index_});
    return true;
  }
  bool administrator() { return need(Right::kAdmin, Extent::kAbovePrefix); }
  /// A fence tells who holds a lock, and makes a partition remember its token.
  void fence(const Fence& fence) {
    visit_({.right = Right::kLease, .extent = Extent::kKey, .key = fence.name});
  }

  template <class Member>
  bool list_all(std::string_view part, const std::vector<Member>& members) {
    part_ = part;
    for (index_ = 0; index_ < members.size(); ++index_)
      if (!list(members[index_])) return false;
    part_ = {};
    return true;
  }

  bool list(const Command& command) {
    if (command.fence) fence(*command.fence);
    if (!list_all("require", command.requirements)) return false;
    switch (command.kind) {
      case CommandKind::kWrite:
        return list_write(command);
      case CommandKind::kRemovePrefix:
        return need(Right::kWrite, Extent::kPrefix, command.prefix);
      case CommandKind::kTxn:
        return list_txn(command.txn);
      case CommandKind::kOpenSession:
        return true;
      case CommandKind::kEmpty:
      case CommandKind::kFound:
      case CommandKind::kSetCluster:
      case CommandKind::kRaiseLevel:
      case CommandKind::kTable:
        break;
    }
    return false;
  }

  /// A condition reads its key: its refusal tells the key's revision.
  bool list_write(const Command& command) {
    const Condition& condition = command.condition;
    const bool looks = command.return_previous || condition.if_absent ||
                       condition.if_revision != 0 || condition.revision_in;
    if (looks && !command.operations.empty())
      need(Right::kRead, Extent::kKey, command.operations.front().key);
    return list_all(command.operations.size() > 1 ? "operations" : "", command.operations);
  }

  bool list(const Operation& op) {
    if (op.lease != 0 || op.ttl_ms != 0) need(Right::kLease, Extent::kKey, op.key);
    return need(Right::kWrite, Extent::kKey, op.key);
  }

  bool list(const WriteBatch::Requirement& requirement) {
    return need(Right::kRead, Extent::kKey, requirement.key);
  }

  /// Both branches count, so that a refusal does not tell whether the conditions held.
  template <class Body>
  bool list_txn(const Body& txn) {
    return list_all("if", txn.conditions) && list_all("then", txn.then) &&
           list_all("else", txn.otherwise);
  }

  bool list(const Txn& txn) {
    if (txn.fence) fence(*txn.fence);
    return list_txn(txn);
  }

  bool list(const Compare& compare) {
    switch (compare.scope) {
      case Compare::Scope::kKey:
        return need(Right::kRead, Extent::kKey, compare.key);
      case Compare::Scope::kPrefix:
        return need(Right::kRead, Extent::kPrefix, compare.key);
      case Compare::Scope::kRange:
        return need(Right::kRead, Extent::kRange, compare.key, compare.end);
    }
    return false;
  }

  bool list(const TxnOp& op) {
    if (op.lease != 0 || op.ttl.count() != 0) need(Right::kLease, Extent::kKey, op.key);
    if (op.return_previous) need(Right::kRead, Extent::kKey, op.key);
    switch (op.kind) {
      case TxnOp::Kind::kGet:
        return need(Right::kRead, Extent::kKey, op.key);
      case TxnOp::Kind::kList:
        return need(Right::kRead, Extent::kPrefix, op.key);
      case TxnOp::Kind::kAdd:
        need(Right::kRead, Extent::kKey, op.key);
        [[fallthrough]];
      case TxnOp::Kind::kPut:
      case TxnOp::Kind::kRemove:
        return need(Right::kWrite, Extent::kKey, op.key);
      case TxnOp::Kind::kRemovePrefix:
        return need(Right::kWrite, Extent::kPrefix, op.key);
    }
    return false;
  }

  bool list(const HistoryRequest& asked) { return !asked.change || administrator(); }

  bool list(const UsageRequest& asked) { return need(Right::kRead, Extent::kPrefix, asked.prefix); }

  /// Only the lease's partition knows its keys; kv/access/README.md says where they are judged.
  bool list(const LeaseRequest& /*asked*/) { return need(Right::kLease, Extent::kAnywhere); }

  bool list(const LockRequest& asked) {
    const bool inspects = asked.action == LockRequest::Action::kInspect;
    return need(inspects ? Right::kRead : Right::kLease, Extent::kKey, asked.name);
  }

  /// The answer is narrowed to the leases that the user may see.
  bool list(const LeaseListRequest& /*asked*/) { return need(Right::kLease, Extent::kAnywhere); }

  /// The answer has only the locks that the user may read.
  static bool list(const LockListRequest& /*asked*/) { return true; }

  bool list(const EventsRequest& asked) {
    const KeyRange range = range_of_watch(asked.watch);
    return need(Right::kRead, Extent::kPartOfRange, range.start, range.end);
  }

  bool list(const QuotaRequest& asked) {
    return asked.action == QuotaRequest::Action::kList ||
           need(Right::kAdmin, Extent::kAbovePrefix, asked.prefix);
  }

  bool list(const AuthRequest& asked) {
    using Action = AuthRequest::Action;
    switch (asked.action) {
      case Action::kStatus:
      case Action::kWhoAmI:
      case Action::kListTokens:  // these two reach only the tokens of one who is no administrator
      case Action::kRevokeToken:
        return true;
      case Action::kInit:
      case Action::kDisable:
      case Action::kListUsers:
      case Action::kPutUser:
      case Action::kAssignRoles:
      case Action::kUnassignRoles:
      case Action::kRemoveUser:
      case Action::kListRoles:
      case Action::kPutRole:
      case Action::kGrant:
      case Action::kRevoke:
      case Action::kRemoveRole:
      case Action::kCreateToken:
        return administrator();
      case Action::kRestoreAdmin:
        break;
    }
    return false;
  }

  const std::function<void(const Need&)>& visit_;
  std::string_view part_;
  std::size_t index_ = 0;
};

bool administers_above(const Principal& user, std::string_view prefix) {
  return user.administrator ||
         std::any_of(user.administered.begin(), user.administered.end(),
                     [prefix](const std::string& own) {
                       return own.size() < prefix.size() && prefix.starts_with(own);
                     });
}

bool meets_need(const Principal& user, const Need& need) {
  if (need.right == Need::Right::kAdmin) return administers_above(user, need.key);
  const KeySet& keys = need.right == Need::Right::kRead    ? user.readable
                       : need.right == Need::Right::kWrite ? user.writable
                                                           : user.leasable;
  const auto range = [&need] { return KeyRange{std::string(need.key), std::string(need.end)}; };
  switch (need.extent) {
    case Need::Extent::kKey:
      return keys.contains(need.key);
    case Need::Extent::kPrefix:
      return keys.covers(range_of_prefix(need.key));
    case Need::Extent::kRange:
      return keys.covers(range());
    case Need::Extent::kPartOfRange:
      return keys.contains(need.key) || !keys.within(range()).empty();
    case Need::Extent::kAnywhere:
      return !keys.empty();
    case Need::Extent::kAbovePrefix:
      break;
  }
  return false;
}

Error need_not_met(const Principal& user, const Need& need) {
  constexpr std::array kRights{"read", "write", "lease", "admin"};
  constexpr std::array kExtents{"on this key or lock", "on the whole prefix",
                                "on the whole range",  "on any key of the range",
                                "on any key",          "on a shorter prefix"};
  const bool cluster = need.right == Need::Right::kAdmin && need.key.empty();
  std::string detail = need.part.empty() ? "" : member_name(need.part, need.index) + ": ";
  detail += "the user " + user.name + " lacks the right `" +
            kRights[static_cast<std::size_t>(need.right)] + "` " +
            (cluster ? "on all keys" : kExtents[static_cast<std::size_t>(need.extent)]);
  return {Errc::kForbidden, detail + ": ask an administrator"};
}

}  // namespace

bool for_each_need(const Intent& what, const std::function<void(const Need&)>& visit) {
  return NeedLister(visit).list(what);
}

std::optional<Error> refuse_needs(const Principal& user, const Intent& what) {
  std::optional<Error> refusal;
  const bool known = for_each_need(what, [&user, &refusal](const Need& need) {
    if (!refusal && !meets_need(user, need)) refusal = need_not_met(user, need);
  });
  if (!known) return Error(Errc::kForbidden, "no right allows a user this request");
  return refusal;
}

bool is_public(const Intent& what) {
  const auto* const auth =
      what.request != nullptr ? std::get_if<AuthRequest>(what.request) : nullptr;
  return auth != nullptr && auth->action == AuthRequest::Action::kStatus;
}

KeyRange range_of_watch(const WatchOptions& watch) {
  if (!watch.key.empty()) return range_of_key(watch.key);
  if (watch.start.empty() && watch.end.empty()) return range_of_prefix(watch.prefix);
  return {watch.start, watch.end};
}

}  // namespace cairn::kv
