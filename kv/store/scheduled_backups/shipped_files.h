// The list of the change files that this node has shipped. They have a copy elsewhere, so they are
// the first to be deleted for space. The replicated status only says up to which revision the chain
// is shipped. That is not enough: older files in the directory may be from before a rollback, or
// left by a crash, and may never have been shipped.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "kv/store/scheduled_backups/backup_files.h"

namespace cairn::kv {

/// The list is kept in a file, which is never synced, and errors in writing it are ignored. That is
/// safe: if an entry is lost, its change file counts as unshipped, and is only kept for longer.
class ShippedFiles {
 public:
  ShippedFiles(ScheduleContext& context, std::string dir);

  [[nodiscard]] bool contains(const std::string& name) const;
  /// Returns the revision at which the first file that this node has shipped begins, or 0 if it has
  /// shipped none. The list says nothing about older files.
  [[nodiscard]] Revision since() const { return since_; }
  void add(const std::string& name, Revision after);

 private:
  /// Drops the entries of files that have left the directory, and returns the whole list, encoded
  /// for its file.
  [[nodiscard]] std::string compact();

  wal::FileSystem& files_;
  const std::string dir_, path_;
  Revision since_ = 0;
  std::set<std::uint64_t> hashes_;  // the hashes of the shipped files' names
  std::size_t compacts_at_ = 0;
};

}  // namespace cairn::kv
