// The cursor of a paginated scan of one snapshot. It names the nodes that pin the snapshot, so that
// any node can serve the next page, and ends with the position as a plain cursor:
//
//   2<list>.<revision>.<n, p or c>.<node>_<node>….<a digit for each partition>.<plain cursor>
//
// Numbers are hexadecimal. Each digit is an index into the nodes; with one node there are no
// digits. The letter is p for ListMoment::past, c for `cut`, and otherwise n. After a resharding it
// is followed by a<number of partitions> or t<group of the tag>.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"
#include "raft/types.h"

namespace cairn::kv {

struct ListMoment {
  std::uint64_t list = 0;  // the id of the scan's pinned snapshots; 0 if it has none
  /// If `past`, the revision to read at. Otherwise the scan sees every change up to this revision.
  Revision revision = 0;
  bool past = false;
  /// The node that pins each scanned partition's snapshot, or a single node if it pins them all.
  std::vector<raft::NodeId> holders{};
  bool cut = false;  // The snapshots show all partitions at exactly `revision`.
  /// Which groups are pinned: the first `partitions` partitions, or else `tag_group`. If both are
  /// 0, the groups follow from the cluster's initial partition map.
  std::uint32_t partitions = 0;
  raft::GroupId tag_group = 0;
  friend bool operator==(const ListMoment&, const ListMoment&) = default;
};

struct ListCursor {
  ListMoment moment{};
  std::string_view position{};  // the plain cursor, not yet checked
};

/// Encodes a cursor. If `moment.holders` has more nodes than a cursor can name, it omits the pins.
[[nodiscard]] std::string encode_list_cursor(const ListMoment& moment, std::string_view position);
/// Decodes a cursor, or returns nullopt if it is malformed. Text without the leading version "2" is
/// taken as a plain cursor, without a snapshot.
[[nodiscard]] std::optional<ListCursor> decode_list_cursor(std::string_view text);

}  // namespace cairn::kv
