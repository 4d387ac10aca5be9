#include "kv/node/runtime/duties.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace cairn::kv {
namespace {

struct CallingPart {
  void tick() const { log += name + " ticks; "; }
  void end_all(const Error& error) const { log += name + " ends with " + error.detail + "; "; }
  [[nodiscard]] bool waited_for() const { return has_calls; }
  void add_metrics(Samples& out) const { out.gauge("calls", "calls under way", has_calls ? 1 : 0); }

  std::string& log;
  std::string name;
  bool has_calls = false;
};

struct StreamingPart {
  void stop() const { log += "stream stops; "; }
  std::string& log;
};

struct LowerToys : PartGroup {
  LowerToys() {
    PartList<LowerToys, PartGroup>(*this)
        .add(log)
        .add<StopPhase::kStreams>(stream)
        .add<TickPhase::kDeadlines, StopPhase::kReads>(reads)
        .on_start([this] { log += "lower starts; "; })
        .complete();
  }
  std::string log;
  StreamingPart stream{log};
  CallingPart reads{log, "reads"};
};

struct UpperToys : LowerToys {
  UpperToys() {
    PartList<UpperToys, LowerToys>(*this)
        .add<TickPhase::kDeadlines, StopPhase::kWrites>(writes)
        .add<TickPhase::kLeases, StopPhase::kWrites>(renewals)
        .on_start([this] { log += "upper starts; "; })
        .metrics([](const UpperToys&, Samples& out) { out.gauge("upper", "the group's own", 1); })
        .complete();
  }
  CallingPart writes{log, "writes"};
  CallingPart renewals{log, "renewals"};
};

TEST(DutiesTest, TheStartAndAPhaseOfATick_RunFromTheLowestGroupUp) {
  UpperToys toys;
  toys.duties.start();
  toys.duties.tick(TickPhase::kDeadlines);
  EXPECT_EQ(toys.log, "lower starts; upper starts; reads ticks; writes ticks; ");
}

TEST(DutiesTest, AStop_EndsEveryPart_InTheOrderOfThePhases) {
  UpperToys toys;
  toys.duties.end_all(Error(Errc::kShuttingDown, "bye"));
  EXPECT_EQ(toys.log,
            "writes ends with bye; renewals ends with bye; reads ends with bye; stream stops; ");
}

TEST(DutiesTest, APartWithCalls_WakesTheNodeForItsOwnPhaseOnly) {
  UpperToys toys;
  EXPECT_FALSE(toys.duties.waited_for(TickPhase::kLeases));
  toys.renewals.has_calls = true;
  EXPECT_TRUE(toys.duties.waited_for(TickPhase::kLeases));
  EXPECT_FALSE(toys.duties.waited_for(TickPhase::kDeadlines));
}

TEST(DutiesTest, TheMetrics_ComeFromPartsAndGroups) {
  const UpperToys toys;
  std::vector<Sample> samples;
  Samples out(samples);
  toys.duties.add_metrics(out);
  std::string names;
  for (const Sample& sample : samples) names += sample.name + ' ';
  EXPECT_EQ(names, "calls calls calls upper ");
}

}  // namespace
}  // namespace cairn::kv
