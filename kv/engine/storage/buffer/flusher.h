// The write side of the database: every change goes through here, and so does every flush.
//
// Changes gather in the write buffer. A flush is a round: the buffer's table is sealed, its records
// move to LevelDB's memtable, DB::Write with a null batch makes that one immutable and schedules
// the work that turns it into a table. LevelDB never does so by itself, so what it has on disk is
// always what was sealed at some time, whole. It has reached the disk when LevelDB removes the log
// that its memtable had (see leveldb_env.h); if LevelDB has nothing scheduled any more and that log
// is still there, it never will. Readers do not see LevelDB's memtable, so the buffer keeps the
// sealed records until then.
//
// A run of new keys becomes a table of its own, which overlaps no other and so needs no compaction.
// The round then has up to three parts, each with those steps. No compaction runs between them, and
// the manifest records them in one edit.
//
// The steps of a round run where LevelDB's work runs: whoever writes waits only when three
// rounds' worth has gathered.
#pragma once

#include <leveldb/db.h>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/util/range.h"
#include "kv/engine/storage/buffer/write_buffer.h"
#include "kv/engine/storage/common/types.h"
#include "kv/engine/storage/leveldb/deletion_guard.h"
#include "kv/engine/storage/leveldb/leveldb_env.h"
#include "kv/engine/storage/leveldb/merge_backlog.h"

namespace cairn::kv {

using AppliedIndex = std::pair<raft::GroupId, raft::Index>;

class Flusher {
 public:
  using Done = std::function<void(boost::system::result<FlushPoint>)>;

  /// A round begins by itself when `buffer` has taken about so many bytes. `failed` is told if a
  /// repair of `deletions` fails.
  Flusher(LevelDbEnv& env, WriteBuffer& buffer, ValueMover& values, DeletionGuard& deletions,
          std::size_t buffer_bytes, std::function<void(const leveldb::Status&)> failed)
      : env_(env),
        buffer_(buffer),
        values_(values),
        deletions_(deletions),
        buffer_bytes_(buffer_bytes),
        failed_(std::move(failed)) {}

  /// Before it nothing is flushed. Not while a write() is under way.
  void attach(leveldb::DB* db);
  /// Fails what waits and forgets the database. Nothing may be called after it but item_ended().
  void close();
  /// Runs `task` in the background before each round reaches the disk. Set it before the first
  /// write.
  void before_round(std::function<void()> task) { before_round_ = std::move(task); }
  /// Like before_round(), for a task that needs LevelDB's memtable empty. It precedes the hooks
  /// below.
  void before_move(std::function<void()> task) { before_move_ = std::move(task); }
  /// Runs `task` in the background once a round is durable, before anybody is told.
  void after_round(std::function<void()> task) { after_round_ = std::move(task); }
  /// These run in the background around the move of each round's records, and are told how many
  /// batches have been written up to that round. Set them before the first write.
  struct MoveHooks {
    std::function<void(std::uint64_t)> before, after;
    /// It follows `before`, and may move some of the records itself.
    std::function<leveldb::Status()> move_ahead{};
    /// It follows `move_ahead`, and returns the range of a run of new keys, if there is one.
    std::function<std::optional<KeyRange>()> find_run{};
    /// It runs once readers find all records in the tables, before the round ends.
    std::function<leveldb::Status()> stored{};
  };
  void around_move(MoveHooks hooks) { move_hooks_ = std::move(hooks); }
  /// What is on disk already, right after opening.
  void seed(std::vector<AppliedIndex> applied);

  /// Apply thread. `applied`: the indexes that the batch brings groups to.
  leveldb::Status write(const RecordBatch& batch, std::span<const AppliedIndex> applied);
  /// Apply thread. `done` runs by LevelDbEnv::post or in item_ended().
  void flush(Done done, FlushPace pace);
  /// Has one more round made, even if nothing has changed. With an executor it waits for its end,
  /// and must not run there. Any other thread may call it.
  void run_round();
  /// Runs `work` while LevelDB's memtable is empty, and holds the next round back meanwhile. A
  /// manual compaction needs this: it flushes the memtable, which must never be half a round.
  leveldb::Status between_rounds(const std::function<leveldb::Status()>& work);
  /// A piece of LevelDB's background work has ended.
  void item_ended();
  /// How long the background may rest, as a share of its work: it leaves the machine to those who
  /// wait for answers. 0 when writes are about to wait for it, or somebody waits for a flush. Any
  /// thread, as the next.
  [[nodiscard]] double ease() const;
  /// While true, flushes and merges take no rests.
  void hurry(bool on) { hurried_ = on; }
  [[nodiscard]] MergeBacklog backlog() const;
  [[nodiscard]] int level0_files() const noexcept { return measured_level0_files_; }
  /// Returns false if LevelDB's statistics cannot be parsed, so that the backlog seems empty.
  [[nodiscard]] bool knows_levels() const noexcept { return knows_levels_; }
  /// Returns what is on disk, whoever has asked for its flush. Any thread may call it.
  [[nodiscard]] FlushPoint flushed() const;
  /// Says whether write() would wait for a flush. Apply thread.
  [[nodiscard]] bool is_full() const;

