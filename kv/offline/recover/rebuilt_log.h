// Gives a survivor whose log is damaged or gone a new one (recover.h). That log may lack entries
// and votes, so it is fit only for the new cluster that a recovery founds.
#pragma once

#include "kv/offline/recover/survivor.h"

namespace cairn::kv {

[[nodiscard]] bool has_damaged_log(const Survivor& node);
/// Says whether the open log has lost its end without a trace, so that the database is ahead of it.
[[nodiscard]] bool has_short_log(const Survivor& node);

/// Opens the database, and a log that begins where the database ends. Each group gets the entries
/// that can still be read, up to the first gap.
[[nodiscard]] Result<void> open_with_rebuilt_log(Survivor& node);

/// Says whether the log was rebuilt by a recovery that has not ended yet.
[[nodiscard]] bool has_replaced_log(const Survivor& node);
/// Ends that state, by moving the old files to `wal.damaged-N`.
[[nodiscard]] Result<void> put_replaced_log_away(const Survivor& node);

}  // namespace cairn::kv
