#include "net/stream/frame_stream.h"

#include <utility>

namespace cairn::net {
namespace {

constexpr std::size_t kJoinedBytesMax = 16u << 10;  // Small strings are joined up to this size.
constexpr std::size_t kSpareBytesMax = 256u << 10;

}  // namespace

FrameStream::FrameStream(AsioLoop& loop, Owner& owner, FrameDoor door, std::size_t frame_bytes_max)
    : loop_(loop), owner_(owner), stream_(loop, *this), reader_(door, frame_bytes_max) {}

void FrameStream::adopt(Socket socket, std::shared_ptr<TlsContext> tls) {
  stream_.adopt(std::move(socket), shared_from_this(), std::move(tls));
  begin();
}

void FrameStream::dial(const std::string& address, std::shared_ptr<TlsContext> tls) {
  stream_.dial(address, shared_from_this(), std::move(tls));
}

void FrameStream::on_connected() {
  begin();
  flush_soon();
  owner_.on_connected();
}

void FrameStream::begin() {
  stream_.socket().set_keep_alive();
  stream_.receive(reader_.space());
}

// --- reading -----------------------------------------------------------------------------------

void FrameStream::on_received(std::size_t bytes) {
  if (bytes == 0) return on_failed("closed");
  reader_.commit(bytes);
  bytes_read_ += bytes;
  deliver_and_read_on();
}

void FrameStream::deliver_and_read_on() {
  try {
    deliver();
    if (state_ == State::kClosed) return;
    // Read on: closing with unread bytes would reset the connection and could lose our last frames.
    if (state_ == State::kClosing) reader_.discard();
    stream_.receive(reader_.space());
  } catch (...) {
    loop_.post([self = shared_from_this()] { self->deliver_and_read_on(); });
    throw;
  }
}

void FrameStream::deliver() {
  while (state_ == State::kOpen) {
    const auto frame = reader_.next();
    if (reader_.fault() != nullptr) return owner_.on_bad_frame(reader_.fault());
    if (!frame) return owner_.on_read_end();
    owner_.on_frame(*frame);
  }
}

// --- writing -----------------------------------------------------------------------------------

void FrameStream::send(std::string frames) {
  if (frames.empty()) return;
  if (tail_.empty()) {
    tail_ = std::move(frames);
  } else if (tail_.size() + frames.size() <= kJoinedBytesMax) {
    tail_ += frames;
  } else {
    waiting_.push_back(std::move(tail_));
    waiting_bytes_ += waiting_.back().size();
    tail_ = std::move(frames);
  }
  flush_soon();
}

void FrameStream::flush() {
  if (!sending_.empty()) return;
  if (tail_.empty()) {
    if (state_ == State::kClosing) stream_.end_output();
    return;
  }
  waiting_.push_back(std::move(tail_));
  tail_ = std::exchange(spare_, {});
  waiting_bytes_ = 0;
  sending_.swap(waiting_);
  stream_.send(sending_);
}

void FrameStream::on_sent() {
  if (stream_.unsent() > 0) return;
  if (sending_.back().capacity() <= kSpareBytesMax) {
    spare_ = std::move(sending_.back());
    spare_.clear();
  }
  sending_.clear();
  flush();
}

// --- closing -----------------------------------------------------------------------------------

void FrameStream::close_when_sent() {
  if (state_ != State::kOpen) return;
  state_ = State::kClosing;
  flush_soon();
}

void FrameStream::close() noexcept {
  state_ = State::kClosed;
  stream_.close();
}

void FrameStream::on_failed(const char* reason) {
  close();
  owner_.on_closed(reason);
}

}  // namespace cairn::net
