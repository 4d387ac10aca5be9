// The state and the helpers that the parts of a backup schedule (schedule.h) share: the interface
// to the node and the disk, the results of asynchronous calls, and what the change writer and the
// full backups tell each other.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "cairn/kv/backup_schedule.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/service/node.h"
#include "kv/node/service/settings/change_backup.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

/// The size and the free space of the file system that holds a backup directory. A total of 0 means
/// that no limit is known.
struct BackupSpace {
  std::uint64_t free_bytes = 0, total_bytes = 0;
  std::uint64_t free_inodes = 0, total_inodes = 0;
  bool holds_data = false;  // The node's data directory is on the same disk.
};

/// The interface through which a backup schedule reaches its node, the disk and other threads.
/// kv/store implements it with threads and real files, and the simulator (kv/sim) in virtual time.
class ScheduleSeams {
 public:
  virtual ~ScheduleSeams() = default;
  [[nodiscard]] virtual wal::FileSystem& files() = 0;
  [[nodiscard]] virtual BackupSpace space(const std::string& dir) = 0;
  /// Returns the absolute path of a directory, without links.
  [[nodiscard]] virtual std::string resolve(const std::string& dir) = 0;
  /// Runs the task on the node's loop, and waits for it. A node that has ended drops its tasks.
  virtual void look(const std::function<void(Node&)>& task) = 0;
  /// Runs the task on the node's loop like look(), but does not wait. Any thread may call it.
  virtual void post(std::function<void(Node&)> task) = 0;
  /// Runs slow work, such as shipping a file, in the background. It runs in parallel with the
  /// schedule's own thread and with other such tasks.
  virtual void work(std::function<void()> task) = 0;
  /// Returns once the writes that the store has applied are on disk, safe from a power cut.
  [[nodiscard]] virtual Result<void> make_durable() = 0;
  /// Returns a function that wakes the schedule, so that Schedule::step() runs again soon. Any
  /// thread may call that function, even after the schedule has ended.
  [[nodiscard]] virtual std::function<void()> waker() = 0;
};

/// A future that is polled. The schedule is a state machine that one thread advances in short
/// steps. A step that waited for a quorum, or for a file to be shipped, would hold up all the rest,
/// such as the renewal of the writer's claim. So a step only starts such work, through this class,
/// and a later step collects the result with take().
template <class T>
class Awaited {
 public:
  /// Says whether an operation was started, and take() has not yet returned its result.
  [[nodiscard]] bool is_running() const { return slot_ != nullptr; }
  void forget() { slot_.reset(); }
  [[nodiscard]] std::optional<Result<T>> take() {
    const std::shared_ptr<Slot> slot = slot_;
    if (!slot) return std::nullopt;
    const std::lock_guard lock(slot->mutex);
    if (!slot->outcome) return std::nullopt;
    forget();
    return std::move(*slot->outcome);
  }

  /// Starts an operation by running `call` on the node's loop. `call` gets the node, and a callback
  /// to which it passes the result.
  void call(ScheduleSeams& seams, auto call) {
    seams.post([call = std::move(call), done = begin(seams)](Node& node) { call(node, done); });
  }
  void ask(ScheduleSeams& seams, auto request) {
    call(seams, [request = std::move(request)](Node& node, const Callback<T>& done) {
      node.ask(request, done);
    });
  }
  /// Starts `task` in the background. The object that started it may be destroyed before it ends,
  /// so `task` must own all that it uses. Only `seams` is sure to outlive it.
  void work(ScheduleSeams& seams, std::function<Result<T>()> task) {
    seams.work([task = std::move(task), done = begin(seams)] { done(task()); });
  }

 private:
  struct Slot {
    port::Mutex mutex;
    std::optional<Result<T>> outcome CAIRN_GUARDED_BY(mutex);
  };
  /// The sending side of an Awaited. A node that stops drops its callbacks without calling them,
  /// and the schedule would wait for ever. So the destructor gives kCancelled if there was no
  /// result.
  struct Promise {
    ~Promise() { fulfil(Error(Errc::kCancelled)); }
    void fulfil(Result<T> outcome) {
      if (!slot) return;
      {
        const std::lock_guard lock(slot->mutex);
        slot->outcome.emplace(std::move(outcome));
      }
      slot.reset();
      wake();
    }
    std::function<void()> wake;
    std::shared_ptr<Slot> slot;
  };

  Callback<T> begin(ScheduleSeams& seams) {
    const auto promise = std::make_shared<Promise>();
    promise->wake = seams.waker();
    promise->slot = slot_ = std::make_shared<Slot>();
    return [promise](Result<T> outcome) { promise->fulfil(std::move(outcome)); };
  }

  std::shared_ptr<Slot> slot_;
};

/// The requests of the writer of change files for a full backup, for example after a hole. A backup
/// that was already running may hold a state from before the hole, so a request is served only by a
/// backup that begins after it. To tell that without comparing clocks, requests are numbered: a
/// backup notes open() when it begins, and passes that number to serve() when it has succeeded.
class FullBackupRequests {
 public:
  /// kBase asks for a backup without which the later change files cannot be restored. kExtra asks
  /// for one that only adds something, such as the users after access control was turned on.
  enum class Kind { kExtra, kBase };

  void make(Kind kind) {
    ++made_;
    if (kind == Kind::kBase) base_ = made_;
  }
  /// Returns the number of the newest request, for serve(), or 0 if all requests are served.
  [[nodiscard]] std::uint64_t open() const { return made_ > served_ ? made_ : 0; }
  [[nodiscard]] bool needs_base() const { return base_ > served_; }
  void serve(std::uint64_t request) { served_ = std::max(served_, request); }

 private:
  std::uint64_t made_ = 0, base_ = 0, served_ = 0;
};

struct ScheduleContext {
  ScheduleSeams& seams;
  BackupPlan plan{};
  /// The time since the schedule began, on this node's monotonic clock. Timeouts are measured in
  /// it, so the clocks of the nodes need not agree.
  Micros now{0};
  BackupView view{};
  bool is_flushing = false;

  // ChangeWriter, which saves the change files, sets the following fields for FullBackups.

  bool holds_claim = false;
  FullBackupRequests requests{};
  /// The backup disk is short of space, even after deleting all change files that may be deleted.
  bool is_short_of_room = false;
  /// Change files that end above this revision may still wait to be shipped, so pruning keeps them.
  Revision unshipped_after = UINT64_MAX;
  /// The revision at which the first change file ends that this schedule has written since it
  /// started. It is the maximum until there is such a file.
  Revision first_file_end = UINT64_MAX;
  /// The disk space of all change files that this schedule has written, including deleted ones.
  std::uint64_t saved_bytes = 0;

  // FullBackups sets the following fields for ChangeWriter.

  std::uint64_t written_ms = 0;  // the date of the last full backup that this schedule has verified
  /// The id of the last full backup that this schedule has begun. It is set before that backup
  /// reads any key. Change files record it in their headers, which proves to a restore that they
  /// are of the backup's timeline.
  std::uint64_t begun_id = 0;
  /// The value that `saved_bytes` had when the last verified full backup began.
  std::uint64_t backed_up_bytes = 0;
  /// The paths of the change files whose effects a newer full backup contains, oldest first. They
  /// may be deleted when the disk is short of space (superseded_files.h).
  std::deque<std::string> superseded{};
};

void log_backup_event(ScheduleSeams& seams, LogLine::Level level, std::string text,
                      const char* event);

}  // namespace cairn::kv
