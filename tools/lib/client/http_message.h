// HTTP/1.1 from the client's side: endpoints, requests as bytes, answers out of bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::net {
class TlsContext;
}

namespace cairn::tools {

struct Endpoint {
  std::string host;  // without brackets
  std::uint16_t port = 0;
  bool https = false;
  std::shared_ptr<net::TlsContext> tls{};  // secure_endpoints() sets it where `https` is true
  std::string token{};                     // A secret that every request shows; empty: none.
  /// If it is set, it is asked after a 401 for the token that holds now. Empty: there is none.
  std::function<std::string()> reread_token{};
  std::string path{};  // A proxy serves the API below it. It has no slash at its end.
  /// Further fields of every request, which may hold secrets.
  std::vector<std::pair<std::string, std::string>> fields{};
  std::string host_field{};  // if Host is to differ from the address
  bool names_scheme = false;
  /// Set on a plain endpoint on loopback if the user has asked for TLS. The other nodes that it
  /// tells of are then reached with this context, unless they are on loopback too.
  std::shared_ptr<net::TlsContext> tls_beyond_loopback{};

  [[nodiscard]] bool is_loopback() const;
  [[nodiscard]] std::string authority() const;  // host:port
  [[nodiscard]] std::string url() const;
  [[nodiscard]] std::string named_host() const;  // the value of Host
  /// Returns the lines that every request to it has: Host, any token, and `fields`.
  [[nodiscard]] std::string head_fields() const;
};

/// "http://host:port", "https://host:port" or "host:port", an IPv6 address in brackets.
[[nodiscard]] std::optional<Endpoint> parse_endpoint(std::string_view text);
/// A list with commas, whose URLs may have a path. An error names the entry that is none.
[[nodiscard]] std::optional<std::string> parse_endpoints(std::string_view text,
                                                         std::vector<Endpoint>& endpoints);

/// Lets any bytes be a key in a path or query. Slashes stay, since some proxies refuse %2F.
[[nodiscard]] std::string percent_encode(std::string_view bytes);

struct HttpRequest {
  std::string method = "GET";
  std::string target = "/";
  std::vector<std::pair<std::string, std::string>> fields;
  std::string body;

  /// Has Beast write it. Throws std::length_error for a field of about 64 KiB or more.
  [[nodiscard]] std::string bytes(const Endpoint& endpoint) const;
};

struct HttpResponse {
  int status = 0;
  std::vector<std::pair<std::string, std::string>> fields;
  std::string body;
  bool closes = false;  // no further answer comes on this connection

  /// The value of the first field with this name, in any case; empty: none.
  [[nodiscard]] std::string_view field(std::string_view name) const;
};

/// Cuts a stream of bytes into answers, with Beast's parser.
class ResponseReader {
 public:
  ResponseReader();
  ~ResponseReader();
  ResponseReader(ResponseReader&&) noexcept;
  ResponseReader& operator=(ResponseReader&&) noexcept;

  void feed(const char* data, std::size_t size) { buffer_.append(data, size); }
  enum class Outcome { kNeedMore, kAnswer, kBroken };
  /// The next answer, if all of it is there. `to_head`: it answers a HEAD and has no body.
  Outcome next(HttpResponse& response, bool to_head = false);
  /// The connection has ended: an answer without a length ends here.
  Outcome end(HttpResponse& response);
  void clear();
  /// The chunks of a good answer go here instead of into its body, in pieces of any size as they
  /// arrive. Returning false breaks the answer off.
  using Sink = std::function<bool(std::string_view)>;
  void set_sink(Sink sink) { sink_ = std::move(sink); }

 private:
  struct Parser;
  [[nodiscard]] Outcome parse(bool to_head);
  void take(HttpResponse& response);

  std::string buffer_;              // what the parser has not consumed
  std::unique_ptr<Parser> parser_;  // of the answer that is being read
  Sink sink_;
};

}  // namespace cairn::tools
