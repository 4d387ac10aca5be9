// A thread with an event loop of its own that serves clients' connections, so that parsing, TLS and
// encoding do not take the time of the node's loop. The two loops exchange requests and answers in
// order, in one batch at the end of each turn, which costs one wake-up for many calls.
//
// Connections are not thread-safe, and a callback may hold one. So a callback runs and is destroyed
// on the I/O thread that made it, and only values pass between the threads. An I/O thread may wait
// for the node's loop. To rule out a deadlock, that loop never waits for an I/O thread.
#pragma once

#include <time.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/events.h"
#include "cairn/kv/request.h"
#include "kv/node/access/sizes.h"
#include "kv/store/host/summary_board.h"
#include "kv/store/host/thread_gets.h"
#include "net/loop/asio_loop.h"
#include "wal/port/mutex.h"
#include "wal/port/threads.h"

namespace cairn::kv {

class Host;

/// Whether an answer may be dropped when too many large ones wait for the I/O threads. kIfRoom then
/// replaces it by kOverloaded. That is for reads, which the client can safely repeat.
enum class Answering : std::uint8_t { kAlways, kIfRoom };

/// Limits the memory of large answers on their way to the I/O threads. The node can read values
/// faster than those threads encode them, so the answers would otherwise pile up. Any thread may
/// use this class.
class TravellingAnswers {
 public:
  explicit TravellingAnswers(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  /// Counts an answer of `bytes` until leave(), or returns false if the limit is reached. Small
  /// answers always pass. The last answer admitted may exceed the limit.
  [[nodiscard]] bool admit(std::size_t bytes, Answering kind = Answering::kIfRoom) {
    if (bytes < kLarge || bytes_.fetch_add(bytes) < bytes_max_ || kind == Answering::kAlways)
      return true;
    leave(bytes);
    ++refused_;
    return false;
  }
  void leave(std::size_t bytes) {
    if (bytes >= kLarge) bytes_ -= bytes;
  }
  [[nodiscard]] bool is_full() const { return bytes_ >= bytes_max_; }
  [[nodiscard]] std::uint64_t refused() const { return refused_; }

 private:
  static constexpr std::size_t kLarge = 4u << 10;

  const std::size_t bytes_max_;
  std::atomic<std::size_t> bytes_{0};
  std::atomic<std::uint64_t> refused_{0};
};

class IoThread {
 public:
  /// Starts the thread. Throws if the system has no thread or descriptor left.
  IoThread(Host& host, std::size_t number, const SummaryBoard& board, TravellingAnswers& answers);
  ~IoThread() { stop(); }

  // --- Any thread may call these.

  [[nodiscard]] net::AsioLoop& loop() { return loop_; }
  [[nodiscard]] std::chrono::nanoseconds processor_time() const;
  /// Runs the task on this I/O thread. Tasks that the node's loop posts are collected, and sent
  /// together by end_nodes_turn().
  void post(wal::Task task);
  /// Ends the thread. Call this after the node's loop has stopped.
  void stop();

  // --- Only the node's loop may call this.

  /// Sends this I/O thread the answers from the turn of the node's loop that has just ended.
  void end_nodes_turn();

  // --- Only this I/O thread may call these.

  /// Posts the task to the node's loop. `bytes` is the size of the call's keys and values if
  /// admit() has counted them as waiting, and otherwise 0. They are subtracted again when the task
  /// runs.
  void ask(wal::Task task, std::size_t bytes = 0);
  /// Counts a call with `bytes` of keys and values among those that wait for the node's loop.
  /// Returns kOverloaded instead if too many bytes wait already.
  [[nodiscard]] std::optional<Error> admit(std::size_t bytes);
  /// Returns a callback that the node's loop may call once. It passes the result to this I/O
  /// thread, and runs `done` there.
  template <class T>
  [[nodiscard]] Callback<T> bring_back(Callback<T> done, Answering kind = Answering::kAlways);
  /// Prepares a watch for the node's loop. It replaces `request.take`, the function that receives
  /// each batch of events, so that the original runs on this thread. It also replaces `done`, which
  /// the caller must still wrap with bring_back().
  void relay_events(EventsRequest& request, Callback<Reply>& done);
  [[nodiscard]] ThreadGets& gets() { return gets_; }
  [[nodiscard]] const NodeSummary& node() {
    board_.copy_to(summary_);
    return summary_;
  }
  /// Returns the state of partition 0, such as its leader and revision. The node publishes that
  /// only after each turn of its loop. A get that ran on another thread may already have seen a
  /// later revision, and a client would then see revisions go back. So the revision is raised to
  /// the newest that a read on any thread has seen.
  [[nodiscard]] PartitionSummary first_partition();

 private:
  template <class Function>
  class ThreadBound;
  template <class T>
  struct PendingTask;
  class EventRelay;
  struct Asked {
    wal::Task task;
    std::size_t bytes = 0;
  };

  [[nodiscard]] static Error too_many_answers();
  void hand_over_requests();
  void serve_arrived();

  Host& host_;
  const SummaryBoard& board_;
  TravellingAnswers& travelling_;
  mutable port::Mutex clock_mutex_;
  /// The clock of this thread's CPU time. It is set only while the thread lives.
  std::optional<port::ThreadClock> processor_clock_ CAIRN_GUARDED_BY(clock_mutex_);
  /// Held by stop() while the thread ends and drops its tasks, and by post(). A task that is posted
  /// to a stopped loop is destroyed by its poster, and two threads must not destroy callbacks at
  /// once.
  port::RecursiveMutex ending_;

  // Only the node's loop uses these.
  alignas(128) std::deque<Asked> arrived_;
  std::size_t work_of_turn_ = 0;
  std::vector<wal::Task> answers_;

  // Only this I/O thread uses these.
  alignas(128) std::vector<Asked> requests_;
  NodeSummary summary_;
  ThreadGets gets_;

  net::AsioLoop loop_;
};

/// A function that only its I/O thread may call. It is destroyed on that thread, whoever drops it.
template <class Function>
class IoThread::ThreadBound {
 public:
  ThreadBound(IoThread& owner, Function function) : owner_(owner), function_(std::move(function)) {}
  ~ThreadBound() {
    if (!function_ || owner_.loop_.on_loop_thread()) return;
    try {
      owner_.post([last = std::move(function_)] {});
    } catch (const std::bad_alloc&) {  // Without memory, destroy it here rather than throw.
    }
  }
  ThreadBound(const ThreadBound&) = delete;
  ThreadBound& operator=(const ThreadBound&) = delete;

  [[nodiscard]] Function& get() { return function_; }

 private:
  IoThread& owner_;
  Function function_;
};

template <class T>
struct IoThread::PendingTask {
  PendingTask(IoThread& owner, Callback<T>&& callback) : done(owner, std::move(callback)) {}

  ThreadBound<Callback<T>> done;
  std::optional<Result<T>> result;
};

template <class T>
Callback<T> IoThread::bring_back(Callback<T> done, Answering kind) {
  return [this, kind,
          task = std::make_shared<PendingTask<T>>(*this, std::move(done))](Result<T> result) {
    std::size_t bytes = result ? response_info_of(*result).bytes : 0;
    if (!travelling_.admit(bytes, kind)) {
      result = too_many_answers();
      bytes = 0;
    }
    task->result.emplace(std::move(result));
    post([this, bytes, task] {
      travelling_.leave(bytes);
      std::exchange(task->done.get(), nullptr)(std::move(*task->result));
    });
  };
}

}  // namespace cairn::kv
