#include "wal/port/threads.h"

#include <semaphore.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdint>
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

/// From Linux 6.12 on, a thread with a shorter time slice may preempt others when it wakes. Older
/// kernels ignore the slice, and Debian 12's C library has no wrapper for these calls.
void hasten_wakeups_of_this_thread() noexcept {
  constexpr std::uint64_t kSliceNanoseconds = 300'000, kResetOnFork = 1;
  struct {
    std::uint32_t size, policy;
    std::uint64_t flags;
    std::int32_t nice;
    std::uint32_t priority;
    std::uint64_t runtime, deadline, period;
  } wanted{};
  if (::syscall(SYS_sched_getattr, 0, &wanted, sizeof wanted, 0) != 0) return;
  wanted.runtime = kSliceNanoseconds;
  // Threads that this one starts must not inherit the slice. The flag would also take a raised
  // priority from them.
  if (wanted.nice >= 0) wanted.flags |= kResetOnFork;
  if (wanted.policy == SCHED_OTHER) (void)::syscall(SYS_sched_setattr, 0, &wanted, 0);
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
