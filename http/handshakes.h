// The connections whose TLS handshake is not done. Each has a deadline, and the oldest gives way
// when the server is full, so that handshakes which stall keep nobody out (hazard H3).
#pragma once

#include <deque>
#include <memory>
#include <utility>

#include "http/session.h"

namespace cairn::http {

class Handshakes {
 public:
  void add(std::weak_ptr<Session> session, Clock::time_point deadline) {
    waiting_.push_back({std::move(session), deadline});
  }

  /// Closes the oldest one. Returns false if there is none.
  bool drop_oldest() {
    while (!waiting_.empty()) {
      const std::shared_ptr<Session> session = waiting_.front().session.lock();
      waiting_.pop_front();
      if (!session || !session->in_handshake()) continue;
      session->abort();
      return true;
    }
    return false;
  }

  /// Closes those that are late, and returns how many were. Those that are done are forgotten when
  /// they are the oldest, or when they outnumber the server's `connections`.
  std::size_t expire(Clock::time_point now, std::size_t connections) {
    if (waiting_.size() > 2 * connections) std::erase_if(waiting_, is_over);
    std::size_t late = 0;
    while (!waiting_.empty()) {
      if (is_over(waiting_.front())) {
        waiting_.pop_front();
      } else if (waiting_.front().deadline <= now) {
        late += drop_oldest() ? 1 : 0;
      } else {
        break;
      }
    }
    return late;
  }

 private:
  struct Waiting {
    std::weak_ptr<Session> session;
    Clock::time_point deadline;
  };

  static bool is_over(const Waiting& one) {
    const std::shared_ptr<Session> session = one.session.lock();
    return !session || !session->in_handshake();
  }

  std::deque<Waiting> waiting_;
};

}  // namespace cairn::http
