#include "http/handlers.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "http/params.h"
#include "http/prometheus.h"
#include "http/render.h"

namespace cairn::http {
namespace {

// No store takes more: Options::key_bytes_max.
constexpr std::size_t kKeyBytesMax = 4096;

Access access_of(Endpoint endpoint, Method method) {
  const bool reads = method == Method::kGet || method == Method::kHead;
  switch (endpoint) {
    case Endpoint::kItem:
      return reads ? Access::kRead : Access::kWriteKey;
    case Endpoint::kRange:
    case Endpoint::kTxn:
    case Endpoint::kWatch:
    case Endpoint::kLeases:
    case Endpoint::kLease:
    case Endpoint::kLocks:
    case Endpoint::kLock:
    case Endpoint::kHistory:
    case Endpoint::kUsage:
    case Endpoint::kQuotas:
      return reads ? Access::kRead : Access::kWriteMany;
    default:
      if (!is_auth(endpoint)) return Access::kNothing;
      return reads ? Access::kRead : Access::kWriteMany;
  }
}

Problem bad_target(std::string detail) {
  Problem p;
  p.code = Code::kBadRequest;
  p.detail = std::move(detail);
  return p;
}

std::optional<Problem> decode_key(Call& call, const Route& route) {
  if (call.endpoint != Endpoint::kItem && call.endpoint != Endpoint::kRing &&
      call.endpoint != Endpoint::kLock && !is_auth(call.endpoint)) {
    call.key = route.key;
    return std::nullopt;
  }
  if (route.key.empty() && is_auth(call.endpoint)) return std::nullopt;
  auto key = percent_decode(route.key);
  if (!key) return bad_target("the key has a \"%\" that two hex digits do not follow");
  if (key->empty() || key->size() > kKeyBytesMax) {
    Problem p;
    p.code = key->empty() ? Code::kKeyEmpty : Code::kKeyTooLarge;
    if (!key->empty()) p.detail = "the key is over " + std::to_string(kKeyBytesMax) + " bytes";
    return p;
  }
  call.key = std::move(*key);
  call.key_hash = std::hash<std::string_view>{}(call.key);
  return std::nullopt;
}

/// Returns what is wrong with the query, or null.
const char* decode_query(Call& call, std::string_view text) {
  if (text.empty()) return nullptr;
  auto query = parse_query(text);
  if (!query) return "the query has a broken escape, or a parameter twice, or too many";
  call.query = std::move(*query);
  const auto explain = std::find_if(call.query.begin(), call.query.end(),
                                    [](const auto& pair) { return pair.first == "explain"; });
  if (explain == call.query.end()) return nullptr;
  const std::optional<bool> on = parse_flag(explain->second);
  call.query.erase(explain);
  call.explain = on.value_or(false);
  return on ? nullptr : "the parameter explain is neither true nor false";
}

class BackupBody final : public BodyStream {
 public:
  explicit BackupBody(std::shared_ptr<kv::BackupStream> backup) : backup_(std::move(backup)) {}
  void next(kv::Callback<std::optional<std::string>> done) override {
    backup_->async_next(std::move(done));
  }

