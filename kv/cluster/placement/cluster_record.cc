#include "kv/cluster/placement/cluster_record.h"

#include <algorithm>
#include <set>
#include <stdexcept>

#include "kv/cluster/placement/ring.h"
#include "kv/cluster/placement/spread.h"
#include "kv/command/codec/plain_form.h"
#include "kv/command/util/hex.h"

namespace cairn::kv {

void plain_fields(auto& f, OfType<ClusterNode> auto& x) {
  auto id = static_cast<std::uint32_t>(x.id);
  f(id, x.generation, x.incarnation, x.state, x.learner, counted<std::uint8_t>(x.peer));
  if constexpr (!std::is_const_v<std::remove_reference_t<decltype(x)>>) x.id = id;
}
void plain_fields(auto& f, OfType<WantedGroup> auto& x) {
  f(counted<std::uint8_t>(x.voters), counted<std::uint16_t>(x.learners));
}
void plain_fields(auto& f, OfType<ClusterRecord> auto& x) {
  f(x.epoch, x.cluster_id, x.hash.id, x.hash.seed, x.replicas, counted<std::uint16_t>(x.nodes),
    x.groups);
}
void plain_fields(auto& f, OfType<PartitionMap::Partition> auto& x) {
  f(x.group, x.intervals, x.epoch, x.changed_at, x.joined_at);
}
void plain_fields(auto& f, OfType<Move> auto& x) {
  f(x.from, x.to, x.ranges, x.cancelled, x.copied_bytes, x.obstacle);
}

namespace {

constexpr std::uint16_t kVersion = 1;
/// The format version in which a RecordExtension follows the record.
constexpr std::uint16_t kExtendedVersion = 2;
/// The format version in which a HealingExtension follows the record.
constexpr std::uint16_t kHealingVersion = 3;
/// The format version that holds Move::percent, followed by a whole record of an earlier version.
constexpr std::uint16_t kProgressVersion = 4;

bool printable(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c < 0x7f; });
}

bool valid_node(const ClusterNode& node) {
  using State = ClusterNode::State;
  const bool state = node.state == State::kJoining || node.state == State::kActive ||
                     node.state == State::kLeaving;
  return node.id != 0 && node.id <= kNodeNumberMax && state &&
         node.peer.size() <= kNodeAddressBytesMax && printable(node.peer) && valid_zone(node.zone);
}

bool valid_group(const ClusterRecord& record, const WantedGroup& group) {
  if (group.voters.empty() || group.voters.size() > kReplicasMax) return false;
  if (group.learners.size() > kNodesMax) return false;
  std::set<NodeNumber> seen;
  const auto fits = [&](raft::NodeId member, bool learner) {
    const ClusterNode* node = record.node(node_of(member));
    return node != nullptr && node->member() == member && node->learner == learner &&
           node->state != ClusterNode::State::kLeaving && seen.insert(node->id).second;
  };
  return std::all_of(group.voters.begin(), group.voters.end(),
                     [&](raft::NodeId m) { return fits(m, false); }) &&
         std::all_of(group.learners.begin(), group.learners.end(),
                     [&](raft::NodeId m) { return fits(m, true); });
}

bool valid_move(const ClusterRecord& record, const PartitionMap& map, const Move& move) {
  if (move.from >= map.serving() || move.to > map.serving() || move.from == move.to ||
      move.receiver() >= record.groups.size() || move.obstacle.size() > kObstacleBytesMax ||
      move.percent >= 100 || move.ranges.empty() || !is_ordered(move.ranges))
    return false;
  const HashRanges& owned = map.partitions()[move.from].intervals;
  const bool may_empty = move.from + 1 == map.serving() && move.to < move.from;
  return without(move.ranges, owned).empty() && (may_empty || !without(owned, move.ranges).empty());
}

