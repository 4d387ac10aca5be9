// The saved position of a scrub pass (kv/FORMAT.md). The file is only a hint, and is not synced:
// without it, a pass starts from the beginning.
#pragma once

#include <cstdint>
#include <string>

#include "wal/file_system.h"

namespace cairn::kv {

enum class ScrubPhase : std::uint8_t { kResting, kIdentity, kLog, kTables, kValues, kItems };

struct ScrubPlace {
  ScrubPhase phase = ScrubPhase::kResting;
  bool gave_up = false;      // This scrub has abandoned a state hash check as too costly.
  bool must_count = false;   // The previous scrub abandoned a hash check, so this one tries harder.
  std::uint64_t number = 0;  // the last segment that is done, or the next group
  std::string file{};        // the name of the next table or value file
  friend bool operator==(const ScrubPlace&, const ScrubPlace&) = default;
};

[[nodiscard]] ScrubPlace load_scrub_place(wal::FileSystem& files, const std::string& dir);
void save_scrub_place(wal::FileSystem& files, const std::string& dir, const ScrubPlace& place);

}  // namespace cairn::kv
