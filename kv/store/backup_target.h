// Decides how a backup gets to a path, for Store::backup_to_file() and `kvctl backup` alike.
#pragma once

#include <filesystem>
#include <string>
#include <system_error>

#include "cairn/kv/error.h"
#include "wal/port/paths.h"

namespace cairn::kv {

struct BackupTarget {
  /// A file gets its backup by a rename. A stream, which is a pipe or a device, is written into.
  enum class Kind { kNewFile, kOldFile, kStream };
  Kind kind = Kind::kNewFile;
  std::string path;  // For a link to a file it is that file, since a rename would replace the link.
};

/// Fails with kIo for what can take no backup.
[[nodiscard]] inline Result<BackupTarget> find_backup_target(const std::string& path) {
  namespace fs = std::filesystem;
  using enum BackupTarget::Kind;
  const fs::path native = port::native_path(path);
  std::error_code failure;
  const bool is_link = fs::is_symlink(native, failure);
  const fs::file_status there = fs::status(native, failure);
  if (!fs::exists(there) && is_link)
    return Error(Errc::kIo, path + " is a link to a file that does not exist: create that file, " +
                                "or mount the disk that has it");
  if (!fs::exists(there)) return BackupTarget{kNewFile, path};
  if (fs::is_directory(there)) return Error(Errc::kIo, path + " is a directory: name a file in it");
  if (fs::is_fifo(there) || fs::is_character_file(there)) return BackupTarget{kStream, path};
  if (!fs::is_regular_file(there))
    return Error(Errc::kIo, path + " is neither a file nor a pipe: name another one");
  if (!is_link) return BackupTarget{kOldFile, path};
  const fs::path file = fs::canonical(native, failure);
  if (failure) return Error(Errc::kIo, path + ": " + failure.message());
  return BackupTarget{kOldFile, port::path_text(file)};
}

}  // namespace cairn::kv