bool valid_resharding(const ClusterRecord& record) {
  const Resharding& state = record.resharding;
  if (!state.map) return state == Resharding();
  if (state.map->hash() != record.hash || state.map->size() >= record.groups.size() ||
      state.founders.size() + 2 > record.groups.size() || state.wanted > kPartitionsMax)
    return false;
  raft::GroupId group = kMetadataGroup;
  for (const PartitionMap::Partition& partition : state.map->partitions())
    if (partition.group != ++group || !is_ordered(partition.intervals)) return false;
  for (const std::vector<raft::NodeId>& voters : state.founders)
    if (voters.empty() || voters.size() > kReplicasMax) return false;
  return !state.move || (state.wanted != 0 && valid_move(record, *state.map, *state.move));
}

/// What feature level 5 adds to the cluster record. Empty `partitions` means that no map is stored.
struct RecordExtension {
  Resharding state{};
  std::uint32_t map_epoch = 0;
  Revision complete_from = 0;
  std::vector<PartitionMap::Partition> partitions{};
  std::vector<std::string> zones{};  // by node
  friend void plain_fields(auto& f, OfType<RecordExtension> auto& x) {
    f(x.map_epoch, x.complete_from, x.partitions, x.state.wanted, x.state.moves_done, x.state.move,
      x.state.founders, x.state.surplus, x.zones);
  }
};

/// What kHealingLevel adds to the RecordExtension.
struct HealingExtension {
  RecordExtension earlier{};
  std::vector<NodeNumber> vacated{};  // in ascending order
  friend void plain_fields(auto& f, OfType<HealingExtension> auto& x) { f(x.earlier, x.vacated); }
};

std::string encode_extension(const ClusterRecord& record) {
  RecordExtension extension{record.resharding};
  if (const std::optional<PartitionMap>& map = record.resharding.map) {
    extension.map_epoch = map->epoch();
    extension.complete_from = map->complete_from();
    extension.partitions.assign(map->partitions().begin(), map->partitions().end());
  }
  for (const ClusterNode& node : record.nodes) extension.zones.push_back(node.zone);
  if (!record.spreads) return to_plain_form(extension);
  HealingExtension healing{std::move(extension)};
  for (const ClusterNode& node : record.nodes)
    if (node.vacated) healing.vacated.push_back(node.id);
  return to_plain_form(healing);
}

std::optional<RecordExtension> decode_healing(std::string_view bytes, ClusterRecord& record) {
  std::optional<HealingExtension> healing = from_plain_form<HealingExtension>(bytes);
  if (!healing) return std::nullopt;
  record.spreads = true;
  auto next = healing->vacated.begin();
  for (ClusterNode& node : record.nodes) {
    node.vacated = next != healing->vacated.end() && *next == node.id;
    if (node.vacated) ++next;
  }
  if (next != healing->vacated.end()) return std::nullopt;
  return std::move(healing->earlier);
}

bool decode_extension(std::uint16_t version, std::string_view bytes, ClusterRecord& record) {
  std::optional<RecordExtension> extension = version == kHealingVersion
                                                 ? decode_healing(bytes, record)
                                                 : from_plain_form<RecordExtension>(bytes);
  if (!extension || extension->zones.size() != record.nodes.size()) return false;
  for (std::size_t i = 0; i < record.nodes.size(); ++i) record.nodes[i].zone = extension->zones[i];
  record.resharding = std::move(extension->state);
  if (!extension->partitions.empty()) {
    auto map = PartitionMap::make(extension->map_epoch, record.hash,
                                  std::move(extension->partitions), extension->complete_from);
    if (!map) return false;
    record.resharding.map = std::move(*map);
  }
  return record.level() != kFirstLevel;
}

/// Builds a group from the member ids of `voters` and of the learners among `with_learners`.
WantedGroup wanted_group(const ClusterRecord& record, const std::vector<raft::NodeId>& voters,
                         const std::vector<raft::NodeId>& with_learners) {
  WantedGroup group;
  for (const raft::NodeId id : voters) group.voters.push_back(record.node(id)->member());
  for (const raft::NodeId id : with_learners)
    if (record.node(id)->learner) group.learners.push_back(record.node(id)->member());
  return group;
}

