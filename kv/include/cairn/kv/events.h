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
  /// Its mod revision is the event's revision. A removed item has no value.
  Item item{};
  std::optional<Item> previous{};  // if it was asked for and there was one
  bool expired = false;            // it was removed because its lease or ttl had ended
  /// A watch from it goes on behind this event. Of the changes of one revision only the last has
  /// one, unless WatchOptions::cursor_per_event is set.
  std::string cursor{};
};

/// What is watched, and from when. It names a key, a prefix or a range; none of them means all
/// keys. Events come in revision order, which is that of real time only within a partition.
struct WatchOptions {
  std::string key{};
  std::string prefix{};
  std::string start{};
  std::string end{};
  /// Begin behind this revision; 0 begins with the oldest event kept. Empty: from now on.
  std::optional<Revision> after{};
  /// Begin behind a cursor that any node of this cluster gave. It outweighs `after`.
  std::string cursor{};
  bool previous = false;              // fill Event::previous
  std::optional<Event::Kind> only{};  // leave out the other kind
  bool latest = false;                // leave out events that the same batch would replace
  /// A batch ends with the revision that takes it past this many bytes, or past 4 MiB.
  std::size_t bytes_max = 256u << 10;
  /// Begin with the present items as puts, in batches that have EventBatch::initial. It excludes
  /// `after`. With a cursor the watch goes on where that stands, among these items or behind them.
  bool initial = false;
  /// Give every event a cursor, so that a watch can be resumed inside a transaction.
  bool cursor_per_event = false;
};

struct EventBatch {
  std::vector<Event> events{};
  Revision revision = 0;  // all events up to here have been told
  std::string cursor{};   // goes on behind this batch
  bool more = false;      // the batch met its bound, and further events are waiting
  TimingPtr timing{};
  /// The batch belongs to the present items that WatchOptions::initial asks for. The last such
  /// batch has `more` false, and comes even if it is empty. The events up to it give exactly the
  /// state at its revision.
  bool initial = false;
  bool filtered = false;  // the user may read only a part of the watched keys
};

/// Asks for the next batch. It fails with kCompacted if events behind its position are no longer
/// kept: read again then, and watch from the revision of that answer.
struct EventsRequest {
  using Reply = EventBatch;

  WatchOptions watch{};
  /// If there is no event for so long, or for 24 h, the answer is an empty batch with a newer
  /// position.
  std::chrono::milliseconds wait{0};
  Timeout timeout{};  // beyond `wait`
  /// A stop ends the wait with kCancelled.
  std::stop_token stop{};
  bool explain = false;
  /// Saves a request for each batch. While the request waits, a Store may offer batches to this
  /// function on its loop thread. If it returns true, the request waits on behind that batch;
  /// otherwise the batch is the answer. A Client never calls it.
  std::function<bool(const EventBatch&)> take{};
  /// A stop of this token ends the wait with an answer: the events so far, or an empty batch at the
  /// newest revision that the node has applied, for which it asks no quorum. Only a Store heeds it,
  /// and only for keys of one partition.
  std::stop_token hurry{};
};

}  // namespace cairn::kv
