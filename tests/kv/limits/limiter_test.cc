// The limits of users and addresses, on a clock that the test moves (hazards A8, O7 and O9).
#include "kv/node/limits/limiter.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <random>
#include <string>
#include <utility>

#include "cairn/kv/options.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

struct HandClock final : net::Clock {
  std::chrono::microseconds monotonic() const override { return now; }
  std::uint64_t wall_ms() const override { return 0; }
  void call_after(std::chrono::microseconds, wal::Task) override { ADD_FAILURE(); }
  std::chrono::microseconds now = 1h;
};

struct Visitor {
  std::uint64_t user = 0;
  std::string address = "192.0.2.1";
  bool wrong_token = false;
  bool administrator = false;
};
const Visitor kAnn{1}, kBob{2};

class Limits : public testing::Test {
 protected:
  void limit(const LimitOptions& options) { limiter_.emplace(options, clock_); }

  RequestObserver::Verdict begin(const Visitor& visitor, const Intent& what, std::uint64_t bytes) {
    return limiter_->before({.what = what,
                             .who = {Caller::Kind::kGuest},
                             .address = visitor.address,
                             .principal = visitor.user,
                             .wrong_credentials = visitor.wrong_token,
                             .administrator = visitor.administrator,
                             .bytes = bytes});
  }
  RequestObserver::Verdict begin(const Visitor& visitor, std::uint64_t bytes = 1) {
    return begin(visitor, {Intent::Kind::kGet}, bytes);
  }
  RequestObserver::Verdict begin_request(const Visitor& visitor, const Request& request) {
    return begin(visitor, {.kind = Intent::Kind::kRequest, .request = &request}, 0);
  }
  /// Makes a whole request, and returns the pause that its refusal asks for.
  std::uint32_t ask(const Visitor& visitor, std::uint64_t sent = 1, std::uint64_t received = 0) {
    const auto verdict = begin(visitor, sent);
    if (verdict.after) verdict.after({.bytes = received});
    if (!verdict.refusal) return 0;
    EXPECT_EQ(verdict.refusal->code, Errc::kOverloaded);
    EXPECT_GT(verdict.refusal->retry_after_ms, 0u);
    return verdict.refusal->retry_after_ms;
  }
  int admitted_of(int requests, const Visitor& visitor) {
    int admitted = 0;
    while (requests-- > 0) admitted += ask(visitor) == 0 ? 1 : 0;
    return admitted;
  }

  HandClock clock_;
  std::optional<Limiter> limiter_;
};

TEST_F(Limits, AUserGetsASecondsWorthAtOnceAndThenItsRate_AndOthersLoseNothing) {
  limit({.per_user = {.requests_per_second = 10}, .per_address = {.requests_per_second = 20}});
  EXPECT_EQ(admitted_of(1000, kAnn), 10);
  EXPECT_EQ(admitted_of(1000, kBob), 10);  // Ann's refused requests cost their address nothing.
  int later = 0;
  for (int ms = 0; ms < 5000; ++ms, clock_.now += 1ms) later += admitted_of(1, kAnn);
  EXPECT_EQ(later, 49);
}

TEST_F(Limits, RetryAfterIsTrueToTheMillisecond) {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    limit({.per_user = {1 + random() % 50, 1 + random() % 5000},
           .per_address = {1 + random() % 50, 1 + random() % 5000}});
    int refusals = 0;
    for (int i = 0; i < 200; ++i) {
      const std::uint64_t bytes = random() % 700;
      const std::chrono::milliseconds pause(ask(kAnn, bytes, random() % 700));
      if (pause == 0ms) continue;
      ++refusals;
      clock_.now += pause - 1ms;
      ASSERT_EQ(ask(kAnn, bytes), 1u);
      clock_.now += 1ms;
      ASSERT_EQ(ask(kAnn, bytes), 0u);
    }
    ASSERT_GT(refusals, 0);
  }
}

TEST_F(Limits, WhatIsLargerThanASecondsWorthPasses_AndIsPaidForAfterwards) {
  limit({.per_user = {.bytes_per_second = 1000}});
  EXPECT_EQ(ask(kAnn, 5000), 0u);
  EXPECT_EQ(ask(kAnn, 10), 4010u);
  EXPECT_EQ(ask(kBob, 0, 3000), 0u);
  EXPECT_EQ(ask(kBob, 0), 2001u);
}

TEST_F(Limits, RequestsAndBytesUnderWayComeBackWithTheAnswer) {
  limit({.per_user = {.requests_under_way = 2, .bytes_under_way = 100}});
  const auto first = begin(kAnn, 60);
  EXPECT_TRUE(begin(kAnn, 41).refusal);
  const auto second = begin(kAnn, 10);
  ASSERT_FALSE(first.refusal || second.refusal);
  EXPECT_TRUE(begin(kAnn, 1).refusal);
  EXPECT_EQ(ask(kBob, 5000), 0u);
  first.after({});
  EXPECT_EQ(ask(kAnn, 90), 0u);
}

TEST_F(Limits, WatchesHavePlacesOfTheirOwn) {
  limit({.per_user = {.requests_under_way = 1, .waits_under_way = 2}});
  const auto watch = begin_request(kAnn, EventsRequest{.wait = 15s});
  const auto lock = begin_request(kAnn, LockRequest{.wait = 15s});
  ASSERT_FALSE(watch.refusal || lock.refusal);
  EXPECT_TRUE(begin_request(kAnn, EventsRequest{}).refusal);
  EXPECT_EQ(ask(kAnn), 0u);
  watch.after({});
  EXPECT_FALSE(begin_request(kAnn, EventsRequest{}).refusal);
}

