#include "tools/kvd/ship_command.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>

#include "kv/store/host/store_backup_ledger.h"
#include "kv/store/scheduled_backups/backup_files.h"
#include "tools/lib/text/text_table.h"
#include "wal/port/files.h"
#include "wal/port/system.h"

namespace cairn::tools {
namespace {

constexpr std::size_t kShipOutputKept = 1024;
constexpr int kShipPollMs = 50;

/// The command gets a process group of its own, and none of kvd's signal settings. Returns errno.
int spawn_ship_command(std::string command, std::string file, int output, pid_t& child) {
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

/// After the end of the output it only waits.
void read_ship_output(pollfd& pipe, std::string& output) {
  if (::poll(&pipe, 1, kShipPollMs) <= 0) return;
  std::string piece(64u << 10, '\0');
  const ssize_t size = ::read(pipe.fd, piece.data(), piece.size());
  if (size == 0) pipe.fd = -1;
  if (size > 0) output.append(piece, 0, static_cast<std::size_t>(size));
  output.erase(0, output.size() - std::min(output.size(), kShipOutputKept));
}

kv::Result<void> await_ship_command(pid_t child, pollfd pipe, std::chrono::milliseconds timeout,
                                    const std::stop_token& stop, std::string& output) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (!stop.stop_requested() && std::chrono::steady_clock::now() < deadline) {
    int status = 0;
    const pid_t ended = ::waitpid(child, &status, WNOHANG);
    if (ended < 0) return kv::backup_io_error("wait for --backup-ship", wal::system_error(errno));
    read_ship_output(pipe, output);
    if (ended == 0) continue;
    if (status == 0) return {};
    const int code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    return kv::Error(kv::Errc::kIo, "--backup-ship ended with status " + std::to_string(code));
  }
  ::kill(-child, SIGKILL);
  ::waitpid(child, nullptr, 0);
  if (stop.stop_requested())
    return kv::Error(kv::Errc::kIo, "--backup-ship did not end, and was killed");
  return kv::Error(kv::Errc::kTimeout, "--backup-ship was killed after --backup-ship-timeout");
}

kv::Result<void> run_ship_command(const BackupSettings& plan, const std::string& file,
                                  const std::stop_token& stop, std::string& output) {
  std::array<int, 2> ends{};
  if (port::open_pipe(ends) != 0)
    return kv::backup_io_error("run --backup-ship", wal::system_error(errno));
  pid_t child = 0;
  const int error = spawn_ship_command(plan.ship, file, ends[1], child);
  ::close(ends[1]);
  kv::Result<void> shipped =
      error == 0 ? await_ship_command(child, {ends[0], POLLIN, 0}, plan.ship_timeout, stop, output)
                 : kv::backup_io_error("run --backup-ship", wal::system_error(error));
  ::close(ends[0]);
  return shipped;
}

}  // namespace

kv::BackupPlan backup_plan(const BackupSettings& settings, const kv::Store& store) {
  if (settings.dir.empty()) return {};  // The cluster's settings also reach nodes without one.
  kv::BackupPlan plan{settings.dir, settings.every, settings.keep, settings.changes_every};
  plan.stop_timeout = settings.stop_timeout;
  if (settings.ship.empty()) return plan;
  plan.destination = settings.ship;
  plan.ship = [settings, &store](const std::string& file, const std::stop_token& stop) {
    std::string output;
    kv::Result<void> shipped = run_ship_command(settings, file, stop, output);
    if (!output.empty())
      kv::log_backup_event(store, shipped ? kv::LogLine::kDebug : kv::LogLine::Level::kError,
                           "--backup-ship printed: " + printable(output), "backup_ship_output");
    return shipped;
  };
  return plan;
}

}  // namespace cairn::tools
