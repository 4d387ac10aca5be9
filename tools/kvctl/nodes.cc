#include "tools/kvctl/nodes.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <thread>
#include <tuple>

#include "tools/lib/settings/token_flags.h"
#include "tools/lib/status/status_json.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::ctl {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

/// A node that is there answers at once; one that is not must not hold up the page.
constexpr milliseconds kStatusTimeout{2'000};

/// A balancer that picks among three nodes at random passes this test once in a million times.
constexpr int kConnectionsBeforeActing = 12;

milliseconds status_timeout(const Context& context) {
  return std::min(kStatusTimeout, context.settings.duration("timeout"));
}

bool is_wildcard(const Endpoint& endpoint) {
  return endpoint.host == "0.0.0.0" || endpoint.host == "::";
}

/// A node that listens on all interfaces, as in a container, is looked for where its peers find it.
/// If it has no such address it is the node that answered, and is looked for at --endpoints.
std::string reachable_http(const Context& context, const AskedNode& node) {
  auto http = parse_endpoint(node.http);
  if (!http || !is_wildcard(*http)) return node.http;
  if (const auto peer = parse_endpoint(node.peer); peer && !is_wildcard(*peer)) {
    http->host = peer->host;
    return http->authority();
  }
  return node.link == "self" ? context.client.current().authority() : node.http;
}

std::vector<AskedNode> members_of(const Context& context, const boost::json::object& cluster) {
  std::vector<AskedNode> nodes;
  for (const auto& value : json_array(cluster, "nodes")) {
    if (!value.is_object()) continue;
    const auto& node = value.get_object();
    if (json_text(node, "membership") == "removed") continue;
    AskedNode asked;
    asked.id = json_number(node, "id");
    asked.http = json_text(node, "http");
    asked.peer = json_text(node, "peer");
    asked.link = json_text(node, "state");
    asked.membership = json_text(node, "membership");
    asked.http = reachable_http(context, asked);
    nodes.push_back(std::move(asked));
  }
  return nodes;
}

Endpoint reached_like(Endpoint model, const Endpoint& address) {
  model.host = address.host;
  model.port = address.port;
  model.path.clear();
  if (model.tls_beyond_loopback && !model.is_loopback()) {
    model.https = true;
    model.tls = model.tls_beyond_loopback;
  }
  entrust(model, std::string(model.token));
  return model;
}

/// Returns the ways to reach a node, best first. Nodes tell their addresses without a scheme, so
/// one that is not among --endpoints is reached like the one that answered. A plain connection is
/// never tried after TLS unless the user has listed it, whatever address a node gives.
std::vector<Endpoint> ways_to(const Context& context, const AskedNode& node) {
  const std::optional<Endpoint> address = parse_endpoint(node.http);
  if (!address) return {};
  std::vector<Endpoint> listed = context.client.endpoints();
  std::stable_partition(listed.begin(), listed.end(), [](const Endpoint& e) { return e.https; });
  const bool mixed = listed.front().https && !listed.back().https;
  const auto has_address = [&](const Endpoint& e) { return e.authority() == address->authority(); };
  std::vector<Endpoint> ways;
  std::copy_if(listed.begin(), listed.end(), std::back_inserter(ways), has_address);
  if (ways.empty()) ways.push_back(reached_like(context.client.current(), *address));
  if (!mixed) return ways;
  if (!ways.front().https) ways.push_back(reached_like(listed.front(), *address));
  // The list may have the node under another name.
  std::remove_copy_if(listed.begin(), listed.end(), std::back_inserter(ways), has_address);
  return ways;
}

void ask_status_at(const Endpoint& endpoint, AskedNode& node, steady_clock::time_point deadline) {
  HttpClient client(endpoint);
  const Exchange got = client.send({"GET", "/v1/node", {}, ""}, deadline);
  if (!got.response)
    node.error = endpoint.url() + ": " + got.error;
  else if (got.response->status >= 400)
    node.error = endpoint.url() + ": " + parse_problem(*got.response).code;
  else
    node.status = json_object(got.response->body);
  if (node.error.empty() && json_number(node.status, "node") != node.id)
    node.error = endpoint.url() + " is not this node's: each node needs an --http of its own";
}

/// Returns the endpoint at which the node has answered. If there is none, the best way to it is
/// returned, and `node` has the error of that one.
std::optional<Endpoint> ask_status(const Context& context, AskedNode& node, milliseconds timeout) {
  const std::vector<Endpoint> ways = ways_to(context, node);
  if (ways.empty()) {
    node.error = "its HTTP address is not known";
    return std::nullopt;
  }
  const auto deadline = steady_clock::now() + timeout;
  const AskedNode unasked = node;
  for (const Endpoint& way : ways) {
    AskedNode asked = unasked;
    ask_status_at(way, asked, deadline);
    if (asked.error.empty() || &way == &ways.front()) node = std::move(asked);
    if (node.error.empty()) return way;
  }
  return ways.front();
}

/// What one of --endpoints says of its cluster. It is empty if that did not answer.
struct EndpointView {
  Endpoint endpoint;
  boost::json::object cluster;

  /// Returns an empty text for a node that belongs to no cluster.
  [[nodiscard]] std::string cluster_id() const {
    std::string id = json_text(cluster, "cluster_id");
    return id.find_first_not_of('0') == std::string::npos ? std::string() : id;
  }
  [[nodiscard]] bool is_removed() const {
    return kv::health::is_of_removed_node(cluster_in(cluster));
  }
};

/// Moves the view that knows most to the front. A suspended member names its cluster, but knows
/// neither its partitions nor who is up. Of several clusters, the first one counts.
void put_best_first(std::vector<EndpointView>& views) {
  const auto knowledge = [](const EndpointView& view) {
    if (view.cluster_id().empty()) return 0;
    return view.is_removed() ? 1 : json_array(view.cluster, "partitions").empty() ? 2 : 3;
  };
  const std::string id = std::ranges::max_element(views, {}, knowledge)->cluster_id();
  const auto best = std::ranges::max_element(views, {}, [&](const EndpointView& view) {
    return std::tuple(view.cluster_id() == id, knowledge(view), json_number(view.cluster, "epoch"));
  });
  std::rotate(views.begin(), best, best + 1);
}

/// Returns `answered` and the views of all other endpoints, the best first.
std::vector<EndpointView> views_of_endpoints(const Context& context, boost::json::object answered,
                                             milliseconds timeout) {
  std::vector<Endpoint> others = context.client.endpoints();
  const std::string asked = context.client.current().url();
  std::erase_if(others, [&asked](const Endpoint& one) { return one.url() == asked; });
  std::vector<EndpointView> views(others.size() + 1);
  views[0] = {context.client.current(), std::move(answered)};
  std::vector<std::thread> threads;
  for (std::size_t i = 0; i < others.size(); ++i) {
    threads.emplace_back([&endpoint = others[i], &view = views[i + 1], timeout] {
      const Exchange got =
          HttpClient(endpoint).send({"GET", "/v1/cluster", {}, ""}, steady_clock::now() + timeout);
      if (got.response && got.response->status == 200)
        view = {endpoint, json_object(got.response->body)};
    });
  }
  for (std::thread& thread : threads) thread.join();
  put_best_first(views);
  context.client.prefer(views.front().endpoint);
  return views;
}

int refuse_removed(const EndpointView& view) {
  if (!view.is_removed()) return kDone;
  return fail(kRefused, "node " + json_text(view.cluster, "node") +
                            " was removed from the cluster: name a member in --endpoints");
}

/// Asks the node at one of --endpoints that has answered as this node of this cluster, and else at
/// its own address, which may be of no use outside a container's network. The endpoint must reach
/// the node on so many new `connections`, which tells it from a load balancer.
std::optional<Endpoint> reach_node(const Context& context, const std::vector<EndpointView>& views,
                                   const std::string& cluster_id, AskedNode& node,
                                   int connections) {
  const milliseconds timeout = status_timeout(context);
  for (const bool https : {true, false}) {
    for (const EndpointView& view : views) {
      if (view.endpoint.https != https || view.cluster_id() != cluster_id ||
          json_number(view.cluster, "node") != node.id)
        continue;
      if (view.endpoint.authority() == node.http) return ask_status(context, node, timeout);
      AskedNode asked = node;
      for (int i = 0; i < connections && asked.error.empty(); ++i)
        ask_status_at(view.endpoint, asked, steady_clock::now() + timeout);
      if (!asked.error.empty()) continue;
      node = std::move(asked);
      return view.endpoint;
    }
  }
  return ask_status(context, node, timeout);
}

/// Names the endpoints that belong to another cluster than the page's, or to none.
void judge_endpoints(const std::vector<EndpointView>& views, ClusterPage& page) {
  for (const EndpointView& view : views) {
    const std::string id = view.cluster_id();
    if (view.is_removed() && &view != &views.front())
      page.notes.push_back("node " + json_text(view.cluster, "node") + " at the endpoint " +
                           view.endpoint.url() + " was removed from the cluster");
    if (view.cluster.empty() || id == page.cluster_id) continue;
    if (id.empty())
      page.notes.push_back("the endpoint " + view.endpoint.url() +
                           " belongs to no cluster at present");
    else
      page.problems.insert(page.problems.begin(), "the endpoint " + view.endpoint.url() +
                                                      " belongs to another cluster, " + id +
                                                      ": clients of both see different data");
  }
}

}  // namespace

