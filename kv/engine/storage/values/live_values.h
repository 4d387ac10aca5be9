// Finds the live values of a value file, even if the file is damaged elsewhere.
//
// Damage is marked `unneeded` only if it provably affects no live value. A damaged value is dead if
// its entry's header is intact and LevelDB points that key elsewhere. After a damaged header or
// unreadable bytes, entry boundaries are unknown, so a scan of all keys finds those pointing there.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "kv/engine/storage/values/stored_records.h"
#include "kv/engine/storage/values/value_format.h"

namespace cairn::kv {

struct LiveValueWalk {
  const StoredRecords& records;
  const wal::File* file = nullptr;  // null if the file is missing
  std::uint64_t number = 0, bytes = 0;
  /// Called with each verified live value and the record that points to it. An error ends the walk.
  std::function<leveldb::Status(const FiledValue&, std::string_view record)> visit{};
  /// Called after about each MiB of work, so that the caller can pause.
  std::function<void()> rest{};
  /// The ascending offsets of values that are known to be dead, which are not looked up.
  std::vector<std::uint32_t> dead{};
};

/// Visits the file's live values, and returns any error of `records` or of `visit`. On success, all
/// live values have been visited if `*fault` is empty or marked `unneeded`.
[[nodiscard]] leveldb::Status walk_live_values(const LiveValueWalk& walk,
                                               std::optional<FileFault>* fault);

}  // namespace cairn::kv
