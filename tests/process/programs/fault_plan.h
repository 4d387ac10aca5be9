// Which I/O calls of a process fail, wait or hang: said in a file that a test writes while the
// process runs.
#pragma once

#include <chrono>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::process_test {

/// A fault is a line, KIND:K:WHAT[@PART]:
///   sync:1:EIO@/wal/    the next sync of a file with /wal/ in its path fails
///   write:3+:ENOSPC     the third write from now on, and all after it
///   sync:1+:200ms       each takes so much longer
///   sync:1:hang         it comes back when the file changes
/// Calls are counted from when the file changed; without the file nothing happens. It has to be
/// replaced as a whole, by a rename. The first call that a fault hits says so on stderr.
class FaultPlan {
 public:
  explicit FaultPlan(std::string path) : path_(std::move(path)) {}

  /// Called before each call, from any thread: 0, or the errno that it gives. Waits in here.
  int meet(std::string_view kind, const std::string& file);

 private:
  using Clock = std::chrono::steady_clock;
  struct Fault {
    std::string kind, part;
    std::uint64_t countdown = 0;  // 1: the next call; 0: it is over
    bool all = false;             // and those after it
    int error = 0;                // or it waits:
    std::chrono::milliseconds wait{0};
    bool told = false;
  };
  static Fault parse(const std::string& line);
  void look();  // with mutex_ held
  void wait(std::chrono::milliseconds span, std::uint64_t version);

  const std::string path_;
  std::mutex mutex_;
  std::string seen_;           // what tells one file from its successor
  std::uint64_t version_ = 0;  // of the plan
  std::vector<Fault> faults_;
};

}  // namespace cairn::process_test
