#include "wal/port/system.h"

#include <poll.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>

#ifdef __APPLE__
#include <crt_externs.h>
#include <mach/mach.h>
#endif

#include "wal/port/heap_policy.h"

namespace cairn::port {
namespace {

// POSIX does not say when a process began, so the time of loading this code is used instead.
const std::chrono::nanoseconds kLoadedAt = read_clock(kBootClock);

}  // namespace

std::uint64_t system_random() noexcept {
  std::uint64_t value = 0;
  while (::getentropy(&value, sizeof value) != 0) {
    // Only a signal, early at boot, can make a request of 8 bytes fail.
  }
  return value;
}

void prefer_huge_pages(void* /*begin*/, std::size_t /*bytes*/) noexcept {}

void keep_heap_small() noexcept {}

void trim_heap() noexcept {}

void leave_memory_out_of_core_files() {}

char** environment() noexcept {
#ifdef __APPLE__
  return *_NSGetEnviron();
#else
  return environ;
#endif
}

/// Counts with poll(), which sets POLLNVAL for unused numbers. It ignores descriptors above 65,535.
std::optional<std::size_t> open_files() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return std::nullopt;
  const auto end = static_cast<int>(std::min<rlim_t>(limit.rlim_cur, 65'536));
  std::array<pollfd, 256> asked{};
  std::size_t open = 0;
  for (int next = 0; next < end;) {
    nfds_t count = 0;
    while (count < asked.size() && next < end) asked[count++] = {next++, POLLIN, 0};
    if (::poll(asked.data(), count, 0) < 0) return std::nullopt;
    for (nfds_t i = 0; i < count; ++i) open += (asked[i].revents & POLLNVAL) == 0 ? 1 : 0;
  }
  return open;
}

std::size_t raise_file_limit() noexcept {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return SIZE_MAX;
  rlimit highest{limit.rlim_max, limit.rlim_max};
#ifdef __APPLE__
  // On macOS the hard limit is usually infinite, but no more than OPEN_MAX is granted or polled.
  highest.rlim_cur = std::min<rlim_t>(OPEN_MAX, limit.rlim_max);
#endif
  return ::setrlimit(RLIMIT_NOFILE, &highest) == 0 ? highest.rlim_cur : limit.rlim_cur;
}

std::optional<std::uint64_t> resident_bytes() {
#ifdef __APPLE__
  mach_task_basic_info_data_t memory{};
  mach_msg_type_number_t count = MACH_TASK_BASIC_INFO_COUNT;
  if (::task_info(mach_task_self(), MACH_TASK_BASIC_INFO, reinterpret_cast<task_info_t>(&memory),
                  &count) == KERN_SUCCESS)
    return memory.resident_size;
#endif
  return std::nullopt;
}

double process_start_time() {
  const auto began = read_clock(CLOCK_REALTIME) - (read_clock(kBootClock) - kLoadedAt);
  return std::chrono::duration<double>(began).count();
}

}  // namespace cairn::port