int look_at_cluster(const Context& context, ClusterPage& page) {
  return look_at_cluster(context, ask_for_cluster(context), page);
}

Answer ask_for_cluster(const Context& context) {
  return fetch_answer(context, {"GET", "/v1/cluster", {}, ""});
}

int look_at_cluster(const Context& context, Answer answer, ClusterPage& page) {
  HttpResponse response;
  if (int status = accept_answer(std::move(answer), response)) return status;
  const auto views =
      views_of_endpoints(context, json_object(response.body), status_timeout(context));
  const EndpointView& best = views.front();
  const boost::json::object& cluster = best.cluster;
  std::vector<AskedNode> nodes = members_of(context, cluster);
  std::vector<std::thread> threads;
  threads.reserve(nodes.size());
  for (AskedNode& node : nodes)
    threads.emplace_back([&] { reach_node(context, views, best.cluster_id(), node, 1); });
  for (std::thread& thread : threads) thread.join();
  page = make_cluster_page(cluster, std::move(nodes));
  judge_endpoints(views, page);
  return kDone;
}

Answer newest_view(const Context& context, Answer answer) {
  if (answer.response.status != 200 || context.client.size() == 1) return answer;
  answer.response.body = boost::json::serialize(
      views_of_endpoints(context, json_object(answer.response.body), status_timeout(context))
          .front()
          .cluster);
  return answer;
}

