// Turns kvd's backup settings into the library's BackupPlan, which ships by a shell command.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "cairn/kv/backup_schedule.h"

namespace cairn::tools {

struct BackupSettings {
  std::string dir;
  std::chrono::milliseconds every = kv::BackupPlan().every;
  std::uint32_t keep = kv::BackupPlan().keep;
  std::chrono::milliseconds changes_every{0};
  std::string ship;  // a command for /bin/sh
  std::chrono::milliseconds ship_timeout = std::chrono::hours{1};
  std::chrono::milliseconds stop_timeout = kv::BackupPlan().stop_timeout;
  friend bool operator==(const BackupSettings&, const BackupSettings&) = default;
};

/// The command's output goes to the store's log.
[[nodiscard]] kv::BackupPlan backup_plan(const BackupSettings& settings, const kv::Store& store);

}  // namespace cairn::tools
