// The auditor and its queue in virtual time, on a sink that fails and stalls when it is told to.
#include "kv/store/audit/audit_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kv/store/audit/auditor.h"
#include "tests/net/manual_loop.h"

namespace cairn::kv {
namespace {

using std::chrono::seconds;
using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;

struct FakeSink final : AuditSink {
  Written write(std::string_view lines) override {
    const std::size_t bytes = std::min(room, lines.size());
    text += lines.substr(0, bytes);
    room -= bytes;
    return {bytes, bytes < lines.size() ? "no space" : ""};
  }
  std::string sync() override {
    if (sync_error.empty()) synced = text.size();
    return sync_error;
  }

  std::string text, sync_error;
  std::size_t room = SIZE_MAX, synced = 0;
};

struct StallingWriter final : wal::Executor {
  explicit StallingWriter(wal::Executor& executor) : next(executor) {}
  void post(wal::Task task) override {
    if (stalled) return held.push_back(std::move(task));
    next.post(std::move(task));
  }
  void go_on() {
    stalled = false;
    for (wal::Task& task : std::exchange(held, {})) next.post(std::move(task));
  }

  wal::Executor& next;
  bool stalled = false;
  std::deque<wal::Task> held;
};

class Audit : public testing::Test {
 protected:
  void start(const AuditOptions& audit = {}) {
    const auto keep = [this](const LogLine& line) { events.push_back(line.event); };
    log = std::make_unique<AuditLog>(AuditSeams{&loop, &loop, &writer, &sink, keep}, audit, 3);
    auditor = std::make_unique<Auditor>(*log, Options{});
    EXPECT_THAT(written(), HasSubstr(R"("action":"audit.start")"));
  }
  RequestObserver::Verdict ask(const Intent& what) {
    return auditor->before(
        {.what = what, .who = who, .address = "10.0.0.7", .user = "ann", .token_id = 12});
  }
  RequestObserver::Verdict ask(const Request& request) {
    return ask({.kind = Intent::Kind::kRequest, .request = &request});
  }
  RequestObserver::Verdict begin_put(const std::string& key) {
    Command command;
    command.operations.push_back({.key = key, .value = "the value"});
    command.idempotency_key = "the idempotency key";
    return ask({.kind = Intent::Kind::kWrite, .command = &command});
  }
  /// Returns the name of the refusal, or "ok".
  std::string put(const std::string& key) {
    const RequestObserver::Verdict verdict = begin_put(key);
    if (verdict.refusal) return name(verdict.refusal->code);
    verdict.after({.revision = 77});
    return "ok";
  }
  /// Lets time pass, and returns what the sink has taken since the last call.
  std::string written() {
    loop.run_for(seconds{2});
    return sink.text.substr(std::exchange(seen, sink.text.size()));
  }
  [[nodiscard]] double metric(const std::string& wanted) const {
    std::vector<Sample> samples;
    log->add_metrics(samples);
    return std::ranges::find(samples, wanted, &Sample::name)->value;
  }

