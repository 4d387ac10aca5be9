// A member that was away catches up at a small cost and under any load, and what was kept for it
// goes again.
#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "kv/engine/storage/database.h"
#include "kv/node/hosting/replication/catch_up.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

/// Three nodes that see their disks, of which `absent` is going to miss some writes.
class Absence : public Story {
 public:
  static constexpr std::uint64_t kDiskBytes = 4ull << 30;
  /// This is more than the default of Options::log_entries_kept.
  static constexpr int kManyWrites = 14'000;

  explicit Absence(const std::function<void(Options&)>& adjust,
                   std::uint64_t disk_bytes = kDiskBytes)
      : Story(scaled(adjust)) {
    for (NodeId id = 1; id <= 3; ++id) world.set_disk_size(id, disk_bytes);
    EXPECT_TRUE(up() && at_level());
    world.run_for(seconds{12});
    leader = leader_up();
    absent = other_than(leader);
    third = 6 - leader - absent;
  }
  ~Absence() { writes = false; }

  static void default_log(Options&) {}
  static void tiny_log(Options& o) {
    o.log_entries_kept = 100;
    o.log_bytes_kept = 256u << 10;
    o.unflushed_entries_max = 20;
    o.snapshot_bytes_per_second = 256u << 10;
  }

  void put_many(const std::string& prefix, int count, std::size_t bytes) {
    std::vector<CallPtr<PutResult>> calls;
    for (int i = 0; i < count; ++i) {
      calls.push_back(world.put(leader, prefix + std::to_string(i % 500), std::string(bytes, 'v')));
      if (calls.size() * (bytes + 1024) < (512u << 10) && i + 1 < count) continue;
      for (const auto& call : std::exchange(calls, {})) ASSERT_TRUE(finish(call));
    }
    world.run_for(seconds{4});
  }
  void load(int mebibytes) { put_many("data", 16 * mebibytes, 64u << 10); }
  void miss_small_writes(int mebibytes_of_data) {
    load(mebibytes_of_data);
    world.crash(absent, CrashKind::kProcess);
    put_many("small", kManyWrites, 1);
  }
  void begin_snapshot(int mebibytes) {
    world.crash(absent, CrashKind::kProcess);
    load(mebibytes);
    ASSERT_TRUE(world.start(absent));
  }
  /// Offers up to 400 kB a second, one put at a time.
  void write_steadily() {
    if (!writes) return;
    const std::string key = "k" + std::to_string(written % keys);
    world.put(leader, key, std::string(20'000, 'v'))->then = [this](Call<PutResult>& call) {
      if (!writes) return;
      EXPECT_TRUE(call.ok());
      ++written;
      world.at(world.now() + milliseconds{50}, [this] { write_steadily(); });
    };
  }
  /// Limits both links, since a node with a better one would take the lead.
  void limit_links_to_absent(std::uint64_t bytes_per_second) {
    for (const NodeId from : {leader, third})
      world.network().set_rate(from, absent, bytes_per_second);
  }
  int puts_within(Time span) {
    const int before = written;
    world.run_for(span);
    return written - before;
  }
  bool within(Time span, const std::function<bool()>& holds) {
    for (const Time end = world.now() + span; world.now() < end; world.run_for(milliseconds{250}))
      if (holds()) return true;
    return false;
  }
  bool catches_up_within(Time span) {
    const auto applied = [this](NodeId id) { return world.node(id).groups().at(1).applied; };
    return within(span, [&] { return applied(absent) + 20 >= applied(leader); });
  }
  double snapshots_after_return() {
    EXPECT_TRUE(world.start(absent));
    EXPECT_TRUE(catches_up_within(seconds{30})) << states();
    converge();
    return snapshots();
  }

  double metric(NodeId at, const std::string& name) {
    const std::vector<Sample> samples = world.node(at).metrics();
    const auto found = std::ranges::find(samples, name, &Sample::name);
    return found != samples.end() ? found->value : -1;
  }
  double snapshots() { return metric(absent, "cairn_snapshots_installed_total"); }
  std::vector<std::string> files(NodeId id, const std::string& folder, const std::string& prefix) {
    const std::string directory = world.options_of(id).data_dir + "/" + folder;
    const auto names = world.disk(id).list(directory);
    std::vector<std::string> paths;
    for (const std::string& name : names.value())
      if (name.starts_with(prefix)) paths.push_back(directory + "/" += name);
    return paths;
  }
  std::vector<std::string> archive(NodeId id) { return files(id, "wal", "archive-"); }
  std::uint64_t records(NodeId id) {
    std::uint64_t count = 0;
    Cursor cursor(world.node(id).engine()->database(), {}, nullptr, false);
    for (; cursor.valid(); cursor.next()) ++count;
    return count;
  }
  bool is_slowed() {
    return std::ranges::any_of(world.node(leader).status().warnings, [](const NodeWarning& one) {
      return one.text.starts_with("writes are slowed") &&
             one.text.find("catch") != std::string::npos;
    });
  }

  NodeId leader = 0, absent = 0, third = 0;
  int written = 0, keys = 1;
  bool writes = true;

 private:
  static WorldOptions scaled(const std::function<void(Options&)>& adjust) {
    WorldOptions options = Story::options(seeds(1).front(), 3, [adjust](Options& o) {
      o.memory_bytes = 8u << 20;
      o.unflushed_entries_max = 500;
      o.watch_bytes_max = 0;
      o.scrub_bytes_per_second = 0;
      o.segment_bytes = 256u << 10;
      adjust(o);
    });
    options.unchecked_options = true;
    options.network.bytes_per_microsecond = 1000;
    return options;
  }
};

// --- the log that is kept ------------------------------------------------------------------------

TEST(SimKeptLog, ServesAMemberThatWasAway_AfterTheLeaderHasChanged_AndThenGoes) {
  Absence s(Absence::default_log);
  s.miss_small_writes(12);
  const auto log = s.world.node(s.third).groups().at(1);
  EXPECT_LT(log.last - log.start, 12'500u) << "a start reads these, and memory indexes them";
  const NodeId former = std::exchange(s.leader, s.third);
  EXPECT_FALSE(s.archive(former).empty());
  s.world.crash(former, CrashKind::kPower);
  EXPECT_EQ(s.snapshots_after_return(), 0);
  ASSERT_TRUE(s.world.start(former));
  s.world.run_for(seconds{3});
  for (NodeId id = 1; id <= 3; ++id) EXPECT_TRUE(s.archive(id).empty()) << id;
}

TEST(SimKeptLog, AMemberThatCatchesUpFromIt_ForwardsItsReads) {
  Absence s(Absence::default_log);
  s.world.isolate(s.absent);
  s.load(40);
  ASSERT_TRUE(s.put(s.leader, "last", "1"));
  s.limit_links_to_absent(600'000);
  s.world.rejoin(s.absent);
  s.world.run_for(seconds{3});
  ASSERT_EQ(s.reasons(), "");
  for (int i = 0; i < 4; ++i) EXPECT_EQ(s.get(s.absent, "last"), "1");
  EXPECT_EQ(s.get(s.absent, "last", {.consistency = Consistency::kEventual}), "-");

  ASSERT_TRUE(s.catches_up_within(seconds{90}));
  s.world.run_for(seconds{5});
  s.world.isolate(s.absent);
  const ReadOptions recent{.consistency = Consistency::kBounded, .max_age = seconds{60}};
  EXPECT_EQ(s.get(s.absent, "last", recent), "1") << "it reads here again";
  EXPECT_EQ(s.snapshots(), 0);
}

TEST(SimKeptLog, GoesWhenASnapshotIsAboutAsCheap) {
  Absence s(Absence::default_log);
  s.miss_small_writes(12);
  EXPECT_FALSE(s.archive(s.leader).empty());
  s.load(2);
  EXPECT_TRUE(s.archive(s.leader).empty());
  EXPECT_TRUE(s.archive(s.third).empty());
  EXPECT_EQ(s.snapshots_after_return(), 1);
}

TEST(SimKeptLog, GivesWayBeforeTheDiskIsFull_AndADamagedOneCostsOnlyASnapshot) {
  Absence s(Absence::default_log);
  s.miss_small_writes(12);
  ASSERT_FALSE(s.archive(s.third).empty());
  s.world.set_disk_size(s.third, s.world.disk(s.third).used_bytes() + (30u << 20));
  s.world.run_for(seconds{2});
  EXPECT_TRUE(s.archive(s.third).empty());
  EXPECT_EQ(s.world.recent_log().find("nearly full"), std::string::npos);

  ASSERT_FALSE(s.archive(s.leader).empty());
  for (const std::string& path : s.archive(s.leader)) {
    const auto file = s.world.disk(s.leader).open(path, wal::OpenMode::kReadWrite);
    ASSERT_TRUE(file && (*file)->write_at(1000, std::string_view("damage")));
  }
  EXPECT_EQ(s.snapshots_after_return(), 1);
}

TEST(SimKeptLog, KeepsToALimitThatIsSet) {
  Absence s([](Options& o) { o.log_entries_kept = 100; });
  s.load(4);
  s.world.crash(s.absent, CrashKind::kProcess);
  s.put_many("small", 600, 1);
  EXPECT_EQ(s.snapshots_after_return(), 1);
}

// --- under load ----------------------------------------------------------------------------------

TEST(SimCatchUpUnderLoad, MoreEntriesComeDuringTheSnapshotThanMemoryCanIndex_ItEnds) {
  Absence s([](Options& o) {
    Absence::tiny_log(o);
    o.log_bytes_kept = 64u << 10;
    o.memory_bytes = 96u << 10;
    o.snapshot_bytes_per_second = 100u << 10;
  });
  s.begin_snapshot(3);
  for (int round = 0; round < 9; ++round) s.put_many("small", 900, 1);
  EXPECT_TRUE(s.catches_up_within(seconds{2})) << s.states();
  EXPECT_EQ(s.snapshots(), 1);
}

/// The member that returns takes less than is written, because its links are thin. Slow merges
/// would not do: a simulated node applies its whole backlog at once, and pays for it afterwards.
struct SlowReturn : Absence {
  SlowReturn() : Absence(tiny_log) {
    begin_snapshot(3);
    limit_links_to_absent(300'000);
    keys = 10'000;
    write_steadily();
  }
};

TEST(SimCatchUpUnderLoad, TheMemberIsSlowerThanTheWriters_TheyAreSlowedUntilItHasCaughtUp) {
  SlowReturn s;
  EXPECT_TRUE(s.within(seconds{50}, [&] { return s.is_slowed(); }));
  EXPECT_TRUE(s.catches_up_within(seconds{90})) << s.states();
  EXPECT_EQ(s.snapshots(), 1);
  s.limit_links_to_absent(1u << 30);
  s.world.run_for(seconds{2});
  EXPECT_GT(s.puts_within(seconds{2}), 34);
}

TEST(SimCatchUpUnderLoad, TheMemberStoresAtOnceButAppliesLate_TheWritersAreSlowed) {
  Absence s(Absence::default_log);
  s.write_steadily();
  s.world.run_for(seconds{2});
  s.world.crash(s.absent, CrashKind::kProcess);
  s.world.run_for(seconds{4});
  ASSERT_TRUE(s.world.start(s.absent));
  for (int round = 0; round < 20 && !s.is_slowed(); ++round) {
    s.world.hang_disk(s.absent, milliseconds{2600}, World::Io::kApply);
    s.world.run_for(milliseconds{2500});
  }
  EXPECT_TRUE(s.is_slowed());
  const auto last = [&s](NodeId id) { return s.world.node(id).groups().at(1).last; };
  EXPECT_GE(last(s.absent) + 2, last(s.leader));
}

TEST(CatchUpRates, AMemberReturnsAndIsSlow_ItsTimeAwayDoesNotCountAsLostGround) {
  CatchUp member;
  CatchUp::Look look{
      .last = 1, .match = 1, .reached = 1, .entry_bytes = 1000, .may_slow_writers = true};
  const auto seconds_until_slowed = [&](int seconds_max, raft::Index taken_a_second) {
    look.answers = taken_a_second != 0;
    for (int passed = 1; passed < seconds_max; ++passed) {
      look.at += seconds{1};
      look.last += 100;
      look.reached = look.match += taken_a_second;
      member.see(look);
      if (look.answers && member.write_limit(look.at)) return passed;
    }
    return seconds_max;
  };
  for (int absence = 0; absence < 2; ++absence) {
    seconds_until_slowed(19, 0);
    EXPECT_EQ(seconds_until_slowed(60, 60), 15);
    EXPECT_EQ(member.write_limit(look.at), 30'000u);
  }
}

TEST(SimCatchUpUnderLoad, TheMemberStops_TheWritersAreNoLongerSlowed) {
  SlowReturn s;
  ASSERT_TRUE(s.within(seconds{50}, [&] { return s.is_slowed(); }));
  s.world.crash(s.absent, CrashKind::kPower);
  s.world.run_for(seconds{6});
  EXPECT_GT(s.puts_within(seconds{2}), 34);
}

TEST(SimCatchUpUnderLoad, TheLogWouldOutgrowTheDiskDuringTheSnapshot_OneSnapshotIsEnough) {
  const auto slowly = [](Options& o) {
    Absence::tiny_log(o);
    o.snapshot_bytes_per_second = 64u << 10;
  };
  Absence s(slowly, 40u << 20);
  s.begin_snapshot(3);
  s.write_steadily();
  EXPECT_TRUE(s.catches_up_within(seconds{70})) << s.states();
  EXPECT_EQ(s.snapshots(), 1);
}

// --- snapshots -----------------------------------------------------------------------------------

TEST(SimInterruptedSnapshot, GoesOnWhereItWas) {
  for (const bool loses_connection : {false, true}) {
    Absence s(Absence::tiny_log);
    s.begin_snapshot(6);
    s.world.run_for(seconds{18});
    ASSERT_EQ(s.snapshots(), 0);
    s.write_steadily();
    loses_connection ? s.world.isolate(s.absent) : s.world.pause(s.absent, seconds{20});
    s.world.run_for(seconds{20});
    s.world.rejoin(s.absent);
    EXPECT_TRUE(s.catches_up_within(seconds{15})) << s.states();
    EXPECT_EQ(s.snapshots(), 1);
    EXPECT_EQ(s.metric(s.leader, "cairn_snapshots_failed_total"), 0);
  }
}

TEST(SimInterruptedSnapshot, IsGivenUpAfterFiveMinutes_OrOnALowDisk) {
  for (const bool is_low : {false, true}) {
    Absence s(Absence::tiny_log);
    s.begin_snapshot(2);
    s.world.run_for(seconds{4});
    s.world.isolate(s.absent);
    s.world.run_for(seconds{20});
    for (const NodeId id : {s.leader, s.absent}) {
      EXPECT_EQ(s.metric(id, "cairn_snapshots_failed_total"), 0) << id;
      if (is_low) s.world.set_disk_size(id, s.world.disk(id).used_bytes() + (400u << 10));
    }
    s.world.run_for(is_low ? seconds{2} : seconds{300});
    for (const NodeId id : {s.leader, s.absent})
      EXPECT_EQ(s.metric(id, "cairn_snapshots_failed_total"), 1) << id;
  }
}

TEST(SimLowDisk, ASlowSnapshotAndASlowBackup_GiveWay_AndTheirRepeatsStay) {
  Absence s([](Options& o) {
    Absence::tiny_log(o);
    o.snapshot_bytes_per_second = 8u << 10;
  });
  s.begin_snapshot(4);
  const auto backup_lasts = [&s](const std::function<void()>& meanwhile) {
    const auto begin = [](Node& node, Callback<std::uint64_t> done) {
      node.backup(std::move(done));
    };
    const std::uint64_t handle = s.finish(s.world.call<std::uint64_t>(s.leader, begin)).value();
    using Piece = std::optional<std::string>;
    const auto next = [handle](Node& node, Callback<Piece> done) {
      node.backup_next(handle, std::move(done));
    };
    for (int i = 0; i < 9; ++i, s.world.run_for(seconds{10})) {
      if (!s.finish(s.world.call<Piece>(s.leader, next))) return false;
      if (i == 1) meanwhile();
    }
    return true;
  };
  EXPECT_FALSE(backup_lasts([&s] {
    for (const NodeId id : {s.leader, s.third})
      s.world.set_disk_size(id, s.world.disk(id).used_bytes() + (400u << 10));
  }));
  EXPECT_EQ(s.metric(s.leader, "cairn_snapshots_failed_total"), 1);
  EXPECT_TRUE(backup_lasts([] {}));
  EXPECT_EQ(s.metric(s.leader, "cairn_snapshots_failed_total"), 1);
}

TEST(SimSnapshotRate, OnlyTheDefaultIsLiftedWhileNobodyWrites) {
  const auto time_at = [](std::uint64_t rate) {
    Absence s([rate](Options& o) {
      Absence::tiny_log(o);
      o.snapshot_bytes_per_second = rate;
    });
    s.begin_snapshot(16);
    const auto has_received = [&s](double bytes) {
      for (int i = 0; i < 2000 && s.metric(s.absent, "cairn_peer_bytes_received_total") < bytes;
           ++i)
        s.world.run_for(milliseconds{2});
      return s.world.now();
    };
    const Time begun = has_received(1e6);
    return has_received(16e6) - begun;
  };
  EXPECT_LT(time_at(Options().snapshot_bytes_per_second), milliseconds{90});
  EXPECT_GT(time_at(Options().snapshot_bytes_per_second + 1), milliseconds{100});
}

TEST(SimReplacedState, GoesAtOnce) {
  Absence s([](Options& o) { o.log_entries_kept = 100; });
  for (int first = 0; first < 40'000; first += 1000) {
    WriteBatch batch;
    for (int i = first; i < first + 1000; ++i) batch.put(std::to_string(i), std::string(50, 'v'));
    ASSERT_TRUE(s.finish(s.world.write(s.leader, std::move(batch))));
  }
  s.put_many("small", 600, 1);
  const std::uint64_t one_copy = s.records(s.absent);
  s.world.crash(s.absent, CrashKind::kProcess);
  s.put_many("small", 600, 1);
  ASSERT_EQ(s.snapshots_after_return(), 1);
  EXPECT_EQ(s.get(s.absent, "small1"), "v");
  s.world.run_for(seconds{1});
  EXPECT_LT(s.records(s.absent), one_copy + 100);
}

}  // namespace
}  // namespace cairn::kv::sim
