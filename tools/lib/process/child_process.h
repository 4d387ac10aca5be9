// A command that a program runs for its user. It shares the program's terminal and gets the signals
// that are sent to the program. A supervisor process ends it and all its descendants when the
// program dies or the time limit comes. A process runs one at a time.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/lib/process/supervisor.h"

namespace cairn::tools {

struct ChildCommand {
  std::vector<std::string> words;  // the program is looked up in PATH
  /// They are added to the environment. One without a value is removed from it.
  std::vector<std::pair<std::string, std::optional<std::string>>> variables;
  std::optional<std::string> input{};  // none: the program's own stdin
  /// What the command leaves running when it exits is ended too, and counts as the command until
  /// then. After a signal that is always so.
  bool ends_leftovers = false;
  std::chrono::milliseconds grace{0};  // from SIGTERM to SIGKILL, unless the limit comes first
  TimeLimit limit{};
};

class ChildProcess {
 public:
  /// Starts the command. If it cannot be run, failure() says why and its status is 126 or 127.
  explicit ChildProcess(const ChildCommand& command);
  /// Kills the command if it still runs.
  ~ChildProcess();
  ChildProcess(const ChildProcess&) = delete;
  ChildProcess& operator=(const ChildProcess&) = delete;

  [[nodiscard]] const std::string& failure() const { return failure_; }
  /// Returns the exit status as a shell reports it, or nullopt if the command still runs then.
  std::optional<int> wait_until(std::chrono::steady_clock::time_point deadline);
  int wait();
  /// Replaces the time limit, unless it has been reached. It holds while this process is stopped.
  void set_limit(const TimeLimit& limit) const;
  [[nodiscard]] bool ended_by_limit() const { return ended_by_limit_; }
  /// Sends SIGTERM to the command and its descendants, and SIGKILL at the deadline. Returns false
  /// if some outlast that, as those of another user do.
  bool end_by(std::chrono::steady_clock::time_point deadline);
  /// Returns the signal that was passed on to the command, or 0 if none was.
  [[nodiscard]] static int signal_passed_on();

 private:
  /// Returns errno if there is no supervisor.
  int start_supervisor(SupervisedCommand command);
  void take_report();
  void end_without_supervisor();

  std::string program_;
  pid_t supervisor_ = -1;
  int channel_ = -1;
  bool started_ = false;
  bool ended_by_limit_ = false;
  /// The descendants from before the command. It is set if this process adopts orphans.
  std::optional<std::vector<pid_t>> unrelated_;
  std::optional<int> status_;
  std::string failure_;
};

/// Ends this process by SIGINT if it got that signal while a command ran, and `status` says that
/// the signal ended the command. A shell stops its script only if what it waits for dies that way.
/// Otherwise it returns `status`. Call it when everything has been cleaned up.
[[nodiscard]] int die_if_interrupted(int status);

}  // namespace cairn::tools
