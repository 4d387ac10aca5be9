#include "tools/lib/client/http_message.h"

#include <algorithm>
#include <boost/beast/core/buffers_to_string.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <stdexcept>

#include "http/text/encodings.h"
#include "net/address.h"
#include "tools/lib/text/units.h"

namespace cairn::tools {
namespace {

constexpr std::uint32_t kHeadMax = 64 << 10;
/// The longest field value that Beast stores. What it throws beyond that depends on its version.
constexpr std::size_t kFieldValueMax = 65'533;
constexpr std::uint64_t kBodyMax = 256u << 20;

bool unreserved(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
         c == '.' || c == '_' || c == '~' || c == '/';
}

bool equal_ignoring_case(std::string_view a, std::string_view b) {
  return boost::beast::iequals({a.data(), a.size()}, {b.data(), b.size()});
}

/// Reads an endpoint that may have a path, if it has a scheme.
std::optional<Endpoint> parse_url(std::string_view text) {
  const std::size_t scheme = text.find("://");
  const std::size_t slash = scheme == text.npos ? scheme : text.find('/', scheme + 3);
  auto endpoint = parse_endpoint(text.substr(0, slash));
  if (!endpoint || slash == text.npos) return endpoint;
  std::string_view path = text.substr(slash);
  while (path.ends_with('/')) path.remove_suffix(1);
  if (!std::ranges::all_of(path, [](char c) { return unreserved(c) || c == '%'; }))
    return std::nullopt;
  // A URL that was copied from curl or from the console names a route of the API itself.
  if (path == "/v1" || path.starts_with("/v1/") || path == "/ui") return std::nullopt;
  endpoint->path = path;
  return endpoint;
}

}  // namespace

bool Endpoint::is_loopback() const {
  return host == "localhost" || host == "::1" ||
         (host.starts_with("127.") && host.find_first_not_of("0123456789.") == std::string::npos);
}

std::string Endpoint::authority() const {
  const std::string name = host.find(':') == std::string::npos ? host : "[" + host + "]";
  return name + ":" + std::to_string(port);
}

std::string Endpoint::url() const {
  return (https ? "https://" : "http://") + authority() + path;
}

std::string Endpoint::named_host() const {
  return host_field.empty() ? authority() : host_field;
}

std::string Endpoint::head_fields() const {
  std::string lines = "Host: " + named_host() + "\r\n";
  if (!token.empty()) lines += "Authorization: Bearer " + token + "\r\n";
  for (const auto& [name, value] : fields) lines.append(name).append(": ").append(value) += "\r\n";
  return lines;
}

std::optional<Endpoint> parse_endpoint(std::string_view text) {
  const auto takes = [&text](std::string_view scheme) {
    const bool has = equal_ignoring_case(text.substr(0, scheme.size()), scheme);
    if (has) text.remove_prefix(scheme.size());
    return has;
  };
  const bool http = takes("http://");
  const bool https = !http && takes("https://");
  if (text.ends_with('/')) text.remove_suffix(1);
  auto address = net::parse_dialable(text);
  if (!address || address->host.find('@') != std::string::npos) return std::nullopt;
  return Endpoint{.host = std::move(address->host),
                  .port = address->port,
                  .https = https,
                  .names_scheme = http || https};
}

std::optional<std::string> parse_endpoints(std::string_view text,
                                           std::vector<Endpoint>& endpoints) {
  for (const std::string& part : split_list(text)) {
    // What stands before an @ may be a password, and is not repeated.
    if (part.find('@') != std::string::npos) return "an endpoint takes no user name or password";
    auto endpoint = parse_url(part);
    if (!endpoint) return "\"" + part + "\" is no endpoint, such as http://127.0.0.1:8001";
    endpoints.push_back(std::move(*endpoint));
  }
  if (endpoints.empty()) return "no endpoint is given";
  return std::nullopt;
}

std::string percent_encode(std::string_view bytes) {
  std::string out;
  for (std::size_t slash = 0; (slash = bytes.find('/')) != bytes.npos;
       bytes.remove_prefix(slash + 1)) {
    http::append_percent_encoded(out, bytes.substr(0, slash));
    out += '/';
  }
  http::append_percent_encoded(out, bytes);
  return out;
}

std::string HttpRequest::bytes(const Endpoint& endpoint) const {
  namespace http = boost::beast::http;
  http::request<http::empty_body> head;
  head.method_string(method);
  head.target(endpoint.path + target);
  const auto add = [&head](const std::string& name, const std::string& value) {
    if (value.size() > kFieldValueMax) throw std::length_error(name + " is too long");
    head.insert(name, value);
  };
  add("Host", endpoint.named_host());
  if (!endpoint.token.empty()) add("Authorization", "Bearer " + endpoint.token);
  for (const auto& [name, value] : endpoint.fields) add(name, value);
  for (const auto& [name, value] : fields) add(name, value);
  if (!body.empty() || method == "PUT" || method == "POST") head.content_length(body.size());
  const http::fields::writer writer(head, head.version(), head.method());
  return boost::beast::buffers_to_string(writer.get()) + body;
}

std::string_view HttpResponse::field(std::string_view name) const {
  for (const auto& [known, value] : fields)
    if (equal_ignoring_case(known, name)) return value;
  return {};
}

struct ResponseReader::Parser
    : boost::beast::http::response_parser<boost::beast::http::string_body> {
  explicit Parser(bool to_head) {
    header_limit(kHeadMax);
    body_limit(kBodyMax);
    skip(to_head);
  }

  /// Takes the place of the body, once on_chunk_body() has been told so.
  std::size_t operator()(std::uint64_t, boost::beast::string_view piece,
                         boost::beast::error_code& error) const {
    if (!(*sink)({piece.data(), piece.size()})) error = boost::beast::http::error::bad_chunk;
    return piece.size();
  }

  const Sink* sink = nullptr;
  std::size_t head_bytes = 0;
};

ResponseReader::ResponseReader() = default;
ResponseReader::~ResponseReader() = default;
ResponseReader::ResponseReader(ResponseReader&&) noexcept = default;
ResponseReader& ResponseReader::operator=(ResponseReader&&) noexcept = default;

void ResponseReader::clear() {
  buffer_.clear();
  parser_.reset();
}

ResponseReader::Outcome ResponseReader::next(HttpResponse& response, bool to_head) {
  for (;;) {
    if (const Outcome outcome = parse(to_head); outcome != Outcome::kAnswer) return outcome;
    take(response);
    if (response.status >= 200) return Outcome::kAnswer;  // not 100 Continue and its like
  }
}

ResponseReader::Outcome ResponseReader::end(HttpResponse& response) {
  if (!parser_ || !parser_->is_header_done() || !parser_->need_eof()) return Outcome::kBroken;
  take(response);
  return Outcome::kAnswer;
}

ResponseReader::Outcome ResponseReader::parse(bool to_head) {
  if (!parser_) parser_ = std::make_unique<Parser>(to_head);
  Parser& parser = *parser_;
  parser.sink = &sink_;
  boost::beast::error_code error;
  std::size_t used = 0;
  while (!error && !parser.is_done() && used < buffer_.size()) {
    const bool in_head = !parser.is_header_done();
    // Beast throws on a field of more than 64 KiB, so it never sees that much at once.
    const auto window = boost::asio::buffer(boost::asio::buffer(buffer_) + used, kHeadMax);
    const std::size_t taken = parser.put(window, error);
    used += taken;
    if (in_head && (parser.head_bytes += taken) > kHeadMax) return Outcome::kBroken;
    if (in_head && !error && sink_ && parser.is_header_done() && parser.chunked() &&
        parser.get().result_int() < 300) {
      parser.body_limit(boost::none);
      parser.on_chunk_body(parser);
    }
  }
  buffer_.erase(0, used);
  if (parser.is_done()) return Outcome::kAnswer;
  const bool broken = error && error != boost::beast::http::error::need_more;
  // Beast does not bound the line of a chunk, nor the trailer.
  return broken || buffer_.size() > kHeadMax ? Outcome::kBroken : Outcome::kNeedMore;
}

void ResponseReader::take(HttpResponse& response) {
  auto& message = parser_->get();
  response = {static_cast<int>(message.result_int()),
              {},
              std::move(message.body()),
              !parser_->keep_alive()};
  for (const auto& field : message)
    response.fields.emplace_back(field.name_string(), field.value());
  parser_.reset();
}

}  // namespace cairn::tools
