// Every route of the HTTP server with every right, on a real store (hazards A1, A3, A6, A12, A14).
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cairn/http/server.h"
#include "http/routing/router.h"
#include "tests/kv/rights/people.h"
#include "tools/lib/client/http_client.h"

namespace cairn::kv::rights {
namespace {

using tools::HttpRequest;
using tools::HttpResponse;

struct RouteCase {
  unsigned needs;
  std::string method;
  std::string target;  // "LEASE" stands for the id of a lease with the hidden key
  std::string body{};
};

/// Changes that would spoil later cases name a node, partition or user that does not exist.
const std::vector<RouteCase> kRouteCases{
    {kRead, "GET", "/v1/kv/app/key"},
    {kWrite, "PUT", "/v1/kv/app/new"},
    {kRead | kWrite, "PUT", "/v1/kv/app/key?prev", kHiddenValue},
    {kWrite | kLease, "PUT", "/v1/kv/app/new?ttl=60"},
    {kWrite, "DELETE", "/v1/kv/app/new"},
    {kRead | kWrite, "DELETE", "/v1/kv/app/key?prev"},
    {kRead, "GET", "/v1/kv?prefix=app/"},
    {kRead, "GET", "/v1/kv?end=other/"},
    {kWrite, "DELETE", "/v1/kv?prefix=app/new"},
    {kRead, "POST", "/v1/txn", R"({"else":[{"get":"app/key"}]})"},
    {kWrite, "POST", "/v1/txn", R"({"then":[{"put":"app/new","value":""}]})"},
    {kRead | kWrite, "POST", "/v1/txn",
     R"({"if":[{"key":"app/new","exists":true}],"then":[{"delete":"app/new"}]})"},
    {kRead, "GET", "/v1/watch?prefix=app/&after=0"},
    {kLease, "POST", "/v1/leases", R"({"ttl":60,"near":"app/key"})"},
    {kLease, "GET", "/v1/leases"},
    {kRead, "GET", "/v1/locks?prefix=app/"},
    {kRead, "GET", "/v1/watch?prefix=app/&initial"},
    {kLease, "GET", "/v1/leases/LEASE"},
    {kLease, "PUT", "/v1/leases/LEASE"},
    {kLease | kWrite, "DELETE", "/v1/leases/LEASE"},
    {kRead, "GET", "/v1/locks/app/lock"},
    {kLease, "PUT", "/v1/locks/app/lock?ttl=60"},
    {kLease, "DELETE", "/v1/locks/app/lock?token=1"},
    {kUser, "GET", "/v1/history"},
    {kAdmin, "PUT", "/v1/history", R"({"window":60})"},
    {kRead, "GET", "/v1/usage?prefix=app/"},
    {kUser, "GET", "/v1/quotas"},
    {kAdmin, "PUT", "/v1/quotas?prefix=app/q", R"({"keys_max":5})"},
    {kAdmin, "DELETE", "/v1/quotas?prefix=app/q"},
    {kAdmin, "GET", "/v1/debug/slow"},
    {kUser, "GET", "/v1/cluster"},
    {kUser, "GET", "/v1/cluster/health"},
    {kAdmin, "POST", "/v1/cluster/nodes", R"({"remove":[9]})"},
    {kAdmin, "POST", "/v1/cluster/nodes/9/promote"},
    {kAdmin, "POST", "/v1/cluster/partitions", R"({"count":2,"dry_run":true})"},
    {kAdmin, "POST", "/v1/cluster/partitions/0/leader", R"({"to":9})"},
    {kAdmin, "POST", "/v1/cluster/partitions/0/diff", R"({"node":9})"},
    {kAdmin, "POST", "/v1/cluster/partitions/0/heal", R"({"node":9})"},
    {kUser, "GET", "/v1/node"},
    {kAdmin, "POST", "/v1/node/drain", R"({"seconds":600})"},
    {kAdmin, "DELETE", "/v1/node/drain"},
    {kAdmin, "GET", "/v1/node/log-level"},
    {kAdmin, "PUT", "/v1/node/log-level", R"({"level":"info"})"},
    {kAdmin, "POST", "/v1/node/compact"},
    {kAdmin, "GET", "/v1/config"},
    {kAdmin, "POST", "/v1/config", R"({"unset":["timeout"]})"},
    {kAdmin, "GET", "/v1/config/history"},
    {kAdmin, "POST", "/v1/config/rollback", R"({"version":0})"},
    {kUser, "GET", "/v1/ring/app/key"},
    {kAdmin, "GET", "/v1/backup"},
    {kAdmin, "POST", "/v1/node/backup"},
    {kNothing, "GET", "/health"},
    {kNothing, "GET", "/livez"},
    {kNothing, "GET", "/readyz"},
    {kNothing, "GET", "/leaderz"},
    {kNothing, "GET", "/v1/openapi.json"},
    {kUser, "GET", "/metrics"},
    {kNothing, "GET", "/v1/auth/status"},
    {kAdmin, "POST", "/v1/auth/init"},
    {kUser, "GET", "/v1/auth/whoami"},
    {kAdmin, "GET", "/v1/auth/users"},
    {kAdmin, "GET", "/v1/auth/users/admin"},
    {kAdmin, "PUT", "/v1/auth/users/new", R"({"roles":["admin"]})"},
    {kAdmin, "POST", "/v1/auth/users/new", R"({"add":["admin"]})"},
    {kAdmin, "DELETE", "/v1/auth/users/new"},
    {kAdmin, "GET", "/v1/auth/roles"},
    {kAdmin, "GET", "/v1/auth/roles/admin"},
    {kAdmin, "PUT", "/v1/auth/roles/new"},
    {kAdmin, "POST", "/v1/auth/roles/new", R"({"add":[{"prefix":"a/","rights":["read"]}]})"},
    {kAdmin, "DELETE", "/v1/auth/roles/new"},
    {kAdmin, "GET", "/v1/auth/tokens?user=admin"},
    {kAdmin, "POST", "/v1/auth/tokens", R"({"user":"admin"})"},
    {kAdmin, "DELETE", "/v1/auth/tokens/999"},
    {kAdmin, "POST", "/v1/auth/disable"},  // It is last, since it works.
};

TEST(RouteTable, EveryRoute_HasAGuardAndACase) {
  for (const http::Route& route : http::route_table()) {
    EXPECT_NE(route.guard, http::Guard::kUnlisted) << route.id;
    const auto is_its_case = [&](const RouteCase& known) {
      const std::string path = known.target.substr(0, known.target.find('?'));
      return known.method == label(route.method) &&
             http::route_of(http::route(path).endpoint, route.method) == &route;
    };
    EXPECT_TRUE(std::ranges::any_of(kRouteCases, is_its_case)) << route.id;
  }
}

class RouteRights : public People {
 protected:
  void SetUp() override {
    People::SetUp();
    http::ServerOptions options;
    options.listen = "127.0.0.1:0";
    options.allowed_origins = {"https://page.example"};
    server_.emplace(http::Server::start(store(), std::move(options)).value());
    client_ = std::make_unique<tools::HttpClient>(tools::Endpoint{"127.0.0.1", server_->port()});
  }

