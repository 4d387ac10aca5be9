#include "kv/node/access/needs.h"

#include <algorithm>
#include <array>
#include <string>
#include <variant>
#include <vector>

#include "kv/command/codec/txn_codec.h"
#include "kv/command/requests/txn_requests.h"
#include "kv/command/util/range.h"

namespace cairn::kv {
namespace {

bool list_operation_needs(const Operation& op, NeedList& list) {
  if (op.lease != 0 || op.ttl_ms != 0) list.add(NeedList::kLease, NeedList::kKey, op.key);
  return list.add(NeedList::kWrite, NeedList::kKey, op.key);
}

bool list_requirement_needs(const WriteBatch::Requirement& requirement, NeedList& list) {
  return list.add(NeedList::kRead, NeedList::kKey, requirement.key);
}

/// Lists a write's rights. A condition needs `read` too, since a refusal reveals the revision.
bool list_write_needs(const Command& command, NeedList& list) {
  const Condition& condition = command.condition;
  const bool looks = command.return_previous || condition.if_absent || condition.if_revision != 0 ||
                     condition.revision_in;
  if (looks && !command.operations.empty())
    list.add(NeedList::kRead, NeedList::kKey, command.operations.front().key);
  return list.each(command.operations.size() > 1 ? "operations" : "", command.operations,
                   list_operation_needs);
}

/// Lists the rights that a command needs. The switches in this file have no default and end in
/// `return false`, so a new kind causes a compiler warning and is refused until it is listed.
bool list_command_needs(const Command& command, NeedList& list) {
  if (command.fence) list.fence(*command.fence);
  list.each("require", command.requirements, list_requirement_needs);
  switch (command.kind) {
    case CommandKind::kWrite:
      return list_write_needs(command, list);
    case CommandKind::kRemovePrefix:
      return list.add(NeedList::kWrite, NeedList::kPrefix, command.prefix);
    case CommandKind::kTxn:
      return list_txn_needs(command.txn, list);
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

/// A scan needs some key of its range, and gets only those that the user may read.
bool list_scan_needs(const ScanOptions& scan, NeedList& list) {
  const KeyRange range = range_of_prefix(scan.prefix, scan.start, scan.end);
  return list.add(NeedList::kRead, NeedList::kPartOfRange, range.start, range.end);
}

bool administers_above(const Principal& user, std::string_view prefix) {
  return user.administrator ||
         std::any_of(user.administered.begin(), user.administered.end(),
                     [prefix](const std::string& own) {
                       return own.size() < prefix.size() && prefix.starts_with(own);
                     });
}

bool meets_need(const Principal& user, const Need& need) {
  if (need.right == Need::Right::kAdmin) return administers_above(user, need.key);
  if (need.right == Need::Right::kBackup) return user.administrator || user.backs_up;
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
  constexpr std::array kRights{"read", "write", "lease", "admin", "backup"};
  constexpr std::array kExtents{"on this key or lock", "on the whole prefix",
                                "on the whole range",  "on any key of the range",
                                "on any key",          "on a shorter prefix"};
  const bool cluster = need.right >= Need::Right::kAdmin && need.key.empty();
  std::string detail = need.part.empty() ? "" : member_name(need.part, need.index) + ": ";
  detail += "the user " + user.name + " lacks the right `" +
            kRights[static_cast<std::size_t>(need.right)] + "` " +
            (cluster ? "on all keys" : kExtents[static_cast<std::size_t>(need.extent)]);
  return {Errc::kForbidden, detail + ": ask an administrator"};
}

}  // namespace

bool for_each_need(const Intent& what, const std::function<void(const Need&)>& visit) {
  using Kind = Intent::Kind;
  NeedList list(visit);
  if (what.request != nullptr) return list_needs(*what.request, list);
  if (what.fence != nullptr) list.fence(*what.fence);
  switch (what.kind) {
    case Kind::kWrite:
    case Kind::kRemovePrefix:
    case Kind::kOpenSession:
      return what.command != nullptr && list_command_needs(*what.command, list);
    case Kind::kGet:
      return list.add(NeedList::kRead, NeedList::kKey, what.key);
    case Kind::kScan:
      return what.scan == nullptr || list_scan_needs(*what.scan, list);
    case Kind::kView:  // each read of the view is checked when it is made
    case Kind::kInspect:
      return true;
    case Kind::kDebug:
      return list.administrator();
    case Kind::kBackup:
    case Kind::kBackupPiece:
    case Kind::kRequest:
    case Kind::kAdmin:
    case Kind::kCompact:
    case Kind::kDrain:
    case Kind::kTable:
    case Kind::kCoordinate:
      break;
  }
  return false;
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

}  // namespace cairn::kv
