// Turns the changes in the event log into the events that one watcher asks for.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "cairn/kv/events.h"
#include "kv/command/range.h"
#include "kv/watch/event_log.h"

namespace cairn::kv {

/// What a watcher wants to be told; see WatchOptions.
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
    kFull,             // the events have reached the filter's bytes
    kEffort,           // going on takes more work than was allowed, or a file
    kGap,              // the log lacks the changes behind `upto`
    kPreviousUnknown,  // the log lacks an item that a change at `stuck_at` has replaced
    kShortage,         // a file cannot be opened just now
  };

  /// All that match up to `upto`, and never a part of a revision. They have no cursors yet.
  std::vector<Event> events{};
  std::size_t bytes = 0;
  Revision upto = 0;
  End end = End::kHead;
  Revision stuck_at = 0;
};

/// How much a read may do before it returns.
struct ReadEffort {
  std::size_t bytes = 0;  // of changes that it looks at
  bool may_use_files = false;
};

/// Reads the events behind `position` and up to `head`. Any thread may call it.
[[nodiscard]] EventsRead read_events(EventLog& log, const EventFilter& filter, Revision position,
                                     Revision head, const ReadEffort& effort);

/// Does the same for a caller that has found the matching `changes` itself. It uses no file.
[[nodiscard]] EventsRead events_from(EventLog& log, const EventFilter& filter,
                                     std::span<const ChangeView> changes, Revision position,
                                     Revision head, std::size_t effort_bytes);

}  // namespace cairn::kv
