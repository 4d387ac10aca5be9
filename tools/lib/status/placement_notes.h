// What /v1/cluster says about zones and the load of nodes. It is pure.
#pragma once

#include <boost/json.hpp>
#include <string>
#include <vector>

namespace cairn::tools {

[[nodiscard]] bool has_zones(const boost::json::object& cluster);

/// Names the nodes that hold little or nothing, and a number of partitions that would use them.
/// Returns nothing if more partitions would not help.
[[nodiscard]] std::string advice_on_partitions(const boost::json::object& cluster);
/// Does the same for the cluster as it will be once nodes are added, given that request and its
/// plan.
[[nodiscard]] std::string advice_on_partitions(const boost::json::object& cluster,
                                               const boost::json::object& change,
                                               const boost::json::object& plan);

/// Names each learner that lacks some partitions, and so could not restore the cluster alone.
[[nodiscard]] std::vector<std::string> notes_on_learners(const boost::json::object& cluster);

/// Warns if, after a plan that removes nodes or gives them zones, some zone must not fail.
[[nodiscard]] std::string warning_on_zones(const boost::json::object& cluster,
                                           const boost::json::object& change,
                                           const boost::json::object& plan);

/// Returns the warnings of a plan, as lines for people.
[[nodiscard]] std::string warnings_text(const boost::json::object& plan);

}  // namespace cairn::tools
