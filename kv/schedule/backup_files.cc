#include "kv/schedule/backup_files.h"

#include <sys/stat.h>

#include <algorithm>
#include <condition_variable>
#include <exception>
#include <filesystem>
#include <mutex>

#include "kv/host/store_backup_ledger.h"
#include "kv/offline/backup_file.h"
#include "kv/offline/backup_folder.h"
#include "kv/requests/health.h"
#include "kv/util/hex.h"
#include "kv/util/plain_text.h"
#include "wal/file_appender.h"
#include "wal/posix_file_system.h"

namespace cairn::kv {
namespace {

/// The end of a backup's name, with 0 for each digit. Names sort by their time.
constexpr std::string_view kBackupNameEnd = "00000000T000000.000Z.cairn";

std::string backup_name(const std::string& cluster, std::uint64_t wall_ms) {
  std::string time;
  append_utc_time(time, wall_ms);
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

struct StoppableCheck final : BackupVisitor {
  explicit StoppableCheck(const std::stop_token& token) : stop(token) {}
  bool entry(std::uint32_t /*partition*/, std::string_view /*key*/,
             std::string_view /*value*/) override {
    return !stop.stop_requested();
  }
  const std::stop_token& stop;
};

Result<BackupSummary> verify_backup_file(wal::FileSystem& files, const std::string& path,
                                         const std::stop_token& stop) {
  const auto backup = BackupFile::open(files, path);
  if (!backup) return backup.error();
  StoppableCheck check(stop);
  return backup->walk(check);
}

Result<BackupSummary> write_and_verify(Store& store, wal::FileSystem& files,
                                       const std::string& path, const BackupRoom& room,
                                       const std::stop_token& stop, int attempts = 3) {
  auto file = files.open(path, wal::OpenMode::kCreateTruncate);
  if (!file) return backup_io_error("create " + path, file.error());
  wal::FileAppender out(std::move(*file));
  wal::Result<void> written;
  bool fits = true;
  const Result<void> taken = store.backup([&](std::string_view piece) {
    fits = room.takes(piece.size());
    if (!fits) return false;
    written = out.append(piece);
    return written && !stop.stop_requested();
  });
  if (!fits) return room.refusal();
  if (written && taken) written = out.file().sync();
  if (!written) return backup_io_error("write " + path, written.error());
  // A node that it read has left the cluster or died, and a new backup reads other replicas.
  if (!taken && taken.error().code == Errc::kNoLeader && out.size() > 0 && attempts > 1)
    return write_and_verify(store, files, path, room, stop, attempts - 1);
  if (!taken) return taken.error();
  return verify_backup_file(files, path, stop);
}

}  // namespace

Error backup_io_error(const std::string& what, const boost::system::error_code& why) {
  return {Errc::kIo, "cannot " + what + ": " + why.message()};
}

BackupRoom::BackupRoom(const Store& store, std::string dir) : dir_(std::move(dir)) {
  struct stat backups {
  }, data{};
  if (::stat(dir_.c_str(), &backups) != 0 || ::stat(store.options().data_dir.c_str(), &data) != 0 ||
      backups.st_dev != data.st_dev)
    return;
  // Half as much again is left for what clients write until the next backup.
  for (const Sample& sample : store.metrics())
    if (sample.name == "cairn_disk_full_below_bytes")
      reserve_ = static_cast<std::uint64_t>(sample.value * 1.5);
}

bool BackupRoom::takes(std::uint64_t bytes) const {
  std::error_code unknown;
  const std::uintmax_t free = std::filesystem::space(dir_, unknown).available;
  return unknown || free >= reserve_ + bytes;
}

Error BackupRoom::refusal() const {
  return {Errc::kDiskFull,
          dir_ + " has too little free space for another backup" +
              (reserve_ != 0 ? " beside the " + health::size_text(reserve_) + " that the node needs"
                             : "") +
              ": lower backup_keep, or move backup_dir to another disk"};
}

Result<void> name_backup_file(Store& store, const std::string& part, const std::string& dir,
                              const std::string& name) {
  if (store.options().storage == Storage::kBackgroundSync)
    if (auto flushed = store.flush(); !flushed) return flushed;
  wal::PosixFileSystem files;
  const std::string path = dir + '/' + name;
  wal::Result<void> named = files.rename(part, path, wal::RenameMode::kReplace);
  if (named) named = files.sync_directory(dir);
  if (!named) return backup_io_error("create " + path, named.error());
  return {};
}

Result<BackupStatus> write_backup(Store& store, const BackupPlan& plan,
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
  if (!summary && summary.error().code == Errc::kDiskFull && files.remove(part)) {
    const Result<std::size_t> removed = prune_backups(store, dir, plan.keep - 1);
    if (removed && *removed > 0) summary = write_and_verify(store, files, part, room, stop);
  }
  if (!summary) {
    (void)files.remove(part);
    return summary.error();
  }
  const BackupHeader& header = summary->header;
  const std::string name = backup_name(padded_hex(header.cluster), header.wall_ms);
  if (auto named = name_backup_file(store, part, dir, name); !named) return named.error();
  return BackupStatus{header.wall_ms, store.node_id(), dir / name, summary->bytes};
}

std::optional<BackupStatus> find_backup(Store& store, const BackupPlan& plan,
                                        std::uint64_t after_ms, const std::stop_token& stop) {
  wal::PosixFileSystem files;
  const std::string earlier = backup_name(store.cluster().cluster_id, after_ms);
  const auto names = backups_like(files, plan.dir, earlier);
  if (!names || names->empty() || names->back() <= earlier) return std::nullopt;
  const std::string path = std::filesystem::canonical(plan.dir) / names->back();
  const auto summary = verify_backup_file(files, path, stop);
  if (!summary) return std::nullopt;
  return BackupStatus{summary->header.wall_ms, store.node_id(), path, summary->bytes};
}

Result<std::size_t> prune_backups(Store& store, const std::string& dir, std::uint32_t keep,
                                  std::uint64_t newest_ms) {
  wal::PosixFileSystem files;
  const auto now_ms = std::max(newest_ms, static_cast<std::uint64_t>(time_since(store, 0).count()));
  const std::string now = backup_name(store.cluster().cluster_id, now_ms);
  auto names = backups_like(files, dir, now);
  if (!names && names.error() == boost::system::errc::no_such_file_or_directory) return 0;
  if (!names) return backup_io_error("list " + dir, names.error());
  // Files with dates of the future were made before a clock went back.
  std::rotate(names->begin(), std::ranges::upper_bound(*names, now), names->end());
  const std::string good = std::filesystem::path(backup_status_of(store).file).filename();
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

std::vector<ChangeHeader> list_change_files(const std::string& dir, std::uint64_t cluster) {
  std::vector<ChangeHeader> found;
  if (const auto names = wal::PosixFileSystem().list(dir))
    for (const std::string& name : *names)
      if (const auto named = parse_change_file_name(name); named && named->cluster == cluster)
        found.push_back(*named);
  return found;
}

Result<void> prune_change_files(Store& store, const std::string& dir, Revision unshipped_after) {
  wal::PosixFileSystem files;
  const ChangeBackupView view = change_backup_view(store);
  const std::vector<ChangeHeader> changes = list_change_files(dir, view.cluster);
  if (changes.empty()) return {};
  const auto names = backups_like(files, dir, backup_name(padded_hex(view.cluster), 0));
  if (!names) return backup_io_error("list " + dir, names.error());
  if (names->empty()) return {};
  Revision unneeded = unshipped_after;
  for (const std::string& name : *names) {
    const Result<FullBackup> backup = read_backup_head(files, dir + '/' + name);
    if (!backup) return backup.error();
    unneeded = std::min(unneeded, backup->revision);
  }
  for (const ChangeHeader& named : changes) {
    if (named.upto > unneeded) continue;
    const std::string path = dir + '/' + change_file_name(named);
    if (const auto gone = files.remove(path); !gone)
      return backup_io_error("remove " + path, gone.error());
  }
  return {};
}

Result<void> ship_file(const BackupPlan& plan, const std::string& path,
                       const std::stop_token& stop) {
  try {
    return plan.ship ? plan.ship(path, stop) : Result<void>();
  } catch (const std::exception& error) {
    return Error(Errc::kIo, std::string("BackupPlan::ship has thrown: ") + error.what());
  } catch (...) {
    return Error(Errc::kIo, "BackupPlan::ship has thrown");
  }
}

void pause_unless_stopped(std::chrono::milliseconds time, const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
}

}  // namespace cairn::kv
