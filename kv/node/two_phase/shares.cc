#include "kv/node/two_phase/shares.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <optional>
#include <string>
#include <utility>

#include "kv/cluster/placement/scope.h"
#include "kv/command/codec/txn_codec.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kShareKeyBytesMax = 2u << 20;
constexpr std::size_t kShortLockBytes = 256;

UseHome only_group_of(const KeyUse& use, const PartitionMap& map) {
  if (use.range == nullptr) return map.group_of(use.key);
  if (!range_in_one_partition(use.range->start, use.range->end, map.serving())) return std::nullopt;
  return map.group_of(use.range->start);
}

void add_to_share(const KeyUse& use, Prepare& share) {
  const KeyRange& range = share.reads.emplace_back(wanted_read(use)).range;
  if (use.writes) share.written.push_back(use.range != nullptr ? range : range_of_key(use.key));
  if (use.puts) share.puts.push_back({range.start, static_cast<std::uint32_t>(use.value_bytes)});
  if (use.lease != 0 && !std::ranges::contains(share.leases, use.lease))
    share.leases.push_back(use.lease);
}

/// Returns ranges that contain the keys, and whose bounds have at most `bytes` bytes.
std::vector<KeyRange> shortened(const KeySet& keys, std::size_t bytes) {
  std::vector<KeyRange> ranges;
  for (const auto& [start, end] : keys.ranges())
    ranges.push_back(
        {start.substr(0, bytes), end.size() <= bytes ? end : prefix_end(end.substr(0, bytes))});
  return KeySet(std::move(ranges)).ranges();
}

/// Sorts the reads, and merges those that ask for the same key or range.
void join_equal_reads(std::vector<WantedRead>& reads) {
  std::ranges::sort(reads, {}, name_of_read);
  std::vector<WantedRead> joined;
  for (WantedRead& read : reads) {
    if (joined.empty() || name_of_read(joined.back()) != name_of_read(read))
      joined.push_back(std::move(read));
    else
      widen_read(joined.back(), read);
  }
  reads = std::move(joined);
}

void merge_by_key(std::vector<RemoteItem>&& more, std::vector<RemoteItem>& all) {
  const auto before = std::ssize(all);
  std::ranges::move(more, std::back_inserter(all));
  std::inplace_merge(all.begin(), all.begin() + before, all.end(),
                     [](const auto& a, const auto& b) { return a.item.key < b.item.key; });
}

ReadName name_of_range(const RemoteRange& read) {
  return {true, read.reverse, read.range.start, read.range.end};
}

/// Keeps what both answers know, and of that at most `limit` items.
void merge_range(RemoteRange&& more, std::size_t limit, RemoteRange& all) {
  merge_by_key(std::move(more.items), all.items);
  const auto is_shorter = [&](const std::string& a, const std::string& b) {
    return all.reverse ? a.empty() || (!b.empty() && a > b) : a < b;
  };
  if (more.unknown_from && (!all.unknown_from || is_shorter(*more.unknown_from, *all.unknown_from)))
    all.unknown_from = std::move(more.unknown_from);
  const auto drop_unknown = [&all] {
    std::erase_if(all.items, [known = all.known()](const RemoteItem& one) {
      return !known || !known->contains(one.item.key);
    });
  };
  drop_unknown();
  if (all.items.size() <= limit) return;
  all.stop_before(all.items[all.reverse ? all.items.size() - limit - 1 : limit].item.key);
  drop_unknown();
}

}  // namespace

bool spans_partitions(const Command& command, const PartitionMap& map) {
  if (map.serving() == 1 || command.kind == CommandKind::kRemovePrefix) return false;
  if (command.kind != CommandKind::kTxn &&
      command.operations.size() + command.requirements.size() < 2)
    return false;
  std::optional<raft::GroupId> first;
  bool spans = false;
  for_each_key_use(command, [&](const KeyUse& use) {
    const std::optional<raft::GroupId> group = only_group_of(use, map);
    if (!first) first = group;
    spans = spans || !group || group != first;
  });
  return spans;
}

