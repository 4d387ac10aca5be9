// A walk over a part of LevelDB's live records. It measures the space that they need, and finds the
// values that are not where the PlacementRule wants them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/command/util/range.h"
#include "kv/engine/storage/values/stored_records.h"
#include "kv/engine/storage/values/value_placement.h"
#include "kv/engine/storage/values/value_reader.h"

namespace cairn::kv {

struct MisplacedValue {
  std::string key;
  bool belongs_in_file = false;
};

struct TableSurvey {
  std::optional<std::string> next;  // the first key that was left out; none at the end
  std::uint64_t record_bytes = 0;
  std::uint64_t needed_bytes = 0;         // what the records would take in tables without garbage
  std::vector<MisplacedValue> misplaced;  // in the order of the keys
  std::uint64_t bytes_to_files = 0, bytes_to_tables = 0;
};

/// Scans `keys` to their end, or until the records, plus the values that should move into the
/// tables, reach `bytes_max`. The value files that the records point into must be pinned.
[[nodiscard]] leveldb::Status survey_tables(const StoredRecords& records, const KeyRange& keys,
                                            std::uint64_t bytes_max, const PlacementRule& rule,
                                            ValueReader& values, TableSurvey* survey);

}  // namespace cairn::kv
