#include "tools/bench/workloads/cycles.h"

#include <algorithm>
#include <deque>
#include <numeric>
#include <tuple>
#include <utility>

namespace cairn::tools::bench {

EdgeGraph::EdgeGraph(std::size_t nodes, std::vector<Edge> edges)
    : nodes_(nodes), edges_(std::move(edges)), first_(nodes + 1) {
  std::sort(edges_.begin(), edges_.end(), [](const Edge& a, const Edge& b) {
    return std::tie(a.from, a.kind, a.to) < std::tie(b.from, b.kind, b.to);
  });
  for (const Edge& edge : edges_) ++first_[edge.from + 1];
  std::partial_sum(first_.begin(), first_.end(), first_.begin());
}

std::span<const Edge> EdgeGraph::edges_from(std::uint32_t node) const {
  return std::span(edges_).subspan(first_[node], first_[node + 1] - first_[node]);
}

/// Searches depth first with a stack of its own, since a path may be millions of nodes long.
std::optional<std::uint32_t> EdgeGraph::node_on_a_cycle(unsigned kinds) const {
  enum class State : std::uint8_t { kNew, kOnPath, kDone };
  std::vector<State> states(nodes_, State::kNew);
  std::vector<std::pair<std::uint32_t, std::size_t>> path;  // a node and its next edge
  for (std::uint32_t root = 0; root < nodes_; ++root) {
    if (states[root] == State::kNew) path.emplace_back(root, first_[root]);
    while (!path.empty()) {
      auto& [node, next] = path.back();
      states[node] = next == first_[node + 1] ? State::kDone : State::kOnPath;
      if (states[node] == State::kDone) {
        path.pop_back();
        continue;
      }
      const Edge& edge = edges_[next++];
      if ((edge.kind & kinds) == 0) continue;
      if (states[edge.to] == State::kOnPath) return edge.to;
      if (states[edge.to] == State::kNew) path.emplace_back(edge.to, first_[edge.to]);
    }
  }
  return std::nullopt;
}

std::vector<Edge> EdgeGraph::find_cycle(unsigned kinds) const {
  const std::optional<std::uint32_t> start = node_on_a_cycle(kinds);
  if (!start) return {};
  std::vector<const Edge*> reached_by(nodes_);
  for (std::deque<std::uint32_t> queue{*start}; reached_by[*start] == nullptr; queue.pop_front()) {
    for (const Edge& edge : edges_from(queue.front())) {
      if ((edge.kind & kinds) == 0 || reached_by[edge.to] != nullptr) continue;
      reached_by[edge.to] = &edge;
      queue.push_back(edge.to);
    }
  }
  std::vector<Edge> cycle{*reached_by[*start]};
  while (cycle.back().from != *start) cycle.push_back(*reached_by[cycle.back().from]);
  std::reverse(cycle.begin(), cycle.end());
  return cycle;
}

}  // namespace cairn::tools::bench