 private:
  const std::shared_ptr<kv::BackupStream> backup_;
};

Response json(std::string body) {
  Response r;
  r.body = std::move(body);
  return r;
}

Response ready_response(const HandlerContext& context) {
  if (context.is_ready()) return json("{\"status\":\"ok\"}\n");
  std::vector<std::string> reasons;
  if (context.backend.permits(kv::Permission::kInspect))
    reasons = context.backend.not_ready_reasons();
  Response r = json(render_not_ready(reasons));
  r.status = 503;
  r.retry_after = 1;
  return r;
}

Response metrics_response(HandlerContext& context) {
  std::vector<kv::Sample> samples = context.backend.metrics();
  const auto append = [&samples](std::vector<kv::Sample> more) {
    samples.insert(samples.end(), std::make_move_iterator(more.begin()),
                   std::make_move_iterator(more.end()));
  };
  if (context.own_metrics) append(context.own_metrics());
  if (context.options.more_metrics) append(context.options.more_metrics());
  Response r = json(render_prometheus(samples));
  r.type = ContentType::kMetrics;
  return r;
}

void handle_backup(HandlerContext& context, const Call& call, bool compress,
                   const Responder& respond) {
  context.backend.backup([respond, compress, old = call.http_1_0](
                             kv::Result<std::shared_ptr<kv::BackupStream>> stream) {
    if (!stream) return answer_error(stream.error(), false, false, respond);
    Response r;
    r.type = ContentType::kBytes;
    r.stream = std::make_shared<BackupBody>(compress ? kv::compressed(*stream) : *stream);
    r.until_close = old;
    respond(std::move(r));
  });
}

kv::Result<void> pass_guard(const Backend& backend, const Call& call) {
  switch (guard_of(call.endpoint)) {
    case Guard::kNobody:
    case Guard::kStore:
      return {};
    case Guard::kInspect:
      return backend.permits(kv::Permission::kInspect);
    case Guard::kAdminister:
      return backend.permits(kv::Permission::kAdminister);
    case Guard::kUnlisted:
      break;
  }
  return kv::Error(kv::Errc::kForbidden, "no right covers this route");
}

}  // namespace

Call make_call(Request&& request) {
  Call call;
  const Target target = split_target(request.target);
  // "/" as well: that is what HAProxy asks when it is told nothing else.
  const bool about_server = request.method == Method::kOptions && target.path == "/";
  const Route found = route(about_server ? "*" : target.path);
  call.endpoint = found.endpoint;
  call.method = request.method;
  call.http_1_0 = request.http_1_0;
  call.origin = std::move(request.origin);
  // A browser adds cookies to requests that other pages cause, so one opens nothing but a watch.
  const bool by_cookie = request.token.empty() && found.endpoint == Endpoint::kWatch;
  call.token = std::move(by_cookie ? request.cookie : request.token);
  const char* const query_fault = decode_query(call, target.query);
  if (found.endpoint == Endpoint::kNone) {
    call.problem.emplace().code = Code::kNotFound;
  } else if (call.asks_what_is_allowed()) {
    return call;
  } else if (!allows(found.endpoint, request.method)) {
    Problem& problem = call.problem.emplace();
    problem.code = Code::kMethodNotAllowed;
    problem.detail = "this path takes " + std::string(allowed_methods(found.endpoint));
  } else {
    call.access = access_of(found.endpoint, request.method);
    call.problem = decode_key(call, found);
    if (!call.problem && query_fault != nullptr) call.problem = bad_target(query_fault);
  }
  if (call.problem) {
    call.access = Access::kNothing;
    if (request.is_write()) call.problem->committed = kv::Committed::kNo;
    return call;
  }
  call.has_idempotency_key = request.fields.idempotency_key.has_value();
  call.fields = std::move(request.fields);
  call.body = std::move(request.body);
  return call;
}

bool conflict(const AccessOf& earlier, const AccessOf& later) noexcept {
  if (earlier.access == Access::kNothing || later.access == Access::kNothing) return false;
  if (earlier.access == Access::kRead && later.access == Access::kRead) return false;
  return earlier.access != Access::kWriteKey || later.access != Access::kWriteKey ||
         earlier.key_hash == later.key_hash;
}

void handle(HandlerContext& context, Call&& call, Responder respond) {
  if (call.problem) {
    Response r = problem_response(*call.problem);
    if (call.problem->code == Code::kMethodNotAllowed) r.allow = allowed_methods(call.endpoint);
    return respond(std::move(r));
  }
  if (call.asks_what_is_allowed()) {
    Response r;
    r.allow = allowed_methods(call.endpoint);
    r.preflight = true;
    return respond(std::move(r));
  }
  if (const auto passed = pass_guard(context.backend, call); !passed)
    return answer_error(passed.error(), call.is_write(), false, respond);
  switch (call.endpoint) {
    case Endpoint::kItem:
      return handle_item(context, std::move(call), std::move(respond));
    case Endpoint::kRange:
      return handle_range(context, std::move(call), std::move(respond));
    case Endpoint::kTxn:
      return handle_txn(context, std::move(call), std::move(respond));
    case Endpoint::kWatch:
      return handle_watch(context, std::move(call), std::move(respond));
    case Endpoint::kLeases:
    case Endpoint::kLease:
      return handle_lease(context, std::move(call), std::move(respond));
    case Endpoint::kLocks:
    case Endpoint::kLock:
      return handle_lock(context, std::move(call), std::move(respond));
    case Endpoint::kHistory:
      return handle_history(context, std::move(call), std::move(respond));
    case Endpoint::kUsage:
      return handle_usage(context, std::move(call), std::move(respond));
    case Endpoint::kQuotas:
      return handle_quotas(context, std::move(call), std::move(respond));
    case Endpoint::kNodes:
    case Endpoint::kPromote:
    case Endpoint::kLeader:
    case Endpoint::kDiff:
    case Endpoint::kHeal:
      return handle_members(context, std::move(call), std::move(respond));
    case Endpoint::kNode:
    case Endpoint::kDrain:
    case Endpoint::kLogLevel:
    case Endpoint::kCompact:
      return handle_node(context, std::move(call), std::move(respond));
    default:
      if (is_auth(call.endpoint)) return handle_auth(context, std::move(call), std::move(respond));
      return handle_admin(context, std::move(call), std::move(respond));
  }
}

void handle_admin(HandlerContext& context, Call&& call, Responder respond) {
  Params params(call.query, call.fields);
  params.no_tags();
  const bool compress = call.endpoint == Endpoint::kBackup && params.flag("compress");
  if (auto complaint = params.complaint()) {
    return answer_bad_request(call, std::move(*complaint), respond);
  }
  switch (call.endpoint) {
    case Endpoint::kBackup:
      return handle_backup(context, call, compress, respond);
    case Endpoint::kCluster:
      return context.backend.survey([respond](const kv::Result<kv::ClusterView>& view) {
        if (!view) return answer_error(view.error(), false, false, respond);
        respond(json(render_cluster(*view)));
      });
    case Endpoint::kRing:
      return respond(json(render_ring(call.key, context.backend.ring(call.key))));
    case Endpoint::kReady:
      return respond(ready_response(context));
    case Endpoint::kSlow:
      return respond(slow_requests_response(context.backend));
    case Endpoint::kMetrics:
      return respond(metrics_response(context));
    default:
      return respond(json("{\"status\":\"ok\"}\n"));
  }
}

std::optional<std::stop_token> begin_wait(const Call& call, const Responder& respond) {
  auto stop = respond.begin_wait();
  if (!stop) {
    answer_error({kv::Errc::kOverloaded,
                  "there are too many watches and waiting requests, or the last places are kept "
                  "for other users: end some, or raise --watchers-max"},
                 call.is_write(), false, respond);
  }
  return stop;
}

void answer_bad_request(const Call& call, std::string detail, const Responder& respond) {
  Problem p;
  p.code = Code::kBadRequest;
  p.detail = std::move(detail);
  if (call.is_write()) p.committed = kv::Committed::kNo;
  respond(problem_response(p));
}

void answer_error(const kv::Error& error, bool is_write, bool has_idempotency_key,
                  const Responder& respond) {
  respond(problem_response(problem_of(error, is_write, has_idempotency_key)));
}

}  // namespace cairn::http
