// poll() has no descriptor that another loop could wait on. So a thread waits in poll() and sets a
// flag, and take() polls again without waiting. Each call costs time for every socket.
// Windows uses this file too.
#include "net/port/readiness.h"

#include <condition_variable>
#include <utility>
#include <vector>

#include "net/port/sockets.h"
#include "net/port/wake_flag.h"
#include "wal/port/mutex.h"
#include "wal/port/threads.h"

namespace cairn::port {
namespace {

short bits_of(Ready directions) {
  return static_cast<short>((directions.read ? POLLIN : 0) | (directions.write ? POLLOUT : 0));
}

}  // namespace

struct Readiness::State {
  void run();
  /// Lists the awaited sockets in `out`, whose capacity suffices, so that this never allocates.
  void list_awaited(std::vector<pollfd>& out) const CAIRN_REQUIRES(mutex);
  /// Returns once the thread has left poll(), in which it uses its list and holds the sockets open.
  void interrupt_and_wait(std::unique_lock<std::mutex>& lock) CAIRN_REQUIRES(mutex);

  Mutex mutex;  // is also held to set or test the two flags
  std::condition_variable changed;
  WakeFlag has_events{WakeFlag::Waiter::kLoop};
  WakeFlag interruption{WakeFlag::Waiter::kPoll};
  std::vector<short> awaited CAIRN_GUARDED_BY(mutex);  // indexed by descriptor
  std::vector<pollfd> waiting_list CAIRN_GUARDED_BY(mutex) = std::vector<pollfd>(1);
  std::vector<pollfd> taking_list CAIRN_GUARDED_BY(mutex);
  /// The descriptor listed first; it rotates so that no socket starves.
  std::size_t first CAIRN_GUARDED_BY(mutex) = 0;
  bool polling CAIRN_GUARDED_BY(mutex) = false;
  bool paused CAIRN_GUARDED_BY(mutex) = false;
  bool stopping CAIRN_GUARDED_BY(mutex) = false;
  Thread thread;
};

void Readiness::State::list_awaited(std::vector<pollfd>& out) const {
  out.clear();
  for (std::size_t i = 0; i < awaited.size(); ++i) {
    const std::size_t socket = (first + i) % awaited.size();
    if (awaited[socket] != 0) out.push_back(poll_entry(static_cast<int>(socket), awaited[socket]));
  }
}

void Readiness::State::run() {
  std::unique_lock lock(mutex);
  for (;;) {
    changed.wait(lock, [this]() CAIRN_REQUIRES(mutex) {
      return stopping || (!paused && !has_events.is_set());
    });
    if (stopping) return;
    interruption.set(false);
    list_awaited(waiting_list);
    waiting_list.push_back(poll_entry(interruption.descriptor(), POLLIN));
    polling = true;
    const std::span<pollfd> list = waiting_list;  // Nobody changes it while `polling` is set.
    lock.unlock();
    const int count = port::poll(list.data(), list.size(), -1);
    lock.lock();
    polling = false;
    if (count != (waiting_list.back().revents != 0 ? 1 : 0)) has_events.set(true);
    changed.notify_all();
  }
}

void Readiness::State::interrupt_and_wait(std::unique_lock<std::mutex>& lock) {
  paused = true;
  interruption.set(true);
  changed.wait(lock, [this]() CAIRN_REQUIRES(mutex) { return !polling; });
  paused = false;
  changed.notify_all();
}

Readiness::Readiness() : state_(std::make_unique<State>()) {
  state_->thread = Thread("cairn-poll", [state = state_.get()] { state->run(); });
}

Readiness::~Readiness() {
  std::unique_lock lock(state_->mutex);
  state_->stopping = true;
  state_->interrupt_and_wait(lock);
  lock.unlock();
  state_->thread.join();
}

int Readiness::descriptor() const {
  return state_->has_events.descriptor();
}

bool Readiness::add(int socket) {
  State& state = *state_;
  std::unique_lock lock(state.mutex);
  if (const auto index = static_cast<std::size_t>(socket); index >= state.awaited.size()) {
    state.interrupt_and_wait(lock);
    const std::size_t size = 2 * index + 1;
    state.waiting_list.reserve(size + 1);
    state.taking_list.reserve(size);
    state.awaited.resize(size);
  }
  lock.unlock();
  await(socket, {.read = true, .write = true});
  return true;
}

void Readiness::await(int socket, Ready directions) noexcept {
  const std::lock_guard lock(state_->mutex);
  short& bits = state_->awaited[static_cast<std::size_t>(socket)];
  const auto more = static_cast<short>(bits | bits_of(directions));
  if (std::exchange(bits, more) != more && state_->polling) state_->interruption.set(true);
}

void Readiness::remove(int socket) noexcept {
  std::unique_lock lock(state_->mutex);
  state_->awaited[static_cast<std::size_t>(socket)] = 0;
  if (state_->polling) state_->interrupt_and_wait(lock);
}

std::size_t Readiness::take(std::span<Event, kEventsMax> events) {
  State& state = *state_;
  const std::lock_guard lock(state.mutex);
  state.list_awaited(state.taking_list);
  (void)port::poll(state.taking_list.data(), state.taking_list.size(), 0);
  std::size_t count = 0;
  for (const pollfd& found : state.taking_list) {
    if (found.revents == 0 || count == kEventsMax) continue;
    const bool end = (found.revents & (POLLHUP | POLLERR | POLLNVAL)) != 0;
    const Ready ready{end || (found.revents & POLLIN) != 0, end || (found.revents & POLLOUT) != 0,
                      end};
    const auto socket = static_cast<std::size_t>(found.fd);
    state.awaited[socket] = static_cast<short>(found.events & ~bits_of(ready));
    state.first = socket + 1;
    events[count++] = {static_cast<int>(found.fd), ready};
  }
  state.has_events.set(false);
  state.changed.notify_all();
  return count;
}

}  // namespace cairn::port
