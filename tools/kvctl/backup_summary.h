// The summary that `kvctl backup` and `kvctl verify` print about a backup.
#pragma once

#include <string>

#include "kv/offline/backups/backup_file.h"
#include "tools/kvctl/kvctl.h"

namespace cairn::tools::ctl {

struct CheckedBackup {
  kv::BackupSummary summary;
  /// The backup can be restored to any revision between these two, by the history of old values
  /// that it holds. Both are 0 if it has no history.
  kv::Revision oldest = 0, newest = 0;
};

/// Verifies the backup and collects its summary. It reads the backup only once, so that may be a
/// pipe.
[[nodiscard]] kv::Result<CheckedBackup> check_backup(const kv::BackupFile& backup,
                                                     const kv::Progress& progress);
/// Prints the summary on stdout. If the backup itself is written there, the caller sets
/// `on_stderr`, so that the two do not mix.
[[nodiscard]] int print_summary(const Context& context, const std::string& name,
                                const CheckedBackup& backup, bool on_stderr = false);

}  // namespace cairn::tools::ctl
