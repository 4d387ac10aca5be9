#include "kv/cluster/placement/spread.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>

#include "kv/cluster/placement/cluster_record.h"

namespace cairn::kv {
namespace {

/// Returns how many of `width` replicas the fullest zone has to hold.
std::size_t zone_limit(const std::vector<std::uint32_t>& zones, std::size_t width) {
  std::vector<std::size_t> sizes(zones.size());
  for (const std::uint32_t zone : zones) ++sizes[zone];
  for (std::size_t limit = 1;; ++limit) {
    std::size_t room = 0;
    for (const std::size_t size : sizes) room += std::min(size, limit);
    if (room >= width) return limit;
  }
}

/// Spreads replicas and leaders over the nodes. A node is named by its index in the list, and the
/// first node of a row is its leader.
class Spreader {
 public:
  using Row = std::vector<std::size_t>;

  Spreader(const std::vector<PlacementNode>& nodes, std::size_t replicas)
      : zones_(zone_numbers(nodes)),
        width_(std::min(replicas, nodes.size())),
        zone_limit_(zone_limit(zones_, width_)),
        held_(nodes.size()),
        led_(nodes.size()) {}

  /// Trims or fills each row to `width_` replicas, and counts them in `held_`.
  void complete(std::span<Row> rows) {
    for (const Row& row : rows)
      for (const std::size_t node : row) ++held_[node];
    for (Row& row : rows) trim(row);
    for (Row& row : rows) {
      while (row.size() < width_) {
        row.push_back(lightest_for(row).value());
        ++held_[row.back()];
      }
    }
  }

  /// Balances the replicas. Nodes above the average lose replicas first, so that hardly any node
  /// both loses and gains some.
  void even_replicas(std::span<Row> rows) {
    const std::size_t average = rows.size() * width_ / held_.size();
    for (const std::size_t kept : {average + 1, average, std::size_t{0}}) {
      for (bool moved = true; std::exchange(moved, false);)
        for (auto row = rows.rbegin(); row != rows.rend(); ++row) moved |= move_replica(*row, kept);
    }
  }

  /// Evens out the leaders. The last rows are the newest, so their leaders change first.
  void even_leaders(std::span<Row> rows) {
    for (const Row& row : rows) ++led_[row.front()];
    for (bool moved = true; std::exchange(moved, false);) {
      for (auto row = rows.rbegin(); row != rows.rend(); ++row) {
        const std::size_t idlest = std::ranges::min(*row, {}, [this](auto n) { return led_[n]; });
        if (led_[idlest] + 1 >= led_[row->front()]) continue;
        make_leader(*row, idlest);
        moved = true;
      }
      for (std::size_t node = 0; node < led_.size() && !moved; ++node)
        moved = pass_lead_on(rows, node);
    }
  }

 private:
  [[nodiscard]] std::size_t in_zone_of(std::size_t node, const Row& row) const {
    std::size_t count = 0;
    for (const std::size_t other : row) count += zones_[other] == zones_[node] ? 1 : 0;
    return count;
  }

  [[nodiscard]] std::optional<std::size_t> lightest_for(const Row& row) const {
    std::optional<std::size_t> best;
    for (std::size_t node = 0; node < held_.size(); ++node)
      if ((!best || held_[node] < held_[*best]) && !std::ranges::contains(row, node) &&
          in_zone_of(node, row) < zone_limit_)
        best = node;
    return best;
  }

  void trim(Row& row) {
    const auto burden = [&](std::size_t node) {
      return std::pair(in_zone_of(node, row) > zone_limit_, held_[node]);
    };
    while (!row.empty()) {
      const std::size_t worst = *std::ranges::max_element(row.rbegin(), row.rend(), {}, burden);
      if (row.size() <= width_ && !burden(worst).first) return;
      std::erase(row, worst);
      --held_[worst];
    }
  }

