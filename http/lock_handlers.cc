// /v1/locks and /v1/locks/{name}.
#include <chrono>
#include <string>
#include <utility>

#include "http/handlers.h"
#include "http/json_text.h"
#include "http/params.h"
#include "http/render.h"
#include "http/serve.h"
#include "http/times.h"

namespace cairn::http {
namespace {

using LockAction = kv::LockRequest::Action;

std::string open_lock_object(const kv::LockState& lock) {
  std::string out = "{";
  append_json_bytes(out, "name", lock.name);
  return out;
}

void append_holder(std::string& out, const kv::LockState& lock) {
  out += ",\"token\":";
  append_number_or_null(out, lock.token);
  out += ',';
  if (lock.held)
    append_json_bytes(out, "value", lock.value);
  else
    out += "\"value\":null";
}

std::string render_grant(const kv::LockState& lock) {
  std::string out = open_lock_object(lock) + ",\"token\":";
  append_number(out, lock.token);
  out += ",\"ttl\":";
  append_seconds(out, lock.ttl);
  return out + "}\n";
}

std::string render_release(const kv::LockState& lock) {
  std::string out = open_lock_object(lock) + ",\"released\":true,\"revision\":";
  append_number(out, lock.revision);
  return out + "}\n";
}

std::string lock_object(const kv::LockState& lock) {
  std::string out = open_lock_object(lock) + (lock.held ? ",\"held\":true" : ",\"held\":false");
  append_holder(out, lock);
  out += ",\"remaining\":";
  append_seconds(out, lock.remaining);
  out += ",\"waiting\":";
  append_number(out, lock.waiting);
  return out + "}";
}

std::string render_lock_list(const kv::LockList& list) {
  std::string out = "{\"locks\":";
  append_array(out, list.locks,
               [](std::string& to, const kv::LockState& lock) { to += lock_object(lock); });
  append_next(out, list.next);
  append_filtered(out, list.filtered);
  append_number(out += ",\"revision\":", list.revision);
  return out + "}\n";
}

Response held_response(const kv::LockState& lock) {
  Problem p;
  p.code = Code::kLockHeld;
  p.committed = kv::Committed::kNo;
  p.applied = lock.revision;
  p.timing = lock.timing;
  append_holder(p.members, lock);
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
          return respond(reply_response(*lock, render_grant(*lock)));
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
        serve(backend, call, request, respond, render_grant);
      });
}

void put_lock(Backend& backend, Call&& call, Responder respond) {
  Params params(call.query, call.fields);
  kv::LockRequest request{.name = call.key, .explain = call.explain};
  request.token = params.revision("token");
  const std::chrono::milliseconds ttl = params.ttl();
  if (ttl.count() > 0) request.ttl = ttl;
  if (request.token == 0) request.wait = params.wait();
  request.idempotency_key = params.idempotency_key();
  if (auto complaint = params.complaint())
    return answer_bad_request(call, std::move(*complaint), respond);
  request.value = std::move(call.body);
  if (request.token == 0) {
    request.action = LockAction::kAcquire;
    return acquire(backend, call, std::move(request), std::move(respond));
  }
  request.action = LockAction::kRenew;
  if (ttl.count() > 0) return renew_with_ttl(backend, std::move(call), request, respond);
  serve(backend, call, std::move(request), std::move(respond), render_grant);
}

void delete_lock(Backend& backend, const Call& call, Responder respond) {
  Params params(call.query, call.fields);
  kv::LockRequest request{.action = LockAction::kRelease, .name = call.key};
  request.token = params.revision("token");
  request.idempotency_key = params.idempotency_key();
  auto complaint = params.complaint();
  if (!complaint && request.token == 0) complaint = "the parameter token is missing";
  if (complaint) return answer_bad_request(call, std::move(*complaint), respond);
  serve(backend, call, std::move(request), std::move(respond), render_release);
}

void answer_lock(const kv::Result<kv::LockState>& lock, const TagList& known,
                 const Responder& respond) {
  if (!lock) return answer_error(lock.error(), false, false, respond);
  const bool unchanged = known.names(lock->token);
  Response r = reply_response(*lock, unchanged ? "" : lock_object(*lock) + "\n");
  r.etag = lock->token;
  if (unchanged) r.status = 304;
  respond(std::move(r));
}

// The first look finds the token to wait on, since If-None-Match may be a list or "*".
void get_lock(Backend& backend, const Call& call, Responder respond) {
  Params params(call.query, call.fields);
  kv::LockRequest waiting{.name = call.key, .explain = call.explain};
  const Conditions conditions = params.conditions();
  waiting.wait = params.wait_for_change();
  auto complaint = params.complaint();
  if (!complaint && conditions.match) complaint = "If-Match is not known here";
  if (complaint) return answer_bad_request(call, std::move(*complaint), respond);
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

void list_locks(HandlerContext& context, const Call& call, Responder respond) {
  Params params(call.query, call.fields);
  kv::LockListRequest request;
  request.prefix = params.text("prefix").value_or("");
  request.limit =
      params.number("limit", context.options.list_limit_default, 1, context.options.list_limit_max);
  request.cursor = params.cursor();
  params.no_tags();
  params.no_body(call.body);
  if (auto complaint = params.complaint())
    return answer_bad_request(call, std::move(*complaint), respond);
  serve(context.backend, call, std::move(request), std::move(respond), render_lock_list);
}

}  // namespace

void handle_lock(HandlerContext& context, Call&& call, Responder respond) {
  if (call.endpoint == Endpoint::kLocks) return list_locks(context, call, std::move(respond));
  switch (call.method) {
    case Method::kPut:
      return put_lock(context.backend, std::move(call), std::move(respond));
    case Method::kDelete:
      return delete_lock(context.backend, call, std::move(respond));
    default:
      return get_lock(context.backend, call, std::move(respond));
  }
}

}  // namespace cairn::http
