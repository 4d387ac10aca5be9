#include "wal/port/system.h"

#include <dirent.h>
#include <malloc.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <locale>
#include <sstream>
#include <string>

#include "wal/port/heap_policy.h"

// This is null unless jemalloc is the program's heap, by linking or by LD_PRELOAD.
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old_value, std::size_t* old_size,
                                     void* new_value, std::size_t new_size);

namespace cairn::port {

std::uint64_t system_random() noexcept {
  std::uint64_t value = 0;
  while (::getrandom(&value, sizeof value, 0) != sizeof value) {
    // Only a signal, early at boot, can make a request of 8 bytes fail.
  }
  return value;
}

void prefer_huge_pages(void* begin, std::size_t bytes) noexcept {
  (void)::madvise(begin, bytes, MADV_HUGEPAGE);
}

void keep_heap_small() noexcept {
  if (::mallctl != nullptr) {
    ssize_t milliseconds = 0;
    for (const char* name : {"arena.0.dirty_decay_ms", "arenas.dirty_decay_ms"})
      ::mallctl(name, nullptr, nullptr, &milliseconds, sizeof milliseconds);
    return;
  }
#ifdef __GLIBC__
  ::mallopt(M_MMAP_THRESHOLD, 256 << 10);
#endif
}

void trim_heap() noexcept {
  constexpr const char* kPurgeAllArenas = "arena.4096.purge";
  if (::mallctl != nullptr) {
    ::mallctl(kPurgeAllArenas, nullptr, nullptr, nullptr, 0);
    return;
  }
#ifdef __GLIBC__
  ::malloc_trim(0);
#endif
}

void leave_memory_out_of_core_files() {
  std::ofstream("/proc/self/coredump_filter") << "0";
}

char** environment() noexcept {
  return environ;
}

std::optional<std::size_t> open_files() {
  // Since Linux 6.2 the directory's size is the number of descriptors. Listing it would hold up the
  // event loop.
  struct stat directory {};
  if (::stat("/proc/self/fd", &directory) == 0 && directory.st_size > 0)
    return static_cast<std::size_t>(directory.st_size);
  DIR* const all = ::opendir("/proc/self/fd");
  if (all == nullptr) return std::nullopt;
  std::size_t open = 0;
  while (const dirent* const entry = ::readdir(all)) open += entry->d_name[0] == '.' ? 0 : 1;
  ::closedir(all);
  return open - std::min<std::size_t>(open, 1);  // One descriptor was the listing's own.
}

std::size_t raise_file_limit() noexcept {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return SIZE_MAX;
  const rlimit highest{limit.rlim_max, limit.rlim_max};
  return ::setrlimit(RLIMIT_NOFILE, &highest) == 0 ? highest.rlim_cur : limit.rlim_cur;
}

std::optional<std::uint64_t> resident_bytes() {
  std::uint64_t all_pages = 0, resident_pages = 0;
  std::ifstream file("/proc/self/statm");
  // Parse in the C locale, since another may take a space for a thousands separator.
  file.imbue(std::locale::classic());
  if (!(file >> all_pages >> resident_pages)) return std::nullopt;
  return resident_pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

double process_start_time() {
  std::ifstream file("/proc/self/stat");
  const std::string text((std::istreambuf_iterator<char>(file)), std::istreambuf_iterator<char>());
  const std::size_t name_end = text.rfind(')');  // The program's name may itself contain ')'.
  if (name_end == std::string::npos) return 0;
  std::istringstream fields(text.substr(name_end + 1));
  std::string field;
  constexpr int kStartTime = 20;  // the `starttime` field, counted from after the name
  for (int i = 0; i < kStartTime; ++i) fields >> field;
  const std::chrono::duration<double> boot = read_clock(CLOCK_REALTIME) - read_clock(kBootClock);
  const auto ticks_a_second = static_cast<double>(::sysconf(_SC_CLK_TCK));
  return boot.count() + std::strtod(field.c_str(), nullptr) / ticks_a_second;
}

}  // namespace cairn::port
