// Threads, and what systems let them do in different ways.
#pragma once

#include <pthread.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

namespace cairn::port {

/// Is like std::thread, but has a name, blocks signals as BlockedSignals does, and has a stack that
/// is enough for a program's callbacks: musl's default is 128 KiB, and that of macOS 512 KiB.
class Thread {
 public:
  Thread() = default;
  /// The system shows 15 bytes of `name`. Throws std::system_error if it refuses the thread.
  Thread(std::string name, std::function<void()> work);
  Thread(Thread&& other) noexcept : handle_(std::exchange(other.handle_, std::nullopt)) {}
  /// This and the destructor join a thread that is still held.
  Thread& operator=(Thread&& other) noexcept;
  ~Thread() { join(); }

  [[nodiscard]] bool joinable() const { return handle_.has_value(); }
  void join() noexcept;
  void detach() noexcept;

 private:
  std::optional<pthread_t> handle_;
};

void name_this_thread(const char* name) noexcept;
/// Makes this thread alone yield the processor to those that somebody waits for, if the system can.
void lower_priority_of_this_thread() noexcept;

/// The processor time of a thread. Any thread may read it, but only while that one lives.
class ThreadClock {
 public:
  [[nodiscard]] static std::optional<ThreadClock> of_this_thread() noexcept;
  [[nodiscard]] std::chrono::nanoseconds now() const noexcept;

 private:
  explicit ThreadClock(std::int64_t id) : id_(id) {}
  std::int64_t id_;
};

/// Lets one thread wait until another has posted. The waiter may destroy it as soon as it wakes,
/// which std::binary_semaphore does not allow.
class Semaphore {
 public:
  Semaphore() noexcept;
  ~Semaphore();
  Semaphore(const Semaphore&) = delete;
  Semaphore& operator=(const Semaphore&) = delete;

  void post() noexcept;
  void wait() noexcept;

 private:
  struct State;
  [[nodiscard]] State& state() noexcept;
  alignas(std::max_align_t) std::array<std::byte, 128> storage_;
};

}  // namespace cairn::port
