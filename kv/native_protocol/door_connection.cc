#include "kv/native_protocol/door_connection.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "kv/native_protocol/door_server.h"
#include "net/stream/strangers.h"
#include "net/tls/tls_session.h"

namespace cairn::kv::door {
namespace {

constexpr std::size_t kSessionsSpare = 16;
constexpr const char* kAllBytes = "bytes of all connections";

Error overloaded(const char* bound) {
  Error e(Errc::kOverloaded, std::string("the native port has reached a limit: ") + bound);
  e.retry_after_ms = 50;
  return e;
}

}  // namespace

DoorConnection::DoorConnection(DoorServer& server, std::uint64_t number)
    : HostedConnection(server.host()),
      server_(&server),
      stream_(std::make_shared<net::FrameStream>(server.loop(), *this, net::FrameDoor::kClient,
                                                 kHelloFrameBytesMax)),
      caller_{Caller::Kind::kClient, number} {}

void DoorConnection::adopt(net::Socket socket, std::shared_ptr<net::TlsContext> tls) {
  stream_->adopt(std::move(socket), std::move(tls));
  self_ = shared_from_this();
}

Envelope DoorConnection::envelope() const {
  // A client that said nothing yet has no number; 1 stands for it.
  return {server_->map().cluster_id, server_->node_id(), client_ == 0 ? 1 : client_};
}

// --- what comes --------------------------------------------------------------------------------

bool DoorConnection::addressed_right(const net::FrameHeader& header) const {
  const std::uint64_t ours = server_->map().cluster_id;
  return header.from == client_ && header.to == server_->node_id() &&
         (header.cluster_id == 0 || ours == 0 || header.cluster_id == ours);
}

void DoorConnection::on_frame(const net::FrameView& frame) {
  const net::FrameHeader& header = frame.header;
  const std::string_view payload = frame.payload();
  if (state_ == State::kHello && header.type == net::FrameType::kClientHello)
    on_hello(header, payload);
  else if (state_ != State::kUp || header.type != net::FrameType::kClientRequest ||
           !addressed_right(header))
    reject("unexpected");
  else
    on_request(payload);
}

void DoorConnection::on_hello(const net::FrameHeader& header, std::string_view payload) {
  const auto hello = decode_client_hello(payload);
  if (!hello) return reject("garbage");
  client_ = header.from;
  const ClusterMap& map = server_->map();
  // A client that takes less than an answer may be could not be answered.
  if (hello->protocol_min > kProtocolMax || hello->frame_bytes_max < kAnswerFrameBytesMax) {
    ++server_->metrics().frames_rejected["protocol"];
    return goodbye(Reason::kProtocol);
  }
  if (header.cluster_id != 0 && map.cluster_id != 0 && header.cluster_id != map.cluster_id) {
    ++server_->metrics().frames_rejected["cluster"];
    return goodbye(Reason::kForeignCluster);
  }
  const ClientDoorLimits& limits = server_->limits();
  ServerHello answer;
  answer.protocol = protocol_ = std::min(hello->protocol_max, kProtocolMax);
  answer.frame_bytes_max = limits.frame_bytes_max;
  answer.in_flight_max = static_cast<std::uint32_t>(limits.in_flight_max);
  answer.bytes_in_flight_max = limits.bytes_in_flight_max;
  answer.idle_timeout_ms = static_cast<std::uint32_t>(limits.idle_timeout.count());
  Credentials shown{.token = hello->token, .address = stream_->socket().remote_address().host()};
  if (stream_->tls() != nullptr) shown.certificate_name = stream_->tls()->peer_common_name();
  caller_.login = std::make_shared<Login>(
      std::move(shown),
      !server_->trusts_network() && net::is_stranger(stream_->socket(), stream_->tls()));
  const std::optional<Error> refusal = server_->refuses_hello_of(caller_);
  owes_map_ = map_hidden_ = refusal.has_value();
  if (!refusal) answer.map = server_->map();
  // Too many wrong tokens from one address are answered kOverloaded.
  if (refusal && (refusal->code == Errc::kUnauthenticated || refusal->code == Errc::kForbidden ||
                  refusal->code == Errc::kOverloaded))
    answer.refusal = refusal;
  encode(answer, envelope(), stream_->out());
  stream_->flush_soon();
  stream_->allow_frames(limits.frame_bytes_max);
  state_ = State::kUp;
}

void DoorConnection::on_request(std::string_view payload) {
  Request request;
  const char* refused = nullptr;
  if (!decode_request(payload, request, refused)) return reject("garbage");
  ++server_->metrics().requests[request.body.index()];
  // An old client shows the text of a failure, but only one word of a refused hello.
  if (protocol_ < kProtocolMin)
    refused = "clients of 0.9.0 or earlier are not served: build the program with a newer library";
  if (refused != nullptr) {
    return send({request.id, Failure{Error(Errc::kBadRequest, refused), false, false, 0}});
  }
  // These two pass the bounds, which the very requests that they are about may have reached.
  if (const auto* cancel = std::get_if<Cancel>(&request.body)) return cancel_wait(cancel->request);
  if (std::holds_alternative<Ping>(request.body)) {
    if (stream_->unsent() <= server_->limits().bytes_unsent_max) send({request.id, Ping{}});
    return;
  }
  if (waits_.contains(request.id)) return reject("unexpected");
  const std::size_t bytes = payload.size();
  if (const char* bound = over(request, bytes)) return refuse(request.id, bound);
  ++in_flight_;
  bytes_in_flight_ += bytes;
  server_->begin(shared_from_this(), std::move(request), bytes);
}

const char* DoorConnection::over(const Request& request, std::size_t bytes) {
  const ClientDoorLimits& limits = server_->limits();
  if (in_flight_ >= limits.in_flight_max) return "requests in flight";
  if (in_flight_ > 0 && bytes_in_flight_ + bytes > limits.bytes_in_flight_max)
    return "bytes in flight";
  if (stream_->unsent() > limits.bytes_unsent_max) return "answers not taken";
  if (in_flight_ > 0 && host().over_budget()) return kAllBytes;
  if (std::holds_alternative<OpenSession>(request.body) && !may_open_session())
    return "sessions opened";
  return nullptr;
}

/// A client needs new sessions when keys have moved, and when its old ones have expired.
bool DoorConnection::may_open_session() {
  constexpr std::chrono::minutes kCountedFor{10};
  const std::uint32_t epoch = server_->map().partition_map.epoch();
  const Time now = net::ConnectionHost::now();
  if (epoch != sessions_opened_.map_epoch || now >= sessions_opened_.until)
    sessions_opened_ = {epoch, now + kCountedFor};
  return ++sessions_opened_.count <= 2 * server_->map().partitions.size() + kSessionsSpare;
}

std::stop_token DoorConnection::begin_wait(std::uint64_t request) {
  return waits_[request].get_token();
}

void DoorConnection::cancel_wait(std::uint64_t request) {
  if (auto wait = waits_.extract(request)) wait.mapped().request_stop();
}

void DoorConnection::end_waits() {
  for (auto& [request, wait] : std::exchange(waits_, {})) wait.request_stop();
}

void DoorConnection::on_read_end() {
  recharge();
}

void DoorConnection::reject(const char* reason, Reason why) {
  ++server_->metrics().frames_rejected[reason];
  goodbye(why);
}

void DoorConnection::on_bad_frame(const char* reason) {
  const std::string_view what = reason;
  reject(reason, what == "too_large" ? Reason::kTooLarge
                 : what == "version" ? Reason::kProtocol
                                     : Reason::kGarbage);
}

// --- what goes ---------------------------------------------------------------------------------

void DoorConnection::send(const Reply& reply) {
  encode(reply, envelope(), stream_->out());
  stream_->flush_soon();
}

void DoorConnection::refuse(std::uint64_t request, const char* bound) {
  ++server_->metrics().refused[bound];
  send({request, Failure{overloaded(bound), false, true, 0}});
}

void DoorConnection::answer(Reply reply, std::size_t request_bytes) {
  waits_.erase(reply.id);
  --in_flight_;
  bytes_in_flight_ -= request_bytes;
  if (state_ == State::kClosed || state_ == State::kClosing) return;
  recharge();
  const bool read = std::holds_alternative<ReadResult>(reply.body) ||
                    std::holds_alternative<ScanResult>(reply.body);
  if (frame_bytes(reply) > kAnswerFrameBytesMax) {
    Error large(Errc::kTooLarge, "the answer is over " + std::to_string(kAnswerFrameBytesMax) +
                                     " bytes: ask for fewer items");
    send({reply.id, Failure{std::move(large), false, false, 0}});
  } else if (read && host().over_budget()) {  // it can be read again
    refuse(reply.id, kAllBytes);
  } else {
    send(reply);
  }
  recharge();
  const std::size_t bound = 2 * server_->limits().bytes_unsent_max + kAnswerFrameBytesMax;
  if (stream_->unsent() > bound) {
    ++server_->metrics().refused["answers not taken: closed"];
    close();
  }
}

void DoorConnection::say_map() {
  if (state_ != State::kUp) return;
  owes_map_ = stream_->unsent() > server_->limits().bytes_unsent_max;
  if (!owes_map_) owes_map_ = map_hidden_ = server_->hides_map_from(caller_).has_value();
  if (owes_map_) return;
  encode(server_->map(), envelope(), stream_->out());
  stream_->flush_soon();
}

void DoorConnection::goodbye(Reason reason, std::uint32_t retry_after_ms) {
  if (state_ == State::kClosing || state_ == State::kClosed) return;
  state_ = State::kClosing;
  since_ = net::ConnectionHost::now();
  Goodbye word;
  word.reason = reason;
  word.retry_after_ms = retry_after_ms;
  encode(word, envelope(), stream_->out());
  stream_->close_when_sent();
  end_waits();
}

void DoorConnection::recharge() {
  charge(bytes_in_flight_ + stream_->unsent());
}

// --- deadlines, and the end ----------------------------------------------------------------------

DoorConnection::Status DoorConnection::poll(Time now) {
  stream_->check_peer(now);
  if (owes_map_) say_map();
  recharge();
  if (state_ == State::kClosing) return {Phase::kClosing, since_};
  if (std::exchange(bytes_read_, stream_->bytes_read()) != stream_->bytes_read() || in_flight_ > 0)
    read_at_ = now;
  if (std::exchange(bytes_sent_, stream_->bytes_sent()) != stream_->bytes_sent() ||
      stream_->unsent() == 0) {
    sent_at_ = now;
  }
  const Time write_by = sent_at_ + server_->limits().write_timeout;
  if (state_ == State::kHello) return {Phase::kHandshake, since_, write_by};
  stream_->retry_send();
  return {Phase::kIdle, read_at_, write_by,
          stream_->unsent() > 0 ? std::optional(bytes_sent_) : std::nullopt};
}

void DoorConnection::on_timeout(Phase phase) {
  if (phase == Phase::kClosing) return close();
  if (phase == Phase::kHandshake) {
    ++server_->metrics().refused["hello in time"];
    return goodbye(Reason::kTimeout);
  }
  ++server_->metrics().closed_idle;
  goodbye(Reason::kIdle);
}

void DoorConnection::abort(AbortCause cause) {
  if (cause == AbortCause::kEvicted) ++server_->metrics().refused["hello in time"];
  if (cause == AbortCause::kWriteTimeout) ++server_->metrics().refused["answers not taken in time"];
  close();
}

void DoorConnection::close() {
  if (state_ == State::kClosed) return;
  const std::shared_ptr<DoorConnection> until_return = std::move(self_);
  state_ = State::kClosed;
  stream_->close();
  leave_host();
  end_waits();
}

}  // namespace cairn::kv::door
