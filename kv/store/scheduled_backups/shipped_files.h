// The list of the change files that this node has shipped, which are the first to be deleted for
// space. The replicated status only says up to which revision the chain is shipped. That is not
// enough: older files in the directory may be of an abandoned timeline, or left by a crash, and may
// never have been shipped.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "kv/store/scheduled_backups/backup_files.h"

namespace cairn::kv {

/// Its list on disk is never synced, and errors are ignored: a lost entry only keeps a file longer.
class ShippedFiles {
 public:
  ShippedFiles(ScheduleContext& context, std::string dir);

  [[nodiscard]] bool contains(const std::string& name) const;
  /// Returns where the first file that this node has shipped begins, or 0 if there is none.
  [[nodiscard]] Revision since() const { return since_; }
  void add(const std::string& name, Revision after);

 private:
  /// Forgets the files that are gone, and returns the bytes of the whole list.
  [[nodiscard]] std::string compact();

  wal::FileSystem& files_;
  const std::string dir_, path_;
  Revision since_ = 0;
  std::set<std::uint64_t> hashes_;  // of the names
  std::size_t compacts_at_ = 0;
};

}  // namespace cairn::kv
