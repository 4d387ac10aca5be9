#include "kv/offline/restore/restore_target.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/cluster/identity/identity.h"
#include "kv/offline/backups/backup_folder.h"

namespace cairn::kv {
namespace {

constexpr std::array<std::string_view, 8> kMadeByRestore{
    "identity", "identity.new", "cluster",         "cluster.new",
    "wal",      "engine",       "scratch-changes", "scratch-records"};
constexpr int kFolderDepthMax = 3;

bool holds_backups(wal::FileSystem& files, const std::string& path, int depth = 0) {
  if (has_backup_suffix(path.substr(path.rfind('/') + 1))) return true;
  const auto names = files.list(path);
  return names && depth < kFolderDepthMax && std::ranges::any_of(*names, [&](const auto& name) {
           return holds_backups(files, path + '/' + name, depth + 1);
         });
}

/// The data directory may be the home directory of the node's user, where programs such as rclone
/// keep their settings. A restore must neither refuse those files nor delete them.
bool is_hidden_file_of_others(const std::string& name) {
  return name.starts_with('.') && !name.starts_with(".cairn-");
}

/// Removes a file, or a directory with all that is in it. A symbolic link is itself removed, and
/// what it points to is left alone.
wal::Result<void> remove_leftover(wal::FileSystem& files, const std::string& path) {
  const wal::Result<void> removed = files.remove(path);
  if (removed || removed.error() == boost::system::errc::no_such_file_or_directory) return {};
  const auto names = files.list(path);
  if (!names) return removed;
  for (const std::string& name : *names)
    if (auto gone = remove_leftover(files, path + '/' + name); !gone) return gone;
  return files.remove_directory(path);
}

}  // namespace

Result<void> check_restore_target(wal::FileSystem& files, const RestoreOptions& options) {
  const std::string& dir = options.data_dir;
  const auto names = files.list(dir);
  if (!names && names.error() == boost::system::errc::no_such_file_or_directory) return {};
  if (!names) return Error(Errc::kIo, dir + ": " + names.error().message());
  const bool is_unfinished = std::ranges::contains(*names, kUnfinishedRestore);
  for (const std::string& name : *names) {
    const std::string path = dir + '/' + name;
    // A freshly made ext4 file system has a folder lost+found, which must not count as data.
    const bool may_stay = std::ranges::contains(kMadeByRestore, name)
                              ? is_unfinished
                              : name == "LOCK" || name == "lost+found" || name == "backups" ||
                                    name == kUnfinishedRestore || is_hidden_file_of_others(name) ||
                                    holds_backups(files, path) ||
                                    (options.backup + '/').starts_with(path + '/');
    if (!may_stay)
      return Error(Errc::kConfiguration,
                   dir + " is not empty, for it has " + name +
                       ": name another --data-dir, or move all but its backups aside; the hidden "
                       "files of other programs may stay");
  }
  return {};
}

Result<Restored> with_target_marked(wal::FileSystem& files, const RestoreOptions& options,
                                    const std::function<Result<Restored>()>& restore) {
  if (auto empty = check_restore_target(files, options); !empty) return empty.error();
  const auto is_absent = [&files](const std::string& path) {
    const auto is_there = files.exists(path);
    return is_there && !*is_there;
  };
  const std::string mark = options.data_dir + '/' + kUnfinishedRestore;
  std::vector<std::string> made;
  for (std::size_t end = mark.size();
       end != 0 && end != std::string::npos && is_absent(mark.substr(0, end));
       end = mark.rfind('/', end - 1))
    made.push_back(mark.substr(0, end));
  // `mark` is an empty folder that marks the restore as unfinished, so that no node starts on the
  // directory. Errors in making it are ignored here. The restore makes it again in
  // claim_restore_target(), which reports them.
  if (files.create_directories(mark)) (void)files.sync_directory(options.data_dir);
  Result<Restored> restored = restore();
  if (restored) return restored;
  // The restore has failed. If nothing was written, remove the marker and the directories made for
  // it, or the marker would keep a node from starting. kLocked means that somebody else holds the
  // directory: a node that has started meanwhile, which has an identity file, or another restore,
  // which has a database but no identity yet. Only for such a restore must the marker stay.
  const bool has_begun =
      restored.error().code == Errc::kLocked
          ? is_absent(options.data_dir + "/identity") && !is_absent(options.data_dir + "/engine")
          : !is_absent(options.data_dir + "/LOCK");
  if (!has_begun)
    for (const std::string& path : made) (void)files.remove_directory(path);
  return restored;
}

Result<std::unique_ptr<wal::FileLock>> claim_restore_target(wal::FileSystem& files,
                                                            const RestoreOptions& options) {
  const std::string& dir = options.data_dir;
  const auto failed = [&dir](const boost::system::error_code& why) {
    if (why == boost::system::errc::resource_unavailable_try_again)
      return Error(Errc::kLocked, dir + " is open in another process or in this one");
    return Error(Errc::kIo, dir + ": " + why.message());
  };
  if (auto empty = check_restore_target(files, options); !empty) return empty.error();
  const std::string mark = dir + '/' + kUnfinishedRestore;
  if (auto made = files.create_directories(dir); !made) return failed(made.error());
  auto lock = files.lock(dir + "/LOCK");
  if (!lock) return failed(lock.error());
  // Check again under the lock: another restore may have filled the directory since the first
  // check.
  if (auto empty = check_restore_target(files, options); !empty) return empty.error();
  wal::Result<void> done = files.create_directories(mark);
  if (done) done = files.sync_directory(dir);
  for (const std::string_view name : kMadeByRestore)
    if (done) done = remove_leftover(files, dir + '/' + std::string(name));
  if (!done) return failed(done.error());
  return std::move(*lock);
}

Result<void> finish_restore_target(wal::FileSystem& files, const std::string& dir) {
  wal::Result<void> done = files.remove_directory(dir + '/' + kUnfinishedRestore);
  if (done) done = files.sync_directory(dir);
  if (!done) return Error(Errc::kIo, dir + ": " + done.error().message());
  return {};
}

}  // namespace cairn::kv
