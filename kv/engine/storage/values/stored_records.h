// One state of the stored records, for those who look after value files. A flush reads LevelDB,
// because it needs what it has just written there. So does a look into a closed database.
#pragma once

#include <leveldb/db.h>

#include <functional>
#include <string>
#include <string_view>

namespace cairn::kv {

struct StoredRecords {
  /// It returns false to end the walk.
  using Visit = std::function<bool(std::string_view key, std::string_view record)>;

  /// Returns NotFound for an absent key.
  std::function<leveldb::Status(std::string_view key, std::string* record)> get;
  /// Visits the records from a key on, in their order. It ends at its first error.
  std::function<leveldb::Status(std::string_view from, const Visit& visit)> walk;
};

/// Reads the newest state of `db`, which must outlive the result.
[[nodiscard]] StoredRecords records_in(leveldb::DB& db);

}  // namespace cairn::kv
