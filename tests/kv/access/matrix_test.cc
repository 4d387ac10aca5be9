// Every call and command of a node against every set of rights, and random transactions against a
// model that asks key by key (hazard A1).
#include <algorithm>
#include <array>
#include <functional>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "kv/command/codec/builders.h"
#include "kv/command/codec/policy.h"
#include "tests/kv/access/guarded_story.h"

namespace cairn::kv::sim {
namespace {

struct MatrixRow {
  std::string name;
  /// The rights that it needs, by their first letters. "-" is for the program alone.
  std::string needs;
  std::function<std::string(const Caller&)> call;
  bool on_all_keys = false;  // it needs them on the empty prefix, not only on "p/"
};

class Matrix : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(story.open()); }

  template <class Asked>
  void request(std::string name, std::string needs, Asked asked, bool on_all_keys = false) {
    const auto call = [this, asked](const Caller& who) { return told(story.as(who, 1, asked)); };
    rows.push_back({std::move(name), std::move(needs), call, on_all_keys});
  }
  /// `begin` is given the node, the callback and the caller.
  template <class T, class Begin>
  void call(std::string name, std::string needs, Begin begin) {
    const bool on_all_keys = needs == "a";
    const auto made = [this, begin](const Caller& who) {
      return told(story.outcome<T>(
          1, [=](Node& node, Callback<T> done) { begin(node, std::move(done), who); }));
    };
    rows.push_back({std::move(name), std::move(needs), made, on_all_keys});
  }
  void put(std::string name, std::string needs, const WriteOptions& options) {
    call<PutResult>(std::move(name), std::move(needs),
                    [=](Node& n, auto done, auto who) { n.put("p/k", "v", options, done, who); });
  }
  void command(std::string name, std::string needs, const Command& made) {
    call<Answer>(std::move(name), std::move(needs),
                 [=](Node& n, auto done, auto who) { n.client_command(made, 0, {}, done, who); });
  }

  /// Tries each row with each set of rights, on the keys that it touches and beside them.
  void check_rows() {
    const Caller user = story.add_user("user", {});
    for (const std::string prefix : {"", "p/", "p/l"}) {
      for (unsigned bits = 0; bits < 16; ++bits) {
        std::string rights;
        for (unsigned i = 0; i < 4; ++i)
          if ((bits >> i & 1) != 0) rights += "rwla"[i];
        story.set_rights("user",
                         bits == 0 ? std::vector<Grant>() : std::vector{on(prefix, rights)});
        for (const MatrixRow& row : rows) check_row(row, user, prefix, rights);
      }
    }
    for (const MatrixRow& row : rows) {
      EXPECT_THAT(row.call(stranger()), refused("unauthenticated", "missing")) << row.name;
      EXPECT_THAT(row.call(showing({.token = "cairn_x"})), refused("unauthenticated", "unknown"))
          << row.name;
    }
  }
  static void check_row(const MatrixRow& row, const Caller& user, const std::string& prefix,
                        const std::string& rights) {
    // A capital L is the right `lease` on any key.
    const auto has = [&](char right) {
      if (right == 'L') return rights.find('l') != std::string::npos;
      return rights.find(right) != std::string::npos &&
             (prefix.empty() || (prefix == "p/" && !row.on_all_keys));
    };
    const std::string answer = row.call(user);
    EXPECT_FALSE(answer.starts_with("unauthenticated")) << row.name;
    EXPECT_EQ(!answer.starts_with("forbidden"), std::ranges::all_of(row.needs, has))
        << row.name << " with \"" << rights << "\" on \"" << prefix << "\" got " << answer;
  }

  GuardedStory story{1, 1};
  std::vector<MatrixRow> rows;
  const Fence fence{"p/gate", 1};
};

