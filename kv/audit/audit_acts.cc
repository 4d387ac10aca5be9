#include "kv/audit/audit_acts.h"

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "cairn/kv/members.h"
#include "cairn/kv/request.h"
#include "kv/command/policy.h"

namespace cairn::kv {
namespace {

using Branch = AuditAct::Branch;

/// The names stand in the order of their enumeration.
template <class Action, std::size_t Count>
std::string_view action_name(Action action, const std::array<const char*, Count>& names) {
  const auto place = static_cast<std::size_t>(action);
  return place < Count ? names[place] : "unknown";
}

constexpr std::array kLeaseActions{"lease.grant", "lease.keep_alive", "lease.inspect",
                                   "lease.revoke"};
constexpr std::array kLockActions{"lock.acquire", "lock.renew", "lock.release", "lock.inspect"};
constexpr std::array kQuotaActions{"quota.list", "quota.set", "quota.remove"};
constexpr std::array kTxnActions{"put", "delete", "get", "list", "add", "delete_prefix"};
constexpr std::array kAuthActions{
    "auth.status", "auth.whoami",  "auth.init",   "auth.disable",  "auth.restore_admin",
    "user.list",   "user.put",     "user.assign", "user.unassign", "user.remove",
    "role.list",   "role.put",     "role.grant",  "role.revoke",   "role.remove",
    "token.list",  "token.create", "token.revoke"};
static_assert(kAuthActions.size() ==
              static_cast<std::size_t>(AuthRequest::Action::kRevokeToken) + 1);

std::string rights_in(const Grant& grant) {
  const std::string rights = std::string(grant.read ? ",read" : "") +
                             (grant.write ? ",write" : "") + (grant.lease ? ",lease" : "") +
                             (grant.admin ? ",admin" : "");
  return rights.empty() ? rights : rights.substr(1);
}

/// Each overload describes one kind of request, so a new kind does not compile without its words.
class ActWriter {
 public:
  ActWriter(AuditRecord& record, std::size_t acts_max) : record_(record), acts_max_(acts_max) {}

  void describe(const Intent& what) {
    using Kind = Intent::Kind;
    switch (what.kind) {
      case Kind::kWrite:
      case Kind::kRemovePrefix:
      case Kind::kOpenSession:
      case Kind::kTable:
        return describe(*what.command);
      case Kind::kRequest:
        return std::visit([this](const auto& request) { describe(request); }, *what.request);
      case Kind::kScan:
        return describe_range(read("list"), what.scan->prefix, what.scan->start, what.scan->end);
      case Kind::kChangeMembers:
        return describe(*what.change);
      case Kind::kGet:
        read("get").text("key", what.key);
        return;
      case Kind::kView:
        read("snapshot");
        return;
      case Kind::kBackup:
      case Kind::kBackupPiece:
        act("backup");
        return;
      case Kind::kMoveLeader:
        act("move_leader").number("partition", what.partition).id("member", what.node);
        return;
      case Kind::kCompareStates:
        act("compare_states").number("partition", what.partition);
        return;
      case Kind::kCompact:
        act("compact");
        return;
      case Kind::kDrain:
        act(what.on ? "drain" : "undrain");
        return;
      case Kind::kDebug:
        act("debug");
        return;
      case Kind::kInspect:
      case Kind::kCoordinate:
        read("inspect");
        return;
    }
  }

 private:
  AuditFields& act(std::string_view action, Branch branch = Branch::kAlways) {
    if (has_room()) return record_.act(action, branch);
    return unused_ = {};
  }
  /// Counts an act as omitted if the record is full.
  bool has_room() {
    if (record_.acts.size() < acts_max_) return true;
    ++record_.acts_omitted;
    return false;
  }
  /// A longer name is invalid, and may be a token in the wrong place.
  static std::string_view shown_name(std::string_view name) {
    return name.size() > kAuthNameBytesMax ? "[too long]" : name;
  }
  AuditFields& read(std::string_view action) { return act_or_read(action, true); }
  AuditFields& act_or_read(std::string_view action, bool reads_only) {
    record_.reads_only = reads_only;
    return act(action);
  }

  static void describe_range(AuditFields& fields, std::string_view prefix, std::string_view start,
                             std::string_view end) {
    if (!prefix.empty() || (start.empty() && end.empty())) fields.text("prefix", prefix);
    fields.text_if_any("start", start).text_if_any("end", end);
  }

  void describe(const Command& command) {
    for (const auto& requirement : command.requirements)
      act("compare").text("key", requirement.key);
    for (const Operation& operation : command.operations) {
      AuditFields& fields = act(operation.kind == Operation::Kind::kPut ? "put" : "delete");
      fields.text("key", operation.key);
      if (operation.lease != 0) fields.id("lease", operation.lease);
      if (command.return_previous) fields.flag("previous", true);
    }
    if (command.kind == CommandKind::kTxn) describe_txn(command.txn);
    if (command.kind == CommandKind::kRemovePrefix)
      act("delete_prefix").text("prefix", command.prefix);
    if (record_.acts.empty())
      act(command.kind == CommandKind::kOpenSession ? "session" : "command");
  }

  void describe(const Txn& txn) { describe_txn(txn); }

  template <class Body>
  void describe_txn(const Body& txn) {
    record_.reads_only = true;
    record_.is_txn = true;
    act("txn");
    for (const Compare& condition : txn.conditions) {
      AuditFields& fields = act("compare");
      if (condition.scope == Compare::Scope::kRange)
        describe_range(fields, {}, condition.key, condition.end);
      else
        fields.text(condition.scope == Compare::Scope::kKey ? "key" : "prefix", condition.key);
    }
    for (const TxnOp& operation : txn.then) describe(operation, Branch::kThen);
    for (const TxnOp& operation : txn.otherwise) describe(operation, Branch::kOtherwise);
  }

