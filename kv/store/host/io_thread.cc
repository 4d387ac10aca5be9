#include "kv/store/host/io_thread.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <stop_token>

#include "kv/command/requests/traits.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/store/host/host.h"
#include "net/loop/turns.h"

namespace cairn::kv {

/// Passes a watch's batches of events from the node's loop to the I/O thread.
///
/// The node offers each batch to the request's function `take`, which returns true to go on
/// watching, or false to end the request with that batch as its answer. But `take` must run on the
/// I/O thread, for which the node's loop may not wait. So the node is told that the batch was
/// accepted. If `take` then rejects it, the relay stops the request and makes that batch the
/// answer.
class IoThread::EventRelay : public std::enable_shared_from_this<EventRelay> {
 public:
  using Take = std::function<bool(const EventBatch&)>;

  EventRelay(IoThread& owner, Take take, Callback<Reply> done, const std::stop_token& callers_stop)
      : owner_(owner),
        take_(owner, std::move(take)),
        done_(owner, std::move(done)),
        on_callers_stop_(callers_stop, [this] { stop_.request_stop(); }) {}

  [[nodiscard]] std::stop_token stop_token() const { return stop_.get_token(); }

  /// Sends a batch to the I/O thread. Returns false if too many batches or bytes are already on
  /// their way there. Only the node's loop may call this.
  [[nodiscard]] bool offer(const EventBatch& batch) {
    if (travelling_ >= kTravellingMax) return false;
    Reply copy = batch;
    const std::size_t bytes = payload_bytes(copy);
    if (!owner_.travelling_.admit(bytes)) return false;
    ++travelling_;
    owner_.post([self = shared_from_this(), bytes, copy = std::move(copy)]() mutable {
      --self->travelling_;
      self->owner_.travelling_.leave(bytes);
      self->deliver(std::move(copy));
    });
    return true;
  }

  /// Completes the request, on the I/O thread. Answers after the first are dropped.
  void end(Result<Reply> answer) {
    take_.get() = nullptr;
    if (const auto done = std::exchange(done_.get(), nullptr)) done(std::move(answer));
  }

 private:
  static constexpr unsigned kTravellingMax = 2;

  void deliver(Reply&& batch) {
    if (!take_.get() || take_.get()(std::get<EventBatch>(batch))) return;
    stop_.request_stop();
    end(std::move(batch));
  }

  IoThread& owner_;
  ThreadBound<Take> take_;
  ThreadBound<Callback<Reply>> done_;
  std::atomic<unsigned> travelling_{0};
  std::stop_source stop_;
  const std::stop_callback<std::function<void()>> on_callers_stop_;
};

IoThread::IoThread(Host& host, std::size_t number, const SummaryBoard& board,
                   TravellingAnswers& answers)
    : host_(host),
      board_(board),
      travelling_(answers),
      gets_(host, *this),
      loop_(host.thread_name("io" + std::to_string(number)),
            [&host](std::exception_ptr what) { host.broken(std::move(what)); }) {
  loop_.turns().after_each_turn([this] { hand_over_requests(); });
  loop_.post([this, name = host.thread_name("tls" + std::to_string(number))] {
    {
      const std::lock_guard lock(clock_mutex_);
      processor_clock_ = port::ThreadClock::of_this_thread();
    }
    if (!host_.certificates().clients()) return;
    loop_.run_aside(net::AsioLoop::Lane::kClients,
                    [name] { port::name_this_thread(name.c_str()); });
  });
  loop_.start();
}

void IoThread::stop() {
  arrived_.clear();
  const std::lock_guard lock(ending_);
  {
    const std::lock_guard clock_lock(clock_mutex_);
    processor_clock_.reset();
  }
  loop_.stop();
}

std::chrono::nanoseconds IoThread::processor_time() const {
  const std::lock_guard lock(clock_mutex_);
  return processor_clock_ ? processor_clock_->now() : std::chrono::nanoseconds(0);
}

// --- to the node -------------------------------------------------------------------------------

void IoThread::ask(wal::Task task, std::size_t bytes) {
  requests_.push_back({std::move(task), bytes});
  loop_.turns().ensure_turn();
}

std::optional<Error> IoThread::admit(std::size_t bytes) {
  if (bytes == 0 || host_.waiting_calls().admit(bytes)) return std::nullopt;
  return overloaded("too many requests wait for this node: try again");
}

void IoThread::hand_over_requests() {
  gets_.ask_for_read_indexes();
  if (requests_.empty()) return;
  host_.loop().post([this, batch = std::exchange(requests_, {})]() mutable {
    std::move(batch.begin(), batch.end(), std::back_inserter(arrived_));
    serve_arrived();
  });
}

/// Runs the requests that this I/O thread has sent, on the node's loop. One turn of that loop takes
/// only about as many bytes of them as it would read from sockets of its own, and the rest wait for
/// the next. Otherwise messages from peers, and other threads' clients, would wait behind a long
/// queue.
void IoThread::serve_arrived() {
  constexpr std::size_t kBytesPerTurn = 512u << 10, kBytesOfARequest = kBytesPerTurn / 256;
  while (!arrived_.empty() && work_of_turn_ < kBytesPerTurn) {
    const Asked next = std::move(arrived_.front());
    arrived_.pop_front();
    work_of_turn_ += kBytesOfARequest + next.bytes;
    if (next.bytes != 0) host_.waiting_calls().leave(next.bytes);
    host_.run(next.task);
  }
}

void IoThread::relay_events(EventsRequest& request, Callback<Reply>& done) {
  const auto relay =
      std::make_shared<EventRelay>(*this, std::move(request.take), std::move(done), request.stop);
  request.stop = relay->stop_token();
  request.take = std::bind_front(&EventRelay::offer, relay);
  done = std::bind_front(&EventRelay::end, relay);
}

PartitionSummary IoThread::first_partition() {
  PartitionSummary first = node().first_partition;
  if (first.revision == 0) return first;
  const raft::GroupId group = summary_.leaders->map.group_of_partition(0);
  first.revision = std::max(first.revision, host_.direct_reads().revision(group));
  return first;
}

// --- and back ----------------------------------------------------------------------------------

Error IoThread::too_many_answers() {
  return overloaded("other large answers take this node's memory: try again, or ask for less");
}

void IoThread::post(wal::Task task) {
  if (host_.loop().on_loop_thread()) {
    answers_.push_back(std::move(task));
    return host_.loop().turns().ensure_turn();
  }
  const std::lock_guard lock(ending_);
  loop_.post(std::move(task));
}

void IoThread::end_nodes_turn() {
  work_of_turn_ = 0;
  if (!arrived_.empty()) host_.loop().post([this] { serve_arrived(); });
  if (answers_.empty()) return;
  // call_out() logs an exception from a callback, which would otherwise count as a broken invariant
  // and fail the node. Callbacks on the node's loop are treated in the same way.
  loop_.post([&host = host_, batch = std::exchange(answers_, {})]() mutable {
    for (wal::Task& task : batch) host.call_out(std::exchange(task, nullptr));
  });
}

}  // namespace cairn::kv
