#include "kv/engine/storage/values/stored_records.h"

#include <leveldb/iterator.h>

#include <memory>

#include "kv/engine/storage/leveldb/leveldb_slice.h"

namespace cairn::kv {

StoredRecords records_in(leveldb::DB& db) {
  const auto get = [&db](std::string_view key, std::string* record) {
    return db.Get({}, slice(key), record);  // The table's file checks each block.
  };
  const auto walk = [&db](std::string_view from, const StoredRecords::Visit& visit) {
    leveldb::ReadOptions options;
    options.fill_cache = false;
    const std::unique_ptr<leveldb::Iterator> at(db.NewIterator(options));
    // LevelDB skips a block that it cannot read, and may then show deleted keys.
    for (at->Seek(slice(from)); at->Valid() && at->status().ok(); at->Next())
      if (!visit(view_of(at->key()), view_of(at->value()))) break;
    return at->status();
  };
  return {get, walk};
}

}  // namespace cairn::kv
