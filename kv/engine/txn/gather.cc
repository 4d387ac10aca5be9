#include "kv/engine/txn/gather.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "kv/command/codec/page_room.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/item_store.h"
#include "kv/engine/txn/txn_apply.h"

namespace cairn::kv {
namespace {

class ItemGatherer {
 public:
  ItemGatherer(Applying& entry, std::size_t bytes_max)
      : group_(entry.group.id), source_(entry), room_(bytes_max) {}

  EngineResult<void> read_key(const WantedRead& read) {
    if (room_.is_full()) return {};
    const std::string& key = read.range.start;
    RemoteItem remote{group_, {.key = key}};
    const auto known = source_.look_up(key);
    if (!known) return known.error();
    remote.value_bytes = (*known)->present() ? (*known)->value_size : 0;
    if (read.value_bytes != 0) {
      auto found = source_.item(key);
      if (!found) return found.error();
      if (*found) remote.item = std::move(**found);
      keep_wanted(read, remote.item);
    } else {
      const auto stamps = source_.stamps(key);
      if (!stamps) return stamps.error();
      remote.item.create_revision = stamps->create_revision;
      remote.item.mod_revision = stamps->mod_revision;
      remote.item.version = stamps->version;
    }
    if (room_.take(remote)) gathered.keys.push_back(std::move(remote));
    return {};
  }

  EngineResult<void> read_range(const WantedRead& read) {
    RemoteRange& range =
        gathered.ranges.emplace_back(RemoteRange{.range = read.range, .reverse = read.reverse});
    if (read.range.empty()) return {};
    if (room_.is_full()) {
      range.unknown_from = read.reverse ? read.range.end : read.range.start;
      return {};
    }
    const auto walked = source_.walk(read.range, read.reverse, [&](Item&& item) {
      const auto value_bytes = static_cast<std::uint32_t>(item.value.size());
      keep_wanted(read, item);
      RemoteItem remote{group_, std::move(item), value_bytes};
      if (range.items.size() < read.limit && room_.take(remote)) {
        range.items.push_back(std::move(remote));
        return true;
      }
      room_.take_bound(remote.item.key);
      range.stop_before(remote.item.key);
      return false;
    });
    if (read.reverse) std::ranges::reverse(range.items);
    return walked;
  }

  Gathered gathered;

 private:
  static void keep_wanted(const WantedRead& read, Item& item) {
    if (item.value.size() <= read.value_bytes) return;
    item.value.resize(read.value_bytes);
    item.value.shrink_to_fit();
  }

  const raft::GroupId group_;
  AppliedItems source_;
  PageRoom room_;
};

}  // namespace

bool gather_reads_batch(std::span<const WantedRead> reads, const Group& group, ItemStore& items) {
  return std::ranges::any_of(reads, [&](const WantedRead& read) {
    return read.limit != 0 ||
           (read.value_bytes != 0 && items.maybe_unwritten(group, read.range.start));
  });
}

EngineResult<Gathered> gather_items(Applying& entry, std::span<const WantedRead> reads,
                                    std::size_t bytes_max) {
  ItemGatherer gatherer(entry, bytes_max);
  for (const WantedRead& read : reads) {
    const auto done = read.limit == 0 ? gatherer.read_key(read) : gatherer.read_range(read);
    if (!done) return done.error();
  }
  std::ranges::sort(gatherer.gathered.keys,
                    [](const auto& a, const auto& b) { return a.item.key < b.item.key; });
  return std::move(gatherer.gathered);
}

}  // namespace cairn::kv
