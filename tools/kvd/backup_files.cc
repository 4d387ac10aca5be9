#include "tools/kvd/backup_files.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <vector>

#include "http/text/times.h"
#include "kv/host/store_backup_ledger.h"
#include "kv/offline/backup_file.h"
#include "tools/lib/status/cluster_page.h"
#include "tools/lib/text/units.h"
#include "wal/port/files.h"
#include "wal/port/system.h"
#include "wal/posix_file_system.h"

namespace cairn::tools {
namespace {

/// The end of a backup's name, with 0 for each digit. Names sort by their time.
constexpr std::string_view kBackupNameEnd = "00000000T000000.000Z.cairn";
constexpr std::size_t kShipOutputKept = 1024;
constexpr int kShipPollMs = 50;

kv::Error backup_io_error(const std::string& what, const boost::system::error_code& why) {
  return {kv::Errc::kIo, "cannot " + what + ": " + why.message()};
}

std::string backup_name(const std::string& cluster, std::uint64_t wall_ms) {
  std::string time;
  http::append_time(time, http::WallTime(std::chrono::milliseconds(wall_ms)));
  std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
  return "cairn-" + cluster + "-" + time + ".cairn";
}

/// Lists the backups of the cluster that `own` is named for, oldest first.
wal::Result<std::vector<std::string>> backups_like(wal::FileSystem& files, const std::string& dir,
                                                   const std::string& own) {
  const std::string stem = own.substr(0, own.rfind('-') + 1);
  auto names = files.list(dir);
  if (!names) return names;
  const auto fits = [](char c, char form) {
    return form == '0' ? c >= '0' && c <= '9' : c == form;
  };
  std::erase_if(*names, [&](std::string_view name) {
    return !name.starts_with(stem) ||
           !std::ranges::equal(name.substr(stem.size()), kBackupNameEnd, fits);
  });
  return names;
}

/// Keeps a backup on the disk of the node's data away from the space that the node needs.
class BackupRoom {
 public:
  BackupRoom(const kv::Store& store, std::string dir) : dir_(std::move(dir)) {
    struct stat backups {
    }, data{};
    if (::stat(dir_.c_str(), &backups) != 0 ||
        ::stat(store.options().data_dir.c_str(), &data) != 0 || backups.st_dev != data.st_dev)
      return;
    // Half as much again is left for what clients write until the next backup.
    for (const kv::Sample& sample : store.metrics())
      if (sample.name == "cairn_disk_full_below_bytes")
        reserve_ = static_cast<std::uint64_t>(sample.value * 1.5);
  }

  [[nodiscard]] bool takes(std::uint64_t bytes) const {
    std::error_code unknown;
    const std::uintmax_t free = std::filesystem::space(dir_, unknown).available;
    return unknown || free >= reserve_ + bytes;
  }
  [[nodiscard]] kv::Error refusal() const {
    return {
        kv::Errc::kDiskFull,
        dir_ + " has too little free space for another backup" +
            (reserve_ != 0 ? " beside the " + size_text(reserve_) + " that the node needs" : "") +
            ": lower backup_keep, or move backup_dir to another disk"};
  }

 private:
  const std::string dir_;
  std::uint64_t reserve_ = 0;
};

struct StoppableCheck final : kv::BackupVisitor {
  explicit StoppableCheck(const std::stop_token& token) : stop(token) {}
  bool entry(std::uint32_t /*partition*/, std::string_view /*key*/,
             std::string_view /*value*/) override {
    return !stop.stop_requested();
  }
  const std::stop_token& stop;
};

kv::Result<kv::BackupSummary> verify_backup_file(wal::FileSystem& files, const std::string& path,
                                                 const std::stop_token& stop) {
  const auto backup = kv::BackupFile::open(files, path);
  if (!backup) return backup.error();
  StoppableCheck check(stop);
  return backup->walk(check);
}

kv::Result<kv::BackupSummary> write_and_verify(kv::Store& store, wal::FileSystem& files,
                                               const std::string& path, const BackupRoom& room,
                                               const std::stop_token& stop, int attempts = 3) {
  const auto file = files.open(path, wal::OpenMode::kCreateTruncate);
  if (!file) return backup_io_error("create " + path, file.error());
  std::uint64_t size = 0;
  wal::Result<void> written;
  bool fits = true;
  const kv::Result<void> taken = store.backup([&](std::string_view piece) {
    fits = room.takes(piece.size());
    if (!fits) return false;
    written = (*file)->write_at(size, piece);
    size += piece.size();
    return written && !stop.stop_requested();
  });
  if (!fits) return room.refusal();
  if (written && taken) written = (*file)->sync();
  if (!written) return backup_io_error("write " + path, written.error());
  // A node that it read has left the cluster or died, and a new backup reads other replicas.
  if (!taken && taken.error().code == kv::Errc::kNoLeader && size > 0 && attempts > 1)
    return write_and_verify(store, files, path, room, stop, attempts - 1);
  if (!taken) return taken.error();
  return verify_backup_file(files, path, stop);
}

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
    if (ended < 0) return backup_io_error("wait for --backup-ship", wal::system_error(errno));
    read_ship_output(pipe, output);
    if (ended == 0) continue;
    if (status == 0) return {};
    const int code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    return kv::Error(kv::Errc::kIo, "--backup-ship ended with status " + std::to_string(code));
  }
  ::kill(-child, SIGKILL);
  ::waitpid(child, nullptr, 0);
  return kv::Error(kv::Errc::kTimeout, "--backup-ship was killed after --backup-ship-timeout");
}

}  // namespace