TEST_F(Matrix, ReadsAndWrites_A1) {
  put("put", "w", {});
  put("put if absent", "rw", {.if_absent = true});
  put("put if revision", "rw", {.if_revision = 1});
  put("put with a required revision", "rw", {.require_revision = 0});
  put("put with a set of revisions", "rw", {.require_revision_in = RevisionSet{{0}, true}});
  put("put for the previous item", "rw", {.return_previous = true});
  put("put with a lease", "wl", {.lease = 4096});
  put("put with a ttl", "wl", {.ttl = seconds{5}});
  put("put behind a fence", "wl", {.fence = fence});
  call<RemoveResult>("remove", "w",
                     [](Node& n, auto done, auto who) { n.remove("p/k", {}, done, who); });
  call<RemoveResult>("remove for the previous item", "rw", [](Node& n, auto done, auto who) {
    n.remove("p/k", {.return_previous = true}, done, who);
  });
  call<BatchResult>("batch", "w", [](Node& n, auto done, auto who) {
    n.write(WriteBatch().put("p/l1", "v").remove("p/k"), {}, done, who);
  });
  call<BatchResult>("batch with a requirement", "rw", [](Node& n, auto done, auto who) {
    n.write(WriteBatch().put("p/l1", "v").require_absent("p/k"), {}, done, who);
  });
  call<RemovePrefixResult>("prefix delete", "w", [](Node& n, auto done, auto who) {
    n.remove_prefix("p/", {}, done, who);
  });
  call<RemovePrefixResult>("fenced prefix delete", "wl", [this](Node& n, auto done, auto who) {
    n.remove_prefix("p/", {.fence = fence}, done, who);
  });
  for (const ReadOptions& options : {ReadOptions{},
                                     {.consistency = Consistency::kEventual},
                                     {.revision = 1},
                                     {.fence = fence}}) {
    const std::string more = options.fence ? "l" : "";
    call<ReadResult>("get", "r" + more,
                     [=](Node& n, auto done, auto who) { n.get("p/k", options, done, who); });
    call<ScanResult>("list", "r" + more, [=](Node& n, auto done, auto who) {
      n.scan({.prefix = "p/k", .read = options}, done, who);
    });
  }
  call<std::shared_ptr<const PartitionsView>>(
      "snapshot", "", [](Node& n, auto done, auto who) { n.view({}, done, who); });
  check_rows();
}

TEST_F(Matrix, CommandsOfTheNativeDoor_A1) {
  WriteOptions plain;
  command("write", "w", put_command("p/k", "v", plain));
  command("prefix delete", "w", remove_prefix_command("p/", "", {}));
  command("open session", "", open_session_command(7));
  Txn txn{.conditions = {Compare::exists("p/k")}, .then = {TxnOp::put("p/k", "v")}};
  command("transaction", "rw", txn_command(txn));
  command("policy", "-", policy_command({}));
  for (const CommandKind kind : {CommandKind::kEmpty, CommandKind::kFound, CommandKind::kSetCluster,
                                 CommandKind::kRaiseLevel, CommandKind::kTable, CommandKind{77}}) {
    Command other;
    other.kind = kind;
    command("kind " + std::to_string(static_cast<int>(kind)), "-", other);
  }
  check_rows();
}

TEST_F(Matrix, RequestsOfEtcdClients_A1) {
  using enum RangeOp::Kind;
  const KeySpan span{"p/a", "p/l"};
  const auto nested = [](const RangeOp& op) {
    return RangeTxn{.then = {{.kind = kTxn, .otherwise = {op}}}};
  };
  request("range", "r", RangeRead{span});
  request("range of all", "r", RangeRead{{"a", std::string(1, '\0')}}, true);
  request("condition", "r", nested({.kind = kTxn, .conditions = {{span}}}));
  request("read", "r", nested({kRead, span}));
  request("delete", "w", nested({kRemove, span}));
  request("delete with items", "rw",
          nested({.kind = kRemove, .keys = span, .return_previous = true}));
  request("put on its lease", "wl", nested({.kind = kPut, .keys = {"p/k"}, .keep_lease = true}));
  request("unknown operation", "-", nested({RangeOp::Kind{77}, span}));
  request("compaction", "a", HistoryRequest{.compact = 1}, true);
  request("mark", "a", HistoryRequest{.serves_etcd = false}, true);
  check_rows();
}