std::vector<raft::NodeId> first_nodes(const std::vector<PlacementNode>& nodes) {
  std::vector<raft::NodeId> first;
  for (const PlacementNode& node : nodes)
    if (first.size() < kMetadataMembersMax) first.push_back(node.id);
  return first;
}

/// Returns `nodes` without the vacated ones, if the rest suffices. Otherwise it drops as many empty
/// vacated nodes as it can, so that no replica moves from one dead node to another.
std::vector<PlacementNode> usable_nodes(const std::vector<PlacementNode>& nodes,
                                        const ClusterRecord& record, const ReplicaTable& present,
                                        const auto& suffice) {
  const auto is_vacated = [&](const PlacementNode& node) { return record.node(node.id)->vacated; };
  std::vector<PlacementNode> usable = nodes;
  if (std::erase_if(usable, is_vacated) == 0 || suffice(usable)) return usable;
  usable = nodes;
  for (const PlacementNode& node : nodes) {
    const auto has_it = [&](const auto& row) { return std::ranges::count(row, node.id) != 0; };
    if (!is_vacated(node) || std::ranges::any_of(present, has_it)) continue;
    std::vector<PlacementNode> rest = usable;
    std::erase_if(rest, [&](const PlacementNode& other) { return other.id == node.id; });
    if (suffice(rest)) usable = std::move(rest);
  }
  return usable;
}

std::vector<raft::NodeId> metadata_row(const std::vector<PlacementNode>& nodes,
                                       const ClusterRecord& record, const ReplicaTable& present) {
  const auto usable = usable_nodes(nodes, record, present, [&](const auto& some) {
    return suffice_for_metadata(some, nodes, record.replicas);
  });
  return spread(usable, present, 1, safest_width(usable, kMetadataMembersMax)).front();
}

ReplicaTable partition_rows(const std::vector<PlacementNode>& nodes, const ClusterRecord& record,
                            const ReplicaTable& present) {
  const std::size_t width = std::min<std::size_t>(record.replicas, nodes.size());
  const auto usable = usable_nodes(nodes, record, present, [&](const auto& some) {
    return some.size() >= width &&
           replicas_per_zone(some, width) == replicas_per_zone(nodes, width);
  });
  const std::size_t busy = record.busy_partitions();
  ReplicaTable table = spread(usable, present, busy, record.replicas);
  // A partition that is being emptied stays where it is until its keys have gone.
  for (std::size_t idle = std::max<std::size_t>(busy, record.partition_map().serving());
       idle < table.size(); ++idle)
    table[idle] = table[idle % busy];
  return table;
}

/// Returns the nodes of each group, beginning with the metadata group.
ReplicaTable table_on(const std::vector<PlacementNode>& nodes, const ClusterRecord& record) {
  ReplicaTable table;
  if (record.level() == kFirstLevel) {
    table = place(nodes, record.partitions(), record.replicas, {.hash = record.hash});
    table.insert(table.begin(), first_nodes(nodes));
    return table;
  }
  for (const WantedGroup& group : record.groups) {
    table.emplace_back();
    for (const auto* members : {&group.voters, &group.learners})
      for (const raft::NodeId member : *members) table.back().push_back(node_of(member));
  }
  const std::vector<raft::NodeId> metadata = metadata_row(nodes, record, {table.front()});
  table.erase(table.begin());
  table = partition_rows(nodes, record, table);
  table.insert(table.begin(), metadata);
  return table;
}

}  // namespace

const ClusterNode* ClusterRecord::node(NodeNumber id) const {
  const auto at = std::lower_bound(nodes.begin(), nodes.end(), id,
                                   [](const ClusterNode& n, NodeNumber i) { return n.id < i; });
  return at != nodes.end() && at->id == id ? &*at : nullptr;
}

bool ClusterRecord::wants(raft::GroupId group, raft::NodeId member) const {
  if (group >= groups.size()) return false;
  const WantedGroup& wanted = groups[group];
  const auto in = [member](const std::vector<raft::NodeId>& list) {
    return std::find(list.begin(), list.end(), member) != list.end();
  };
  return in(wanted.voters) || in(wanted.learners);
}

