// Clocks, randomness, memory, and what the system knows of this process.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <ctime>
#include <optional>

namespace cairn::port {

[[nodiscard]] inline std::chrono::nanoseconds read_clock(clockid_t clock) noexcept {
  timespec now{};
  ::clock_gettime(clock, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

/// A clock that never goes back and runs on while the machine sleeps, so no lease outlasts a sleep.
#ifdef __APPLE__
inline constexpr clockid_t kBootClock = CLOCK_MONOTONIC_RAW;
#else
inline constexpr clockid_t kBootClock = CLOCK_BOOTTIME;
#endif

/// A wall clock that is cheap to read, and may be some milliseconds behind.
#ifdef CLOCK_REALTIME_COARSE
inline constexpr clockid_t kCoarseWallClock = CLOCK_REALTIME_COARSE;
#else
inline constexpr clockid_t kCoarseWallClock = CLOCK_REALTIME;
#endif

/// Returns random bits that are fit for secrets.
[[nodiscard]] std::uint64_t system_random() noexcept;

/// Asks for huge pages. `begin` must be aligned to a page.
void prefer_huge_pages(void* begin, std::size_t bytes) noexcept;
/// Returns free heap memory to the system. Only executables call this, since they own the heap.
void trim_heap() noexcept;
/// Leaves the memory out of any core file that is made in spite of RLIMIT_CORE, as by a debugger.
void leave_memory_out_of_core_files();

/// Returns the process's variables, as `environ` does.
[[nodiscard]] char** environment() noexcept;

/// Returns how many descriptors are open, or nothing with errno set.
[[nodiscard]] std::optional<std::size_t> open_files();
/// Raises the limit of open files as far as the system allows, and returns it.
std::size_t raise_file_limit() noexcept;
[[nodiscard]] std::optional<std::uint64_t> resident_bytes();
/// Returns when this process began, in seconds since 1970 by the present wall clock, or 0.
[[nodiscard]] double process_start_time();

}  // namespace cairn::port
