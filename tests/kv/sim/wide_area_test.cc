// Clusters whose links are long or thin. Virtual time has no noise, so these hold the round trips.
#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "kv/sim/world/arrivals.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

constexpr std::uint64_t kMegabit = 125'000, kMebibyte = 1u << 20;

/// Three nodes at the newest level, whose leader has settled before the links change.
class Sites : public Story {
 public:
  explicit Sites(std::uint64_t seed, std::function<void(Options&)> adjust = {},
                 std::uint64_t disk_bytes = 0)
      : Story(steady(seed, std::move(adjust))) {
    for (NodeId id = 1; id <= 3 && disk_bytes != 0; ++id) world.set_disk_size(id, disk_bytes);
    up();
    world.run_for(seconds{12});
    leader = leader_up();
    follower = other_than(leader);
  }

  void link(milliseconds round_trip, std::uint64_t bytes_per_second = 0) {
    world.network().set_links({Time(round_trip) / 2, bytes_per_second});
    world.run_for(seconds{1} + 6 * round_trip);  // until the pings have seen it
  }
  raft::Term term() {
    raft::Term newest = 0;
    for (const NodeId id : world.running())
      for (const auto& group : world.node(id).groups())
        if (group.group == 1) newest = std::max(newest, group.term);
    return newest;
  }
  std::string warnings(NodeId id) {
    std::string all;
    for (const NodeWarning& warning : world.node(id).status().warnings) all += warning.text + "\n";
    return all;
  }
  double metric(NodeId id, const std::string& name) {
    for (const Sample& sample : world.node(id).metrics())
      if (sample.name == name) return sample.value;
    return -1;
  }
  void fill(int keys, std::size_t bytes) {
    std::vector<CallPtr<PutResult>> calls;
    for (int i = 0; i < keys; ++i) {
      calls.push_back(world.put(leader, "data" + std::to_string(i), std::string(bytes, 'v')));
      if (calls.size() * bytes < kMebibyte && i + 1 < keys) continue;
      for (const auto& call : std::exchange(calls, {})) ASSERT_TRUE(finish(call));
    }
  }
  /// The follower misses so many values of 64 KiB, and the log is cut behind them.
  void leave_follower_behind(int keys) {
    world.crash(follower, CrashKind::kProcess);
    fill(keys, 64u << 10);
    world.run_for(seconds{5});
  }
  bool has_installed() { return metric(follower, "cairn_snapshots_installed_total") > 0; }
  Arrivals puts(NodeId at, double per_second, Time span, std::size_t bytes = 100) {
    return run_arrivals<PutResult>(world, per_second, span,
                                   [&] { return world.put(at, "k", std::string(bytes, 'v')); });
  }
  Arrivals gets(NodeId at, double per_second, Time span) {
    return run_arrivals<ReadResult>(world, per_second, span, [&] { return world.get(at, "k"); });
  }
  /// Returns the calls a second of clients that each begin the next one when they have an answer.
  template <class T>
  double rate_of(int clients, Time span, const std::function<CallPtr<T>()>& begin) {
    const Time end = world.now() + span;
    int answered = 0, under_way = 0;
    std::function<void()> next = [&] {
      ++under_way;
      begin()->then = [&](Call<T>& call) {
        --under_way;
        if (world.now() > end) return;
        answered += call.ok();
        next();
      };
    };
    for (int i = 0; i < clients; ++i) next();
    EXPECT_TRUE(world.run_until([&] { return under_way == 0; }, span + seconds{10}));
    return answered / std::chrono::duration<double>(span).count();
  }

  NodeId leader = 0, follower = 0;

