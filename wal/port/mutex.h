// Mutexes for which clang's -Wthread-safety checks what they guard. Use them with std::lock_guard,
// std::unique_lock and std::condition_variable. Other compilers get the standard mutexes.
#pragma once

#include <mutex>

#ifdef __clang__
#define CAIRN_THREAD_SAFETY(attribute) __attribute__((attribute))
#else
#define CAIRN_THREAD_SAFETY(attribute)
#endif

/// Marks a field that may be used only while the mutex is held.
#define CAIRN_GUARDED_BY(mutex) CAIRN_THREAD_SAFETY(guarded_by(mutex))
/// Marks a function or a lambda whose caller holds the mutex.
#define CAIRN_REQUIRES(mutex) CAIRN_THREAD_SAFETY(requires_capability(mutex))
/// Exempts a function from the check. A comment must say why it is safe.
#define CAIRN_NO_LOCK_CHECK CAIRN_THREAD_SAFETY(no_thread_safety_analysis)

namespace cairn::port {

#ifdef __clang__
template <class Base>
class __attribute__((capability("mutex"))) Checked : public Base {};
#else
template <class Base>
using Checked = Base;
#endif

using Mutex = Checked<std::mutex>;
using RecursiveMutex = Checked<std::recursive_mutex>;

}  // namespace cairn::port

#ifdef __clang__

// libstdc++ annotates neither of these locks, and libc++ only the first.
template <class Base>
class __attribute__((scoped_lockable))
std::lock_guard<cairn::port::Checked<Base>> : public std::lock_guard<Base> {
 public:
  __attribute__((always_inline)) explicit lock_guard(cairn::port::Checked<Base>& taken)
      __attribute__((acquire_capability(taken)))
      : std::lock_guard<Base>(taken) {}
  __attribute__((always_inline, release_capability())) ~lock_guard() {}
};

template <class Base>
class __attribute__((scoped_lockable))
std::unique_lock<cairn::port::Checked<Base>> : public std::unique_lock<Base> {
 public:
  __attribute__((always_inline)) explicit unique_lock(cairn::port::Checked<Base>& taken)
      __attribute__((acquire_capability(taken)))
      : std::unique_lock<Base>(taken) {}
  /// The check assumes that the attempt succeeds.
  __attribute__((always_inline)) unique_lock(cairn::port::Checked<Base>& taken, std::try_to_lock_t)
      __attribute__((acquire_capability(taken)))
      : std::unique_lock<Base>(taken, std::try_to_lock) {}
  __attribute__((always_inline, release_capability())) ~unique_lock() {}

  __attribute__((always_inline, acquire_capability())) void lock() {
    std::unique_lock<Base>::lock();
  }
  __attribute__((always_inline, release_capability())) void unlock() {
    std::unique_lock<Base>::unlock();
  }
};

#endif
