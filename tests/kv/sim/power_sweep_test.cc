// A replica takes a snapshot, or goes for good, in steps that each must be durable before the next.
// The power goes meanwhile: at every change of its disk, in every way. Each time its next start
// must find its way.
#include <unistd.h>

#include <sys/wait.h>

#include "kv/sim/oracles/durable_log.h"
#include "kv/sim/oracles/ledger.h"
#include "tests/kv/sim/branches.h"
#include "tests/kv/sim/member_story.h"

namespace cairn::kv::sim {
namespace {

constexpr CrashKind kWays[] = {CrashKind::kPower, CrashKind::kPowerTorn, CrashKind::kLoseUnsynced};
constexpr std::uint64_t kChangesMax = 2'000;  // of a disk, for what is swept

/// A cluster whose logs are short, watched by the oracles of Raft.
class PowerSweep : public MemberStory {
 public:
  explicit PowerSweep(std::uint64_t seed, std::size_t nodes = 3)
      : MemberStory(seed, nodes, short_log) {
    world.observe(&ledger_);
  }
  virtual ~PowerSweep() = default;

  /// So many entries that nobody's log reaches back to what was before.
  void write_much(NodeId at) {
    for (int round = 0; round < 40; ++round) {
      std::vector<CallPtr<PutResult>> calls;
      for (int i = 0; i < 20; ++i)
        calls.push_back(world.put(at, "k" + std::to_string(round * 20 + i), std::string(100, 'v')));
      for (const auto& call : calls) ASSERT_TRUE(finish(call));
    }
    world.run_for(seconds{10});  // the logs are flushed and cut
  }

  /// Copies of this process go on from here: in each the power of `node` goes at another change of
  /// its disk, until there is one where all is over before.
  void sweep(NodeId node) {
    ASSERT_FALSE(testing::Test::HasFailure());
    bool over = false;
    std::uint64_t cuts = 0;
    Branches branches(2, [&](std::uint64_t number, int status) {
      const int said = WIFEXITED(status) ? WEXITSTATUS(status) : kFailed;
      EXPECT_TRUE(said == kHarmless || said == kOver)
          << "change " << number / std::size(kWays) << ", way " << number % std::size(kWays);
      over = over || said == kOver;
      cuts += said == kHarmless ? 1 : 0;
    });
    for (std::uint64_t kth = 1; kth < kChangesMax && !over; ++kth) {
      for (std::size_t way = 0; way < std::size(kWays); ++way) {
        if (!branches.begin(kth * std::size(kWays) + way)) continue;
        const int said = cut_at(node, kth, kWays[way]);
        std::fflush(nullptr);
        ::_exit(said);
      }
      if (testing::Test::HasFailure()) break;
    }
    branches.wait_for_all();
    EXPECT_TRUE(over) << "it never ended";
    EXPECT_GT(cuts, 30u) << "it changes more than that";
  }

 protected:
  /// What is swept, from its beginning until it is over or `node` has lost its power.
  virtual void live(NodeId node) = 0;
  /// The power is back.
  virtual void judge(NodeId node) = 0;

  Ledger ledger_{world, kAnybody, kAnybody};

 private:
  enum Said { kHarmless = 40, kOver, kFailed };

  static void short_log(Options& o) {
    o.log_entries_kept = 100;
    o.log_bytes_kept = 1u << 20;
    o.segment_bytes = 64u << 10;
  }

  [[nodiscard]] int cut_at(NodeId node, std::uint64_t kth, CrashKind way) {
    world.crash_at_change(node, kth, way);
    live(node);
    const bool over = world.running(node);
    world.crash(node, way);
    judge(node);
    for (const std::string& failure : world.failures()) ADD_FAILURE() << failure;
    if (testing::Test::HasFailure()) return kFailed;
    return over ? kOver : kHarmless;
  }

  static constexpr auto kAnybody = [](NodeId) { return true; };
};

/// A follower gets a snapshot once `begins` lets it; all members end alike.
class InstallSweep : public PowerSweep, private Observer {
 public:
  explicit InstallSweep(std::uint64_t seed) : PowerSweep(seed) { world.observe(this); }
  std::function<void()> begins;