  /// All requests share one connection, as they do behind a proxy. A watch is left after its first
  /// piece, which becomes the body.
  HttpResponse ask(const std::string& token, HttpRequest request) {
    if (!token.empty()) request.fields.emplace_back("Authorization", "Bearer " + token);
    constexpr std::chrono::seconds kTimeout{30};
    const auto answer_of = [](const auto& sent) {
      EXPECT_TRUE(sent.response) << sent.error;
      return sent.response.value_or(HttpResponse());
    };
    if (!request.target.starts_with("/v1/watch"))
      return answer_of(client_->send(request, std::chrono::steady_clock::now() + kTimeout));
    HttpResponse first;
    first.status = 200;
    const auto ended = client_->download(request, kTimeout, [&first](std::string_view piece) {
      first.body = piece;
      return false;
    });
    return first.body.empty() ? answer_of(ended) : first;
  }
  int status(const std::string& token, HttpRequest request) {
    return ask(token, std::move(request)).status;
  }

  void expect_as_due(const Person& who, const RouteCase& route, const HttpRequest& request) {
    SCOPED_TRACE(who.name + ": " + request.method + " " + route.target + " " + route.body);
    const HttpResponse answer = ask(who.token, request);
    if (const auto due = who.due(route.needs)) {
      EXPECT_EQ(answer.status, *due == Errc::kForbidden ? 403 : 401) << answer.body;
    } else {
      EXPECT_TRUE(answer.status != 401 && answer.status != 403 && answer.status < 500)
          << answer.body;
    }
    EXPECT_EQ(answer.field("www-authenticate").starts_with("Bearer"), answer.status == 401);
    std::string all = answer.body;
    for (const auto& [name, value] : answer.fields) all.append(name).append(": ").append(value);
    EXPECT_TRUE(who.reads() || route.target == "/v1/backup" || all.find("hidden") == all.npos)
        << all;
    EXPECT_TRUE(who.token.empty() || all.find(who.token) == all.npos);
  }

