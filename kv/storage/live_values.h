// Finds the live values of a value file, even if the file is damaged elsewhere.
//
// Damage counts as unneeded only if that is shown. A damaged value is dead if its entry's head is
// sound and the tables give that key another place. Behind a damaged head, or bytes that cannot be
// read, the entries cannot be told apart, so a walk of all keys finds those that point there.
#pragma once

#include <leveldb/db.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "kv/storage/value_format.h"

namespace cairn::kv {

struct LiveValueWalk {
  leveldb::DB& db;
  const leveldb::Snapshot* snapshot = nullptr;
  const wal::File* file = nullptr;  // null if the file is missing
  std::uint64_t number = 0, bytes = 0;
  /// Gets each live value, checked, with its placed record. An error ends the walk.
  std::function<leveldb::Status(const FiledValue&, std::string_view record)> visit{};
  /// Is called after about each MiB.
  std::function<void()> rest{};
  /// The ascending offsets of values that are known to be dead, which are not looked up.
  std::vector<std::uint32_t> dead{};
};

/// Returns the error of the tables or of `visit`. Without one, all live values have been visited if
/// `*fault` is empty or unneeded.
[[nodiscard]] leveldb::Status walk_live_values(const LiveValueWalk& walk,
                                               std::optional<FileFault>* fault);

}  // namespace cairn::kv
