#include "tools/bench/report/environment.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "kv/command/util/count_text.h"
#include "tools/bench/verdicts/slo.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"
#include "wal/port/limits.h"

namespace cairn::tools::bench {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr int kSyncs = 200;
constexpr std::chrono::milliseconds kSyncTime{1000};
// Of a disk that may not be the servers': it is told, and need not be known that well.
constexpr std::chrono::milliseconds kOtherSyncTime{100};
constexpr std::size_t kBlock = 4096;

std::string cpu_name() {
  std::ifstream info("/proc/cpuinfo");
  for (std::string line; std::getline(info, line);) {
    const auto colon = line.find(": ");
    if (line.starts_with("model name") && colon != line.npos) return line.substr(colon + 2);
  }
  return "unknown CPU";
}

std::string file_system_name(const std::string& directory) {
  struct statfs about {};
  if (::statfs(directory.c_str(), &about) != 0) return "unknown";
  switch (static_cast<unsigned long>(about.f_type)) {
    case 0xef53:
      return "ext4";
    case 0x58465342:
      return "xfs";
    case 0x9123683e:
      return "btrfs";
    case 0x2fc12fc1:
      return "zfs";
    case 0x794c7630:
      return "overlayfs";
    case 0x01021994:
      return "tmpfs (memory: nothing is durable)";
    case 0x6969:
      return "nfs";
    default:
      break;
  }
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "file system 0x%lx",
                static_cast<unsigned long>(about.f_type));
  return text.data();
}

std::string build_name() {
  std::string name = CAIRN_BUILD_TYPE;
#if defined(__SANITIZE_ADDRESS__)
  name += ", AddressSanitizer";
#endif
#if defined(__SANITIZE_THREAD__)
  name += ", ThreadSanitizer";
#endif
  return name;
}

// A file that is written once before, so that only its data is synced.
void time_syncs(const std::string& directory, std::chrono::milliseconds time, Histogram& syncs) {
  std::string name = directory + "/kvbench-sync-XXXXXX";
  const int file = ::mkostemp(name.data(), O_CLOEXEC);
  if (file < 0) return;
  ::unlink(name.c_str());
  const std::array<char, kBlock> block{};
  for (int i = 0; i < kSyncs; ++i) {
    if (::pwrite(file, block.data(), kBlock, i * static_cast<off_t>(kBlock)) < 0) break;
  }
  ::fsync(file);
  const auto until = SteadyClock::now() + time;
  for (int i = 0; i < kSyncs && SteadyClock::now() < until; ++i) {
    const auto begin = SteadyClock::now();
    if (::pwrite(file, block.data(), kBlock, i * static_cast<off_t>(kBlock)) < 0 ||
        ::fdatasync(file) != 0) {
      break;
    }
    const auto took = SteadyClock::now() - begin;
    syncs.record(static_cast<std::uint64_t>(std::chrono::nanoseconds(took).count()));
  }
  ::close(file);
}

std::map<std::uint64_t, double> ticks_of_run() {
  std::map<std::uint64_t, double> ticks;
  std::error_code unknown;
  for (std::filesystem::directory_iterator entry("/proc", unknown), end; entry != end;
       entry.increment(unknown)) {
    const auto pid = parse_number(entry->path().filename().string());
    if (!pid) continue;
    std::ifstream stat(entry->path() / "stat");
    std::string name, skipped;
    stat >> skipped >> name;
    if (name != "(kvd)" && name != "(etcd)" && *pid != static_cast<std::uint64_t>(::getpid()))
      continue;
    // Fields 14 and 15 are the user and the system time.
    for (int field = 3; field < 14; ++field) stat >> skipped;
    if (double user = 0, system = 0; stat >> user >> system) ticks[*pid] = user + system;
  }
  return ticks;
}

}  // namespace

Environment look_around(const std::string& directory) {
  Environment here;
  here.cpu = cpu_name();
  here.cores = static_cast<unsigned>(port::usable_cores());
  utsname system{};
  ::uname(&system);
  here.kernel = std::string(system.sysname) + " " + system.release;
#if defined(__clang__)
  here.compiler = std::string("clang ") + __clang_version__;
#else
  here.compiler = std::string("gcc ") + __VERSION__;
#endif
  here.build = build_name();
  here.version = CAIRN_VERSION;
  const std::string timed = directory.empty() ? "." : directory;
  here.filesystem = file_system_name(timed);
  here.disk_of = directory.empty() ? "the working directory" : "the data directory";
  time_syncs(timed, directory.empty() ? kOtherSyncTime : kSyncTime, here.sync);
  return here;
}

std::string environment_line(const Environment& e) {
  std::string line = e.cpu + ", " + kv::count_text(e.cores, "core") + ", " + e.kernel +
                     "; kvbench " + e.version + ", " + e.build + ", " + e.compiler + "; " +
                     e.filesystem;
  if (e.sync.count() > 0) {
    line += ", fdatasync in " + e.disk_of + " p50 " +
            format_latency(static_cast<double>(e.sync.quantile(0.5))) + ", p99 " +
            format_latency(static_cast<double>(e.sync.quantile(0.99)));
  }
  return printable(line);
}

double own_cpu_seconds() {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  const auto seconds = [](const timeval& t) {
    return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_usec) / 1e6;
  };
  return seconds(usage.ru_utime) + seconds(usage.ru_stime);
}

double thread_cpu_seconds() {
  timespec time{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
}

double MachineTicks::others_since(const MachineTicks& before) const {
  double own = 0;
  for (const auto& [pid, ticks] : of_run) own += ticks;
  for (const auto& [pid, ticks] : before.of_run)
    if (of_run.contains(pid)) own -= ticks;
  return std::max(0.0, busy_since(before) - own / std::max(all - before.all, 1.0));
}

MachineTicks machine_ticks() {
  cpu_set_t allowed;
  if (::sched_getaffinity(0, sizeof allowed, &allowed) != 0) return {};
  MachineTicks ticks{.of_run = ticks_of_run()};
  std::ifstream stat("/proc/stat");
  for (std::string line; std::getline(stat, line) && line.starts_with("cpu");) {
    std::istringstream fields(line);
    std::string name;
    fields >> name;
    const auto cpu = parse_number(std::string_view(name).substr(3));
    if (!cpu || *cpu >= CPU_SETSIZE || !CPU_ISSET(*cpu, &allowed)) continue;
    // The fields are user, nice, system, idle, iowait, irq, softirq and steal.
    double value = 0;
    for (int field = 0; field < 8 && fields >> value; ++field) {
      ticks.all += value;
      if (field != 3 && field != 4) ticks.busy += value;
      if (field == 7) ticks.stolen += value;
    }
  }
  return ticks;
}

std::string utc_date() {
  const std::time_t now = std::time(nullptr);
  std::tm parts{};
  std::array<char, 32> text{};
  std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%SZ", ::gmtime_r(&now, &parts));
  return text.data();
}

}  // namespace cairn::tools::bench