  std::optional<http::Server> server_;
  std::unique_ptr<tools::HttpClient> client_;
};

TEST_F(RouteRights, EveryRoute_WithEveryRight) {
  for (const RouteCase& route : kRouteCases) {
    LeaseId lease = furnish();
    for (const Person& who : people()) {
      HttpRequest request{route.method, route.target, {}, route.body};
      if (const std::size_t at = request.target.find("LEASE"); at != std::string::npos) {
        if (!store().inspect_lease(lease)) lease = furnish();
        request.target.replace(at, 5, std::to_string(lease));
      }
      expect_as_due(who, route, request);
      request.method = "HEAD";
      const auto endpoint = http::route(route.target.substr(0, route.target.find('?'))).endpoint;
      if (route.method == "GET" && route_of(endpoint, http::Method::kHead) != nullptr)
        expect_as_due(who, route, request);
      if (!store().auth().value().enabled) return;
    }
  }
  FAIL() << "nobody could turn access control off";
}

TEST_F(RouteRights, ARangeThatIsPartlyReadable_ListsThatPart) {
  furnish();
  expect_as_due(person("nobody"), {kUser, "GET", "/v1/kv"}, {"GET", "/v1/kv", {}, ""});
}

TEST_F(RouteRights, HolderWhoMayNotRead_RenewsItsLockWithATtl) {
  const std::string& leaser = person("leaser").token;
  ASSERT_EQ(status(leaser, {"PUT", "/v1/locks/app/job?ttl=60", {}, ""}), 200);
  const auto held = store().inspect_lock("app/job").value();
  const std::string renewal = "/v1/locks/app/job?ttl=60&token=" + std::to_string(held.token);
  EXPECT_EQ(status(leaser, {"PUT", renewal, {}, ""}), 200);
  EXPECT_EQ(status(person("reader").token, {"PUT", renewal, {}, ""}), 403);
}

TEST_F(RouteRights, RepeatedHeads_OnOneConnection_NeverBorrowAToken) {
  furnish();
  for (int round = 0; round < 3; ++round) {
    EXPECT_EQ(status(person("reader").token, {"GET", "/v1/kv/app/key", {}, ""}), 200);
    EXPECT_EQ(status(person("reader").token, {"GET", "/v1/kv/app/key", {}, ""}), 200);
    EXPECT_EQ(status(person("writer").token, {"PUT", "/v1/kv/app/key", {}, "v"}), 200);
    EXPECT_EQ(status(person("reader").token, {"GET", "/v1/kv/app/key", {}, ""}), 200);
    EXPECT_EQ(status("", {"GET", "/v1/kv/app/key", {}, ""}), 401);
    EXPECT_EQ(status(person("writer").token, {"GET", "/v1/kv/app/key", {}, ""}), 403);
  }
}

TEST_F(RouteRights, UserRemovedAndAddedAgain_OldTokenStaysDead_AlsoOnAKeptConnection) {
  const std::string& token = person("reader").token;
  EXPECT_EQ(status(token, {"GET", "/v1/kv/app/absent", {}, ""}), 404);
  store().auth({.action = Action::kRemoveUser, .name = "reader"}).value();
  store().auth({.action = Action::kPutUser, .name = "reader", .roles = {"reader"}}).value();
  EXPECT_EQ(status(token, {"GET", "/v1/kv/app/absent", {}, ""}), 401);
}

TEST_F(RouteRights, DamagedTokens_AreAllRefused) {
  constexpr unsigned kSeed = 23;
  std::mt19937 random(kSeed);
  const std::string& good = person("root").token;
  for (int i = 0; i < 300; ++i) {
    std::string token = good;
    const std::size_t at = random() % token.size();
    token.replace(at, random() % 3 * (random() % 20), random() % 3,
                  static_cast<char>('!' + random() % 94));
    if (token != good) {
      EXPECT_EQ(status(token, {"GET", "/v1/node", {}, ""}), 401) << "seed " << kSeed << ", " << i;
    }
  }
  EXPECT_EQ(status("", {"GET", "/v1/node", {{"authorization", "bearer  " + good}}, ""}), 200);
  EXPECT_EQ(status("", {"GET", "/v1/node", {{"Authorization", "Basic " + good}}, ""}), 401);
  EXPECT_EQ(status(good, {"GET", "/v1/node", {{"Authorization", "Bearer x"}}, ""}), 400);
}

TEST_F(RouteRights, Cookie_OpensAWatchAndNothingElse) {
  const std::pair<std::string, std::string> cookie{
      "Cookie", "a=b; cairn_token=" + person("root").token + "; c=d"};
  EXPECT_EQ(status("", {"GET", "/v1/watch?prefix=app/", {cookie}, ""}), 200);
  EXPECT_EQ(status("", {"GET", "/v1/kv/app/key", {cookie}, ""}), 401);
  EXPECT_EQ(status("", {"POST", "/v1/auth/disable", {cookie}, ""}), 401);
  EXPECT_EQ(status(person("writer").token, {"GET", "/v1/watch?prefix=app/", {cookie}, ""}), 403);
}

TEST_F(RouteRights, Preflight_NeedsNoToken_AndAllowsTheField) {
  const auto answer = ask("", {"OPTIONS", "/v1/kv/k", {{"Origin", "https://page.example"}}, ""});
  EXPECT_EQ(answer.status, 200);
  EXPECT_TRUE(answer.field("access-control-allow-headers").ends_with("Authorization"));
}

TEST_F(RouteRights, NodeThatIsNotReady_TellsOnlyUsersWhy) {
  store().drain(true);
  const HttpResponse to_stranger = ask("", {"GET", "/readyz", {}, ""});
  EXPECT_EQ(to_stranger.status, 503);
  EXPECT_EQ(to_stranger.body.find("drain"), std::string::npos) << to_stranger.body;
  EXPECT_NE(ask(person("nobody").token, {"GET", "/readyz", {}, ""}).body.find("drain"),
            std::string::npos);
}

TEST_F(RouteRights, NewToken_IsNotCached_AndIsNeverListed) {
  const std::string& root = person("root").token;
  const auto made = ask(root, {"POST", "/v1/auth/tokens", {}, R"({"user":"reader","ttl":"1h"})"});
  EXPECT_TRUE(made.body.starts_with("{\"token\":\"cairn_"));
  EXPECT_EQ(made.field("cache-control"), "no-store");
  EXPECT_EQ(ask(root, {"GET", "/v1/auth/tokens", {}, ""}).body.find("cairn_"), std::string::npos);
}

TEST_F(RouteRights, BodiesThatMightGrantMoreThanWasMeant_AreRefused) {
  for (const char* body : {R"({"grants":[{"rights":["read"]}]})", R"({"grants":[{"prefix":"a"}]})",
                           R"({"grants":[{"prefix":"a","rights":["all"]}]})",
                           R"({"grants":[{"prefix":"a","prefix_base64":"","rights":["read"]}]})",
                           R"({"roles":[]})", "[]"})
    EXPECT_EQ(status(person("root").token, {"PUT", "/v1/auth/roles/r", {}, body}), 400) << body;
}

}  // namespace
}  // namespace cairn::kv::rights
