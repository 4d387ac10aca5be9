// The changes of a range of keys as events: in revision order, none lost, none twice, and those of
// one transaction together.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "cairn/kv/item.h"

namespace cairn::kv {

struct Event {
  enum class Kind : std::uint8_t { kPut, kRemove };

  Kind kind = Kind::kPut;
  /// The item's mod revision is the event's revision. A removed item has no value.
  Item item{};
  std::optional<Item> previous{};  // the item before the event, if requested and it existed
  bool expired = false;            // the key was removed because its lease or ttl had ended
  /// A watch that starts from this cursor resumes after this event. Only the last event of each
  /// revision has a cursor, unless WatchOptions::cursor_per_event is set.
  std::string cursor{};
};

/// What is watched, and from when. It names a key, a prefix or a range; none of them means all
/// keys. Events come in revision order, which is that of real time only within a partition.
struct WatchOptions {
  std::string key{};
  std::string prefix{};
  std::string start{};
  std::string end{};
  /// Begin after this revision; 0 begins with the oldest event kept. Empty: from now on.
  std::optional<Revision> after{};
  /// Resume from a cursor that any node of this cluster returned. It overrides `after`.
  std::string cursor{};
  bool previous = false;              // fill Event::previous
  std::optional<Event::Kind> only{};  // report only events of this kind
  bool latest = false;                // omit events that a later event in the batch supersedes
  /// A batch ends with the revision that takes it past this many bytes, or past 4 MiB.
  std::size_t bytes_max = 256u << 10;
  /// Begin with the present items as puts, in batches that have EventBatch::initial. Cannot be
  /// combined with `after`. With `cursor`, the watch resumes there, among these items or after
  /// them.
  bool initial = false;
  /// Give every event a cursor, so that a watch can be resumed inside a transaction.
  bool cursor_per_event = false;
};

struct EventBatch {
  std::vector<Event> events{};
  Revision revision = 0;  // all events up to this revision have been delivered
  std::string cursor{};   // resumes the watch after this batch
  bool more = false;      // the batch reached its size limit, and more events are waiting
  TimingPtr timing{};
  /// The batch belongs to the present items that WatchOptions::initial asks for. The last such
  /// batch has `more` false, and comes even if it is empty. The events up to it give exactly the
  /// state at its revision.
  bool initial = false;
  bool filtered = false;  // the user may read only a part of the watched keys
};

/// Asks for the next batch. It fails with kCompacted if events after its position are no longer
/// kept. In that case read the keys again, and watch from the revision of that read.
struct EventsRequest {
  using Reply = EventBatch;

  WatchOptions watch{};
  /// How long to wait for an event, up to 24 h. Without an event, the answer is an empty batch with
  /// a newer position.
  std::chrono::milliseconds wait{0};
  Timeout timeout{};  // in addition to `wait`
  /// A stop request ends the wait with kCancelled.
  std::stop_token stop{};
  bool explain = false;
  /// Streams batches without a new request for each. While the request waits, a Store may pass
  /// batches to this function on its loop thread. If the function returns true, the request goes on
  /// waiting for later events; otherwise the batch is the answer. A Client never calls it.
  std::function<bool(const EventBatch&)> take{};
  /// A stop of this token ends the wait with an answer: the events so far, or an empty batch at the
  /// newest revision that the node has applied, for which it asks no quorum. Only a Store heeds it,
  /// and only for keys of one partition.
  std::stop_token hurry{};
};

}  // namespace cairn::kv
