// All sockets of one loop: the system says which have become ready, and their reads and writes are
// made in batches (net/loop/socket_calls.h), because system calls are most of what a request costs.
// Stream and Listener are its users. Only the thread that has the loop's turn may use it.
//
// A turn is one piece of the loop's work: a batch of tasks, of timers or of socket events. The
// reads and writes that a turn asks for are made at its end. Peers' calls come first, and clients'
// reads are bounded in each turn, so a peer's wait does not grow with the number of clients that
// have sent.
#pragma once

#include <cstddef>
#include <exception>
#include <functional>
#include <memory>
#include <vector>

#include "net/loop/socket_calls.h"
#include "net/port/readiness.h"

namespace cairn::net {

class Poller {
 public:
  using Ready = port::Ready;

  /// The callbacks for one socket. None runs from inside the watcher's own call to the poller.
  class Watcher {
   public:
    virtual void on_ready(Ready ready) = 0;
    /// `result` is a number of bytes, or a negated errno.
    virtual void on_receive_result(int /*result*/) {}
    virtual void on_send_result(int /*result*/) {}
    virtual void on_turn_end() {}

   protected:
    ~Watcher() = default;
  };

  /// `request_turn` asks the loop for another turn. `on_broken` gets what a watcher throws. Throws
  /// std::system_error if the process has no descriptor left.
  Poller(std::function<void()> request_turn, std::function<void(std::exception_ptr)> on_broken);
  Poller(const Poller&) = delete;
  Poller& operator=(const Poller&) = delete;

  /// Keeps `watcher` alive until the end of the turn in which it is removed. Returns false if the
  /// kernel refuses.
  [[nodiscard]] bool add(int socket, std::shared_ptr<Watcher> watcher);
  /// Has the socket served first in every turn, even while more sockets are ready than one turn
  /// serves. This is for the few connections to peers, whose heartbeats must not wait behind
  /// clients.
  void prioritise(int socket);
  /// Re-arms the socket after a read or write would block. Without this call, on_ready() may not be
  /// called again for that direction.
  void await(int socket, Ready directions) { readiness_.await(socket, directions); }
  /// Cancels the socket's queued reads and writes. The socket must be closed right afterwards.
  void remove(int socket) noexcept;
  /// Queues a read or write. Its buffer must stay valid until its result or the socket's removal.
  void submit(const SocketCall& call);
  /// Asks for one on_turn_end(), just before this turn's writes are made.
  void notify_at_turn_end(int socket);

  /// Has `task` run after each turn. It replaces any task that was set before.
  void after_each_turn(std::function<void()> task) { after_turn_ = std::move(task); }
  /// Makes sure that an event loop turn ends soon, by requesting a turn if none is running.
  void ensure_turn() {
    if (!in_turn_) request_turn_();
  }

  // Only the event loop itself calls the functions below.

  /// The descriptor is readable when dispatch_events() has something to do.
  [[nodiscard]] int descriptor() const { return readiness_.descriptor(); }
  void begin_turn() { in_turn_ = true; }
  void dispatch_events();
  void end_turn();
  /// Ends a turn that ran on a thread other than the loop's. It makes the queued socket calls only
  /// if all are writes to peers, and otherwise asks for another turn.
  void end_borrowed_turn();

 private:
  /// Calls in the order of their submission: the first `made` have a result, and the first
  /// `reported` are finished.
  struct Queue {
    std::vector<SocketCall> calls;
    std::size_t made = 0;
    std::size_t reported = 0;
  };

  [[nodiscard]] bool has_work() const;
  [[nodiscard]] bool is_prioritised(int socket) const;
  void do_work();
  void finish_turn();
  void send_to_peers();
  void receive();
  void make_calls(Queue& queue, std::size_t end);
  void report_results(Queue& queue);
  template <class Tell>
  void tell(int socket, Tell what);

  const std::function<void()> request_turn_;
  const std::function<void(std::exception_ptr)> on_broken_;
  port::Readiness readiness_;
  SocketCalls system_;
  Queue receives_;
  Queue sends_;
  std::vector<int> to_notify_;
  std::vector<int> prioritised_;
  std::vector<bool> is_prioritised_;                // indexed by descriptor
  std::vector<std::shared_ptr<Watcher>> watchers_;  // indexed by descriptor
  std::vector<std::shared_ptr<Watcher>> removed_;   // These watchers may still be on the stack.
  std::function<void()> after_turn_;
  bool in_turn_ = false;
};

}  // namespace cairn::net
