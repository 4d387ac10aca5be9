// Reads and writes of many sockets in one system call. Where the system has none for that, or a
// sandbox forbids it, they are made one by one: slower, but the same.
//
// Nothing is under way when perform() returns. Each call takes or gives what its socket does at
// once, so the memory it names is touched in here alone.
#pragma once

#include <memory>
#include <span>

#include "net/port/socket_ring.h"

namespace cairn::net {

using port::SocketCall;

class SocketCalls {
 public:
  enum class Way { kTogether, kOneByOne };
  explicit SocketCalls(Way way = Way::kTogether);
  ~SocketCalls();
  SocketCalls(const SocketCalls&) = delete;
  SocketCalls& operator=(const SocketCalls&) = delete;

  /// Carries all of them out and fills in the results. Always on the same thread. Of two calls for
  /// the same socket the first one need not be made first.
  void perform(std::span<SocketCall> calls);

 private:
  std::unique_ptr<port::SocketRing> ring_;  // none: one by one
  bool may_have_ring_;
};

}  // namespace cairn::net
