// Bytes in, whole requests out: Beast parses them (request_parser.h). Pure: no socket, no clock.
#pragma once

#include <cstddef>
#include <expected>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/http/server.h"
#include "http/wire/host_policy.h"
#include "http/wire/line_guard.h"
#include "http/wire/problem.h"
#include "http/wire/request.h"

namespace cairn::http {

class RequestParser;

class RequestReader {
 public:
  /// The step that accepts a head leaves its fields in `all_fields`, as views of its input.
  RequestReader(const ServerOptions& limits, const HostPolicy& policy,
                std::vector<Field>* all_fields = nullptr);
  ~RequestReader();
  RequestReader(const RequestReader&) = delete;
  RequestReader& operator=(const RequestReader&) = delete;

  enum class Phase { kIdle, kHead, kBody };
  enum class Event {
    kMore,      // needs bytes that have not come
    kContinue,  // the head is fine, and the client waits for "100 Continue"
    kRequest,   // take() it
    kRefused,   // see refusal(); the reader is done for good
  };
  struct Step {
    Event event = Event::kMore;
    std::size_t consumed = 0;  // drop this many bytes from the front, whatever the event
  };

  /// `in` is all that came and was not consumed yet, in one piece. A head or the line of a
  /// chunk is consumed only when it is whole, and a body as it comes.
  [[nodiscard]] Step next(std::string_view in);
  [[nodiscard]] Request take();
  /// Lets go of a request that will not be read on.
  void abandon();
  [[nodiscard]] const Refusal& refusal() const { return refusal_; }
  [[nodiscard]] Phase phase() const { return phase_; }
  /// Memory held for a body that is being read.
  [[nodiscard]] std::size_t body_bytes() const {
    return phase_ == Phase::kBody ? request_.body.capacity() : 0;
  }
  /// Says whether more than so many bytes of that body may still come.
  [[nodiscard]] bool may_lack_more_than(std::size_t bytes) const;
  /// The page that sends the request being read, as far as it is known.
  [[nodiscard]] const std::string& origin() const { return request_.origin; }
  /// Of the request being read, as far as its head says.
  [[nodiscard]] bool is_write() const { return phase_ == Phase::kBody && request_.is_write(); }
  /// Says whether the request being read, or abandoned, is a HEAD, whose answer has no body.
  [[nodiscard]] bool is_head() const { return is_head_; }

 private:
  struct ParserPlace;

  [[nodiscard]] RequestParser& parser() const;
  Step head(std::string_view in);
  /// Returns the size of the head, or 0 if it is incomplete or refused.
  std::size_t parse_head(std::string_view in);
  Step body(std::string_view in);
  /// Returns all that stands before the next chunk's data, or nothing while that is incomplete. The
  /// trailers belong to the last chunk's.
  std::expected<std::string_view, Refusal> chunk_framing(std::string_view in);
  Step refuse(Refusal refusal, bool is_write);

  const ServerOptions& limits_;
  const HostPolicy& policy_;
  std::vector<Field>* const all_fields_;
  const std::unique_ptr<ParserPlace> place_;
  Phase phase_ = Phase::kIdle;
  bool skipped_blank_ = false;
  bool is_head_ = false;
  bool continue_due_ = false;
  LineGuard lines_;
  std::size_t bytes_beside_ = 0;  // of the extensions of earlier chunks
  Request request_;
  Refusal refusal_;
};

}  // namespace cairn::http
