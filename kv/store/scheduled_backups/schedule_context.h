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

/// The file system of a backup directory. A total of 0 means that no limit is known.
struct BackupSpace {
  std::uint64_t free_bytes = 0, total_bytes = 0;
  std::uint64_t free_inodes = 0, total_inodes = 0;
  bool holds_data = false;  // The node's data directory is on it too.
};

/// All that a schedule does to the outside. kv/store implements it with threads and real files, and
/// kv/sim in virtual time.
class ScheduleSeams {
 public:
  virtual ~ScheduleSeams() = default;
  [[nodiscard]] virtual wal::FileSystem& files() = 0;
  [[nodiscard]] virtual BackupSpace space(const std::string& dir) = 0;
  /// Returns the absolute path of a directory, without links.
  [[nodiscard]] virtual std::string resolve(const std::string& dir) = 0;
  /// Runs the task on the node's loop, and waits for it. A node that has ended drops its tasks.
  virtual void look(const std::function<void(Node&)>& task) = 0;
  /// The same without waiting. Any thread may call it.
  virtual void post(std::function<void(Node&)> task) = 0;
  /// Runs slow work beside the steps, and beside other such work.
  virtual void work(std::function<void()> task) = 0;
  /// Returns once no power cut can take the applied writes from the store.
  [[nodiscard]] virtual Result<void> make_durable() = 0;
  /// Returns a function that asks for a step soon. Any thread may call that, at any later time.
  [[nodiscard]] virtual std::function<void()> waker() = 0;
};

/// A future that is polled. The schedule is a state machine that one thread advances in short
/// steps. A step that waited for a quorum or for `ship` would hold up all the rest, such as the
/// renewal of the writer's claim. So it starts such work here, and a later step takes the result.
template <class T>
class Awaited {
 public:
  /// Says whether something was begun whose outcome has not been taken.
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

  /// `call` gets the node and a callback.
  void call(ScheduleSeams& seams, auto call) {
    seams.post([call = std::move(call), done = begin(seams)](Node& node) { call(node, done); });
  }
  void ask(ScheduleSeams& seams, auto request) {
    call(seams, [request = std::move(request)](Node& node, const Callback<T>& done) {
      node.ask(request, done);
    });
  }
  /// `task` may outlive the schedule's parts, so it must own all that it uses but the seams.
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

/// The change writer's requests for a full backup, for example after a hole. A backup that was
/// already running may hold a state from before the hole, so a request is served only by one that
/// begins after it. Requests are numbered, so that no clocks need to be compared.
class FullBackupRequests {
 public:
  /// kBase asks for a backup without which the later change files cannot be restored. kExtra asks
  /// for one that only adds something, such as the users after access control was turned on.
  enum class Kind { kExtra, kBase };

  void make(Kind kind) {
    ++made_;
    if (kind == Kind::kBase) base_ = made_;
  }
  /// Returns a number for serve(), or 0 if nothing is wanted.
  [[nodiscard]] std::uint64_t open() const { return made_ > served_ ? made_ : 0; }
  [[nodiscard]] bool needs_base() const { return base_ > served_; }
  void serve(std::uint64_t request) { served_ = std::max(served_, request); }

 private:
  std::uint64_t made_ = 0, base_ = 0, served_ = 0;
};

struct ScheduleContext {
  ScheduleSeams& seams;
  BackupPlan plan{};
  Micros now{0};  // since the schedule began, on this node's clock, so clocks need not agree
  BackupView view{};
  bool is_flushing = false;

  // The writer of the changes tells these to the full backups.

  bool holds_claim = false;
  FullBackupRequests requests{};
  bool is_short_of_room = false;          // even after deleting all that may be deleted
  Revision unshipped_after = UINT64_MAX;  // Change files above this may wait to be shipped.
  Revision first_file_end = UINT64_MAX;   // of the files that this schedule has written
  std::uint64_t saved_bytes = 0;          // that all those files take on the disk

  // And these go the other way.

  std::uint64_t written_ms = 0;  // the date of the last full backup that this schedule has verified
  std::uint64_t begun_id = 0;    // of the last one that it has begun, set before any key is read
  std::uint64_t backed_up_bytes = 0;  // `saved_bytes` when the last verified one began
  /// The change files that may be deleted for space (superseded_files.h), oldest first.
  std::deque<std::string> superseded{};
};

void log_backup_event(ScheduleSeams& seams, LogLine::Level level, std::string text,
                      const char* event);

}  // namespace cairn::kv
