// Sends one kv::Request to the backend and answers with what comes back.
#pragma once

#include <string>
#include <utility>
#include <variant>

#include "cairn/kv/request.h"
#include "http/handlers.h"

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

}  // namespace cairn::http
