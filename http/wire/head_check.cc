#include "http/wire/head_check.h"

#include <algorithm>
#include <utility>

#include "http/text/grammar.h"
#include "http/text/json_text.h"
#include "http/wire/field_rules.h"

namespace cairn::http {
namespace {

constexpr std::size_t kMethodBytesMax = 24;
constexpr std::size_t kRequestLineSlack = kMethodBytesMax + sizeof "  HTTP/1.1\r\n";
constexpr std::size_t kLengthDigitsMax = 18;  // below 2^63

bool has_only_target_bytes(std::string_view text) {
  const auto is_allowed = [](unsigned char c) { return c > 0x20 && c != 0x7F && c != '#'; };
  return std::ranges::all_of(text, is_allowed) && is_utf8(text);
}

// For who came by a name that this node does not know as its own: a container's, or a proxy's.
std::string way_out(std::string_view host) {
  const std::string name(host_name(host));
  return "Host is " + name + ", a name that this node does not know as its own: start it with " +
         "--allow-host " + name +
         ", or in C++ with ServerOptions::allowed_hosts, or let Host be localhost or an address";
}

// Looks at one head, line by line. Each step returns false once refused.
class Checker {
 public:
  Checker(const ServerOptions& limits, const HostPolicy& policy)
      : limits_(limits), policy_(policy) {}

  HeadVerdict run(std::string_view head) {
    std::string_view line = take_line(head);
    if (request_line(line)) {
      while (!head.empty()) {
        line = take_line(head);
        if (line.empty()) break;
        if (!field(line)) return std::move(verdict_);
      }
      conclude();
    }
    return std::move(verdict_);
  }

 private:
  // The scanner has seen that every line ends with CRLF.
  static std::string_view take_line(std::string_view& head) {
    const std::size_t end = std::min(head.find('\n'), head.size());
    std::string_view line = head.substr(0, end);
    head.remove_prefix(std::min(end + 1, head.size()));
    if (!line.empty() && line.back() == '\r') line.remove_suffix(1);
    return line;
  }

  bool refuse(Code code, std::string detail) {
    verdict_.refusal = Refusal{code, std::move(detail), is_write_method(out().method)};
    return false;
  }
  bool bad(std::string detail) { return refuse(Code::kBadRequest, std::move(detail)); }
  CheckedHead& out() { return verdict_.head; }

  bool request_line(std::string_view line) {
    const std::size_t space = line.find(' ');
    if (space == std::string_view::npos) return bad("the request line has no target");
    const std::string_view method = line.substr(0, space);
    if (method.size() > kMethodBytesMax || !is_token(method)) return bad("the method is malformed");
    out().method = method;
    line.remove_prefix(space + 1);
    const std::size_t last = line.find(' ');
    if (last == std::string_view::npos) return bad("the request line has no HTTP version");
    out().request_target = line.substr(0, last);
    const std::string_view version = line.substr(last + 1);
    if (version == "HTTP/1.0") {
      out().http_1_0 = true;
      out().keep_alive = false;
    } else if (version != "HTTP/1.1") {
      return bad("the HTTP version is neither 1.1 nor 1.0");
    }
    return target(out().request_target);
  }

  bool target(std::string_view text) {
    if (text.size() > limits_.target_bytes_max) {
      return refuse(Code::kUriTooLong, "the request target is too long");
    }
    if (!has_only_target_bytes(text)) {
      return bad("the request target has bytes that must be percent-encoded");
    }
    constexpr std::string_view kScheme = "http://";
    if (equal_no_case(text.substr(0, kScheme.size()), kScheme)) {
      text.remove_prefix(kScheme.size());
      const std::size_t end = std::min(text.find_first_of("/?"), text.size());
      authority_ = text.substr(0, end);
      text.remove_prefix(end);
      if (text.empty()) text = out().method == "OPTIONS" ? "*" : "/";
    }
    const bool is_server = text == "*" && out().method == "OPTIONS";
    if (!is_server && !text.starts_with('/')) return bad("the request target is not a path");
    out().target = text;
    return true;
  }

  bool field(std::string_view line) {
    if (line.front() == ' ' || line.front() == '\t') return bad("a header field is folded");
    const std::size_t colon = line.find(':');
    if (colon == std::string_view::npos) return bad("a header field has no colon");
    const std::string_view name = line.substr(0, colon);
    if (!is_token(name)) return bad("a header field's name is malformed");
    const std::string_view value = trim(line.substr(colon + 1));
    if (auto why = refuse_field(out().method, name, value)) return bad(std::move(*why));
    switch (name.size()) {
      case 4:
        return !equal_no_case(name, "host") || host(value);
      case 6:
        if (equal_no_case(name, "origin")) return origin(value);
        return !equal_no_case(name, "expect") || expect(value);
      case 10:
        return !equal_no_case(name, "connection") || connection(value);
      case 14:
        return !equal_no_case(name, "content-length") || content_length(value);
      case 17:
        return !equal_no_case(name, "transfer-encoding") || transfer_encoding(value);
      default:
        return true;
    }
  }

  bool host(std::string_view value) {
    if (host_) return bad("Host stands twice");
    host_ = value;
    return true;
  }

  bool origin(std::string_view value) {
    if (origin_) return bad("Origin stands twice");
    origin_ = value;
    return true;
  }

  bool expect(std::string_view value) {
    if (!equal_no_case(value, "100-continue")) return bad("Expect is not 100-continue");
    out().expect_continue = true;
    return true;
  }

  bool connection(std::string_view value) {
    while (!value.empty()) {
      const std::size_t comma = std::min(value.find(','), value.size());
      if (equal_no_case(trim(value.substr(0, comma)), "close")) out().keep_alive = false;
      value.remove_prefix(std::min(comma + 1, value.size()));
    }
    return true;
  }

