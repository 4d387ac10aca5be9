#include "tools/grpc/connection.h"

#include <nghttp2/nghttp2.h>

#include <array>
#include <new>
#include <utility>

#include "net/tls/tls_failures.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::grpc {
namespace {

constexpr std::size_t kReadBytes = 128u << 10;
constexpr std::int32_t kWindowBytes = 16 << 20;
constexpr const char* kNoHttp2 = "the server does not speak gRPC on this port, or expects TLS";

std::string_view text_of(const std::uint8_t* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

nghttp2_nv header_field(std::string_view name, std::string_view value) {
  const auto bytes = [](std::string_view text) {
    return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

}  // namespace

/// They only collect bytes. No code of a caller runs inside nghttp2.
struct SessionCallbacks {
  static Call* call_of(nghttp2_session* session, std::int32_t stream) {
    return static_cast<Call*>(nghttp2_session_get_stream_user_data(session, stream));
  }

  static int on_header(nghttp2_session* session, const nghttp2_frame* frame,
                       const std::uint8_t* name, std::size_t name_size, const std::uint8_t* value,
                       std::size_t value_size, std::uint8_t /*flags*/, void* /*self*/) noexcept {
    Call* const call = call_of(session, frame->hd.stream_id);
    if (call == nullptr) return 0;
    const std::string_view field = text_of(name, name_size);
    if (field == ":status") call->http_status_ = text_of(value, value_size);
    if (field == "grpc-status") call->grpc_status_ = text_of(value, value_size);
    if (field == "grpc-message") call->grpc_message_ = text_of(value, value_size);
    return 0;
  }

  static int on_data(nghttp2_session* session, std::uint8_t /*flags*/, std::int32_t stream,
                     const std::uint8_t* data, std::size_t size, void* /*self*/) noexcept {
    Call* const call = call_of(session, stream);
    if (call == nullptr || call->status_) return 0;
    call->received_.erase(0, std::exchange(call->taken_, 0));
    call->received_ += text_of(data, size);
    using State = wire::Frame::State;
    const State state = wire::first_frame(call->received_, kResponseBytesMax).state;
    if (call->http_status_ != "200" || state == State::kCompressed)
      call->status_ = not_grpc(*call);
    else if (state == State::kTooLarge || call->received_.size() > 2 * kResponseBytesMax)
      call->status_ = {wire::Code::kResourceExhausted, "the response is larger than 64 MiB"};
    if (call->status_) nghttp2_submit_rst_stream(session, 0, stream, NGHTTP2_CANCEL);
    return 0;
  }

  static int on_frame(nghttp2_session* session, const nghttp2_frame* frame, void* self) noexcept {
    if (frame->hd.type == NGHTTP2_SETTINGS) static_cast<Connection*>(self)->greeted_ = true;
    const bool ends = (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
                      (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    Call* const call = ends ? call_of(session, frame->hd.stream_id) : nullptr;
    if (call == nullptr || call->status_) return 0;
    const auto code = parse_number(call->grpc_status_);
    const bool known = code && *code <= static_cast<std::uint64_t>(wire::Code::kUnauthenticated);
    call->status_ = known ? wire::Status{static_cast<wire::Code>(*code),
                                         wire::decode_grpc_message(call->grpc_message_)}
                          : not_grpc(*call);
    if (call->sends_more_) nghttp2_submit_rst_stream(session, 0, call->stream_, NGHTTP2_NO_ERROR);
    return 0;
  }

  static int on_close(nghttp2_session* session, std::int32_t stream, std::uint32_t error,
                      void* self) noexcept {
    if (Call* const call = call_of(session, stream); call != nullptr && !call->status_)
      call->status_ = {wire::Code::kUnavailable,
                       std::string("the call was ended with ") + nghttp2_http2_strerror(error)};
    static_cast<Connection*>(self)->calls_.erase(stream);
    return 0;
  }

  static ssize_t read_request(nghttp2_session* /*session*/, std::int32_t /*stream*/,
                              std::uint8_t* to, std::size_t size, std::uint32_t* flags,
                              nghttp2_data_source* source, void* /*self*/) noexcept {
    Call& call = *static_cast<Call*>(source->ptr);
    const std::size_t copied = call.unsent_.copy(reinterpret_cast<char*>(to), size, call.sent_);
    call.sent_ += copied;
    if (!call.sends_more_ && call.sent_ == call.unsent_.size()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (call.sends_more_ && copied == 0) return NGHTTP2_ERR_DEFERRED;
    return static_cast<ssize_t>(copied);
  }

  static wire::Status not_grpc(const Call& call) {
    return {wire::Code::kUnknown,
            "the answer is not gRPC; its HTTP status is " + call.http_status_};
  }

  static nghttp2_session* new_session(Connection* owner) {
    nghttp2_session_callbacks* callbacks = nullptr;
    if (nghttp2_session_callbacks_new(&callbacks) != 0) throw std::bad_alloc();
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session* session = nullptr;
    const int result = nghttp2_session_client_new(&session, callbacks, owner);
    nghttp2_session_callbacks_del(callbacks);
    if (result != 0) throw std::bad_alloc();
    const std::array<nghttp2_settings_entry, 2> settings{
        {{NGHTTP2_SETTINGS_ENABLE_PUSH, 0}, {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kWindowBytes}}};
    nghttp2_submit_settings(session, 0, settings.data(), settings.size());
    nghttp2_session_set_local_window_size(session, 0, 0, kWindowBytes);
    return session;
  }
};

std::optional<std::string_view> Call::next_message() {
  const wire::Frame frame =
      wire::first_frame(std::string_view(received_).substr(taken_), kResponseBytesMax);
  if (frame.state != wire::Frame::State::kComplete) return std::nullopt;
  taken_ += frame.size;
  return frame.message;
}

Connection::Connection(SocketLoop& loop, Endpoint endpoint, std::function<void()> on_received,
                       std::chrono::milliseconds lookup_timeout)
    : endpoint_(std::move(endpoint)),
      authority_(endpoint_.authority()),
      loop_(loop),
      socket_(std::make_unique<TcpSocket>(loop,
                                          [this, then = std::move(on_received)](auto) {
                                            receive();
                                            if (then) then();
                                          })),
      session_(SessionCallbacks::new_session(this)) {
  socket_->connect(endpoint_, lookup_timeout);
  if (!socket_->is_connecting()) fail(socket_->failure());
}

Connection::~Connection() {
  fail("the connection was closed");
  nghttp2_session_del(session_);
}

void Connection::fail(const std::string& reason) {
  if (!failure_.empty()) return;
  failure_ = reason;
  socket_.reset();
  for (const auto& [stream, call] : calls_)
    if (!call->status_) call->status_ = {wire::Code::kUnavailable, failure_};
}

std::shared_ptr<Call> Connection::start(wire::Method method, std::string frames,
                                        std::chrono::milliseconds timeout) {
  const wire::MethodInfo& info = wire::info_of(method);
  auto call = std::make_shared<Call>();
  call->unsent_ = std::move(frames);
  call->sends_more_ = info.streaming == wire::Streaming::kBothWays;
  const std::string host = endpoint_.named_host();
  std::vector<nghttp2_nv> fields{header_field(":method", "POST"),
                                 header_field(":scheme", endpoint_.https ? "https" : "http"),
                                 header_field(":path", info.grpc_path),
                                 header_field(":authority", host),
                                 header_field("content-type", "application/grpc"),
                                 header_field("te", "trailers")};
  const std::string timeout_text = wire::format_grpc_timeout(timeout);
  if (timeout.count() > 0) fields.push_back(header_field("grpc-timeout", timeout_text));
  if (!endpoint_.token.empty()) fields.push_back(header_field("token", endpoint_.token));
  for (const auto& [name, value] : endpoint_.fields) fields.push_back(header_field(name, value));
  const nghttp2_data_provider body{{.ptr = call.get()}, SessionCallbacks::read_request};
  if (failure_.empty()) {
    call->stream_ =
        nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(), &body, call.get());
    if (call->stream_ < 0) fail(nghttp2_strerror(call->stream_));
  }
  if (failure_.empty())
    calls_.emplace(call->stream_, call);
  else
    call->status_ = {wire::Code::kUnavailable, failure_};
  return call;
}

void Connection::send_more(Call& call, std::string_view frames) {
  if (call.status_) return;
  call.unsent_.erase(0, std::exchange(call.sent_, 0)) += frames;
  nghttp2_session_resume_data(session_, call.stream_);
}

void Connection::receive() {
  if (!failure_.empty()) return;
  has_received_ = true;
  if (!std::exchange(connected_, true)) {
    if (!socket_->failure().empty()) return fail(socket_->failure());
    if (!endpoint_.https) return;
    tls_ = std::make_unique<net::TlsSession>(endpoint_.tls, authority_);
    tls_->ask_for_http2();
    return decrypt({});
  }
  std::array<char, kReadBytes> buffer;
  const TcpSocket::Transfer read = socket_->receive(buffer);
  if (read.would_block) return;
  if (read.bytes == 0 && !greeted_ && !tls_) return fail(kNoHttp2);
  if (!read.error.empty()) return fail(read.error);
  if (read.bytes == 0) return fail("the server closed the connection");
  const std::string_view bytes(buffer.data(), read.bytes);
  tls_ ? decrypt(bytes) : take(bytes);
}

void Connection::decrypt(std::string_view records) {
  tls_->feed(records);
  if (!tls_->established()) tls_->handshake();
  std::array<char, 16u << 10> plain;
  for (std::size_t size = plain.size(); tls_->established() && size == plain.size();) {
    size = tls_->read(plain);
    take({plain.data(), size});
  }
  if (const char* const reason = tls_->failure())
    fail(std::string(net::tls_explanation(reason).value_or(reason)));
}

void Connection::take(std::string_view bytes) {
  if (bytes.empty() || !failure_.empty()) return;
  const ssize_t result = nghttp2_session_mem_recv(
      session_, reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
  if (result >= 0 && nghttp2_session_want_read(session_) != 0) return;
  fail(greeted_ ? "the server has ended the HTTP/2 session" : kNoHttp2);
}

void Connection::send() {
  if (!connected_ || !failure_.empty()) return;
  while (!tls_ || tls_->established()) {
    const std::uint8_t* data = nullptr;
    const ssize_t size = nghttp2_session_mem_send(session_, &data);
    if (size < 0) return fail(nghttp2_strerror(static_cast<int>(size)));
    if (size == 0) break;
    const std::string_view bytes = text_of(data, static_cast<std::size_t>(size));
    tls_ ? tls_->write(bytes) : void(unsent_ += bytes);
  }
  if (tls_) unsent_ += std::exchange(tls_->output(), {});
  if (!unsent_.empty()) {
    const TcpSocket::Transfer written = socket_->send(unsent_);
    // After an error the next read reports it, or the server's last words.
    unsent_.erase(0, written.error.empty() ? written.bytes : unsent_.size());
  }
  if (!unsent_.empty()) socket_->await(TcpSocket::For::kRoom);
  socket_->await(TcpSocket::For::kInput);
}

void Connection::wait(std::chrono::steady_clock::time_point deadline) {
  send();
  has_received_ = false;
  while (failure_.empty() && !has_received_) {
    loop_.run_one(deadline);
    if (std::chrono::steady_clock::now() >= deadline) break;
  }
  send();
}

}  // namespace cairn::tools::grpc
