// Makes one call of each kind at once, and records how each ends.
#pragma once

#include <atomic>
#include <boost/asio/cancellation_signal.hpp>
#include <map>
#include <optional>
#include <set>
#include <stop_token>
#include <string>

#include "cairn/kv/async.h"

namespace cairn::kv {

/// <cairn/kv/async.h> says that a token does not cancel these.
inline const std::set<std::string> kUncancellable{"release", "revoke", "sync"};

struct CallRecord {
  std::atomic<int> ends{0};
  std::atomic<int> late_callbacks{0};  // runs of the caller's functions after a failure
  std::optional<Error> error;
  boost::asio::cancellation_signal signal;

  void note_callback() { late_callbacks += ends > 0 && error ? 1 : 0; }
};

/// A completion handler for any call. It drops what the call returns.
struct RecordingHandler {
  using cancellation_slot_type = boost::asio::cancellation_slot;
  [[nodiscard]] cancellation_slot_type get_cancellation_slot() const {
    return record->signal.slot();
  }
  template <class T>
  void operator()(Result<T> result) const {
    if (!result) record->error = result.error();
    ++record->ends;
  }

  CallRecord* record;
};

/// A call that writes uses its own name as its key.
class EveryCall {
 public:
  static constexpr std::chrono::seconds kWait{2}, kTimeout{5}, kTtl{30};

  /// Acquires what the calls need. `follower` is a node that does not lead the first partition.
  EveryCall(const KeyValue& kv, std::uint64_t follower) : kv_(kv), follower_node_(follower) {}

  void begin() {
    begin_reads_and_writes();
    begin_coordination();
    begin_requests();
    begin_calls_without_tokens();
  }
  void cancel() {
    stop_.request_stop();
    for (auto& [name, call] : records) call.signal.emit(boost::asio::cancellation_type::terminal);
  }
  /// Ends the background work of the objects that the calls have used.
  void let_go() {
    watch_.cancel();
    follower_.cancel();
  }

  std::map<std::string, CallRecord> records;
  std::set<std::size_t> request_kinds;

 private:
  RecordingHandler as(const std::string& name) { return {&records[name]}; }
  template <class T>
  Callback<T> callback(const std::string& name) {
    return kv_.cancellable<T>(stop_.get_token(), Committed::kUnknown, as(name));
  }
  /// Returns a function for the call to run, which returns `value`, if any.
  auto function(const std::string& name, auto... value) {
    return [=, call = &records[name]](auto&&...) { return (call->note_callback(), ..., value); };
  }
  template <class Asked>
  void ask(const std::string& name, const Asked& asked) {
    request_kinds.insert(Request(asked).index());
    async_ask(kv_, asked, as("ask " + name));
  }

  void begin_reads_and_writes() {
    async_put(kv_, "put", "v", as("put"));
    async_remove(kv_, "remove", as("remove"));
    async_write(kv_, WriteBatch().put("write", "v").put("a", "v").put("b", "v"), as("write"));
    async_remove_prefix(kv_, "remove_prefix", {.limit = 1000}, as("remove_prefix"));
    async_remove_all(kv_, "remove_all", as("remove_all"));
    async_get(kv_, "old", as("get"));
    async_get_many(kv_, {"old", "a"}, as("get_many"));
    async_scan(kv_, {}, as("scan"));
    async_for_each(kv_, {}, function("for_each", true), as("for_each"));
    async_for_each_page(kv_, {}, function("for_each_page", true), as("for_each_page"));
    async_txn(kv_, Txn{.then = {TxnOp::add("txn", 1)}}, as("txn"));
    const auto count = [note = function("transact")](Transaction& t) {
      note();
      t.put("transact", t.number("transact") + 1);
    };
    async_transact(kv_, count, as("transact"));
    const auto try_count = [note = function("try_transact")](Transaction& t) -> Result<int> {
      note();
      t.put("try_transact", t.number("try_transact") + 1);
      return 1;
    };
    async_try_transact(kv_, try_count, as("try_transact"));
    async_update(kv_, "update", function("update", std::string("v")), as("update"));
    async_history(kv_, HistoryRequest(), as("history"));
    async_usage(kv_, UsageRequest(), as("usage"));
  }

