// Operations over key ranges of all partitions: an ordered scan by merge (one read index a
// partition) and a prefix delete as a series of atomic steps, one partition after another.
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/codec/list_cursor.h"
#include "kv/engine/engine.h"
#include "kv/node/replica/rpc/fan_out.h"
#include "kv/node/replica/rpc/rpc.h"

namespace cairn::kv {

/// How far a prefix delete is with its pass over the partitions of one map.
struct PrefixPass {
  std::uint32_t epoch = PartitionMap::kFoundingEpoch;
  /// The hash positions of the finished partitions. A cursor of the founding map leaves it out.
  std::uint64_t positions_done = 0;
};

/// Where a scan or a prefix delete goes on: opaque to clients, printable, at most 8 KiB.
struct ScanCursor {
  std::uint32_t partition = 0;  // of a prefix delete; a scan has 0 or kAfterFolder
  std::string key;              // last one done; empty: from the partition's start
  PrefixPass pass{};
};
/// Marks the cursor of a scan that has returned the folder of the cursor's key.
inline constexpr std::uint32_t kAfterFolder = 1;
[[nodiscard]] std::string encode_cursor(const ScanCursor& cursor);
[[nodiscard]] std::optional<ScanCursor> decode_cursor(std::string_view text);

/// The half-open range that `options` and its cursor leave to do, as one partition reads it. The
/// error is kBadRequest.
[[nodiscard]] Result<EngineView::Range> range_of(const ScanOptions& options);

/// Returns the groups that can hold keys of the scan. A scan within one {tag} has only one, so its
/// revision is that partition's own, unless it reads the past from before a handover.
[[nodiscard]] std::vector<raft::GroupId> groups_of_scan(const ScanOptions& options,
                                                        const PartitionMap& map);

/// Notes those groups in the moment, so that its pins are found whatever becomes of the map.
void note_pinned_groups(const ScanOptions& options, const PartitionMap& map, ListMoment& moment);
/// Returns them, or none if the moment cannot be of this scan.
[[nodiscard]] std::vector<raft::GroupId> pinned_groups(const ListMoment& moment,
                                                       const ScanOptions& options,
                                                       const PartitionMap& founding);

/// Takes one bounded step of reading a page into `page`, and returns true after the last. A count
/// has several, and so has a page among many items of other groups. `range` is what remains.
[[nodiscard]] boost::system::result<bool> scan_step(const EngineView& view, raft::GroupId group,
                                                    EngineView::Range& range,
                                                    EngineView::Page& page);

/// One page of a view; a count goes over the whole range, in steps that hold little memory, until
/// nobody waits for it any more.
[[nodiscard]] boost::system::result<EngineView::Page> scan_fully(
    const EngineView& view, raft::GroupId group, EngineView::Range range,
    const std::atomic<bool>* given_up = nullptr);

/// Returns how much of ScanOptions::limit a page has used.
[[nodiscard]] inline std::size_t entries_of(const ScanResult& page) {
  return page.items.size() + page.prefixes.size();
}

/// Merges what the partitions answered to the same range, in key order, up to the limit.
[[nodiscard]] ScanResult merge_pages(const ScanOptions& options,
                                     const std::vector<PageReply>& pages);

/// Asks the selected groups for their pages with gather_partitions(), and merges them.
using PageSource =
    std::function<void(std::size_t index, raft::GroupId, EngineView::Range, Callback<PageReply>)>;
/// Takes the pages of all groups before they are merged, and may read some of them again.
using SecondRound = std::function<void(const EngineView::Range&, std::vector<PageReply>,
                                       Callback<std::vector<PageReply>>)>;
/// A small list holds so little that it needs no memory reserved. It fails with kTooLarge where
/// a large one would have given more.
enum class ListSize { kSmall, kLarge };
/// `same_moment` reads a group again as `source` has shown it. With it each group is first asked
/// for little more than its share of the page, so that a page costs as much as its items.
void scan_groups(const PartitionMap& map, SelectGroups select, ScanOptions options,
                 PageSource source, Callback<ScanResult> done, SecondRound second_round = {},
                 PageSource same_moment = {}, ListSize size = ListSize::kLarge);
/// Returns the most memory that a large list takes: its pages, their merger, and that as text.
[[nodiscard]] std::size_t list_bytes_max(std::size_t groups, std::size_t item_bytes_max);

}  // namespace cairn::kv
