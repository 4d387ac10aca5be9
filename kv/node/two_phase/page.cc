#include "kv/node/two_phase/page.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <utility>

#include "kv/command/codec/footprint.h"
#include "kv/command/codec/page_room.h"

namespace cairn::kv {
namespace {

/// The most bytes of keys and bounds in the reads of one page. Every answer repeats them.
constexpr std::size_t kReadBoundsBytesMax = 512u << 10;
/// However many participants there are, each may answer with 1/128 of a page.
constexpr std::size_t kSmallestShareOfPage = 128;

}  // namespace

PageInProgress::PageInProgress(const Command& command, std::span<const UseHome> homes,
                               raft::GroupId decider, const MissingItems& missing,
                               std::size_t bytes_max)
    : bytes_max_(bytes_max) {
  std::size_t next = 0, bounds_bytes = 0;
  std::optional<TxnPart> part;
  std::map<std::tuple<bool, bool, std::string, std::string>, std::size_t> positions;  // in `reads_`
  for_each_key_use(command, [&](const KeyUse& use) {
    const std::size_t position = next++;
    if (position == missing.use) part = use.part;
    if (use.part != part || homes[position] == decider || bounds_bytes > kReadBoundsBytesMax)
      return;
    WantedRead read = wanted_read(use);
    if (position == missing.use) (read.reverse ? read.range.end : read.range.start) = missing.from;
    const auto [same, is_new] = positions.emplace(name_of_read(read), reads_.size());
    if (!is_new) return widen_read(reads_[same->second], read);
    bounds_bytes += read.range.start.size() + read.range.end.size();
    reads_.push_back(std::move(read));
    homes_.push_back(homes[position]);
  });
}

std::optional<Gather> PageInProgress::gather_at(raft::GroupId group,
                                                std::size_t participants) const {
  // Let each participant send twice its even part of the page, since items are spread unevenly.
  const std::size_t share = bytes_max_ / std::min((participants + 1) / 2, kSmallestShareOfPage);
  Gather gather{.bytes_max = static_cast<std::uint32_t>(share)};
  for (std::size_t i = 0; i < reads_.size(); ++i)
    if (homes_[i].value_or(group) == group) gather.reads.push_back(reads_[i]);
  if (gather.reads.empty()) return std::nullopt;
  return gather;
}

Gathered PageInProgress::finish() && {
  Gathered page;
  PageRoom room(bytes_max_);
  const auto fits = [&](const RemoteItem& remote) { return room.take(remote); };
  const std::map<ReadName, RemoteRange*> ranges = ranges_by_name(answers_);
  for (const WantedRead& read : reads_) {
    if (room.is_full()) break;
    if (read.limit == 0) {
      const auto found = std::ranges::partition_point(
          answers_.keys, [&](const RemoteItem& one) { return one.item.key < read.range.start; });
      if (found != answers_.keys.end() && found->item.key == read.range.start && fits(*found))
        page.keys.push_back(*found);
      continue;
    }
    const auto found = ranges.find(name_of_read(read));
    if (found == ranges.end()) break;
    RemoteRange& answer = *found->second;
    RemoteRange range{read.range, std::move(answer.items), answer.unknown_from, read.reverse};
    if (range.reverse) std::ranges::reverse(range.items);
    if (const auto cut = std::ranges::find_if_not(range.items, fits); cut != range.items.end()) {
      range.stop_before(cut->item.key);
      range.items.erase(cut, range.items.end());
    }
    if (range.reverse) std::ranges::reverse(range.items);
    if (range.unknown_from) room.take_bound(*range.unknown_from);
    page.ranges.push_back(std::move(range));
  }
  return page;
}

}  // namespace cairn::kv
