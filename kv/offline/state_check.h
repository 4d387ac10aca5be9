// Recomputes a group's state hash from its records, and finds deleted keys that have come back.
// Such a key has sound checksums, so only the recorded hash or a missing value shows it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kv/engine/engine.h"

namespace cairn::kv {

struct StateCheck {
  bool hash_differs = false;
  /// The first deleted keys that were found to have reappeared, and their total number.
  std::vector<std::string> returned_keys;
  std::uint64_t returned_count = 0;
  /// True if the reappeared keys account for the whole difference between the hashes.
  bool is_explained = false;
};

struct StateCheckOptions {
  bool has_recorded_hash = false;
  /// Reads each value. All value files must be sound, since a key without its value then counts as
  /// one that has come back: its file was collected after its deletion.
  bool reads_values = false;
};

[[nodiscard]] boost::system::result<StateCheck> check_state(const StateView& state,
                                                            const StateCheckOptions& options);

}  // namespace cairn::kv
