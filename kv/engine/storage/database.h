// LevelDB behind results, with what it does not have yet before it: opened paranoid over our Env,
// written by the apply thread alone, read without LevelDB. Status becomes EngineError here and
// nowhere else.
#pragma once

#include <leveldb/cache.h>
#include <leveldb/db.h>
#include <leveldb/filter_policy.h>

#include <array>
#include <atomic>
#include <boost/container/small_vector.hpp>
#include <boost/system/result.hpp>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kv/command/util/range.h"
#include "kv/engine/storage/buffer/flusher.h"
#include "kv/engine/storage/buffer/value_mover.h"
#include "kv/engine/storage/buffer/write_buffer.h"
#include "kv/engine/storage/common/compaction_step.h"
#include "kv/engine/storage/common/types.h"
#include "kv/engine/storage/garbage_collector.h"
#include "kv/engine/storage/lasting_moments.h"
#include "kv/engine/storage/leveldb/deletion_guard.h"
#include "kv/engine/storage/leveldb/leveldb_env.h"
#include "kv/engine/storage/tables/run_walk.h"
#include "kv/engine/storage/values/table_survey.h"
#include "kv/engine/storage/values/value_files.h"

namespace cairn::kv {

template <class T>
using EngineResult = boost::system::result<T>;

class Database;

struct FrozenDatabase {
  WriteBuffer::Frozen buffer;
  /// A read takes the present tables, and sees in them what `snapshot` does. So a moment keeps no
  /// table that a merge has replaced. Only one without a snapshot has `tables` of its own.
  std::shared_ptr<const TableSnapshot> snapshot;
  std::shared_ptr<const TableSet> tables;
  std::shared_ptr<const DeadRanges> dead;
  bool reports = true;  // Its cursors tell the GarbageCollector of the deleted keys that they pass.
  ValueFiles::Pin values;
};
/// A frozen moment of the database; released with its last owner, before the database goes.
using Moment = std::shared_ptr<const FrozenDatabase>;

/// Walks the keys that begin with a prefix, as of one moment; keys are given without it. It goes on
/// in the direction in which it was sought. It merges the write buffer's tables and the runs of
/// LevelDB's, which it keeps on disk for as long as it lives.
class Cursor {
 public:
  /// kNowhere: for who seeks at once, and would pay for two places.
  enum class Begin { kAtFirst, kNowhere };
  Cursor(const Database& database, std::string prefix, const Moment& moment, bool fill_cache,
         Begin begin = Begin::kAtFirst);
  ~Cursor();
  Cursor(const Cursor&) = delete;
  Cursor& operator=(const Cursor&) = delete;

  /// Ends the walk at a deleted key that is >= `suffix`, or below it on the way down, instead of
  /// passing all that follow. `suffix` must outlive the cursor; an empty one sets no end.
  void stop_at(std::string_view suffix) { stop_ = suffix; }
  /// From now on value() gives a placed record as it is (kv/engine/storage/values/value_format.h),
  /// and no value file is read unless load_value() asks for that.
  void leave_values_in_files() { loads_values_ = false; }
  /// Makes value() the whole, checked record. After an error the cursor is not valid.
  EngineResult<void> load_value() {
    if (!is_placed(key_, value_)) return {};
    read_placed_value();
    return valid_ ? EngineResult<void>() : status();
  }
  /// Returns what `check` says of value(), unless it has held since the record came into memory.
  /// All callers must check the same.
  template <class Check>
  bool check_once(const Check& check) const {
    if (is_checked_ != nullptr && is_checked_->load(std::memory_order_relaxed)) return true;
    if (!check()) return false;
    if (is_checked_ != nullptr) is_checked_->store(true, std::memory_order_relaxed);
    return true;
  }
  /// Returns the block that key() and value() point into, or null if they lie elsewhere.
  const TableBlock* block() const {
    if (is_checked_ == nullptr || source() < kBuffers) return nullptr;
    return &static_cast<const RunWalk*>(order_.back())->block();
  }
  /// Returns a small number for the buffer or the run of tables that the present record is from.
  std::size_t source() const { return order_.back()->age; }
  /// Returns the size of the whole record, wherever its value is.
  std::size_t record_bytes() const {
    return is_placed(key_, value_) ? value_size_in(value_) + kItemTrailerBytes : value_.size();
  }
  /// To the first key >= `suffix`; from there with next().
  void seek(std::string_view suffix);
  /// To the last key < `suffix`, empty: to the last of all; from there with prev().
  void seek_below(std::string_view suffix);
  /// Begins a walk of `range`, which must outlive the cursor. The caller tests for its end.
  void seek_range(const KeyRange& range, bool reverse = false) {
    stop_at(reverse ? range.start : range.end);
    reverse ? seek_below(range.end) : seek(range.start);
  }
  void next() { step(); }
  void prev() { step(); }
  /// False at the ends and after an error: ask status().
  bool valid() const { return valid_; }
  std::string_view key() const {
    return {key_.data() + prefix_.size(), key_.size() - prefix_.size()};
  }
  std::string_view value() const { return value_; }
  EngineResult<void> status() const;
  /// The same for who only looks on: an error does not fail the database.
  EngineResult<void> passed() const;
  /// Counts the deleted keys of the write buffer that it has stepped over.
  std::uint64_t marks_passed() const { return marks_passed_; }