TEST_F(Matrix, Requests_A1) {
  using LeaseAction = LeaseRequest::Action;
  using LockAction = LockRequest::Action;
  request("txn get", "r", Txn{.then = {TxnOp::get("p/k")}});
  request("txn add", "rw", Txn{.otherwise = {TxnOp::add("p/n", 1)}});
  request("fenced txn", "rl", Txn{.then = {TxnOp::get("p/k")}, .fence = fence});
  request("txn with an unknown operation", "-",
          Txn{.then = {{.kind = TxnOp::Kind{77}, .key = "p/k"}}});
  request("history", "", HistoryRequest());
  request("history change", "a", HistoryRequest{.change = HistorySettings()}, true);
  request("usage", "r", UsageRequest{.prefix = "p/"});
  request("usage of all", "r", UsageRequest(), true);
  for (const LeaseAction action :
       {LeaseAction::kGrant, LeaseAction::kKeepAlive, LeaseAction::kInspect, LeaseAction::kRevoke})
    request("lease", "L", LeaseRequest{.action = action, .id = 4096, .ttl = seconds{1}});
  for (const LockAction action : {LockAction::kAcquire, LockAction::kRenew, LockAction::kRelease})
    request("lock", "l", LockRequest{.action = action, .name = "p/k"});
  request("lock inspection", "r", LockRequest{.name = "p/k"});
  request("list of leases", "L", LeaseListRequest());
  request("list of locks", "r", LockListRequest{.prefix = "p/k"});
  request("initial watch", "r", EventsRequest{.watch = {.key = "p/k", .initial = true}});
  request("watch of a key", "r", EventsRequest{.watch = {.key = "p/k"}});
  request("watch of a range", "r", EventsRequest{.watch = {.start = "p/a", .end = "p/l"}});
  request("quotas", "", QuotaRequest());
  for (const auto action : {QuotaRequest::Action::kSet, QuotaRequest::Action::kRemove}) {
    request("quota below", "a", QuotaRequest{.action = action, .prefix = "p/q/", .keys_max = 9});
    request("own quota", "a", QuotaRequest{.action = action, .prefix = "p/", .keys_max = 9}, true);
  }
  check_rows();
}

