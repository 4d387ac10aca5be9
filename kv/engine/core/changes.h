// What apply has decided and LevelDB does not know yet: one RecordBatch, and the records in it that
// a later entry of the same batch may ask for.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "kv/engine/storage/buffer/record_batch.h"

namespace cairn::kv {

class Changes {
 public:
  /// Items: what is known of them stands in the metadata table until they are written.
  void put(std::string_view key, std::string_view value) { batch_.put(key, value); }
  void put_parts(std::string_view key, RecordBytes record) { batch_.put_parts(key, record); }
  void remove(std::string_view key, const ValuePlace& old_place = {}) {
    batch_.remove(key, old_place);
  }

  /// Records of sessions and idempotency keys: found again before they are written.
  void put_record(std::string key, std::string value);
  void remove_record(std::string key);
  /// Null: nothing was decided about it. Points to nullopt: it is removed.
  const std::optional<std::string>* find_record(std::string_view key) const;

  std::size_t bytes() const { return batch_.bytes() + record_bytes_; }
  /// All of it, the records last, each once and in order: neighbours are found fast
  /// (kv/engine/storage/buffer/memtable.h). Nothing more is added before clear().
  const RecordBatch& finish();
  void clear();

 private:
  void decide(std::string key, std::optional<std::string> value);

  RecordBatch batch_;
  std::map<std::string, std::optional<std::string>, std::less<>> records_;
  std::size_t record_bytes_ = 0;
};

}  // namespace cairn::kv
