// The process between a program and the command that it runs (see child_process.h). It adopts the
// command's orphans, so no descendant gets out of its reach, and it has a session of its own, so it
// still acts when the program is killed or stopped together with its process group.
#pragma once

#include <chrono>
#include <csignal>
#include <cstdint>

namespace cairn::tools {

/// When a command and its descendants get SIGTERM, and when SIGKILL.
struct TimeLimit {
  std::chrono::steady_clock::time_point terminate_at = std::chrono::steady_clock::time_point::max();
  std::chrono::steady_clock::time_point kill_at = std::chrono::steady_clock::time_point::max();
};

/// A packet from the program. The end of its socket orders the end of the command.
struct SupervisorOrder {
  int signal = 0;  // to pass on; if it is 0, `limit` replaces the limit before
  TimeLimit limit{};
};

/// A packet to the program.
struct SupervisorReport {
  enum class Kind : std::uint8_t {
    kStarted,          // `value` is errno if the command cannot be run, and else 0
    kEndingLeftovers,  // the command has ended, and what it left running gets SIGTERM
    kEnded,            // `value` is the exit status as a shell reports it
    kEndedByLimit,     // the same, after the time limit had come
  };
  Kind kind = Kind::kStarted;
  int value = 0;
};

struct SupervisedCommand {
  char* const* arguments = nullptr;
  char* const* variables = nullptr;
  int input = -1;
  sigset_t signal_mask{};
  bool own_group = false;  // otherwise it stays in the program's process group
  bool ends_leftovers = false;
  std::chrono::milliseconds grace{0};
  TimeLimit limit{};
};

/// Runs the command and exits when it has ended. Call it in a child that was forked with all
/// signals blocked. `channel` is a SOCK_SEQPACKET socket whose other end only the program has.
[[noreturn]] void supervise(const SupervisedCommand& command, int channel);

}  // namespace cairn::tools
