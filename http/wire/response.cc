#include "http/wire/response.h"

#include <chrono>
#include <cstdio>

#include "http/text/grammar.h"
#include "http/text/json_text.h"
#include "http/text/times.h"

namespace cairn::http {
namespace {

std::string_view status_line(int status) {
  switch (status) {
    case 200:
      return "HTTP/1.1 200 OK\r\n";
    case 202:
      return "HTTP/1.1 202 Accepted\r\n";
    case 302:
      return "HTTP/1.1 302 Found\r\n";
    case 304:
      return "HTTP/1.1 304 Not Modified\r\n";
    case 400:
      return "HTTP/1.1 400 Bad Request\r\n";
    case 401:
      return "HTTP/1.1 401 Unauthorized\r\n";
    case 403:
      return "HTTP/1.1 403 Forbidden\r\n";
    case 404:
      return "HTTP/1.1 404 Not Found\r\n";
    case 405:
      return "HTTP/1.1 405 Method Not Allowed\r\n";
    case 408:
      return "HTTP/1.1 408 Request Timeout\r\n";
    case 409:
      return "HTTP/1.1 409 Conflict\r\n";
    case 410:
      return "HTTP/1.1 410 Gone\r\n";
    case 412:
      return "HTTP/1.1 412 Precondition Failed\r\n";
    case 413:
      return "HTTP/1.1 413 Content Too Large\r\n";
    case 414:
      return "HTTP/1.1 414 URI Too Long\r\n";
    case 421:
      return "HTTP/1.1 421 Misdirected Request\r\n";
    case 422:
      return "HTTP/1.1 422 Unprocessable Content\r\n";
    case 429:
      return "HTTP/1.1 429 Too Many Requests\r\n";
    case 431:
      return "HTTP/1.1 431 Request Header Fields Too Large\r\n";
    case 501:
      return "HTTP/1.1 501 Not Implemented\r\n";
    case 503:
      return "HTTP/1.1 503 Service Unavailable\r\n";
    case 504:
      return "HTTP/1.1 504 Gateway Timeout\r\n";
    case 507:
      return "HTTP/1.1 507 Insufficient Storage\r\n";
    default:
      return "HTTP/1.1 500 Internal Server Error\r\n";
  }
}

// A value may be any bytes: "nosniff" keeps a browser from running it as a page of this origin.
std::string_view type_fields(ContentType type) {
  switch (type) {
    case ContentType::kJson:
      return "Content-Type: application/json\r\n";
    case ContentType::kProblem:
      return "Content-Type: application/problem+json\r\n";
    case ContentType::kMetrics:
      return "Content-Type: text/plain; version=0.0.4; charset=utf-8\r\n";
    case ContentType::kEvents:  // The second field keeps nginx from holding events back.
      return "Content-Type: text/event-stream\r\nX-Accel-Buffering: no\r\n";
    case ContentType::kBytes:
      break;
  }
  return "Content-Type: application/octet-stream\r\nX-Content-Type-Options: nosniff\r\n";
}

// Who asked may keep an item, but asks again before using it: a 304 tells that it still holds. All
// else is of the moment. A cache that others share keeps nothing: values may be secret.
std::string_view cache_field(const Response& r) {
  const bool is_item = r.etag && ((r.status == 200 && !r.counts_down) || r.status == 304);
  return is_item ? "Cache-Control: private, no-cache\r\n" : "Cache-Control: no-store\r\n";
}

// To a page of another origin a browser shows only what is named here.
void append_page_fields(std::string& out, const Response& r) {
  out += "Access-Control-Allow-Origin: ";
  out += r.origin;
  out +=
      "\r\nAccess-Control-Expose-Headers: "
      "Cairn-Revision, ETag, Idempotency-Replayed, Retry-After, Cairn-Read-Path, Cairn-Max-Age, "
      "Cairn-Ordered-Writes, Server-Timing, WWW-Authenticate, Cairn-Leader\r\n";
  // An EventSource can show only a cookie or a certificate, and needs this field for them.
  if (r.type == ContentType::kEvents) out += "Access-Control-Allow-Credentials: true\r\n";
  if (r.took) out += "Timing-Allow-Origin: " + r.origin + "\r\n";
  if (!r.preflight) return;
  out += "Access-Control-Allow-Methods: ";
  out += r.allow;
  out +=
      "\r\nAccess-Control-Allow-Headers: "
      "Cairn-Min-Revision, Content-Type, Idempotency-Key, If-Match, If-None-Match, If-Fence, "
      "Last-Event-ID, traceparent, tracestate, Cairn-Timeout, Authorization\r\n"
      "Access-Control-Max-Age: 600\r\n";
}

void append_served(std::string& out, const kv::Served& served) {
  out += "Cairn-Read-Path: ";
  out += kv::name_of(served.path);
  if (served.age) {
    out += "\r\nCairn-Max-Age: ";
    append_signed(out, served.age->count());
  }
  out += "\r\n";
}

// A phase may have come from a peer, so only bytes that cannot end the field or a part of it pass.
void append_timing_text(std::string& out, std::string_view text, bool quoted) {
  for (const char c : text) {
    const bool in_quotes = c >= 0x20 && c < 0x7F && c != '"' && c != '\\';
    out += (quoted ? in_quotes : is_token_byte(c)) ? c : '_';
  }
}

void append_server_timing(std::string& out, const kv::Timing* timing,
                          std::chrono::microseconds total) {
  out += "Server-Timing: ";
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
  out += "\r\n";
}

}  // namespace

void append_response(std::string& out, const Response& r, std::string_view date, bool head_only,
                     bool close) {
  using namespace std::string_view_literals;  // A plain literal is measured at each call.
  out += status_line(r.status);
  out += "Date: "sv;
  out += date;
  out += "\r\n"sv;
  out += cache_field(r);
  const bool unchanged = r.status == 304;  // it has no body, and says nothing of one
  if (!r.own_fields.empty()) {
    out += r.own_fields;
  } else if (!unchanged) {
    out += type_fields(r.type);
  }
  if (r.etag) {
    out += "ETag: \""sv;
    append_number(out, *r.etag);
    out += "\"\r\n"sv;
  }
  if (r.revision != 0) {
    out += "Cairn-Revision: "sv;
    append_number(out, r.revision);
    out += "\r\n"sv;
  }
  if (r.orders_writes) out += "Cairn-Ordered-Writes: true\r\n"sv;
  if (r.served) append_served(out, *r.served);
  if (!r.leader.empty()) {
    out += "Cairn-Leader: "sv;
    out += r.leader;
    out += "\r\n"sv;
  }
  if (r.took) append_server_timing(out, r.timing.get(), *r.took);
  if (r.status == 401) out += "WWW-Authenticate: Bearer realm=\"cairn\"\r\n"sv;
  if (r.replayed) out += "Idempotency-Replayed: true\r\n"sv;
  if (r.retry_after != 0) {
    out += "Retry-After: "sv;
    append_number(out, r.retry_after);
    out += "\r\n"sv;
  }
  if (r.allow != nullptr) {
    out += "Allow: "sv;
    out += r.allow;
    out += "\r\n"sv;
  }
  if (!r.origin.empty()) append_page_fields(out, r);
  if (close) out += "Connection: close\r\n"sv;
  if (r.stream) {
    out += r.until_close ? "\r\n"sv : "Transfer-Encoding: chunked\r\n\r\n"sv;
    return;
  }
  if (!unchanged) {
    out += "Content-Length: "sv;
    append_number(out, r.body.size());
    out += "\r\n"sv;
  }
  out += "\r\n"sv;
  if (!head_only) out += r.body;
}

void append_chunk(std::string& out, std::string_view piece) {
  char size[20];
  std::snprintf(size, sizeof size, "%zx\r\n", piece.size());
  out += size;
  out += piece;
  out += "\r\n";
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
