#include "kv/store/audit/audit_acts.h"

#include <variant>

#include "cairn/kv/request.h"
#include "kv/command/requests/traits.h"
#include "kv/command/requests/txn_requests.h"

namespace cairn::kv {
namespace {

void describe_command(const Command& command, AuditRecord& record) {
  for (const auto& requirement : command.requirements)
    record.act("compare").text("key", requirement.key);
  for (const Operation& operation : command.operations) {
    AuditFields& fields = record.act(operation.kind == Operation::Kind::kPut ? "put" : "delete");
    fields.text("key", operation.key);
    if (operation.lease != 0) fields.id("lease", operation.lease);
    if (command.return_previous) fields.flag("previous", true);
  }
  if (command.kind == CommandKind::kTxn)
    audit_txn(command.txn.conditions, command.txn.then, command.txn.otherwise, record);
  if (command.kind == CommandKind::kRemovePrefix)
    record.act("delete_prefix")
        .text("prefix", command.prefix)
        .text_if_any("start", command.bounds.start)
        .text_if_any("end", command.bounds.end);
  if (record.acts.empty())
    record.act(command.kind == CommandKind::kOpenSession ? "session" : "command");
}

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
  using Kind = Intent::Kind;
  record.acts_max = acts_max;
  if (what.request != nullptr) return add_audit_acts(*what.request, record);
  if (what.command != nullptr) return describe_command(*what.command, record);
  if (what.kind == Kind::kGet)
    record.read("get").text("key", what.key);
  else if (what.kind == Kind::kScan)
    record.read("list").range(what.scan->prefix, what.scan->start, what.scan->end);
  else if (what.kind == Kind::kView)
    record.read("snapshot");
  else if (what.kind == Kind::kInspect)
    record.read("inspect");
  else
    record.act("debug");
}

void describe_outcome(const ResponseInfo& end, AuditRecord& record) {
  if (end.error != nullptr) {
    record.outcome.text("result", name(end.error->code));
    if (end.error->committed != Committed::kNo) record.outcome.flag("may_have_effect", true);
    return;
  }
  record.outcome.text("result", "ok");
  if (end.revision != 0) record.outcome.number("revision", end.revision);
  if (record.is_txn && end.succeeded) {
    record.outcome.flag("succeeded", *end.succeeded);
    record.taken = *end.succeeded ? AuditAct::Branch::kThen : AuditAct::Branch::kOtherwise;
  }
  if (end.reply != nullptr) describe_reply(*end.reply, record);
}

}  // namespace cairn::kv
