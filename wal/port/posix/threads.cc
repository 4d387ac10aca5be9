#include "wal/port/threads.h"

#include <condition_variable>
#include <ctime>
#include <new>

#include "wal/port/mutex.h"
#include "wal/port/system.h"

#ifdef __APPLE__
#include <mach/mach.h>
#include <pthread/qos.h>
#endif

namespace cairn::port {

#ifdef __APPLE__

void name_this_thread(const char* name) noexcept {
  ::pthread_setname_np(name);
}

/// Uses the utility class: the background class would also throttle the disk and starve
/// compactions.
void lower_priority_of_this_thread() noexcept {
  ::pthread_set_qos_class_self_np(QOS_CLASS_UTILITY, 0);
}

std::optional<ThreadClock> ThreadClock::of_this_thread() noexcept {
  return ThreadClock(::pthread_mach_thread_np(::pthread_self()));
}

std::chrono::nanoseconds ThreadClock::now() const noexcept {
  thread_basic_info_data_t spent{};
  mach_msg_type_number_t count = THREAD_BASIC_INFO_COUNT;
  ::thread_info(static_cast<thread_inspect_t>(id_), THREAD_BASIC_INFO,
                reinterpret_cast<thread_info_t>(&spent), &count);
  return std::chrono::seconds(spent.user_time.seconds + spent.system_time.seconds) +
         std::chrono::microseconds(spent.user_time.microseconds + spent.system_time.microseconds);
}

#else

void name_this_thread(const char* name) noexcept {
  ::pthread_setname_np(::pthread_self(), name);
}

/// Does nothing, because POSIX has a nice value only for the whole process.
void lower_priority_of_this_thread() noexcept {}

std::optional<ThreadClock> ThreadClock::of_this_thread() noexcept {
  clockid_t clock{};
  if (::pthread_getcpuclockid(::pthread_self(), &clock) != 0) return std::nullopt;
  return ThreadClock(clock);
}

std::chrono::nanoseconds ThreadClock::now() const noexcept {
  return read_clock(static_cast<clockid_t>(id_));
}

#endif

/// Uses a condition variable, because sem_init() compiles on macOS but always fails there.
struct Semaphore::State {
  Mutex mutex;
  std::condition_variable changed;
  bool posted CAIRN_GUARDED_BY(mutex) = false;
};

Semaphore::Semaphore() noexcept {
  static_assert(sizeof(State) <= sizeof storage_);
  new (storage_.data()) State;
}

Semaphore::~Semaphore() {
  state().~State();
}

Semaphore::State& Semaphore::state() noexcept {
  return *std::launder(reinterpret_cast<State*>(storage_.data()));
}

/// Notifies under the lock, because the waiter may destroy the semaphore once it has the lock.
void Semaphore::post() noexcept {
  const std::lock_guard lock(state().mutex);
  state().posted = true;
  state().changed.notify_one();
}

void Semaphore::wait() noexcept {
  std::unique_lock lock(state().mutex);
  state().changed.wait(lock, [this]() CAIRN_REQUIRES(state().mutex) { return state().posted; });
}

void hasten_wakeups_of_this_thread() noexcept {}

}  // namespace cairn::port
