#include "http/routing/router.h"

#include <array>
#include <optional>
#include <stdexcept>
#include <utility>

namespace cairn::http {
namespace {

/// The routes of one path.
struct PathRow {
  const char* label = "";
  std::string_view head{}, tail{};  // before and behind the parameter
  const Parameter* parameter = nullptr;
  std::array<const Route*, static_cast<std::size_t>(Method::kOther) + 1> by_method{};
  std::string allow{};

  [[nodiscard]] const Route*& of(Method method) {
    return by_method[static_cast<std::size_t>(method)];
  }

  /// Returns what stands for the parameter, or nullopt if the path is another one.
  [[nodiscard]] std::optional<std::string_view> match(std::string_view path) const {
    if (!path.starts_with(head)) return std::nullopt;
    path.remove_prefix(head.size());
    if (parameter == nullptr) return path.empty() ? std::optional(path) : std::nullopt;
    if (parameter->type == Parameter::Type::kKey) return path;
    if (path.size() <= tail.size() || !path.ends_with(tail)) return std::nullopt;
    path.remove_suffix(tail.size());
    return path.find('/') == std::string_view::npos ? std::optional(path) : std::nullopt;
  }
};

PathRow path_row_of(const Route& route) {
  const std::string_view path = route.path;
  PathRow row{.label = route.path, .head = path.substr(0, path.find('{'))};
  if (row.head == path) return row;
  if (route.parameters.empty() || !route.parameters.front().in_path())
    throw std::logic_error("a route's first parameter must be the one in its path");
  row.tail = path.substr(path.find('}') + 1);
  row.parameter = &route.parameters.front();
  return row;
}

/// It is indexed by Endpoint.
std::vector<PathRow> make_path_rows() {
  std::vector<PathRow> rows{{.label = "none"},
                            {.label = "/ui/", .allow = "GET, HEAD"},
                            {.label = "*", .head = "*", .allow = "GET, HEAD, PUT, POST, DELETE"}};
  for (const Route& route : route_table()) {
    if (std::string_view(route.path) != rows.back().label) rows.push_back(path_row_of(route));
    rows.back().of(route.method) = &route;
    if (route.method == Method::kGet && !route.streams) rows.back().of(Method::kHead) = &route;
  }
  if (rows.size() > kEndpoints) throw std::logic_error("raise kEndpoints");
  for (PathRow& row : rows)
    for (const Method method :
         {Method::kGet, Method::kHead, Method::kPut, Method::kPost, Method::kDelete})
      if (row.of(method) != nullptr)
        row.allow.append(row.allow.empty() ? "" : ", ").append(label(method));
  return rows;
}

/// Both tables are never destroyed, because a server may outlive the program's static objects.
const std::vector<PathRow>& path_rows() {
  static const auto* const kRows = new std::vector<PathRow>(make_path_rows());
  return *kRows;
}

const PathRow& path_row(Endpoint endpoint) {
  const std::vector<PathRow>& rows = path_rows();
  const auto index = static_cast<std::size_t>(endpoint);
  return rows[index < rows.size() ? index : 0];
}

std::vector<Route> make_route_table() {
  // Paths are tried in this order, so the keys come first.
  constexpr std::array<std::pair<RouteTopic, std::vector<Route> (*)()>, 11> kTopics{
      {{{"keys", "Reads and writes of keys and ranges."}, kv_routes},
       {{"transactions", "Conditions and operations that apply atomically."}, txn_routes},
       {{"watches", "Changes as Server-Sent Events."}, watch_routes},
       {{"leases", "Lifetimes that several keys can share."}, lease_routes},
       {{"locks", "Locks and elections with fencing tokens."}, lock_routes},
       {{"storage", "How much of the past is kept, and what a prefix takes."}, report_routes},
       {{"quotas", "Limits on the keys and bytes of a prefix."}, quota_routes},
       {{"cluster", "Members, leaders, replicas and backups."}, member_routes},
       {{"config", "Settings for all nodes, and their versions."}, config_routes},
       {{"node", "The node that is asked."}, node_routes},
       {{"auth", "Users, roles and tokens."}, auth_routes}}};
  std::vector<Route> all;
  for (const auto& [topic, routes] : kTopics)
    for (Route& route : routes()) all.emplace_back(std::move(route)).topic = topic;
  return all;
}

}  // namespace

std::span<const Route> route_table() {
  static const auto* const kRoutes = new std::vector<Route>(make_route_table());
  return *kRoutes;
}

PathMatch route(std::string_view path) {
  const std::vector<PathRow>& rows = path_rows();
  for (auto i = static_cast<std::size_t>(Endpoint::kServer); i < rows.size(); ++i)
    if (const auto key = rows[i].match(path)) return {static_cast<Endpoint>(i), *key};
  return {};
}

const Route* route_of(Endpoint endpoint, Method method) {
  return path_row(endpoint).by_method[static_cast<std::size_t>(method)];
}

const char* allowed_methods(Endpoint endpoint) {
  return path_row(endpoint).allow.c_str();
}

const char* label(Endpoint endpoint) {
  return path_row(endpoint).label;
}

const char* label(Method method) noexcept {
  switch (method) {
    case Method::kGet:
      return "GET";
    case Method::kHead:
      return "HEAD";
    case Method::kPut:
      return "PUT";
    case Method::kDelete:
      return "DELETE";
    case Method::kPost:
      return "POST";
    case Method::kOptions:
      return "OPTIONS";
    case Method::kOther:
      break;
  }
  return "other";
}

}  // namespace cairn::http
