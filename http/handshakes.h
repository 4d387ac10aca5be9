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

  /// Forgets those that are done, closes those that are late, and returns how many were.
  std::size_t expire(Clock::time_point now) {
    std::erase_if(waiting_, [](const Waiting& one) {
      const std::shared_ptr<Session> session = one.session.lock();
      return !session || !session->in_handshake();
    });
    std::size_t late = 0;
    while (!waiting_.empty() && waiting_.front().deadline <= now && drop_oldest()) ++late;
    return late;
  }

 private:
  struct Waiting {
    std::weak_ptr<Session> session;
    Clock::time_point deadline;
  };
  std::deque<Waiting> waiting_;
};

}  // namespace cairn::http
