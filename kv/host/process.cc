#include "kv/host/process.h"

#include <dirent.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <optional>
#include <sstream>
#include <string>

namespace cairn::kv {
namespace {

/// nullopt: /proc does not say; errno says why.
std::optional<std::size_t> open_files() {
  // Since Linux 6.2 the directory's size is their number. Listing them would hold up the loop.
  struct stat directory {};
  if (::stat("/proc/self/fd", &directory) == 0 && directory.st_size > 0)
    return static_cast<std::size_t>(directory.st_size);
  DIR* const all = ::opendir("/proc/self/fd");
  if (all == nullptr) return std::nullopt;
  std::size_t open = 0;
  while (const dirent* const entry = ::readdir(all)) open += entry->d_name[0] == '.' ? 0 : 1;
  ::closedir(all);
  return open - std::min<std::size_t>(open, 1);  // but for the one that reads this
}

double seconds_of(clockid_t clock) {
  timespec now{};
  ::clock_gettime(clock, &now);
  return static_cast<double>(now.tv_sec) + static_cast<double>(now.tv_nsec) / 1e9;
}

/// Since 1970, as the clock shows it now; 0: unknown.
double start_time() {
  std::ifstream file("/proc/self/stat");
  std::string text((std::istreambuf_iterator<char>(file)), std::istreambuf_iterator<char>());
  const std::size_t name_end = text.rfind(')');  // a program's name may hold anything
  if (name_end == std::string::npos) return 0;
  std::istringstream fields(text.substr(name_end + 1));
  std::string field;
  constexpr int kStartTime = 20;  // counted from behind the name
  for (int i = 0; i < kStartTime; ++i) fields >> field;
  const double since_boot = std::strtod(field.c_str(), nullptr) / double(::sysconf(_SC_CLK_TCK));
  return seconds_of(CLOCK_REALTIME) - seconds_of(CLOCK_BOOTTIME) + since_boot;
}

double resident_bytes() {
  std::ifstream file("/proc/self/statm");
  double all = 0, resident = 0;
  file >> all >> resident;
  return resident * double(::sysconf(_SC_PAGESIZE));
}

double processor_seconds() {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  const auto of = [](const timeval& t) { return double(t.tv_sec) + double(t.tv_usec) / 1e6; };
  return of(usage.ru_utime) + of(usage.ru_stime);
}

}  // namespace

std::size_t files_left() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return SIZE_MAX;
  const auto open = open_files();
  if (!open) return errno == EMFILE || errno == ENFILE ? 0 : SIZE_MAX;
  return limit.rlim_cur - std::min<std::size_t>(*open, limit.rlim_cur);
}

void add_process_metrics(std::vector<Sample>& out) {
  using Type = Sample::Type;
  const auto add = [&out](const char* name, const char* help, Type type, double value) {
    out.push_back({name, {}, value, type, help});
  };
  static const double kStarted = start_time();  // a clock that is set later does not move it
  add("process_cpu_seconds_total", "user and system time of this process", Type::kCounter,
      processor_seconds());
  add("process_start_time_seconds", "when this process began, in seconds since 1970", Type::kGauge,
      kStarted);
  add("process_resident_memory_bytes", "memory of this process that is in RAM", Type::kGauge,
      resident_bytes());
  if (const auto open = open_files())
    add("process_open_fds", "files and sockets that this process has open", Type::kGauge,
        double(*open));
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) == 0)
    add("process_max_fds", "files and sockets that it may have open", Type::kGauge,
        double(limit.rlim_cur));
}

}  // namespace cairn::kv
