#include "tests/process/programs/fault_plan.h"

#include <poll.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <map>
#include <utility>

namespace cairn::process_test {
namespace {

constexpr int kLookMs = 5;
constexpr std::chrono::milliseconds kUntilChanged = std::chrono::hours{1};

/// A test that asks for what is not there must not pass.
[[noreturn]] void refuse(const std::string& line) {
  std::fprintf(stderr, "bad fault: %s\n", line.c_str());
  std::abort();
}

int error_named(const std::string& name) {
  static const std::map<std::string, int> kErrors{{"EIO", EIO},       {"ENOSPC", ENOSPC},
                                                  {"EDQUOT", EDQUOT}, {"EMFILE", EMFILE},
                                                  {"ENFILE", ENFILE}, {"EROFS", EROFS}};
  const auto found = kErrors.find(name);
  return found == kErrors.end() ? 0 : found->second;
}

}  // namespace

FaultPlan::Fault FaultPlan::parse(const std::string& line) {
  Fault fault;
  const std::size_t at = std::min(line.find('@'), line.size());
  if (at < line.size()) fault.part = line.substr(at + 1);
  const std::size_t first = line.find(':'), second = line.find(':', first + 1);
  if (first == std::string::npos || second == std::string::npos || second > at) refuse(line);
  fault.kind = line.substr(0, first);
  char* end = nullptr;
  fault.countdown = std::strtoull(line.c_str() + first + 1, &end, 10);
  fault.all = *end == '+';
  const std::string what = line.substr(second + 1, at - second - 1);
  fault.error = error_named(what);
  if (what == "hang")
    fault.wait = kUntilChanged;
  else if (fault.error == 0)
    fault.wait = std::chrono::milliseconds(std::strtoll(what.c_str(), nullptr, 10));
  if (fault.countdown == 0 || (fault.error == 0 && fault.wait.count() == 0)) refuse(line);
  return fault;
}

void FaultPlan::look() {
  struct stat now {};
  std::string seen;
  if (::stat(path_.c_str(), &now) == 0)
    seen = std::to_string(now.st_ino) + ' ' + std::to_string(now.st_ctim.tv_sec) + ' ' +
           std::to_string(now.st_ctim.tv_nsec);
  if (seen == seen_) return;
  seen_ = seen;
  ++version_;
  faults_.clear();
  std::ifstream file(path_);
  for (std::string line; std::getline(file, line);) faults_.push_back(parse(line));
}

int FaultPlan::meet(std::string_view kind, const std::string& file) {
  std::unique_lock lock(mutex_);
  look();
  for (Fault& fault : faults_) {
    if (fault.kind != kind || file.find(fault.part) == std::string::npos) continue;
    if (fault.countdown != 1) {
      if (fault.countdown > 1) --fault.countdown;
      continue;
    }
    if (!fault.all) fault.countdown = 0;
    if (!std::exchange(fault.told, true))
      std::fprintf(stderr, "fault: %s %s: %s\n", fault.kind.c_str(), file.c_str(),
                   fault.error != 0 ? std::strerror(fault.error) : "waits");
    if (fault.error != 0) return fault.error;
    const std::chrono::milliseconds span = fault.wait;
    const std::uint64_t version = version_;
    lock.unlock();
    wait(span, version);
    return 0;
  }
  return 0;
}

void FaultPlan::wait(std::chrono::milliseconds span, std::uint64_t version) {
  const Clock::time_point end = Clock::now() + span;
  while (Clock::now() < end) {
    ::poll(nullptr, 0, kLookMs);  // between two looks
    const std::lock_guard lock(mutex_);
    look();
    if (version_ != version) return;
  }
}

}  // namespace cairn::process_test
