#include "kv/store/host/summary_board.h"

#include <algorithm>
#include <utility>

#include "kv/node/service/node.h"

namespace cairn::kv {
namespace {

// After each turn of the node's loop, the published table of leaders is checked for changes. To
// keep that cheap, one check covers only this many partitions and one leader's address, in
// rotation. A change may so be noticed a few turns late, which is harmless: the table only gives
// hints.
constexpr std::uint32_t kLeadersPerLook = 64;

std::shared_ptr<const LeaderTable> leader_table_of(const Node& node) {
  const auto table = std::make_shared<LeaderTable>(LeaderTable{node.partition_map(), {}});
  for (const PartitionMap::Partition& partition : table->map.partitions())
    table->by_partition.push_back(node.leader_hint_of(partition.group));
  return table;
}

}  // namespace

LeaderHint LeaderTable::of(std::optional<std::string_view> key) const {
  if (by_partition.empty() || (map.serving() > 1 && !key)) return {};
  return by_partition[map.size() == 1 ? 0 : map.partition_of(key.value_or(""))];
}

bool SummaryBoard::leaders_differ(const Node& node) {
  const LeaderTable& known = *on_loop().leaders;
  const PartitionMap& map = node.partition_map();
  if (map.epoch() != known.map.epoch() || map.size() != known.map.size()) return true;
  if (map.size() == 0) return false;
  ++looks_;
  for (std::uint32_t i = 0; i < std::min(map.size(), kLeadersPerLook); ++i) {
    const std::uint32_t partition = (looks_ * kLeadersPerLook % map.size() + i) % map.size();
    if (node.leader_of_partition(partition) != known.by_partition[partition].node) return true;
  }
  const std::uint32_t one = looks_ % map.size();
  return node.leader_hint_of(map.group_of_partition(one)).http != known.by_partition[one].http;
}

void SummaryBoard::refresh(const Node& node) {
  const PartitionSummary first = node.summary();
  auto leaders = leaders_differ(node) ? leader_table_of(node) : nullptr;
  if (!leaders && first == on_loop().first_partition) return;
  const std::lock_guard lock(mutex_);
  published_.first_partition = first;
  if (leaders) published_.leaders.swap(leaders);
  version_ = ++published_.version;
}

}  // namespace cairn::kv
