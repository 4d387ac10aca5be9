// Requests that last: watches, reads that wait for a change, and waits for a lock.
#include <gtest/gtest.h>

#include <chrono>
#include <future>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/http/request_fixture.h"

namespace cairn::http {
namespace {

using namespace std::chrono_literals;

kv::Reply no_events(kv::Revision revision, std::string cursor) {
  return kv::EventBatch{.revision = revision, .cursor = std::move(cursor)};
}

kv::Reply one_put(kv::Revision revision, std::string value, const std::string& cursor) {
  const kv::Event event{.item = {"k", std::move(value), 1, revision, 1}, .cursor = cursor};
  return kv::EventBatch{.events = {event}, .revision = revision, .cursor = cursor};
}

kv::Reply granted_lock(kv::Revision token) {
  return kv::LockState{.name = "a", .held = true, .granted = true, .token = token, .ttl = 10s};
}

class Waiting : public RequestTest {
 protected:
  /// Returns a watcher that has read the head and the first position.
  Client watch(const std::string& query = "") {
    Client watcher = begin("GET", "/v1/watch" + query);
    first_ = answer<kv::EventsRequest>(no_events(5, "c5"));
    head_ = watcher.read(true);
    EXPECT_EQ(watcher.read_chunk(), "id: YzU\nevent: progress\ndata: {\"revision\":5}\n\n");
    return watcher;
  }

  /// Feeds a watcher that does not read until the door stops asking. Returns the number of events.
  int stall() {
    int fed = 0;
    await_asked(1);
    // A request of another connection is answered only after the door has tried to write.
    for (; asked_now() == 1 && fed < 200; (void)ask(request("GET", "/health")))
      answer<kv::EventsRequest>(one_put(10 + static_cast<kv::Revision>(fed++), big_, "c"));
    return fed;
  }

