// Reads the answers to GET /v1/cluster and GET /v1/node of any release, as far as they bear on
// health. What an answer lacks keeps its default.
#pragma once

#include <boost/json.hpp>

#include "cairn/kv/members.h"
#include "cairn/kv/status.h"

namespace cairn::tools {

[[nodiscard]] kv::ClusterView cluster_in(const boost::json::object& answer);
[[nodiscard]] kv::NodeStatus status_in(const boost::json::object& answer);
/// Reads the member "resharding" of a cluster.
[[nodiscard]] kv::ReshardingView resharding_in(const boost::json::object& change);

}  // namespace cairn::tools
