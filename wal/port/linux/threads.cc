#include "wal/port/threads.h"

#include <semaphore.h>
#include <sys/resource.h>

#include <ctime>
#include <new>

#include "wal/port/system.h"

namespace cairn::port {

void name_this_thread(const char* name) noexcept {
  ::pthread_setname_np(::pthread_self(), name);
}

/// Unlike POSIX, Linux keeps a nice value for each thread.
void lower_priority_of_this_thread() noexcept {
  constexpr int kBackgroundNice = 10;
  (void)::setpriority(PRIO_PROCESS, 0, kBackgroundNice);
}

std::optional<ThreadClock> ThreadClock::of_this_thread() noexcept {
  clockid_t clock{};
  if (::pthread_getcpuclockid(::pthread_self(), &clock) != 0) return std::nullopt;
  return ThreadClock(clock);
}

std::chrono::nanoseconds ThreadClock::now() const noexcept {
  return read_clock(static_cast<clockid_t>(id_));
}

/// Uses a POSIX semaphore, so the woken thread does not run into a lock that its waker still holds.
struct Semaphore::State {
  sem_t posts;
};

Semaphore::Semaphore() noexcept {
  static_assert(sizeof(State) <= sizeof storage_);
  ::sem_init(&(new (storage_.data()) State)->posts, 0, 0);
}

Semaphore::~Semaphore() {
  ::sem_destroy(&state().posts);
}

Semaphore::State& Semaphore::state() noexcept {
  return *std::launder(reinterpret_cast<State*>(storage_.data()));
}

void Semaphore::post() noexcept {
  ::sem_post(&state().posts);
}

void Semaphore::wait() noexcept {
  while (::sem_wait(&state().posts) != 0) {  // A signal has interrupted the wait.
  }
}

}  // namespace cairn::port
