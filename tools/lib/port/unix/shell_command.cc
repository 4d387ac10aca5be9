#include "tools/lib/port/shell_command.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>

#include "wal/port/files.h"
#include "wal/port/system.h"

namespace cairn::tools {
namespace {

/// The command gets a process group of its own, and none of its parent's signal settings. Returns
/// errno.
int spawn_shell(std::string command, std::string file, int output, pid_t& child) {
  posix_spawn_file_actions_t streams;
  posix_spawn_file_actions_init(&streams);
  posix_spawn_file_actions_addopen(&streams, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_adddup2(&streams, output, STDOUT_FILENO);
  posix_spawn_file_actions_adddup2(&streams, output, STDERR_FILENO);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigfillset(&signals);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setflags(&attributes,
                           POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);
  std::string shell = "/bin/sh", flag = "-c", name = "backup-ship";
  const std::array<char*, 6> words{shell.data(), flag.data(), command.data(), name.data(),
                                   file.data()};
  const int error =
      posix_spawn(&child, words[0], &streams, &attributes, words.data(), port::environment());
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&streams);
  return error;
}

class UnixShellCommand final : public ShellCommand {
 public:
  UnixShellCommand(pid_t child, int output) : child_(child), output_(output) {}
  ~UnixShellCommand() override { ::close(output_); }
  UnixShellCommand(const UnixShellCommand&) = delete;
  UnixShellCommand& operator=(const UnixShellCommand&) = delete;

  wal::Result<std::optional<int>> wait(std::chrono::milliseconds time,
                                       std::string& output) override {
    int status = 0;
    const pid_t ended = ::waitpid(child_, &status, WNOHANG);
    if (ended < 0) return wal::system_error(errno);
    read_output(time, output);
    if (ended == 0) return std::optional<int>();
    return std::optional(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
  }

  void kill() override {
    ::kill(-child_, SIGKILL);
    ::waitpid(child_, nullptr, 0);
  }

 private:
  /// After the end of the output it only waits.
  void read_output(std::chrono::milliseconds time, std::string& output) {
    pollfd pipe{has_output_ended_ ? -1 : output_, POLLIN, 0};
    if (::poll(&pipe, 1, static_cast<int>(time.count())) <= 0) return;
    std::string piece(64u << 10, '\0');
    const ssize_t size = ::read(output_, piece.data(), piece.size());
    has_output_ended_ = size == 0;
    if (size > 0) output.append(piece, 0, static_cast<std::size_t>(size));
  }

  const pid_t child_;
  const int output_;
  bool has_output_ended_ = false;
};

}  // namespace

std::optional<std::string> ShellCommand::refuse(const std::string& /*command*/) {
  return std::nullopt;
}

wal::Result<std::unique_ptr<ShellCommand>> ShellCommand::start(const std::string& command,
                                                               const std::string& file) {
  std::array<int, 2> ends{};
  if (port::open_pipe(ends) != 0) return wal::system_error(errno);
  pid_t child = 0;
  const int error = spawn_shell(command, file, ends[1], child);
  ::close(ends[1]);
  if (error == 0)
    return std::unique_ptr<ShellCommand>(std::make_unique<UnixShellCommand>(child, ends[0]));
  ::close(ends[0]);
  return wal::system_error(error);
}

}  // namespace cairn::tools