 private:
  friend class Database;
  static constexpr std::uint32_t kBuffers = 2;  // The ages of the runs of tables follow theirs.

  void go_to(bool up, std::string_view key);
  void learn_gap(std::string_view sought);
  void step();
  void settle();
  void place(std::string_view key);
  void place_tables(std::string_view key);
  /// These two return false if the source has no more keys with the prefix.
  bool show_buffered(SourceHead& head);
  bool advance(SourceHead& head);
  void enter(SourceHead& head);
  /// Moves the last source of `order_` to its place.
  void sink();
  void pass();
  bool is_at_deleted() const;
  void pass_deleted();
  void read_placed_value();

  const Database& database_;
  const std::string prefix_;
  const Moment moment_;
  const std::shared_ptr<const TableSet> tables_;
  const bool hides_keys_;  // It is asked after `tables_` was taken.
  std::array<std::optional<WriteBuffer::Cursor>, kBuffers> buffer_;  // the newest first
  std::array<SourceHead, kBuffers> buffer_heads_;
  RunWalk::Shared reading_;
  std::vector<RunWalk> walks_;
  /// The sources that have keys left. Their keys all differ, and the last has the present one.
  boost::container::small_vector<SourceHead*, 16> order_;
  const TableGaps* gaps_;  // those of the moment, or `own_gaps_`
  TableGaps own_gaps_;
  std::array<bool, 2> has_sought_far_{};  // downwards and upwards
  bool is_up_ = true;
  std::string_view stop_;
  std::uint64_t marks_passed_ = 0, overridden_ = 0;
  bool valid_ = false;
  std::string_view key_, value_;
  std::atomic<bool>* is_checked_ = nullptr;  // null if the value is `loaded_`
  bool loads_values_ = true;
  std::string loaded_;
};

class Database {
 public:
  static EngineResult<std::unique_ptr<Database>> open(wal::FileSystem& files,
                                                      const std::string& directory,
                                                      const EngineOptions& options,
                                                      wal::Executor* background,
                                                      std::string* detail);
  ~Database();
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;

  // --- apply thread ---
  /// A batch that replaces an item for which value_files().may_hold() is true must delete its key
  /// first. Only then does the flush look for the old value, and count it as dead.
  EngineResult<void> write(const RecordBatch& batch, std::span<const AppliedIndex> applied);
  /// Begins a flush. `done` runs in the background, or inline, once all that was written is on disk
  /// or never will be. It must not call the database. Flushes begun during another are merged.
  void flush(Flusher::Done done, FlushPace pace = FlushPace::kAtOnce);
  Flusher& flusher() { return flusher_; }
  /// Flushes may write value files once they hold all that has been written so far.
  void allow_value_files() { value_mover_.allow_from(flusher_.batches()); }