  const std::string big_ = std::string(2u << 20, 'v');
  kv::EventsRequest first_;
  Answer head_;
};

TEST_F(Waiting, Watch_TellsAPositionAtOnce_ThenEventsAndHeartbeats) {
  start();
  Client watcher = watch("?prefix=p&after=0&prev&filter=delete&mode=latest");
  EXPECT_EQ(head_.field("content-type"), "text/event-stream");
  const kv::WatchOptions& asked = first_.watch;
  EXPECT_TRUE(asked.prefix == "p" && asked.after == 0u && asked.previous && asked.latest);
  EXPECT_EQ(asked.only, kv::Event::Kind::kRemove);
  EXPECT_EQ(first_.wait, 0s);

  const kv::Event put{.item = {"a\nb", "\xff", 6, 6, 1}};
  const kv::Event gone{kv::Event::Kind::kRemove, {"b", "", 0, 6}, {}, true, "c6"};
  const auto second = answer<kv::EventsRequest>(kv::Reply(kv::EventBatch{{put, gone}, 6, "c6"}));
  EXPECT_TRUE(second.watch.cursor == "c5" && second.wait == 15s);
  EXPECT_EQ(watcher.read_chunk(),
            "event: put\n"
            R"(data: {"key":"a\nb","value_base64":"/w==","create_revision":6,"mod_revision":6,)"
            R"("version":"1","revision":6,"prev":null})"
            "\n\nid: YzY\nevent: delete\n"
            R"(data: {"key":"b","create_revision":0,"mod_revision":6,"version":"0","revision":6,)"
            R"("reason":"expired","prev":null})"
            "\n\n");
  EXPECT_EQ(answer<kv::EventsRequest>(no_events(6, "c6")).watch.cursor, "c6");
  EXPECT_EQ(watcher.read_chunk(), ": idle\n\n");
  answer<kv::EventsRequest>(no_events(8, "c8"));
  EXPECT_EQ(watcher.read_chunk(), ": idle\n\nid: Yzg\nevent: progress\ndata: {\"revision\":8}\n\n");
}

TEST_F(Waiting, Watch_BadInput_IsRefusedBeforeTheStream) {
  start();
  const std::pair<const char*, const char*> table[] = {
      {"key=a&prefix=a", "prefix"}, {"key=", "key"},    {"after=-1", "after"},
      {"filter=x", "filter"},       {"mode=x", "mode"}, {"since=1", "since"},
      {"cursor=!", "cursor"}};
  for (const auto& [query, name] : table)
    expect_named(request("GET", std::string("/v1/watch?") + query), name);
  expect_named(request("GET", "/v1/watch", "", "Last-Event-ID: !\r\n"), "Last-Event-ID");
  Client foreign = begin("GET", "/v1/watch?after=1", "", "Last-Event-ID: YzU\r\n");
  EXPECT_EQ(answer<kv::EventsRequest>(kv::Error(kv::Errc::kBadRequest)).watch.cursor, "c5");
  EXPECT_EQ(code_of(foreign.read()), "bad_request");
}

TEST_F(Waiting, Watch_Compacted_IsTheLastEvent) {
  start();
  Client watcher = begin("GET", "/v1/watch?after=1");
  kv::Error compacted(kv::Errc::kCompacted);
  compacted.revision = 40;
  answer<kv::EventsRequest>(compacted);
  EXPECT_EQ(watcher.read().body, "event: compacted\ndata: {\"oldest_revision\":40}\n\n");
  EXPECT_TRUE(watcher.ended());
}

TEST_F(Waiting, Watch_WithoutALeader_IsRefusedIfNew_ButHeldIfItResumes) {
  start();
  Client fresh = begin("GET", "/v1/watch");
  answer<kv::EventsRequest>(kv::Error(kv::Errc::kNoLeader));
  EXPECT_EQ(code_of(fresh.read()), "no_leader");

  Client resumed = begin("GET", "/v1/watch", "", "Last-Event-ID: YzU\r\n");
  answer<kv::EventsRequest>(kv::Error(kv::Errc::kNoLeader));
  EXPECT_EQ(resumed.read(true).status, 200);
  EXPECT_EQ(resumed.read_chunk(), ": no_leader\n\n");
  EXPECT_EQ(answer<kv::EventsRequest>(one_put(6, "v", "c6")).watch.cursor, "c5");
  EXPECT_TRUE(resumed.read_chunk().starts_with("id: YzY\nevent: put\n"));
}

TEST_F(Waiting, Watch_OverTheConnectionLimit_IsRefusedIfNew_ButToldInTheStreamIfItResumes) {
  start({.allowed_origins = {"https://ui.example"}, .connections_max = 2});
  Client first = client(), second = client();
  for (Client* open : {&first, &second})
    ASSERT_EQ(open->ask(request("GET", "/health")).status, 200);
  EXPECT_EQ(code_of(ask(request("GET", "/v1/watch"))), "overloaded");

  Client resumed = client();
  const Answer told = resumed.ask(
      request("GET", "/v1/watch", "", "Last-Event-ID: YzU\r\nOrigin: https://ui.example\r\n"));
  EXPECT_EQ(told.status, 200);
  EXPECT_EQ(told.field("content-type"), "text/event-stream");
  EXPECT_EQ(told.field("access-control-allow-origin"), "https://ui.example");
  EXPECT_EQ(told.body, ": overloaded\n\n");
  EXPECT_TRUE(resumed.ended());
}

// Hazard H13.
TEST_F(Waiting, SlowWatcher_IsNotAskedFor_UntilItReads_AndLosesNothing) {
  start({.write_timeout = 10ms, .write_bytes_per_second_min = 1u << 30});
  Client watcher = watch();
  const int fed = stall();
  EXPECT_LT(fed, 30);
  for (int i = 0; i < fed; ++i) {
    const std::string end = ",\"revision\":" + std::to_string(10 + i) + "}\n\n";
    ASSERT_TRUE(watcher.read_chunk().ends_with(end)) << i;
  }
  await_asked(1);
}

TEST_F(Waiting, Watcher_TakesBatchesOfOneRequest_UntilItIsSlow_AndThenAsksBehindTheLastTaken) {
  start({.write_timeout = 10ms, .write_bytes_per_second_min = 1u << 30});
  Client watcher = watch();
  await_asked(1);
  kv::Revision taken = 0;
  for (bool takes = true; takes && taken < 200; (void)ask(request("GET", "/health"))) {
    on_loop([&](FakeBackend& b) {
      const kv::Reply batch = one_put(10 + taken, big_, std::to_string(taken + 1));
      takes = std::get<kv::EventsRequest>(b.asked.front().request)
                  .take(std::get<kv::EventBatch>(batch));
      takes ? void(++taken) : b.reply(batch);
    });
  }
  EXPECT_TRUE(taken > 1 && taken < 30) << taken;
  EXPECT_EQ(asked_now(), 0u);
  for (kv::Revision i = 0; i < taken; ++i)
    ASSERT_TRUE(watcher.read_chunk().ends_with(":" + std::to_string(10 + i) + "}\n\n")) << i;
  EXPECT_EQ(answer<kv::EventsRequest>(no_events(99, "c")).watch.cursor, std::to_string(taken));
}

TEST_F(Waiting, SlowWatcher_OverTheBudget_HindersNoWrite_AndIsCutOff) {
  start({.buffer_bytes_max = 1u << 20});
  const Client watcher = watch();
  stall();
  EXPECT_EQ(ask(request("PUT", "/v1/kv/k", "v")).status, 200);
  await_metric("cairn_http_watchers", [this](double watchers) {
    on_loop([this](FakeBackend& b) {
      if (!b.asked.empty()) b.reply(one_put(999, big_, "c"));
    });
    return watchers == 0;
  });
}

TEST_F(Waiting, Watchers_HaveALimitOfTheirOwn) {
  start({.connections_max = 1, .watchers_max = 2});
  std::optional<Client> watcher = watch();
  await_asked(1);
  const Client locker = begin("PUT", "/v1/locks/a?wait=1h");
  await_asked(2);
  Client other = client();
  EXPECT_EQ(other.ask(request("PUT", "/v1/kv/k", "v")).status, 200);
  const std::string waiting_get =
      request("GET", "/v1/kv/k?wait=1h", "", "If-None-Match: \"1\"\r\n");
  EXPECT_EQ(code_of(other.ask(waiting_get)), "overloaded");
  watcher.reset();
  await_asked(1);
  EXPECT_EQ(other.ask(waiting_get).status, 200);
}

TEST_F(Waiting, Stop_EndsStreamsInOrder_AndSendsWaitersElsewhere) {
  start({.linger_timeout = 10ms, .stop_timeout = 1h});
  Client watcher = watch();
  Client locker = begin("PUT", "/v1/locks/a?wait=1h");
  Client reader = begin("GET", "/v1/kv/k?wait=1h", "", "If-None-Match: \"0\"\r\n");
  await_asked(3);
  stop();
  EXPECT_EQ(watcher.read_bytes(6), "0\r\n\r\n");
  EXPECT_EQ(code_of(locker.read()), "shutting_down");
  EXPECT_EQ(code_of(reader.read()), "shutting_down");
}

TEST_F(Waiting, Read_WaitsFromItsOwnRevision_UntilTheItemIsAnother) {
  start();
  ASSERT_EQ(member(ask(request("PUT", "/v1/kv/k", "v")), "revision"), "1001");
  Client reader = begin("GET", "/v1/kv/k?wait=1h", "", "If-None-Match: \"1001\"\r\n");
  const auto wait = answer<kv::EventsRequest>(no_events(1001, "c"));
  EXPECT_TRUE(wait.watch.key == "k" && wait.watch.after == 1001u && wait.wait > 59min);
  await_asked(1);
  on_loop([](FakeBackend& b) { b.touch("k"); });
  answer<kv::EventsRequest>(one_put(1002, "v", "c"));
  EXPECT_EQ(reader.read().field("etag"), "\"1002\"");
  on_loop([](FakeBackend& b) { EXPECT_EQ(b.last_read.min_revision, 1002u); });
  EXPECT_EQ(
      reader.ask(request("GET", "/v1/kv/gone?wait=1h", "", "If-None-Match: \"7\"\r\n")).status,
      404);
}

TEST_F(Waiting, Lock_WhoHangsUp_LosesThePlace_EvenAfterConnectionClose) {
  start();
  for (const char* fields : {"", "Connection: close\r\n"}) {
    std::optional<Client> locker = begin("PUT", "/v1/locks/a?wait=1h", "me", fields);
    await_asked(1);
    locker.reset();
    await_asked(0);
  }
}

TEST_F(Waiting, Lock_AGrantThatRacesWithTheHangUp_IsGivenBack) {
  backend_->stops_are_late = true;
  start();
  std::stop_token stop;
  {
    const Client locker = begin("PUT", "/v1/locks/a?wait=1h", "me");
    await_asked(1);
    on_loop(
        [&](FakeBackend& b) { stop = std::get<kv::LockRequest>(b.asked.front().request).stop; });
  }
  std::promise<void> stopped;
  const std::stop_callback on_stop(stop, [&stopped] { stopped.set_value(); });
  ASSERT_EQ(stopped.get_future().wait_for(10s), std::future_status::ready);
  answer<kv::LockRequest>(granted_lock(7));
  const auto release = answer<kv::LockRequest>(kv::Reply(kv::LockState{}));
  EXPECT_TRUE(release.action == kv::LockRequest::Action::kRelease && release.token == 7);
}

TEST_F(Waiting, Lock_NotGranted_TellsTheHolder) {
  start();
  Client locker = begin("PUT", "/v1/locks/a%2Fb?ttl=5&wait=30", "me");
  const auto asked =
      answer<kv::LockRequest>(kv::Reply(kv::LockState{.held = true, .token = 7, .value = "she"}));
  EXPECT_TRUE(asked.name == "a/b" && asked.value == "me" && asked.ttl == 5s && asked.wait == 30s);
  const Answer refused = locker.read();
  EXPECT_EQ(code_of(refused), "lock_held");
  EXPECT_EQ(member(refused, "token") + member(refused, "value"), "7she");
}

}  // namespace
}  // namespace cairn::http
