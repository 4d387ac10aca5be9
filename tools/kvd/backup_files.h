// The steps of one scheduled backup: write and verify it, remove old ones, and ship it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>

#include "cairn/kv/store.h"

namespace cairn::tools {

struct BackupPlan {
  std::string dir;  // empty: this node writes no backups
  std::chrono::milliseconds every = std::chrono::hours{24};
  std::uint32_t keep = 7;
  std::string ship;  // a command for /bin/sh
  std::chrono::milliseconds ship_timeout = std::chrono::hours{1};
  friend bool operator==(const BackupPlan&, const BackupPlan&) = default;
};

/// The file gets its name only after it was synced, read back and found whole. It fails with
/// kDiskFull before it takes the space that the node needs.
[[nodiscard]] kv::Result<kv::BackupStatus> write_backup(kv::Store& store, const BackupPlan& plan,
                                                        const std::stop_token& stop);
/// Returns the newest backup in the plan's directory, if it is whole and was taken after that time.
[[nodiscard]] std::optional<kv::BackupStatus> find_backup(kv::Store& store, const BackupPlan& plan,
                                                          std::uint64_t after_ms,
                                                          const std::stop_token& stop);
/// Removes the cluster's oldest backups beyond `keep`, and returns how many. The newest one stays,
/// and so does the last good one. `newest_ms` dates a backup that was just written.
[[nodiscard]] kv::Result<std::size_t> prune_backups(kv::Store& store, const std::string& dir,
                                                    std::uint32_t keep,
                                                    std::uint64_t newest_ms = 0);
/// Runs the plan's command. `output` gets the end of what it has printed.
[[nodiscard]] kv::Result<void> ship_backup(const BackupPlan& plan, const std::string& file,
                                           const std::stop_token& stop, std::string& output);

}  // namespace cairn::tools
