#include "kv/sim/workloads/precedence.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <map>
#include <utility>
#include <vector>

namespace cairn::kv::sim {

namespace {

class PrecedenceGraph {
 public:
  PrecedenceGraph(const ClusterModel& model, std::span<const AnsweredCall> calls) {
    for (const auto& [key, versions] : model.keys())
      for (std::size_t i = 1; i < versions.size(); ++i) {
        const std::size_t earlier = writer_of(versions[i - 1]);
        link(earlier, writer_of(versions[i]), "is overwritten by");
      }
    std::vector<std::size_t> vertices;
    for (const AnsweredCall& call : calls) {
      const std::size_t vertex = call.decided ? vertex_at(*call.decided) : add_vertex();
      vertices_[vertex].name = call.name;
      vertices.push_back(vertex);
      link_reads(model, call, vertex);
    }
    link_real_time(calls, vertices);
  }

  [[nodiscard]] std::string find_cycle() const {
    const std::vector<std::size_t> waiting = predecessors_left();
    for (std::size_t start = 0; start < vertices_.size(); ++start)
      if (waiting[start] != 0 && !vertices_[start].name.empty())
        if (std::string cycle = shortest_cycle(start); !cycle.empty()) return cycle;
    return {};
  }

 private:
  struct Edge {
    std::size_t to = 0;
    const char* reason = "";
  };
  /// A call or a write, or, if `name` is empty, a point in real time.
  struct Vertex {
    std::string name;
    std::vector<Edge> edges;
  };

  std::size_t add_vertex() {
    vertices_.emplace_back();
    return vertices_.size() - 1;
  }

  std::size_t vertex_at(ClusterModel::Place place) {
    const auto [known, added] = writers_.try_emplace(place, vertices_.size());
    if (added) add_vertex();
    return known->second;
  }

  std::size_t writer_of(const ClusterModel::Change& change) {
    const std::size_t vertex = vertex_at(change.decided);
    if (vertices_[vertex].name.empty()) vertices_[vertex].name = change.text();
    return vertex;
  }

  void link(std::size_t from, std::size_t to, const char* reason) {
    if (from != to) vertices_[from].edges.push_back({to, reason});
  }

  void link_reads(const ClusterModel& model, const AnsweredCall& call, std::size_t vertex) {
    for (const auto& [key, versions] : model.keys()) {
      if (!is_among(call.keys, key)) continue;
      const auto unseen =
          std::ranges::upper_bound(versions, call.saw, {}, &ClusterModel::Change::revision);
      if (unseen != versions.begin()) link(writer_of(*std::prev(unseen)), vertex, "is seen by");
      if (unseen != versions.end()) link(vertex, writer_of(*unseen), "does not see");
    }
  }

  /// Adds the real-time edges. A chain of vertices, one for each end time, replaces the edges from
  /// each call to all calls that began after it ended.
  void link_real_time(std::span<const AnsweredCall> calls, std::span<const std::size_t> vertices) {
    std::map<Time, std::size_t> moments;
    for (const AnsweredCall& call : calls) moments[call.end] = 0;
    bool first = true;
    for (auto& [time, moment] : moments) {
      moment = add_vertex();
      if (!std::exchange(first, false)) link(moment - 1, moment, "");
    }
    for (std::size_t i = 0; i < calls.size(); ++i) {
      link(vertices[i], moments.at(calls[i].end), "ended before");
      const auto later = moments.lower_bound(calls[i].begin);
      if (later != moments.begin()) link(std::prev(later)->second, vertices[i], "");
    }
  }

  /// Returns each vertex's in-degree after a topological sort: nonzero only on or after a cycle.
  [[nodiscard]] std::vector<std::size_t> predecessors_left() const {
    std::vector<std::size_t> waiting(vertices_.size());
    for (const Vertex& vertex : vertices_)
      for (const Edge& edge : vertex.edges) ++waiting[edge.to];
    std::vector<std::size_t> ready;
    for (std::size_t vertex = 0; vertex < waiting.size(); ++vertex)
      if (waiting[vertex] == 0) ready.push_back(vertex);
    for (std::size_t i = 0; i < ready.size(); ++i)
      for (const Edge& edge : vertices_[ready[i]].edges)
        if (--waiting[edge.to] == 0) ready.push_back(edge.to);
    return waiting;
  }

  [[nodiscard]] std::string shortest_cycle(std::size_t start) const {
    std::map<std::size_t, Edge> back;
    for (std::deque<std::size_t> queue{start}; !queue.empty() && !back.contains(start);
         queue.pop_front())
      for (const Edge& edge : vertices_[queue.front()].edges)
        if (back.try_emplace(edge.to, Edge{queue.front(), edge.reason}).second)
          queue.push_back(edge.to);
    if (!back.contains(start)) return {};
    std::string text = "the first";
    std::size_t vertex = start;
    do {
      const Edge& edge = back.at(vertex);
      vertex = edge.to;
      if (!vertices_[vertex].name.empty())
        text.insert(0, "[" + vertices_[vertex].name + "] " + edge.reason + " ");
    } while (vertex != start);
    return text;
  }

  std::vector<Vertex> vertices_;
  std::map<ClusterModel::Place, std::size_t> writers_;
};

}  // namespace

std::string find_precedence_cycle(const ClusterModel& model, std::span<const AnsweredCall> calls) {
  return PrecedenceGraph(model, calls).find_cycle();
}

}  // namespace cairn::kv::sim
