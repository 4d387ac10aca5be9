// Finds a cycle in a directed graph whose edges are of several kinds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace cairn::tools::bench {

struct Edge {
  std::uint32_t from = 0;
  std::uint32_t to = 0;
  unsigned kind = 0;  // one bit
};

class EdgeGraph {
 public:
  EdgeGraph(std::size_t nodes, std::vector<Edge> edges);

  /// Returns the edges of a short cycle made of these kinds, in order; none if there is no cycle.
  [[nodiscard]] std::vector<Edge> find_cycle(unsigned kinds) const;

 private:
  [[nodiscard]] std::span<const Edge> edges_from(std::uint32_t node) const;
  [[nodiscard]] std::optional<std::uint32_t> node_on_a_cycle(unsigned kinds) const;

  std::size_t nodes_;
  std::vector<Edge> edges_;         // sorted by origin, then by kind
  std::vector<std::size_t> first_;  // of each node's edges, and the end of the last one's
};

}  // namespace cairn::tools::bench
