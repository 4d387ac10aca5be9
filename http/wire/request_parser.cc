#include "http/wire/request_parser.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "http/text/grammar.h"
#include "http/wire/bearer.h"
#include "http/wire/field_rules.h"
#include "http/wire/target.h"

namespace cairn::http {
namespace {

using Fault = boost::beast::http::error;

constexpr std::size_t kLengthDigitsMax = 18;  // below 2^63
constexpr const char* kFramedTwice = "both Transfer-Encoding and Content-Length";
constexpr const char* kLengthTwice = "Content-Length stands twice";
constexpr const char* kLengthMalformed = "Content-Length is not a number";
constexpr const char* kHeadFieldInTrailer = "a trailer is a field that must stand in the head";

struct SingleField {
  std::string_view name;
  std::optional<std::string> Fields::*value;
  const char* repeated;
};

constexpr std::array<SingleField, 5> kSingleFields{{
    {"Idempotency-Key", &Fields::idempotency_key, "Idempotency-Key stands twice"},
    {"Cairn-Min-Revision", &Fields::min_revision, "Cairn-Min-Revision stands twice"},
    {"Cairn-Timeout", &Fields::timeout, "Cairn-Timeout stands twice"},
    {"Last-Event-ID", &Fields::last_event_id, "Last-Event-ID stands twice"},
    {"If-Fence", &Fields::if_fence, "If-Fence stands twice"},
}};

Method method_of(boost::beast::http::verb verb) {
  using Verb = boost::beast::http::verb;
  switch (verb) {
    case Verb::get:
      return Method::kGet;
    case Verb::head:
      return Method::kHead;
    case Verb::put:
      return Method::kPut;
    case Verb::delete_:
      return Method::kDelete;
    case Verb::post:
      return Method::kPost;
    case Verb::options:
      return Method::kOptions;
    default:
      return Method::kOther;
  }
}

/// For a client that came by a name which this node does not know: a container's, or a proxy's.
std::string way_out(std::string_view host) {
  const std::string name(host_name(host));
  return "Host is " + name + ", a name that this node does not know as its own: start it with " +
         "--allow-host " + name +
         ", or in C++ with ServerOptions::allowed_hosts, or let Host be localhost or an address";
}

/// A list may come in several lines (RFC 9110, 5.3).
void add_to_list(std::optional<std::string>& list, std::string_view value) {
  if (list) {
    list->append(", ").append(value);
  } else {
    list.emplace(value);
  }
}

}  // namespace

RequestParser::RequestParser(const ServerOptions& limits, const HostPolicy& policy,
                             Request& request, std::vector<Field>* all_fields)
    : limits_(limits), policy_(policy), request_(request), all_fields_(all_fields) {
  // The callbacks have the limits, which differ by the part of the head and by the target.
  header_limit(std::numeric_limits<std::uint32_t>::max());
  body_limit(boost::none);
  if (all_fields != nullptr) all_fields->clear();
}

std::size_t RequestParser::read(std::string_view in) {
  in_ = in;
  const bool had_head = has_head_;
  eager(is_between_chunks());  // The trailers are one part with their chunk.
  Error error;
  const std::size_t used = put(boost::asio::const_buffer(in.data(), in.size()), error);
  if (error) {
    refuse(complaint_about(error));
  } else if (!had_head && static_cast<std::size_t>(in.data() + used - fields_begin_) >
                              limits_.head_bytes_max + 2) {
    refuse("the header fields are too large", Code::kHeaderTooLarge);
  }
  return used;
}

const char* RequestParser::complaint_about(const Error& error) const {
  const bool is_framing =
      error == Fault::bad_content_length || error == Fault::bad_transfer_encoding;
  if (has_head_) return is_framing ? kHeadFieldInTrailer : "the chunked body is malformed";
  if (error == Fault::bad_method) return "the request line needs a method, a space and a target";
  if (error == Fault::bad_target) return "the request line has no HTTP version";
  if (error == Fault::bad_version) return "the HTTP version is neither 1.1 nor 1.0";
  if (error == Fault::bad_field) return "a header field's name is malformed, or has no colon";
  if (error == Fault::bad_value) return "Connection is not a list of words";
  if (error == Fault::multiple_content_length) return kLengthTwice;
  if (error == Fault::bad_content_length) return chunked() ? kFramedTwice : kLengthMalformed;
  if (error == Fault::bad_transfer_encoding)
    return chunked() ? "Transfer-Encoding stands twice" : kFramedTwice;
  return "the head is malformed";
}

/// The first refusal counts.
void RequestParser::refuse(std::string detail, Code code) {
  if (!refusal_) refusal_ = Refusal{code, std::move(detail)};
}

void RequestParser::stop_if_refused(Error& error) const {
  if (refusal_) error = Fault::bad_value;
}

// --- the head ----------------------------------------------------------------------------------

void RequestParser::on_request_impl(boost::beast::http::verb verb, Text method, Text target,
                                    int version, Error& error) {
  method_ = method;
  fields_begin_ = target.end() + std::string_view(" HTTP/1.1\r\n").size();
  request_.method = method_of(verb);
  request_.http_1_0 = version == 10;
  if (method.size() > kMethodBytesMax) refuse("the method is malformed");
  take_target(target);
  stop_if_refused(error);
}

void RequestParser::take_target(std::string_view target) {
  if (target.size() > limits_.target_bytes_max)
    return refuse("the request target is too long", Code::kUriTooLong);
  if (!has_only_target_bytes(target))
    return refuse("the request target has bytes that must be percent-encoded");
  const bool is_options = request_.method == Method::kOptions;
  constexpr std::string_view kScheme = "http://";
  if (target.front() != '/' && equal_no_case(target.substr(0, kScheme.size()), kScheme)) {
    target.remove_prefix(kScheme.size());
    authority_ = target.substr(0, target.find_first_of("/?"));
    target.remove_prefix(authority_->size());
    if (target.empty()) target = is_options ? "*" : "/";
  }
  if (target.front() != '/' && !(is_options && target == "*"))
    return refuse("the request target is not a path");
  request_.target = target;
}

void RequestParser::on_field_impl(Name name, Text name_text, Text value, Error& error) {
  const Field field{name_text, value};
  if (has_head_) {
    if (!may_be_trailer(field.name)) refuse(kHeadFieldInTrailer);
    return stop_if_refused(error);
  }
  // Beast has joined the lines of a folded field, and has seen the byte after its last.
  const auto at = static_cast<std::size_t>(field.name.data() - in_.data());
  if (is_blank(in_[in_.find('\n', at) + 1])) refuse("a header field is folded");
  if (++fields_ > limits_.fields_max)
    refuse("there are too many header fields", Code::kHeaderTooLarge);
  take_field(name, field);
  if (all_fields_ != nullptr) all_fields_->push_back(field);
  stop_if_refused(error);
}

void RequestParser::take_field(Name name, Field field) {
  const std::string_view value = field.value;
  switch (name) {
    case Name::host:
      if (std::exchange(host_, value)) refuse("Host stands twice");
      return;
    case Name::origin:
      if (std::exchange(origin_, value)) refuse("Origin stands twice");
      return;
    case Name::expect:
      expects_continue_ = equal_no_case(value, "100-continue");
      if (!expects_continue_) refuse("Expect is not 100-continue");
      return;
    case Name::content_length:
    case Name::transfer_encoding:
      return take_framing(name, value);
    case Name::if_match:
      return add_to_list(request_.fields.if_match, value);
    case Name::if_none_match:
      return add_to_list(request_.fields.if_none_match, value);
    case Name::authorization:
      if (!request_.token.empty()) repeated_ = "Authorization stands twice";
      request_.token = bearer_token(value);
      return;
    case Name::accept:
      request_.fields.accepts_events |= value.contains("text/event-stream");
      request_.fields.accepts_html |= value.contains("text/html");
      return;
    case Name::cookie:
      if (request_.cookie.empty()) request_.cookie = cookie_token(value);
      return;
    default:
      return take_other_field(field);
  }
}

/// Beast takes a length that is repeated or a list, and passes over codings that it does not know.
void RequestParser::take_framing(Name name, std::string_view value) {
  if (name == Name::transfer_encoding) {
    if (!equal_no_case(value, "chunked")) refuse("Transfer-Encoding is not exactly chunked");
    return;
  }
  if (std::exchange(has_length_, true)) refuse(kLengthTwice);
  if (value.size() > kLengthDigitsMax) refuse("Content-Length is out of range");
  if (value.contains(',')) refuse(kLengthMalformed);
}

void RequestParser::take_other_field(Field field) {
  for (const SingleField& single : kSingleFields) {
    if (!equal_no_case(field.name, single.name)) continue;
    if (std::exchange(request_.fields.*single.value, field.value)) repeated_ = single.repeated;
    return;
  }
  if (equal_no_case(field.name, "traceparent")) {
    const auto parent = kv::TraceParent::parse(field.value);
    request_.fields.trace = parent && !request_.fields.trace ? *parent : kv::TraceParent();
  } else if (auto why = refuse_field(method_, field.name, field.value)) {
    refuse(std::move(*why));
  }
}

void RequestParser::on_header_impl(Error& error) {
  check_head();
  has_head_ = !refusal_;
  stop_if_refused(error);
}

void RequestParser::check_head() {
  if (chunked() && request_.http_1_0) return refuse("Transfer-Encoding in HTTP/1.0");
  check_hosts();
  if (refusal_) return;
  if (origin_) request_.origin = *origin_;
  request_.keep_alive = keep_alive() && !request_.http_1_0;
  if (has_length_ && content_length().value_or(0) > body_bytes_max()) refuse_body();
  if (repeated_ != nullptr) refuse(repeated_);
}

/// A target that names a host outweighs Host (RFC 9112, 3.2.2), which must still be well formed.
/// HTTP/1.0 needs neither.
void RequestParser::check_hosts() {
  if (!host_ && !request_.http_1_0) return refuse("Host is missing");
  if (authority_ && host_ && policy_.host(*host_) == HostVerdict::kMalformed)
    return refuse("Host is malformed");
  const auto named = authority_ ? authority_ : host_;
  switch (named ? policy_.host(*named) : HostVerdict::kAllowed) {
    case HostVerdict::kAllowed:
      break;
    case HostVerdict::kMalformed:
      return refuse("Host, or the host in the request target, is malformed");
    case HostVerdict::kForeign:
      return refuse(way_out(named.value_or("")), Code::kMisdirected);
  }
  if (origin_ && !policy_.origin_allowed(*origin_, named.value_or("")))
    refuse("pages of that origin may not use this server", Code::kOriginRefused);
}

// --- the body ----------------------------------------------------------------------------------

std::size_t RequestParser::body_bytes_max() const {
  const std::string_view target = request_.target;
  const bool is_txn = target == "/v1/txn" || target.starts_with("/v1/txn?");
  return is_txn ? limits_.txn_body_bytes_max : limits_.body_bytes_max;
}

void RequestParser::refuse_body() {
  refuse("the body is over the limit of " + std::to_string(body_bytes_max()) + " bytes",
         Code::kTooLarge);
}

std::size_t RequestParser::on_body_impl(Text body, Error& /*error*/) {
  request_.body.append(body.data(), body.size());
  return body.size();
}

void RequestParser::on_chunk_header_impl(std::uint64_t size, Text /*extensions*/, Error& error) {
  chunk_left_ = size;
  if (size > body_bytes_max() - request_.body.size()) refuse_body();
  stop_if_refused(error);
}

std::size_t RequestParser::on_chunk_body_impl(std::uint64_t left, Text body, Error& error) {
  chunk_left_ = left - body.size();
  return on_body_impl(body, error);
}

}  // namespace cairn::http
