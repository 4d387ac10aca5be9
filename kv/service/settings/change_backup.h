// What the writer of continuous backups (kv/schedule) and its node tell each other.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "cairn/kv/config.h"

namespace cairn::kv {

struct ChangeBackupView {
  ChangeBackupStatus status{};
  std::uint64_t cluster = 0;  // 0 while the node does not run
  std::uint64_t date_ms = 0;
  bool has_access_control = false;
};

struct ChangeBackupReport {
  std::chrono::milliseconds every{0};  // 0: continuous backup is off
  std::uint64_t oldest_ms = 0;         // the date of the oldest unshipped write, or 0
  std::string problem{};
};

}  // namespace cairn::kv
