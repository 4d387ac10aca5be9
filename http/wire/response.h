// An answer, and its form on the wire.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "cairn/kv/item.h"

namespace cairn::http {

enum class ContentType : std::uint8_t { kJson, kProblem, kBytes, kMetrics, kEvents };

struct Field {
  std::string_view name, value;
};

/// A body that is made piece by piece, as fast as the client takes it.
class BodyStream {
 public:
  virtual ~BodyStream() = default;
  /// Gives `done` the next piece, which may be empty, or none at the end. One call runs at a time.
  virtual void next(kv::Callback<std::optional<std::string>> done) = 0;
};

struct Response {
  int status = 200;
  ContentType type = ContentType::kJson;
  std::string body;
  std::optional<kv::Revision> etag{};  // of the item; 0: there is none
  kv::Revision revision = 0;           // Cairn-Revision; 0: none
  std::uint32_t retry_after = 0;       // seconds; 0: none
  const char* allow = nullptr;
  std::string origin;      // of the page that may read this; empty: no page asked
  bool preflight = false;  // says what such a page may send
  bool replayed = false;
  bool orders_writes = false;  // Cairn-Ordered-Writes
  /// The body comes from here, of a length that is not known; `body` is empty then. An error of the
  /// stream ends the connection without the end of the body, so that nobody takes it for whole.
  std::shared_ptr<BodyStream> stream;
  /// HTTP/1.0 knows no chunks: such a body ends with its connection, and a broken one with a reset.
  bool until_close = false;
  std::optional<kv::Served> served{};  // Cairn-Read-Path and Cairn-Max-Age
  kv::TimingPtr timing{};              // the store's part of Server-Timing
  /// The time from the whole request to this answer, if the client asked for Server-Timing.
  std::optional<std::chrono::microseconds> took{};
  /// These replace the fields of `type`, and must outlive the response.
  std::span<const Field> own_fields{};
  std::string leader{};  // Cairn-Leader; empty: none
  /// The body tells of time that is left, so it changes while its ETag does not.
  bool counts_down = false;
};

/// Appends head and body to `out`. `head_only`: the answer to HEAD (its Content-Length is that of
/// GET). `date` is an IMF-fixdate.
void append_response(std::string& out, const Response& response, std::string_view date,
                     bool head_only, bool close);

/// Appends the interim answer that invites a request's body.
void append_continue(std::string& out);

/// One piece of a streamed body; an empty one is its end.
void append_chunk(std::string& out, std::string_view piece);

/// Appends "Sun, 06 Nov 1994 08:49:37 GMT".
[[nodiscard]] std::string imf_date(std::int64_t unix_seconds);

}  // namespace cairn::http