  void begin_coordination() {
    async_watch(kv_, {}, as("watch"));
    async_next(watch_, {.wait = kWait}, as("next"));
    async_follow(kv_, {}, FollowCallbacks{function("follow"), function("follow")}, as("follow"));
    async_sync(follower_, kTimeout, as("sync"));
    async_grant_lease(kv_, kTtl, as("grant_lease"));
    async_hold_lease(kv_, HeldLeaseOptions{.ttl = kTtl, .on_lost = function("hold_lease")},
                     as("hold_lease"));
    async_revoke(held_, as("revoke"));
    async_keep_alive(kv_, kept_, as("keep_alive"));
    async_inspect_lease(kv_, kept_, as("inspect_lease"));
    async_revoke_lease(kv_, revoked_, as("revoke_lease"));
    async_list_leases(kv_, as("list_leases"));
    async_lock(kv_, "lock", LockOptions{.ttl = kTtl, .wait = kWait, .on_lost = function("lock")},
               as("lock"));
    async_release(lock_, as("release"));
    async_inspect_lock(kv_, "lock", as("inspect_lock"));
    async_change_members(kv_, new_member_, as("change_members"));
    async_wait_for_replicas(kv_, 3, as("wait_for_replicas"));
    async_sleep(kv_, kWait, as("sleep"));
  }

  void begin_requests() {
    ask("txn", Txn{.then = {TxnOp::get("old")}});
    ask("history", HistoryRequest{.change = HistorySettings{kTtl}});
    ask("usage", UsageRequest());
    ask("lease", LeaseRequest{.action = LeaseRequest::Action::kGrant, .ttl = kTtl});
    ask("lock", LockRequest{LockRequest::Action::kAcquire, "ask lock", "", kTtl, kWait});
    ask("events", EventsRequest{.watch = {.key = "quiet"}, .wait = kWait});
    ask("auth", AuthRequest{.action = AuthRequest::Action::kPutRole, .name = "role"});
    ask("quota", QuotaRequest{.action = QuotaRequest::Action::kSet, .prefix = "q/", .keys_max = 9});
    ask("leases", LeaseListRequest());
    ask("locks", LockListRequest());
    ask("members", new_member_);
    ask("comparison", StateComparison{.node = follower_node_, .timeout = kTimeout});
    ask("cluster", ClusterRequest());
    ask("compact", CompactRequest());
    ask("drain", DrainRequest{.on = false});
    ask("status", StatusRequest());
    ask("log level", LogLevelRequest());
    ask("backup", BeginBackupRequest());
    ask("backup piece", BackupPieceRequest{backup_.node, backup_.handle});
    ask("config", ConfigRequest());
    ask("range", RangeRead{.keys = {"old"}});
    ask("range txn", RangeTxn{.then = {{.kind = RangeOp::Kind::kPut, .keys = {"ask range txn"}}}});
    ask("reshard", ReshardRequest{.count = 4, .dry_run = true});
    ask("leader", MoveLeaderRequest{.to = follower_node_});
  }

  void begin_calls_without_tokens() {
    kv_.async_lock("bare lock", {.wait = kWait, .stop = stop_.get_token()}, as("bare lock"));
    kv_.async_list_locks({}, callback<LockList>("list_locks"));
    kv_.async_auth({}, callback<AuthState>("auth"));
    kv_.async_quotas({}, callback<Quotas>("quotas"));
    kv_.async_reshard({.count = 4, .dry_run = true}, callback<ReshardPlan>("reshard"));
    kv_.async_move_leader(0, follower_node_, {}, callback<std::uint64_t>("move_leader"));
    kv_.async_compare_states({.node = follower_node_, .timeout = kTimeout},
                             callback<StateReport>("compare_states"));
    kv_.async_compact(callback<CompactResult>("compact"));
    kv_.async_backup(callback<std::shared_ptr<BackupStream>>("backup"));
    kv_.async_request(StatusRequest(), callback<Reply>("request"));
    follower_.async_wait_for(written_, kTimeout, callback<Revision>("wait_for"));
  }

  /// The first piece of a backup needs no disk, so it is taken here.
  BackupHandle begin_backup() {
    BackupHandle begun = kv_.ask(BeginBackupRequest()).value();
    kv_.ask(BackupPieceRequest{begun.node, begun.handle}).value();
    return begun;
  }

  KeyValue kv_;
  const std::uint64_t follower_node_;
  const MemberChange new_member_{.add = {{.id = 9, .peer = "127.0.0.1:9"}}, .dry_run = true};
  std::stop_source stop_;
  const Revision written_ = kv_.write(WriteBatch()
                                          .put("old", "v")
                                          .put("remove", "v")
                                          .put("remove_prefix", "v")
                                          .put("remove_all", "v"))
                                .value()
                                .revision;
  const LeaseId kept_ = kv_.grant_lease(10 * kTtl).value().id;
  const LeaseId revoked_ = kv_.grant_lease(kTtl).value().id;
  HeldLease held_ = kv_.hold_lease({.ttl = kTtl}).value();
  Lock lock_ = kv_.lock("release", {.ttl = kTtl}).value();
  Watch watch_ = kv_.watch({.key = "quiet"}).value();
  Follower follower_ = kv_.follow({}, {[] {}, [](const EventBatch&) {}}).value();
  const BackupHandle backup_ = begin_backup();
};

}  // namespace cairn::kv
