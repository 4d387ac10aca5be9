// What concerns the node and its cluster: pages, members, status, alarms, and signing in.
#include <algorithm>
#include <memory>
#include <utility>

#include "http/etcd/services/conversions.h"
#include "http/etcd/services/services.h"
#include "net/address.h"

namespace cairn::http::etcd {
namespace {

// Clients choose their features by it. Kubernetes trusts progress requests only of newer versions.
constexpr const char* kEtcdVersion = "3.6.0";

bool is_wildcard(const std::string& host) {
  return host.empty() || host == "0.0.0.0" || host == "::";
}

/// Clients dial this, so a node that listens on all its addresses must be named by one of them.
std::string client_address_of(const kv::NodeView& node, const Call& call) {
  const auto address = net::parse_host_port(node.etcd);
  if (!address || !is_wildcard(address->host)) return node.etcd;
  const auto peer = net::parse_host_port(node.peer);
  const std::string known =
      peer && !is_wildcard(peer->host) ? node.peer : call.socket().local_address().text();
  return known.substr(0, known.rfind(':') + 1) + std::to_string(address->port);
}

std::string url_of(const kv::TlsOptions& tls, const std::string& address) {
  return (tls.given() ? "https://" : "http://") + address;
}

bool has_parameter(std::string_view query, const std::string& parameter) {
  return ('&' + std::string(query) + '&').find('&' + parameter + '&') != std::string::npos;
}

/// With `serializable` a probe asks whether this node is alive, whatever has become of the others.
/// As in etcd, a full disk fails /health but need not fail /readyz.
bool is_healthy(const Backend& store, std::string_view path, std::string_view query) {
  const bool asks_locally = has_parameter(query, "serializable=true");
  const bool excuses_disk = has_parameter(query, "exclude=NOSPACE");
  if (!asks_locally && !excuses_disk)
    return path == "/readyz" ? store.takes_requests() : store.not_ready_reasons().empty();
  const kv::NodeStatus status = store.status();
  if (status.disk.full && !excuses_disk) return false;
  if (asks_locally) return store.summary().serves_reads;
  return status.not_ready.size() == (status.disk.full ? 1 : 0);
}

}  // namespace

void serve_page(Call& call, std::string_view target) {
  const std::string_view path = target.substr(0, target.find('?'));
  const std::string_view query = target.substr(std::min(path.size() + 1, target.size()));
  if (path == "/version") {
    std::string page = R"({"etcdserver":")";
    page.append(kEtcdVersion).append(R"(","etcdcluster":")").append(kEtcdVersion).append("\"}");
    call.send_page(page);
    return call.finish();
  }
  if (path == "/metrics") return serve_metrics(call);
  if (path != "/health" && path != "/readyz" && path != "/livez")
    return call.finish(
        {wire::Code::kNotFound,
         "this port has /v3/, /version, /health and /metrics; /v1/ is on the port of --http"});
  call.store().run_on_loop([] {});  // An I/O thread must not vouch for a node whose loop hangs.
  const bool healthy = path == "/livez" || is_healthy(call.context().backend(), path, query);
  call.send_page(healthy ? R"({"health":"true","reason":""})"
                         : R"({"health":"false","reason":"the node is not ready"})");
  call.finish({healthy ? wire::Code::kOk : wire::Code::kUnavailable, {}});
}

/// As in etcd, only the server as a whole has a status, and it serves for as long as it answers.
void serve_health(const CallPtr& call, wire::HealthCheckRequest&& request) {
  call->store().run_on_loop([] {});
  const bool is_known = request.service.empty();
  const wire::HealthCheckResponse response{is_known ? wire::ServingStatus::kServing
                                                    : wire::ServingStatus::kServiceUnknown};
  if (!call->streams())
    return is_known ? call->end_with(response)
                    : call->finish({wire::Code::kNotFound, "unknown service"});
  if (!call->begin_wait()) return call->finish(wire::errors::kTooManyRequests);
  call->attach(std::make_shared<LastingCall>());
  call->send(response);
}

