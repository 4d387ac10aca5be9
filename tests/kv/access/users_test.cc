// The life of users and tokens, and of the state that holds them.
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/sim/cluster.h"
#include "kv/backup/backup_format.h"
#include "kv/offline/recover/recover.h"
#include "kv/offline/restore/restore.h"
#include "kv/offline/verify.h"
#include "tests/kv/access/guarded_story.h"
#include "tests/kv/offline/disk_tools.h"

namespace cairn::kv::sim {
namespace {

/// One user who has rights and one who was removed.
struct Staff {
  explicit Staff(GuardedStory& story)
      : admin(story.admin),
        ann(story.add_user("ann", {on("a/", "rw")})),
        bob(story.add_user("bob", {on("", "rw")})) {
    story.remove_user("bob");
  }
  void expect_at(GuardedStory& story, NodeId at) const {
    EXPECT_THAT(story.get_as(stranger(), at, "a/k", {.consistency = Consistency::kEventual}),
                refused("unauthenticated"));
    EXPECT_EQ(story.put_as(ann, at, "a/k"), "ok");
    EXPECT_THAT(story.put_as(ann, at, "b/k"), refused("forbidden"));
    EXPECT_THAT(story.put_as(bob, at, "a/k"), refused("unauthenticated", "revoked"));
    EXPECT_EQ(
        told(story.as(admin, at, AuthRequest{.action = AuthAction::kCreateToken, .name = "ann"})),
        "ok");
  }
  Caller admin, ann, bob;
};

Caller from_another_machine(Secret token = {}) {
  return {.kind = Caller::Kind::kGuest,
          .login = std::make_shared<Login>(Credentials{std::move(token)}, true)};
}

TEST(Users, AnotherMachine_IsServedOnlyWhileAccessControlIsOn) {
  GuardedStory story(1);
  ASSERT_TRUE(story.up() && story.at_level());
  EXPECT_THAT(story.put_as(from_another_machine(), 2, "k"), refused("forbidden", "auth init"));
  const Secret token = story.as(stranger(), 1, AuthRequest{.action = AuthAction::kInit})->secret;
  const Caller far = from_another_machine(token);
  EXPECT_EQ(story.put_as(far, 3, "k"), "ok");

  const auto watch = story.world.request(2, EventsRequest{.wait = seconds{60}}, far);
  story.world.run_for(seconds{1});
  EXPECT_EQ(told(story.as(far, 1, AuthRequest{.action = AuthAction::kDisable})), "ok");
  EXPECT_THAT(told(story.finish(watch)), refused("forbidden", "auth init"));
  EXPECT_THAT(story.get_as(far, 3, "k"), refused("forbidden", "auth init"));
}

TEST(Users, ANodeWithoutItsCluster_SendsAnotherMachinesTokenToOtherNodes) {
  GuardedStory story(1);
  ASSERT_TRUE(story.world.start(1));
  EXPECT_THAT(story.get_as(from_another_machine("perhaps good"), 1, "k"), refused("no_leader"));
  EXPECT_THAT(story.get_as(from_another_machine(), 1, "k"), refused("forbidden", "auth init"));
}

TEST(Users, AccessIsOffUntilInit_WhichOnlyOneCallerWins) {
  GuardedStory story(1, 3, 2);
  ASSERT_TRUE(story.up() && story.at_level());
  EXPECT_EQ(story.put_as(showing({.token = "anything"}), 1, "k"), "ok");
  EXPECT_THAT(told(story.as(stranger(), 1, AuthRequest{.action = AuthAction::kDisable})),
              refused("bad_request", "auth init"));
  EXPECT_THAT(told(story.as(stranger(), 1, AuthRequest{.action = AuthAction::kRestoreAdmin})),
              refused("forbidden"));
  std::vector<CallPtr<AuthState>> inits;
  for (const NodeId id : {1, 2, 3})
    inits.push_back(story.world.request(id, AuthRequest{.action = AuthAction::kInit}, stranger()));
  int winners = 0;
  for (const auto& init : inits) {
    const auto state = story.finish(init);
    winners += state ? 1 : 0;
    if (state) story.admin = showing({.token = state->secret});
  }
  EXPECT_EQ(winners, 1);
  EXPECT_THAT(told(story.try_change({.action = AuthAction::kInit})), refused("unchanged"));
  EXPECT_TRUE(story.change({.action = AuthAction::kListTokens}).secret.empty());

  const Caller ann = story.add_user("ann", {});
  EXPECT_THAT(told(story.as(ann, 2, AuthRequest{.action = AuthAction::kDisable})),
              refused("forbidden"));
  story.change({.action = AuthAction::kDisable});
  EXPECT_EQ(story.put_as(stranger(), 2, "k"), "ok");
  ASSERT_TRUE(story.as(stranger(), 3, AuthRequest{.action = AuthAction::kInit}));
  EXPECT_THAT(story.put_as(story.admin, 2, "k"), refused("unauthenticated", "revoked"));
}

TEST(Users, AreMadeBeforeInit_AndNoWriteIsRefusedMeanwhile) {
  GuardedStory story(1, 3, 2);
  ASSERT_TRUE(story.up() && story.at_level());
  story.world.run_for(seconds{1});
  story.admin = stranger();
  const Caller ann = story.add_user("ann", {on("a/", "w")});
  const auto change =
      story.world.request(1, AuthRequest{.action = AuthAction::kPutUser, .name = "bob"});
  std::vector<CallPtr<PutResult>> puts;
  for (NodeId n = 0; n < 200; ++n) {
    puts.push_back(story.world.put(1 + n % 3, "k" + std::to_string(n), "v", {}, stranger()));
    story.world.run_for(milliseconds{1});
  }
  EXPECT_EQ(told(story.finish(change)), "ok");
  for (const auto& put : puts) EXPECT_EQ(told(story.finish(put)), "ok");

  const AuthState first = story.change({.action = AuthAction::kInit});
  EXPECT_EQ(first.users.size(), 3u);
  EXPECT_EQ(first.tokens.at(1).user, "ann");
  EXPECT_EQ(story.put_as(ann, 2, "a/k"), "ok");
  EXPECT_THAT(story.put_as(ann, 2, "b/k"), refused("forbidden"));
  EXPECT_THAT(story.put_as(stranger(), 2, "a/k"), refused("unauthenticated"));
}

TEST(Users, ARefusalSaysWhatIsWrongWithTheCredentials_A12) {
  GuardedStory story(3);
  ASSERT_TRUE(story.open());
  const Caller brief = story.add_user("ann", {on("", "r")}, seconds{10});
  const AuthState made = story.change({.action = AuthAction::kCreateToken, .name = "ann"});
  const Caller ann = showing({.token = made.secret});
  const Caller certified = showing({.certificate_name = "ann"});
  for (const Caller& who : {brief, ann, certified}) EXPECT_EQ(story.get_as(who, 2, "k"), "-");
  const auto waiting = story.world.request(2, EventsRequest{.wait = seconds{600}}, brief);
  EXPECT_THAT(told(story.finish(waiting)), refused("unauthenticated", "expired"));
  EXPECT_THAT(story.get_as(brief, 2, "k"), refused("unauthenticated", "expired"));
  EXPECT_EQ(story.metric(2, "cairn_access_refused_total", "reason=\"expired\""), 2);
  EXPECT_THAT(story.get_as(showing({.certificate_name = "eve"}), 2, "k"),
              refused("unauthenticated", "certificate"));
  EXPECT_THAT(story.get_as(showing({.token = "wrong", .certificate_name = "ann"}), 2, "k"),
              refused("unauthenticated", "unknown"));

  EXPECT_EQ(story.as(ann, 3, AuthRequest{.action = AuthAction::kListTokens}).value().tokens.size(),
            2u);
  EXPECT_EQ(told(story.as(
                ann, 3,
                AuthRequest{.action = AuthAction::kRevokeToken, .token_id = made.tokens.at(0).id})),
            "ok");
  EXPECT_THAT(story.get_as(ann, 2, "k"), refused("unauthenticated", "revoked"));

  const Caller former = story.add_user("ann", {on("", "r")});
  story.remove_user("ann");
  EXPECT_EQ(story.get_as(story.add_user("ann", {on("", "r")}), 2, "k"), "-");
  EXPECT_THAT(story.get_as(former, 2, "k"), refused("unauthenticated", "revoked"));
}

TEST(Users, TheLastAdministratorCannotLockEverybodyOut_AndTheProgramIsTheWayBack) {
  GuardedStory story(4, 1);
  ASSERT_TRUE(story.open());
  const auto own = story.change({.action = AuthAction::kWhoAmI}).tokens.at(0).id;
  const AuthRequest revoke_own{.action = AuthAction::kRevokeToken, .token_id = own};
  const AuthRequest resign{.action = AuthAction::kRemoveUser, .name = "admin"};
  for (const AuthRequest& asked :
       {revoke_own, resign, {.action = AuthAction::kPutUser, .name = "admin"}})
    EXPECT_THAT(told(story.try_change(asked)), refused("bad_request", "no administrator"));
  story.change({.action = AuthAction::kPutUser, .name = "tokenless", .roles = {"admin"}});
  EXPECT_THAT(told(story.try_change(resign)), refused("bad_request", "valid token"));

  const Caller ops = story.add_user("ops", {on("", "a")}, seconds{5});
  story.change(resign);
  EXPECT_THAT(told(story.as(ops, 1, AuthRequest{.action = AuthAction::kRemoveRole, .name = "ops"})),
              refused("bad_request", "valid token"));
  story.world.run_for(seconds{6});
  EXPECT_EQ(story.metric(1, "cairn_access_admin_token_seconds"), 0);
  story.admin = showing(
      {.token = story.ask(1, AuthRequest{.action = AuthAction::kRestoreAdmin}).value().secret});
  EXPECT_EQ(story.change({.action = AuthAction::kListUsers}).users.size(), 3u);
}

TEST(Users, ChangesAtSeveralNodesAtOnce_AreAllKept) {
  GuardedStory story(5, 3, 3);
  ASSERT_TRUE(story.open());
  std::vector<CallPtr<AuthState>> calls;
  for (NodeId n = 0; n < 12; ++n)
    calls.push_back(story.world.request(
        1 + n % 3, AuthRequest{.action = AuthAction::kPutUser, .name = "u" + std::to_string(n)},
        story.admin));
  for (const auto& call : calls) EXPECT_EQ(told(story.finish(call)), "ok");
  EXPECT_EQ(story.change({.action = AuthAction::kListUsers}).users.size(), 13u);
  story.converge();
}

TEST(Users, OneWhoFloodsTheQueueOfChanges_CanStillBeRemoved) {
  GuardedStory story(5);
  ASSERT_TRUE(story.open());
  const Caller ann = story.add_user("ann", {});
  std::vector<CallPtr<AuthState>> flood(1200);
  for (auto& call : flood)
    call =
        story.world.request(1, AuthRequest{.action = AuthAction::kRevokeToken, .token_id = 1}, ann);
  EXPECT_EQ(told(story.try_change({.action = AuthAction::kRemoveUser, .name = "ann"})), "ok");
  EXPECT_THAT(told(story.finish(flood.back())), refused("overloaded"));
}

TEST(Users, SurvivePowerCutsAndReachANewMemberByASnapshot) {
  GuardedStory story(6, 3, 2);
  ASSERT_TRUE(story.open());
  const Staff staff(story);
  story.world.run_for(seconds{2});
  for (const NodeId id : {1, 2, 3}) story.world.crash(id, CrashKind::kLoseUnsynced);
  ASSERT_TRUE(story.world.start(3));
  EXPECT_THAT(story.get_as(stranger(), 3, "a/k", {.consistency = Consistency::kEventual}),
              refused("unauthenticated"))
      << "a node that comes back alone is not open";
  ASSERT_TRUE(story.world.start(1) && story.world.start(2) && story.ready());
  staff.expect_at(story, 2);

  const NodeId fresh = story.world.add_node();
  ASSERT_TRUE(story.world.start(fresh));
  const MemberChange change{.add = {{fresh, "127.0.0.1:9004"}}};
  ASSERT_EQ(told(story.outcome<MemberPlan>(
                1, [&](Node& node, auto done) { node.change_members(change, done, story.admin); })),
            "ok");
  story.world.run_for(seconds{10});
  ASSERT_TRUE(story.ready());
  EXPECT_GT(story.metric(fresh, "cairn_snapshots_installed_total"), 0);
  staff.expect_at(story, fresh);
}

TEST(Users, SurviveABackup_EvenIfItCaughtAChangeHalfWay_D3) {
  GuardedStory old(7, 1, 3);
  ASSERT_TRUE(old.open());
  Staff staff(old);
  // Releases up to 0.2.0 read one partition after another, so only the later ones have what is
  // changed meanwhile.
  const ClusterMap map = old.world.node(1).cluster_map();
  BackupWriter writer;
  std::string backup = writer.begin({.cluster = map.cluster_id,
                                     .partitions = 3,
                                     .hash_id = map.partition_map.hash().id,
                                     .hash_seed = map.partition_map.hash().seed,
                                     .level = kTenthLevel});
  for (std::uint32_t partition = 0; partition < 3; ++partition) {
    const auto source = old.world.node(1).engine()->backup(partition + 1).value();
    while (const auto chunk = source->next(1u << 20).value())
      backup += writer.chunk(partition, *chunk);
    if (partition == 0) old.change({.action = AuthAction::kPutUser, .name = "late"});
  }
  backup += writer.finish();

  GuardedStory fresh(8, 1, 3);
  wal::MemoryFileSystem& disk = fresh.world.disk(1);
  ASSERT_TRUE(disk.open("backup", wal::OpenMode::kCreateTruncate).value()->write_at(0, backup));
  RestoreOptions options;
  options.backup = "backup";
  options.data_dir = "node";
  options.keep_tokens = true;
  std::uint64_t chance = 1;
  ASSERT_EQ(told(restore_backup(
                disk, options, [&chance] { return ++chance; }, nullptr)),
            "ok");
  EXPECT_TRUE(verify_directory(disk, "node").value().findings.empty());
  ASSERT_TRUE(fresh.up());
  const Engine& engine = *fresh.world.node(1).engine();
  EXPECT_LT(engine.auth_floor(1), engine.auth_floor(3));
  staff.expect_at(fresh, 1);
  EXPECT_EQ(engine.auth_floor(1), engine.auth_floor(3));
}

TEST(Users, SurviveARecovery_D4) {
  GuardedStory story(9, 3, 2);
  ASSERT_TRUE(story.open());
  const Staff staff(story);
  story.converge();
  for (const NodeId id : {1, 2, 3}) story.world.crash(id, CrashKind::kProcess);
  ASSERT_TRUE(recover(story.world.disk(1), {"node"}, true));
  story.world.forget_leaders();
  ASSERT_TRUE(story.world.start(1) && story.ready());
  staff.expect_at(story, 1);
}

TEST(Users, AGrantOrAQuotaOfEveryKey_NeedsAllKeys) {
  cairn::sim::Cluster cluster(7);
  cluster.start();
  KeyValue& program = cluster.node(1);
  ASSERT_TRUE(program.sleep(seconds{2}));
  for (const AuthAction action : {AuthAction::kPutRole, AuthAction::kGrant}) {
    AuthRequest role{.action = action, .name = "r", .grants = {on("a/", "r"), on("", "w")}};
    EXPECT_THAT(told(program.auth(role)), refused("bad_request", "all_keys"));
    role.all_keys = true;
    EXPECT_EQ(told(program.auth(role)), "ok");
  }
  EXPECT_TRUE(program.auth({.action = AuthAction::kRevoke, .name = "r", .grants = {on("", "w")}}));
  for (QuotaRequest quota : {QuotaRequest{.action = QuotaRequest::Action::kSet, .keys_max = 1},
                             QuotaRequest{.action = QuotaRequest::Action::kRemove}}) {
    EXPECT_THAT(told(program.quotas(quota)), refused("bad_request", "all_keys"));
    quota.all_keys = true;
    EXPECT_EQ(told(program.quotas(quota)), "ok");
  }
}

TEST(Users, WorkInAProgramsSimulatedCluster) {
  cairn::sim::Cluster cluster(7);
  cluster.start();
  KeyValue& program = cluster.node(1);
  ASSERT_TRUE(program.sleep(seconds{2}));
  ASSERT_EQ(told(program.auth({.action = AuthAction::kInit})), "ok");
  program.auth({.action = AuthAction::kPutRole, .name = "shop", .grants = {on("shop/", "rwl")}})
      .value();
  program.auth({.action = AuthAction::kPutUser, .name = "ann", .roles = {"shop"}}).value();
  KeyValue ann = cluster.node_as(
      2,
      {.token = program.auth({.action = AuthAction::kCreateToken, .name = "ann"}).value().secret});
  EXPECT_EQ(told(ann.update("shop/n", [](const auto&) { return std::optional<std::string>("1"); })),
            "ok");
  EXPECT_EQ(told(ann.lock("shop/lock")), "ok");
  EXPECT_THAT(told(ann.put("bank/n", "1")), refused("forbidden", "`write`"));
}

TEST(Users, AnUpdateKeepsALease_WithoutTheRightToLeases) {
  cairn::sim::Cluster cluster(7);
  cluster.start();
  KeyValue& program = cluster.node(1);
  ASSERT_TRUE(program.sleep(seconds{2}));
  program.auth({.action = AuthAction::kInit}).value();
  program.auth({.action = AuthAction::kPutRole, .name = "shop", .grants = {on("shop/", "rw")}})
      .value();
  program.auth({.action = AuthAction::kPutUser, .name = "ann", .roles = {"shop"}}).value();
  AuthRequest token{.action = AuthAction::kCreateToken, .name = "ann"};
  KeyValue ann = cluster.node_as(2, {.token = program.auth(token).value().secret});
  const LeaseId lease = program.grant_lease(seconds{60}).value().id;
  program.put("shop/n", "1", {.lease = lease}).value();
  EXPECT_EQ(told(ann.update("shop/n", [](const auto&) { return "2"; })), "ok");
  EXPECT_EQ(program.get("shop/n").value().value().lease, lease);

  token.ttl = seconds{0};
  EXPECT_THAT(told(program.auth(token)), refused("bad_request", "ttl"));
}

}  // namespace
}  // namespace cairn::kv::sim
