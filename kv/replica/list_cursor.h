// The cursor of a list that is read at one moment. It says where the moment is kept, so that any
// node can serve the next page, and ends with a plain cursor (scans.h) that says where to go on:
//
//   2<list>.<revision>.<n, p or c>.<node>_<node>….<a digit for each partition>.<plain cursor>
//
// Numbers are hexadecimal. The digits choose among the nodes, and are left out if there is one.
// Once the map has changed, a<number of partitions> or t<group of the tag> follows the n, p or c.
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
  std::uint64_t list = 0;  // the id of the list's pins; 0 if it has none
  /// A list of the past is read at this revision. Any other list has every change up to it.
  Revision revision = 0;
  bool past = false;
  /// The node that has the pin of each partition that is read, or the one node that has all.
  std::vector<raft::NodeId> holders{};
  bool cut = false;  // its pins show all partitions at exactly `revision`
  /// Which groups are pinned: the first `partitions` partitions, or else `tag_group`. If both are
  /// 0, the groups follow from the founding map.
  std::uint32_t partitions = 0;
  raft::GroupId tag_group = 0;
  friend bool operator==(const ListMoment&, const ListMoment&) = default;
};

struct ListCursor {
  ListMoment moment{};
  std::string_view position{};  // the plain cursor, not yet checked
};

/// Encodes a cursor. If the moment has more holders than a cursor can name, its pins are left out.
[[nodiscard]] std::string encode_list_cursor(const ListMoment& moment, std::string_view position);
/// Decodes a cursor, or returns nullopt if it is malformed. Text without the leading 2 is taken as
/// a plain cursor, without a moment.
[[nodiscard]] std::optional<ListCursor> decode_list_cursor(std::string_view text);

}  // namespace cairn::kv
