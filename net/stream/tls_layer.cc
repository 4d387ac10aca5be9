#include "net/stream/tls_layer.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace cairn::net {
namespace {

constexpr std::size_t kTlsInputMin = 1024;
constexpr std::size_t kTlsInputMax = 64u << 10;
/// The most that is encrypted at a time, which bounds both the copy and the time on the loop.
constexpr std::size_t kTlsWriteMax = 128u << 10;
constexpr std::size_t kTlsOutputKept = 16u << 10;

/// Says whether these bytes are the beginning of a handshake record, and not yet all of it.
bool is_partial_hello(std::string_view bytes) {
  constexpr std::size_t kHeaderBytes = 5, kRecordBytesMax = 16u << 10;
  if (bytes.front() != kTlsHandshakeRecord) return false;
  if (bytes.size() < kHeaderBytes) return true;
  const std::size_t length =
      256u * static_cast<unsigned char>(bytes[3]) + static_cast<unsigned char>(bytes[4]);
  return length <= kRecordBytesMax && bytes.size() < kHeaderBytes + length;
}

}  // namespace

TlsLayer::TlsLayer(Stream& stream, std::shared_ptr<TlsContext> context, std::string address)
    : stream_(stream), context_(std::move(context)), address_(std::move(address)) {}

// --- the handshake -----------------------------------------------------------------------------

void TlsLayer::begin() {
  if (address_.empty()) return read_wire();
  shared_->session.emplace(context_, address_).handshake();
  after_handshake_step();
}

void TlsLayer::step_aside() {
  stream_.plain_count_ = context_->count_plain_connection();
  stream_.receive_from_socket(space_);
  if (!pieces_.empty())
    stream_.send_to_socket(pieces_);
  else if (ending_)
    stream_.socket().end_output();
}

/// Runs a handshake step off the event loop. Anybody can make a server compute handshakes, and that
/// must not delay Raft's timers (hazard O4). Peers have their own queue, so they do not wait behind
/// clients.
void TlsLayer::handshake_aside() {
  aside_ = true;
  const bool of_peer = context_->settings().role == TlsRole::kPeer;
  stream_.loop_.run_aside(
      of_peer ? AsioLoop::Lane::kPeers : AsioLoop::Lane::kClients,
      [this, weak = std::weak_ptr(shared_), holder = stream_.holder_, &loop = stream_.loop_] {
        const auto shared = weak.lock();
        if (!shared) return;
        shared->session->handshake();
        loop.post([this, holder] {
          const auto alive = holder.lock();
          if (!alive || !is_open()) return;
          aside_ = false;
          after_handshake_step();
        });
      });
}

void TlsLayer::after_handshake_step() {
  if (shared_->session->failure() != nullptr) return give_up();
  ready_ = shared_->session->established();
  write_wire();
  if (!ready_) return read_wire();
  if (address_.empty()) return deliver();
  stream_.announce_connected();
}

/// Ends a failed connection with an alert that tells the other end why. The alert could be lost if
/// the socket closed with unread bytes, so an accepted connection waits for the other end to close;
/// its owner bounds the time.
void TlsLayer::give_up() {
  failure_ = shared_->session->failure();
  ending_ = true;
  write_wire();
  if (address_.empty() && !wire_ended_) return read_wire();
  if (records_.empty()) stream_.fail_soon(failure_);
}

// --- reading -----------------------------------------------------------------------------------

void TlsLayer::receive(std::span<char> space) {
  space_ = space;
  if (!ready_ || failure_ != nullptr) return;
  const TlsSession& session = *shared_->session;
  if (!session.has_input() && !session.has_decrypted() && !session.input_ended() && !wire_ended_)
    return read_wire();
  // Deliver at the end of the turn, since the owner is never called from inside its own call.
  if (!std::exchange(delivery_due_, true)) stream_.request_turn_end();
}

void TlsLayer::on_turn_end() {
  if (std::exchange(delivery_due_, false)) deliver();
}

void TlsLayer::read_wire() {
  if (std::exchange(reading_, true)) return;
  std::vector<char>& input = shared_->input;
  if (input.empty() || input_filled_)
    input.resize(std::clamp(4 * input.size(), kTlsInputMin, kTlsInputMax));
  stream_.receive_from_socket(std::span(input).subspan(hello_bytes_));
}

