// What is left of a group's changes once the event log has dropped them: for each range of keys,
// the revisions of its last put and its last removal. So a watch of a quiet range can resume at a
// revision that is far older than the log.
//
// To stay small it joins neighbouring ranges, which can only make a quiet range seem changed. It
// keeps the bounds of the ranges that were watched last, so what it says of those is exact.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/events.h"
#include "kv/command/bytes.h"
#include "kv/command/range.h"
#include "kv/watch/event_files.h"

namespace cairn::kv {

class EventSummary {
 public:
  /// The most that the bounds of watched ranges may take, and the most for all other bounds.
  static constexpr std::size_t kWatchedBytesMax = 4u << 20;
  static constexpr std::size_t kOtherBytesMax = 512u << 10;

  /// Returns what a bound counts for.
  [[nodiscard]] static std::size_t bytes_of(std::string_view key) { return key.size() + 32; }

  /// Keeps the range apart from its neighbours.
  void note_watched(const KeyRange& range);
  /// Takes the next block. If one is left out, nothing is known of the time up to its end.
  void add(const BlockHead& head, std::string_view changes);
  /// Joins ranges until it is within its bounds.
  void shrink();

  /// Returns the revision of the last block.
  [[nodiscard]] Revision upto() const { return upto_; }
  /// Says whether the range certainly had no such event behind `position` and up to upto().
  [[nodiscard]] bool is_quiet(const KeyRange& range, std::optional<Event::Kind> only,
                              Revision position) const;

  void append_to(std::string& out) const;
  /// Reads what append_to() wrote. The caller checks `in`.
  void read_from(ByteReader& in);

 private:
  /// It stands for the keys from its own up to the next one's.
  struct Bound {
    Revision last_put = 0;
    Revision last_removal = 0;
    Revision watched_at = 0;  // above upto() of that time; 0 if no watch began or ended here
  };
  using Bounds = std::map<std::string, Bound, std::less<>>;

  Bound& bound_at(std::string_view key);
  /// Returns the bytes of the bounds that stay watched.
  std::size_t forget_oldest_watches();

  Bounds bounds_{{"", Bound()}};
  std::size_t bytes_ = 0;  // of all bounds but the first
  Revision after_ = 0;     // It has every change behind this revision.
  Revision upto_ = 0;
};

}  // namespace cairn::kv
