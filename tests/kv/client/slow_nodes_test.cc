// A call succeeds if the cluster can answer it within its timeout, however slow the nodes are.
#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <mutex>
#include <thread>

#include "cairn/kv/driver.h"
#include "kv/command/requests/codec.h"
#include "tests/kv/client/fake_node.h"
#include "tests/kv/client/stepped_clock.h"

namespace cairn::kv::client {
namespace {

using namespace std::chrono_literals;

/// The nodes answer a ping at once, and all else after seven seconds on the client's clock.
class SlowNodes : public testing::TestWithParam<NodeNumber> {
 protected:
  template <class T>
  Callback<T> counted() {
    ++open_calls_;
    return [this](const Result<T>& result) {
      ++outcomes[result ? "ok" : name(result.error().code)];
      --open_calls_;
    };
  }
  void pass(std::chrono::milliseconds span) {
    for (; span > 0ms; span -= 100ms) {
      clock_.advance(100ms);
      // A call of the client may overtake its sockets, and an answer may cause a request.
      for (int round = 0; round < 4; ++round) {
        for (ClientStats now = client.stats(); now.connections < now.dials;) now = client.stats();
        while (!std::ranges::all_of(nodes_, &FakeNode::is_idle)) std::this_thread::yield();
      }
      while (const auto due = take_due()) nodes_[due->node - 1].say(due->reply);
    }
  }
  void finish() {
    while (open_calls_ > 0) pass(100ms);
  }

  using Outcomes = std::map<std::string, int>;
  Outcomes outcomes;
  std::atomic<NodeNumber> writes{0}, large_writes{0};
  std::atomic<int> withdrawals{0};
  std::atomic<int> acquisitions{0};                       // All but the first are granted.
  std::atomic<std::chrono::milliseconds> last_wait{0ms};  // for a lock

 private:
  struct Owed {
    std::chrono::microseconds due;
    NodeNumber node;
    door::Reply reply;
  };

  std::optional<Owed> take_due() {
    const std::lock_guard lock(mutex_);
    if (owed_.empty() || owed_.front().due > clock_.monotonic()) return std::nullopt;
    Owed first = std::move(owed_.front());
    owed_.pop_front();
    return first;
  }

  door::Reply reply_to(const door::Request& request) {
    if (std::holds_alternative<door::OpenSession>(request.body))
      return {request.id, door::Opened{}};
    if (std::holds_alternative<door::Get>(request.body)) return {request.id, ReadResult{}};
    const auto* const coded = std::get_if<door::Coded>(&request.body);
    if (coded && std::holds_alternative<LeaseRequest>(request_from(coded->bytes).value()))
      return {request.id, door::Coded{encode_tagged(Lease{.id = 1})}};
    if (coded) {
      const auto lock = std::get<LockRequest>(request_from(coded->bytes).value());
      last_wait = lock.wait;
      if (lock.name == "lost once" && acquisitions++ == 0)
        return {request.id, door::Failure{Error(Errc::kOutcomeUnknown, "", Committed::kUnknown)}};
      const bool granted = ++acquisitions > 1 && lock.value != "refused";
      return {request.id, door::Coded{encode_tagged(LockState{.granted = granted})}};
    }
    ++writes;
    const std::string& key = std::get<Command>(request.body).operations.at(0).key;
    if (key == "large") ++large_writes;
    if (key == "taken") return {request.id, door::Failure{Error(Errc::kRevisionMismatch)}};
    return {request.id, door::Written{}};
  }

  FakeNode::Action play(NodeNumber node, const door::Request& request) {
    if (std::holds_alternative<door::Ping>(request.body)) return {{{request.id, door::Ping{}}}};
    const std::lock_guard lock(mutex_);
    if (const auto* cancel = std::get_if<door::Cancel>(&request.body)) {
      const auto is_meant = [&](auto& one) {
        return one.node == node && one.reply.id == cancel->request;
      };
      withdrawals += static_cast<int>(std::erase_if(owed_, is_meant));
      return {{{cancel->request, door::Failure{Error(Errc::kCancelled)}}}};
    }
    owed_.push_back({clock_.monotonic() + 7s, node, reply_to(request)});
    return {};
  }

  Client start() {
    ClusterMap map;
    for (NodeNumber id = 1; id <= GetParam(); ++id) {
      nodes_.emplace_back(id, std::bind_front(&SlowNodes::play, this, id));
      map.doors.push_back({id, nodes_.back().address()});
    }
    for (FakeNode& node : nodes_) {
      node.map().doors = map.doors;
      node.map().partitions = nodes_[0].map().partitions;
      node.start();
    }
    const auto clock = [this](wal::Executor& home) -> net::Clock& { return clock_.serve(home); };
    const auto random = [this] { return ++seed_ * 0x9e3779b97f4a7c15; };
    return connect({nodes_[0].address()}, {.dial_timeout = 10min}, {clock, random}).value();
  }

  SteppedClock clock_;
  std::atomic<std::uint64_t> seed_{0};
  std::atomic<int> open_calls_{0};
  std::mutex mutex_;
  std::deque<Owed> owed_;
  std::deque<FakeNode> nodes_;