int read_cluster(const Context& context, HttpResponse& response) {
  if (int status = accept_answer(newest_view(context, ask_for_cluster(context)), response))
    return status;
  return refuse_removed({context.client.current(), json_object(response.body)});
}

int find_endpoints(const Context& context, const std::vector<std::uint64_t>& ids,
                   std::vector<NodeEndpoint>& targets) {
  HttpResponse response;
  if (int status = exchange(context, {"GET", "/v1/cluster", {}, ""}, response)) return status;
  const auto views =
      views_of_endpoints(context, json_object(response.body), status_timeout(context));
  if (int status = refuse_removed(views.front())) return status;
  for (AskedNode& node : members_of(context, views.front().cluster)) {
    if (!ids.empty() && std::find(ids.begin(), ids.end(), node.id) == ids.end()) continue;
    // Nodes on different machines may all listen at 127.0.0.1:8001: never act on the wrong one.
    const auto endpoint =
        reach_node(context, views, views.front().cluster_id(), node, kConnectionsBeforeActing);
    if (!node.status.empty() && !node.error.empty())
      return fail(kRefused, "node " + std::to_string(node.id) + ": " + node.error);
    targets.push_back({node.id, endpoint});
  }
  for (const std::uint64_t id : ids)
    if (std::none_of(targets.begin(), targets.end(),
                     [id](const NodeEndpoint& d) { return d.id == id; }))
      return fail(kRefused, "node " + std::to_string(id) + " is not a member: kvctl member list");
  return kDone;
}

int ask_node(const Context& context, const NodeEndpoint& target, const HttpRequest& request,
             HttpResponse& response, const char* timeout_setting) {
  if (!target.endpoint)
    return fail(kUnreachable, "the HTTP address of node " + std::to_string(target.id) +
                                  " is not known: is it up?");
  HttpClient client(*target.endpoint);
  const std::string who = "node " + std::to_string(target.id) + " at " + target.endpoint->url();
  const auto deadline = steady_clock::now() + context.settings.duration(timeout_setting);
  Exchange got = client.send(request, deadline);
  // A node that is drained closes connections, maybe this one just when it was made.
  if (!got.response && request.method != "POST") got = client.send(request, deadline);
  if (!got.response) return fail(kUnreachable, who + " cannot be reached: " + got.error);
  response = std::move(*got.response);
  if (response.status < 400) return kDone;
  const Problem problem = parse_problem(response);
  return fail(kRefused, who + " refuses: " + problem.code +
                            (problem.detail.empty() ? "" : ": " + problem.detail));
}

std::optional<std::vector<std::uint64_t>> node_ids(const std::string& list) {
  std::vector<std::uint64_t> ids;
  for (const std::string& text : split_list(list)) {
    const auto id = parse_number(text);
    if (!id || *id == 0) return std::nullopt;
    ids.push_back(*id);
  }
  return ids;
}

}  // namespace cairn::tools::ctl
