// Carries committed entries of all groups to the engine: what gathers while one batch is applied
// becomes the next batch, in one RecordBatch. A state machine on the home executor; the work is
// posted to the apply executor, its end comes back as a task.
//
// The engine has one writer at a time: the apply executor while anything is posted there, else
// home. Home applies a few entries that the engine takes at once, since waking another thread and
// being woken by it costs more than to apply them. What makes it safe:
// - Whatever writes the engine is posted by post() or run(), by home alone. So while home looks at
//   an idle apply executor, nothing can begin there.
// - A task counts as under way until the last thing it held is gone. Home reads the count with
//   acquire, so it sees all that the task did; what home did, the next task sees by being posted.
#pragma once

#include <atomic>
#include <boost/system/error_code.hpp>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "kv/command/codec/command.h"
#include "kv/engine/engine.h"
#include "net/clock.h"
#include "wal/executor.h"

namespace cairn::kv {

class ApplyStage : public std::enable_shared_from_this<ApplyStage> {
 public:
  struct Events {
    std::function<void(std::vector<ApplyResult>)> applied;
    std::function<void(boost::system::error_code)> failed;  // the engine is of no more use
  };
  /// Lets home apply entries itself.
  struct OnHome {
    const net::Clock& clock;              // what is applied on home must be quick by it
    std::function<bool()> disk_keeps_up;  // If it does not, the engine may let its writer wait.
    /// Heartbeats must not wait for the disk, so a member's home applies nothing that reads a
    /// table.
    bool has_peers = false;
  };
  ApplyStage(std::shared_ptr<Engine> engine, wal::Executor& home, wal::Executor& apply,
             std::optional<OnHome> on_home, Events events);

  /// Queues entries; kick() sets them going. Bounded by the cores' unapplied_bytes_max.
  void add(raft::GroupId group, std::vector<raft::Entry> entries);
  /// `hurried`: somebody waits. Else a small batch gathers on, to be set going by a later kick: two
  /// wake-ups are dearer than what they would carry.
  void kick(bool hurried);
  /// Applies the entry at `index`, which was made of `command`, and returns its result, for which
  /// report() must follow. Returns none if the engine fails, if more than that entry is queued, or
  /// if home may not apply it.
  [[nodiscard]] std::vector<ApplyResult> apply_now(raft::Index index, const Command& command);
  void report(std::vector<ApplyResult> results) { finished(std::move(results)); }
  /// What is added of this group from here on waits until it is raised past it or released; the
  /// last index added before, 0: none was.
  [[nodiscard]] raft::Index hold(raft::GroupId group);
  void raise(raft::GroupId group, raft::Index index);
  void release(raft::GroupId group);
  /// Runs `work` on the apply executor, after everything added before; then `done` here with its
  /// result. Used for installs, flushes and upkeep, which share the engine's one writer.
  template <class T>
  void run(std::function<T(Engine&)> work, std::function<void(T)> done) {
    push_pending();
    post([self = weak_from_this(), engine = engine_, work = std::move(work), done = std::move(done),
          &home = home_]() {
      auto result = std::make_shared<T>(work(*engine));
      home.post([self, result, done] {
        if (const auto stage = self.lock(); stage && !stage->stopped_) done(std::move(*result));
      });
    });
  }
  /// Runs `work` on the apply executor, after every batch that was set going.
  void post(wal::Task work);
  /// Something waits for a later kick.
  [[nodiscard]] bool gathers() const { return !pending_.empty() && !hurried_; }
  /// Nothing queued, nothing under way.
  [[nodiscard]] bool idle() const { return pending_.empty() && batches_under_way_ == 0; }
  /// No callback runs from here on.
  void stop() { stopped_ = true; }

 private:
  using Batch = std::vector<ApplyItem>;
  struct Held {
    raft::Index upto = 0;
    Batch items;
  };
  void let_go(Held& held);
  void push_pending();
  void start_batch(Batch batch, std::size_t bytes);
  [[nodiscard]] bool applies_here(Batch& batch, std::size_t bytes);
  /// Returns null if the entry has no command that can be read. The next call ends the result.
  [[nodiscard]] const Command* command_of(const ApplyItem& item);
  [[nodiscard]] bool is_brief(raft::GroupId group, const Command* command);
  void note_cost(std::chrono::microseconds begun);
  void finished(boost::system::result<std::vector<ApplyResult>> results);

  std::shared_ptr<Engine> engine_;
  wal::Executor& home_;
  wal::Executor& apply_;
  const std::optional<OnHome> on_home_;
  Events events_;
  /// Of whoever writes the engine: what it failed with. Nothing is applied after it, for there
  /// would be a gap before it.
  const std::shared_ptr<boost::system::error_code> failure_ =
      std::make_shared<boost::system::error_code>();
  Batch pending_;
  std::map<raft::GroupId, Held> held_;
  std::map<raft::GroupId, raft::Index> last_;  // that was added
  std::size_t pending_bytes_ = 0;
  bool hurried_ = false;  // of what is pending
  std::size_t batches_under_way_ = 0;
  /// Tasks posted to the apply executor that have not ended: raised on home, lowered there.
  const std::shared_ptr<std::atomic<std::size_t>> elsewhere_ =
      std::make_shared<std::atomic<std::size_t>>(0);
  std::chrono::microseconds here_cost_{0};  // moving average of a batch on home
  Command looked_at_;                       // its buffers serve again
  bool stopped_ = false;
};

}  // namespace cairn::kv
