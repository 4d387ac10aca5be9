// One gRPC connection from the client's side. It never blocks, except in wait().
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "http/etcd/wire/grpc.h"
#include "http/etcd/wire/methods.h"
#include "http/etcd/wire/status.h"
#include "net/tls/tls_session.h"
#include "tools/lib/client/tcp_socket.h"

struct nghttp2_session;

namespace cairn::tools::grpc {

namespace wire = http::etcd::wire;

/// A larger response ends its call with kResourceExhausted.
inline constexpr std::size_t kResponseBytesMax = 64u << 20;

class Call {
 public:
  /// Returns the next whole response. It is valid until the connection next receives.
  [[nodiscard]] std::optional<std::string_view> next_message();
  /// It is set once the call has ended. Responses may still be waiting.
  [[nodiscard]] const std::optional<wire::Status>& status() const { return status_; }

  /// Reads the one response of a call that has ended, and returns how it went.
  template <class Response>
  [[nodiscard]] wire::Status finish(Response& response) {
    if (status_ && !status_->ok()) return *status_;
    const auto message = next_message();
    if (!message) return {wire::Code::kInternal, "the server has sent no response"};
    // The size of the response bounds its elements.
    const auto error = decode(*message, wire::Format::kProtobuf, response, {.elements = 1u << 20});
    return error ? wire::Status{wire::Code::kInternal, error->what} : wire::Status{};
  }

 private:
  friend class Connection;
  friend struct SessionCallbacks;

  std::int32_t stream_ = 0;
  std::string unsent_, received_;
  std::size_t sent_ = 0, taken_ = 0;
  bool sends_more_ = false;
  std::string http_status_, grpc_status_, grpc_message_;
  std::optional<wire::Status> status_;
};

/// For one thread. Once it has failed it stays so, and each of its calls has a status.
class Connection {
 public:
  /// Begins to connect. Calls may be started at once; they show the endpoint's token.
  /// `on_received` runs in the loop after each read, and may destroy the connection.
  Connection(SocketLoop& loop, Endpoint endpoint, std::function<void()> on_received,
             std::chrono::milliseconds lookup_timeout = kLookupTimeout);
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  /// `frames` come from wire::append_frame(). A method that streams both ways stays open for
  /// send_more(). The server is told a `timeout` other than 0, but the caller must enforce it.
  [[nodiscard]] std::shared_ptr<Call> start(wire::Method method, std::string frames,
                                            std::chrono::milliseconds timeout);
  void send_more(Call& call, std::string_view frames);
  void set_token(std::string token) { endpoint_.token = std::move(token); }

  /// Writes what it can, and has the loop read the socket once it is ready.
  void send();
  /// Sends, and receives once if anything comes before the deadline.
  void wait(std::chrono::steady_clock::time_point deadline);
  /// Closes the socket, and ends each call with kUnavailable and this reason.
  void fail(const std::string& reason);

  /// Says whether the server has shown that it speaks HTTP/2.
  [[nodiscard]] bool is_ready() const { return greeted_ && failure_.empty(); }
  [[nodiscard]] const std::string& failure() const { return failure_; }

 private:
  friend struct SessionCallbacks;

  void receive();
  void decrypt(std::string_view records);
  void take(std::string_view bytes);

  Endpoint endpoint_;
  const std::string authority_;
  SocketLoop& loop_;
  std::unique_ptr<TcpSocket> socket_;  // null once it has failed
  bool has_received_ = false;          // since wait() began
  bool connected_ = false, greeted_ = false;
  std::unique_ptr<net::TlsSession> tls_;
  nghttp2_session* session_ = nullptr;
  std::unordered_map<std::int32_t, std::shared_ptr<Call>> calls_;  // whose streams are open
  std::string unsent_;
  std::string failure_;
};

}  // namespace cairn::tools::grpc
