// Keeps a program's own state, such as an index in memory, in step with a range of keys.
//
//   auto follower = store.follow({.prefix = "user/"},
//       {.reset = [&] { index.clear(); }, .apply = [&](const EventBatch& batch) { ... }}).value();
//   follower.sync().value();   // The index has every write that was answered before this call.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "cairn/kv/events.h"

namespace cairn::kv {

/// The keys to follow: a key, a prefix or a range. None of them means all keys.
struct FollowOptions {
  std::string key{};
  std::string prefix{};
  std::string start{};
  std::string end{};
  /// A batch ends with the revision that takes it past this many bytes, or past 4 MiB.
  std::size_t bytes_max = 256u << 10;
};

/// Both functions are required. They run one at a time, on the same thread or executor as other
/// callbacks, so other threads need a lock to read the state. If one throws, the follower fails.
struct FollowCallbacks {
  /// Clears the program's state before a full load: at the start, and whenever the follower has
  /// fallen behind the events that the cluster keeps.
  std::function<void()> reset{};
  /// Applies events. A load comes in batches that have EventBatch::initial, and the state is
  /// complete after the batch without `more`. Each later batch holds whole revisions, in their
  /// order.
  std::function<void(const EventBatch&)> apply{};
};

struct FollowerStatus {
  bool loaded = false;      // the state is complete, and no load is running
  Revision revision = 0;    // while `loaded`, the state is that of this revision
  std::uint64_t loads = 0;  // how often `reset` was called
};

/// A follower is thread-safe, survives elections and node restarts, and may outlive its store.
class Follower {
 public:
  /// Makes a follower that has ended.
  Follower() = default;
  /// Cancels the follower.
  ~Follower();
  Follower(Follower&&) noexcept = default;
  /// Cancels this follower, and takes over the other.
  Follower& operator=(Follower&& other) noexcept;

  /// Waits until the state is fully loaded and has every write that was answered before this call,
  /// and returns its revision. It fails with kTimeout, with the errors of reads, or with what has
  /// ended the follower. Without a `timeout` it waits for as long as a load makes progress.
  [[nodiscard]] Result<Revision> sync(Timeout timeout = {});
  /// Like sync(), for all writes up to a revision, which may be that of any key. It fails with
  /// kBadRequest if the cluster has not reached that revision.
  [[nodiscard]] Result<Revision> wait_for(Revision revision, Timeout timeout = {});
  void async_sync(Timeout timeout, Callback<Revision> done);
  void async_wait_for(Revision revision, Timeout timeout, Callback<Revision> done);

  /// Returns the follower's progress, or the error that has ended the follower. It never waits.
  [[nodiscard]] Result<FollowerStatus> status() const;

  /// Ends the follower with kCancelled. Its callbacks are not called again, and if one is running
  /// on another thread this waits for it.
  void cancel();

  class State;

 private:
  explicit Follower(std::shared_ptr<State> state);
  std::shared_ptr<State> state_;
};

}  // namespace cairn::kv
