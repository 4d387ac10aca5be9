// What is left of a group's changes once the event log has dropped them: for each range of keys,
// the revisions of its last put and its last removal. So a watch of a quiet range can resume at a
// revision that is far older than the log.
//
// To stay small, the summary joins neighbouring ranges, which can only make a quiet range seem
// changed. It keeps the bounds of the most recently watched ranges, so it is exact for those.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/events.h"
#include "kv/command/util/bytes.h"
#include "kv/command/util/range.h"
#include "kv/node/watch/event_files.h"

namespace cairn::kv {

class EventSummary {
 public:
  /// The most bytes for the bounds of watched ranges, and for all other bounds.
  static constexpr std::size_t kWatchedBytesMax = 4u << 20;
  static constexpr std::size_t kOtherBytesMax = 512u << 10;

  /// Returns the size charged against those limits for a range boundary at `key`.
  [[nodiscard]] static std::size_t bytes_of(std::string_view key) { return key.size() + 32; }

  /// Marks the range as watched, so that shrink() does not merge it with its neighbours.
  void note_watched(const KeyRange& range);
  /// Adds the next block. If a block is skipped, nothing is known of the revisions up to its end.
  void add(const BlockHead& head, std::string_view changes);
  /// Joins ranges until the summary is within its byte limits.
  void shrink();

  /// Returns the revision of the last block.
  [[nodiscard]] Revision upto() const { return upto_; }
  /// Says whether `range` certainly had no event (of kind `only`, if given) in (position, upto()].
  [[nodiscard]] bool is_quiet(const KeyRange& range, std::optional<Event::Kind> only,
                              Revision position) const;

  void append_to(std::string& out) const;
  /// Reads what append_to() wrote. The caller checks `in`.
  void read_from(ByteReader& in);

 private:
  /// The latest changes of the keys from this boundary's key up to the next boundary.
  struct Bound {
    Revision last_put = 0;
    Revision last_removal = 0;
    Revision watched_at = 0;  // upto() + 1 when last watched; 0 if no watch began or ended here
  };
  using Bounds = std::map<std::string, Bound, std::less<>>;

  Bound& bound_at(std::string_view key);
  /// Unmarks the oldest watched bounds beyond the limit, and returns the bytes of those that stay.
  std::size_t forget_oldest_watches();

  Bounds bounds_{{"", Bound()}};
  std::size_t bytes_ = 0;  // of all bounds but the first
  Revision after_ = 0;     // The summary has every change after this revision.
  Revision upto_ = 0;
};

}  // namespace cairn::kv
