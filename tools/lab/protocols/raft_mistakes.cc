// What the lab says of Raft. Its mistakes are the planted bugs that the simulator must catch, too
// (tests/sim/bugs): the production code knows nothing of them.

#include <map>
#include <span>
#include <string>
#include <string_view>

#include "tools/lab/protocol.h"
#include "tools/lab/protocols/raft.h"
#ifdef CAIRN_LAB_PLANTED
#include <planted_raft.h>  // made by plant_raft.py
#endif

namespace cairn::lab {

namespace {

struct Caught {
  const char* name;
  const Oracle* by;
  int within;
};
const Caught kCaught[] = {
    {"second-vote-in-term", &kOneLeader, 200},
    {"vote-kept-in-new-term", &kConvergence, 20},
    {"older-log-gets-vote", &kSoundness, 50},
    {"minority-commits", &kSoundness, 50},
    {"leader-survives-higher-term", &kAgreement, 50},
    {"no-consistency-check", &kAgreement, 500},
    {"truncate-on-duplicate", &kConvergence, 50},
    {"rewritten-tail-not-written", &kAgreement, 300},
    {"append-ack-before-sync", &kConvergence, 500},
    {"stale-commit-append", &kSoundness, 50},
    {"stale-commit-heartbeat", &kSoundness, 100},
    {"lost-append-forgotten", &kConvergence, 50},
    {"applied-twice", &kSoundness, 20},
    {"follower-reads-alone", &kLinearizable, 20},
    {"read-before-own-noop", &kLinearizable, 300},
    {"read-without-quorum", &kLinearizable, 500},
};
const Caught kCaughtByFigure8[] = {{"older-term-committed-by-count", &kAgreement, 1}};

template <bool kStepwise>
std::unique_ptr<AnyMachine> start_raft(const Setup& setup) {
#ifdef CAIRN_LAB_PLANTED
  if (setup.slip != nullptr && !setup.slip->name.empty())
    return start_planted_raft(setup, kStepwise);
#endif
  return std::make_unique<raft_node::RaftNode>(setup, kStepwise);
}

std::vector<Mistake> planted_mistakes([[maybe_unused]] std::span<const Caught> wanted) {
  std::vector<Mistake> mistakes;
#ifdef CAIRN_LAB_PLANTED
  for (const Caught& caught : wanted) {
    for (const PlantedBug& bug : planted_raft_bugs()) {
      if (std::string_view(bug.name) != caught.name) continue;
      mistakes.push_back({bug.name, bug.what, caught.by, caught.within});
    }
  }
#endif
  return mistakes;
}

std::optional<Finding> judge_leaders(const Record& record) {
  std::map<std::int64_t, NodeId> leaders;
  for (const FactRecord& fact : record.facts) {
    if (std::string_view(fact.fact.what) != "leads term") continue;
    const NodeId first = leaders.try_emplace(fact.fact.subject, fact.node).first->second;
    if (first == fact.node) continue;
    return Finding::at(fact, "nodes " + std::to_string(first) + " and " +
                                 std::to_string(fact.node) + " both lead term " +
                                 std::to_string(fact.fact.subject));
  }
  return std::nullopt;
}

/// Three leaders in a row must each be cut off within one round trip, so the faults are scripted.
/// Their times fit the elections of seed 1, which `kvlab figure8 --timeline` shows.
Protocol figure8_of(Protocol protocol) {
  protocol.name = "figure8";
  protocol.title = "Figure 8 of the Raft paper, on three nodes";
  protocol.what = "An entry reaches a majority under a later leader, and is still overwritten.";
  protocol.mistakes = planted_mistakes(kCaughtByFigure8);
  protocol.start = start_raft<true>;
  protocol.sizes = {3};
  Overrides& story = protocol.story.emplace(quiet_mesh());
  story.clients = story.keys = 1;
  story.write_percent = 100;
  story.disk_sync = Time{200};
  story.client_timeout = Time{5'000'000};
  constexpr Time kBeforeWrite{400'000}, kAtSecondElection{588'000}, kAtMajority{956'000};
  story.faults = {{FaultKind::kCut, 1, kBeforeWrite, kAtSecondElection - kBeforeWrite},
                  {FaultKind::kCut, 3, kAtSecondElection, kAtMajority - kAtSecondElection},
                  {FaultKind::kCut, 1, kAtMajority, {}}};
  return protocol;
}

}  // namespace

const Oracle kOneLeader{"ONE-LEADER", "no term has two leaders", judge_leaders};

std::vector<Protocol> raft_protocols() {
  Protocol raft;
  raft.name = "raft";
  raft.title = "Raft, as Cairn runs it";
  raft.source = "Ongaro, Ousterhout: In Search of an Understandable Consensus Algorithm (2014)";
  raft.what =
      "A leader with a majority behind it fills one log. One round to a majority a call; no "
      "answer while nobody leads.";
  raft.promises = {&kSoundness,    &kOneLeader,   &kAgreement,
                   &kLinearizable, &kConvergence, &kRecovery};
  raft.bears =
      with_link_faults({FaultKind::kCut, FaultKind::kMute, FaultKind::kDeaf, FaultKind::kKill,
                        FaultKind::kPowerCut, FaultKind::kBlackout, FaultKind::kPause,
                        FaultKind::kSlowDisk, FaultKind::kSlowLinks, FaultKind::kClockJump});
  raft.mistakes = planted_mistakes(kCaught);
  raft.mistakes.push_back({"answer-before-sync",
                           "a node says what it has written before its disk has it", &kAgreement,
                           500});
  raft.start = start_raft<false>;
  return {raft, figure8_of(raft)};
}

}  // namespace cairn::lab