  void describe(const TxnOp& operation, Branch branch) {
    using Kind = TxnOp::Kind;
    const Kind kind = operation.kind;
    if (kind != Kind::kGet && kind != Kind::kList) record_.reads_only = false;
    AuditFields& fields = act(action_name(kind, kTxnActions), branch);
    fields
        .text(kind == Kind::kList || kind == Kind::kRemovePrefix ? "prefix" : "key", operation.key)
        .text("branch", branch == Branch::kThen ? "then" : "otherwise");
    if (operation.lease != 0) fields.id("lease", operation.lease);
    if (operation.return_previous) fields.flag("previous", true);
  }

  void describe(const HistoryRequest& request) {
    if (!request.change) {
      read("history.get");
      return;
    }
    act("history.set")
        .number("window_ms", static_cast<std::uint64_t>(request.change->window.count()))
        .number("bytes_max", request.change->bytes_max);
  }

  void describe(const UsageRequest& request) { read("usage").text("prefix", request.prefix); }

  /// Keeping a lease or a lock counts as a read, since it changes nothing that anybody can see.
  void describe(const LeaseRequest& request) {
    using Action = LeaseRequest::Action;
    const bool keeps = request.action == Action::kKeepAlive || request.action == Action::kInspect;
    AuditFields& fields = act_or_read(action_name(request.action, kLeaseActions), keeps);
    record_.grants_lease = request.action == Action::kGrant;
    if (!record_.grants_lease) fields.id("lease", request.id);
  }

  void describe(const LockRequest& request) {
    using Action = LockRequest::Action;
    const bool keeps = request.action == Action::kRenew || request.action == Action::kInspect;
    act_or_read(action_name(request.action, kLockActions), keeps).text("lock", request.name);
  }

  void describe(const LeaseListRequest& /*request*/) { read("lease.list"); }
  void describe(const LockListRequest& request) {
    read("lock.list").text("prefix", request.prefix);
  }

  void describe(const EventsRequest& request) {
    const WatchOptions& watch = request.watch;
    if (watch.key.empty())
      return describe_range(read("watch"), watch.prefix, watch.start, watch.end);
    read("watch").text("key", watch.key);
  }

  void describe(const AuthRequest& request) {
    using Action = AuthRequest::Action;
    const Action action = request.action;
    const bool lists = action == Action::kStatus || action == Action::kWhoAmI ||
                       action == Action::kListUsers || action == Action::kListRoles ||
                       action == Action::kListTokens;
    const auto line = [&]() -> AuditFields& {
      return act_or_read(action_name(action, kAuthActions), lists)
          .text_if_any("name", shown_name(request.name));
    };
    for (const std::string& role : request.roles)
      if (has_room()) line().text("role", shown_name(role));
    for (const Grant& grant : request.grants)
      if (has_room()) line().text("prefix", grant.prefix).text("rights", rights_in(grant));
    if (action == Action::kRevokeToken) line().id("revoked_token", request.token_id);
    if (record_.acts.empty()) line();
  }

  void describe(const QuotaRequest& request) {
    AuditFields& fields = act_or_read(action_name(request.action, kQuotaActions),
                                      request.action == QuotaRequest::Action::kList);
    fields.text("prefix", request.prefix);
    if (request.keys_max) fields.number("keys_max", *request.keys_max);
    if (request.bytes_max) fields.number("bytes_max", *request.bytes_max);
  }

  void describe(const MemberChange& change) {
    if (change.dry_run) {
      read("member.plan");
      return;
    }
    for (const NewMember& member : change.add)
      act("member.add").id("member", member.id).text("peer", member.peer);
    for (const std::uint64_t member : change.remove) act("member.remove").id("member", member);
    for (const Member& member : change.update)
      act("member.update").id("member", member.id).text("peer", member.peer);
    if (change.promote != 0) act("member.promote").id("member", change.promote);
    if (change.replicas != 0) act("replicas.set").number("replicas", change.replicas);
    if (record_.acts.empty()) read("member.plan");
  }

  AuditRecord& record_;
  const std::size_t acts_max_;
  AuditFields unused_;  // takes the fields of acts that are omitted
};

void describe_reply(const Reply& reply, AuditRecord& record) {
  AuditFields& outcome = record.outcome;
  if (const auto* lease = std::get_if<Lease>(&reply)) {
    if (record.grants_lease) outcome.id("lease", lease->id);
  } else if (const auto* batch = std::get_if<EventBatch>(&reply)) {
    outcome.number("events", batch->events.size());
  } else if (const auto* auth = std::get_if<AuthState>(&reply)) {
    outcome.number("auth_revision", auth->auth_revision);
    if (!auth->secret.empty() && !auth->tokens.empty())
      outcome.id("new_token", auth->tokens.back().id);
  }
}

}  // namespace

void describe_acts(const Intent& what, std::size_t acts_max, AuditRecord& record) {
  ActWriter(record, acts_max).describe(what);
}

void describe_outcome(const Departure& end, AuditRecord& record) {
  if (end.error != nullptr) {
    record.outcome.text("result", name(end.error->code));
    if (end.error->committed != Committed::kNo) record.outcome.flag("may_have_effect", true);
    return;
  }
  record.outcome.text("result", "ok");
  if (end.revision != 0) record.outcome.number("revision", end.revision);
  if (record.is_txn && end.succeeded) {
    record.outcome.flag("succeeded", *end.succeeded);
    record.taken = *end.succeeded ? Branch::kThen : Branch::kOtherwise;
  }
  if (end.reply != nullptr) describe_reply(*end.reply, record);
}

}  // namespace cairn::kv
