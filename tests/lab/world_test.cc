// The world: a seed is a run, faults do what they say, and what a machine says after a save waits.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <stdexcept>

#include "tools/lab/run.h"
#include "tools/lab/world.h"

namespace cairn::lab {
namespace {

/// Writes go to the disk of the node that is asked, and nowhere else.
struct Nothing {};
Words describe(const Nothing&) {
  return {};
}
class Alone final : public Machine<Nothing, Value> {
 public:
  using Machine::Machine;
  void step(NodeId, const Nothing&) override {}
  void propose(const Call& call) override {
    if (call.writes()) {
      disk_ = call.value;
      save();
    }
    answer(call.id, disk_);
  }
};

Protocol alone() {
  Protocol protocol;
  protocol.name = protocol.title = "alone";
  protocol.promises = {&kLinearizable, &kRecovery};
  protocol.start = start<Alone>;
  protocol.sizes = {1};
  return protocol;
}

Judged run_with(const char* faults, const char* mistake = "") {
  std::string error;
  RunOptions options;
  options.overrides.nodes = 1;
  options.overrides.keys = 1;
  options.overrides.think = Time{2000};
  options.overrides.disk_sync = Time{20'000};
  options.overrides.faults = parse_faults(faults, error);
  EXPECT_TRUE(options.overrides.faults) << error;
  options.slip.name = mistake;
  return run(alone(), 1, options);
}

TEST(LabRunTest, AnOracleThatGivesUp_BreaksNoPromise) {
  const Oracle unsure{
      "UNSURE", "", [](const Record&) {
        return std::optional(Finding{.text = "too hard", .guilty = {}, .undecided = true});
      }};
  RunOptions options;
  options.oracles = {&unsure};
  const Judged judged = run(alone(), 1, options);
  EXPECT_FALSE(judged.broken);
  EXPECT_TRUE(judged.undecided);
}

TEST(World, OneSeedIsOneRun) {
  const Protocol& protocol = protocols().front();
  const std::uint64_t hash = run(protocol, 7, {}).record.hash;
  RunOptions filmed;
  filmed.film = true;
  EXPECT_EQ(run(protocol, 7, filmed).record.hash, hash);
  EXPECT_NE(run(protocol, 8, {}).record.hash, hash);
}

TEST(World, WhatIsSavedOutlivesAPowerCut) {
  EXPECT_FALSE(run_with("power-cut 1 at 500ms for 10ms, blackout at 700ms for 10ms").broken);
}

TEST(World, WhatIsAnsweredBeforeTheSyncDoesNot) {
  const char* cuts =
      "power-cut 1 at 500ms for 1ms, power-cut 1 at 600ms for 1ms, "
      "power-cut 1 at 700ms for 1ms, power-cut 1 at 800ms for 1ms";
  EXPECT_FALSE(run_with(cuts).broken);
  EXPECT_TRUE(run_with(cuts, "answer-before-sync").broken);
}

TEST(World, KilledProcessLeavesWhatItWrote) {
  EXPECT_FALSE(
      run_with("kill 1 at 500ms for 10ms, kill 1 at 600ms for 10ms", "answer-before-sync").broken);
}

TEST(World, PausedNodeAnswersLater) {
  const Judged judged = run_with("pause 1 at 500ms for 5ms");
  EXPECT_FALSE(judged.broken);
  for (const CallRecord& call : judged.record.calls) {
    const bool while_paused =
        call.done() && call.returned > Time{502'000} && call.returned < Time{505'000};
    EXPECT_FALSE(while_paused);
  }
}

TEST(World, FaultsAreReadAsTheyAreWritten) {
  std::string error;
  const char* text = "cut 2 at 300ms for 200ms, lie 1 at 0ms, blackout at 900ms for 1ms";
  const auto faults = parse_faults(text, error);
  ASSERT_TRUE(faults) << error;
  EXPECT_EQ(describe((*faults)[0]) + ", " + describe((*faults)[1]) + ", " + describe((*faults)[2]),
            text);
  for (const char* bad :
       {"cut", "cut 2", "cut 2 at", "cut 2 at noon", "burn 2 at 3ms", "cut x at 3", "cut 0 at 3",
        "cut 1+2 at 3", "split 1+1 at 3", "split 1+ at 3", "cut-link 1 at 3", "cut-link 1-2-3 at 3",
        "duplicate 1 at 3"}) {
    EXPECT_FALSE(parse_faults(bad, error)) << bad;
  }
}

TEST(World, FaultsOfLinksAreReadAsTheyAreWritten) {
  for (const char* text : {"split 1+2 at 3ms for 4ms", "split 2 at 3ms", "cut-link 1-3 at 0ms",
                           "mute-link 3-1 at 5ms", "duplicate at 1ms for 2ms"}) {
    std::string error;
    const auto faults = parse_faults(text, error);
    ASSERT_TRUE(faults) << error;
    EXPECT_EQ(describe(faults->front()), text);
  }
}

/// Greets every other node once, at 500 ms, and notes each greeting that it gets.
class Greeter final : public Machine<Nothing> {
 public:
  using Machine::Machine;
  void step(NodeId from, const Nothing&) override { note("greeted by", from, ""); }
  void tick() override {
    if (now() > Time{500'000} && !std::exchange(greeted_, true)) broadcast({});
  }

 private:
  bool greeted_ = false;
};

RunOptions on_mesh(int nodes, const char* faults) {
  std::string error;
  RunOptions options;
  options.overrides = quiet_mesh();
  options.overrides.nodes = nodes;
  options.overrides.faults = parse_faults(faults, error).value();
  return options;
}

/// The greetings that arrive, as "12" for one from node 1 to node 2.
std::string greetings(int nodes, const char* faults) {
  Protocol protocol = alone();
  protocol.start = start<Greeter>;
  protocol.serves = false;
  std::multiset<std::string> heard;
  for (const FactRecord& fact : run(protocol, 1, on_mesh(nodes, faults)).record.facts) {
    heard.insert(std::to_string(fact.fact.subject) + std::to_string(fact.node));
  }
  std::string text;
  for (const std::string& one : heard) text += (text.empty() ? "" : " ") + one;
  return text;
}

TEST(World, FaultsOfLinksTouchTheirLinksOnly) {
  EXPECT_EQ(greetings(5, "split 1+2 at 0"), "12 21 34 35 43 45 53 54");
  EXPECT_EQ(greetings(3, "cut-link 1-3 at 0"), "12 21 23 32");
  EXPECT_EQ(greetings(3, "mute-link 1-3 at 0"), "12 21 23 31 32");
  EXPECT_EQ(greetings(2, "duplicate at 0"), "12 12 21 21");
  EXPECT_EQ(greetings(2, "split 1 at 0 for 400ms, duplicate at 0 for 400ms"), "12 21");
}

TEST(World, SeedsDrawEveryFaultOfLinks) {
  std::set<FaultKind> drawn;
  bool two_against_three = false;
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    const Setting setting = draw_setting(*find_protocol("raft"), seed);
    for (const Fault& fault : setting.faults) {
      if (is_link_fault(fault.kind)) drawn.insert(fault.kind);
      if (fault.kind == FaultKind::kSplit && fault.nodes().size() == 2) two_against_three = true;
    }
  }
  EXPECT_EQ(drawn.size(), 4U);
  EXPECT_TRUE(two_against_three);
}

/// A store of two nodes that answers reads only, and does one more thing wrong.
class Unsound final : public Machine<Nothing> {
 public:
  explicit Unsound(const Setup& setup) : Machine(setup) {
    if (wrong("throws-at-birth")) throw std::runtime_error("stillborn");
  }
  void start() override {
    if (wrong("throws")) throw std::runtime_error("out of tea");
    if (wrong("throws-a-number")) throw 7;
    if (wrong("sends-nowhere")) send(3, {});
    if (wrong("answers-nobody")) answer(99, 0);
    if (wrong("storm")) broadcast({});
    while (wrong("never-stops-sending")) broadcast({});
  }
  void step(NodeId from, const Nothing&) override {
    send(from, {});
    send(from, {});
  }
  void propose(const Call& call) override { call.writes() ? refuse(call.id) : answer(call.id, 0); }
};

std::string verdict_on_unsound(const char* mistake, std::vector<const Oracle*> oracles = {}) {
  Protocol protocol = alone();
  protocol.start = start<Unsound>;
  RunOptions options = on_mesh(2, "none");
  options.slip.name = mistake;
  options.oracles = std::move(oracles);
  const Judged judged = run(protocol, 1, options);
  if (!judged.broken) return "";
  return std::string(judged.broken->promise->name) + ": " + judged.broken->finding.text;
}

TEST(World, StoreThatRefusesEveryWriteHasNotRecovered) {
  EXPECT_THAT(verdict_on_unsound(""), testing::MatchesRegex("RECOVERY: .*writes still fail.*"));
}

TEST(World, NodeThatFailsIsAVerdictWhateverIsChecked) {
  const std::map<std::string, std::string> words{{"throws", "node 1 failed: out of tea"},
                                                 {"throws-at-birth", "stillborn"},
                                                 {"throws-a-number", "no std::exception"},
                                                 {"sends-nowhere", "node 3, which does not exist"},
                                                 {"answers-nobody", "call 99, which does not"},
                                                 {"storm", "a message storm"},
                                                 {"never-stops-sending", "in one turn"}};
  for (const auto& [mistake, text] : words) {
    const auto expected = testing::MatchesRegex("SOUNDNESS: .*" + text + ".*");
    EXPECT_THAT(verdict_on_unsound(mistake.c_str()), expected);
    EXPECT_THAT(verdict_on_unsound(mistake.c_str(), {&kLinearizable}), expected);
  }
}

/// From the first suspicion of node 1 until it is first declared dead.
Time suspicion_of_node_1(const Record& record) {
  std::optional<Time> suspected;
  for (const FactRecord& fact : record.facts) {
    if (fact.fact.subject != 1) continue;
    if (!suspected && fact.fact.value == "suspected") suspected = fact.at;
    if (suspected && fact.fact.value == "declared") return fact.at - *suspected;
  }
  return Time::max();
}

TEST(Lifeguard, SuspicionThatOthersConfirmEndsEarly) {
  RunOptions options = on_mesh(5, "kill 1 at 500ms");
  options.overrides.length = Time{2'500'000};
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    const Record record = run(*find_protocol("lifeguard"), seed, options).record;
    // One confirmation shortens the longest suspicion from twelve timeouts to seven.
    EXPECT_LT(suspicion_of_node_1(record), record.pace.patience * 8) << "seed " << seed;
  }
}

TEST(Lifeguard, SuspicionThatNobodyConfirmsTakesTheLongestTime) {
  // Node 2 hears nobody, and nobody hears its suspicions.
  RunOptions options = on_mesh(5, "cut 2 at 500ms");
  options.overrides.length = Time{6'000'000};
  const Record record = run(*find_protocol("lifeguard"), 1, options).record;
  int verdicts = 0;
  for (const FactRecord& fact : record.facts) {
    if (fact.node != 2 || std::string_view(fact.fact.what) != "remark") continue;
    EXPECT_THAT(fact.fact.value, testing::MatchesRegex(".* 1.2. s of suspicion, confirmed by 0"));
    ++verdicts;
  }
  EXPECT_GT(verdicts, 0);
}

TEST(World, LinksNeedEveryPair) {
  std::string error;
  EXPECT_EQ(find_links("eu-us", 5, error)->place, (std::vector<int>{0, 0, 1, 1, 2}));
  EXPECT_FALSE(find_links("no such file", 3, error));
  EXPECT_NE(error.find("cannot read"), std::string::npos);
}

}  // namespace
}  // namespace cairn::lab
