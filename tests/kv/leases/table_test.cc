// The table of leases and locks, entry by entry, with lease time in the test's hand.
#include <gtest/gtest.h>

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "kv/command/codec/lease_command.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/core/schema.h"
#include "kv/engine/leases/lease_reader.h"
#include "kv/engine/leases/lease_rules.h"
#include "raft/random.h"
#include "tests/kv/engine/fixture.h"

namespace cairn::kv::test {
namespace {

using LeaseKind = LeaseCommand::Kind;

Command leased(const std::string& key, LeaseId lease, std::uint32_t ttl_ms = 0) {
  Command command = put(key, "v");
  command.operations.front().lease = lease;
  command.operations.front().ttl_ms = ttl_ms;
  return command;
}

Command fenced_put(Revision token) {
  Command command = put("guarded", std::to_string(token));
  command.fence = Fence{"lock", token};
  return command;
}

LeaseCommand acquisition(std::uint64_t ticket, std::uint64_t attempt = 1) {
  return {.kind = LeaseKind::kAcquire,
          .flag = true,
          .name = "lock",
          .claim = {.ticket = ticket, .attempt = attempt, .ttl_ms = 10'000}};
}

LeaseCommand about_token(LeaseKind kind, Revision token, std::uint64_t until_ms = 0) {
  return {.kind = kind, .revision = token, .until_ms = until_ms, .name = "lock"};
}

class LeaseTableTest : public EngineTest {
 protected:
  LeaseTableTest() {
    step(raise_level());
    engine_->report_changes(true);
  }

  Answer step(const Command& command) {
    raft::Entry entry = command_entry(log_.size() + 1, ++stamped_, command);
    entry.data = make_entry({stamped_, stamped_, now_ms_}, encode_command(command));
    const ApplyItem item{kGroup, log_.emplace_back(std::move(entry))};
    ApplyResult result = engine_->apply(std::span(&item, 1)).value().front();
    changes_ = std::move(result.changes);
    return *result.answer;
  }
  Result<LeaseReport> ask(const LeaseCommand& command) {
    return report_of(step(lease_table_command(command)));
  }
  void tick_after(std::uint64_t ms) {
    now_ms_ += ms;
    ASSERT_TRUE(ask({}));
  }
  LeaseId grant(std::uint64_t ttl_ms) {
    return ask({.kind = LeaseKind::kGrant, .flag = true, .ttl_ms = ttl_ms}).value().leases[0].id;
  }
  bool renew(const Renewal& renewal) {
    return !ask({.kind = LeaseKind::kKeepAlive, .renewals = {renewal}}).value().leases[0].ended();
  }
  void attach_keys(LeaseId lease, const std::string& prefix, int count) {
    Command batch = leased(prefix + "0", lease);
    for (int i = 1; i < count; ++i)
      batch.operations.push_back(leased(prefix + std::to_string(i), lease).operations.front());
    ASSERT_FALSE(step(batch).error);
  }
  std::uint64_t holder() {
    const LockStatus lock = engine_->leases().lock(kGroup, "lock").value().lock;
    return lock.holder ? lock.holder->ticket : 0;
  }
  std::uint32_t timers() { return engine_->leases().timers(kGroup).count; }
  /// Installs the state as a snapshot, which checks each record and counts timers and hash again.
  void count_anew() {
    const std::uint64_t kept = engine_->state_marks(kGroup).front().hash;
    raft::SnapshotMeta meta;
    const auto chunks = chunks_of(*engine_, kGroup, 10'000, &meta);
    ASSERT_FALSE(install_chunks(*engine_, meta, chunks));
    EXPECT_EQ(engine_->state_marks(kGroup).front().hash, kept);
  }
  Command random_command(raft::Random& random, std::vector<LeaseId>& leases);

  Revision stamped_ = 1'000'000ull << 13;
  std::uint64_t now_ms_ = 0;
  std::vector<ItemChange> changes_;
};

TEST_F(LeaseTableTest, ALease_EndsItsKeysAtItsDeadline_AndNotBefore) {
  const LeaseId lease = grant(1000);
  step(leased("k", lease));
  EXPECT_EQ(get("k")->lease, lease);
  tick_after(1000 + kLifeGraceMs - 1);
  EXPECT_EQ(value("k"), "v");
  tick_after(1);
  EXPECT_FALSE(get("k"));
  ASSERT_EQ(changes_.size(), 1u);
  EXPECT_TRUE(changes_[0].expired);
  EXPECT_EQ(timers(), 0u);
  EXPECT_EQ(step(leased("k", lease)).error, Errc::kLeaseNotFound);
}

TEST_F(LeaseTableTest, ALongLease_OutlastsASnapshot_AndEndsAtItsDeadline) {
  constexpr std::uint64_t kTenYearsMs = kLeaseTtlMax.count(), kWidest = UINT32_MAX;
  for (const std::uint64_t ttl_ms : {kWidest - 1, kWidest, kWidest + 1, kTenYearsMs}) {
    const LeaseId lease = grant(ttl_ms);
    step(leased("k", lease));
    tick_after(ttl_ms / 2);
    const LeaseStatus renewed =
        ask({.kind = LeaseKind::kKeepAlive, .renewals = {{lease}}}).value().leases.at(0);
    EXPECT_EQ(renewed.ttl_ms, ttl_ms);
    EXPECT_EQ(renewed.remaining_ms, ttl_ms);
    count_anew();
    tick_after(ttl_ms + kLifeGraceMs - 1);
    EXPECT_EQ(value("k"), "v");
    tick_after(1);
    EXPECT_FALSE(get("k"));
  }
  EXPECT_EQ(ask({.kind = LeaseKind::kGrant, .ttl_ms = kTenYearsMs + 1}).error().code,
            Errc::kBadRequest);
}

TEST_F(LeaseTableTest, OnlyALongLease_NeedsTheEighthLevel) {
  constexpr std::uint64_t kMonthMs = kTtlMax.count();
  for (const LeaseKind kind : {LeaseKind::kGrant, LeaseKind::kPrepare}) {
    EXPECT_EQ(lease_table_command({.kind = kind, .ttl_ms = kMonthMs}).level, kCoordinationLevel);
    Command longer = lease_table_command({.kind = kind, .ttl_ms = kMonthMs + 1});
    EXPECT_EQ(longer.level, kLongLeasesLevel);
    longer.level = kSeventhLevel;
    EXPECT_EQ(step(longer).error, Errc::kBadRequest) << "as a replica of version 0.5.0 answers";
  }
  const LeaseCommand renewal{.kind = LeaseKind::kKeepAlive, .renewals = {{7, 1, kMonthMs + 1}}};
  EXPECT_EQ(lease_table_command(renewal).level, kLongLeasesLevel);
}

TEST_F(LeaseTableTest, K3_K4_OnlyTheOrderOfTheLog_DecidesBetweenRenewalAndEnd) {
  const LeaseId lease = grant(1000);
  step(leased("k", lease));
  now_ms_ += 5000;
  EXPECT_TRUE(renew({lease}));
  tick_after(0);
  EXPECT_EQ(value("k"), "v") << "a tick that was decided on before the renewal ends nothing";
  ASSERT_TRUE(ask({.kind = LeaseKind::kRevoke, .id = lease}));
  EXPECT_FALSE(changes_.at(0).expired);
  EXPECT_FALSE(renew({lease}));
  EXPECT_EQ(ask({.kind = LeaseKind::kRevoke, .id = lease}).error().code, Errc::kLeaseNotFound);
}

TEST_F(LeaseTableTest, K7_AKeyThatIsPutAgain_SurvivesItsOldLife) {
  const LeaseId brief = grant(1000), lasting = grant(60'000);
  for (const char* key : {"moved", "plain", "recreated"}) step(leased(key, brief));
  for (const char* key : {"again", "freed"}) step(leased(key, 0, 1000));
  now_ms_ += 900;
  step(leased("moved", lasting));
  step(remove("recreated"));
  for (const char* key : {"plain", "recreated", "freed"}) step(put(key, "v"));
  step(leased("again", 0, 1000));
  EXPECT_TRUE(engine_->leases().lease(kGroup, brief, 10).value().keys.empty());
  tick_after(900);
  EXPECT_EQ(keys().size(), 5u);
  tick_after(900);
  EXPECT_EQ(keys(), (std::vector<std::string>{"freed", "moved", "plain", "recreated"}));
}

TEST_F(LeaseTableTest, ALargeLease_EndsInSteps_AndLetsOthersPass) {
  const LeaseId large = grant(1000), small = grant(1001);
  for (const char* prefix : {"a", "b", "c"}) attach_keys(large, prefix, 900);
  step(leased("z", small));
  tick_after(2000);
  EXPECT_EQ(changes_.size(), kLeaseStepWork);
  EXPECT_FALSE(renew({large}));
  tick_after(0);
  EXPECT_FALSE(get("z"));
  count_anew();
  tick_after(0);
  EXPECT_TRUE(keys().empty());
  EXPECT_EQ(timers(), 0u);
}

TEST_F(LeaseTableTest, ManyTimersOfOneMillisecond_RingInSteps_AndNoneIsSkipped) {
  for (std::size_t i = 0; i < kLeaseStepWork + 5; ++i)
    step(leased("k" + std::to_string(i), 0, 1000));
  tick_after(2000);
  EXPECT_EQ(changes_.size(), kLeaseStepWork);
  step(leased("a", 0, 1000));
  tick_after(0);
  EXPECT_EQ(changes_.size(), 5u);
  tick_after(2000);
  EXPECT_EQ(timers(), 0u);
}

TEST_F(LeaseTableTest, LocksAndLeases_EndAheadOfABacklogOfKeys) {
  for (int batch = 0; batch < 8; ++batch, ++now_ms_) {
    Command keys = leased(std::to_string(batch), 0, 1000);
    for (int i = 1; i < 500; ++i)
      keys.operations.push_back(leased(std::to_string(10 * i + batch), 0, 1000).operations[0]);
    ASSERT_FALSE(step(keys).error);
  }
  step(leased("first", grant(2000)));
  step(leased("second", grant(12'000)));
  ASSERT_TRUE(ask(acquisition(1)));
  tick_after(3000);
  EXPECT_FALSE(get("first"));
  EXPECT_EQ(changes_.size(), kLeaseStepWork + 1);
  EXPECT_EQ(holder(), 1u);
  tick_after(8000);
  EXPECT_EQ(holder(), 0u);
  count_anew();
  tick_after(2000);
  EXPECT_FALSE(get("second"));
  EXPECT_EQ(changes_.size(), kLeaseStepWork + 1);
  tick_after(0);
  EXPECT_TRUE(keys().empty());
}

TEST_F(LeaseTableTest, NeighboursThatEndTogether_TakeTheirOwnKeys_AndNoneOfThoseBetween) {
  raft::Random random(1);
  std::size_t staying = 0, leases_left = 0;
  for (int n = 0; n < 150; ++n) {
    // Runs of leases that stay, and leases with many keys, are more than a cursor steps over.
    const bool stays = n % 20 >= 14 || random.between(0, 3) == 0;
    const int count = static_cast<int>(random.between(0, 6));
    const LeaseId lease = grant(stays ? 60'000 : 1000 + static_cast<std::uint32_t>(n % 7 / 6));
    if (count > 0)
      attach_keys(lease, (stays ? "stays/" : "ends/") + std::to_string(n) + "/", count);
    if (n == 75) stamped_ += 1000;
    staying += stays ? static_cast<std::size_t>(count) : 0;
    leases_left += stays ? 1 : 0;
  }
  tick_after(2000);
  EXPECT_EQ(keys().size(), staying);
  for (const ItemChange& change : changes_) EXPECT_TRUE(change.key.starts_with("ends/"));
  EXPECT_EQ(timers(), leases_left);
  count_anew();
  tick_after(60'000);
  EXPECT_TRUE(keys().empty());
  EXPECT_EQ(timers(), 0u);
}

TEST_F(LeaseTableTest, ALeaseThatOutlivesItsKeys_DropsTheirRecords) {
  const LeaseId lease = grant(60'000);
  step(leased("stays", lease));
  const auto stored = [&] { return chunks_of(*engine_, kGroup, 1u << 24).front().size(); };
  for (const char* prefix : {"job/a", "job/b"}) attach_keys(lease, prefix, 600);
  step(remove_prefix("job/", 2000));
  const std::size_t before = stored();
  for (int i = 0; i < 2; ++i) tick_after(1);
  EXPECT_LT(stored(), before - 1200 * 20);
  tick_after(61'000);
  EXPECT_FALSE(get("stays"));
}

TEST_F(LeaseTableTest, ABranchThatHasEnded_IsNotBroughtBackByLateSteps) {
  const LeaseCommand prepare{.kind = LeaseKind::kPrepare, .id = 77, .ttl_ms = 1000};
  const Revision branch = ask(prepare).value().leases[0].branch;
  EXPECT_EQ(step(leased("k", 77)).error, Errc::kLeaseNotFound) << "it is not confirmed yet";
  EXPECT_TRUE(renew({77, branch, 500}));
  EXPECT_FALSE(step(leased("k", 77)).error);
  tick_after(500 + kLifeGraceMs);
  EXPECT_FALSE(get("k"));
  ASSERT_TRUE(ask(prepare));
  EXPECT_FALSE(renew({77, branch, 500}));
  EXPECT_EQ(step(leased("k", 77)).error, Errc::kLeaseNotFound);
}

TEST_F(LeaseTableTest, K2_AWaiterWhoseLifeIsOver_IsPassedOver) {
  const Revision first = ask(acquisition(1)).value().lock.token;
  for (const std::uint64_t ticket : {2u, 3u, 4u}) ASSERT_TRUE(ask(acquisition(ticket)));
  now_ms_ += kPlaceLifeMs;
  for (const std::uint64_t ticket : {4u, 3u}) ASSERT_TRUE(ask(acquisition(ticket)));
  now_ms_ += kLifeGraceMs;
  const LeaseReport released = ask(about_token(LeaseKind::kRelease, first)).value();
  EXPECT_EQ(holder(), 3u);
  EXPECT_EQ(released.lock.token, released.revision);
  EXPECT_EQ(released.lock.waiting, 1u);
  EXPECT_EQ(ask(about_token(LeaseKind::kRenewLock, first)).error().code, Errc::kLockLost);
}

TEST_F(LeaseTableTest, AnAttemptThatGivesUp_TakesNothingFromItsRepeat) {
  LeaseCommand give_up = acquisition(1, 1);
  give_up.kind = LeaseKind::kLeave;
  ASSERT_TRUE(ask(acquisition(1, 1)) && ask(give_up));
  EXPECT_EQ(holder(), 0u);
  ASSERT_TRUE(ask(acquisition(1, 1)) && ask(acquisition(1, 2)) && ask(acquisition(1, 1)));
  ASSERT_TRUE(ask(give_up));
  EXPECT_EQ(holder(), 1u);
  LeaseCommand other = acquisition(1, 3);
  other.claim.value = "somebody else";
  EXPECT_EQ(ask(other).error().code, Errc::kIdempotencyMismatch);
}

TEST_F(LeaseTableTest, AFence_BelievesOnlyWhatIsVouchedForInTime_AndForgetsSafely) {
  EXPECT_EQ(step(fenced_put(7)).error, Errc::kStaleToken);
  ASSERT_TRUE(ask(about_token(LeaseKind::kHearOfToken, 7, 1000)));
  EXPECT_FALSE(step(fenced_put(7)).error);
  EXPECT_EQ(step(fenced_put(9)).error, Errc::kStaleToken);
  EXPECT_EQ(ask(about_token(LeaseKind::kHearOfToken, 9)).value().lock.token, 7u);
  ASSERT_TRUE(ask(about_token(LeaseKind::kHearOfToken, 8, 1000)));
  const Answer stale = step(fenced_put(7));
  EXPECT_EQ(stale.error, Errc::kStaleToken);
  EXPECT_EQ(stale.revision, 8u);
  tick_after(kFenceMemoryMs);
  EXPECT_EQ(timers(), 0u);
  ASSERT_TRUE(ask(about_token(LeaseKind::kHearOfToken, 7, 1000)));
  EXPECT_EQ(step(fenced_put(7)).error, Errc::kStaleToken);
}

Command LeaseTableTest::random_command(raft::Random& random, std::vector<LeaseId>& leases) {
  const std::string key = "k" + std::to_string(random.between(0, 20));
  const auto ttl_ms = static_cast<std::uint32_t>(random.between(1000, 4000));
  if (leases.empty() || random.between(0, 15) == 0) leases.push_back(grant(ttl_ms));
  const LeaseId id = leases[leases.size() - 1 - random.between(0, 3) % leases.size()];
  LeaseCommand lock = acquisition(random.between(1, 6), random.between(1, 2));
  switch (random.between(0, 11)) {
    case 0:
      return put(key, "plain");
    case 1:
      return leased(key, 0, ttl_ms);
    case 2:
    case 3:
      return leased(key, id);
    case 4:
      return lease_table_command({.kind = LeaseKind::kKeepAlive, .renewals = {{id}, {id}}});
    case 5:
      return lease_table_command({.kind = LeaseKind::kRevoke, .id = id});
    case 6:
      lock.kind = LeaseKind::kLeave;
      return lease_table_command(lock);
    case 7:
    case 8:
      return lease_table_command(lock);
    default:
      return lease_table_command({});
  }
}

TEST_F(LeaseTableTest, ARandomLog_GivesOneState_HoweverItIsCutAndRestarted) {
  raft::Random random(22);
  std::vector<LeaseId> leases;
  for (int i = 1; i <= 1500; ++i) {
    now_ms_ += random.between(0, 200);
    step(random_command(random, leases));
    if (i % 300 == 0) count_anew();
    if (i % 170 != 0) continue;
    ASSERT_TRUE(flush());
    reopen();
  }
  wal::MemoryFileSystem disk;
  const auto other =
      Engine::open(disk, "other", kCluster, kNode, small_options(), nullptr, nullptr).value();
  ASSERT_TRUE(other->create_group(kGroup, three_voters(), kEpoch));
  std::vector<ApplyItem> all;
  for (const raft::Entry& entry : log_) all.push_back({kGroup, entry});
  ASSERT_TRUE(other->apply(all));
  EXPECT_EQ(other->digest(kGroup).value(), digest());
  for (int i = 0; i < 3; ++i) tick_after(kFenceMemoryMs);
  EXPECT_EQ(timers(), 0u);
  for (const std::string& key : keys()) EXPECT_EQ(value(key), "plain");
}

TEST_F(LeaseTableTest, MutatedBytes_AreRefusedOrApplied_AndLeaveASoundState) {
  raft::Random random(23);
  std::vector<LeaseId> leases;
  const auto mutate = [&](std::string& bytes) {
    bytes[random.between(0, bytes.size() - 1)] = static_cast<char>(random.between(0, 12));
    if (random.between(0, 9) == 0) bytes.resize(random.between(1, bytes.size() + 8));
  };
  int refused = 0;
  for (int i = 0; i < 1500; ++i) {
    now_ms_ += 50;
    Command command = random_command(random, leases);
    if (!command.record.empty()) mutate(command.record);
    Answer answer = step(command);
    refused += answer.error == Errc::kBadRequest ? 1 : 0;
    if (answer.record.empty()) continue;
    mutate(answer.record);
    (void)report_of(answer);
  }
  EXPECT_GT(refused, 50);
  count_anew();
  const std::string sound = encode_record(LockRecord{{}, 5, Claim{.value = "who"}, {1, 2}});
  for (int i = 0; i < 2000; ++i) {
    std::string bytes = sound;
    mutate(bytes);
    LockRecord lock;
    const bool accepted = decode_record(bytes, lock);
    ASSERT_TRUE(!accepted || encode_record(lock) == bytes);
    ASSERT_EQ(Schema::standard().accepts(kCoordinationLevel, "\x10name", bytes), accepted);
  }
}

}  // namespace
}  // namespace cairn::kv::test
