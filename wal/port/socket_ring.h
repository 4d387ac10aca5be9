// Reads and writes of many sockets in one system call, where the system has such a call.
#pragma once

#include <sys/socket.h>

#include <cstddef>
#include <memory>
#include <span>

namespace cairn::port {

inline constexpr int kSendFlags = MSG_DONTWAIT | MSG_NOSIGNAL;

struct SocketCall {
  enum class Kind { kReceive, kSend, kSendMessage } kind = Kind::kReceive;
  int socket = -1;
  char* data = nullptr;  // is only read from by a send
  std::size_t size = 0;
  int result = 0;  // bytes, or the negative of an errno; -EAGAIN: not now

  /// Makes a call that sends the pieces of `message`, as sendmsg() does.
  [[nodiscard]] static SocketCall send_message(int to, msghdr& message) {
    return {Kind::kSendMessage, to, reinterpret_cast<char*>(&message), 1};
  }
};

class SocketRing {
 public:
  static constexpr unsigned kCallsMax = 128;

  /// Returns null if the system has no such call, or a sandbox forbids it.
  [[nodiscard]] static std::unique_ptr<SocketRing> make();
  virtual ~SocketRing() = default;

  /// Makes up to kCallsMax calls. If it returns false the ring is of no further use, and the calls
  /// that were not made have the result -EINVAL.
  [[nodiscard]] virtual bool perform(std::span<SocketCall> calls) = 0;
};

}  // namespace cairn::port