  // --- any thread ---
  /// Has LevelDB merge the newest table whose range holds `key` into older ones below it, if there
  /// are any. It returns before that is done.
  void merge_at(std::string_view key);
  /// Find and remove the replaced tables that their last cursor has let go. LevelDB would remove
  /// them only after its next flush or merge, and an idle database has none.
  bool has_released_tables() const { return !catalog_.released().empty(); }
  void remove_released_tables();
  /// With TableCompression::kOnceAllowed: tables are compressed from the next flush on.
  void allow_compression() { compression_allowed_ = true; }
  /// Takes one step of a whole compaction, over about `bytes` of tables, and waits until that is
  /// done. `from` is empty for the first step. It needs a background executor and must not run on
  /// it. One call at a time.
  EngineResult<CompactionStep> compact(const std::string& from, std::uint64_t bytes);
  /// Does the same for one range.
  EngineResult<void> compact(const KeyRange& keys);
  /// Samples the tables at `from`, and rewrites a range there if most of it belongs in value files,
  /// or if `seeks_garbage` is set and a third of it is garbage. Returns where to take the next
  /// sample, or none at the end. The rules of compact() apply.
  EngineResult<std::optional<std::string>> sweep(const std::string& from, bool seeks_garbage);
  PlacementRule placement() const;
  bool can_compact() const { return env_->has_executor(); }
  /// Runs `work` while no flush changes LevelDB, and returns false if the database has failed. It
  /// must not run on the background executor, nor beside compact().
  bool between_flushes(const std::function<void()>& work);
  GarbageCollector& garbage() const { return garbage_; }
  ValueFiles& value_files() const { return values_; }
  /// Says whether flushes may copy live values out of mostly dead files. At first they may not.
  /// See ValueFiles::allow_copies() for `room`.
  void allow_value_copies(bool allowed, std::optional<std::uint64_t> room = std::nullopt);
  bool has_value_garbage(bool calm) const;
  /// Makes one flush for the sake of value files, and returns false if none was needed or has
  /// ended. It must not run on the background executor, nor beside compact().
  bool collect_values(bool calm);
  /// See ValueFiles::check(). A file that has been collected has no fault.
  std::optional<FileFault> check_value_file(std::string_view name) const;
  /// False: no such key. `*value` is replaced.
  EngineResult<bool> get(std::string_view key, std::string* value,
                         const Moment& moment = nullptr) const {
    return get_stored(key, value, moment, SIZE_MAX);
  }
  /// Does the same, but gives a placed record as it is if its value is above `loaded_bytes_max`.
  EngineResult<bool> get_stored(std::string_view key, std::string* value,
                                const Moment& moment = nullptr,
                                std::size_t loaded_bytes_max = 0) const;
  /// Reads the newest record as get() does, but through the record cache. It is for clients' gets.
  EngineResult<bool> get_cached(std::string_view key, std::string* value) const;
  Moment moment() const;
  std::shared_ptr<const LastingMoment> lasting_moment() const {
    return lasting_.add([this] { return moment(); });
  }
  std::size_t buffer_bytes(const Memtable& table) const { return buffer_.bytes_of(table); }
  /// Frees the memory that is kept for the next table of the write buffer.
  void free_spare_memory() { buffer_.free_spare_memory(); }
  /// This and cached_bytes() take none of LevelDB's locks, because the event loop asks for them.
  int level0_files() const { return flusher_.level0_files(); }
  /// With a MergeTimer it also runs the work that is due, so it must be called regularly.
  MergeBacklog backlog() const;
  std::uint64_t cached_bytes() const {
    return table_context_.blocks.bytes() + table_context_.block_memory->spare_bytes();
  }
  std::uint64_t open_table_bytes() const { return table_context_.tables.bytes(); }
  std::uint64_t cached_record_bytes() const { return records_.bytes(); }
  /// About how many bytes of table files hold keys with this prefix.
  std::uint64_t table_bytes(const std::string& prefix) const;
  std::uint64_t table_bytes(const KeyRange& keys) const;
  std::uint64_t all_table_bytes() const;
  std::uint64_t table_bytes_written() const noexcept { return env_->table_bytes_written(); }
  /// Returns the key that lies about `bytes` of tables after `from`, or none if less is left.
  std::optional<std::string> end_of_tables(const std::string& from, std::uint64_t bytes) const;
  /// Once true, for good: close and reopen.
  bool failed() const noexcept {
    return failed_.load(std::memory_order_relaxed) || env_->health().broken();
  }
  /// It failed for want of room or of a file descriptor.
  bool starved() const noexcept { return env_->health().starved(); }
  /// Names the first call of the file system that has failed, if one has.
  std::string disk_failure() const { return env_->health().failure(); }
  /// What it read is not what was written.
  bool is_corrupt() const noexcept { return corrupt_.load(std::memory_order_relaxed); }
  /// Marks the database failed and gives the error, for records that are not what they must be.
  EngineError corrupt() const noexcept;

