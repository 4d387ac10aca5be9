// Turns the changes in the event log into the events that one watcher asks for.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "cairn/kv/events.h"
#include "kv/command/util/range.h"
#include "kv/node/watch/event_log.h"

namespace cairn::kv {

class EngineView;

/// Selects the events that a watcher receives; see WatchOptions.
struct EventFilter {
  raft::GroupId group = 0;
  KeyRange range{};
  std::optional<Event::Kind> only{};
  bool previous = false;
  bool latest = false;
  std::size_t bytes_max = 0;

  [[nodiscard]] bool matches(const ChangeView& change) const {
    return (!only || (*only == Event::Kind::kRemove) == change.removed) &&
           range.contains(change.key);
  }
};

struct EventsRead {
  enum class End {
    kHead,             // everything is read
    kFull,             // the events have reached EventFilter::bytes_max
    kEffort,           // continuing needs more work, or file I/O, than ReadEffort allows
    kGap,              // the log lacks the changes after `upto`
    kPreviousUnknown,  // the log lacks an item that a change at `stuck_at` has replaced
    kShortage,         // a file cannot be opened just now
  };

  /// All matching events up to `upto`, never only part of a revision. They have no cursors yet.
  std::vector<Event> events{};
  std::size_t bytes = 0;
  Revision upto = 0;
  End end = End::kHead;
  Revision stuck_at = 0;
  bool asked_history = false;  // whether history was searched for kPreviousUnknown's item
};

/// Limits the work that one read of the event log may do.
struct ReadEffort {
  std::size_t bytes = 0;  // the most bytes of changes to scan
  bool may_use_files = false;
  const EngineView* history = nullptr;  // has the replaced items that the log lacks
};

/// The revisions up to which a group's events can be read, for one range of keys.
struct ReadBounds {
  Revision head = 0;  // the applied revision
  /// Every change up to here is applied. An undecided transaction may still write above it.
  Revision settled = head;
  bool has_writer = false;  // an undecided transaction writes in the range
  bool keys_leave = false;  // what follows `settled` may be in another group
};

/// Returns how many bytes an event counts for in a batch.
[[nodiscard]] std::size_t bytes_of_event(const Event& event);
/// Leaves only the last event of each key.
void keep_latest(std::vector<Event>& events);

/// Reads the events after `position` and up to `bounds.settled`, in the order of their revisions.
/// Any thread may call this.
[[nodiscard]] EventsRead read_events(EventLog& log, const EventFilter& filter, Revision position,
                                     const ReadBounds& bounds, const ReadEffort& effort);

/// Like read_events(), for a caller that has found the matching `changes` itself. None of them may
/// have been applied out of order. It reads no file.
[[nodiscard]] EventsRead events_from(EventLog& log, const EventFilter& filter,
                                     std::span<const ChangeView> changes, Revision position,
                                     Revision head, std::size_t effort_bytes);

}  // namespace cairn::kv