TEST_F(Matrix, Administration_A1_A14) {
  for (int number = 1; number <= static_cast<int>(AuthAction::kRevokeToken) + 1; ++number) {
    const auto action = static_cast<AuthAction>(number);
    if (action == AuthAction::kDisable) continue;  // users_test.cc has it
    const bool nobody = action == AuthAction::kRestoreAdmin || action > AuthAction::kRevokeToken;
    request("auth " + std::to_string(number),
            nobody                          ? "-"
            : action == AuthAction::kWhoAmI ? ""
                                            : "a",
            AuthRequest{.action = action, .name = "other", .token_id = 999'999}, true);
  }
  call<std::uint64_t>("backup", "a", [](Node& n, const auto& done, auto who) {
    n.backup(
        [&n, done](Result<std::uint64_t> handle) {
          if (handle)
            n.ask(BackupPieceRequest{.handle = *handle, .abandon = true}, [](const auto&) {});
          done(std::move(handle));
        },
        who);
  });
  call<std::optional<std::string>>(
      "backup piece", "a", [](Node& n, auto done, auto who) { n.backup_next(0, done, who); });
  call<MemberPlan>("members", "a", [](Node& n, auto done, auto who) {
    n.change_members({.dry_run = true}, done, who);
  });
  call<std::uint64_t>("leader", "a",
                      [](Node& n, auto done, auto who) { n.move_leader(0, 1, {}, done, who); });
  call<StateReport>("compare", "a", [](Node& n, auto done, auto who) {
    n.ask(StateComparison{.node = 1}, done, who);
  });
  call<CompactResult>("compact", "a",
                      [](Node& n, auto done, auto who) { n.ask(CompactRequest{}, done, who); });
  request("partitions", "a", ReshardRequest{.count = 2, .dry_run = true}, true);
  request("status", "", StatusRequest());
  request("log level", "a", LogLevelRequest{.level = "info"}, true);
  request("settings", "a", ConfigRequest(), true);
  request("end of a drain", "a", DrainRequest{.on = false}, true);
  call<ClusterView>("survey", "",
                    [](Node& n, auto done, auto who) { n.ask(ClusterRequest{}, done, who); });
  for (const Permission permission : {Permission::kInspect, Permission::kAdminister}) {
    call<bool>("permits", permission == Permission::kInspect ? "" : "a",
               [=](Node& n, const auto& done, const auto& who) {
                 const std::optional<Error> refusal = n.permits(permission, who);
                 done(refusal ? Result<bool>(*refusal) : Result<bool>(true));
               });
  }
  check_rows();
}

TEST_F(Matrix, CallsWithoutAResult_ShowAStrangerNothing_A14) {
  Node& node = story.world.node(1);
  const Caller user = story.add_user("user", {});
  EXPECT_TRUE(node.metrics(stranger()).empty());
  EXPECT_TRUE(node.cluster(stranger()).nodes.empty());
  EXPECT_EQ(node.status(stranger()).node, 0u);
  EXPECT_FALSE(node.metrics(user).empty());
  node.drain(true, user);
  EXPECT_TRUE(node.not_ready_reasons().empty());
  node.drain(true, story.admin);
  EXPECT_FALSE(node.not_ready_reasons().empty());
  EXPECT_TRUE(story.as(stranger(), 1, AuthRequest()).value().enabled);
}

/// Decides by walking over every key that could exist, with no arithmetic of ranges.
class BruteForce {
 public:
  explicit BruteForce(std::uint64_t seed) : random_(seed) {
    for (const char first : std::string("abc"))
      for (const char* rest : {"", "a", "b", "c", "aa", "ab", "ac", "ba", "bb", "bc"})
        keys_.push_back(first + std::string(rest));
    for (std::size_t n = 1 + random_() % 4; n > 0; --n) {
      static constexpr std::array kRights{"r", "w", "rw", "rw", "rwl", "rwl", "l"};
      grants.push_back(on(word().substr(0, random_() % 3), kRights[random_() % kRights.size()]));
    }
  }

  /// Draws a transaction, and says whether the grants allow all of it.
  bool draw(Txn& txn) {
    allowed_ = true;
    for (std::size_t n = random_() % 3; n > 0; --n) txn.conditions.push_back(condition());
    txn.then.push_back(operation());
    if (random_() % 2 == 0) (random_() % 2 == 0 ? txn.then : txn.otherwise).push_back(operation());
    return allowed_;
  }

  std::vector<Grant> grants;

 private:
  std::string word() {
    static constexpr std::array kWords{"a", "b", "aa", "ab", "ba", "bb"};
    return kWords[random_() % kWords.size()];
  }
  void touch(bool Grant::*right, const std::function<bool(const std::string&)>& is_touched) {
    for (const std::string& key : keys_) {
      const auto allows = [&](const Grant& g) { return g.*right && key.starts_with(g.prefix); };
      if (is_touched(key) && std::ranges::none_of(grants, allows)) allowed_ = false;
    }
  }

  Compare condition() {
    Compare compare{.key = word(), .scope = static_cast<Compare::Scope>(random_() % 3)};
    if (compare.scope == Compare::Scope::kRange && random_() % 4 != 0) compare.end = word();
    touch(&Grant::read, [&](const std::string& key) {
      if (compare.scope == Compare::Scope::kKey) return key == compare.key;
      if (compare.scope == Compare::Scope::kPrefix) return key.starts_with(compare.key);
      return key >= compare.key && (compare.end.empty() || key < compare.end);
    });
    return compare;
  }

  TxnOp operation() {
    using Kind = TxnOp::Kind;
    TxnOp op{.kind = static_cast<Kind>(random_() % 6), .key = word()};
    op.return_previous = (op.kind == Kind::kPut || op.kind == Kind::kRemove) && random_() % 3 == 0;
    if (op.kind == Kind::kPut) op.value = "1";
    if (op.kind == Kind::kPut && random_() % 3 == 0) op.ttl = seconds{60};
    const bool wide = op.kind == Kind::kList || op.kind == Kind::kRemovePrefix;
    const auto touched = [&](const std::string& key) {
      return wide ? key.starts_with(op.key) : key == op.key;
    };
    const bool looks = op.kind == Kind::kGet || op.kind == Kind::kList;
    if (looks || op.kind == Kind::kAdd || op.return_previous) touch(&Grant::read, touched);
    if (!looks) touch(&Grant::write, touched);
    if (op.ttl.count() > 0) touch(&Grant::lease, touched);
    return op;
  }

  std::mt19937_64 random_;
  std::vector<std::string> keys_;
  bool allowed_ = true;
};

TEST_F(Matrix, RandomTransactions_AreJudgedAsByAskingEveryKey_A1) {
  const Caller user = story.add_user("user", {});
  std::size_t passed = 0, forbidden = 0;
  for (const std::uint64_t seed : seeds(60)) {
    SCOPED_TRACE(replay(seed));
    BruteForce model(seed);
    story.set_rights("user", model.grants);
    for (int n = 0; n < 40; ++n) {
      Txn txn;
      const bool allowed = model.draw(txn);
      const Revision before = story.world.node(1).engine()->revision(1);
      const std::string answer = told(story.as(user, 1, txn));
      ASSERT_EQ(!answer.starts_with("forbidden"), allowed) << "transaction " << n << ": " << answer;
      const auto last_change = story.world.node(1).engine()->view()->oldest_revision(1);
      ASSERT_TRUE(allowed || last_change <= before) << "a refused transaction has written";
      passed += answer == "ok" ? 1 : 0;
      forbidden += allowed ? 0 : 1;
    }
  }
  if (seeds(2).size() > 1) {
    EXPECT_GT(passed, 200u);
    EXPECT_GT(forbidden, 200u);
  }
}

}  // namespace
}  // namespace cairn::kv::sim
