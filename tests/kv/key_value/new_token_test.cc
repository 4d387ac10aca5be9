// A Client that is given a new token while it watches, holds locks and waits for them.
#include <chrono>
#include <string>

#include "cairn/kv/client.h"
#include "tests/kv/key_value/support.h"
#include "tests/kv/rights/people.h"

namespace cairn::kv::rights {
namespace {

using namespace std::chrono_literals;

class NewToken : public People {
 protected:
  Client connect_as_owner() {
    return Client::connect({native_door()}, {.token = person("owner").token}).value();
  }
};

TEST_F(NewToken, OldOneRevoked_WatchesLocksAndLeasesGoOn) {
  Client client = connect_as_owner();
  Answers<EventBatch> told;
  Answers<Lock> first, second;
  const Watch watch = client.watch({.key = "app/k"}, told.callback()).value();
  const LeaseId lease = client.grant_lease(1min, "app/k").value().id;
  const Lock held = client.lock("app/held", {.ttl = 3s}).value();
  Lock wanted = store().lock("app/wanted").value();
  const auto waiting = [&] { return store().inspect_lock("app/wanted").value().waiting; };
  client.async_lock("app/wanted", {}, first.callback());
  ASSERT_TRUE(eventually(store(), [&] { return waiting() == 1; }));
  store().async_lock("app/wanted", {}, second.callback());
  ASSERT_TRUE(eventually(store(), [&] { return waiting() == 2; }));

  const auto listed = store().auth({.action = Action::kListTokens, .name = "owner"}).value();
  const auto created = store().auth({.action = Action::kCreateToken, .name = "owner"}).value();
  ASSERT_TRUE(client.set_token(created.secret));
  ASSERT_TRUE(store().auth({.action = Action::kRevokeToken, .token_id = listed.tokens.at(0).id}));
  const auto revoked_at = client.now();

  EXPECT_EQ(outcome_of(client.keep_alive(lease)), "ok");
  EXPECT_EQ(outcome_of(client.put("app/k", "v", {.lease = lease})), "ok");
  EXPECT_EQ(told.take(client).value().events.at(0).item.value, "v");
  ASSERT_TRUE(eventually(client, [&] { return client.now() > revoked_at + 3s; }));
  EXPECT_TRUE(held.held()) << "a whole ttl has passed, so it was renewed with the new token";
  EXPECT_TRUE(eventually(client, [&] { return client.stats().connections == 1; }));
  ASSERT_TRUE(wanted.release());
  const Lock granted = first.take(client).value();
  EXPECT_EQ(second.size(), 0u) << "the client has kept its place in the queue";
}

TEST_F(NewToken, OfAnotherUser_HoldsFromTheNextCall) {
  Client client = connect_as_owner();
  ASSERT_TRUE(client.put("app/k", "1"));
  ASSERT_TRUE(client.set_token(person("reader").token));
  EXPECT_EQ(outcome_of(client.put("app/k", "2")), "forbidden");
  ASSERT_TRUE(client.set_token(person("revoked").token));
  EXPECT_EQ(outcome_of(client.get("app/k")), "unauthenticated");
  ASSERT_TRUE(client.set_token(person("editor").token));
  EXPECT_EQ(outcome_of(client.set_token(std::string(1025, 't'))), "configuration");
  EXPECT_EQ(outcome_of(client.put("app/k", "3")), "ok");
}

TEST_F(NewToken, NoneGiven_ALostLockNamesTheCause) {
  Client client = connect_as_owner();
  Answers<void> lost;
  const Lock lock = client.lock("app/held", {.ttl = 2s, .on_lost = lost.callback()}).value();
  revoke(person("owner"));
  const Error why = lost.take(client).error();
  EXPECT_EQ(why.code, Errc::kLockLost);
  EXPECT_NE(why.detail.find("revoked"), std::string::npos) << why.detail;
}

}  // namespace
}  // namespace cairn::kv::rights