TEST_F(Limits, AFloodOfDataStopsNeitherLeasesNorAdministration) {
  limit({.per_user = {.requests_per_second = 5}, .per_address = {.requests_per_second = 5}});
  ASSERT_EQ(admitted_of(100, kAnn), 5);
  EXPECT_FALSE(begin_request(kAnn, LeaseRequest{LeaseRequest::Action::kKeepAlive}).refusal);
  EXPECT_FALSE(begin_request(kAnn, LockRequest{LockRequest::Action::kRelease}).refusal);
  EXPECT_TRUE(begin_request(kAnn, LeaseRequest{LeaseRequest::Action::kGrant}).refusal);
  int admitted = 0;
  for (int i = 0; i < 100; ++i) admitted += begin_request(kAnn, AuthRequest{}).refusal ? 0 : 1;
  EXPECT_EQ(admitted, 3);
  EXPECT_FALSE(begin_request(kBob, MemberChange{}).refusal);
  const Visitor root{.user = 3, .administrator = true};
  for (int i = 0; i < 100; ++i) ASSERT_FALSE(begin_request(root, QuotaRequest{}).refusal);
  EXPECT_EQ(admitted_of(100, root), 0);  // Its reads and writes count like anybody's.
}

TEST_F(Limits, AStrangerDoesNotLockOutAUserAtTheSameAddress) {
  limit({.per_address = {.requests_per_second = 5}, .failed_logins_per_second = 3});
  EXPECT_EQ(admitted_of(100, {.wrong_token = true}), 3);
  EXPECT_EQ(admitted_of(100, {.user = kAnn.user, .wrong_token = true}), 0);  // a revoked token
  EXPECT_EQ(admitted_of(100, {}), 5);
  EXPECT_EQ(admitted_of(100, kAnn), 5);
  EXPECT_EQ(admitted_of(100, {.address = "192.0.2.2", .wrong_token = true}), 3);
}

TEST_F(Limits, AnIpv6NetworkIsOneAddress_AndSoAreBothFormsOfAnIpv4Address) {
  limit({.per_address = {.requests_per_second = 1}});
  for (const auto& [first, same] : {std::pair{"2001:db8:0:1::1", "2001:db8:0:1:ffff::2"},
                                    {"2001:db8:0:2::1", "[2001:db8:0:2::1%eth0]"},
                                    {"192.0.2.1", "::ffff:192.0.2.1"},
                                    {"::ffff:192.0.2.2", "192.0.2.2"}}) {
    EXPECT_EQ(ask({.address = first}), 0u) << first;
    EXPECT_EQ(ask({.address = same}), 1000u) << same;
  }
}

TEST_F(Limits, AProxyIsExempt_ButNotItsUsers_AndNeitherIsTheProgram) {
  limit({.per_user = {.requests_per_second = 7},
         .per_address = {.requests_per_second = 1},
         .exempt_addresses = {"192.0.2.77/25", "2001:db8::/32"}});
  EXPECT_EQ(admitted_of(50, {.address = "192.0.2.127"}), 50);
  EXPECT_EQ(admitted_of(50, {.address = "192.0.2.128"}), 1);
  EXPECT_EQ(admitted_of(50, {.address = "2001:db8:9::1"}), 50);
  EXPECT_EQ(admitted_of(50, kAnn), 7);
  EXPECT_EQ(admitted_of(50, {.address = ""}), 50);
}

TEST_F(Limits, ManyAddressesAreBounded_GetNobodyRefused_AndFreeNobodyWhoKeepsAsking) {
  limit({.per_address = {.requests_per_second = 1}, .callers_max = 10});
  const Accounts& accounts = limiter_->scopes()[2]->accounts;
  ASSERT_EQ(ask({}), 0u);
  for (int i = 0; i < 250; ++i) {
    EXPECT_EQ(ask({.address = "198.51.100." + std::to_string(i)}), 0u);
    EXPECT_GT(ask({}), 0u);
  }
  EXPECT_EQ(accounts.size(), 10u);
  EXPECT_EQ(accounts.forgotten(), 241u);
  clock_.now += 1s;
  for (const char* address : {"203.0.113.1", "203.0.113.2", "203.0.113.3"})
    EXPECT_EQ(ask({.address = address}), 0u);
  EXPECT_EQ(accounts.size(), 3u);
}

TEST(LimitOptions, WhatIsWrongIsNamed) {
  const auto complaint = [](LimitOptions limits) {
    Options options;
    options.data_dir = "d";
    options.limits = std::move(limits);
    const Result<void> valid = validate(options);
    return valid ? "" : valid.error().detail.substr(0, valid.error().detail.find_first_of(" :"));
  };
  EXPECT_EQ(complaint({.exempt_addresses = {"::1", "10.0.0.0/8", "0.0.0.0/0"}}), "");
  EXPECT_EQ(complaint({.callers_max = 0}), "limits.callers_max");
  EXPECT_EQ(complaint({.per_user = {.bytes_per_second = UINT64_MAX}}),
            "limits.per_user.bytes_per_second");
  for (const char* bad :
       {"", "proxy", "10.0.0.0/33", "::/129", "10.0.0.0/", "10.0.0/8", "[", "::/-1"})
    EXPECT_EQ(complaint({.exempt_addresses = {bad}}), "limits.exempt_addresses") << bad;
}

}  // namespace
}  // namespace cairn::kv
