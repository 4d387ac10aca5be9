// The byte forms of a group's history (kv/FORMAT.md).
//
// History is an undo log. Each put or removal that replaces an item keeps the old record under the
// next sequence number, and an index finds it by key and by the revision that replaced it. So the
// item of a key at revision R is the first one that was replaced after R, or else the present one,
// provided that it was written at or before R. Creating a key needs no record.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/history.h"
#include "kv/engine/keyspace.h"

namespace cairn::kv {

/// The settings and the extent of a group's history. A group that never had any has no such record.
struct HistoryHead {
  HistorySettings settings{};
  bool chosen = false;  // by a request, so that the nodes' options no longer count
  /// Every item that was replaced after this revision is kept.
  Revision floor = 0;
  std::uint64_t bytes = 0;  // of the old items' records in Space::kOldItem
  /// The old items have the sequence numbers from `first` up to, and without, `next`.
  std::uint64_t first = 1;
  std::uint64_t next = 1;
  Revision first_replaced = 0;  // when the first one was replaced

  [[nodiscard]] bool on() const { return settings.window.count() > 0; }
  [[nodiscard]] bool empty() const { return first == next; }
  /// Returns where the window begins when `newest` is the group's last revision.
  [[nodiscard]] Revision window_start(Revision newest) const;
  /// Returns the oldest revision that can be read in a group with this head.
  [[nodiscard]] Revision oldest(const GroupRecord& group) const;
};

/// The head stands where the old item with this number would.
inline constexpr std::uint64_t kHistoryHeadSequence = 0;

void append_history_head(std::string& out, const HistoryHead& head);
[[nodiscard]] std::optional<HistoryHead> decode_history_head(std::string_view bytes);

/// A value in Space::kOldItem, whose key is the sequence number.
struct OldItem {
  Revision replaced = 0;
  std::string_view key;
  std::string_view record;  // as it stood in Space::kCurrent
};
void append_old_item(std::string& out, const OldItem& item);
[[nodiscard]] std::optional<OldItem> decode_old_item(std::string_view bytes);

/// A key in Space::kOldItemIndex. Its value is the old item's mod revision.
struct OldItemPlace {
  std::string key;
  Revision replaced = 0;
  std::uint64_t sequence = 0;
};
/// Appends what all index keys of `key` begin with. These prefixes are ordered as the keys are, and
/// none begins with another.
void append_index_prefix(std::string& out, std::string_view key);
void append_index_key(std::string& out, std::string_view key, Revision replaced,
                      std::uint64_t sequence);
[[nodiscard]] std::optional<OldItemPlace> decode_index_key(std::string_view bytes);

}  // namespace cairn::kv
