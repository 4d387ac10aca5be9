// A command line that the system's shell runs for one file: /bin/sh, where the file is "$1", or
// cmd.exe, where it is %1. It has no input, and does not get the signals that its parent gets.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "wal/file_system.h"

namespace cairn::tools {

class ShellCommand {
 public:
  /// Says why the command is clearly meant for another system's shell, or returns nothing.
  [[nodiscard]] static std::optional<std::string> refuse(const std::string& command);
  [[nodiscard]] static wal::Result<std::unique_ptr<ShellCommand>> start(const std::string& command,
                                                                        const std::string& file);
  virtual ~ShellCommand() = default;

  /// Waits for up to `time`, and appends to `output` what the command has printed on stdout and
  /// stderr. Returns the exit status once it has ended.
  [[nodiscard]] virtual wal::Result<std::optional<int>> wait(std::chrono::milliseconds time,
                                                             std::string& output) = 0;
  /// Ends the command, which must still be running, and the processes that it has started.
  virtual void kill() = 0;
};

}  // namespace cairn::tools
