#include "kv/client/routes.h"

#include <algorithm>
#include <utility>

#include "kv/native_protocol/routing.h"

namespace cairn::kv::client {
namespace {

constexpr std::size_t kAllPartitionsLane = 0, kLeaderlessLane = 1, kFirstPartitionLane = 2;

bool needs_no_leader(const Call& call) {
  const ReadOptions* read = door::read_options_of(call.request);
  return read != nullptr && read->consistency != Consistency::kLinearizable &&
         read->consistency != Consistency::kLease;
}

bool has_one_partition(const Call& call) {
  if (call.general) return std::holds_alternative<Txn>(call.general->request);
  return !std::holds_alternative<ScanOptions>(call.request.body) &&
         !std::holds_alternative<door::RemovePrefix>(call.request.body);
}

}  // namespace

ClientRoutes::ClientRoutes(const ClientOptions& options, std::vector<std::string> endpoints,
                           Dial dial, std::function<std::uint64_t()> random)
    : options_(options), dial_(std::move(dial)), random_(std::move(random)) {
  for (const std::string& endpoint : endpoints) door_at(endpoint).configured = true;
}

SessionScope ClientRoutes::locate(Call& call) const {
  if (const std::uint32_t epoch = map_.partition_map.epoch(); call.map_epoch != epoch) {
    call.map_epoch = epoch;
    call.partition = call.general ? door::partition_for(call.general->request, map_)
                                  : door::partition_for(call.request, map_);
    if (call.partition >= partitions()) call.partition = 0;  // It has left the map.
  }
  return {call.partition, gained_in_[call.partition]};
}

Door& ClientRoutes::door_at(const std::string& address) {
  for (const auto& door : doors_)
    if (door->address == address) return *door;
  doors_.push_back(std::make_unique<Door>(address, Breaker(options_.breaker, random_())));
  return *doors_.back();
}

Door* ClientRoutes::door_of_node(NodeNumber node) {
  Door* found = nullptr;
  for (const auto& door : doors_) {
    if (door->node != node || node == 0) continue;
    // The same node may be known by two addresses: one that answers is better.
    if (found == nullptr || (found->links.empty() && !door->links.empty())) found = door.get();
  }
  return found;
}

Door* ClientRoutes::door_of(const Link& link) {
  for (const auto& door : doors_)
    for (const auto& one : door->links)
      if (one.get() == &link) return door.get();
  return nullptr;
}

void ClientRoutes::adopt(const PartitionMap& next) {
  gained_in_.resize(next.size(), next.epoch());
  const auto before = map_.partition_map.partitions();
  for (std::size_t p = 0; p < std::min(partitions(), next.size()); ++p)
    if (!without(next.partitions()[p].intervals, before[p].intervals).empty())
      gained_in_[p] = next.epoch();
  map_.partition_map = next;
  map_.partitions.resize(next.size());
  while (lanes_.size() < kFirstPartitionLane + partitions())
    lanes_.emplace_back(options_.breaker, random_());
}

bool ClientRoutes::learn(ClusterMap map) {
  if (map.partitions.empty() || (mapped() && map.cluster_id != map_.cluster_id)) return false;
  map_.cluster_id = map.cluster_id;
  const auto age = map.partition_map.epoch() <=> map_.partition_map.epoch();
  if (!mapped() || std::is_gt(age))
    adopt(map.partition_map);
  else if (std::is_eq(age) && map.partitions.size() != partitions())
    return false;
  // Each node tells what it knows: of who leads, the newest term is right; of the members, the
  // newest record.
  for (std::size_t p = 0; p < std::min(map.partitions.size(), map_.partitions.size()); ++p) {
    ClusterMap::Partition& mine = map_.partitions[p];
    ClusterMap::Partition& theirs = map.partitions[p];
    if (theirs.leader != 0 && theirs.term >= mine.term) {
      if (theirs.term > mine.term) lanes_[kFirstPartitionLane + p].hasten();
      mine.leader = theirs.leader;
      mine.term = theirs.term;
    }
    if (map.epoch >= map_.epoch) mine.replicas = std::move(theirs.replicas);
  }
  if (map.epoch >= map_.epoch) {
    map_.epoch = map.epoch;
    map_.doors = std::move(map.doors);
  }
  for (const ClusterMap::Door& told : map_.doors) {
    Door& door = door_at(told.address);
    if (door.node == 0) door.node = told.node;
  }
  // Where nobody is any more.
  std::erase_if(doors_, [this](const std::unique_ptr<Door>& door) {
    const auto told = [&](const ClusterMap::Door& d) { return d.address == door->address; };
    return !door->configured && door->links.empty() &&
           std::none_of(map_.doors.begin(), map_.doors.end(), told);
  });
  return true;
}

void ClientRoutes::learn_node(Link& link, NodeNumber node) {
  Door* const door = door_of(link);
  if (door == nullptr) return;
  door->node = node;
  door->failures = 0;
  door->dial_after = door->avoid_until = Micros{0};
  door->last_failure.clear();
}

void ClientRoutes::redirected(std::uint32_t partition, NodeNumber node, NodeNumber leader) {
  if (partition >= map_.partitions.size()) return;
  ClusterMap::Partition& p = map_.partitions[partition];
  if (leader != 0 && leader != node)
    p.leader = leader;
  else if (p.leader == node)
    p.leader = 0;
}

void ClientRoutes::avoid(Link& link, Micros until) {
  if (Door* const door = door_of(link)) door->avoid_until = until;
  for (ClusterMap::Partition& p : map_.partitions)
    if (p.leader == link.node()) p.leader = 0;
}

void ClientRoutes::trust_again(Link& link) {
  link.set_suspect(false);
  Door* const door = door_of(link);
  if (door == nullptr) return;
  door->avoid_until = Micros{0};
  door->breaker.reset();
}

bool ClientRoutes::find_alternative(const Link& link, Micros now) {
  for (const auto& door : doors_) {
    if (door->node == link.node() || now < door->avoid_until) continue;
    if (std::ranges::any_of(door->links, [](const auto& other) { return other->has_room(0); }))
      return true;
    want(*door, now);
  }
  return false;
}

void ClientRoutes::took(Link& link, Micros duration) {
  Door* const door = door_of(link);
  if (door == nullptr) return;
  const double us = std::max(1.0, static_cast<double>(duration.count()));
  door->answer_us = door->answer_us == 0 ? us : door->answer_us + (us - door->answer_us) / 16;
}

// --- choosing ----------------------------------------------------------------------------------

void ClientRoutes::want(Door& door, Micros now) {
  const auto in_use = std::count_if(door.links.begin(), door.links.end(),
                                    [](const auto& link) { return !link->retired(); });
  if (std::cmp_greater_equal(in_use, options_.connections_per_node) || now < door.dial_after)
    return;
  if (auto link = dial_(door)) door.links.push_back(std::move(link));
}

Link* ClientRoutes::link_of(Door& door, Search& search) {
  if (search.now < door.avoid_until) return nullptr;
  if (!search.passes_breakers && !door.breaker.admits(search.now)) {
    search.turned_away = true;
    return nullptr;
  }
  want(door, search.now);
  Link* best = nullptr;
  for (const auto& link : door.links)
    if (link->has_room(search.bytes) && (best == nullptr || link->in_flight() < best->in_flight()))
      best = link.get();
  return best;
}

Link* ClientRoutes::any(Search& search) {
  // One that is up; only if there is none are others dialled.
  for (const bool dial : {false, true}) {
    for (std::size_t i = 0; i < doors_.size(); ++i) {
      Door& door = *doors_[(turn_ + i) % doors_.size()];
      if (door.links.empty() && !dial) continue;
      if (Link* const link = link_of(door, search)) {
        turn_ = (turn_ + i + 1) % doors_.size();
        return link;
      }
    }
  }
  return nullptr;
}

Link* ClientRoutes::replica(const ClusterMap::Partition& partition, Search& search) {
  Link* best = nullptr;
  double best_us = 0;
  const std::size_t count = partition.replicas.size();
  const std::size_t first = turn_++;
  for (std::size_t i = 0; i < count; ++i) {
    Door* const door = door_of_node(partition.replicas[(first + i) % count]);
    Link* const link = door != nullptr ? link_of(*door, search) : nullptr;
    if (link == nullptr) continue;
    if (options_.read_from == ReadFrom::kRoundRobin) return link;
    // A door without an answer yet is tried before it is judged.
    if (best == nullptr || door->answer_us < best_us) {
      best = link;
      best_us = door->answer_us;
    }
  }
  return best;
}

ClientRoutes::Choice ClientRoutes::pick(const Call& call, std::size_t bytes, Micros now) {
  if (!mapped()) return {};
  Search search{bytes, now, call.passes_breakers()};
  if (!search.passes_breakers && !lanes_[lane(call)].admits(now)) return {nullptr, true};
  Link* link = nullptr;
  // A call for one node waits for a connection that is being made. If there can be none, another
  // node refuses it in words.
  if (Door* const door =
          call.general && call.general->node != 0 ? door_of_node(call.general->node) : nullptr) {
    link = link_of(*door, search);
    for (const auto& slow : door->links)
      if (link == nullptr && slow->is_suspect() && !slow->owes_ping() && slow->has_room(bytes))
        link = slow.get();
    if (link != nullptr || (!door->links.empty() && now >= door->avoid_until))
      return {link, link == nullptr && search.turned_away};
  }
  const ClusterMap::Partition& partition = map_.partitions[call.partition];
  if (needs_no_leader(call) && options_.read_from != ReadFrom::kLeader)
    link = replica(partition, search);
  if (link == nullptr && partition.leader != 0)
    if (Door* const door = door_of_node(partition.leader)) link = link_of(*door, search);
  if (link == nullptr) link = any(search);
  return {link, link == nullptr && search.turned_away};
}

// --- breakers ----------------------------------------------------------------------------------

std::size_t ClientRoutes::lane(const Call& call) const {
  if (needs_no_leader(call)) return kLeaderlessLane;
  return has_one_partition(call) ? kFirstPartitionLane + call.partition : kAllPartitionsLane;
}

void ClientRoutes::count_attempt(Call& call, const Link& link) {
  if (call.passes_breakers()) return;
  call.node_breaker = &door_of(link)->breaker;
  call.lane_breaker = &lanes_[lane(call)];
  call.node_breaker->begin();
  call.lane_breaker->begin();
}

std::size_t ClientRoutes::breakers_open() const {
  std::size_t open = 0;
  for (const auto& door : doors_) open += door->breaker.closed() ? 0 : 1;
  for (const Breaker& breaker : lanes_) open += breaker.closed() ? 0 : 1;
  return open;
}

}  // namespace cairn::kv::client
