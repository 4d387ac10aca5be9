// The request of toy_request.edits, through every way into a node.
#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "cairn/http/server.h"
#include "cairn/kv/client.h"
#include "cairn/kv/sim/cluster.h"
#include "cairn/kv/test_cluster.h"
#include "tools/lib/client/http_client.h"

namespace cairn::kv {
namespace {

class Toy : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(store().put("app/key", "12345")); }
  Store& store() { return cluster.node(1); }

  TestCluster cluster = TestCluster::start(1).value();
  const ToyRequest toy{.key = "app/key"};
};

TEST_F(Toy, ByStore) {
  EXPECT_EQ(store().ask(toy).value().bytes, 5u);
}

TEST_F(Toy, ByClient_WithTheRightThatItNames) {
  Client client = Client::connect(cluster.client_endpoints()).value();
  EXPECT_EQ(client.ask(toy).value().bytes, 5u);

  using Action = AuthRequest::Action;
  store().auth({.action = Action::kInit}).value();
  store().auth({.action = Action::kPutRole, .name = "r", .grants = {{"app/", true}}}).value();
  store().auth({.action = Action::kPutUser, .name = "ann", .roles = {"r"}}).value();
  const Secret token = store().auth({.action = Action::kCreateToken, .name = "ann"}).value().secret;
  client.set_token(token).value();
  EXPECT_EQ(client.ask(toy).value().bytes, 5u);
  EXPECT_EQ(client.ask(ToyRequest{.key = "other"}).error().code, Errc::kForbidden);
}

TEST_F(Toy, ByHttp_AndInOpenApi) {
  http::ServerOptions options;
  options.listen = "127.0.0.1:0";
  const http::Server server = http::Server::start(store(), options).value();
  tools::HttpClient client({"127.0.0.1", server.port()});
  const auto body_of = [&client](const tools::HttpRequest& request) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{30};
    return client.send(request, deadline).response.value().body;
  };
  EXPECT_TRUE(body_of({"POST", "/v1/toy", {}, R"({"key":"app/key"})"})
                  .starts_with(R"({"bytes":"5","revision":)"));
  EXPECT_NE(body_of({"POST", "/v1/toy", {}, R"({"kye":""})"}).find("known is key"),
            std::string::npos);
  EXPECT_NE(body_of({"GET", "/v1/openapi.json", {}, ""}).find("schemas/ToyLength"),
            std::string::npos);
}

TEST_F(Toy, BySimulator) {
  cairn::sim::Cluster simulated(1);
  ASSERT_TRUE(simulated.start());
  ASSERT_TRUE(simulated.put(1, "app/key", "123"));
  EXPECT_EQ(simulated.node(2).ask(toy).value().bytes, 3u);
}

}  // namespace
}  // namespace cairn::kv
