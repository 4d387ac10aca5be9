#include "net/loop/poller.h"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

namespace cairn::net {
namespace {

// Socket calls per batch. Larger batches save little, and make every client wait for the last call.
constexpr std::size_t kCallsPerBatch = 8;
// An event loop turn stops reading from clients after this many reads or bytes. The remaining
// clients keep their place in the queue for the next turn.
constexpr std::size_t kClientReadsPerTurn = 128;
constexpr std::size_t kClientBytesPerTurn = 256u << 10;

template <class T>
void erase_first(std::vector<T>& items, std::size_t count) {
  items.erase(items.begin(), items.begin() + static_cast<std::ptrdiff_t>(count));
}

}  // namespace

Poller::Poller(std::function<void()> request_turn,
               std::function<void(std::exception_ptr)> on_broken)
    : request_turn_(std::move(request_turn)), on_broken_(std::move(on_broken)) {}

bool Poller::add(int socket, std::shared_ptr<Watcher> watcher) {
  const auto index = static_cast<std::size_t>(socket);
  if (index >= watchers_.size()) watchers_.resize(index + 1);
  is_prioritised_.resize(watchers_.size());
  // Reserve for remove(), which destructors call and which therefore must not allocate.
  removed_.reserve(removed_.size() + watchers_.capacity());
  if (!readiness_.add(socket)) return false;
  watchers_[index] = std::move(watcher);
  return true;
}

void Poller::prioritise(int socket) {
  prioritised_.push_back(socket);
  is_prioritised_[static_cast<std::size_t>(socket)] = true;
}

bool Poller::is_prioritised(int socket) const {
  return socket >= 0 && is_prioritised_[static_cast<std::size_t>(socket)];
}

void Poller::remove(int socket) noexcept {
  readiness_.remove(socket);
  // Cancel the socket's calls, since the descriptor's number may soon belong to another socket.
  for (Queue* queue : {&receives_, &sends_})
    for (SocketCall& call : queue->calls)
      if (call.socket == socket) call = SocketCall();
  std::replace(to_notify_.begin(), to_notify_.end(), socket, -1);
  std::erase(prioritised_, socket);
  is_prioritised_[static_cast<std::size_t>(socket)] = false;
  removed_.push_back(std::move(watchers_[static_cast<std::size_t>(socket)]));
}

void Poller::submit(const SocketCall& call) {
  if (call.kind == SocketCall::Kind::kReceive) {
    receives_.calls.push_back(call);
  } else {
    sends_.calls.push_back(call);
    if (sends_.calls.size() - sends_.made >= kCallsPerBatch)
      make_calls(sends_, sends_.calls.size());
  }
  ensure_turn();
}

void Poller::notify_at_turn_end(int socket) {
  to_notify_.push_back(socket);
  ensure_turn();
}

/// Calls a socket's watcher, and catches what it throws. An edge is reported only once, so one
/// watcher's exception must not cost the other watchers their events.
template <class Tell>
void Poller::tell(int socket, Tell what) {
  if (socket < 0) return;
  Watcher* const watcher = watchers_[static_cast<std::size_t>(socket)].get();
  if (watcher == nullptr) return;
  try {
    what(*watcher);
  } catch (...) {
    on_broken_(std::current_exception());
  }
}

void Poller::dispatch_events() {
  // The array is reused: initialising it each turn would add 3 % to the instructions of a lone get.
  thread_local std::array<port::Readiness::Event, port::Readiness::kEventsMax> events;
  const std::size_t count = readiness_.take(events);
  // Report short writes first, so that a watcher sees them before the socket's writable event.
  report_results(sends_);
  if (count == events.size()) {
    // Try the prioritised sockets anyway: their events may be far back in the kernel's queue.
    for (const int socket : std::vector(prioritised_))
      tell(socket, [](Watcher& watcher) { watcher.on_ready({.read = true, .write = true}); });
  }
  for (const auto& event : std::span(events).first(count))
    tell(event.socket, [&event](Watcher& watcher) { watcher.on_ready(event.ready); });
}

bool Poller::has_work() const {
  return !receives_.calls.empty() || !sends_.calls.empty() || !to_notify_.empty();
}

void Poller::end_turn() {
  if (has_work()) do_work();
  finish_turn();
}

void Poller::end_borrowed_turn() {
  const auto is_peers = [this](int socket) { return is_prioritised(socket); };
  if (has_work() && receives_.calls.empty() && std::ranges::all_of(to_notify_, is_peers) &&
      std::ranges::all_of(sends_.calls, is_peers, &SocketCall::socket))
    do_work();
  finish_turn();
}

void Poller::finish_turn() {
  while (!removed_.empty()) {
    const auto last = std::move(removed_.back());  // Its destructor may remove another.
    removed_.pop_back();
  }
  in_turn_ = false;
  if (has_work()) request_turn_();
  if (after_turn_) after_turn_();
}

/// Reads come first, so that their answers leave in the same turn. Each socket is read once a turn.
void Poller::do_work() {
  report_results(sends_);
  if (!receives_.calls.empty()) {
    send_to_peers();
    receive();
  }
  const std::size_t notified = to_notify_.size();
  for (std::size_t i = 0; i < notified; ++i)
    tell(to_notify_[i], [](Watcher& watcher) { watcher.on_turn_end(); });
  erase_first(to_notify_, notified);
  make_calls(sends_, sends_.calls.size());
  report_results(sends_);
  for (Queue* queue : {&receives_, &sends_}) {
    erase_first(queue->calls, queue->reported);
    queue->made = queue->reported = 0;
  }
}

/// Sends what the turn's tasks and timers have for peers, before any client is read.
void Poller::send_to_peers() {
  bool any = false;
  for (std::size_t i = 0, end = to_notify_.size(); i < end; ++i) {
    if (!is_prioritised(to_notify_[i])) continue;
    tell(std::exchange(to_notify_[i], -1), [](Watcher& watcher) { watcher.on_turn_end(); });
    any = true;
  }
  if (!any) return;
  make_calls(sends_, sends_.calls.size());
  report_results(sends_);
}

void Poller::receive() {
  std::vector<SocketCall>& calls = receives_.calls;
  auto first_client = calls.begin();
  for (auto call = calls.begin(); call != calls.end(); ++call)
    if (is_prioritised(call->socket)) std::rotate(first_client++, call, call + 1);
  const auto peers = static_cast<std::size_t>(first_client - calls.begin());
  const std::size_t end = std::min(calls.size(), peers + kClientReadsPerTurn);
  for (std::size_t client_bytes = 0; receives_.made < end && client_bytes < kClientBytesPerTurn;) {
    const std::size_t begin = receives_.made;
    make_calls(receives_, std::min(end, begin + kCallsPerBatch));
    for (std::size_t i = std::max(begin, peers); i < receives_.made; ++i)
      client_bytes += static_cast<std::size_t>(std::max(calls[i].result, 0));
    report_results(receives_);
  }
}

void Poller::make_calls(Queue& queue, std::size_t end) {
  system_.perform(std::span(queue.calls).subspan(queue.made, end - queue.made));
  queue.made = end;
}

void Poller::report_results(Queue& queue) {
  while (queue.reported < queue.made) {
    const SocketCall call = queue.calls[queue.reported++];
    tell(call.socket, [&call](Watcher& watcher) {
      if (call.kind == SocketCall::Kind::kReceive) {
        watcher.on_receive_result(call.result);
      } else {
        watcher.on_send_result(call.result);
      }
    });
  }
}

}  // namespace cairn::net