 private:
  friend class Cursor;
  Database(wal::FileSystem& files, const std::string& directory, const EngineOptions& options,
           wal::Executor* background);
  EngineError failure(const leveldb::Status& status) const noexcept;
  /// A flush has failed, so the database fails too.
  void fail_flush(const leveldb::Status& status) noexcept;
  leveldb::Status open_leveldb(const leveldb::Options& options, leveldb::DB** db);
  leveldb::Status open_guarded(const leveldb::Options& options, const EngineOptions& engine);
  leveldb::Status end_flush();
  std::shared_ptr<const TableSet> tables_of(const FrozenDatabase* moment) const;
  leveldb::Status find_in_tables(std::string_view key, const FrozenDatabase* moment, Found* found,
                                 std::string* value) const;
  /// Returns a moment of the present tables without the write buffer: the last whole flush.
  std::shared_ptr<FrozenDatabase> stored_moment() const;
  StoredRecords stored_records() const;
  leveldb::Status compact_tables(leveldb::Slice begin, leveldb::Slice end,
                                 const std::set<std::string>& touched_keys);
  EngineResult<TableSurvey> survey(const KeyRange& keys, std::uint64_t bytes_max) const;
  // The phases of a whole compaction. The `next` of their steps is a key within the phase.
  EngineResult<CompactionStep> place_values(const std::string& from, std::uint64_t bytes);
  EngineResult<CompactionStep> collect_marked(bool is_first);
  EngineResult<CompactionStep> merge_tables(const std::string& from, std::uint64_t bytes);
  EngineResult<bool> get_from_tables(std::string_view key, std::string* value, const Moment& moment,
                                     std::size_t loaded_bytes_max) const;
  EngineResult<bool> load_value(std::string_view key, std::string* record,
                                const Moment& moment) const;
  std::optional<KeyRange> run_of_new_keys() const;
  std::uint64_t stored_bytes() const;
  /// Without an executor: LevelDB's work is done now, that no later call waits for it.
  /// With a MergeTimer that is left to run_due_work(), whose callers hold no locks.
  void settle() const {
    if (timer_ == nullptr) env_->drain();
  }
  void run_due_work() const;
  /// Does for a MergeTimer what Flusher::write() does for a thread.
  void wait_for_buffer();

  std::unique_ptr<LevelDbEnv> env_;
  MergeTimer* const timer_;
  const std::unique_ptr<const leveldb::FilterPolicy> filter_;
  TableContext table_context_;
  TableCatalog catalog_{table_context_};
  mutable DeletionGuard deletions_;
  mutable RecordCache records_;
  mutable WriteBuffer buffer_{records_};
  mutable GarbageCollector garbage_;
  mutable LastingMoments lasting_;
  mutable ValueFiles values_;
  ValueMover value_mover_;
  mutable Flusher flusher_;
  const std::unique_ptr<leveldb::Cache> leveldb_cache_;  // for the look-ups of flushes
  std::unique_ptr<leveldb::Logger> silence_;
  std::unique_ptr<leveldb::DB> db_;
  mutable std::atomic<bool> failed_{false};
  mutable std::atomic<bool> corrupt_{false};
  const std::size_t buffer_bytes_;
  std::atomic<bool> compression_allowed_;
};

}  // namespace cairn::kv
