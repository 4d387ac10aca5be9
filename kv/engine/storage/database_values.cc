// What the database does with its value files, besides flushes: reads, collection and checks.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/engine/storage/database.h"

namespace cairn::kv {

/// Reads a value from its value file. A read without a snapshot (`moment`) is cheaper, but a flush
/// may remove the file first. Such a read is retried on a snapshot, where a failure means damage.
EngineResult<bool> Database::load_value(std::string_view key, std::string* record,
                                        const Moment& moment) const {
  const leveldb::Status status = values_.reader().load(*record, ValueReader::Reading::kAlone);
  if (status.ok()) return true;
  if (moment) return failure(status);
  return get(key, record, this->moment());
}

/// While copying is disallowed, this also removes the value files that no snapshot pins any more,
/// because nobody calls collect_values() in that state.
void Database::allow_value_copies(bool allowed, std::optional<std::uint64_t> room) {
  values_.allow_copies(allowed, room);
  if (allowed) return;
  values_.post_removal(flusher_.flushes());
  settle();
}

bool Database::has_value_garbage(bool calm) const {
  return !failed() && (values_.has_garbage(calm) || values_.has_removable(flusher_.flushes()));
}

bool Database::collect_values(bool calm) {
  if (failed()) return false;
  values_.remove_dropped(flusher_.flushes());
  if (!values_.has_garbage(calm)) return false;
  values_.request_collection(calm);
  const std::uint64_t before = flusher_.flushes();
  flusher_.run_round();
  run_due_work();
  return flusher_.flushes() > before;
}

std::optional<FileFault> Database::check_value_file(std::string_view name) const {
  return values_.check(stored_records(), value_file_number(name).value_or(0));
}

}  // namespace cairn::kv