  /// Moves a replica from a node that holds more than `kept` to a node that holds at least two
  /// fewer.
  bool move_replica(Row& row, std::size_t kept) {
    Row givers(row.rbegin(), row.rend());
    std::ranges::stable_sort(givers, [this](auto a, auto b) { return held_[a] > held_[b]; });
    for (const std::size_t giver : givers) {
      if (held_[giver] <= kept) break;
      Row rest = row;
      std::erase(rest, giver);
      const std::size_t taker = lightest_for(rest).value_or(giver);
      if (held_[taker] + 1 >= held_[giver]) continue;
      --held_[giver];
      ++held_[taker];
      row = std::move(rest);
      row.push_back(taker);
      return true;
    }
    return false;
  }

  void make_leader(Row& row, std::size_t node) {
    --led_[row.front()];
    ++led_[node];
    std::iter_swap(row.begin(), std::ranges::find(row, node));
  }

  /// Moves one leadership from `start` to a node that leads at least two groups fewer, by changing
  /// the leaders along the shortest chain of rows between the two nodes.
  bool pass_lead_on(std::span<Row> rows, std::size_t start) {
    if (std::ranges::min(led_) + 1 >= led_[start]) return false;
    std::vector<std::vector<Row*>> rows_of(led_.size());
    for (Row& row : rows) rows_of[row.front()].push_back(&row);
    std::vector<Row*> reached_by(led_.size());
    std::vector<std::size_t> queue{start};
    for (std::size_t i = 0; i < queue.size(); ++i) {
      std::size_t node = queue[i];
      if (led_[node] + 1 < led_[start]) {
        while (Row* const row = reached_by[node])
          make_leader(*row, std::exchange(node, row->front()));
        return true;
      }
      for (Row* const row : rows_of[node]) {
        for (const std::size_t next : *row) {
          if (next == start || reached_by[next] != nullptr) continue;
          reached_by[next] = row;
          queue.push_back(next);
        }
      }
    }
    return false;
  }

  const std::vector<std::uint32_t> zones_;
  const std::size_t width_, zone_limit_;
  std::vector<std::size_t> held_, led_;
};

}  // namespace

ReplicaTable spread(const std::vector<PlacementNode>& nodes, const ReplicaTable& present,
                    std::size_t busy, std::size_t replicas) {
  ReplicaTable table(present.size());
  if (nodes.empty() || replicas == 0) return table;
  std::map<raft::NodeId, std::size_t> places;
  for (std::size_t i = 0; i < nodes.size(); ++i) places[nodes[i].id] = i;
  std::vector<Spreader::Row> rows(present.size());
  for (std::size_t i = 0; i < rows.size(); ++i)
    for (const raft::NodeId id : present[i])
      if (places.contains(id)) rows[i].push_back(places[id]);

  const auto busy_rows = std::span(rows).first(std::min(busy, rows.size()));
  Spreader spreader(nodes, replicas);
  spreader.complete(busy_rows);
  spreader.even_replicas(busy_rows);
  spreader.even_leaders(busy_rows);
  spreader.complete(std::span(rows).subspan(busy_rows.size()));

  for (std::size_t i = 0; i < rows.size(); ++i)
    for (const std::size_t node : rows[i]) table[i].push_back(nodes[node].id);
  return table;
}

std::size_t safest_width(const std::vector<PlacementNode>& nodes, std::size_t most) {
  const std::vector<std::uint32_t> zones = zone_numbers(nodes);
  for (std::size_t width = std::min(most, nodes.size()); width > 0; --width)
    if (2 * zone_limit(zones, width) < width) return width;
  return most;
}

std::size_t replicas_per_zone(const std::vector<PlacementNode>& nodes, std::size_t width) {
  return zone_limit(zone_numbers(nodes), std::min(width, nodes.size()));
}

bool suffice_for_metadata(const std::vector<PlacementNode>& some,
                          const std::vector<PlacementNode>& all, std::size_t replicas) {
  constexpr std::size_t kSurvivesOne = 3;
  const auto zones = [](const std::vector<PlacementNode>& nodes) {
    const std::vector<std::uint32_t> numbers = zone_numbers(nodes);
    return std::set(numbers.begin(), numbers.end()).size();
  };
  return some.size() >=
             std::min(std::clamp(replicas, kSurvivesOne, kMetadataMembersMax), all.size()) &&
         zones(some) >= std::min(kSurvivesOne, zones(all));
}

}  // namespace cairn::kv
