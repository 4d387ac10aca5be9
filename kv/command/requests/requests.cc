// The request traits that are too long to be defined inline in their RequestTraits.
#include "kv/command/requests/requests.h"

#include <array>
#include <string>

#include "kv/command/codec/policy.h"

namespace cairn::kv {
namespace {

void audit_txn_op(const TxnOp& op, AuditAct::Branch branch, AuditRecord& record) {
  constexpr std::array kActions{"put", "delete", "get", "list", "add", "delete_prefix", "claim"};
  if (!only_reads(op)) record.reads_only = false;
  AuditFields& fields = record.act(action_name(op.kind, kActions), branch);
  fields.text(has_prefix(op) ? "prefix" : "key", op.key)
      .text_if_any("under", op.under)
      .text_if_any("start", op.start)
      .text_if_any("end", op.end)
      .text("branch", branch == AuditAct::Branch::kThen ? "then" : "otherwise");
  if (op.lease != 0) fields.id("lease", op.lease);
  if (op.return_previous) fields.flag("previous", true);
}

/// Hides a name that is too long to be valid, because it may be a token in the wrong place.
std::string_view audited_name(std::string_view name) {
  return name.size() > kAuthNameBytesMax ? "[too long]" : name;
}

}  // namespace

// --- transactions ------------------------------------------------------------------------------

// The switches in this file have no default, so the compiler points out a new enumerator, and that
// enumerator is refused until somebody has said what it needs.
bool list_compare_needs(const Compare& compare, NeedList& list) {
  switch (compare.scope) {
    case Compare::Scope::kKey:
      return list.add(NeedList::kRead, NeedList::kKey, compare.key);
    case Compare::Scope::kPrefix:
      return list.add(NeedList::kRead, NeedList::kPrefix, compare.key);
    case Compare::Scope::kRange:
      return list.add(NeedList::kRead, NeedList::kRange, compare.key, compare.end);
  }
  return false;
}

bool list_op_needs(const TxnOp& op, NeedList& list) {
  if ((op.lease != 0 || op.ttl.count() != 0) && !is_claim(op))
    list.add(NeedList::kLease, NeedList::kKey, op.key);
  if (op.return_previous) list.add(NeedList::kRead, NeedList::kKey, op.key);
  switch (op.kind) {
    case TxnOp::Kind::kGet:
      return list.add(NeedList::kRead, NeedList::kKey, op.key);
    case TxnOp::Kind::kList:
      return list.add(NeedList::kRead, NeedList::kPrefix, op.key);
    case TxnOp::Kind::kAdd:
      list.add(NeedList::kRead, NeedList::kKey, op.key);
      [[fallthrough]];
    case TxnOp::Kind::kPut:
    case TxnOp::Kind::kRemove:
      return list.add(NeedList::kWrite, NeedList::kKey, op.key);
    case TxnOp::Kind::kRemovePrefix:
      return list.add(NeedList::kWrite, NeedList::kPrefix, op.key);
    case TxnOp::Kind::kClaim:
      list.add(NeedList::kRead, NeedList::kPrefix, op.key);
      list.add(NeedList::kLease, NeedList::kPrefix, op.under);
      return list.add(NeedList::kWrite, NeedList::kPrefix, op.under);
  }
  return false;
}

void audit_txn(const std::vector<Compare>& conditions, const std::vector<TxnOp>& then,
               const std::vector<TxnOp>& otherwise, AuditRecord& record) {
  record.is_txn = true;
  record.read("txn");
  for (const Compare& condition : conditions) {
    AuditFields& fields = record.act("compare");
    if (condition.scope == Compare::Scope::kRange)
      fields.range({}, condition.key, condition.end);
    else
      fields.text(condition.scope == Compare::Scope::kKey ? "key" : "prefix", condition.key);
  }
  for (const TxnOp& op : then) audit_txn_op(op, AuditAct::Branch::kThen, record);
  for (const TxnOp& op : otherwise) audit_txn_op(op, AuditAct::Branch::kOtherwise, record);
}

// --- users, roles and tokens -------------------------------------------------------------------

bool is_change(AuthRequest::Action action) {
  using Action = AuthRequest::Action;
  return action != Action::kStatus && action != Action::kWhoAmI && action != Action::kListUsers &&
         action != Action::kListRoles && action != Action::kListTokens;
}

std::vector<std::string_view> rights_in(const Grant& grant) {
  std::vector<std::string_view> rights;
  if (grant.read) rights.emplace_back("read");
  if (grant.write) rights.emplace_back("write");
  if (grant.lease) rights.emplace_back("lease");
  if (grant.admin) rights.emplace_back("admin");
  if (grant.backup) rights.emplace_back("backup");
  return rights;
}

bool list_auth_needs(AuthRequest::Action action, NeedList& list) {
  using Action = AuthRequest::Action;
  switch (action) {
    case Action::kStatus:
    case Action::kWhoAmI:
    // Any user may list and revoke tokens, but non-administrators reach only their own.
    case Action::kListTokens:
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
      return list.administrator();
    case Action::kRestoreAdmin:
      break;
  }
  return false;
}

void audit_auth(const AuthRequest& request, AuditRecord& record) {
  static constexpr std::array kActions{
      "auth.status", "auth.whoami",  "auth.init",   "auth.disable",  "auth.restore_admin",
      "user.list",   "user.put",     "user.assign", "user.unassign", "user.remove",
      "role.list",   "role.put",     "role.grant",  "role.revoke",   "role.remove",
      "token.list",  "token.create", "token.revoke"};
  static_assert(kActions.size() ==
                static_cast<std::size_t>(kLastEnumerator<AuthRequest::Action>) + 1);
  const std::string_view action = action_name(request.action, kActions);
  const bool lists = !is_change(request.action);
  const auto line = [&]() -> AuditFields& {
    return record.act_or_read(action, lists).text_if_any("name", audited_name(request.name));
  };
  for (const std::string& role : request.roles)
    if (record.has_room()) line().text("role", audited_name(role));
  for (const Grant& grant : request.grants) {
    if (!record.has_room()) continue;
    std::string rights;
    for (const std::string_view right : rights_in(grant))
      rights.append(rights.empty() ? "" : ",").append(right);
    line().text("prefix", grant.prefix).text("rights", rights);
  }
  if (request.action == AuthRequest::Action::kRevokeToken)
    line().id("revoked_token", request.token_id);
  if (record.acts.empty()) line();
}

// --- members -----------------------------------------------------------------------------------

void audit_member_change(const MemberChange& change, AuditRecord& record) {
  if (!change.dry_run) {
    for (const NewMember& member : change.add)
      record.act("member.add").id("member", member.id).text("peer", member.peer);
    for (const std::uint64_t member : change.remove)
      record.act("member.remove").id("member", member);
    for (const Member& member : change.update)
      record.act("member.update").id("member", member.id).text("peer", member.peer);
    for (const MemberZone& member : change.zones)
      record.act("member.zone").id("member", member.id).text("zone", member.zone);
    if (change.promote != 0) record.act("member.promote").id("member", change.promote);
    if (change.replicas != 0) record.act("replicas.set").number("replicas", change.replicas);
  }
  if (record.acts.empty()) record.read("member.plan");
}

}  // namespace cairn::kv