/// Clients such as Patroni look for the members before they sign in. So anybody is told where they
/// serve clients, and only users are told more.
void serve_members(const CallPtr& call, wire::MemberListRequest&& /*request*/) {
  const kv::Store& store = call->context().store;
  const bool is_user = call->store().permits(kv::Permission::kInspect).has_value();
  wire::MemberListResponse response{.header = call->header()};
  response.header.revision = 0;  // as in etcd
  for (const kv::NodeView& node : store.cluster().nodes) {
    wire::Member member{
        .id = node.id, .name = "node" + std::to_string(node.id), .is_learner = node.learner};
    if (is_user && !node.peer.empty())
      member.peer_urls = {url_of(store.options().peer_tls, node.peer)};
    if (!node.etcd.empty())
      member.client_urls = {url_of(store.options().client_tls, client_address_of(node, *call))};
    response.members.push_back(std::move(member));
  }
  call->reply(response);
}

void serve_status(const CallPtr& call, wire::EmptyRequest&& /*request*/) {
  if (!call->permits(kv::Permission::kInspect)) return;
  kv::NodeStatus status = call->store().status();
  const kv::PartitionSummary now = call->store().summary();
  const std::int64_t bytes = as_signed(database_size_of(status.disk));
  wire::StatusResponse response{.header = call->header(),
                                .version = kEtcdVersion,
                                .db_size = bytes,
                                .leader = now.leader,
                                .raft_index = now.commit_index,
                                .raft_term = now.term,
                                .raft_applied_index = now.applied_index,
                                .errors = std::move(status.not_ready),
                                .db_size_in_use = bytes};
  for (const kv::NodeView& node : call->store().cluster().nodes)
    if (node.id == now.node) response.is_learner = node.learner;
  call->reply(response);
}

void serve_alarm(const CallPtr& call, wire::AlarmRequest&& request) {
  if (!call->permits(kv::Permission::kInspect)) return;
  if (request.action == wire::AlarmAction::kActivate)
    return call->finish({wire::Code::kUnimplemented, "cairn: alarms come and go by themselves"});
  wire::AlarmResponse response{.header = call->header()};
  if (request.alarm != wire::AlarmType::kCorrupt && call->store().status().disk.full) {
    if (request.action == wire::AlarmAction::kDeactivate)
      return call->finish(wire::errors::kNoSpace);
    response.alarms.push_back({response.header.member_id, wire::AlarmType::kNoSpace});
  }
  call->reply(response);
}

void serve_defragment(const CallPtr& call, wire::EmptyRequest&& /*request*/) {
  ask_store(call, kv::CompactRequest{}, ReplyWithHeader());
}

void serve_move_leader(const CallPtr& call, wire::MoveLeaderRequest&& request) {
  if (request.target_id == 0) return call->finish(wire::errors::kBadLeaderTransferee);
  call->store().request(kv::MoveLeaderRequest{.to = request.target_id, .timeout = call->timeout()},
                        [call](const kv::Result<kv::Reply>& reply) {
                          if (!reply && reply.error().code != kv::Errc::kUnchanged)
                            call->fail(reply.error());
                          if (!call->ended()) call->reply(wire::HeaderResponse{call->header()});
                        });
}

/// The password is one of the user's tokens. A new token for each sign-in would fill the policy.
void serve_authenticate(const CallPtr& call, wire::AuthenticateRequest&& request) {
  const kv::Secret token = request.password;
  const auto claimant = call->context().backend().as(
      {.token = token, .address = call->guest().address(), .user = std::move(request.name)},
      call->guest().is_stranger());
  claimant->request(
      kv::AuthRequest{.action = kv::AuthRequest::Action::kWhoAmI, .timeout = call->timeout()},
      [call, claimant, token](const kv::Result<kv::Reply>& reply) {
        if (!reply && reply.error().code == kv::Errc::kUnauthenticated)
          return call->finish(wire::errors::kAuthFailed);
        if (!call->check(reply)) return;
        const auto& state = std::get<kv::AuthState>(*reply);
        if (!state.enabled) return call->finish(wire::errors::kAuthNotEnabled);
        call->reply(wire::AuthenticateResponse{call->header(), std::string(token.reveal())});
      });
}

void serve_auth_status(const CallPtr& call, wire::EmptyRequest&& /*request*/) {
  ask_store(call, kv::AuthRequest{}, [](const CallPtr& asking, const kv::AuthState& state) {
    asking->reply(wire::AuthStatusResponse{asking->header(), state.enabled, state.auth_revision});
  });
}

}  // namespace cairn::http::etcd
