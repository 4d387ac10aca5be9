// The byte forms of a group's history (kv/FORMAT.md).
//
// History is an undo log. Each put or removal that replaces an item keeps the old record under the
// next sequence number. So the item of a key at revision R is the first item that was replaced
// after R, or else the present item, provided that it was written at or before R. Creating a key
// needs no record.
//
// From level 4 on, old items are appended to blocks, which are ordered by revision. An item's mod
// revision is the one that replaced its predecessor, so a reader can follow a key back through the
// blocks. An index by key lets it begin near R, and has an entry for only a few old items. Level 3
// stored each old item as a record of its own, with an index entry; those stay until they expire.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/history.h"
#include "kv/engine/core/keyspace.h"

namespace cairn::kv {

/// The settings and the extent of a group's history. A group that never had any has no such record.
struct HistoryHead {
  HistorySettings settings{};
  bool chosen = false;  // Set by a request, which overrides the nodes' options.
  /// Every item that was replaced after this revision is kept.
  Revision floor = 0;
  std::uint64_t bytes = 0;  // of the old items' records in Space::kOldItem
  /// The old items have the sequence numbers in [first, next).
  std::uint64_t first = 1;
  std::uint64_t next = 1;
  Revision first_replaced = 0;  // when the first old item was replaced
  /// A client has compacted the history before this revision. What the revision itself replaced is
  /// still kept, for a watch that begins there.
  Revision compacted = 0;
  bool serves_etcd = false;

  [[nodiscard]] bool on() const { return settings.window.count() > 0; }
  [[nodiscard]] bool empty() const { return first == next; }
  [[nodiscard]] bool needs_fifth_level() const { return compacted != 0 || serves_etcd; }
  /// Returns the revision at which the retention window, extended by `slack_ms`, begins.
  [[nodiscard]] Revision window_start(const GroupRecord& group, std::uint64_t slack_ms = 0) const;
  /// Returns the oldest revision that can be read in a group with this head.
  [[nodiscard]] Revision oldest(const GroupRecord& group) const;
};

/// The head is stored under the key of this sequence number, which no old item has.
inline constexpr std::uint64_t kHistoryHeadSequence = 0;

void append_history_head(std::string& out, const HistoryHead& head);
[[nodiscard]] std::optional<HistoryHead> decode_history_head(std::string_view bytes);

/// An item that was replaced. It is stored in a block, or alone under its sequence number in
/// Space::kOldItem.
struct OldItem {
  Revision replaced = 0;
  std::string_view key;
  std::string_view record;  // as it stood in Space::kCurrent
  /// Set if the clean-up after a handover removed the item. It takes no more space than before, so
  /// it does not count in HistoryHead::bytes, where it would evict the history of clients' writes.
  bool handed_over = false;
};
void append_old_item(std::string& out, const OldItem& item);
[[nodiscard]] std::optional<OldItem> decode_old_item(std::string_view bytes);

inline constexpr FeatureLevel kHistoryBlocksLevel = kAccessLevel;

/// The keys of blocks begin with this prefix, so they sort after the keys of single old items.
inline constexpr std::string_view kBlockKeyPrefix = "\xff";
/// The key of the block that is still being appended to. It sorts after all other blocks.
inline constexpr std::string_view kOpenBlockKey = "\xff\xff";

/// Appends the key of a full block whose last old item has this revision and number. Seeking to
/// such a key for any old item finds the item's block.
void append_block_key(std::string& out, Revision replaced, std::uint64_t sequence);
/// Adds an old item to a block, which may be empty. Returns the size of the item without its frame.
std::size_t append_to_block(std::string& block, std::uint64_t sequence, const OldItem& item,
                            bool indexed);
/// Returns the number of a block's first old item, or 0 if the block is empty.
[[nodiscard]] std::uint64_t first_in_block(std::string_view block);
/// Removes the old items with numbers below `first`. The block is empty if none is left.
void cut_block(std::string& block, std::uint64_t first);

/// Walks the old items of one record of Space::kOldItem, whether that is a block or a single item.
/// The bytes are hostile.
class OldItemReader {
 public:
  OldItemReader(std::string_view key, std::string_view value);

  /// Moves to the next old item, beginning with the first. Returns false at the end or at damage.
  [[nodiscard]] bool next();
  [[nodiscard]] bool damaged() const { return damaged_; }
  [[nodiscard]] bool in_block() const { return in_block_; }
  [[nodiscard]] std::uint64_t sequence() const { return sequence_; }
  [[nodiscard]] const OldItem& item() const { return item_; }
  /// Returns the item's bytes as append_old_item() wrote them.
  [[nodiscard]] std::string_view stored() const { return stored_; }
  [[nodiscard]] bool indexed() const { return indexed_; }

 private:
  const bool in_block_;
  std::string_view rest_;
  bool damaged_ = false;
  std::uint64_t sequence_ = 0;
  OldItem item_;
  std::string_view stored_;
  bool indexed_ = true;
};

/// A key in Space::kOldItemIndex. Its value is the old item's mod revision. If a transaction of
/// several partitions replaced the item, that transaction's revision follows: `replaced` is then
/// the later revision of the entry that made its writes here.
struct OldItemPlace {
  std::string key;
  Revision replaced = 0;
  std::uint64_t sequence = 0;
};
/// Appends the common prefix of all index keys of `key`. These prefixes sort as the keys do, and
/// none begins with another.
void append_index_prefix(std::string& out, std::string_view key);
void append_index_key(std::string& out, std::string_view key, Revision replaced,
                      std::uint64_t sequence);
[[nodiscard]] std::optional<OldItemPlace> decode_index_key(std::string_view bytes);

}  // namespace cairn::kv
