// Compaction on demand. Flushes pause while LevelDB compacts a range, so ranges are kept short.
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>

#include "kv/storage/database.h"
#include "kv/storage/leveldb_slice.h"

namespace cairn::kv {
namespace {

/// Bounds the search for a range's end. It is longer than any key of the database.
constexpr std::size_t kRangeEndBytesMax = 8u << 10;

std::uint64_t table_bytes_between(leveldb::DB& db, leveldb::Slice from, leveldb::Slice to) {
  const leveldb::Range range(from, to);
  std::uint64_t bytes = 0;
  db.GetApproximateSizes(&range, 1, &bytes);
  return bytes;
}

/// Finds the key that lies about `bytes` of tables after `from`; none if less is left. It bisects
/// over the tables' indexes, because an iterator would skip the deleted keys that take the room.
std::optional<std::string> end_of_range(leveldb::DB& db, const std::string& from,
                                        std::uint64_t bytes) {
  if (table_bytes_between(db, from, slice(kPastAllKeys)) <= bytes) return std::nullopt;
  for (std::string end; end.size() < kRangeEndBytesMax;) {
    end.push_back('\0');
    for (unsigned bit = 0x80; bit != 0; bit >>= 1) {
      const char lower = end.back();
      end.back() = static_cast<char>(static_cast<unsigned char>(lower) | bit);
      if (table_bytes_between(db, from, end) > bytes) end.back() = lower;
    }
    if (table_bytes_between(db, from, end) > bytes / 2) return end;
  }
  return std::nullopt;
}

/// Decodes the \xNN that LevelDB prints for unprintable bytes.
std::string unescaped_key(std::string_view text) {
  constexpr std::size_t kEscapeBytes = 4;
  std::string key;
  while (!text.empty()) {
    unsigned char byte = 0;
    const bool escaped =
        text.size() >= kEscapeBytes && text.starts_with("\\x") &&
        std::from_chars(text.data() + 2, text.data() + kEscapeBytes, byte, 16).ptr ==
            text.data() + kEscapeBytes;
    key.push_back(escaped ? static_cast<char>(byte) : text.front());
    text.remove_prefix(escaped ? kEscapeBytes : 1);
  }
  return key;
}

/// Reads each table's first key from LevelDB's listing, whose lines look like `7:1234['first' @ 5 :
/// 1 .. 'last' ...`. A key that imitates this syntax is misread, so the result is only a hint.
std::set<std::string> first_keys_of_tables(leveldb::DB& db) {
  std::string listing;
  db.GetProperty("leveldb.sstables", &listing);
  std::set<std::string> keys;
  std::istringstream lines(listing);
  for (std::string line; std::getline(lines, line);) {
    const std::size_t bracket = line.find("['");
    if (bracket == std::string::npos) continue;
    const std::string_view rest = std::string_view(line).substr(bracket + 2);
    keys.insert(unescaped_key(rest.substr(0, rest.find("' @ "))));
  }
  return keys;
}

/// Writes `keys` and the first key of each table in the range again, unchanged. LevelDB rewrites a
/// bottom-level table only if a newer table overlaps it, so values that were once kept for a
/// snapshot would otherwise stay. Nobody else may write meanwhile.
leveldb::Status touch_tables(leveldb::DB& db, leveldb::Slice begin, leveldb::Slice end,
                             std::set<std::string> keys) {
  leveldb::ReadOptions options;
  options.verify_checksums = true;
  options.fill_cache = false;
  leveldb::WriteBatch batch;
  keys.merge(first_keys_of_tables(db));
  for (const std::string& key : keys) {
    if (begin.compare(key) > 0 || end.compare(key) < 0) continue;
    std::string value;
    leveldb::Status found = db.Get(options, key, &value);
    if (!found.ok() && !found.IsNotFound()) return found;
    found.ok() ? batch.Put(key, value) : batch.Delete(key);
  }
  return db.Write(leveldb::WriteOptions(), &batch);
}

leveldb::Status compact_range(leveldb::DB& db, leveldb::Slice begin, leveldb::Slice end,
                              std::set<std::string> touched_keys) {
  if (auto touched = touch_tables(db, begin, end, std::move(touched_keys)); !touched.ok())
    return touched;
  db.CompactRange(&begin, &end);
  leveldb::WriteBatch nothing;  // An empty write fetches the error of a failed compaction.
  return db.Write(leveldb::WriteOptions(), &nothing);
}

}  // namespace

std::optional<std::string> Database::end_of_tables(const std::string& from,
                                                   std::uint64_t bytes) const {
  return end_of_range(*db_, from, bytes);
}

bool Database::between_flushes(const std::function<void()>& work) {
  if (timer_ != nullptr) env_->drain();
  if (failed()) return false;
  const auto run = [&work] {
    work();
    return leveldb::Status::OK();
  };
  // Without an executor no flush can be running, since each ends within the call that began it.
  return (env_->has_executor() ? flusher_.between_rounds(run) : run()).ok();
}

/// A snapshot that the DeletionGuard held for split keys has kept garbage. A flush ends it.
leveldb::Status Database::compact_tables(leveldb::Slice begin, leveldb::Slice end,
                                         const std::set<std::string>& touched_keys) {
  const auto compact_once = [&] { return compact_range(*db_, begin, end, touched_keys); };
  const std::uint64_t hindered = deletions_.hindered_merges();
  leveldb::Status status = flusher_.between_rounds(compact_once);
  if (!status.ok() || deletions_.hindered_merges() == hindered) return status;
  flusher_.run_round();
  return flusher_.between_rounds(compact_once);
}

/// The range may begin within a table of the bottom level, so its first key is touched as well.
EngineResult<void> Database::compact(const KeyRange& keys) {
  if (failed() || !env_->has_executor()) return EngineError::kFailed;
  const leveldb::Status status = compact_tables(keys.start, keys.end, {keys.start});
  if (!status.ok()) return failure(status);
  return {};
}

std::uint64_t Database::stored_bytes() const {
  const ValueFileMetrics values = values_.metrics();
  return table_bytes_between(*db_, "", slice(kPastAllKeys)) + values.bytes + values.retired_bytes;
}

/// Collects value files first, because that leaves outdated places in the tables.
EngineResult<CompactionStep> Database::compact(const std::string& from, std::uint64_t bytes) {
  if (failed() || !env_->has_executor()) return EngineError::kFailed;
  lasting_.drop_parked();
  CompactionStep step;
  step.bytes_before = stored_bytes();
  const std::string below_all_keys(1, '\0');
  if (from.empty()) values_.mark_all_garbage();
  if (from <= below_all_keys && values_.has_marked()) {
    (void)collect_values(false);
    if (auto status = flusher_.between_rounds([] { return leveldb::Status(); }); !status.ok())
      return failure(status);
    return CompactionStep{below_all_keys, step.bytes_before, stored_bytes()};
  }
  values_.remove_dropped(flusher_.flushes());
  step.next = end_of_range(*db_, from, bytes);
  const leveldb::Slice begin(from);
  const leveldb::Slice end = step.next ? leveldb::Slice(*step.next) : slice(kPastAllKeys);
  const leveldb::Status status = compact_tables(begin, end, {});
  if (!status.ok()) return failure(status);
  step.bytes_after = stored_bytes();
  return step;
}

}  // namespace cairn::kv