raft::GroupId deciding_group(const Command& command, const PartitionMap& map) {
  if (command.kind == CommandKind::kTxn) return map.group_of(first_key_of(command.txn));
  return map.group_of(command.operations.front().key);
}

std::vector<UseHome> homes_of(const Command& command, const PartitionMap& map) {
  std::vector<UseHome> homes;
  for_each_key_use(command, [&](const KeyUse& use) { homes.push_back(only_group_of(use, map)); });
  return homes;
}

std::map<raft::GroupId, Prepare> shares_of(const Command& command, const PartitionMap& map) {
  std::map<raft::GroupId, Prepare> shares;
  for_each_key_use(command, [&](const KeyUse& use) {
    if (const auto group = only_group_of(use, map)) return add_to_share(use, shares[*group]);
    for (const auto& partition : map.partitions().first(map.serving()))
      add_to_share(use, shares[partition.group]);
  });
  for (auto& [group, share] : shares) join_equal_reads(share.reads);
  return shares;
}

bool has_long_keys(const Prepare& share) {
  std::size_t bytes = 0;
  for (const WantedRead& read : share.reads)
    bytes += read.range.start.size() + read.range.end.size();
  for (const KeyRange& range : share.written) bytes += range.start.size() + range.end.size();
  return bytes > kShareKeyBytesMax;
}

void shorten_locks(Prepare& share) {
  for (std::size_t bytes = kShortLockBytes; has_long_keys(share); bytes /= 2) {
    const Footprint locks = footprint_of(share);
    share.reads.clear();
    for (KeyRange& range : shortened(locks.all, bytes))
      share.reads.push_back({std::move(range), 1});
    share.written = shortened(locks.written, bytes);
  }
}

ReadName name_of_read(const WantedRead& read) {
  return {read.limit != 0, read.reverse, read.range.start, read.range.end};
}

WantedRead wanted_read(const KeyUse& use) {
  return {use.range != nullptr ? *use.range : KeyRange{std::string(use.key), {}}, use.limit,
          use.read_bytes, use.reverse};
}

void widen_read(WantedRead& read, const WantedRead& other) {
  read.limit = std::max(read.limit, other.limit);
  read.value_bytes = std::max(read.value_bytes, other.value_bytes);
}

void merge_gathered(Gathered&& answer, std::span<const WantedRead> asked, Gathered& all) {
  merge_by_key(std::move(answer.keys), all.keys);
  std::ranges::copy(answer.ended_leases, std::back_inserter(all.ended_leases));
  std::ranges::move(answer.quotas, std::back_inserter(all.quotas));
  if (answer.ranges.empty()) return;
  std::map<ReadName, std::size_t> limits;
  for (const WantedRead& read : asked)
    if (read.limit != 0) limits.emplace(name_of_read(read), read.limit);
  // The names in `places` point into the ranges, which therefore must not move.
  all.ranges.reserve(all.ranges.size() + answer.ranges.size());
  std::map<ReadName, RemoteRange*> places = ranges_by_name(all);
  for (RemoteRange& more : answer.ranges) {
    const ReadName name = name_of_range(more);
    RemoteRange*& known = places[name];
    if (known == nullptr)
      known = &all.ranges.emplace_back(RemoteRange{.range = more.range, .reverse = more.reverse});
    merge_range(std::move(more), limits[name], *known);
  }
}

std::map<ReadName, RemoteRange*> ranges_by_name(Gathered& gathered) {
  std::map<ReadName, RemoteRange*> places;
  for (RemoteRange& one : gathered.ranges) places.emplace(name_of_range(one), &one);
  return places;
}

StampRequest decision_stamps(raft::GroupId decider, const PartitionMap& map) {
  return {.modulus = 2 * std::bit_ceil(map.size()),
          .remainder = 2 * map.partition_of_group(decider) + 1};
}

}  // namespace cairn::kv
