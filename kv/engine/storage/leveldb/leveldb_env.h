// LevelDB's world: files through wal::FileSystem, background work on a wal::Executor, no clock, no
// sleep, no thread.
//
// LevelDB's log files do not exist: what it writes to them is dropped. Their names are kept, as if
// the files were there, because LevelDB says with them what it has made durable: it opens log N
// when it begins memtable N, and removes it once that memtable is in a table that its synced
// manifest knows. That is how the end of a flush is told (kv/engine/storage/buffer/flusher.h). A
// sync of a log fails, since it could not keep its promise.
//
// Every function LevelDB calls is noexcept: nothing may be thrown through LevelDB, which would
// leave its locks held.
#pragma once

#include <leveldb/env.h>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "kv/engine/storage/leveldb/leveldb_base.h"
#include "kv/engine/storage/leveldb/leveldb_files.h"
#include "wal/executor.h"
#include "wal/file_system.h"

namespace cairn::kv {

class LevelDbEnv final : public LevelDbBase<leveldb::Env>, private NameSync {
 public:
  /// A piece of LevelDB's background work. LevelDB schedules no other until this one has run.
  struct Item {
    void (*function)(void*) = nullptr;
    void* argument = nullptr;
  };

  /// `background` null: LevelDB's work is queued and runs in drain(). `item_ended` is called after
  /// each piece of LevelDB's background work, with no lock held, on the thread that ran it.
  /// `ease` says how long that thread may rest between two pieces, as a share of its work.
  LevelDbEnv(wal::FileSystem& files, std::string directory, wal::Executor* background,
             std::function<void()> item_ended, std::function<double()> ease);
  /// Waits for work that is queued on the executor.
  ~LevelDbEnv() override;

  /// Before LevelDB is opened: whatever it changes is dropped, and it makes no tables (look.h).
  void only_look() { only_looks_ = true; }
  /// Before LevelDB is opened: each read of a table opens its file, and closes it again.
  void keep_tables_closed() { keeps_tables_closed_ = true; }
  /// Before LevelDB is opened: it finds a log with these bytes.
  void replay_log(std::uint64_t number, std::string bytes);
  /// Any of these may be null.
  struct Hooks {
    std::function<void()> item_begins{};  // before each piece of LevelDB's background work
    ManifestHooks manifest{};
    /// A table for which it returns false stays, and LevelDB asks again after its next work.
    std::function<bool(std::uint64_t number)> may_remove_table{};
  };
  /// Call it before LevelDB is opened.
  void watch(Hooks hooks) { hooks_ = std::move(hooks); }
  /// Without an executor: runs what is queued, and what that queues. With one: only what it had no
  /// memory to take. Never call it from within LevelDB. Called from within itself it does nothing.
  /// It asks `stops` before each task and after the last one.
  void drain(const std::function<bool()>& stops = nullptr);
  /// Runs `task` where LevelDB's work runs, after what is queued.
  void post(std::function<void()> task);
  /// Between two pieces of long work there.
  void rest() const {
    if (background_ != nullptr) background_->rest(ease_());
  }
  /// Nothing of LevelDB's is queued or running. With an executor: waits for that.
  void wait_idle();
  bool idle() const noexcept;
  /// False: work runs in drain(), on the callers' thread.
  bool has_executor() const noexcept { return background_ != nullptr; }

  void expect_edit(NextEdit kind) noexcept { next_edit_ = kind; }

  const DiskHealth& health() const noexcept { return health_; }
  DiskHealth& health() noexcept { return health_; }
  /// It includes value files.
  std::uint64_t table_bytes_written() const noexcept { return table_bytes_written_; }

  /// The log of the memtable that is being filled; 0: none yet.
  std::uint64_t newest_log() const noexcept;
  /// Is the memtable that had this log not yet durable?
  bool log_live(std::uint64_t number) const noexcept;
  /// Is a memtable on its way to a table?
  bool flushing() const noexcept;

  // --- leveldb::Env
  // -------------------------------------------------------------------------------
  leveldb::Status NewSequentialFile(const std::string& path,
                                    leveldb::SequentialFile** result) noexcept override;
  leveldb::Status NewRandomAccessFile(const std::string& path,
                                      leveldb::RandomAccessFile** result) noexcept override;
  leveldb::Status NewWritableFile(const std::string& path,
                                  leveldb::WritableFile** result) noexcept override;
  leveldb::Status NewAppendableFile(const std::string& path,
                                    leveldb::WritableFile** result) noexcept override;
  bool FileExists(const std::string& path) noexcept override;
  leveldb::Status GetChildren(const std::string& directory,
                              std::vector<std::string>* result) noexcept override;
  leveldb::Status RemoveFile(const std::string& path) noexcept override;
  leveldb::Status CreateDir(const std::string& directory) noexcept override;
  leveldb::Status RemoveDir(const std::string& directory) noexcept override;
  leveldb::Status GetFileSize(const std::string& path, std::uint64_t* size) noexcept override;
  leveldb::Status RenameFile(const std::string& from, const std::string& to) noexcept override;
  leveldb::Status LockFile(const std::string& path, leveldb::FileLock** lock) noexcept override;
  leveldb::Status UnlockFile(leveldb::FileLock* lock) noexcept override;
  void Schedule(void (*function)(void*), void* argument) noexcept override;
  void StartThread(void (*function)(void*), void* argument) noexcept override;
  leveldb::Status GetTestDirectory(std::string* path) noexcept override;
  leveldb::Status NewLogger(const std::string& path, leveldb::Logger** result) noexcept override;
  std::uint64_t NowMicros() noexcept override;
  void SleepForMicroseconds(int micros) noexcept override;

 private:
  leveldb::Status sync_names() noexcept override;
  leveldb::Status fail(const char* call, const std::string& path,
                       const boost::system::error_code& error) noexcept;
  leveldb::Status not_opened(const std::string& path,
                             const boost::system::error_code& error) noexcept;
  void run_item(void (*function)(void*), void* argument);
  void run_left_over();
  void item_done();
  void enqueue(std::function<void()> task);

  wal::FileSystem& files_;
  const std::string directory_;
  wal::Executor* const background_;
  const std::function<void()> item_ended_;
  const std::function<double()> ease_;
  Hooks hooks_;
  std::atomic<NextEdit> next_edit_{NextEdit::kOther};
  std::string replayed_log_;  // until LevelDB has opened it
  bool only_looks_ = false;
  bool keeps_tables_closed_ = false;
  DiskHealth health_;
  std::atomic<std::uint64_t> table_bytes_written_{0};

  std::atomic<bool> has_left_over_{false};
  mutable std::mutex mutex_;
  std::condition_variable became_idle_;
  // All below under mutex_.
  std::deque<std::function<void()>> queue_;  // without an executor
  bool draining_ = false;
  Item left_over_;                // one at most: LevelDB schedules the next when the last one runs
  std::size_t items_ = 0;         // LevelDB's, queued or running
  std::size_t tasks_ = 0;         // posted and not ended, items_ included
  std::set<std::uint64_t> logs_;  // of memtables not yet durable; the newest is being filled
  bool names_unsynced_ = false;   // files were created since the last sync of the directory
  std::uint64_t ticks_ = 0;       // LevelDB takes times only for its statistics
  std::weak_ptr<wal::FileLock> directory_lock_;  // all instances of LevelDB here share it
};

}  // namespace cairn::kv