 protected:
  Client client = start();
};

TEST_P(SlowNodes, APut_OutlastsTheDefaultTimeout_AndGoesToNoNodeTwice) {
  client.async_put("k", "v", {.timeout = 2min}, counted<PutResult>());
  finish();
  EXPECT_EQ(outcomes, (Outcomes{{"ok", 1}}));
  EXPECT_LE(writes, GetParam());
}

TEST_P(SlowNodes, ALargePut_GetsTimeForItsUpload_WhileASmallOneMovesOn) {
  client.async_put("session", "v", {.timeout = 2min}, counted<PutResult>());
  finish();
  writes = 0;
  client.async_put("large", std::string(1'000'000, 'v'), {.timeout = 2min}, counted<PutResult>());
  client.async_put("small", "v", {.timeout = 2min}, counted<PutResult>());
  pass(1500ms);
  EXPECT_EQ(writes - large_writes, std::min<NodeNumber>(GetParam(), 2));
  finish();
  EXPECT_EQ(large_writes, 1);
  EXPECT_EQ(outcomes, (Outcomes{{"ok", 3}}));
}

TEST_P(SlowNodes, ALargePut_TriesAnotherNodeBeforeItsTimeout) {
  client.async_put("session", "v", {.timeout = 2min}, counted<PutResult>());
  finish();
  client.async_put("large", std::string(1'000'000, 'v'), {.timeout = 5s}, counted<PutResult>());
  pass(3500ms);
  EXPECT_EQ(large_writes, 1);
  pass(1s);
  EXPECT_EQ(large_writes, std::min<NodeNumber>(GetParam(), 2));
  finish();
}

TEST_P(SlowNodes, ALateRefusal_IsTheAnswer) {
  client.async_put("taken", "v", {.timeout = 2min}, counted<PutResult>());
  finish();
  client.async_put("taken", "v", {.idempotency_key = "i", .timeout = 2min}, counted<PutResult>());
  finish();
  EXPECT_EQ(outcomes, (Outcomes{{"revision_mismatch", 2}}));
}

TEST_P(SlowNodes, ALateRefusalOfALock_HidesNoGrantOfANewerAttempt) {
  bool is_granted = false;
  client.async_ask(LockRequest{.action = LockRequest::Action::kAcquire, .timeout = 2min},
                   [&, done = counted<LockState>()](const Result<LockState>& lock) {
                     is_granted = lock && lock->granted;
                     done(lock);
                   });
  finish();
  EXPECT_EQ(is_granted, acquisitions > 1);
}

TEST_P(SlowNodes, ARetryAfterTheWaitForALock_StillTakesItsPlaceInTheQueueOver) {
  client.async_ask(LockRequest{.action = LockRequest::Action::kAcquire,
                               .name = "lost once",
                               .wait = 100ms,
                               .timeout = 2min},
                   counted<LockState>());
  finish();
  EXPECT_EQ(outcomes, (Outcomes{{"ok", 1}}));
  EXPECT_GT(last_wait.load(), 0ms);
}

TEST_P(SlowNodes, ARefusedLock_SaysWhetherALostAttemptMayStillGetIt) {
  std::vector<Committed> said;
  for (const char* const name : {"lost once", "never lost"}) {
    client.async_lock(name, {.wait = 0ms, .value = "refused", .timeout = 2min},
                      [&, done = counted<Lock>()](Result<Lock> lock) {
                        if (!lock) said.push_back(lock.error().committed);
                        done(std::move(lock));
                      });
    finish();
  }
  EXPECT_EQ(outcomes, (Outcomes{{"lock_held", 2}}));
  EXPECT_EQ(said, (std::vector{Committed::kUnknown, Committed::kNo}));
}

TEST_P(SlowNodes, ACancelledWait_IsWithdrawnFromEveryNode) {
  std::stop_source stop;
  client.async_ask(
      LockRequest{.action = LockRequest::Action::kAcquire, .wait = 2min, .stop = stop.get_token()},
      counted<LockState>());
  client.async_get("k", {.timeout = 2min}, counted<ReadResult>());
  pass(3s);
  stop.request_stop();
  finish();
  EXPECT_EQ(outcomes, (Outcomes{{"cancelled", 1}, {"ok", 1}}));
  EXPECT_EQ(withdrawals, acquisitions);
}

TEST_P(SlowNodes, CancelledCalls_AndTheirSession_GoToNoFurtherNode) {
  std::stop_source stop;
  KeyValue stoppable(client.driver()->stoppable(stop.get_token()));
  stoppable.async_put("k", "v", {.timeout = 2min}, counted<PutResult>());
  stoppable.async_get("k", {.timeout = 2min}, counted<ReadResult>());
  pass(200ms);
  stop.request_stop();
  pass(10s);
  finish();
  EXPECT_EQ(client.stats().attempts, 2u);
  EXPECT_EQ(writes, 0u);
}

TEST_P(SlowNodes, ACancelledGrant_IsStillHeard_SoThatItCanBeGivenBack) {
  std::stop_source stop;
  KeyValue stoppable(client.driver()->stoppable(stop.get_token()));
  stoppable.async_ask(LeaseRequest{.action = LeaseRequest::Action::kGrant, .timeout = 2min},
                      counted<Lease>());
  pass(200ms);
  stop.request_stop();
  finish();
  EXPECT_EQ(outcomes, (Outcomes{{"ok", 1}}));
  EXPECT_EQ(client.stats().attempts, 1u);
}

TEST_P(SlowNodes, ManyCallsOfAllKinds_PassTheBreakers) {
  client.async_ask(LockRequest{.action = LockRequest::Action::kAcquire, .name = "l", .wait = 2min},
                   counted<LockState>());
  for (int i = 0; i < 50; ++i) {
    client.async_put("k", "v", {.timeout = 2min}, counted<PutResult>());
    client.async_get("k", {.timeout = 2min}, counted<ReadResult>());
    pass(200ms);
  }
  finish();
  EXPECT_EQ(outcomes, (Outcomes{{"ok", 101}}));
}

INSTANTIATE_TEST_SUITE_P(, SlowNodes, testing::Values(1, 3));

}  // namespace
}  // namespace cairn::kv::client
