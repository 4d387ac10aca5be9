// What the parts of a schedule share: the way to the world, and what holds during one step.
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

/// kv/store implements this with threads and real files, and kv/sim in virtual time.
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

/// The outcome of a call or of slow work, which a later step takes.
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
  /// Gives an error if its callback is dropped, so that no state waits for ever.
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

/// The changes ask here for a full backup. Only one that begins after a request serves it.
class FullBackupRequests {
 public:
  /// A base is what later changes cannot be restored without.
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
  bool is_short_of_room = false;          // though all that may give way is gone
  Revision unshipped_after = UINT64_MAX;  // Change files above this may wait to be shipped.
  Revision first_file_end = UINT64_MAX;   // of the files that this schedule has written
  std::uint64_t saved_bytes = 0;          // that all those files take on the disk

  // And these go the other way.

  std::uint64_t written_ms = 0;  // the date of the last full backup that this schedule has verified
  std::uint64_t begun_id = 0;    // of the last one that it has begun, set before any key is read
  std::uint64_t backed_up_bytes = 0;  // `saved_bytes` when the last verified one began
  /// The change files that a verified backup of their history has superseded, oldest first.
  std::deque<std::string> superseded{};
};

void log_backup_event(ScheduleSeams& seams, LogLine::Level level, std::string text,
                      const char* event);

}  // namespace cairn::kv
