#include "kv/node/watch/poll.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include "kv/cluster/placement/scope.h"
#include "kv/command/codec/limits.h"
#include "kv/node/replica/read/read_routing.h"
#include "kv/node/watch/watch_cursor.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kEventBatchBytesMax = 4u << 20;

Result<KeyRange> watched_range(const WatchOptions& watch) {
  const bool bounded = !watch.start.empty() || !watch.end.empty();
  if (int{!watch.key.empty()} + int{!watch.prefix.empty()} + int{bounded} > 1)
    return Error(Errc::kBadRequest, "a watch names a key, a prefix or a range: give only one");
  // The end of a range may be one byte longer than the key that it follows.
  if (std::max({watch.key.size(), watch.prefix.size(), watch.start.size()}) > kCommandKeyBytesMax ||
      watch.end.size() > kCommandKeyBytesMax + 1)
    return Error(Errc::kKeyTooLarge, "the watched key or range is longer than any key can be");
  if (!watch.key.empty()) return range_of_key(watch.key);
  if (!bounded) return range_of_prefix(watch.prefix);
  KeyRange range{watch.start, watch.end};
  if (range.empty()) return Error(Errc::kBadRequest, "a range's end must be above its start");
  return range;
}

}  // namespace

raft::GroupId group_of_range(const PartitionMap& map, const KeyRange& range) {
  const bool in_one = range_in_one_partition(range.start, range.end, map.serving()) ||
                      range.end == key_after(range.start);
  return in_one ? map.group_of(range.start) : kAllPartitions;
}

Result<void> prepare_poll(const WatchOptions& watch, const Routes& routes, std::uint64_t cluster,
                          std::optional<raft::GroupId> group, Poll& poll) {
  auto range = watched_range(watch);
  if (!range) return range.error();
  if (group == kAllPartitions) return Error(Errc::kBadRequest, "a peer must name a partition");
  const bool keys_decide = !group;
  if (keys_decide) group = group_of_range(routes.map(), *range);
  if (*group == kMetadataGroup) return Error(Errc::kBadRequest, "only partitions can be watched");
  poll.filter = {.group = *group,
                 .range = std::move(*range),
                 .only = watch.only,
                 .previous = watch.previous,
                 .latest = watch.latest,
                 .bytes_max = std::clamp<std::size_t>(watch.bytes_max, 1, kEventBatchBytesMax)};
  poll.cursor_per_event = watch.cursor_per_event;
  if (watch.cursor.empty()) {
    poll.position = watch.after;
    poll.from_oldest = watch.after == Revision{0};
    return {};
  }
  const auto cursor = decode_watch_cursor(watch.cursor, cluster);
  if (!cursor) return cursor.error();
  poll.position = cursor->position;
  poll.is_located = true;
  if (cursor->told) {
    poll.begun_inside = cursor->position + 1;
    poll.told = *cursor->told;
  }
  // If the keys have moved since, their next events are still in the cursor's partition.
  const raft::GroupId earlier = routes.map().group_of_partition(cursor->partition);
  if (keys_decide && last_handover(routes.map(), earlier).revision > cursor->position)
    poll.filter.group = earlier;
  return {};
}

Error events_gone(std::string detail, Revision oldest) {
  Error error(
      Errc::kCompacted,
      std::move(detail) + ": read the keys again, and watch from the revision of that answer");
  error.revision = oldest;
  return error;
}

WatchOptions options_of(const Poll& poll, const Routes& routes, std::uint64_t cluster) {
  const EventFilter& filter = poll.filter;
  WatchOptions watch{.start = filter.range.start,
                     .end = filter.range.end,
                     .after = poll.position,
                     .previous = filter.previous,
                     .only = filter.only,
                     .latest = filter.latest,
                     .bytes_max = filter.bytes_max};
  // Send position 0 as a cursor: as `after`, it would mean the oldest events that are still kept.
  if (poll.position == Revision{0} && !poll.from_oldest)
    watch.cursor = encode_watch_cursor({cluster, routes.map().partition_of_group(filter.group), 0});
  return watch;
}

}  // namespace cairn::kv
