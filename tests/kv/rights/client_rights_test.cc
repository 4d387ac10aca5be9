// Every call of a Client with every right, and clients of earlier versions (hazards A1, A3, A12).
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "cairn/kv/client.h"
#include "cairn/kv/request.h"
#include "tests/kv/native_protocol/raw_client.h"
#include "tests/kv/rights/people.h"

namespace cairn::kv::rights {
namespace {

using namespace std::chrono_literals;

static_assert(std::variant_size_v<Request> == 24, "a new kind of request needs its cases below");

template <class T>
Result<void> outcome(const Result<T>& result) {
  if (!result) return result.error();
  return {};
}

struct CallCase {
  const char* name;
  unsigned needs;
  std::function<Result<void>(Client&, LeaseId)> call;
};

#define CAIRN_CALL(needs, ...)                                                     \
  CallCase {                                                                       \
#__VA_ARGS__, needs,                                                           \
        [](Client & client,                                                        \
           [[maybe_unused]] LeaseId lease) { return outcome(client.__VA_ARGS__); } \
  }

std::vector<CallCase> call_cases() {
  using Auth = AuthRequest::Action;
  return {
      CAIRN_CALL(kWrite, put("app/new", "v")),
      CAIRN_CALL(kRead | kWrite, put("app/new", "v", {.return_previous = true})),
      CAIRN_CALL(kWrite | kLease, put("app/new", "v", {.ttl = 1min})),
      CAIRN_CALL(kWrite, remove("app/new")),
      CAIRN_CALL(kWrite, write(WriteBatch().put("app/new", "v"))),
      CAIRN_CALL(kWrite, remove_prefix("app/new")),
      CAIRN_CALL(kRead, get("app/key")),
      CAIRN_CALL(kRead, read("app/key", {.consistency = Consistency::kEventual})),
      CAIRN_CALL(kRead, scan({.prefix = "app/"})),
      CAIRN_CALL(kRead, for_each({.prefix = "app/"}, [](const Item&) { return true; })),
      CAIRN_CALL(kRead, txn({.otherwise = {TxnOp::get("app/key")}})),
      CAIRN_CALL(kRead | kWrite, txn({.then = {TxnOp::add("app/count", 1)}})),
      CAIRN_CALL(kRead | kWrite, update("app/key", [](const auto&) { return "v"; })),
      CAIRN_CALL(kRead, ask(RangeRead{.keys = {"app/", "app0"}})),
      CAIRN_CALL(kWrite, ask(RangeTxn{.then = {{RangeOp::Kind::kPut, {"app/key"}}}})),
      CAIRN_CALL(kRead, watch({.prefix = "app/"})),
      CAIRN_CALL(kLease, grant_lease(1min, "app/key")),
      CAIRN_CALL(kLease, keep_alive(lease)),
      CAIRN_CALL(kLease, inspect_lease(lease)),
      CAIRN_CALL(kLease | kWrite, revoke_lease(lease)),
      CAIRN_CALL(kLease, lock("app/lock")),
      CAIRN_CALL(kRead, inspect_lock("app/lock")),
      CAIRN_CALL(kLease, list_leases()),
      CAIRN_CALL(kRead, list_locks({.prefix = "app/"})),
      CAIRN_CALL(kUser, history()),
      CAIRN_CALL(kAdmin, history({.change = HistorySettings{1min}})),
      CAIRN_CALL(kRead, usage({.prefix = "app/"})),
      CAIRN_CALL(kUser, auth({.action = Auth::kWhoAmI})),
      CAIRN_CALL(kAdmin, auth({.action = Auth::kCreateToken, .name = "admin"})),
      CAIRN_CALL(kAdmin, quotas({.action = QuotaRequest::Action::kRemove, .prefix = "app/"})),
      CAIRN_CALL(kUser, ask(ClusterRequest{})),
      CAIRN_CALL(kAdmin, ask(DrainRequest{.node = 1, .on = false})),
      CAIRN_CALL(kAdmin, compact()),
      CAIRN_CALL(kUser, ask(StatusRequest{})),
      CAIRN_CALL(kAdmin, ask(LogLevelRequest{})),
      CAIRN_CALL(kAdmin, ask(ConfigRequest{})),
      CAIRN_CALL(kAdmin, backup([](std::string_view) { return true; })),
      CAIRN_CALL(kAdmin, ask(BackupPieceRequest{.abandon = true})),
  };
}

#undef CAIRN_CALL

class ClientRights : public People {
 protected:
  Result<Client> connect(const Person& who) {
    return Client::connect({native_door()}, {.token = who.token});
  }
};

TEST_F(ClientRights, EveryCall_WithEveryRight) {
  for (const Person& who : people()) {
    if (who.rights == kNothing) continue;
    Client client = connect(who).value();
    const LeaseId lease = furnish();
    for (const CallCase& one : call_cases()) {
      const Result<void> result = one.call(client, lease);
      EXPECT_EQ(result ? std::nullopt : std::optional(result.error().code), who.due(one.needs))
          << who.name << ": " << one.name << ": " << (result ? "done" : result.error().message());
    }
  }
}

TEST_F(ClientRights, ChangesOfTheCluster_AreForAdministrators) {
  for (const Person& who : people()) {
    if (who.rights == kNothing) continue;
    Client client = connect(who).value();
    for (const Error& error :
         {client.change_members({.remove = {9}}).error(), client.move_leader(0, 9).error(),
          client.compare_states({.node = 9}).error()})
      EXPECT_EQ(error.code, who.due(kAdmin).value_or(Errc::kUnknownNode))
          << who.name << error.message();
    EXPECT_EQ(client.reshard({}).error().code, who.due(kAdmin).value_or(Errc::kBadRequest));
  }
}

TEST_F(ClientRights, TokenRevokedWhileConnected_EveryCallSaysSo) {
  Client client = connect(person("root")).value();
  ASSERT_TRUE(client.put("app/key", "v"));
  revoke(person("root"));
  const LeaseId lease = furnish();
  for (const CallCase& one : call_cases()) {
    const Result<void> result = one.call(client, lease);
    ASSERT_FALSE(result) << one.name;
    EXPECT_EQ(result.error().code, Errc::kUnauthenticated) << one.name;
    EXPECT_EQ(result.error().committed, Committed::kNo) << one.name;
    EXPECT_NE(result.error().detail.find("revoked"), std::string::npos) << result.error().detail;
  }
}

TEST_F(ClientRights, Connect_WithARevokedToken_SaysSoAndNotTheToken) {
  const Error refusal = connect(person("revoked")).error();
  EXPECT_EQ(refusal.code, Errc::kUnauthenticated);
  EXPECT_NE(refusal.detail.find("revoked"), std::string::npos) << refusal.detail;
  EXPECT_EQ(refusal.detail.find(person("revoked").token), std::string::npos);
}

TEST_F(ClientRights, ListsAndLeases_LeaveOutWhatMayNotBeRead) {
  const LeaseId lease = furnish();
  Client client = connect(person("nobody")).value();
  client.put("other/mine", "v").value();
  EXPECT_EQ(client.scan({}).value().items.size(), 1u);
  EXPECT_EQ(client.scan({.count_only = true}).value().count, 1u);
  EXPECT_EQ(client.scan({.prefix = "app/"}).error().code, Errc::kForbidden);
  EXPECT_TRUE(client.scan({.count_only = true}).value().filtered);
  EXPECT_FALSE(client.scan({.prefix = "other/"}).value().filtered);
  bool filtered = false;
  const auto note = [&filtered](const ScanResult& page) { return filtered = page.filtered; };
  EXPECT_TRUE(client.for_each_page({}, note) && filtered);
  EXPECT_TRUE(client.list_locks().value().filtered);
  const auto inspected = connect(person("leaser")).value().inspect_lease(lease);
  EXPECT_TRUE(!inspected || inspected->keys.empty());
}

TEST_F(ClientRights, InitialWatch_OfAFilteredRange_AddsUpToOneState) {
  furnish();
  Client client = connect(person("nobody")).value();
  for (const char* key : {"other/a", "other/b", "other/c"}) client.put(key, key).value();
  Watch watch = client.watch({.bytes_max = 1, .initial = true}).value();
  client.remove("other/a").value();
  client.put("other/c", "new").value();
  std::map<std::string, std::string> copy;
  EventBatch batch{.more = true};
  while (batch.more) {
    batch = watch.next().value();
    EXPECT_TRUE(batch.initial && batch.filtered);
    for (const Event& event : batch.events) {
      copy[event.item.key] = event.item.value;
      if (event.kind == Event::Kind::kRemove) copy.erase(event.item.key);
    }
  }
  // The later pages are of the first one's moment if that was pinned, and else of the present.
  const bool caught_up = batch.revision >= store().get("other/c").value()->mod_revision;
  EXPECT_EQ(copy.size(), caught_up ? 2u : 3u);
  EXPECT_EQ(copy["other/c"], caught_up ? "new" : "other/c");
}

TEST_F(ClientRights, ClientFromBeforeAccessControl_GetsNoMap_AndARefusalThatItCanRead) {
  RawClient old(native_door());
  const auto hello = old.hello({.protocol_min = 1, .protocol_max = 2});
  ASSERT_TRUE(hello);
  EXPECT_TRUE(hello->map.partitions.empty() && hello->map.doors.empty());
  old.ask({1, 1000, door::Get{"app/key"}});
  EXPECT_EQ(std::get<door::Failure>(old.answer().value().body).error.code, Errc::kBadRequest);
}

}  // namespace
}  // namespace cairn::kv::rights