 private:
  static WorldOptions steady(std::uint64_t seed, std::function<void(Options&)> adjust) {
    WorldOptions o = Story::options(seed, 3, std::move(adjust));
    o.unchecked_options = true;
    for (Cost* cost : {&o.home, &o.log, &o.apply, &o.read}) cost->stall_per_mille = 0;
    o.network = {.latency_min = Time(20),
                 .latency_max = Time(60),
                 .spike_per_mille = 0,
                 .bytes_per_microsecond = 1'000};
    return o;
  }
};

double in_trips(const Arrivals& arrivals, milliseconds round_trip) {
  EXPECT_EQ(arrivals.failed, 0u);
  return std::chrono::duration<double>(arrivals.median()) / round_trip;
}

void short_log(Options& o) {
  o.log_entries_kept = 100;
  o.log_bytes_kept = 256u << 10;
  o.unflushed_entries_max = 20;
  o.watch_bytes_max = 64u << 10;
  o.segment_bytes = 256u << 10;
}

void slow_snapshots(Options& o) {
  short_log(o);
  o.snapshot_bytes_per_second = 512u << 10;
}

// --- rounds --------------------------------------------------------------------------------------

TEST(SimLongLinks, ScheduledPuts_TakeOneRoundTrip_AndTwoAtAFollower) {
  Sites sites(1);
  const milliseconds trip{10};
  sites.link(trip);
  EXPECT_LT(in_trips(sites.puts(sites.leader, 500, seconds{1}), trip), 1.2);
  EXPECT_LT(in_trips(sites.puts(sites.follower, 500, seconds{1}), trip), 2.2);
}

TEST(SimLongLinks, APutAtAFollowerWithAnEtcdPort_IsAppliedThereAsItsAnswerArrives) {
  Sites sites(1, [](Options& o) { o.etcd = "etcd.example:2379"; });
  const milliseconds trip{10};
  sites.link(trip);
  Node& follower = sites.world.node(sites.follower);
  for (int round = 0; round < 10; ++round) {
    const auto put = sites.world.put(sites.follower, "k", "v");
    ASSERT_TRUE(sites.finish(put));
    const Revision written = put->answer->value().revision;
    bool applied = false;
    follower.catch_up(written, seconds{1}, [&applied] { applied = true; });
    ASSERT_TRUE(sites.world.run_until([&] { return applied; }, trip / 4)) << round;
    EXPECT_GE(follower.summary().revision, written);
  }
}

TEST(SimLongLinks, ScheduledGets_TakeOneRoundTrip_AndTwoAtAFollower) {
  Sites sites(1);
  const milliseconds trip{60};
  sites.link(trip);
  for (const double rate : {500, 4'000}) {
    EXPECT_LT(in_trips(sites.gets(sites.leader, rate, milliseconds{500}), trip), 1.1) << rate;
    EXPECT_LT(in_trips(sites.gets(sites.follower, rate, milliseconds{500}), trip), 2.2) << rate;
  }
}

TEST(SimLongLinks, SixtyFourReaders_ComeNearTheLimitOfTheRoundTrip) {
  Sites sites(1);
  sites.link(milliseconds{10});
  const double rate =
      sites.rate_of<ReadResult>(64, seconds{1}, [&] { return sites.world.get(sites.leader, "k"); });
  EXPECT_GT(rate, 5'400);
}

TEST(SimLongLinks, OneFarFollower_SlowsNoRead) {
  Sites sites(1);
  sites.link(milliseconds{2});
  for (const NodeId other : {NodeId{1}, NodeId{2}, NodeId{3}}) {
    sites.world.network().set_delay(sites.follower, other, milliseconds{35});
    sites.world.network().set_delay(other, sites.follower, milliseconds{35});
  }
  sites.world.run_for(seconds{31});
  const Arrivals gets = sites.gets(sites.leader, 500, seconds{1});
  EXPECT_LT(gets.latencies.back(), milliseconds{3});
}

TEST(SimLongLinks, ThousandsOfPutsAtAFollower_AreUnderWayTogether) {
  Sites sites(1);
  sites.link(milliseconds{60});
  const double rate = sites.rate_of<PutResult>(
      2'048, milliseconds{700}, [&] { return sites.world.put(sites.follower, "k", "v"); });
  EXPECT_GT(rate, 10'000) << "512 under way would give 4,300";
}

TEST(SimLongLinks, LargeValues_AreNotHeldToFourMebibytesARoundTrip) {
  Sites sites(1, [](Options& o) {
    o.watch_bytes_max = 64u << 10;
    o.memory_bytes = Options().memory_bytes;  // A small memory narrows the window.
  });
  sites.link(milliseconds{100});
  const std::string value(256u << 10, 'v');
  const double puts_a_second = sites.rate_of<PutResult>(
      48, seconds{1}, [&] { return sites.world.put(sites.leader, "k", value); });
  EXPECT_GT(puts_a_second, 240);  // That window would allow 160.
}

TEST(SimLongLinks, LeaderDies_TheNextIsElectedInOneTerm) {
  for (const std::uint64_t seed : seeds(6)) {
    Sites sites(seed);
    sites.link(milliseconds{150});
    ASSERT_TRUE(sites.put(sites.leader, "k", "v"));
    const raft::Term before = sites.term();
    sites.world.crash(sites.leader, seed % 2 == 0 ? CrashKind::kProcess : CrashKind::kPower);
    ASSERT_TRUE(sites.put(sites.follower, "k", "w"));
    EXPECT_EQ(sites.term(), before + 1);
  }
}

TEST(SimLongLinks, LeaderDiesWhileAQuotaIsSet_TwoNodesDoNotOvertakeEachOtherForEver) {
  for (std::uint64_t seed = 131; seed <= 142; ++seed) {
    Story story(Story::options(seed, 3, [](Options& o) { o.partitions = 8; }));
    story.world.network().set_links({milliseconds{4}});
    ASSERT_TRUE(story.up());
    story.world.run_for(seconds{1});
    const NodeId dying = seed % 3 + 1;
    const auto call = story.world.request(
        (dying + seed % 2) % 3 + 1,
        QuotaRequest{.action = QuotaRequest::Action::kSet, .prefix = "q/", .keys_max = 100});
    story.world.run_for(milliseconds{40 + seed * 7 % 130});
    story.world.crash(dying, CrashKind::kPower);
    EXPECT_TRUE(story.finish(call));
  }
}

TEST(SimLongLinks, Split_KeepsSeveralChunksUnderWay) {
  const auto time_of_split = [](milliseconds round_trip) {
    WorldOptions options = Story::options(1);
    options.handover_chunk_bytes = 4u << 10;
    Story story(options);
    story.up();
    for (int i = 0; i < 400; ++i) story.put(1, "key" + std::to_string(i), std::string(4'000, 'v'));
    story.world.network().set_links({Time(round_trip) / 2});
    story.world.run_for(seconds{2});
    const Time began = story.world.now();
    EXPECT_TRUE(story.ask(1, ReshardRequest{.count = 2}));
    const auto is_split = [&] {
      const ClusterView view = story.world.node(1).cluster();
      return view.partitions.size() == 2 && !view.resharding;
    };
    while (!is_split() && story.world.now() < began + seconds{60})
      story.world.run_for(milliseconds{20});
    const Time took = story.world.now() - began;
    for (int i = 0; i < 400; i += 40)
      EXPECT_EQ(story.get(2, "key" + std::to_string(i)).size(), 4'000u);
    return took;
  };
  const Time near = time_of_split(milliseconds{1});
  EXPECT_LT(time_of_split(milliseconds{60}), near + 60 * milliseconds{60}) << "of some 200 chunks";
}

TEST(SimLongLinks, Snapshot_FillsTheLink) {
  Sites sites(1, short_log);
  sites.leave_follower_behind(768);
  sites.link(milliseconds{60});
  ASSERT_TRUE(sites.world.start(sites.follower));
  const auto is_sending = [&] {
    return !sites.world.node(sites.leader).status().under_way.empty();
  };
  while (!is_sending()) sites.world.run_for(milliseconds{5});
  const Time began = sites.world.now();
  while (is_sending()) sites.world.run_for(milliseconds{5});
  EXPECT_TRUE(sites.has_installed());
  EXPECT_LT(sites.world.now() - began, milliseconds{900}) << "48 MiB take 1.5 s by eight chunks";
}

// --- thin links ----------------------------------------------------------------------------------

TEST(SimThinLinks, LonePutsOfAMegabyte_SucceedWithoutAnElection) {
  for (const std::uint64_t seed : seeds(2)) {
    Sites sites(seed, [](Options& o) { o.lease_drift_ppm = 1'000; });
    sites.link(milliseconds{10}, 10 * kMegabit);
    const raft::Term term = sites.term();
    for (const NodeId at : {sites.leader, sites.follower, sites.leader}) {
      const double sent = sites.metric(at, "cairn_peer_bytes_sent_total");
      ASSERT_TRUE(sites.put(at, "k", std::string(1'000'000, 'v')));
      sites.world.run_for(seconds{2});  // The group falls quiet.
      EXPECT_LT(sites.metric(at, "cairn_peer_bytes_sent_total") - sent,
                at == sites.leader ? 2'100'000 : 1'100'000)
          << "the value was sent again";
    }
    EXPECT_EQ(sites.term(), term);
  }
}

TEST(SimThinLinks, BurstsToSeveralPartitions_UnseatNobody_AndReadsGetThrough) {
  Sites sites(1, [](Options& o) { o.partitions = 4; });
  sites.link(milliseconds{10}, 10 * kMegabit);
  const double changes = sites.metric(1, "cairn_leader_changes_total");
  std::vector<CallPtr<PutResult>> puts;
  for (int i = 0; i < 12; ++i)
    puts.push_back(sites.world.put(1, "big" + std::to_string(i), std::string(250'000, 'v'),
                                   {.timeout = seconds{20}}));
  sites.world.run_for(milliseconds{100});
  for (NodeId id = 1; id <= 3; ++id) EXPECT_EQ(sites.get(id, "k"), "-");
  for (const auto& put : puts) EXPECT_TRUE(sites.finish(put));
  EXPECT_EQ(sites.metric(1, "cairn_leader_changes_total"), changes);
}

TEST(SimThinLinks, LeaderWhoseEntriesOnlyTrickle_LosesItsPlace) {
  for (const std::uint64_t rate : {2'000, 60'000}) {
    Sites sites(1);
    ASSERT_TRUE(sites.put(sites.leader, "k", "v"));
    for (NodeId to = 1; to <= 3; ++to) sites.world.network().set_rate(sites.leader, to, rate);
    (void)sites.world.put(sites.leader, "k", std::string(1'040'000, 'v'));
    const auto is_replaced = [&] {
      return sites.world.leader() != 0 && sites.world.leader() != sites.leader;
    };
    EXPECT_TRUE(sites.world.run_until(is_replaced, rate == 2'000 ? seconds{2} : seconds{17}))
        << rate;
  }
}

// --- catching up ---------------------------------------------------------------------------------

TEST(SimCatchUp, MoreIsWrittenDuringTheSnapshotThanTheLogKeeps_OneSnapshotIsEnough) {
  Sites sites(1, slow_snapshots, 1'024 * kMebibyte);
  sites.leave_follower_behind(96);
  ASSERT_TRUE(sites.world.start(sites.follower));
  EXPECT_EQ(sites.puts(sites.leader, 25, seconds{20}, 10'000).failed, 0u);
  EXPECT_EQ(sites.metric(sites.follower, "cairn_snapshots_installed_total"), 1);
  EXPECT_EQ(sites.metric(sites.leader, "cairn_failures_tolerated"), 1) << sites.states();
  EXPECT_EQ(sites.warnings(sites.leader), "");
}

TEST(SimCatchUp, TheDiskCannotKeepTheLog_WritesGoOn_AndStatusNamesTheRates) {
  // The writers are not slowed for a snapshot that is so slow.
  const auto slower_snapshots = [](Options& o) {
    short_log(o);
    o.snapshot_bytes_per_second = 11u << 10;
  };
  Sites sites(1, slower_snapshots, 40 * kMebibyte);
  sites.leave_follower_behind(56);
  ASSERT_TRUE(sites.world.start(sites.follower));
  EXPECT_EQ(sites.puts(sites.leader, 25, seconds{8}, 20'000).failed, 0u);
  EXPECT_NE(sites.warnings(sites.leader).find("falls further behind in partition 0: it takes "),
            std::string::npos)
      << sites.warnings(sites.leader);
  EXPECT_EQ(sites.puts(sites.leader, 25, seconds{24}, 20'000).failed, 0u);
  const std::string warnings = sites.warnings(sites.leader);
  EXPECT_NE(warnings.find("cannot catch up in partition 0: it takes "), std::string::npos)
      << warnings;
  EXPECT_NE(warnings.find(" KiB/s of a snapshot while "), std::string::npos) << warnings;
  sites.world.node(sites.leader).reconfigure([](Options& o) { o.snapshot_bytes_per_second = 0; });
  sites.converge(seconds{90});
  sites.world.run_for(seconds{1});
  EXPECT_EQ(sites.warnings(sites.leader), "");
}

TEST(SimCatchUp, AnAbsurdSnapshotRate_GetsAWarning_AndItsCorrectionAppliesAtOnce) {
  Sites sites(1, [](Options& o) {
    short_log(o);
    o.snapshot_bytes_per_second = 100;
  });
  sites.leave_follower_behind(32);
  ASSERT_TRUE(sites.world.start(sites.follower));
  sites.world.run_for(seconds{30});
  EXPECT_FALSE(sites.has_installed());
  EXPECT_EQ(sites.metric(sites.leader, "cairn_snapshots_failed_total"), 0);
  EXPECT_TRUE(sites.warnings(sites.leader).starts_with("snapshot_rate is only 100 B/s"));
  sites.world.node(sites.leader).reconfigure([](Options& o) { o.snapshot_bytes_per_second = 0; });
  sites.world.run_for(seconds{1});
  EXPECT_TRUE(sites.has_installed());
  EXPECT_EQ(sites.warnings(sites.leader), "");
}

// --- what operators see --------------------------------------------------------------------------

TEST(SimRoundTrips, AreShown_AndOneThatIsTooLongNamesTimeoutsThatFit) {
  Sites sites(1);
  sites.link(milliseconds{60});
  for (const PeerStatus& peer : sites.world.node(1).status().peers)
    EXPECT_NEAR(static_cast<double>(peer.round_trip.count()), 60'000, 300);
  EXPECT_NEAR(sites.metric(1, "cairn_peer_round_trip_seconds"), 0.06, 0.001);
  EXPECT_EQ(sites.warnings(1), "");
  sites.link(milliseconds{145});
  EXPECT_NE(sites.warnings(1).find(" is 145 ms, too long for an election timeout of 300 ms: start "
                                   "every node with --election-timeout 1500ms --heartbeat 150ms"),
            std::string::npos)
      << sites.warnings(1);
  sites.link(milliseconds{0});
  EXPECT_EQ(sites.warnings(1), "");
}

}  // namespace
}  // namespace cairn::kv::sim
