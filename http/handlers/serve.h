// Sends one kv::Request to the backend and answers with what comes back.
#pragma once

#include <string>
#include <utility>
#include <variant>

#include "cairn/kv/request.h"
#include "http/handlers/handlers.h"
#include "http/json/json_shape.h"

namespace cairn::http {

/// `done` gets a kv::Result of the request's own type of reply.
template <class Question, class Done>
void ask(Backend& backend, Question question, Done done) {
  using Reply = typename Question::Reply;
  backend.request(std::move(question), [done = std::move(done)](kv::Result<kv::Reply> reply) {
    if (!reply) return done(kv::Result<Reply>(reply.error()));
    done(kv::Result<Reply>(std::get<Reply>(std::move(*reply))));
  });
}

/// Returns an answer with this body and the fields that every reply gives rise to.
template <class Reply>
Response reply_response(const Reply& reply, std::string body) {
  Response r;
  r.body = std::move(body);
  r.revision = reply.revision;
  r.timing = reply.timing;
  if constexpr (requires { reply.replayed; }) r.replayed = reply.replayed;
  return r;
}

/// Answers `call` with the error, or with the JSON that `render` makes of the reply.
template <class Question, class Render>
void serve(Backend& backend, const Call& call, Question question, Responder respond,
           Render render) {
  question.explain = call.explain;
  ask(backend, std::move(question),
      [respond = std::move(respond), render = std::move(render), is_write = call.is_write(),
       keyed = call.has_idempotency_key](const kv::Result<typename Question::Reply>& reply) {
        if (!reply) return answer_error(reply.error(), is_write, keyed, respond);
        respond(reply_response(*reply, render(*reply)));
      });
}

/// Reads the call's JSON body. Returns false if it has answered with a complaint.
template <class Shape>
[[nodiscard]] bool read_body_as(const Call& call, typename Shape::Value& value,
                                const Responder& respond) {
  const bool as_empty = call.body.empty() && call.route->body.kind != RouteBody::Kind::kJson;
  JsonReader json(as_empty ? std::string_view("{}") : std::string_view(call.body));
  BodyReader::object<Shape>(json, value);
  auto complaint = json.finish();
  if (complaint) answer_bad_request(call, std::move(*complaint), respond);
  return !complaint;
}

template <class T>
[[nodiscard]] bool read_body(const Call& call, T& value, const Responder& respond) {
  return read_body_as<kv::FieldList<T>>(call, value, respond);
}

/// The whole handler of a route whose body, if it has one, is a request, and whose answer is the
/// reply.
template <class Question>
void serve_as_described(HandlerContext& context, Call&& call, Responder&& respond) {
  Question question;
  if (call.route->body.schema != nullptr && !read_body(call, question, respond)) return;
  serve(context.backend, call, std::move(question), std::move(respond),
        json_of<typename Question::Reply>);
}

}  // namespace cairn::http
