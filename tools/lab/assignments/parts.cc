#include "tools/lab/assignments/parts.h"

#include <string>
#include <utility>

namespace cairn::lab {

namespace {

using std::chrono::milliseconds;

std::optional<Finding> judge_progress(const Record& record) {
  for (const bool writes : {false, true}) {
    int asked = 0, answered = 0;
    for (const CallRecord& call : record.calls) {
      if (call.last_look || call.call.writes() != writes) continue;
      ++asked;
      if (call.done()) ++answered;
    }
    // A few calls say little, since a client may have begun at a node that could not help it.
    if (2 * answered >= asked || (answered > 0 && asked <= record.setting.clients)) continue;
    return Finding{"only " + std::to_string(answered) + " of " + std::to_string(asked) +
                       (writes ? " writes" : " reads") + " were answered",
                   {}};
  }
  return std::nullopt;
}

/// The nodes are 10 to 30 ms apart and time out after 100 ms. Calls and faults begin at 400 ms.
Overrides scripted(int nodes, const std::string& faults, int length_ms) {
  Overrides overrides;
  overrides.nodes = nodes;
  overrides.links = "mesh";
  overrides.loss = 0.0;
  overrides.length = milliseconds{length_ms};
  overrides.client_timeout = milliseconds{300};
  std::string error;
  overrides.faults = parse_faults(faults, error).value();
  return overrides;
}

/// Several clients that hardly pause, all at one key.
Overrides contended(Overrides overrides) {
  overrides.clients = 5;
  overrides.keys = 1;
  overrides.think = milliseconds{3};
  return overrides;
}

Overrides lossy(Overrides overrides) {
  overrides.loss = 0.1;
  overrides.client_timeout = milliseconds{600};  // Time enough to send a message several times.
  return overrides;
}

/// Collects the parts of one assignment. All of them have the promises of `base`.
class PartList {
 public:
  explicit PartList(Protocol base) : base_(std::move(base)) {}

  /// The promises of `more` are judged before the common ones.
  void add(const char* name, const char* title, Overrides overrides,
           const std::vector<const Oracle*>& more = {}) {
    Protocol& part = parts_.emplace_back(base_);
    part.name = name;
    part.title = title;
    part.story = std::move(overrides);
    part.promises.insert(part.promises.begin(), more.begin(), more.end());
  }

  /// Adds the last part, in which the seed draws everything, and returns all of them.
  std::vector<Protocol> with_everything() {
    add("everything", "The seed draws nodes, links and faults", {});
    return std::move(parts_);
  }