 private:
  void on_installed(const SnapshotInstalled& event) override { installed_.insert(event.node); }

  void live(NodeId follower) override {
    begins();
    installed_.clear();
    const auto ended = [&] { return !world.running(follower) || installed_.contains(follower); };
    EXPECT_TRUE(world.run_until(ended, seconds{10})) << states();
  }
  void judge(NodeId follower) override {
    EXPECT_TRUE(up());
    EXPECT_TRUE(put_until_ok(follower, "more", "v"));
    converge();
    ledger_.compare_digests();
    EXPECT_FALSE(world.disk(follower).exists("node/quarantine/1/note").value())
        << "taken for damage";
  }

  std::set<NodeId> installed_;
};

TEST(SimInstall, PowerCutAtEachChangeOfTheDisk_OfAFollowerThatWasDown_IsHarmless) {
  InstallSweep story(1);
  ASSERT_TRUE(story.up());
  const NodeId down = story.leader_up() == 3 ? 2 : 3;
  story.world.crash(down, CrashKind::kPower);
  story.write_much(1);
  story.begins = [&] { (void)story.world.start(down); };
  story.sweep(down);
}

TEST(SimInstall, PowerCutAtEachChangeOfTheDisk_OfAFormerLeaderWithALongerLog_IsHarmless) {
  // Its log reaches past the snapshot, with entries that nobody committed: the next start must not
  // believe them once the engine has taken the snapshot.
  InstallSweep story(2);
  ASSERT_TRUE(story.up());
  const NodeId old = story.leader_up();
  story.world.isolate(old);
  // A leader holds back fewer bytes than these, even while its earlier writes get no answer.
  const std::string value(200, 'v');
  for (int i = 0; i < 2'000; ++i) (void)story.world.put(old, "lost" + std::to_string(i), value);
  story.world.run_for(seconds{2});
  story.write_much(story.other_than(old));
  const auto last_index_at = [&](NodeId node) {
    return read_durable_log(story.world, node).groups.at(1).last_index;
  };
  ASSERT_GT(last_index_at(old), last_index_at(story.other_than(old)));
  story.begins = [&] { story.world.rejoin(old); };
  story.sweep(old);
}

/// A node is removed, and its replicas go, as any does that is wanted elsewhere. What they promised
/// must outlive them: a member may be given the group again.
class RetireSweep : public PowerSweep {
 public:
  explicit RetireSweep(std::uint64_t seed) : PowerSweep(seed, 4) {}
  void remember(NodeId node) { before_ = read_durable_log(world, node).groups; }

 private:
  void live(NodeId node) override {
    change_for_sure(node == 1 ? 2 : 1, removing(node));
    const auto gone = [&] { return !world.running(node) || world.node(node).groups().empty(); };
    EXPECT_TRUE(world.run_until(gone, seconds{30})) << states();
    world.run_for(seconds{1});  // the log is emptied
  }
  void judge(NodeId node) override {
    ASSERT_TRUE(world.start(node));
    world.run_for(
        seconds{3});  // what was begun is finished; who was removed meanwhile hears nothing
    EXPECT_FALSE(world.disk(node).exists("node/quarantine/1/note").value()) << "taken for damage";
    auto now = read_durable_log(world, node).groups;
    for (const auto& [group, was] : before_) {
      const wal::LogHardState& then = was.hard_state;
      const wal::LogHardState& is = now[group].hard_state;
      EXPECT_GE(is.term, then.term) << "group " << group;
      if (is.term == then.term && then.vote != raft::kNobody) {
        EXPECT_EQ(is.vote, then.vote) << "group " << group;
      }
    }
  }

  std::map<raft::GroupId, wal::RecoveredGroup> before_;
};

TEST(SimRetire, PowerCutAtEachChangeOfTheDisk_TermAndVoteOutliveTheReplicas) {
  RetireSweep story(3);
  ASSERT_TRUE(story.up());
  story.write_much(1);
  const NodeId leaves = story.leader_up();  // so it has a log, and that is short
  story.remember(leaves);
  story.sweep(leaves);
}

}  // namespace
}  // namespace cairn::kv::sim
