// What `kvctl restore` and `kvctl verify` do only for a folder of backups and change files.
#pragma once

#include <optional>
#include <string>

#include "cairn/kv/restore.h"
#include "tools/kvctl/kvctl.h"

namespace cairn::tools::ctl {

/// Returns what is wrong with the flags.
[[nodiscard]] std::optional<std::string> read_folder_options(const Settings& settings,
                                                             kv::RestoreOptions& options);
/// Tells on stderr what was not rolled forward, and returns a line that says what was.
[[nodiscard]] std::string tell_of_roll_forward(const kv::Restored& restored);
int verify_backup_folder(const Context& context, const std::string& dir);

}  // namespace cairn::tools::ctl