 private:
  Protocol base_;
  std::vector<Protocol> parts_;
};

/// Client 1 keeps reading at node 1, which is cut off, while client 2 writes at its successor.
Overrides cut_off_primary() {
  Overrides overrides = scripted(3, "cut 1 at 600ms", 1000);
  overrides.clients = 2;
  overrides.keys = 1;
  overrides.script = {
      {0, milliseconds{400}, true}, {1, milliseconds{800}, true}, {1, milliseconds{1150}, true}};
  for (int at = 500; at < 1400; at += 50) overrides.script->push_back({0, milliseconds{at}, false});
  return overrides;
}

/// Node 1 has sent the first round of a write when it loses its links to all but node 2. A read at
/// node 2 sees the value. A later read at node 4 can reach neither of the two.
Overrides half_written() {
  Overrides overrides = scripted(5,
                                 "mute-link 1-3 at 510ms, mute-link 1-4 at 510ms, "
                                 "mute-link 1-5 at 510ms, split 1+2 at 900ms",
                                 900);
  overrides.clients = 4;
  overrides.keys = 1;
  overrides.script = {
      {0, milliseconds{500}, true}, {1, milliseconds{650}, false}, {3, milliseconds{1000}, false}};
  return overrides;
}

/// Node 1 restarts just after it has sent the first round of a read, and is asked for another read.
/// The replies to the first read, which may be of another key, arrive before those to the second.
Overrides late_replies() {
  Overrides overrides = scripted(3, "kill 1 at 1005ms for 1ms", 900);
  overrides.clients = 4;  // The first and the last are at node 1.
  overrides.keys = 2;
  overrides.script = {{1, milliseconds{400}, true},
                      {2, milliseconds{700}, true},
                      {0, milliseconds{1000}, false},
                      {3, milliseconds{1008}, false}};
  return overrides;
}

/// The disks stall before each blackout, so a write that is confirmed before it is saved gets lost.
/// With a new key for each write, no later write hides that.
Overrides power_cuts() {
  std::string faults;
  for (const int blackout : {700, 1200, 1700}) {
    for (const char* node : {"1", "2", "3"})
      faults.append("slow-disk ")
          .append(node)
          .append(" at " + std::to_string(blackout - 180) + "ms for 180ms,");
    faults += "blackout at " + std::to_string(blackout) + "ms for 1ms,";
  }
  Overrides overrides = scripted(3, faults, 1400);
  overrides.disk_sync = milliseconds{10};
  overrides.keys = 0;
  return overrides;
}

std::vector<Protocol> primary_backup_parts(Protocol base) {
  base.promises = {&kLinearizable, &kConvergence, &kRecovery};
  base.mastered = true;
  // No blackout: the nodes of this assignment have no disk.
  base.bears =
      with_link_faults({FaultKind::kCut, FaultKind::kMute, FaultKind::kDeaf, FaultKind::kKill,
                        FaultKind::kPause, FaultKind::kSlowLinks, FaultKind::kClockJump});
  PartList parts(std::move(base));
  parts.add("calm", "Nothing fails, but messages overtake each other",
            contended(scripted(3, "none", 600)), {&kProgress});
  parts.add("lossy", "Messages are lost and duplicated", lossy(scripted(3, "duplicate at 0", 1000)),
            {&kProgress});
  // With a new key for each write, no later write hides one that was lost. The first
  // successor is the backup that has heard least.
  Overrides failover =
      lossy(scripted(4, "mute-link 1-2 at 550ms, kill 1 at 700ms, kill 2 at 1200ms", 1000));
  failover.keys = 0;
  parts.add("failover", "The primary dies, and then its successor", failover, {&kDurability});
  parts.add("cut-off", "The primary is cut off, but clients still reach it", cut_off_primary());
  return parts.with_everything();
}

std::vector<Protocol> register_parts(Protocol base) {
  base.promises = {&kLinearizable, &kRecovery};
  PartList parts(std::move(base));
  Overrides calm = contended(scripted(3, "none", 600));
  calm.links.reset();  // The seed draws them.
  calm.think = milliseconds{10};
  calm.client_timeout = milliseconds{900};
  parts.add("calm", "Nothing fails, but clients compete for one key", calm, {&kProgress});
  parts.add("half-written", "A write gets stuck on two of five nodes, and one read sees it",
            half_written());
  Overrides minority_down = lossy(scripted(5, "kill 4 at 0, kill 5 at 0", 1500));
  minority_down.clients = 3;  // They begin at the nodes that are up.
  parts.add("minority-down", "Two of five nodes are down, and messages are lost", minority_down,
            {&kProgress});
  parts.add("power-cuts", "The disks stall and all nodes lose power, three times", power_cuts(),
            {&kDurability});
  parts.add("split", "Two nodes are split from three, and messages are duplicated",
            contended(scripted(5, "duplicate at 0, split 1+2 at 600ms", 800)));
  parts.add("late-replies", "A node restarts, and then gets replies to its earlier life",
            late_replies());
  return parts.with_everything();
}

/// After each blackout nodes 1 and 2 stand for election, while node 3 restarts again and again.
std::string restarts_of_a_voter() {
  std::string faults;
  for (const int blackout : {500, 900}) {
    faults += "blackout at " + std::to_string(blackout) + "ms for 1ms,";
    for (int after = 90; after <= 230; after += 20) {
      faults += "power-cut 3 at " + std::to_string(blackout + after) + "ms for 1ms,";
    }
  }
  return faults;
}

std::vector<Protocol> election_parts(Protocol base) {
  base.promises = {&kOneLeader, &kElected};
  base.serves = false;
  base.settling = 20;  // Even a correct election can be unlucky many times in a row.
  PartList parts(std::move(base));
  parts.add("calm", "Nothing fails", scripted(5, "none", 1600), {&kStableLeader});
  parts.add(
      "failover", "Each node in turn is down for two seconds",
      scripted(3, "kill 1 at 1s for 2s, kill 2 at 3100ms for 2s, kill 3 at 5200ms for 2s", 6900));
  parts.add(
      "split", "Two nodes are split from three, and messages are duplicated",
      scripted(5, "duplicate at 0, split 1+2 at 500ms for 2s, split 4+5 at 2600ms for 2s", 4300),
      {&kNeedsMajority});
  parts.add("restarts", "A voter restarts in the middle of elections",
            scripted(3, restarts_of_a_voter(), 900));
  return parts.with_everything();
}

}  // namespace

const Oracle kProgress{"PROGRESS", "at least half of the reads and of the writes are answered",
                       judge_progress};

const char* name_of(Assignment assignment) {
  if (assignment == Assignment::kPrimaryBackup) return "primary-backup";
  return assignment == Assignment::kRegister ? "register" : "election";
}

std::vector<Protocol> parts_of(const Solution& solution) {
  Protocol base{};
  base.source = "docs/lessons/assignments.md";
  base.what = "One part of an assignment, run on your solution.";
  base.start = solution.start;
  base.bears =
      with_link_faults({FaultKind::kCut, FaultKind::kMute, FaultKind::kDeaf, FaultKind::kKill,
                        FaultKind::kPowerCut, FaultKind::kBlackout, FaultKind::kPause,
                        FaultKind::kSlowDisk, FaultKind::kSlowLinks, FaultKind::kClockJump});
  if (solution.assignment == Assignment::kPrimaryBackup) return primary_backup_parts(base);
  return solution.assignment == Assignment::kRegister ? register_parts(base) : election_parts(base);
}

}  // namespace cairn::lab
