// The command of kvctl watch --exec.
#pragma once

#include <exception>
#include <string>

namespace cairn::tools::ctl {

struct KeyChange {
  std::string event;  // "put" or "delete"
  std::string key;
  std::string value;
  std::string revision;
};

/// Ends a watch with this exit status. The reason has been told.
struct WatchEnded : std::exception {
  explicit WatchEnded(int exit_status) : status(exit_status) {}
  int status;
};

/// Returns whether the command has succeeded. It throws WatchEnded if the command cannot be run,
/// or if a signal has asked kvctl to end meanwhile.
[[nodiscard]] bool run_watch_command(const std::string& command, const KeyChange& change);

}  // namespace cairn::tools::ctl
