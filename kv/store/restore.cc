// Implements the public functions that restore, verify and read backups and stopped nodes.
// kv/offline does the work over an abstract file system, and this file gives it the real one.
#include "cairn/kv/restore.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "kv/offline/backups/backup_file.h"
#include "kv/offline/backups/backup_histories.h"
#include "kv/offline/restore/restore.h"
#include "kv/offline/restore/restore_target.h"
#include "kv/offline/restore/roll_forward.h"
#include "kv/offline/salvage.h"
#include "kv/offline/verify.h"
#include "wal/port/system.h"
#include "wal/posix_file_system.h"

namespace cairn::kv {
namespace {

/// Replaces the flags of `kvctl restore` in an error message by the fields of RestoreOptions.
Error naming_restore_options(Error error) {
  constexpr std::pair<std::string_view, const char*> kNames[] = {
      {"--at ", "at "},
      {"--at,", "at,"},
      {"--cluster", "cluster"},
      {"--data-dir", "data_dir"},
      {"--end-locks", "end_locks"},
      {"--id", "node_id"},
      {"--history", "history"},
      {"--allow-open", "allow_open"},
      {"--keep-tokens", "keep_tokens"},
      {"--replicas", "replicas"},
      {"--without-tokens", "without_tokens"},
      {"--without-users", "without_users"},
      {"--leased", "leased_ttl"},
      {"--up-to-hole", "up_to_hole"},
      {"--partitions", "partitions"}};
  for (const auto& [flag, field] : kNames)
    if (const std::size_t at = error.detail.find(flag);
        at == 0 || (at != std::string::npos && error.detail[at - 1] == ' '))
      error.detail.replace(at, flag.size(), std::string("RestoreOptions::") + field);
  return error;
}

}  // namespace

Result<Restored> restore(const RestoreOptions& options, const Progress& progress) {
  // The restored directory will be opened with the same node id, members and partitions. So check
  // those arguments now, by building such Options and validating them as Store::open() does.
  Options opened{.data_dir = options.data_dir,
                 .node_id = options.node_id,
                 .cluster = options.cluster,
                 .partitions = options.partitions,
                 .insecure = true};
  if (options.replicas != 0) opened.replicas = options.replicas;
  if (!options.cluster.empty()) opened.peer = options.cluster.front().peer;
  if (auto valid = validate(opened); !valid) return valid.error();
  if (options.revisions_past >= Revision{1} << 53 || options.at >= Revision{1} << 53)
    return Error(Errc::kConfiguration, "revisions_past and at: must be revisions, below 2^53");
  wal::PosixFileSystem files;
  Result<Restored> restored = with_target_marked(files, options, [&] {
    return files.list(options.backup)
               ? restore_folder(files, options, port::system_random, progress)
               : restore_backup(files, options, port::system_random, progress);
  });
  if (restored) return restored;
  return naming_restore_options(restored.error());
}

Result<BackupReport> verify_backup(const StringArg& file, const Progress& progress) {
  wal::PosixFileSystem files;
  const Result<BackupFile> backup = BackupFile::open(files, file);
  const Result<BackupSummary> whole = backup ? backup->check(progress) : backup.error();
  if (!whole) return whole.error();
  return BackupReport{.cluster_id = whole->header.cluster,
                      .backup_id = whole->header.id,
                      .partitions = whole->serving,
                      .items = whole->items,
                      .bytes = whole->bytes,
                      .revision = whole->header.moment,
                      .has_copies = whole->has_copies};
}

Result<BackupFolderReport> verify_backup_folder(const StringArg& folder, const Progress& progress) {
  wal::PosixFileSystem files;
  auto histories = read_histories(files, folder);
  const auto only = histories ? choose_history(std::move(*histories), "") : histories.error();
  if (!only) return naming_restore_options(only.error());
  return verify_history(files, *only, progress);
}

Result<std::vector<BackupFolderReport>> verify_backup_histories(const StringArg& folder,
                                                                const Progress& progress) {
  wal::PosixFileSystem files;
  return verify_backup_histories(files, folder, progress);
}

Result<DirectoryReport> verify_directory(const StringArg& directory) {
  wal::PosixFileSystem files;
  return verify_directory(files, directory);
}

Result<DirectoryContents> read_directory(const StringArg& directory,
                                         const ReadDirectoryOptions& options,
                                         const std::function<bool(const Item&)>& visit) {
  if (!visit) return Error(Errc::kBadRequest, "read_directory needs a function");
  wal::PosixFileSystem files;
  std::uint64_t items = 0;
  Result<Salvage> found = salvage(files, directory, options.prefix, [&](const Item& item) {
    ++items;
    return visit(item);
  });
  if (!found) return found.error();
  return DirectoryContents{items, std::move(found->lacks)};
}

}  // namespace cairn::kv
