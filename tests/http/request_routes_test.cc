// Transactions, the past, explanations, leases and usage, as the door passes them on and back.
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>

#include "tests/http/request_fixture.h"

namespace cairn::http {
namespace {

using namespace std::chrono_literals;

using RequestRoutes = RequestTest;

TEST_F(RequestRoutes, Txn_CarriesItsFieldsBothWays) {
  start();
  Client caller = begin("POST", "/v1/txn", R"({"then":[{"get":"a"}]})",
                        "Idempotency-Key: once\r\nIf-Fence: {t}a%20=b=7\r\n");
  const auto txn = answer<kv::Txn>(kv::Reply(kv::TxnResult{.revision = 9, .replayed = true}));
  EXPECT_EQ(txn.idempotency_key, "once");
  EXPECT_TRUE(txn.fence && txn.fence->name == "{t}a =b" && txn.fence->token == 7);
  const Answer done = caller.read();
  EXPECT_EQ(done.body, "{\"succeeded\":false,\"revision\":9,\"results\":[]}\n");
  EXPECT_EQ(done.field("cairn-revision"), "9");
  EXPECT_EQ(done.field("idempotency-replayed"), "true");
  EXPECT_EQ(member(ask(request("POST", "/v1/txn", "{")), "committed"), "no");
}

TEST_F(RequestRoutes, OnlyATxn_MayHaveALargerBody_AlsoBehindAKnownHead) {
  start({.body_bytes_max = 10, .txn_body_bytes_max = 100});
  const std::string body = "{}" + std::string(98, ' ');
  Client caller = client();
  for (int again = 0; again < 2; ++again) {
    caller.send(request("POST", "/v1/txn?explain", body));
    answer<kv::Txn>(kv::Reply(kv::TxnResult{}));
    EXPECT_EQ(caller.read().status, 200);
  }
  EXPECT_EQ(code_of(caller.ask(request("POST", "/v1/leases", body))), "too_large");
  EXPECT_EQ(code_of(ask(request("POST", "/v1/txn", body + " "))), "too_large");
}

TEST_F(RequestRoutes, NewErrors_HaveTheirCodesAndMembers) {
  start();
  const std::pair<kv::Errc, int> table[] = {
      {kv::Errc::kCrossPartition, 400}, {kv::Errc::kDuplicateKey, 400},
      {kv::Errc::kNotANumber, 422},     {kv::Errc::kOutOfRange, 422},
      {kv::Errc::kLeaseNotFound, 404},  {kv::Errc::kLockHeld, 409},
      {kv::Errc::kLockLost, 409},       {kv::Errc::kTxnConflict, 409},
      {kv::Errc::kStaleToken, 412},     {kv::Errc::kCompacted, 410}};
  for (const auto& [code, status] : table) {
    kv::Error error(code);
    error.revision = 5;
    on_loop([&error](FakeBackend& b) { b.fail_with = error; });
    const Answer refused = ask(request("GET", "/v1/kv/k"));
    EXPECT_EQ(code_of(refused), kv::name(code));
    EXPECT_EQ(refused.status, status);
    EXPECT_EQ(member(refused, "retryable"), kv::retryable(code) ? "true" : "false");
    EXPECT_EQ(member(refused, "oldest_revision"), status == 410 ? "5" : "(none)");
  }
}

TEST_F(RequestRoutes, Reads_TakeAMomentAndALevel_AndSayWhatServedThem) {
  backend_->served = {kv::ReadPath::kLocal, 40ms};
  start();
  const Answer absent = ask(request("GET", "/v1/kv/k?consistency=bounded&max_age=0.5"));
  EXPECT_EQ(absent.field("cairn-read-path"), "local");
  EXPECT_EQ(absent.field("cairn-max-age"), "40");
  on_loop([](FakeBackend& b) { EXPECT_EQ(b.last_read.max_age, 500ms); });
  EXPECT_EQ(ask(request("GET", "/v1/kv?at=2024-01-01T01:00:01+01:00")).field("cairn-max-age"),
            "40");
  on_loop([](FakeBackend& b) { EXPECT_EQ(b.last_scan.read.revision, (1001u << 13) - 1); });
  (void)ask(request("GET", "/v1/kv/k?at=0001-01-01T00:00:00Z"));
  on_loop([](FakeBackend& b) { EXPECT_NE(b.last_read.revision, 0u) << "0 is the present"; });
}

TEST_F(RequestRoutes, BadParameters_AreNamed) {
  start();
  for (const char* query : {"at=yesterday", "at=9999-01-01T00:00:00Z", "at=-1m&revision=1"})
    expect_named(request("GET", std::string("/v1/kv/k?") + query), " at ");
  expect_named(request("GET", "/v1/kv/k?consistency=bounded"), "max_age");
  expect_named(request("GET", "/v1/kv/k?explain=maybe"), "explain");
  expect_named(request("GET", "/v1/kv/k?wait=1"), "If-None-Match");
  expect_named(request("GET", "/v1/kv/k?wait=1&at=-1", "", "If-None-Match: *\r\n"), "wait");
  for (const char* query : {"ttl=0", "ttl=999ms", "ttl=3654d", "ttl=1&lease=1"})
    expect_named(request("PUT", std::string("/v1/kv/k?") + query), "ttl");
  expect_named(request("DELETE", "/v1/kv/k?ttl=5"), "ttl");
  for (const char* fence : {"7", "=7", "a=", "a=0", "a=x"})
    expect_named(request("PUT", "/v1/kv/k", "", std::string("If-Fence: ") + fence + "\r\n"),
                 "If-Fence");
  expect_named(request("GET", "/v1/usage", "", "If-Fence: a=1\r\n"), "If-Fence");
  for (const char* body : {"", "{}", R"({"ttl":0})", R"({"ttl":"3654d"})", R"({"ttl":-1})"})
    expect_named(request("POST", "/v1/leases", body), "ttl");
  expect_named(request("PUT", "/v1/history", "{}"), "window");
  expect_named(request("PUT", "/v1/locks/a?ttl=0"), "ttl");
  expect_named(request("PUT", "/v1/locks/a?token=1&wait=1"), "wait");
  expect_named(request("DELETE", "/v1/locks/a"), "token");
}

TEST_F(RequestRoutes, Explain_AnswersOnAnyRoute_AndOnErrors) {
  start({.allowed_origins = {"http://ui.example"}});
  for (const char* target : {"/health?explain", "/nowhere?explain", "/v1/kv?limit=0&explain=1"})
    EXPECT_TRUE(ask(request("GET", target)).field("server-timing").starts_with("total;dur="));
  EXPECT_EQ(ask(request("GET", "/health")).field("server-timing"), "");

  Client page = begin("POST", "/v1/txn?explain", "{}", "Origin: http://ui.example\r\n");
  kv::Error error(kv::Errc::kNoLeader);
  error.timing = std::make_shared<kv::Timing>(
      kv::Timing{{{"queue", 12us}, {"ack", 1500us, "node 2"}, {"a\r\nb", 0us, "\"\n"}}});
  EXPECT_TRUE(answer<kv::Txn>(error).explain);
  const Answer told = page.read();
  EXPECT_TRUE(told.field("server-timing")
                  .starts_with("queue;dur=0.012, ack;dur=1.5;desc=\"node 2\", "
                               "a__b;dur=0;desc=\"__\", total;dur="))
      << told.field("server-timing");
  EXPECT_EQ(told.field("timing-allow-origin"), "http://ui.example");
}

TEST_F(RequestRoutes, History_KeepsTheSettingThatIsLeftOut) {
  start();
  Client caller = begin("PUT", "/v1/history", R"({"window":"10m"})");
  EXPECT_FALSE(answer<kv::HistoryRequest>(kv::Reply(kv::HistoryState{{0s, 77}})).change);
  const kv::HistorySettings wanted{10min, 77};
  EXPECT_EQ(answer<kv::HistoryRequest>(kv::Reply(kv::HistoryState{wanted, 3, 4, 5})).change,
            wanted);
  EXPECT_EQ(caller.read().body,
            R"({"window":600,"bytes_max":"77","oldest_revision":3,"bytes":"4","revision":5})"
            "\n");
}

TEST_F(RequestRoutes, Lease_ListsKeysThatAreNoTextApart) {
  start();
  Client caller = begin("GET", "/v1/leases/12");
  EXPECT_EQ(answer<kv::LeaseRequest>(kv::Reply(kv::Lease{12, 10s, 9250ms, {"a", "\xff"}})).id, 12u);
  EXPECT_EQ(caller.read().body,
            R"({"id":"12","ttl":10,"remaining":9.25,"keys":["a"],"keys_base64":["/w=="]})"
            "\n");
  EXPECT_EQ(code_of(ask(request("PUT", "/v1/leases/twelve"))), "lease_not_found");
}

TEST_F(RequestRoutes, SlowRequests_AreListedWithTheirPhases) {
  backend_->slow = {{std::chrono::sys_days(std::chrono::days(1)),
                     "write",
                     2,
                     "ok",
                     {{{"ack", 1500us, "node 2"}}, 120ms}}};
  start();
  EXPECT_EQ(ask(request("GET", "/v1/debug/slow")).body,
            R"({"requests":[{"ended":"1970-01-02T00:00:00.000Z","kind":"write","partition":2,)"
            R"("outcome":"ok","ms":120,"phases":[{"name":"ack","ms":1.5,"detail":"node 2"}]}]})"
            "\n");
}

}  // namespace
}  // namespace cairn::http
