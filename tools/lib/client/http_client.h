// One kept-alive connection and plain, waiting calls: what a command line tool needs.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "net/tls/tls_session.h"
#include "tools/lib/client/http_message.h"
#include "tools/lib/client/tcp_socket.h"

namespace cairn::tools {

/// What became of a request.
struct Exchange {
  std::optional<HttpResponse> response;
  std::string error;       // why there is no response
  bool connected = false;  // false: the server cannot have seen the request
};

class HttpClient {
 public:
  explicit HttpClient(Endpoint endpoint) : endpoint_(std::move(endpoint)) {}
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
  [[nodiscard]] bool is_connected() const { return socket_ != nullptr; }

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
  std::optional<SocketLoop> loop_;  // made by the first connect()
  std::unique_ptr<TcpSocket> socket_;
  std::unique_ptr<net::TlsSession> tls_;
  std::string records_;  // what `tls_` is reading
  ResponseReader reader_;
  bool keeps_ = false, is_unanswered_ = false;  // of send_and_keep()
  bool probes_ = false;                         // of send_and_wait()
  std::chrono::milliseconds idle_{0};           // of a download
  std::function<bool()> while_silent_;          // likewise
};

}  // namespace cairn::tools
