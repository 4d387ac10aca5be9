// The executor seam: where work runs. In kvd an executor is a thread or the event loop; in the
// simulator it is an event at a later virtual time.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

namespace cairn::wal {

using Task = std::function<void()>;

/// Runs tasks one after another, in the order posted, never inside post(). post() may be called
/// from any thread and never blocks. What a task throws is caught at the executor's edge and
/// reported to the node's owner as a broken invariant.
class Executor {
 public:
  struct Activity {
    bool has_work = false;    // A task runs or waits.
    std::uint64_t steps = 0;  // It rises with each task that ends, and with each call of rest().
    friend bool operator==(const Activity&, const Activity&) = default;
  };

  virtual ~Executor() = default;
  virtual void post(Task task) = 0;
  /// Is post(), but an idle executor may have the calling thread run the task, and what follows
  /// from it, inside this call. That saves a wake-up. The caller must hold no lock that tasks take.
  virtual void dispatch(Task task) { post(std::move(task)); }
  /// For a task that works for long: the executor does nothing for about `share` times as long as
  /// the task has worked since it last asked. Virtual time needs no rests.
  virtual void rest(double share) { (void)share; }
  /// Tells an executor that hangs from one that is busy. Any thread may ask.
  [[nodiscard]] virtual Activity activity() const { return {}; }
};

}  // namespace cairn::wal