void TlsLayer::on_received(std::size_t bytes) {
  reading_ = false;
  wire_ended_ = bytes == 0;
  if (wire_ended_ && failure_ != nullptr && !records_.empty()) return;  // on_sent() closes
  if (wire_ended_ && (!ready_ || failure_ != nullptr))
    return stream_.fail(address_.empty() ? "closed" : "tls_hung_up");
  if (failure_ != nullptr) return read_wire();
  const std::string_view input(shared_->input.data(), std::exchange(hello_bytes_, 0) + bytes);
  input_filled_ = input.size() == shared_->input.size();
  if (!shared_->session && is_partial_hello(input)) {
    hello_bytes_ = input.size();  // A session would take 40 KiB just to wait for the rest.
    return read_wire();
  }
  if (!shared_->session) {
    shared_->session.emplace(context_);
    if (stream_.accepts_http2_) shared_->session->accept_http2();
  }
  shared_->session->feed(input);
  if (ready_) return deliver();
  if (address_.empty()) return handshake_aside();
  shared_->session->handshake();
  after_handshake_step();
}

void TlsLayer::deliver() {
  if (space_.empty() || failure_ != nullptr) return;
  TlsSession& session = *shared_->session;
  const std::size_t bytes = session.read(space_);
  if (session.failure() != nullptr) return give_up();
  // Disconnect a remote end that keeps provoking TLS replies without reading them.
  if (session.output().size() > kTlsWriteMax) return stream_.fail("tls_broken");
  if (!session.output().empty()) write_wire();
  if (bytes == 0 && !session.input_ended() && !wire_ended_) return read_wire();
  space_ = {};
  stream_.owner_.on_received(bytes);
}

// --- writing -----------------------------------------------------------------------------------

void TlsLayer::send(std::span<std::string> pieces) {
  pieces_ = pieces;
  offset_ = 0;
  for (const std::string& piece : pieces) unsent_ += piece.size();
  write_wire();
}

void TlsLayer::end_output() {
  if (!std::exchange(ending_, true)) write_wire();
}

void TlsLayer::write_wire() {
  if (aside_ || !shared_->session || !records_.empty()) return;
  TlsSession& session = *shared_->session;
  const bool may_write = ready_ && failure_ == nullptr;
  while (may_write && !pieces_.empty() && plain_in_flight_ < kTlsWriteMax) {
    const std::string_view part = std::string_view(pieces_.front()).substr(offset_, kTlsWriteMax);
    session.write(part);
    plain_in_flight_ += part.size();
    offset_ += part.size();
    if (offset_ < pieces_.front().size()) continue;
    if (pieces_.size() > 1) std::string().swap(pieces_.front());
    pieces_ = pieces_.subspan(1);
    offset_ = 0;
  }
  if (may_write && session.failure() != nullptr) return stream_.fail_soon(session.failure());
  if (may_write && ending_ && pieces_.empty()) session.end_output();
  records_.swap(session.output());
  if (!records_.empty()) return stream_.send_to_socket({&records_, 1});
  if (ending_ && (ready_ || failure_ != nullptr)) stream_.socket().end_output();
}

/// Counts plaintext as sent while its records are written, and all of it only after the last byte.
void TlsLayer::on_sent() {
  const bool for_owner = plain_in_flight_ > 0;
  const std::size_t sent = plain_in_flight_ - std::min(plain_in_flight_, stream_.unsent_);
  plain_in_flight_ -= sent;
  unsent_ -= sent;
  bytes_sent_ += sent;
  if (stream_.unsent_ == 0) {
    if (unsent_ == 0 && records_.capacity() > kTlsOutputKept) std::string().swap(records_);
    records_.clear();
    write_wire();
  }
  const bool alert_is_out = failure_ != nullptr && (records_.empty() || stream_.awaits_room_);
  if (alert_is_out && (!address_.empty() || wire_ended_)) return stream_.fail(failure_);
  if (for_owner) stream_.owner_.on_sent();
}

}  // namespace cairn::net
