// A watch that KeyValue::watch() has begun. It keeps its own position, so it loses and repeats
// nothing when leaders change, nodes restart or a Client turns to another node.
//
//   auto watch = store.watch({.prefix = "config/"}).value();
//   for (;;) {
//     const EventBatch batch = watch.next().value();
//     for (const Event& event : batch.events) apply(event);
//   }
//
// A watch buffers one batch of about WatchOptions::bytes_max at most, and asks for the next one
// only when that has been taken. EventBatch::more says that further events are waiting. A reader
// that falls behind the events that the cluster keeps gets kCompacted.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "cairn/kv/events.h"

namespace cairn::kv {

struct NextOptions {
  /// How long to wait for an event; without limit if empty. When the time is up, the answer is an
  /// empty batch, or the error that kept the watch from reaching the cluster.
  std::optional<std::chrono::milliseconds> wait{};
  /// A stop request ends this wait with kCancelled. The watch keeps its position.
  std::stop_token stop{};
  /// How long the cluster may take to answer beyond `wait`, so that the call ends within the sum of
  /// the two. By default it is the timeout of the store or client.
  Timeout timeout{};
};

/// A Watch is thread-safe. It may outlive its store, and then answers with kShuttingDown.
class Watch {
 public:
  /// Makes a watch that has ended.
  Watch() = default;
  /// Cancels the watch.
  ~Watch();
  Watch(Watch&&) noexcept = default;
  /// Cancels this watch, and takes over the other.
  Watch& operator=(Watch&& other) noexcept;

  /// Waits for the next batch. It fails with kBadRequest if the watch has a callback, or if another
  /// call is waiting.
  [[nodiscard]] Result<EventBatch> next(NextOptions options = {});
  /// Like next(), with the result given to `done`. If `done` throws, the next call gets its events
  /// again.
  void async_next(NextOptions options, Callback<EventBatch> done);

  /// A received batch that is not consumed yet. Calling the Offer passes the batch to the given
  /// function, on the caller's thread.
  using Offer = std::function<void(const Callback<EventBatch>&)>;
  /// Like async_next(), but the watch advances only when the Offer is called. If the Offer is
  /// dropped, the batch stays for the next call. This is for adapters that pass an answer to
  /// another thread, where it may no longer be wanted.
  void async_offer(const NextOptions& options, Callback<Offer> done);

  /// Returns the position after the batches handed out so far, for WatchOptions::cursor. It is
  /// empty while the watch is still at the position that its options gave. A batch whose callback
  /// has thrown does not count as handed out. Nor does a batch that the watch's callback is still
  /// applying, except inside that callback. It never waits for the callback.
  [[nodiscard]] std::string cursor() const;

  /// Ends the watch. A waiting next() fails with kCancelled. The watch's callback is not called
  /// again, and if it is running on another thread this waits for it.
  void cancel();

  class State;

 private:
  explicit Watch(std::shared_ptr<State> state);
  std::shared_ptr<State> state_;
};

}  // namespace cairn::kv