  net::test::ManualLoop loop;
  StallingWriter writer{loop};
  FakeSink sink;
  std::size_t seen = 0;
  std::vector<std::string> events;
  const Caller who{Caller::Kind::kGuest};
  std::unique_ptr<AuditLog> log;
  std::unique_ptr<Auditor> auditor;
};

TEST_F(Audit, Put_IsOneLine_WithoutItsValue_AndIsSynced) {
  start();
  put("shop/\"open\"\n\xff%");
  EXPECT_EQ(written(), R"({"time":"2023-11-14T22:13:22.000Z","node":3,"request":2,"door":"http",)"
                       R"("address":"10.0.0.7","user":"ann","token":"12","action":"put",)"
                       R"("key":"shop/%22open%22%0A%FF%25","result":"ok","revision":77})"
                       "\n");
  EXPECT_EQ(sink.synced, sink.text.size());
  EXPECT_FALSE(loop.run_one()) << "an idle log sets no timer";
}

TEST_F(Audit, Transaction_ShowsItsConditions_AndOnlyTheBranchThatItTook) {
  start();
  const Txn txn{.conditions = {Compare::value_is("a", "the value")},
                .then = {TxnOp::put("b", "the value")},
                .otherwise = {TxnOp::remove_prefix("c/")}};
  ask(txn).after({.revision = 5, .succeeded = false});
  const std::string lines = written();
  EXPECT_THAT(lines, HasSubstr(R"("action":"compare","key":"a","result":"ok")"));
  EXPECT_THAT(lines, HasSubstr(R"("action":"delete_prefix","prefix":"c/","branch":"otherwise")"));
  EXPECT_THAT(lines, Not(HasSubstr(R"("key":"b")")));

  const Error unknown(Errc::kOutcomeUnknown, "", Committed::kUnknown);
  ask(txn).after({.error = &unknown});
  EXPECT_THAT(written(), HasSubstr(R"("key":"b","branch":"then","result":"outcome_unknown",)"
                                   R"("may_have_effect":true})"));
  EXPECT_THAT(sink.text, Not(HasSubstr("the value")));
}

TEST_F(Audit, LargeRequestOfAStranger_GetsFewLines) {
  start();
  Txn txn;
  txn.then.assign(20'000, TxnOp::get("k"));
  txn.then[0].key.assign(1 << 20, 'k');
  const Error stranger(Errc::kUnauthenticated);
  ask(txn).after({.error = &stranger});
  const std::string lines = written();
  EXPECT_EQ(std::ranges::count(lines, '\n'), 16);
  EXPECT_LT(lines.size(), 10'000u);
  EXPECT_THAT(lines, HasSubstr(R"("key_bytes":1048576)"));
  EXPECT_THAT(lines, EndsWith("\"omitted\":19985}\n"));
}

TEST_F(Audit, TokenInThePlaceOfAName_IsNotWritten) {
  start();
  const std::string token = "cairn_" + std::string(64, 'a');
  AuthRequest asked{.action = AuthRequest::Action::kPutUser, .name = token};
  asked.roles.assign(40'000, token);
  const Error refusal(Errc::kBadRequest);
  ask(asked).after({.error = &refusal});
  const std::string lines = written();
  EXPECT_THAT(lines, HasSubstr(R"("name":"[too long]","role":"[too long]")"));
  EXPECT_FALSE(lines.find(token) != std::string::npos);
  EXPECT_LT(lines.size(), 1u << 20);
}

TEST_F(Audit, TokenInAKey_IsMasked_AndTheRestOfTheKeyIsShown) {
  start();
  put("keys/cairn_" + std::string(64, 'a') + "abc/cairn_fee");
  EXPECT_THAT(written(), HasSubstr(R"("key":"keys/[secret]abc/cairn_fee")"));
}

TEST_F(Audit, LeasesLocksAndQuotas_SayWhatWasAskedOfWhich) {
  start();
  ask(LeaseRequest{.action = LeaseRequest::Action::kRevoke, .id = 4097}).after({.revision = 5});
  EXPECT_THAT(written(), HasSubstr(R"("action":"lease.revoke","lease":"4097")"));
  ask(LockRequest{.action = LockRequest::Action::kAcquire, .name = "job", .value = "the value"})
      .after({.revision = 6});
  EXPECT_THAT(written(), HasSubstr(R"("action":"lock.acquire","lock":"job")"));
  ask(QuotaRequest{.action = QuotaRequest::Action::kSet, .prefix = "a/", .keys_max = 5}).after({});
  EXPECT_THAT(written(), HasSubstr(R"("action":"quota.set","prefix":"a/","keys_max":5)"));
  EXPECT_THAT(sink.text, Not(HasSubstr("the value")));
}

TEST_F(Audit, ReadsThatAreSkipped_StillShowWhenRefused) {
  start({.reads = false});
  const Intent get{.kind = Intent::Kind::kGet, .key = "k"};
  ask(get).after({});
  ask(Txn{.then = {TxnOp::get("k")}}).after({.succeeded = true});
  EXPECT_EQ(written(), "");
  ask(Txn{.then = {TxnOp::add("n", 1), TxnOp::get("k")}}).after({.succeeded = true});
  EXPECT_THAT(written(), HasSubstr(R"("action":"add","key":"n")"));
  const Error forbidden(Errc::kForbidden);
  ask(get).after({.error = &forbidden});
  EXPECT_THAT(written(), HasSubstr(R"("action":"get","key":"k","result":"forbidden")"));
}

TEST_F(Audit, SinkThatFails_RefusesNewRequests_AndLosesNoneThatWereUnderWay) {
  start({.queue_bytes_max = 4096});
  std::vector<RequestObserver::Verdict> under_way;
  under_way.reserve(100);
  for (int i = 0; i < 100; ++i) under_way.push_back(begin_put("slow"));
  sink.room = 20;
  EXPECT_EQ(put("first"), "ok");
  std::string lines = written();
  EXPECT_EQ(put("second"), "fenced");
  EXPECT_EQ(auditor->obstacle(), "the audit log cannot be written");
  EXPECT_FALSE(ask(Intent{.kind = Intent::Kind::kDrain}).refusal);
  for (const auto& request : under_way) request.after({});

  sink.room = SIZE_MAX;
  lines += written();
  EXPECT_EQ(std::ranges::count(lines, '\n'), 102);
  EXPECT_EQ(std::ranges::count(lines, '{'), 102) << "no line is begun twice";
  EXPECT_THAT(lines, EndsWith("\"action\":\"audit.gap\",\"lost\":0,\"refused\":1}\n"));
  EXPECT_EQ(put("third"), "ok");
  EXPECT_EQ(auditor->obstacle(), "");
  EXPECT_THAT(events, ElementsAre("audit_failing", "audit_recovered"));
}

TEST_F(Audit, SyncThatFails_RefusesUntilOneSucceeds) {
  start();
  sink.sync_error = "input/output error";
  put("k");
  written();
  EXPECT_EQ(put("k"), "fenced");
  sink.sync_error.clear();
  written();
  EXPECT_EQ(put("k"), "ok");
}

TEST_F(Audit, SinkThatStalls_HoldsNothingUp_UntilTheQueueIsFull) {
  start({.queue_bytes_max = 4096});
  writer.stalled = true;
  int served = 0;
  for (; served < 100 && put("k") == "ok"; ++served) written();
  EXPECT_GT(served, 20);
  EXPECT_EQ(put("k"), "overloaded");
  writer.go_on();
  EXPECT_EQ(std::ranges::count(written(), '\n'), served + 1);
  EXPECT_EQ(put("k"), "ok");
}

TEST_F(Audit, OperatorWhoGoesOn_LearnsHowMuchWasLost) {
  start({.on_failure = AuditFailure::kContinue, .queue_bytes_max = 4096});
  sink.room = 0;
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(put("k"), "ok");
    written();
  }
  EXPECT_EQ(metric("cairn_audit_failing"), 1);
  EXPECT_LT(metric("cairn_audit_queue_bytes"), 4096 + 200);
  const auto lost = static_cast<int>(metric("cairn_audit_lost_total"));
  sink.room = SIZE_MAX;
  const std::string lines = written();
  EXPECT_EQ(std::ranges::count(lines, '\n'), 100 - lost + 1);
  EXPECT_THAT(lines, HasSubstr("\"lost\":" + std::to_string(lost) + ","));
}

TEST_F(Audit, Close_WritesEachLineOnce_OrSaysThatItCannot) {
  start();
  writer.stalled = true;
  put("with-the-writer");
  written();
  put("gathered");
  writer.held.front()();  // Its report to the loop is never run.
  log->close();
  EXPECT_EQ(std::ranges::count(sink.text, '\n'), 4);
  EXPECT_THAT(sink.text, EndsWith("\"action\":\"audit.stop\"}\n"));
  sink.room = 0;
  log->close();
  EXPECT_THAT(events, ElementsAre("audit_failing", "audit_lost"));
}

}  // namespace
}  // namespace cairn::kv
