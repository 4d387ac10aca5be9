#include "kv/store/host/process.h"

#include <sys/resource.h>

#include <algorithm>
#include <cerrno>

#include "wal/port/system.h"

namespace cairn::kv {
namespace {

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
  const auto open = port::open_files();
  if (!open) return errno == EMFILE || errno == ENFILE ? 0 : SIZE_MAX;
  return limit.rlim_cur - std::min<std::size_t>(*open, limit.rlim_cur);
}

void add_process_metrics(std::vector<Sample>& out) {
  using Type = Sample::Type;
  const auto add = [&out](const char* name, const char* help, Type type, double value) {
    out.push_back({name, {}, value, type, help});
  };
  static const double kStarted =
      port::process_start_time();  // read once, so setting the clock does not move it
  add("process_cpu_seconds_total", "user and system time of this process", Type::kCounter,
      processor_seconds());
  add("process_start_time_seconds", "when this process began, in seconds since 1970", Type::kGauge,
      kStarted);
  if (const auto resident = port::resident_bytes())
    add("process_resident_memory_bytes", "memory of this process that is in RAM", Type::kGauge,
        double(*resident));
  if (const auto open = port::open_files())
    add("process_open_fds", "files and sockets that this process has open", Type::kGauge,
        double(*open));
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) == 0)
    add("process_max_fds", "files and sockets that it may have open", Type::kGauge,
        double(limit.rlim_cur));
}

}  // namespace cairn::kv