  std::uint64_t unflushed_bytes() const noexcept {
    const std::uint64_t flushed = flushed_bytes_;  // before the other: it is never the larger one
    return written_bytes_ - flushed;
  }
  std::uint64_t written_bytes() const noexcept { return written_bytes_; }
  std::uint64_t buffered_bytes() const noexcept { return filling_bytes_; }
  /// Counts the batches that have been written. Apply thread.
  std::uint64_t batches() const noexcept { return changes_; }
  std::uint64_t flushes() const noexcept { return flushes_; }
  std::uint64_t flushes_in_parts() const noexcept { return flushes_in_parts_; }
  /// One more than flushes() while one is under way.
  std::uint64_t begun() const noexcept { return begun_; }

 private:
  struct Round {
    enum class Step { kMove, kRotate, kTable };
    Step step = Step::kMove;
    std::uint64_t log = 0;  // of the memtable that was rotated out
    FlushPoint point;
    std::uint64_t changes = 0;
    std::uint64_t bytes = 0;
    std::vector<Done> waiting;
  };
  using Calls = std::vector<std::function<void()>>;
  using Lock = std::unique_lock<std::mutex>;

  // With mutex_ held; what is to be called afterwards is added to `calls`.
  [[nodiscard]] bool memtable_empty() const;
  [[nodiscard]] bool blocks_writes() const;
  [[nodiscard]] bool wants_round() const;
  void measure_levels();
  void begin_round(Calls& calls);
  void answer(std::vector<Done>& waiting, const boost::system::result<FlushPoint>& outcome,
              Calls& calls);
  void fail(const leveldb::Status& why, Calls& calls);
  // Background, likewise.
  void turn();
  void advance(Lock& lock, Calls& calls);
  /// Runs `work` without the lock, and returns false if the round cannot go on.
  [[nodiscard]] bool use_database(Lock& lock, Calls& calls,
                                  const std::function<leveldb::Status()>& work);
  void move(Lock& lock, Calls& calls);
  [[nodiscard]] bool is_ready_to_move() const;
  void plan_parts();                                                  // without the lock
  [[nodiscard]] leveldb::Status move_records(std::uint64_t batches);  // without the lock
  [[nodiscard]] leveldb::Status move_part(std::uint64_t batches);     // without the lock
  [[nodiscard]] leveldb::Status repair_deletions();                   // without the lock
  void rotate(Lock& lock, Calls& calls);
  void look_for_table(Lock& lock, Calls& calls);

  LevelDbEnv& env_;
  WriteBuffer& buffer_;
  ValueMover& values_;
  DeletionGuard& deletions_;
  const std::size_t buffer_bytes_;
  const std::function<void(const leveldb::Status&)> failed_;
  std::function<void()> before_round_, before_move_, after_round_;
  MoveHooks move_hooks_;
  /// Where each part begins that has yet to move, lowest first. Only the background uses these two.
  std::vector<Memtable::Position> parts_;
  bool had_parts_ = false;  // the last round that has moved
  std::atomic<std::uint64_t> flushes_in_parts_{0};
  std::atomic<std::uint64_t> written_bytes_{0}, flushed_bytes_{0}, flushes_{0}, begun_{0};
  std::atomic<std::uint64_t> awaited_bytes_{0};  // somebody waits until so many are flushed
  std::atomic<std::size_t> filling_bytes_{0};    // of the buffer's table that fills
  std::atomic<int> level0_files_{0};             // when the last memtable was rotated
  std::atomic<int> measured_level0_files_{0};    // as in `levels_`
  std::atomic<bool> knows_levels_{true};
  std::atomic<bool> hurried_{false};
  std::atomic<bool> closing_{false};

  // Held while the memtable is rotated, never while records are written anywhere nor in a callback.
  mutable std::mutex mutex_;
  std::condition_variable round_ended_;
  leveldb::DB* db_ = nullptr;
  leveldb::Status failure_;            // the first one: nothing is written after it
  bool writing_ = false;               // the apply thread uses the buffer
  bool paused_ = false;                // no further round may move its records
  bool round_forced_ = false;          // the next round is made even without changes
  bool moving_ = false;                // the background uses the database
  std::uint64_t changes_ = 0;          // batches written since the database was opened
  std::vector<AppliedIndex> applied_;  // of what is written, sorted
  FlushPoint flushed_;                 // of what is on disk
  std::uint64_t flushed_changes_ = 0;
  std::optional<Round> running_;
  std::vector<Done> wanted_;
  TableLevels levels_;  // after LevelDB's last piece of work
  std::string stats_;   // has its capacity beforehand, so that LevelDB allocates nothing for it
};

}  // namespace cairn::kv
