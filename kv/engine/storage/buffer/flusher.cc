#include "kv/engine/storage/buffer/flusher.h"

#include <leveldb/write_batch.h>

#include <algorithm>
#include <charconv>
#include <new>
#include <string>

#include "kv/command/types/invariant.h"
#include "kv/engine/storage/buffer/value_mover.h"

namespace cairn::kv {
namespace {

/// The node stops its writers well before that. The rest is for renewals and locks, which go on.
constexpr std::size_t kBuffersUntilBlocked = 3;
constexpr std::size_t kMovedAtOnce = 256u << 10;
/// Rests while there is room: the background works a third of the time.
constexpr double kEase = 2;
/// Rests become shorter over the last ones before the stop, and end with the last.
constexpr double kLevel0EaseFiles = 3;
/// With more tables in level 0, the three parts of a round might not fit below LevelDB's stop.
constexpr int kLevel0FilesForParts = int{kLevel0StopFiles} - 4;

void merge(std::vector<AppliedIndex>& into, std::span<const AppliedIndex> from) {
  for (const AppliedIndex& one : from) {
    const auto at =
        std::lower_bound(into.begin(), into.end(), one.first,
                         [](const AppliedIndex& a, raft::GroupId g) { return a.first < g; });
    if (at != into.end() && at->first == one.first) {
      at->second = one.second;
    } else {
      into.insert(at, one);
    }
  }
}

}  // namespace

void Flusher::attach(leveldb::DB* db) {
  const std::lock_guard lock(mutex_);
  db_ = db;
  constexpr std::size_t kStatsBytesMax = 1024;
  stats_.reserve(kStatsBytesMax);
  measure_levels();
}

void Flusher::measure_levels() {
  if (db_ == nullptr) return;
  if (!db_->GetProperty("leveldb.stats", &stats_)) stats_.clear();
  levels_ = parse_levels(stats_);
  knows_levels_ = levels_.is_known;
  measured_level0_files_ = static_cast<int>(levels_.level0_files);
}

MergeBacklog Flusher::backlog() const {
  const std::lock_guard lock(mutex_);
  return {.pending_bytes = pending_merge_bytes(levels_),
          .written_bytes = env_.table_bytes_written(),
          .level0_files = levels_.level0_files,
          .waiting_bytes = running_ ? filling_bytes_.load() : 0,
          .level0_merge_bytes = levels_.bytes[0] + levels_.bytes[1]};
}

FlushPoint Flusher::flushed() const {
  const std::lock_guard lock(mutex_);
  return flushed_;
}

bool Flusher::blocks_writes() const {
  return running_ && failure_.ok() && buffer_.bytes() >= kBuffersUntilBlocked * buffer_bytes_;
}

bool Flusher::wants_round() const {
  return round_forced_ || !wanted_.empty() || buffer_.bytes() >= buffer_bytes_;
}

bool Flusher::is_full() const {
  const std::lock_guard lock(mutex_);
  return blocks_writes();
}

void Flusher::seed(std::vector<AppliedIndex> applied) {
  const std::lock_guard lock(mutex_);
  applied_ = applied;
  flushed_.applied = std::move(applied);
}

void Flusher::close() {
  Calls calls;
  closing_ = true;
  {
    Lock lock(mutex_);
    fail(leveldb::Status::IOError("the database is closed"), calls);
    round_ended_.wait(lock, [this] { return !moving_; });
    db_ = nullptr;
  }
  for (const auto& call : calls) call();
}

leveldb::Status Flusher::write(const RecordBatch& batch, std::span<const AppliedIndex> applied) {
  {
    Lock lock(mutex_);
    // Without an executor its work is over when a call returns.
    if (env_.has_executor()) round_ended_.wait(lock, [this] { return !blocks_writes(); });
    if (!failure_.ok()) return failure_;
    writing_ = true;
  }
  buffer_.write(batch);
  Calls calls;
  {
    const std::lock_guard lock(mutex_);
    writing_ = false;
    filling_bytes_ = buffer_.bytes();
    merge(applied_, applied);
    ++changes_;
    written_bytes_ += batch.bytes();
    if (!running_ && wants_round()) begin_round(calls);
  }
  for (auto& call : calls) env_.post(std::move(call));
  return leveldb::Status::OK();
}

void Flusher::flush(Done done, FlushPace pace) {
  Calls calls;
  {
    const std::lock_guard lock(mutex_);
    if (pace == FlushPace::kAtOnce) awaited_bytes_ = written_bytes_.load();
    wanted_.push_back(std::move(done));
    if (!running_) begin_round(calls);
  }
  for (auto& call : calls) env_.post(std::move(call));
}

void Flusher::run_round() {
  Calls calls;
  Lock lock(mutex_);
  const std::uint64_t round = begun_ + 1;
  round_forced_ = true;
  if (!running_ && !writing_) begin_round(calls);
  lock.unlock();
  for (auto& call : calls) env_.post(std::move(call));
  if (!env_.has_executor()) return;
  lock.lock();
  round_ended_.wait(lock, [&] { return flushes_ >= round || !failure_.ok(); });
}

leveldb::Status Flusher::between_rounds(const std::function<leveldb::Status()>& work) {
  Lock lock(mutex_);
  paused_ = true;
  round_ended_.wait(lock, [this] { return memtable_empty() || !failure_.ok(); });
  if (!failure_.ok()) return failure_;
  lock.unlock();
  leveldb::Status status;
  try {
    status = work();
  } catch (const std::bad_alloc&) {
    status = leveldb::Status::IOError("out of memory");
  }
  lock.lock();
  paused_ = false;
  const std::uint64_t held_back = begun_;
  lock.unlock();
  env_.post([this] { turn(); });
  // A round that was held back goes first, or calls in a row would starve it.
  lock.lock();
  round_ended_.wait(lock, [&] { return flushes_ >= held_back || !failure_.ok(); });
  return status;
}

bool Flusher::memtable_empty() const {
  return !moving_ && (!running_ || running_->step == Round::Step::kMove);
}

void Flusher::begin_round(Calls& calls) {
  CAIRN_INVARIANT(!running_, "one flush runs at a time");
  // Only a write that has thrown leaves `writing_` set. The buffer then holds part of its batch.
  if (!failure_.ok() || db_ == nullptr || writing_) {
    return answer(wanted_, make_error_code(EngineError::kFailed), calls);
  }
  if (!std::exchange(round_forced_, false) && changes_ == flushed_changes_)
    return answer(wanted_, flushed_, calls);
  Round round;
  round.point.applied = applied_;
  round.changes = changes_;
  round.bytes = written_bytes_;
  round.waiting = std::exchange(wanted_, {});
  running_ = std::move(round);
  buffer_.seal();
  ++begun_;
  filling_bytes_ = 0;
  calls.push_back([this] { turn(); });
}

void Flusher::answer(std::vector<Done>& waiting, const boost::system::result<FlushPoint>& outcome,
                     Calls& calls) {
  // Copy the callbacks: if an allocation fails here, close() must still be able to answer them.
  for (const Done& done : waiting) calls.push_back([done, outcome] { done(outcome); });
  waiting.clear();
}

void Flusher::fail(const leveldb::Status& why, Calls& calls) {
  if (failure_.ok()) failure_ = why;
  if (running_) answer(running_->waiting, make_error_code(EngineError::kFailed), calls);
  running_.reset();
  answer(wanted_, make_error_code(EngineError::kFailed), calls);
  round_ended_.notify_all();
}

// --- where LevelDB's work runs
// --------------------------------------------------------------------

/// Split keys wait for the next flush while LevelDB is busy. Once it is idle they get a flush of
/// their own, because garbage is kept until then.
void Flusher::item_ended() {
  deletions_.after_work();
  Calls calls;
  {
    const std::lock_guard lock(mutex_);
    measure_levels();
    if (!running_ && deletions_.needs_repair() && env_.idle()) {
      round_forced_ = true;
      if (!writing_) begin_round(calls);
    }
  }
  for (auto& call : calls) env_.post(std::move(call));
  turn();
}

double Flusher::ease() const {
  if (closing_ || hurried_ || flushed_bytes_ < awaited_bytes_) return 0;
  // The node slows its writers once the buffer is full, so the rests end before that.
  const double buffer =
      3 - 4 * static_cast<double>(filling_bytes_) / static_cast<double>(buffer_bytes_);
  const double files = (int{kLevel0StopFiles} - 1 - level0_files_) / kLevel0EaseFiles;
  return kEase * std::clamp(std::min(buffer, files), 0.0, 1.0);
}

void Flusher::turn() {
  Calls calls;
  {
    Lock lock(mutex_);
    advance(lock, calls);
  }
  for (const auto& call : calls) call();
}

void Flusher::advance(Lock& lock, Calls& calls) {
  if (db_ == nullptr || !failure_.ok() || (paused_ && memtable_empty())) return;
  // What went wrong in its own work LevelDB says to the next who writes.
  leveldb::WriteBatch nothing;
  if (const auto status = db_->Write(leveldb::WriteOptions(), &nothing); !status.ok()) {
    if (status.IsCorruption()) failed_(status);
    return fail(status, calls);
  }
  if (running_ && is_ready_to_move()) move(lock, calls);
  if (running_ && running_->step == Round::Step::kRotate) rotate(lock, calls);
  if (running_ && running_->step == Round::Step::kTable) look_for_table(lock, calls);
}

/// A part moves as soon as the one before it is a table, which is before LevelDB's next item runs.
/// A new round lets a compaction go first if the small tables of parts are about to fill level 0.
bool Flusher::is_ready_to_move() const {
  if (running_->step == Round::Step::kMove)
    return !had_parts_ || measured_level0_files_ <= kLevel0FilesForParts || env_.idle();
  return running_->step == Round::Step::kTable && !parts_.empty() && !env_.log_live(running_->log);
}

bool Flusher::use_database(Lock& lock, Calls& calls, const std::function<leveldb::Status()>& work) {
  moving_ = true;
  lock.unlock();
  leveldb::Status status;
  try {
    status = work();
  } catch (...) {
    status = leveldb::Status::IOError("out of memory");
  }
  lock.lock();
  moving_ = false;
  if (!status.ok()) fail(status, calls);
  if (!failure_.ok()) round_ended_.notify_all();  // It may have been closed meanwhile.
  return failure_.ok();
}

void Flusher::move(Lock& lock, Calls& calls) {
  const std::uint64_t batches = running_->changes;
  const auto work = [&] { return parts_.empty() ? move_records(batches) : move_part(batches); };
  if (!use_database(lock, calls, work)) return;
  running_->step = Round::Step::kRotate;
}

leveldb::Status Flusher::move_records(std::uint64_t batches) {
  if (before_round_) before_round_();
  if (before_move_) before_move_();
  values_.begin(*db_, batches);
  if (move_hooks_.before) move_hooks_.before(batches);
  if (move_hooks_.move_ahead)
    if (auto status = move_hooks_.move_ahead(); !status.ok()) return status;
  plan_parts();
  return move_part(batches);
}

/// A small buffer stays whole: no compaction would ever join the small tables of its runs.
void Flusher::plan_parts() {
  const Memtable& table = buffer_.moving();
  parts_ = {table.begin()};
  const bool may_have_parts = move_hooks_.find_run && table.bytes() >= buffer_bytes_ / 2 &&
                              knows_levels_ && measured_level0_files_ <= kLevel0FilesForParts;
  if (const auto run = may_have_parts ? move_hooks_.find_run() : std::nullopt)
    for (const auto& begin : {table.lower_bound(run->start), table.lower_bound(run->end)})
      if (begin != parts_.back() && begin != table.end()) parts_.push_back(begin);
  had_parts_ = parts_.size() > 1;
  if (had_parts_) ++flushes_in_parts_;
}

leveldb::Status Flusher::move_part(std::uint64_t batches) {
  leveldb::WriteBatch batch;
  while (!closing_ && buffer_.next(parts_.back(), kMovedAtOnce, batch, values_)) {
    const leveldb::Status status = db_->Write(leveldb::WriteOptions(), &batch);
    if (!status.ok()) return status;
    batch.Clear();
    env_.rest();
  }
  if (closing_) return leveldb::Status::IOError("the database is closed");
  parts_.pop_back();
  if (!parts_.empty()) return leveldb::Status::OK();
  const bool is_awaited = flushed_bytes_ < awaited_bytes_;
  if (auto status = values_.finish(is_awaited ? 0 : buffer_.moving().bytes()); !status.ok())
    return status;
  if (move_hooks_.after) move_hooks_.after(batches);
  return leveldb::Status::OK();
}

leveldb::Status Flusher::repair_deletions() {
  leveldb::Status status = deletions_.repair();
  if (!status.ok()) failed_(status);
  return status;
}

/// LevelDB writes the rotated memtable before it merges again, so the repairs cover every split.
void Flusher::rotate(Lock& lock, Calls& calls) {
  const bool idle = env_.idle();
  std::string files;
  int level0 = 0;
  if (db_->GetProperty("leveldb.num-files-at-level0", &files)) {
    std::from_chars(files.data(), files.data() + files.size(), level0);
  }
  level0_files_ = level0;
  if (level0 >= int{kLevel0StopFiles}) {
    // Compaction is behind, and would run on this very thread: its end comes back here.
    if (idle) fail(leveldb::Status::IOError("level 0 is full and nothing is compacted"), calls);
    return;
  }
  if (parts_.empty() && deletions_.needs_repair() &&
      !use_database(lock, calls, [this] { return repair_deletions(); }))
    return;
  running_->log = env_.newest_log();
  running_->step = Round::Step::kTable;
  const leveldb::Status status = db_->Write(leveldb::WriteOptions(), nullptr);
  if (!status.ok()) return fail(status, calls);
  env_.expect_edit(parts_.empty() ? NextEdit::kEndOfFlush : NextEdit::kPartOfFlush);
}

void Flusher::look_for_table(Lock& lock, Calls& calls) {
  // Idle is looked at first: once LevelDB is idle the log's fate is settled.
  const bool idle = env_.idle();
  if (env_.log_live(running_->log)) {
    if (idle) fail(leveldb::Status::IOError("a table could not be written"), calls);
    return;
  }
  CAIRN_INVARIANT(parts_.empty(), "a flush ends only with its last part");
  const auto end_flush = [this] {
    buffer_.moved();
    return move_hooks_.stored ? move_hooks_.stored() : leveldb::Status();
  };
  if (!use_database(lock, calls, end_flush)) return;
  deletions_.flushed();
  flushed_ = running_->point;
  flushed_changes_ = running_->changes;
  flushed_bytes_ = running_->bytes;
  ++flushes_;
  if (after_round_) calls.push_back(after_round_);
  answer(running_->waiting, running_->point, calls);
  running_.reset();
  round_ended_.notify_all();
  // The apply thread does it, if it is about to change the buffer.
  if (!writing_ && wants_round()) begin_round(calls);
}

}  // namespace cairn::kv
