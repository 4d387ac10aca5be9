// The list of value files: how much of each is live, and when a file may be removed.
//
// The list is stored in LevelDB. A flush changes it in the same batches as the records that point
// into the files, so the two agree in every snapshot of LevelDB and after every crash.
//
// The counts of live bytes only say which files are worth collecting. A wrong count wastes space or
// work, but loses no value, because each entry that no flush has replaced is looked up before its
// file is dropped.
#pragma once

#include <leveldb/db.h>
#include <leveldb/write_batch.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kv/engine/storage/common/types.h"
#include "kv/engine/storage/leveldb/leveldb_env.h"
#include "kv/engine/storage/values/stored_records.h"
#include "kv/engine/storage/values/value_format.h"
#include "kv/engine/storage/values/value_reader.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

struct ValueFile {
  std::uint64_t bytes = 0, live_bytes = 0;
  std::uint64_t threshold = 0;  // No value in the file is smaller.
  // The fields below are not persisted. The first two are flush numbers, from 1 at each open.
  std::uint64_t created_in = 0, dropped_in = 0;
  bool must_go = false;  // The file is collected however little of it is dead.
  bool is_damaged = false;
  bool has_moved_values = false;  // A value has moved from here into the tables.
};

struct RecordedValueFiles {
  std::map<std::uint64_t, ValueFile> files;
  std::map<std::string, std::uint64_t, std::less<>> live_bytes;  // by the prefix of a generation
  std::uint64_t next_number = 1;
};
[[nodiscard]] leveldb::Status read_value_files(const StoredRecords& records,
                                               RecordedValueFiles* recorded);

/// Reads an item's record, and sets `*place` if the record points into a value file.
[[nodiscard]] leveldb::Status look_up_place(const StoredRecords& records, std::string_view key,
                                            std::string* record, std::optional<ValuePlace>* place);

/// Tracks the value files and their live bytes. It is thread-safe, except where noted.
class ValueFiles {
 public:
  ValueFiles(wal::FileSystem& files, std::string directory, LevelDbEnv& env,
             const EngineOptions& options);

  /// Loads the list of value files, and checks that they exist. Call it before any other function.
  [[nodiscard]] leveldb::Status open(const StoredRecords& records);
  /// Removes unlisted value files that a crash left. Call it once the database has proved sound.
  void remove_unrecorded();
  [[nodiscard]] ValueReader& reader() { return reader_; }
  /// Says whether a value of this size can be in a value file, now or after the next flush.
  [[nodiscard]] bool may_hold(std::size_t value_bytes) const { return value_bytes >= smallest_; }

  /// A pin keeps every file that a snapshot of LevelDB can point into. Take the pin before the
  /// snapshot; no flush may begin between the two.
  using Pin = std::shared_ptr<const std::uint64_t>;
  [[nodiscard]] Pin pin() const;
  /// Find and delete dropped files that nothing needs once the first `flushes` flushes are durable.
  [[nodiscard]] bool has_removable(std::uint64_t flushes) const;
  void remove_dropped(std::uint64_t flushes);
  /// Runs remove_dropped() in the background.
  void post_removal(std::uint64_t flushes);

  // --- called by a flush while it writes records to LevelDB
  [[nodiscard]] bool empty() const { return empty_; }
  /// Adds a file and returns its number. `threshold` is 0 if it takes values from collected files.
  [[nodiscard]] std::uint64_t create(std::uint64_t threshold);
  void count_added(std::string_view key, const ValuePlace& place);
  void count_dead(std::string_view key, const ValuePlace& place);
  void note_moved_out(std::uint64_t file);
  /// Says whether no live value has left the file, so that an earlier ValuePlace is still valid.
  [[nodiscard]] bool keeps_places(std::uint64_t file) const;
  /// Picks files to collect, in proportion to the bytes flushed. Maps their numbers to their sizes.
  [[nodiscard]] std::map<std::uint64_t, std::uint64_t> choose(std::uint64_t moved_bytes);
  /// Removes a file from the list of value files, once no LevelDB record points into it.
  void drop(std::uint64_t file);
  /// Adds to `batch` the changes to the list of value files since the last call.
  void record_changes(leveldb::WriteBatch& batch);
  /// Call it once the flush's tables are durable, since readers use the earlier ones until then.
  void end_flush();

