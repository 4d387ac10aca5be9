// The real executor and clock: one thread that runs tasks, timers and sockets. Inside it is an Asio
// io_context, on which an embedding program may run handlers too; this header needs none of Asio's.
//
// What belongs to the loop is used by one thread at a time: the one that has the turn. That is the
// loop's own thread, unless dispatch() has borrowed the turn of an idle loop. A borrowed turn runs
// only dispatched tasks and what those post. It fires no timer, reads no socket and writes only to
// peers. It ends as soon as the loop's own thread has work, and leaves the rest to it, in order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "net/clock.h"
#include "wal/executor.h"

namespace boost::asio {
class io_context;
}

namespace cairn::net {

class Turns;
struct HostPort;
struct LookupResult;

class AsioLoop final : public wal::Executor, public Clock {
 public:
  /// `name` (at most 15 bytes) is the thread's. `on_broken` is told, within the turn, what a
  /// task or handler threw: a broken invariant. The loop runs on, so that its owner can stop.
  AsioLoop(std::string name, std::function<void(std::exception_ptr)> on_broken);
  /// Stops first.
  ~AsioLoop() override;
  AsioLoop(const AsioLoop&) = delete;
  AsioLoop& operator=(const AsioLoop&) = delete;

  /// Lets the loop poll after a message instead of sleeping, while that pays (poll_policy.h). It
  /// serves tasks and timers meanwhile, and its turn can be borrowed. Only before start().
  void allow_polling();
  struct Polls {
    std::uint64_t found = 0;  // a message in time
    std::uint64_t missed = 0;
  };
  /// Counts the polls so far. Any thread may call it.
  [[nodiscard]] Polls polls() const;

  /// Once. What was posted before runs now.
  void start();
  /// Runs what was posted before this call, drops timers and what is posted later, joins the
  /// thread. Not from the loop's own thread; a second call does nothing.
  void stop();
  /// After stop(): runs, on the caller's thread, the Asio handlers that have become ready since.
  void run_leftovers();
  /// The turns and the context outlive the thread. What uses them must go before the loop does.
  [[nodiscard]] Turns& turns();
  /// Handlers on the context cannot wait for the turn, so from this call on it is never borrowed.
  [[nodiscard]] boost::asio::io_context& context();
  /// Says whether this is the loop's own thread, or one that has borrowed its turn.
  [[nodiscard]] bool on_loop_thread() const;

  void post(wal::Task task) override;
  void dispatch(wal::Task task) override;
  /// Runs `task` in a borrowed turn within this call, or else returns false and drops it.
  [[nodiscard]] bool try_borrow(wal::Task task);
  /// Says whether the loop has work just now. It is only a hint.
  [[nodiscard]] bool is_busy() const;
  /// Counts the tasks that were taken from the queue together with the one that calls this.
  [[nodiscard]] std::size_t batch_size() const;
  /// While the result lives, no turn is borrowed for what is posted after this call.
  [[nodiscard]] std::shared_ptr<void> forbid_borrowing();

  /// Says whether the calling thread has borrowed a loop's turn.
  [[nodiscard]] static bool in_borrowed_turn();
  /// Has the loop's own thread run `task` before anything else, even if the loop stops meanwhile.
  /// Only in a borrowed turn.
  static void defer(wal::Task task);
  /// Says whether the calling thread is in a borrowed turn, and has deferred a task in it.
  [[nodiscard]] static bool has_deferred();

  [[nodiscard]] std::chrono::microseconds monotonic() const override;
  [[nodiscard]] std::uint64_t wall_ms() const override;
  [[nodiscard]] std::chrono::microseconds wall() const override;
  /// On the loop's thread, or before start().
  void call_after(std::chrono::microseconds delay, wal::Task task) override;

  /// Each lane is a thread, so work in one never waits behind work in the other.
  enum class Lane { kClients, kPeers };
  /// Runs `work` on the lane's thread, which the first call starts. What has not begun when the
  /// loop stops is dropped. On the loop's thread only.
  void run_aside(Lane lane, wal::Task work);

  /// Whoever drops this handle, on the loop's thread, is not called any more.
  using Lookup = std::shared_ptr<void>;
  /// Is begin_lookup() of net/loop/name_lookup.h, but `done` runs on the loop's thread.
  [[nodiscard]] Lookup look_up(const HostPort& name, std::function<void(LookupResult)> done);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace cairn::net
