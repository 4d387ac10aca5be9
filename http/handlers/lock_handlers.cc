// /v1/locks and /v1/locks/{name}.
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "http/handlers/handlers.h"
#include "http/handlers/serve.h"
#include "http/routing/params.h"
#include "kv/command/requests/lease_requests.h"

namespace cairn::http {
namespace {

using LockAction = kv::LockRequest::Action;

struct GrantedLock : kv::FieldListOf<kv::LockState> {
  static constexpr std::string_view kName = "GrantedLock";
  static void list(auto& f, auto& x) {
    f.json("name", x.name, style::kBytes);
    f.json("token", x.token);
    f.json("ttl", x.ttl);
  }
};

struct ReleasedLock : kv::FieldListOf<kv::LockState> {
  static constexpr std::string_view kName = "ReleasedLock";
  static void list(auto& f, auto& x) {
    f.json("name", x.name, style::kBytes);
    f.json("released", true);
    f.json("revision", x.revision);
  }
};

Response held_response(const kv::LockState& lock) {
  Problem p;
  p.code = Code::kLockHeld;
  p.committed = kv::Committed::kNo;
  p.applied = lock.revision;
  p.timing = lock.timing;
  JsonWriter holder(p.members);
  holder.json("token", lock.token, style::kOrNull);
  holder.json("value", lock.held ? std::optional(lock.value) : std::nullopt, style::kBytes);
  return problem_response(p);
}

// Does nothing and returns false if the request would wait and there is no place for that.
bool may_wait(kv::LockRequest& request, const Call& call, const Responder& respond) {
  if (request.wait.count() == 0) return true;
  const auto stop = begin_wait(call, respond);
  if (stop) request.stop = *stop;
  return stop.has_value();
}

void acquire(Backend& backend, const Call& call, kv::LockRequest request, Responder respond) {
  if (!may_wait(request, call, respond)) return;
  // A grant whose client has gone would block the lock for its whole ttl. With an idempotency key
  // the client can still learn of it, so it must stand.
  const bool keyed = call.has_idempotency_key;
  const bool give_back = request.wait.count() > 0 && !keyed;
  ask(backend, std::move(request),
      [&backend, respond = std::move(respond), keyed,
       give_back](const kv::Result<kv::LockState>& lock) {
        if (!lock) return answer_error(lock.error(), true, keyed, respond);
        if (!lock->granted) return respond(held_response(*lock));
        if (!give_back || !respond.hung_up())
          return respond(reply_response(*lock, json_as<GrantedLock>(*lock)));
        ask(backend,
            kv::LockRequest{
                .action = LockAction::kRelease, .name = lock->name, .token = lock->token},
            [respond](const kv::Result<kv::LockState>&) {
              answer_error({kv::Errc::kCancelled, "the client ended its side of the connection"},
                           true, false, respond);
            });
      });
}

// A renewal cannot change the ttl, so one that names another is refused before anything is done.
void renew_with_ttl(Backend& backend, Call&& call, const kv::LockRequest& request,
                    const Responder& respond) {
  ask(backend, kv::LockRequest{.name = request.name},
      [&backend, call = std::move(call), request, respond](const kv::Result<kv::LockState>& lock) {
        // A holder that may not look at its lock must still be able to renew it.
        if (!lock && lock.error().code != kv::Errc::kForbidden)
          return answer_error(lock.error(), true, false, respond);
        if (lock && lock->token == request.token && lock->ttl != request.ttl)
          return answer_bad_request(
              call, "the parameter ttl is not that of the grant, which a renewal keeps", respond);
        serve(backend, call, request, respond, json_as<GrantedLock>);
      });
}

void put_lock(HandlerContext& context, Call&& call, Responder&& respond) {
  Backend& backend = context.backend;
  Params params(call.query, call.fields);
  kv::LockRequest request{.name = call.key, .explain = call.explain};
  request.token = params.revision("token");
  const std::chrono::milliseconds ttl = params.ttl();
  if (ttl.count() > 0) request.ttl = ttl;
  if (request.token != 0 && params.text("wait"))
    return answer_bad_request(call, "the parameter \"wait\" is not known here", respond);
  request.wait = params.wait();
  request.idempotency_key = params.idempotency_key();
  request.value = std::move(call.body);
  if (request.token == 0) {
    request.action = LockAction::kAcquire;
    return acquire(backend, call, std::move(request), std::move(respond));
  }
  request.action = LockAction::kRenew;
  if (ttl.count() > 0) return renew_with_ttl(backend, std::move(call), request, respond);
  serve(backend, call, std::move(request), std::move(respond), json_as<GrantedLock>);
}

void delete_lock(HandlerContext& context, Call&& call, Responder&& respond) {
  Params params(call.query, call.fields);
  kv::LockRequest request{.action = LockAction::kRelease, .name = call.key};
  request.token = params.revision("token");
  request.idempotency_key = params.idempotency_key();
  serve(context.backend, call, std::move(request), std::move(respond), json_as<ReleasedLock>);
}

void answer_lock(const kv::Result<kv::LockState>& lock, const TagList& known,
                 const Responder& respond) {
  if (!lock) return answer_error(lock.error(), false, false, respond);
  const bool unchanged = known.names(lock->token);
  Response r = reply_response(*lock, unchanged ? "" : json_of(*lock));
  r.etag = lock->token;
  r.counts_down = lock->token != 0;
  if (unchanged) r.status = 304;
  respond(std::move(r));
}

// The first look finds the token to wait on, since If-None-Match may be a list or "*".
void get_lock(HandlerContext& context, Call&& call, Responder&& respond) {
  Backend& backend = context.backend;
  Params params(call.query, call.fields);
  kv::LockRequest waiting{.name = call.key, .explain = call.explain};
  const Conditions conditions = params.conditions();
  waiting.wait = params.wait_for_change();
  if (auto complaint = params.complaint())
    return answer_bad_request(call, std::move(*complaint), respond);
  if (!may_wait(waiting, call, respond)) return;
  ask(backend, kv::LockRequest{.name = call.key, .explain = call.explain},
      [&backend, waiting, known = conditions.none_match.value_or(TagList{}),
       respond = std::move(respond)](const kv::Result<kv::LockState>& lock) {
        if (!lock || waiting.wait.count() == 0 || !known.names(lock->token))
          return answer_lock(lock, known, respond);
        kv::LockRequest request = waiting;
        request.token = lock->token;
        ask(backend, std::move(request), [known, respond](const kv::Result<kv::LockState>& later) {
          answer_lock(later, known, respond);
        });
      });
}

void list_locks(HandlerContext& context, Call&& call, Responder&& respond) {
  Params params(call.query, call.fields);
  kv::LockListRequest request;
  request.prefix = params.text("prefix").value_or("");
  params.page(request, context.options.list_limit_default);
  serve(context.backend, call, std::move(request), std::move(respond), json_of<kv::LockList>);
}

}  // namespace

std::vector<Route> lock_routes() {
  using namespace parameter;
  constexpr Parameter kLockName{.name = "name",
                                .type = Type::kKey,
                                .help = "Any bytes, percent-encoded. It may have slashes."};
  constexpr Parameter kLockTtl{.name = "ttl",
                               .type = Type::kTtl,
                               .help = "How long a grant lasts, from 1 second to 30 days."};
  constexpr Parameter kWaitForTurn{
      .name = "wait", .type = Type::kWait, .help = "Wait so long for the lock, up to 24 hours."};
  constexpr Parameter kRenewed{
      .name = "token", .type = Type::kRevision, .help = "Renew the grant with this token."};
  constexpr Parameter kReleased{.name = "token",
                                .type = Type::kRevision,
                                .help = "The token of the grant.",
                                .missing = "the parameter token is missing"};
  return {
      {.method = Method::kGet,
       .path = "/v1/locks",
       .id = "listLocks",
       .summary = "List the locks that are held",
       .guard = Guard::kStore,
       .access = Access::kRead,
       .handler = list_locks,
       .parameters = {kPrefix, kLimit, kCursor, kAnyTag},
       .body = {RouteBody::Kind::kRefused},
       .answers = {{"One page.", schema_of<kv::LockList>}}},
      {.method = Method::kGet,
       .path = "/v1/locks/{name}",
       .id = "inspectLock",
       .summary = "Read who holds a lock",
       .guard = Guard::kStore,
       .access = Access::kRead,
       .handler = get_lock,
       .parameters = {kLockName, kWaitForChange, kIfNoneMatch},
       .answers = {{"The lock.", schema_of<kv::LockState>},
                   {"The holder is the same.", nullptr, 304}}},
      {.method = Method::kPut,
       .path = "/v1/locks/{name}",
       .id = "lock",
       .summary = "Acquire or renew a lock; the body says who asks",
       .guard = Guard::kStore,
       .access = Access::kWriteMany,
       .handler = put_lock,
       .parameters = {kLockName, kLockTtl, kWaitForTurn, kRenewed, kIdempotencyKey, kAfterRevision},
       .body = {RouteBody::Kind::kBytes},
       .answers = {{"The caller holds the lock.", schema_as<GrantedLock>}},
       .errors = {Code::kLockHeld, Code::kLockLost}},
      {.method = Method::kDelete,
       .path = "/v1/locks/{name}",
       .id = "releaseLock",
       .summary = "Release a lock",
       .guard = Guard::kStore,
       .access = Access::kWriteMany,
       .handler = delete_lock,
       .parameters = {kLockName, kReleased, kIdempotencyKey, kAfterRevision},
       .answers = {{"The lock is released.", schema_as<ReleasedLock>}},
       .errors = {Code::kLockLost}},
  };
}

}  // namespace cairn::http
