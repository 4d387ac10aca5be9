// A command that a program runs for its user. It never outlives the program, and it gets the
// signals that ask the program to end. A process runs one at a time.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace cairn::tools {

struct ChildCommand {
  std::vector<std::string> words;                              // the program is looked up in PATH
  std::vector<std::pair<std::string, std::string>> variables;  // added to the environment
  std::optional<std::string> input{};                          // none: the program's own stdin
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
  /// Sends SIGTERM, and SIGKILL at the deadline. The processes that it has started end too.
  void end_by(std::chrono::steady_clock::time_point deadline);
  /// Returns the signal that was passed on to the command, or 0 if none was.
  [[nodiscard]] static int signal_passed_on();

 private:
  pid_t pid_ = -1;
  pid_t target_ = 0;  // of signals: the process, or its group as a negative number
  std::optional<int> status_;
  std::string failure_;
};

}  // namespace cairn::tools
