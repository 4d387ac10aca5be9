#include "net/wire/frame_reader.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace cairn::net {
namespace {

// A buffer starts small, and grows to its usual size when a read fills it.
constexpr std::size_t kFirstCapacity = 8u << 10;
constexpr std::size_t kClientCapacity = 64u << 10;
constexpr std::size_t kPeerCapacity = 128u << 10;

}  // namespace

FrameReader::FrameReader(FrameDoor door, std::size_t frame_bytes_max)
    : door_(door),
      usual_capacity_(door == FrameDoor::kPeer ? kPeerCapacity : kClientCapacity),
      frame_bytes_max_(frame_bytes_max) {}

std::optional<FrameView> FrameReader::next() {
  awaited_ = 0;
  const std::string_view unread(buffer_.get() + begin_, end_ - begin_);
  if (unread.size() < kFrameHeaderBytes) return std::nullopt;
  const auto header = parse_frame_header(unread, frame_bytes_max_, door_);
  if (!header) {
    fault_ = close_reason(header.error());
    return std::nullopt;
  }
  if (unread.size() < header->frame_bytes()) {
    awaited_ = header->frame_bytes();
    return std::nullopt;
  }
  const FrameView frame{*header, unread.substr(0, header->frame_bytes())};
  if (!payload_matches(frame.header, frame.payload())) {
    fault_ = "checksum";
    return std::nullopt;
  }
  begin_ += frame.bytes.size();
  return frame;
}

std::size_t FrameReader::capacity_needed() const {
  const std::size_t unread = end_ - begin_;
  if (capacity_ == 0) return kFirstCapacity;
  if (capacity_ < usual_capacity_) return end_ == capacity_ ? usual_capacity_ : capacity_;
  if (unread == 0) return usual_capacity_;
  // Grow a peer's buffer to the frame's size at once: large frames are allowed only after its
  // hello. Anybody can be a client, so a client's buffer grows only with the bytes that arrive.
  if (door_ == FrameDoor::kPeer && awaited_ > capacity_) return awaited_ + usual_capacity_;
  if (unread < capacity_) return capacity_;
  return std::min(2 * capacity_, std::max(awaited_, capacity_) + kFirstCapacity);
}

void FrameReader::reallocate(std::size_t capacity) {
  auto fresh = capacity == usual_capacity_ && usual_buffer_
                   ? std::move(usual_buffer_)
                   : std::make_unique_for_overwrite<char[]>(capacity);
  std::copy(buffer_.get() + begin_, buffer_.get() + end_, fresh.get());
  if (capacity_ == usual_capacity_) usual_buffer_ = std::move(buffer_);
  buffer_ = std::move(fresh);
  capacity_ = capacity;
}

std::span<char> FrameReader::space() {
  if (const std::size_t capacity = capacity_needed(); capacity != capacity_) {
    reallocate(capacity);
  } else if (begin_ != 0 && begin_ != end_) {
    std::memmove(buffer_.get(), buffer_.get() + begin_, end_ - begin_);
  }
  end_ -= std::exchange(begin_, 0);
  // Read little beyond the awaited frame, since those bytes may have to be moved.
  const std::size_t limit = std::min(capacity_, std::max(awaited_, end_) + usual_capacity_);
  return {buffer_.get() + end_, limit - end_};
}

}  // namespace cairn::net
