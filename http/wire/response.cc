#include "http/wire/response.h"

#include <boost/beast/core/buffers_range.hpp>
#include <boost/beast/http/chunk_encode.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/message.hpp>
#include <boost/beast/http/serializer.hpp>
#include <chrono>
#include <cstdio>

#include "http/text/grammar.h"
#include "http/text/json_text.h"
#include "http/text/times.h"
#include "http/wire/flat_fields.h"

namespace cairn::http {
namespace {

using Head = boost::beast::http::response<boost::beast::http::empty_body, FlatFields>;

void append_buffers(std::string& out, const auto& buffers) {
  for (const auto piece : boost::beast::buffers_range_ref(buffers))
    out.append(static_cast<const char*>(piece.data()), piece.size());
}

void append_head(std::string& out, const Head& head) {
  boost::beast::http::response_serializer<Head::body_type, FlatFields> serializer(head);
  boost::beast::error_code never;  // Only a body can fail.
  serializer.next(never, [&out](auto& /*error*/, const auto& all) { append_buffers(out, all); });
}

// A value may be any bytes: "nosniff" keeps a browser from running it as a page of this origin.
void add_type(Head& head, ContentType type) {
  switch (type) {
    case ContentType::kJson:
      return head.add("Content-Type", "application/json");
    case ContentType::kProblem:
      return head.add("Content-Type", "application/problem+json");
    case ContentType::kMetrics:
      return head.add("Content-Type", "text/plain; version=0.0.4; charset=utf-8");
    case ContentType::kEvents:
      head.add("Content-Type", "text/event-stream");
      return head.add("X-Accel-Buffering", "no");  // Otherwise nginx holds events back.
    case ContentType::kBytes:
      head.add("Content-Type", "application/octet-stream");
      return head.add("X-Content-Type-Options", "nosniff");
  }
}

// Who asked may keep an item, but asks again before using it: a 304 tells that it still holds. All
// else is of the moment. A cache that others share keeps nothing: values may be secret.
std::string_view cache_rule(const Response& r) {
  const bool is_item = r.etag && ((r.status == 200 && !r.counts_down) || r.status == 304);
  return is_item ? std::string_view("private, no-cache") : std::string_view("no-store");
}

// To a page of another origin a browser shows only what is named here.
void add_page_fields(Head& head, const Response& r) {
  head.add("Access-Control-Allow-Origin", r.origin);
  head.add("Access-Control-Expose-Headers",
           "Cairn-Revision, ETag, Idempotency-Replayed, Retry-After, Cairn-Read-Path, "
           "Cairn-Max-Age, Cairn-Ordered-Writes, Server-Timing, WWW-Authenticate, Cairn-Leader");
  // An EventSource can show only a cookie or a certificate, and needs this field for them.
  if (r.type == ContentType::kEvents) head.add("Access-Control-Allow-Credentials", "true");
  if (r.took) head.add("Timing-Allow-Origin", r.origin);
  if (!r.preflight) return;
  head.add("Access-Control-Allow-Methods", r.allow);
  head.add("Access-Control-Allow-Headers",
           "Cairn-Min-Revision, Content-Type, Idempotency-Key, If-Match, If-None-Match, If-Fence, "
           "Last-Event-ID, traceparent, tracestate, Cairn-Timeout, Authorization");
  head.add("Access-Control-Max-Age", "600");
}

// A phase may have come from a peer, so only bytes that cannot end the field or a part of it pass.
void append_timing_text(std::string& out, std::string_view text, bool quoted) {
  for (const char c : text) {
    const bool in_quotes = c >= 0x20 && c < 0x7F && c != '"' && c != '\\';
    out += (quoted ? in_quotes : is_token_byte(c)) ? c : '_';
  }
}

std::string server_timing(const kv::Timing* timing, std::chrono::microseconds total) {
  std::string out;
  if (timing != nullptr) {
    for (const kv::Phase& phase : timing->phases) {
      append_timing_text(out, phase.name, false);
      out += ";dur=";
      append_milliseconds(out, phase.duration);
      if (!phase.detail.empty()) {
        out += ";desc=\"";
        append_timing_text(out, phase.detail, true);
        out += '"';
      }
      out += ", ";
    }
  }
  out += "total;dur=";
  append_milliseconds(out, total);
  return out;
}

/// Adds what the store has said beside the body.
void add_store_fields(Head& head, const Response& r) {
  if (r.etag) head.add("ETag", "\"", *r.etag, "\"");
  if (r.revision != 0) head.add("Cairn-Revision", r.revision);
  if (r.orders_writes) head.add("Cairn-Ordered-Writes", "true");
  if (r.served) head.add("Cairn-Read-Path", kv::name_of(r.served->path));
  if (r.served && r.served->age) head.add("Cairn-Max-Age", std::to_string(r.served->age->count()));
  if (!r.leader.empty()) head.add("Cairn-Leader", r.leader);
  if (r.took) head.add("Server-Timing", server_timing(r.timing.get(), *r.took));
}

}  // namespace

void append_response(std::string& out, const Response& r, std::string_view date, bool head_only,
                     bool close) {
  Head head;
  head.result(static_cast<unsigned>(r.status));
  head.add("Date", date);
  head.add("Cache-Control", cache_rule(r));
  const bool unchanged = r.status == 304;  // It has no body, and says nothing of one.
  for (const Field& field : r.own_fields) head.add(field.name, field.value);
  if (r.own_fields.empty() && !unchanged) add_type(head, r.type);
  add_store_fields(head, r);
  if (r.status == 401) head.add("WWW-Authenticate", "Bearer realm=\"cairn\"");
  if (r.replayed) head.add("Idempotency-Replayed", "true");
  if (r.retry_after != 0) head.add("Retry-After", r.retry_after);
  if (r.allow != nullptr) head.add("Allow", r.allow);
  if (!r.origin.empty()) add_page_fields(head, r);
  head.keep_alive(!close);
  if (r.stream) {
    head.chunked(!r.until_close);
  } else if (!unchanged) {
    head.content_length(r.body.size());
  }
  append_head(out, head);
  if (!head_only) out += r.body;
}

void append_continue(std::string& out) {
  Head head;
  head.result(boost::beast::http::status::continue_);
  append_head(out, head);
}

void append_chunk(std::string& out, std::string_view piece) {
  if (piece.empty()) return append_buffers(out, boost::beast::http::make_chunk_last());
  append_buffers(
      out, boost::beast::http::make_chunk(boost::asio::const_buffer(piece.data(), piece.size())));
}

std::string imf_date(std::int64_t unix_seconds) {
  static constexpr const char* kDays[] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
  static constexpr const char* kMonths[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                            "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  // gmtime_r() would count the leap seconds of a TZ such as right/UTC.
  const std::chrono::sys_seconds time{std::chrono::seconds{unix_seconds}};
  const auto day = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(day);
  const auto second = static_cast<int>((time - day).count());
  char text[64];
  const int n = std::snprintf(
      text, sizeof text, "%s, %02u %s %04d %02d:%02d:%02d GMT",
      kDays[std::chrono::weekday(day).c_encoding()], static_cast<unsigned>(date.day()),
      kMonths[static_cast<unsigned>(date.month()) - 1], static_cast<int>(date.year()),
      second / 3600, second / 60 % 60, second % 60);
  return std::string(text, static_cast<std::size_t>(n));
}

}  // namespace cairn::http
