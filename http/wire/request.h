// A whole request, as it came in, and the answer's way back.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "cairn/kv/secret.h"
#include "cairn/kv/tracing.h"
#include "http/wire/response.h"

namespace cairn::http {

enum class Method : std::uint8_t { kGet, kHead, kPut, kDelete, kPost, kOptions, kOther };

/// The header fields this server acts upon.
struct Fields {
  std::optional<std::string> if_match, if_none_match, idempotency_key, min_revision, last_event_id,
      if_fence, timeout;
  bool accepts_events = false;  // Accept names text/event-stream, as that of an EventSource does
  bool accepts_html = false;    // Accept names text/html, as it does when a browser opens a page
  std::optional<kv::TraceParent> trace{};  // It is empty if traceparent is malformed or repeated.

  [[nodiscard]] bool empty() const {
    return !if_match && !if_none_match && !idempotency_key && !min_revision && !last_event_id &&
           !if_fence && !timeout && !accepts_events && !accepts_html && !trace;
  }
};

struct Request {
  Method method = Method::kOther;
  bool keep_alive = true;
  bool http_1_0 = false;
  std::string target;
  std::string origin;  // of the page that sent it; empty: no page did
  Fields fields;
  std::string body;
  kv::Secret token;   // of "Authorization: Bearer"
  kv::Secret cookie;  // of "Cookie: cairn_token="

  [[nodiscard]] bool is_write() const {
    return method == Method::kPut || method == Method::kDelete || method == Method::kPost ||
           method == Method::kOther;
  }
};

/// Where answers go.
class AnswerSink {
 public:
  virtual ~AnswerSink() = default;
  /// On the connection's thread. An id that is unknown or already answered is ignored.
  virtual void answer(std::uint64_t id, Response&& response) = 0;
  /// Notes that the request may last long. The token is stopped when the client hangs up or the
  /// server winds down. Returns none if there are too many such requests.
  virtual std::optional<std::stop_token> begin_wait(std::uint64_t id) = 0;
  /// The client has closed the connection, or its side of it.
  [[nodiscard]] virtual bool hung_up() const = 0;
};

/// The right to answer one request. Copyable, since the store's callbacks are; the first answer
/// counts. Keeps its connection alive, and the backend of whoever asked.
class Responder {
 public:
  Responder(std::shared_ptr<AnswerSink> sink, std::uint64_t id, std::shared_ptr<void> guest = {})
      : sink_(std::move(sink)), id_(id), guest_(std::move(guest)) {}
  void operator()(Response&& response) const { sink_->answer(id_, std::move(response)); }
  /// See AnswerSink. Call it before handle() returns.
  [[nodiscard]] std::optional<std::stop_token> begin_wait() const { return sink_->begin_wait(id_); }
  [[nodiscard]] bool hung_up() const { return sink_->hung_up(); }

 private:
  std::shared_ptr<AnswerSink> sink_;
  std::uint64_t id_;
  std::shared_ptr<void> guest_;
};

}  // namespace cairn::http