  bool content_length(std::string_view value) {
    if (has_length_) return bad("Content-Length stands twice");
    has_length_ = true;
    if (value.empty()) return bad("Content-Length is empty");
    if (value.size() > kLengthDigitsMax) return bad("Content-Length is out of range");
    std::uint64_t n = 0;
    for (const char c : value) {
      if (c < '0' || c > '9') return bad("Content-Length is not a number");
      n = n * 10 + static_cast<std::uint64_t>(c - '0');
    }
    out().content_length = n;
    out().length_digits = value;
    return true;
  }

  bool transfer_encoding(std::string_view value) {
    if (out().chunked) return bad("Transfer-Encoding stands twice");
    if (!equal_no_case(value, "chunked")) return bad("Transfer-Encoding is not exactly chunked");
    out().chunked = true;
    return true;
  }

  void conclude() {
    CheckedHead& head = out();
    if (head.chunked && has_length_) {
      return (void)bad("both Transfer-Encoding and Content-Length");
    }
    if (head.chunked && head.http_1_0) return (void)bad("Transfer-Encoding in HTTP/1.0");
    if (head.http_1_0) head.expect_continue = false;  // 1.0 knows no interim answer
    if (!hosts()) return;
    head.origin = origin_.value_or("");
    if (head.content_length > body_limit(head.target, limits_)) {
      return (void)refuse(Code::kTooLarge, body_too_large(body_limit(head.target, limits_)));
    }
  }

  // A target that names a host outweighs Host (RFC 9112, 3.2.2), which must be one all the same.
  // HTTP/1.0 knows neither.
  bool hosts() {
    if (!host_ && !out().http_1_0) return bad("Host is missing");
    if (authority_ && host_ && policy_.host(*host_) == HostVerdict::kMalformed) {
      return bad("Host is malformed");
    }
    const auto named = authority_ ? authority_ : host_;
    switch (named ? policy_.host(*named) : HostVerdict::kAllowed) {
      case HostVerdict::kAllowed:
        break;
      case HostVerdict::kMalformed:
        return bad("Host, or the host in the request target, is malformed");
      case HostVerdict::kForeign:
        return refuse(Code::kMisdirected, way_out(*named));
    }
    if (origin_ && !policy_.origin_allowed(*origin_, named.value_or(""))) {
      return refuse(Code::kOriginRefused, "pages of that origin may not use this server");
    }
    return true;
  }

  const ServerOptions& limits_;
  const HostPolicy& policy_;
  HeadVerdict verdict_;
  std::optional<std::string_view> host_, origin_, authority_;
  bool has_length_ = false;
};

}  // namespace

bool is_path_target(std::string_view target) noexcept {
  return !target.empty() && target.front() == '/' && has_only_target_bytes(target);
}

std::size_t body_limit(std::string_view target, const ServerOptions& limits) noexcept {
  const bool is_txn = target == "/v1/txn" || target.starts_with("/v1/txn?");
  return is_txn ? limits.txn_body_bytes_max : limits.body_bytes_max;
}

std::string body_too_large(std::size_t limit) {
  return "the body is over the limit of " + std::to_string(limit) + " bytes";
}

bool is_write_method(std::string_view method) noexcept {
  return method == "PUT" || method == "DELETE" || method == "POST" || method == "PATCH";
}

HeadScanner::Result HeadScanner::refuse(Code code, const char* detail) {
  refusal_ = Refusal{code, detail, false};
  return Result::kRefused;
}

HeadScanner::Result HeadScanner::end_line() {
  if (first_line_ == 0) {
    first_line_ = position_;
  } else if (++fields_ > limits_->fields_max) {
    return refuse(Code::kHeaderTooLarge, "there are too many header fields");
  }
  line_start_ = position_;
  return Result::kMore;
}

HeadScanner::Result HeadScanner::check_sizes(std::string_view in) {
  if (first_line_ == 0) {
    const std::string_view begin = in.substr(0, kMethodBytesMax + 1);
    if (position_ > kMethodBytesMax && begin.find(' ') == std::string_view::npos) {
      return refuse(Code::kBadRequest, "the method is malformed");
    }
    if (position_ > limits_->target_bytes_max + kRequestLineSlack) {
      return refuse(Code::kUriTooLong, "the request target is too long");
    }
  } else if (position_ - first_line_ > limits_->head_bytes_max + 2) {
    return refuse(Code::kHeaderTooLarge, "the header fields are too large");
  }
  return Result::kMore;
}

HeadScanner::Result HeadScanner::scan(std::string_view in) {
  while (position_ < in.size()) {
    if (after_cr_) {
      if (in[position_] != '\n') return refuse(Code::kBadRequest, "a CR stands alone");
      after_cr_ = false;
      ++position_;
      if (position_ - line_start_ == 2) {
        if (first_line_ == 0) return refuse(Code::kBadRequest, "the request line is empty");
        const Result sizes = check_sizes(in);
        return sizes == Result::kMore ? Result::kDone : sizes;
      }
      if (const Result r = end_line(); r != Result::kMore) return r;
      continue;
    }
    while (position_ < in.size() && is_head_byte(in[position_])) ++position_;
    if (const Result r = check_sizes(in); r != Result::kMore) return r;
    if (position_ == in.size()) break;
    if (in[position_] == '\n') return refuse(Code::kBadRequest, "an LF stands alone");
    if (in[position_] != '\r') return refuse(Code::kBadRequest, "a control byte in the head");
    after_cr_ = true;
    ++position_;
  }
  return Result::kMore;
}

HeadVerdict check_head(std::string_view head, const ServerOptions& limits,
                       const HostPolicy& policy) {
  return Checker(limits, policy).run(head);
}

}  // namespace cairn::http
