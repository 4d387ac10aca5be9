// What `kvctl restore` and `kvctl verify` do only for a folder of backups and change files.
#pragma once

#include <optional>
#include <string>

#include "cairn/kv/restore.h"
#include "tools/kvctl/kvctl.h"

namespace cairn::tools::ctl {

/// Copies the flags of `kvctl restore` that apply only to a folder into `options`. Returns an error
/// message if one is invalid.
[[nodiscard]] std::optional<std::string> read_folder_options(const Settings& settings,
                                                             kv::RestoreOptions& options);
/// After a restore from a folder, prints on stderr its warnings and what the change files did not
/// bring up to date, such as users and leases. Returns a line that says which changes were applied.
[[nodiscard]] std::string tell_of_roll_forward(const kv::Restored& restored);
int verify_backup_folder(const Context& context, const std::string& dir);

}  // namespace cairn::tools::ctl
