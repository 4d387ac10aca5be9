// Frames over a Stream: a connection between two peers, or either end of a client's connection.
// What is queued in one turn of the loop leaves in one write. A FrameStream belongs to the loop's
// thread, is made by std::make_shared, and must be closed before its owner is destroyed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "net/stream/stream.h"
#include "net/wire/frame_reader.h"

namespace cairn::net {

class FrameStream final : private Stream::Owner, public std::enable_shared_from_this<FrameStream> {
 public:
  /// The stream's callbacks. None is called from inside a call to the stream, or after close().
  /// What a callback throws is reported to the loop's owner, and the following frames are still
  /// delivered.
  class Owner {
   public:
    /// Called when dial() has established the connection.
    virtual void on_connected() {}
    /// Called for each received frame. The frame's bytes are valid during this call only.
    virtual void on_frame(const FrameView& frame) = 0;
    /// Called after all frames from one socket read have been delivered.
    virtual void on_read_end() {}
    /// The input is not a frame: `reason` is "garbage", "too_large", "checksum", "version" or
    /// "wrong_door". The owner must call close() or close_when_sent() in here.
    virtual void on_bad_frame(const char* reason) = 0;
    /// The connection has ended, for one of the reasons of Stream::Owner::on_failed().
    virtual void on_closed(const char* reason) = 0;

   protected:
    ~Owner() = default;
  };

  FrameStream(AsioLoop& loop, Owner& owner, FrameDoor door, std::size_t frame_bytes_max);

  /// Starts on an accepted socket.
  void adopt(Socket socket, std::shared_ptr<TlsContext> tls = {});
  /// Starts by connecting to "host:port". Frames that are queued meanwhile leave afterwards.
  void dial(const std::string& address, std::shared_ptr<TlsContext> tls = {});
  [[nodiscard]] const TlsSession* tls() const { return stream_.tls(); }
  [[nodiscard]] bool uses_tls() const { return stream_.uses_tls(); }
  void allow_frames(std::size_t bytes_max) { reader_.allow_frames(bytes_max); }
  [[nodiscard]] SocketView socket() const { return stream_.socket(); }
  void prioritise() { stream_.prioritise(); }
  [[nodiscard]] bool is_finding_address() const { return stream_.is_finding_address(); }
  void retry_send() { stream_.retry_send(); }
  void check_peer(std::chrono::steady_clock::time_point now) { stream_.check_peer(now); }

  /// Queues whole frames. A large string is not copied.
  void send(std::string frames);
  /// Returns the end of the queue, to encode whole frames in place. Call flush_soon() afterwards.
  [[nodiscard]] std::string& out() { return tail_; }
  void flush_soon() { stream_.notify_at_turn_end(); }

  /// Returns the queued bytes that the kernel has not taken yet.
  [[nodiscard]] std::size_t unsent() const {
    return stream_.unsent() + waiting_bytes_ + tail_.size();
  }
  /// Total bytes sent and read so far. They do not grow while the other side is stalled.
  [[nodiscard]] std::uint64_t bytes_sent() const { return stream_.bytes_sent(); }
  [[nodiscard]] std::uint64_t bytes_read() const { return bytes_read_; }

  /// Sends what is queued, shuts down the write side, and discards input until the other side
  /// closes too, which on_closed() reports. The owner must enforce a timeout.
  void close_when_sent();
  /// Closes at once and drops what is queued.
  void close() noexcept;

 private:
  enum class State { kOpen, kClosing, kClosed };

  void on_connected() override;
  void on_received(std::size_t bytes) override;
  void on_sent() override;
  void on_turn_end() override { flush(); }
  void on_failed(const char* reason) override;

  void begin();
  void deliver_and_read_on();
  void deliver();
  void flush();

  AsioLoop& loop_;
  Owner& owner_;
  State state_ = State::kOpen;
  Stream stream_;
  FrameReader reader_;
  std::uint64_t bytes_read_ = 0;

  // Output is sent in this order: `sending_`, `waiting_`, `tail_`.
  std::vector<std::string> sending_;
  std::vector<std::string> waiting_;
  std::string tail_;
  std::size_t waiting_bytes_ = 0;
  std::string spare_;  // an empty buffer whose capacity the next `tail_` reuses
};

}  // namespace cairn::net
