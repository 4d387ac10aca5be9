// One kept-alive connection and plain, waiting calls: what a command line tool needs.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "net/loop/socket.h"
#include "net/tls/tls_session.h"
#include "tools/lib/client/http_message.h"

namespace cairn::tools {

/// It is enough for the system's resolver to pass over a name server that is down.
inline constexpr std::chrono::seconds kLookupTimeout{7};

/// What became of a request.
struct Exchange {
  std::optional<HttpResponse> response;
  std::string error;       // why there is no response
  bool connected = false;  // false: the server cannot have seen the request
};

class HttpClient {
 public:
  explicit HttpClient(Endpoint endpoint) : endpoint_(std::move(endpoint)) {}
  ~HttpClient() { close(); }
  HttpClient(const HttpClient&) = delete;
  HttpClient& operator=(const HttpClient&) = delete;

  /// Connects if need be, sends, and waits for the answer until the deadline. It sends twice only
  /// if the token was refused and Endpoint::reread_token gives another.
  [[nodiscard]] Exchange send(const HttpRequest& request,
                              std::chrono::steady_clock::time_point deadline);
  /// As send(), for a request that the server holds on purpose. It gives up early if the server
  /// stops answering on a second connection.
  [[nodiscard]] Exchange send_and_wait(const HttpRequest& request,
                                       std::chrono::steady_clock::time_point deadline);
  /// As send(), for an answer of any length: its chunks go to the sink, and no time limit but
  /// between two pieces of it. Meanwhile it calls `while_silent`, if that is set, five times a
  /// second, and gives up when that returns false.
  [[nodiscard]] Exchange download(const HttpRequest& request, std::chrono::milliseconds idle,
                                  ResponseReader::Sink sink,
                                  std::function<bool()> while_silent = {});
  /// As send(), with `while_silent` as above. If the deadline passes, the connection stays open for
  /// late_answer(), and a further call goes on waiting. Call abandon() before another request.
  [[nodiscard]] Exchange send_and_keep(const HttpRequest& request,
                                       std::chrono::steady_clock::time_point deadline,
                                       std::function<bool()> while_silent);
  [[nodiscard]] std::optional<HttpResponse> late_answer();
  [[nodiscard]] bool is_unanswered() const { return is_unanswered_; }
  void abandon();
  [[nodiscard]] const Endpoint& endpoint() const { return endpoint_; }
  [[nodiscard]] bool is_connected() const { return socket_ >= 0; }

 private:
  using Deadline = std::chrono::steady_clock::time_point;
  Exchange send_once(const HttpRequest& request, Deadline deadline);
  std::string connect(Deadline deadline);  // why not; empty: connected
  [[nodiscard]] bool await_input(Deadline deadline) const;
  std::string shake_hands(Deadline deadline);
  /// Puts the next bytes from the socket into `piece`, which is empty at the end of the input.
  std::string read_wire(std::string& piece, Deadline deadline) const;
  /// Does the same with the bytes that TLS carries, if there is TLS.
  std::string read_some(std::string& piece, Deadline deadline);
  std::string write_all(const std::string& bytes, Deadline deadline);
  std::string read_answer(HttpResponse& response, bool to_head, Deadline deadline);
  void close();

  Endpoint endpoint_;
  int socket_ = -1;
  std::unique_ptr<net::TlsSession> tls_;
  std::string records_;  // what `tls_` is reading
  ResponseReader reader_;
  bool keeps_ = false, is_unanswered_ = false;  // of send_and_keep()
  bool probes_ = false;                         // of send_and_wait()
  std::chrono::milliseconds idle_{0};           // of a download
  std::function<bool()> while_silent_;          // likewise
};

/// Opens a non-blocking TCP connection; the answer is a descriptor that becomes writable once it is
/// made, or a negative number and `error`. A name may have several addresses: all but the last are
/// given a moment each. A look-up that outlasts its timeout goes on, for the next call.
[[nodiscard]] int begin_connect(const Endpoint& endpoint, std::string& error,
                                std::chrono::milliseconds lookup_timeout = kLookupTimeout);
[[nodiscard]] int begin_connect(const std::vector<net::SocketAddress>& addresses,
                                std::string& error);
/// What getsockopt(SO_ERROR) says of it, as text; empty: connected.
[[nodiscard]] std::string connect_result(int socket);

}  // namespace cairn::tools
