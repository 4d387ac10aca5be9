// What kvctl backup and kvctl verify say of a backup.
#pragma once

#include <string>

#include "kv/offline/backups/backup_file.h"
#include "tools/kvctl/kvctl.h"

namespace cairn::tools::ctl {

struct CheckedBackup {
  kv::BackupSummary summary;
  /// It can be restored to any revision between these. They are 0 if it has no history.
  kv::Revision oldest = 0, newest = 0;
};

/// Reads the backup once.
[[nodiscard]] kv::Result<CheckedBackup> check_backup(const kv::BackupFile& backup,
                                                     const kv::Progress& progress);
/// Prints on stdout; on stderr where the backup itself is on stdout.
[[nodiscard]] int print_summary(const Context& context, const std::string& name,
                                const CheckedBackup& backup, bool on_stderr = false);

}  // namespace cairn::tools::ctl
