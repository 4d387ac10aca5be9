#include "kv/store/scheduled_backups/backup_files.h"

#include <algorithm>
#include <exception>
#include <set>

#include "kv/command/requests/health.h"
#include "kv/command/util/hex.h"
#include "kv/node/replica/time/revision_clock.h"
#include "kv/node/service/settings/backup_ledger.h"
#include "kv/offline/backups/backup_file.h"
#include "kv/offline/backups/backup_histories.h"

namespace cairn::kv {
namespace {

/// Change files must leave a tenth of the disk's bytes and inodes free, for the store to grow. The
/// next three constants bound those tenths.
constexpr std::uint64_t kGrowthRoomMax = std::uint64_t{1} << 30;
constexpr std::uint64_t kSparedInodesMin = 64, kSparedInodesMax = 10'000;
constexpr std::uint64_t kSharedSpaceSlackMax = 64u << 20;
constexpr std::string_view kExtraMarkSuffix = ".extra", kSparedMarkSuffix = ".spared",
                           kUnrecordedMarkSuffix = ".unrecorded";

std::string spared_mark_name(const std::string& name) {
  return ('.' + name).append(kSparedMarkSuffix);
}

bool is_spared(const std::vector<std::string>& names, const std::string& name) {
  return std::ranges::binary_search(names, spared_mark_name(name));
}

struct StoppableCheck final : BackupVisitor {
  explicit StoppableCheck(const std::stop_token& token) : stop(token) {}
  bool entry(std::uint32_t /*partition*/, std::string_view /*key*/,
             std::string_view /*value*/) override {
    return !stop.stop_requested();
  }
  const std::stop_token& stop;
};

/// Returns the paths of the full backups that are to be deleted.
std::set<std::string> outdated_backups(FullBackupNames names, const Pruning& job) {
  const BackupView& view = job.view;
  const std::string good = full_backup_name(view.cluster, view.full.taken_ms);
  const std::string settled = full_backup_name(view.cluster, job.settled_ms);
  const std::string now = std::max(settled, full_backup_name(view.cluster, view.date_ms));
  std::set<std::string> outdated;
  const auto trim = [&](std::vector<std::string>& list, std::size_t keep) {
    std::erase_if(list, [&](const std::string& name) { return settled < name && name <= now; });
    // A backup's name holds its date, and the oldest are deleted first. A file with a future date
    // was made before a clock went back. By its name it would be the newest, and outlive all later
    // backups. So such files count as the oldest.
    std::rotate(list.begin(), std::ranges::upper_bound(list, now), list.end());
    for (; list.size() > keep; list.erase(list.begin()))
      if (list.front() != good) outdated.insert(job.dir + '/' + list.front());
  };
  trim(names.regular, std::max(job.keep, 1U));
  if (job.lacks_room && job.keep > 1 && names.regular.size() == job.keep &&
      names.regular[1] <= full_backup_name(view.cluster, job.kept_from_ms))
    trim(names.regular, job.keep - 1);
  trim(names.extra, 1);
  if (!names.extra.empty() && !names.regular.empty() && names.extra[0] < names.regular[0])
    trim(names.extra, 0);
  return outdated;
}

void warn_of_ending_histories(ScheduleSeams& seams, const std::string& dir,
                              const std::set<std::string>& outdated) {
  const auto histories = read_histories(seams.files(), dir, UnnamedBackups::kGuess);
  if (!histories || histories->size() == 1) return;
  const auto goes = [&](const FullBackup& backup) { return outdated.contains(backup.path); };
  for (const BackupHistory& history : *histories)
    if (!history.backups.empty() && std::ranges::all_of(history.backups, goes))
      log_backup_event(seams, LogLine::Level::kWarning,
                       history.backups.back().path +
                           " is pruned, and was the last full backup here of the history " +
                           history.name,
                       "backup_history_pruned");
}

Result<void> remove_backup_file(wal::FileSystem& files, const std::string& path) {
  const auto gone = files.remove(path);
  if (gone || gone.error() == boost::system::errc::no_such_file_or_directory) return {};
  return backup_io_error("remove " + path, gone.error());
}

/// Removes the change files that end before the oldest full backup. Those that end above the
/// revision `upto` stay, because they may be unshipped, or may continue a former writer's files. It
/// also removes the markers of files that no longer exist.
Result<void> prune_small_files(wal::FileSystem& files, const Pruning& job, Revision upto) {
  const auto names = files.list(job.dir);
  if (!names) return {};
  const std::vector<ChangeHeader> changes = list_change_files(files, job.dir, job.view.cluster);
  std::optional<Revision> unneeded;
  for (const std::string& name : *names) {
    if (name.starts_with(".cairn-") &&
        (name.ends_with(kExtraMarkSuffix) || name.ends_with(kSparedMarkSuffix) ||
         name.ends_with(kUnrecordedMarkSuffix)) &&
        !std::ranges::binary_search(*names, name.substr(1, name.rfind('.') - 1)))
      (void)files.remove(job.dir + '/' + name);
    if (changes.empty() || !is_full_backup_name(name, job.view.cluster) || is_spared(*names, name))
      continue;
    const Result<FullBackup> backup = read_backup_head(files, job.dir + '/' + name);
    if (!backup) return backup.error();
    unneeded = std::min(unneeded.value_or(upto), backup->revision);
  }
  for (const ChangeHeader& named : changes) {
    if (named.upto > unneeded.value_or(0) || is_spared(*names, change_file_name(named))) continue;
    if (auto gone = remove_backup_file(files, job.dir + '/' + change_file_name(named)); !gone)
      return gone;
  }
  return {};
}

/// Returns the space to keep free for the next full backup, beyond the size of the last one.
///
/// If files are not shipped, change files can be deleted only once a newer full backup exists. If
/// they left room only for a backup of the old size, the next might not fit, and nothing could ever
/// be deleted. This matters once the change files are as large as a backup. The store's growth is
/// estimated from the database's size. That also counts garbage, so the estimate is capped at the
/// size of the changes since the last backup.
std::uint64_t growth_to_spare(const ScheduleContext& context) {
  const std::uint64_t last = context.view.full.bytes, database = context.view.database_bytes;
  const std::uint64_t changes = context.saved_bytes - context.backed_up_bytes;
  if (context.plan.ship || changes < last || database < last) return 0;
  return std::min(database - last, changes);
}

}  // namespace

void log_backup_event(ScheduleSeams& seams, LogLine::Level level, std::string text,
                      const char* event) {
  seams.post([line = LogLine{level, std::move(text), event}](Node& node) {
    node.backup_ledger().log(line);
  });
}

Error backup_io_error(const std::string& what, const boost::system::error_code& why) {
  return {Errc::kIo, "cannot " + what + ": " + why.message()};
}

bool share_their_space(const BackupSpace& one, const BackupSpace& other) {
  // The node may write between the two measurements, so even one disk may give different figures.
  // Allow for a small difference.
  const std::uint64_t slack = std::min(one.total_bytes / 100, kSharedSpaceSlackMax);
  const auto are_near = [slack](std::uint64_t a, std::uint64_t b) {
    return std::max(a, b) - std::min(a, b) <= slack;
  };
  return are_near(one.total_bytes, other.total_bytes) && are_near(one.free_bytes, other.free_bytes);
}

BackupRoom::BackupRoom(const ScheduleContext& context, std::string dir)
    : dir_(std::move(dir)),
      space_(context.seams.space(dir_)),
      // A node refuses writes once its disk has less than `disk_full_below` free. Backups on that
      // disk leave one and a half times as much, so that clients can still write until the next
      // one.
      reserve_(space_.holds_data ? context.view.disk_full_below / 2 * 3 : 0),
      spared_backup_bytes_(context.view.full.bytes + growth_to_spare(context)),
      next_backup_bytes_(std::max(context.view.full.bytes, context.view.database_bytes)),
      growth_room_(std::min(space_.total_bytes / 10, kGrowthRoomMax)),
      spared_inodes_(space_.total_inodes == 0 ? 0
                                              : std::clamp(space_.total_inodes / 10,
                                                           kSparedInodesMin, kSparedInodesMax)) {}

bool BackupRoom::takes(std::uint64_t bytes, bool frees_room) const {
  return space_.total_bytes == 0 ||
         space_.free_bytes >= (frees_room ? reserve_ / 10 * 7 : reserve_) + bytes;
}

std::uint64_t BackupRoom::spare_bytes() const {
  if (space_.total_bytes == 0) return UINT64_MAX;
  return space_.free_bytes - std::min(space_.free_bytes, reserve_);
}

bool BackupRoom::stays_ample_after_backup() const {
  return takes(2 * next_backup_bytes_ + growth_room_);
}

BackupRoom::ForChanges BackupRoom::for_changes() const {
  if (!takes(spared_backup_bytes_ + growth_room_ / 2) ||
      space_.free_inodes < spared_inodes_ / 4 * 3)
    return ForChanges::kNone;
  return takes(next_backup_bytes_ + growth_room_) && !is_short_of_inodes() ? ForChanges::kAmple
                                                                           : ForChanges::kShort;
}

Error BackupRoom::refusal() const {
  if (is_short_of_inodes())
    return {Errc::kDiskFull, dir_ + " has too few free inodes: move backup_dir to another disk"};
  return {Errc::kDiskFull,
          dir_ + " has too little free space for another backup" +
              (reserve_ != 0 ? " beside the " + health::size_text(reserve_) + " that the node needs"
                             : "") +
              ": lower backup_keep, or move backup_dir to another disk"};
}

Result<void> make_backup_directory(wal::FileSystem& files, const std::string& dir) {
  if (const auto made = files.create_directories(dir); !made)
    return backup_io_error("create " + dir, made.error());
  // Sync every parent, since any of them may have got a new entry. Errors are ignored: a parent
  // that cannot be opened was not created here.
  if (!dir.starts_with('/')) (void)files.sync_directory(".");
  for (std::size_t at = dir.find('/'); at != std::string::npos; at = dir.find('/', at + 1))
    (void)files.sync_directory(dir.substr(0, at + 1));
  return {};
}

std::string backup_part_path(const std::string& dir, const BackupView& view, const char* suffix) {
  return dir + "/.cairn-" + padded_hex(view.cluster) + "-node" + std::to_string(view.node) + suffix;
}

Result<void> name_backup_file(ScheduleSeams& seams, const std::string& part, const std::string& dir,
                              const std::string& name) {
  if (auto durable = seams.make_durable(); !durable) return durable;
  const std::string path = dir + '/' + name;
  wal::Result<void> named = seams.files().rename(part, path, wal::RenameMode::kReplace);
  if (named) named = seams.files().sync_directory(dir);
  if (!named) return backup_io_error("create " + path, named.error());
  return {};
}

Result<BackupSummary> verify_backup_file(wal::FileSystem& files, const std::string& path,
                                         const std::stop_token& stop) {
  const auto backup = BackupFile::open(files, path);
  if (!backup) return backup.error();
  StoppableCheck check(stop);
  return backup->walk(check);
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

std::vector<ChangeHeader> list_change_files(wal::FileSystem& files, const std::string& dir,
                                            std::uint64_t cluster) {
  std::vector<ChangeHeader> found;
  if (const auto names = files.list(dir))
    for (const std::string& name : *names)
      if (const auto named = parse_change_file_name(name); named && named->cluster == cluster)
        found.push_back(*named);
  return found;
}

std::string extra_mark_name(const std::string& backup_name) {
  return ('.' + backup_name).append(kExtraMarkSuffix);
}

std::string unrecorded_mark_name(const std::string& backup_name) {
  return ('.' + backup_name).append(kUnrecordedMarkSuffix);
}

void unmark_recorded_backup(ScheduleContext& context, const BackupStatus& before,
                            const BackupStatus& after) {
  // On a full disk the status may change in memory alone, and then keeps its version.
  if (after.version == before.version || after.written_ms == before.written_ms) return;
  wal::FileSystem& files = context.seams.files();
  const std::string name = full_backup_name(context.view.cluster, after.written_ms);
  const std::string mark = context.plan.dir + '/' + unrecorded_mark_name(name);
  if (files.file_size(mark) && context.seams.make_durable()) (void)files.remove(mark);
}

Result<FullBackupNames> list_full_backups(wal::FileSystem& files, const std::string& dir,
                                          std::uint64_t cluster) {
  FullBackupNames found;
  const auto names = files.list(dir);
  if (!names && names.error() == boost::system::errc::no_such_file_or_directory) return found;
  if (!names) return backup_io_error("list " + dir, names.error());
  for (const std::string& name : *names) {
    if (!is_full_backup_name(name, cluster) || is_spared(*names, name)) continue;
    const bool is_extra = std::ranges::binary_search(*names, extra_mark_name(name));
    if (is_extra)
      found.extra.push_back(name);
    else
      found.regular.push_back(name);
  }
  return found;
}

Result<void> spare_unrecorded_backups(ScheduleContext& context, const std::string& dir,
                                      const BackupStatus& recorded) {
  const BackupView& view = context.view;
  wal::FileSystem& files = context.seams.files();
  Result<FullBackupNames> names = list_full_backups(files, dir, view.cluster);
  if (!names) return names.error();
  std::vector<std::string>& spared = names->regular;
  spared.insert(spared.end(), names->extra.begin(), names->extra.end());
  // A later backup that the store has recorded shows that its writer shares this directory.
  if (view.full.taken_ms != recorded.taken_ms &&
      std::ranges::count(spared, full_backup_name(view.cluster, view.full.taken_ms)) != 0)
    return {};
  const std::string last =
      full_backup_name(view.cluster, std::max(recorded.taken_ms, recorded.written_ms));
  const std::string now = full_backup_name(view.cluster, view.date_ms);
  std::erase_if(spared, [&](const std::string& name) {
    return name <= last || name > now || files.file_size(dir + '/' + unrecorded_mark_name(name));
  });
  if (spared.empty()) return {};
  const std::string oldest = dir + '/' + std::ranges::min(spared);
  if (const Result<FullBackup> base = read_backup_head(files, oldest))
    for (const ChangeHeader& named : list_change_files(files, dir, view.cluster))
      if (named.upto > base->revision) spared.push_back(change_file_name(named));
  std::ranges::reverse(spared);  // If this is cut off, the next attempt finds the same oldest one.
  for (const std::string& name : spared) {
    const std::string mark = dir + '/' + spared_mark_name(name);
    if (const auto made = files.open(mark, wal::OpenMode::kCreate); !made)
      return backup_io_error("create " + mark, made.error());
  }
  if (const auto synced = files.sync_directory(dir); !synced)
    return backup_io_error("sync " + dir, synced.error());
  log_backup_event(context.seams, LogLine::Level::kWarning,
                   "this store has no record of " + oldest +
                       ", so that file and the later ones that are there now are never pruned: "
                       "delete them when nobody needs them",
                   "backup_not_pruned");
  return {};
}

Result<std::size_t> prune_backups(ScheduleSeams& seams, const Pruning& job) {
  const Result<FullBackupNames> names = list_full_backups(seams.files(), job.dir, job.view.cluster);
  if (!names) return names.error();
  const std::set<std::string> outdated = outdated_backups(*names, job);
  if (!outdated.empty()) warn_of_ending_histories(seams, job.dir, outdated);
  for (const std::string& path : outdated)
    if (auto gone = remove_backup_file(seams.files(), path); !gone) return gone.error();
  // An extra backup is told from a regular one by a marker file, and the markers of deleted backups
  // are removed below. If a power cut undid the deletion of the backup but not that of its marker,
  // the backup would come back as a regular one, and push another out. So sync first.
  if (!outdated.empty())
    if (const auto synced = seams.files().sync_directory(job.dir); !synced)
      return backup_io_error("sync " + job.dir, synced.error());
  // When this node takes over as the writer, its first change files are older than any backup in
  // its directory. But they continue the files on the former writer's node, so deleting them would
  // leave a hole. So until this directory has `keep` regular backups, the number that pruning
  // keeps, change files stay for `keep` times the backup interval.
  const Revision upto =
      std::min(job.unshipped_after,
               names->regular.size() < job.keep ? revision_at(job.kept_from_ms) : UINT64_MAX);
  if (auto pruned = prune_small_files(seams.files(), job, upto); !pruned) return pruned.error();
  return outdated.size();
}

}  // namespace cairn::kv
