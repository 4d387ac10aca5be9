#include "http/handlers/handlers.h"

#include <algorithm>
#include <utility>

#include "http/console/console.h"
#include "http/routing/params.h"
#include "http/text/encodings.h"
#include "http/text/times.h"

namespace cairn::http {
namespace {

// No store takes more: Options::key_bytes_max.
constexpr std::size_t kKeyBytesMax = 4096;

Problem bad_target(std::string detail) {
  Problem p;
  p.code = Code::kBadRequest;
  p.detail = std::move(detail);
  return p;
}

/// Points to the route that was probably meant. It never repeats the path, which may hold a secret.
std::string unknown_path_advice(std::string_view path) {
  if (path.ends_with('/')) {
    const Endpoint meant = route(path.substr(0, path.size() - 1)).endpoint;
    if (meant != Endpoint::kNone)
      return std::string("no such route: use ") + label(meant) + ", without the trailing slash";
  }
  // The guesses add or drop the version, put the first word in the plural, and drop what follows
  // it.
  const std::string bare(path.starts_with("/v1/") ? path.substr(3) : path);
  const std::string word = bare.substr(0, bare.find('/', 1));
  for (const std::string& guess :
       {"/v1" + bare, bare, "/v1" + word + "s" + bare.substr(word.size()), "/v1" + word}) {
    if (const Endpoint meant = route(guess).endpoint; meant != Endpoint::kNone)
      return std::string("no such route: use ") + label(meant) +
             "; /v1/openapi.json lists all routes";
  }
  return "no such route: keys are at /v1/kv/{key}, and /v1/openapi.json lists all routes";
}

std::string empty_key_advice(std::string_view route_path) {
  const std::string parent(route_path.substr(0, route_path.rfind('/')));
  const bool has_list = route_of(route(parent).endpoint, Method::kGet) != nullptr;
  return "the key is empty: write it after the last slash" +
         (has_list ? ", or get a list with GET " + parent : "");
}

std::optional<Problem> decode_key(Call& call, std::string_view in_path) {
  const std::vector<Parameter>& parameters = call.route->parameters;
  if (parameters.empty() || !parameters.front().in_path()) return std::nullopt;
  if (parameters.front().type == Parameter::Type::kSegment) {
    call.key = in_path;
    return std::nullopt;
  }
  auto key = percent_decode(in_path);
  if (!key) return bad_target("the key has a \"%\" that two hex digits do not follow");
  if (key->empty() || key->size() > kKeyBytesMax) {
    Problem p;
    p.code = key->empty() ? Code::kKeyEmpty : Code::kKeyTooLarge;
    p.detail = key->empty() ? empty_key_advice(call.route->path)
                            : "the key is over " + std::to_string(kKeyBytesMax) + " bytes";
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

kv::Result<void> pass_guard(const Backend& backend, const Call& call) {
  switch (call.route->guard) {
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

/// Returns false if Cairn-Timeout is malformed. A node that knows no leader keeps to its own
/// timeout, since the client is better off at another node.
bool heed_timeout(Backend& backend, const Call& call) {
  using std::chrono::milliseconds;
  constexpr milliseconds kMost = std::chrono::minutes{10};
  const auto asked = call.fields.timeout ? parse_duration(*call.fields.timeout) : milliseconds{0};
  if (!asked) return false;
  const bool waits = asked->count() > 0 && backend.leader_hint(call.key).node != 0;
  backend.allow_time(waits ? std::min(*asked, kMost) : milliseconds{0});
  return true;
}

}  // namespace

Call make_call(Request&& request) {
  Call call;
  const Target target = split_target(request.target);
  // "/" as well: that is what HAProxy asks when it is told nothing else.
  const bool about_server = request.method == Method::kOptions && target.path == "/";
  const PathMatch found = route(about_server ? "*" : target.path);
  call.endpoint = found.endpoint;
  call.route = route_of(found.endpoint, request.method);
  call.method = request.method;
  call.http_1_0 = request.http_1_0;
  call.origin = std::move(request.origin);
  // A browser adds cookies to requests that other pages cause, so one opens nothing but a watch.
  const bool by_cookie = request.token.empty() && call.is_watch();
  call.token = std::move(by_cookie ? request.cookie : request.token);
  const char* const query_fault = decode_query(call, target.query);
  if (found.endpoint == Endpoint::kNone && asks_for_console(target.path, request.fields)) {
    call.endpoint = Endpoint::kConsole;
    call.key = target.path;
  } else if (found.endpoint == Endpoint::kNone) {
    Problem& problem = call.problem.emplace();
    problem.code = Code::kNotFound;
    problem.detail = unknown_path_advice(target.path);
  } else if (call.asks_what_is_allowed()) {
    return call;
  } else if (call.route == nullptr) {
    Problem& problem = call.problem.emplace();
    problem.code = Code::kMethodNotAllowed;
    problem.detail = "this path takes " + std::string(allowed_methods(found.endpoint));
    if (request.method == Method::kPost && route_of(found.endpoint, Method::kPut) != nullptr)
      problem.detail += "; curl -d sends POST unless you add -X PUT";
  } else {
    call.access = call.route->access;
    call.problem = decode_key(call, found.key);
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
  if (call.endpoint == Endpoint::kConsole)
    return respond(console_response(call.method, call.key, call.fields, context.options.ui));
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
  Params params(call.query, call.fields);
  params.check(call.route->parameters, context.options.list_limit_max);
  if (call.route->body.kind == RouteBody::Kind::kRefused) params.no_body(call.body);
  if (auto complaint = params.complaint())
    return answer_bad_request(call, std::move(*complaint), respond);
  if (!heed_timeout(context.backend, call))
    return answer_bad_request(call, "Cairn-Timeout is not a duration, such as 30s", respond);
  call.route->handler(context, std::move(call), std::move(respond));
}

void answer_json(std::string body, const Responder& respond) {
  Response r;
  r.body = std::move(body);
  respond(std::move(r));
}

std::optional<std::stop_token> begin_wait(const Call& call, const Responder& respond) {
  auto stop = respond.begin_wait();
  if (!stop) {
    answer_error({kv::Errc::kOverloaded,
                  "there are too many watches and waiting requests, or the last places are kept "
                  "for other users: end some, or raise --watchers-max "
                  "(ServerOptions::watchers_max in C++)"},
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