kv::Result<kv::BackupStatus> write_backup(kv::Store& store, const BackupPlan& plan,
                                          const std::stop_token& stop) {
  wal::PosixFileSystem files;
  if (const auto made = files.create_directories(plan.dir); !made)
    return backup_io_error("create " + plan.dir, made.error());
  std::error_code unknown;
  const std::filesystem::path dir = std::filesystem::canonical(plan.dir, unknown);
  if (unknown) return backup_io_error("find " + plan.dir, unknown);
  // The next attempt writes over what a crash has left.
  const std::string part = dir / (".cairn-" + store.cluster().cluster_id + "-node" +
                                  std::to_string(store.node_id()) + ".part");
  const BackupRoom room(store, dir);
  auto summary = write_and_verify(store, files, part, room, stop);
  // The oldest backup would go after this one anyway, and its room may be enough.
  if (!summary && summary.error().code == kv::Errc::kDiskFull && files.remove(part)) {
    const kv::Result<std::size_t> removed = prune_backups(store, dir, plan.keep - 1);
    if (removed && *removed > 0) summary = write_and_verify(store, files, part, room, stop);
  }
  if (!summary) {
    (void)files.remove(part);
    return summary.error();
  }
  const kv::BackupHeader& header = summary->header;
  const std::string path = dir / backup_name(format_id(header.cluster), header.wall_ms);
  wal::Result<void> named = files.rename(part, path, wal::RenameMode::kReplace);
  if (named) named = files.sync_directory(dir);
  if (!named) return backup_io_error("create " + path, named.error());
  return kv::BackupStatus{header.wall_ms, store.node_id(), path, summary->bytes};
}

std::optional<kv::BackupStatus> find_backup(kv::Store& store, const BackupPlan& plan,
                                            std::uint64_t after_ms, const std::stop_token& stop) {
  wal::PosixFileSystem files;
  const std::string earlier = backup_name(store.cluster().cluster_id, after_ms);
  const auto names = backups_like(files, plan.dir, earlier);
  if (!names || names->empty() || names->back() <= earlier) return std::nullopt;
  const std::string path = std::filesystem::canonical(plan.dir) / names->back();
  const auto summary = verify_backup_file(files, path, stop);
  if (!summary) return std::nullopt;
  return kv::BackupStatus{summary->header.wall_ms, store.node_id(), path, summary->bytes};
}

kv::Result<std::size_t> prune_backups(kv::Store& store, const std::string& dir, std::uint32_t keep,
                                      std::uint64_t newest_ms) {
  wal::PosixFileSystem files;
  const auto now_ms =
      std::max(newest_ms, static_cast<std::uint64_t>(kv::time_since(store, 0).count()));
  const std::string now = backup_name(store.cluster().cluster_id, now_ms);
  auto names = backups_like(files, dir, now);
  if (!names && names.error() == boost::system::errc::no_such_file_or_directory) return 0;
  if (!names) return backup_io_error("list " + dir, names.error());
  // Files with dates of the future were made before a clock went back.
  std::rotate(names->begin(), std::ranges::upper_bound(*names, now), names->end());
  const std::string good = std::filesystem::path(kv::backup_status_of(store).file).filename();
  std::size_t removed = 0;
  for (std::size_t i = 0; i + std::max(keep, 1U) < names->size(); ++i) {
    if ((*names)[i] == good) continue;
    const std::string path = dir + '/' + (*names)[i];
    if (const auto gone = files.remove(path); !gone)
      return backup_io_error("remove " + path, gone.error());
    ++removed;
  }
  return removed;
}

kv::Result<void> ship_backup(const BackupPlan& plan, const std::string& file,
                             const std::stop_token& stop, std::string& output) {
  std::array<int, 2> ends{};
  if (port::open_pipe(ends) != 0)
    return backup_io_error("run --backup-ship", wal::system_error(errno));
  pid_t child = 0;
  const int error = spawn_ship_command(plan.ship, file, ends[1], child);
  ::close(ends[1]);
  kv::Result<void> shipped =
      error == 0 ? await_ship_command(child, {ends[0], POLLIN, 0}, plan.ship_timeout, stop, output)
                 : backup_io_error("run --backup-ship", wal::system_error(error));
  ::close(ends[0]);
  return shipped;
}

}  // namespace cairn::tools
