// A whole cluster on one page: what /v1/cluster of one node and /v1/node of each say together, and
// what kv/command/requests/health.h makes of it. Pure.
#pragma once

#include <boost/json.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kv/command/requests/health.h"

namespace cairn::tools {

/// A node as it was asked.
struct AskedNode {
  std::uint64_t id = 0;
  std::string http, peer;  // its addresses
  std::string link;  // as the node sees it that gave /v1/cluster: "self" "up" "down" "refused"
  std::string membership;      // "active" "joining" "leaving"
  std::string error;           // why it gave no status; empty: it did
  boost::json::object status;  // of GET /v1/node
};

struct ClusterPage {
  std::string cluster_id;
  std::uint64_t partitions = 0;
  std::int64_t failures_tolerated = 0;  // the least of all partitions; -1: some have no majority
  std::vector<AskedNode> nodes;
  std::vector<std::string> problems;  // somebody has to do something
  std::vector<std::string> notes;     // worth knowing: what is under way, versions that differ
  std::uint64_t undecided = 0;        // transactions, once for each partition where they hold locks
  std::uint64_t oldest_undecided_ms = 0;
  std::optional<std::uint64_t> zone_failures_tolerated;  // if there are zones
  boost::json::value resharding;                         // as in /v1/cluster
  kv::ClusterView view;

  [[nodiscard]] bool healthy() const { return problems.empty(); }
};

using kv::health::age_text;
using kv::health::size_text;

[[nodiscard]] ClusterPage make_cluster_page(const boost::json::object& cluster,
                                            std::vector<AskedNode> nodes);
[[nodiscard]] std::string page_text(const ClusterPage& page);
/// Lists each user's resources, by the node that counts most. It is empty without users.
[[nodiscard]] std::string users_text(const ClusterPage& page);
[[nodiscard]] boost::json::object page_json(const ClusterPage& page);

}  // namespace cairn::tools
