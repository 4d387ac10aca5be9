#include "kv/store/audit/auditor.h"

#include <utility>
#include <variant>

#include "kv/store/audit/audit_acts.h"

namespace cairn::kv {
namespace {

/// The most audit lines for a request that failed without effect, unless with kForbidden. Without
/// this limit, a few large unauthenticated requests could rotate the whole log away.
constexpr std::size_t kActsOfARefusal = 16;

const char* protocol_of(const RequestInfo& request) {
  if (request.who.kind == Caller::Kind::kClient) return "native";
  if (request.who.kind != Caller::Kind::kGuest) return "program";
  return request.address.empty() ? "guest" : "http";
}

AuditFields who_asks(const RequestInfo& request) {
  AuditFields who;
  who.text("door", protocol_of(request))
      .text_if_any("address", request.address)
      .text_if_any("user", request.user);
  if (request.token_id != 0) who.id("token", request.token_id);
  if (request.who.login)
    who.text_if_any("certificate", request.who.login->credentials.certificate_name);
  who.text_if_any("trace_id", request.who.trace.trace_id.text());
  return who;
}

/// Says whether the request is served even while the audit log cannot be written. Such requests
/// touch no key, and an operator needs them most during a failure.
bool is_operating(Intent::Kind kind) {
  return kind == Intent::Kind::kInspect || kind == Intent::Kind::kDebug ||
         kind == Intent::Kind::kDrain;
}

/// Says whether a successful request of this kind is not logged. A backup is logged at its start.
bool is_routine(Intent::Kind kind) {
  return kind == Intent::Kind::kInspect || kind == Intent::Kind::kOpenSession ||
         kind == Intent::Kind::kBackupPiece;
}

bool is_empty_poll(const ResponseInfo& end) {
  const auto* batch = end.reply != nullptr ? std::get_if<EventBatch>(end.reply) : nullptr;
  return batch != nullptr && batch->events.empty();
}

}  // namespace

// `acts_max_` exceeds the number of conditions and operations in any request that is admitted.
Auditor::Auditor(AuditLog& log, const Options& options)
    : log_(log), acts_max_(3 * options.batch_operations_max + 4096) {}

RequestObserver::Verdict Auditor::before(const RequestInfo& request) {
  const Intent::Kind kind = request.what.kind;
  // Do not log inspections unless the credentials are wrong. Health probes have no credentials, so
  // they are denied the details, and those denials would fill the log.
  if (kind == Intent::Kind::kInspect && !request.wrong_credentials) return {};
  if (!is_operating(kind))
    if (auto refusal = log_.refusal()) return {.refusal = std::move(refusal)};
  AuditRecord record{.who = who_asks(request)};
  describe_acts(request.what, acts_max_, record);
  const bool only_if_refused = is_routine(kind) || (record.reads_only && !log_.options().reads);
  return {.after = [this, only_if_refused, record = std::move(record)](
                       const ResponseInfo& end) mutable { finish(record, only_if_refused, end); }};
}

void Auditor::finish(AuditRecord& record, bool only_if_refused, const ResponseInfo& end) {
  const Error* const error = end.error;
  if (error == nullptr && (only_if_refused || is_empty_poll(end))) return;
  describe_outcome(end, record);
  if (error == nullptr || error->committed != Committed::kNo) return log_.add_served(record);
  if (error->code != Errc::kForbidden && record.acts.size() > kActsOfARefusal) {
    record.acts_omitted += record.acts.size() - kActsOfARefusal;
    record.acts.resize(kActsOfARefusal);
  }
  log_.add_refused(record);
}

std::string Auditor::obstacle() const {
  return log_.refuses() ? "the audit log cannot be written" : "";
}

}  // namespace cairn::kv
