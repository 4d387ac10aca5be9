// Single nodes of the cluster, found by any one of them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/kvctl/kvctl.h"
#include "tools/lib/status/cluster_page.h"

namespace cairn::tools::ctl {

/// All nodes by /v1/cluster, each asked for its status at the same time. An exit status, with the
/// error said, if no node can be reached.
[[nodiscard]] int look_at_cluster(const Context& context, ClusterPage& page);
/// These are its two steps, for a caller that waits for nodes to start. The first reports no error.
[[nodiscard]] Answer ask_for_cluster(const Context& context);
[[nodiscard]] int look_at_cluster(const Context& context, Answer answer, ClusterPage& page);

/// Replaces an answer to GET /v1/cluster by the newest view that a member among the endpoints has.
/// The requests that follow go to that member first.
[[nodiscard]] Answer newest_view(const Context& context, Answer answer);
/// Gets that view as exchange() would. It fails if only a removed node answers.
[[nodiscard]] int read_cluster(const Context& context, HttpResponse& response);

/// A node's HTTP address, as the cluster knows it.
struct NodeEndpoint {
  std::uint64_t id = 0;
  std::optional<Endpoint> endpoint;  // none if the node that was asked has never met it
};
/// Those with these ids; all members if there are none. Otherwise says what is wrong.
[[nodiscard]] int find_endpoints(const Context& context, const std::vector<std::uint64_t>& ids,
                                 std::vector<NodeEndpoint>& targets);
/// One request to one node; an answer below 400 is put into `response`. Otherwise says what went
/// wrong and gives the exit status.
[[nodiscard]] int ask_node(const Context& context, const NodeEndpoint& target,
                           const HttpRequest& request, HttpResponse& response,
                           const char* timeout_setting = "timeout");
/// --node ID,...
[[nodiscard]] std::optional<std::vector<std::uint64_t>> node_ids(const std::string& list);

}  // namespace cairn::tools::ctl
