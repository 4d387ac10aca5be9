// Parses frames from a stream of bytes and checks them, for peers and clients alike. A frame is
// handed out where it arrived, without a copy. The reader is pure: it knows no socket.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "net/wire/frame.h"

namespace cairn::net {

/// A frame whose two checksums are valid. Its bytes are aligned for a 64-bit word.
struct FrameView {
  FrameHeader header;
  std::string_view bytes;  // the header and the payload

  [[nodiscard]] std::string_view payload() const { return bytes.substr(kFrameHeaderBytes); }
};

class FrameReader {
 public:
  FrameReader(FrameDoor door, std::size_t frame_bytes_max);

  void allow_frames(std::size_t bytes_max) { frame_bytes_max_ = bytes_max; }

  /// Returns the buffer space for the next read, which is never empty. Invalidates all FrameViews.
  [[nodiscard]] std::span<char> space();
  /// Records that `bytes` bytes were written to space().
  void commit(std::size_t bytes) { end_ += bytes; }
  /// Returns the next frame, or nothing if more bytes are needed or there is a fault().
  [[nodiscard]] std::optional<FrameView> next();
  /// Returns the close_reason() string if the input is not a valid frame, and otherwise null.
  [[nodiscard]] const char* fault() const { return fault_; }
  /// Drops the bytes that have not been handed out.
  void discard() { begin_ = end_; }

 private:
  [[nodiscard]] std::size_t capacity_needed() const;
  void reallocate(std::size_t capacity);

  const FrameDoor door_;
  const std::size_t usual_capacity_;
  std::size_t frame_bytes_max_;
  std::unique_ptr<char[]> buffer_;
  std::unique_ptr<char[]> usual_buffer_;  // parked here while a larger buffer is in use
  std::size_t capacity_ = 0;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  std::size_t awaited_ = 0;  // the size of the incomplete frame, once its header is checked
  const char* fault_ = nullptr;
};

}  // namespace cairn::net