  // --- collection
  /// Sets whether garbage collection may copy live values. If not, a flush drops only wholly dead
  /// files. `room` is set when disk space is low: files with less garbage are then collected too,
  /// but the copies of one flush must fit into `room` bytes.
  void allow_copies(bool allowed, std::optional<std::uint64_t> room);
  [[nodiscard]] bool has_ample_room() const;
  /// Says whether any value file has enough garbage to collect. `calm` means that the database gets
  /// no writes, which lowers the threshold.
  [[nodiscard]] bool has_garbage(bool calm) const;
  /// Asks the next flush to collect what has_garbage() has found.
  void request_collection(bool calm);
  /// Marks every file that has any garbage now for collection.
  void mark_all_garbage();
  /// Says whether a file that is marked for garbage collection can be collected now.
  [[nodiscard]] bool has_marked() const;
  /// Returns the bytes that garbage collection must copy in the next flush, as far as is known.
  [[nodiscard]] std::uint64_t pending_bytes() const {
    return copies_allowed_ ? pending_.load() : 0;
  }

  /// Checks every byte of a file, and its count of live bytes against the pointers in `records`,
  /// whose files must be pinned. A wrong count is no fault: the file is collected, which removes
  /// the error.
  [[nodiscard]] std::optional<FileFault> check(const StoredRecords& records, std::uint64_t file);
  /// Marks a file for collection because it has damage that affects no live value.
  void note_unneeded(std::uint64_t file, const FileFault& fault);
  /// Returns and clears the descriptions of the damage passed to note_unneeded(), one per file.
  [[nodiscard]] std::vector<std::string> take_unneeded_damage();
  [[nodiscard]] std::vector<std::string> names() const;
  [[nodiscard]] std::uint64_t live_bytes(std::string_view generation_prefix) const;
  [[nodiscard]] ValueFileMetrics metrics() const;

 private:
  enum class Effort { kNoCopies, kUsual, kThorough };
  using Files = std::map<std::uint64_t, ValueFile>;

  [[nodiscard]] std::vector<const Files::value_type*> due(Effort effort) const
      CAIRN_REQUIRES(mutex_);
  [[nodiscard]] bool is_removable(const ValueFile& file, std::uint64_t flushes) const
      CAIRN_REQUIRES(mutex_);
  [[nodiscard]] bool is_small(const ValueFile& file) const;
  [[nodiscard]] std::uint64_t small_files() const CAIRN_REQUIRES(mutex_);
  [[nodiscard]] bool fits(std::uint64_t live_bytes) const CAIRN_REQUIRES(mutex_);
  [[nodiscard]] bool is_overdue() const CAIRN_REQUIRES(mutex_);
  void note_miscount(ValueFile& file) CAIRN_REQUIRES(mutex_);

  wal::FileSystem& file_system_;
  const std::string directory_;
  LevelDbEnv& env_;
  const std::uint64_t buffer_bytes_;
  const bool salvages_, collects_eagerly_;
  ValueReader reader_;
  std::uint64_t smallest_;  // constant after open()
  std::atomic<bool> empty_{true}, copies_allowed_{false}, removal_posted_{false};
  std::atomic<std::uint64_t> pending_{0};

  mutable port::Mutex mutex_;  // the innermost lock; never held during I/O
  RecordedValueFiles recorded_ CAIRN_GUARDED_BY(mutex_);
  std::set<std::uint64_t> changed_files_ CAIRN_GUARDED_BY(mutex_);
  std::set<std::string, std::less<>> changed_generations_ CAIRN_GUARDED_BY(mutex_);
  Files dropped_ CAIRN_GUARDED_BY(mutex_);
  Files unrecorded_ CAIRN_GUARDED_BY(mutex_);
  /// Holds the number of finished flushes.
  Pin pin_ CAIRN_GUARDED_BY(mutex_) = std::make_shared<const std::uint64_t>(0);
  std::vector<std::weak_ptr<const std::uint64_t>> older_pins_ CAIRN_GUARDED_BY(mutex_);
  std::optional<Effort> requested_ CAIRN_GUARDED_BY(mutex_);
  std::vector<std::string> unneeded_damage_ CAIRN_GUARDED_BY(mutex_);
  std::optional<std::uint64_t> room_ CAIRN_GUARDED_BY(mutex_);
  ValueFileMetrics totals_ CAIRN_GUARDED_BY(mutex_);
  std::uint64_t relocating_to_ CAIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace cairn::kv