std::size_t ClusterRecord::busy_partitions() const {
  if (!resharding.map) return partitions();
  return std::min<std::size_t>(
      resharding.wanted != 0 ? resharding.wanted : resharding.map->serving(), groups.size() - 1);
}

bool ClusterRecord::has_zones() const {
  return std::ranges::any_of(nodes, [](const ClusterNode& n) { return !n.zone.empty(); });
}

bool ClusterRecord::settled() const {
  return std::all_of(nodes.begin(), nodes.end(),
                     [](const ClusterNode& n) { return n.state == ClusterNode::State::kActive; });
}

std::string cluster_text(std::uint64_t cluster_id) {
  return padded_hex(cluster_id);
}

bool valid_cluster_record(const ClusterRecord& record) {
  if (record.epoch == 0 || record.cluster_id == 0 || record.hash.id != kHashXxh3) return false;
  if (record.replicas == 0 || record.replicas > kReplicasMax) return false;
  if (record.nodes.empty() || record.nodes.size() > kNodesMax) return false;
  if (record.groups.size() < 2 || record.groups.size() > kPartitionsMax + 1) return false;
  if (!valid_resharding(record)) return false;
  for (std::size_t i = 0; i < record.nodes.size(); ++i) {
    if (!valid_node(record.nodes[i]) || (record.nodes[i].vacated && !record.spreads)) return false;
    if (i > 0 && record.nodes[i].id <= record.nodes[i - 1].id) return false;
  }
  return std::all_of(record.groups.begin(), record.groups.end(),
                     [&](const WantedGroup& group) { return valid_group(record, group); });
}

std::string encode_cluster_record(const ClusterRecord& record) {
  if (!valid_cluster_record(record)) throw std::logic_error("not a valid cluster record");
  if (record.level() == kFirstLevel) return to_plain_form(kVersion, record);
  const std::uint16_t version = record.spreads ? kHealingVersion : kExtendedVersion;
  const std::uint8_t percent = record.resharding.move ? record.resharding.move->percent : 0;
  return (percent != 0 ? to_plain_form(kProgressVersion, percent) : std::string()) +
         to_plain_form(version, record) + encode_extension(record);
}

Command set_cluster_command(const ClusterRecord& record) {
  Command command;
  command.kind = CommandKind::kSetCluster;
  command.epoch = PartitionMap::kFoundingEpoch;
  command.record = encode_cluster_record(record);
  if (record.level() != kFirstLevel) command.level = record.level();
  return command;
}

boost::system::result<ClusterRecord> decode_cluster_record(std::string_view bytes) {
  if (bytes.size() > kClusterRecordBytesMax) return CommandError::kMalformed;
  std::uint16_t version = 0;
  ClusterRecord record;
  PlainReader read(bytes);
  read(version);
  if (version > kProgressVersion) return CommandError::kNewerVersion;
  std::uint8_t percent = 0;
  if (version == kProgressVersion) {
    read(percent, version);
    if (percent == 0 || version > kHealingVersion) return CommandError::kMalformed;
  }
  read(record);
  const bool whole = version == kVersion
                         ? read.done()
                         : read.ok() && decode_extension(version, read.rest(), record);
  if (record.resharding.move)
    record.resharding.move->percent = percent;
  else if (percent != 0)
    return CommandError::kMalformed;
  if (version == 0 || !whole || !valid_cluster_record(record)) return CommandError::kMalformed;
  return record;
}

void place_groups(ClusterRecord& record) {
  std::vector<PlacementNode> voters, all;
  for (const ClusterNode& node : record.nodes) {
    if (node.state == ClusterNode::State::kLeaving) continue;
    all.push_back({node.id, node.zone, {}});
    if (!node.learner) voters.push_back({node.id, node.zone, {}});
  }
  const ReplicaTable table = table_on(voters, record);
  const ReplicaTable wide = all.size() == voters.size() ? table : table_on(all, record);
  for (std::size_t group = 0; group < table.size(); ++group)
    record.groups[group] = wanted_group(record, table[group], wide[group]);
}

}  // namespace cairn::kv
