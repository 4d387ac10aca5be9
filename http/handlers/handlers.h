// From a whole request to calls of the backend, and back to an answer.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "cairn/http/server.h"
#include "http/handlers/backend.h"
#include "http/routing/router.h"
#include "http/wire/problem.h"
#include "http/wire/request.h"
#include "http/wire/target.h"

namespace cairn::http {

/// A request whose route, method and target are in order.
struct Call {
  Endpoint endpoint = Endpoint::kNone;
  const Route* route = nullptr;  // null if the path does not take the method
  Method method = Method::kOther;
  Access access = Access::kNothing;
  std::size_t key_hash = 0;
  std::string key;  // decoded; the number of a node or partition in the path, as it stands there
  Query query;
  Fields fields;
  std::string origin;
  std::string body;
  kv::Secret token;
  std::optional<Problem> problem;  // then this is the answer
  bool has_idempotency_key = false;
  bool http_1_0 = false;
  bool explain = false;  // Every route takes this parameter, so it is not left in `query`.

  [[nodiscard]] bool is_watch() const {
    return route != nullptr && route->streams &&
           route->answers.front().type == ContentType::kEvents;
  }
  /// As a browser does before it lets a page send something.
  [[nodiscard]] bool asks_what_is_allowed() const { return method == Method::kOptions; }
  [[nodiscard]] bool is_write() const {
    return access == Access::kWriteKey || access == Access::kWriteMany || method == Method::kPost;
  }
};

struct AccessOf {
  Access access = Access::kNothing;
  std::size_t key_hash = 0;
};

/// Routes, checks the method, decodes key and query. What is wrong stands in Call::problem.
[[nodiscard]] Call make_call(Request&& request);

/// Must the later of two pipelined calls wait for the earlier one? Reads run together, and so do
/// writes of different keys; all else runs one after another, as a client may rely on.
[[nodiscard]] bool conflict(const AccessOf& earlier, const AccessOf& later) noexcept;

struct HandlerContext {
  Backend& backend;
  const ServerOptions& options;
  std::function<std::vector<kv::Sample>()> own_metrics;
  /// Those that are open then, once what is under way on them is answered; nothing: leave them.
  std::function<void(std::optional<std::chrono::milliseconds> after)> close_connections;
  /// Says whether the events that wait for slow watchers take too much memory.
  std::function<bool()> watchers_over_budget;
  /// Says whether the node serves, which is all that a stranger may learn of it.
  std::function<bool()> is_ready{};
};

/// Carries the call out. Answers exactly once, now or later.
void handle(HandlerContext& context, Call&& call, Responder respond);

/// Answers 200 with this JSON.
void answer_json(std::string body, const Responder& respond);
/// Calls Responder::begin_wait(), and answers `overloaded` if that returns none.
[[nodiscard]] std::optional<std::stop_token> begin_wait(const Call& call, const Responder& respond);

/// Answers with a complaint about parameters.
void answer_bad_request(const Call& call, std::string detail, const Responder& respond);
/// Answers with an error of the store.
void answer_error(const kv::Error& error, bool is_write, bool has_idempotency_key,
                  const Responder& respond);

}  // namespace cairn::http
