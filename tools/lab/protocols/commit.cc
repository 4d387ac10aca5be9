#include "tools/lab/protocols/commit.h"

#include <algorithm>

#include "tools/lab/judge_words.h"
#include "tools/lab/protocol.h"

namespace cairn::lab::commit {

namespace {

constexpr std::int64_t kTransactionsOfALife = 100'000;
constexpr std::int64_t kLivesOfANode = 1'000;

NodeId coordinator_of(Transaction id) {
  return static_cast<NodeId>(id / kTransactionsOfALife / kLivesOfANode);
}

}  // namespace

// --- the coordinator -----------------------------------------------------------------------------

void TwoPhaseCommit::propose(const Call& call) {
  const Transaction id = make_id();
  open_[id] = {
      call, {id, call.id, call.writes(), call.value, call.keys}, owners(call.keys), {}, now(), {}};
  if (call.writes()) narrate("coordinator: asks for votes");
  ask_for_votes(id);
}

Transaction TwoPhaseCommit::make_id() {
  return (id() * kLivesOfANode + boot()) * kTransactionsOfALife + ++last_;
}

void TwoPhaseCommit::ask_for_votes(Transaction id) {
  Open& open = open_.at(id);
  open.sent = now();
  const Prepare prepare = open.prepare;
  const std::set<NodeId> missing = open.missing;
  for (const NodeId to : missing) {
    if (open_.contains(id)) tell(to, prepare);  // this node's own "no" may have ended it
  }
}

void TwoPhaseCommit::on(NodeId from, const Vote& vote) {
  const auto found = open_.find(vote.id);
  if (found == open_.end()) return on(from, InDoubt{vote.id});
  if (!vote.yes && !wrong("majority-is-enough")) return abort(vote.id);
  Open& open = found->second;
  if (vote.yes) open.missing.erase(from);
  open.values.insert(vote.values.begin(), vote.values.end());
  const std::size_t all = owners(open.prepare.keys).size();
  const bool enough = wrong("majority-is-enough") && all - open.missing.size() > all / 2;
  if (open.missing.empty() || enough) commit(vote.id);
}

/// All have said yes. From the moment when that is on the disk, the transaction has happened.
void TwoPhaseCommit::commit(Transaction id) {
  const Open open = open_.at(id);
  open_.erase(id);
  if (open.prepare.writes) {
    if (!wrong("decision-forgotten")) disk_.committed.insert(id);
    save();
    chosen(id, "commit");
    narrate("coordinator: has saved the decision to commit");
    answer(open.call.id, open.call.value);
  } else {
    // All keys were locked at one moment, and these are their values then.
    Answer seen{open.call.id, 0, {}, {}};
    for (Key key = 0; key < open.prepare.keys; ++key) {
      const auto value = open.values.find(key);
      seen.values.push_back(value == open.values.end() ? 0 : value->second);
    }
    answer(seen);
  }
  tell_all(open.prepare.keys, {id, true});
}

void TwoPhaseCommit::abort(Transaction id) {
  const Open open = open_.at(id);
  open_.erase(id);
  refuse(open.call.id);
  tell_all(open.prepare.keys, {id, false});
}

/// Nothing is written when a transaction is aborted: what is not known here to be committed or
/// under way was aborted. ("Presumed abort"; it also answers for a life that has ended.)
void TwoPhaseCommit::on(NodeId from, const InDoubt& doubt) {
  if (open_.contains(doubt.id)) return;
  tell(from, Outcome{doubt.id, disk_.committed.contains(doubt.id)});
}

// --- an owner of keys ----------------------------------------------------------------------------

void TwoPhaseCommit::on(NodeId from, const Prepare& prepare) {
  if (disk_.ended.contains(prepare.id)) return;
  if (!disk_.prepared.contains(prepare.id)) {
    if (locked_for(prepare)) {
      // Only the older waits for the younger, so nobody waits in a circle. ("Wait-die")
      if (!is_older_than_holders(prepare)) return tell(from, Vote{prepare.id, false, {}});
      waiting_[prepare.age] = prepare;
      return;
    }
    // From here on this node can do both, whatever happens to it: its word must survive a crash.
    disk_.prepared[prepare.id] = prepare;
    if (!wrong("vote-not-saved")) save();
    asked_[prepare.id] = now();
    if (prepare.writes) narrate("voted yes, holds its lock");
  }
  tell(from, Vote{prepare.id, true, prepare.writes ? std::map<Key, Value>{} : disk_.values});
}

/// Readers share their locks, a writer shares with nobody.
bool TwoPhaseCommit::locked_for(const Prepare& prepare) const {
  if (!prepare.writes && wrong("read-without-locks")) return false;
  return std::any_of(disk_.prepared.begin(), disk_.prepared.end(), [&prepare](const auto& other) {
    return prepare.writes || other.second.writes;
  });
}

bool TwoPhaseCommit::is_older_than_holders(const Prepare& prepare) const {
  return std::all_of(disk_.prepared.begin(), disk_.prepared.end(),
                     [&prepare](const auto& other) { return prepare.age < other.second.age; });
}

void TwoPhaseCommit::on(NodeId from, const Outcome& outcome) {
  (void)from;
  const auto found = disk_.prepared.find(outcome.id);
  if (found == disk_.prepared.end()) return;
  const Prepare prepare = found->second;
  disk_.prepared.erase(found);
  disk_.ended.insert(outcome.id);
  asked_.erase(outcome.id);
  if (prepare.writes) {
    for (Key key = 0; outcome.commit && key < prepare.keys; ++key) {
      if (owner(key) == id()) disk_.values[key] = prepare.value;
    }
    chosen(outcome.id, outcome.commit ? "commit" : "abort");
    narrate(outcome.commit ? "commits, unlocks" : "aborts, unlocks");
  }
  save();
  for (const auto& [age, next] : std::exchange(waiting_, {})) on(coordinator_of(next.id), next);
}

// --- time passes ---------------------------------------------------------------------------------

void TwoPhaseCommit::tick() {
  std::vector<Transaction> late, again;
  for (const auto& [id, open] : open_) {
    if (now() - open.begun >= pace().patience) {
      late.push_back(id);
    } else if (now() - open.sent >= pace().beat) {
      again.push_back(id);
    }
  }
  // As long as nothing is decided, the coordinator is free to abort. Nobody else is.
  for (const Transaction id : late) {
    if (open_.contains(id)) abort(id);  // the end of one may decide another
  }
  for (const Transaction id : again) {
    if (open_.contains(id)) ask_for_votes(id);
  }

  std::vector<Transaction> doubts;
  for (const auto& [id, prepare] : disk_.prepared) {
    if (now() - asked_[id] >= pace().beat) doubts.push_back(id);
  }
  for (const Transaction id : doubts) {
    asked_[id] = now();
    if (wrong("decide-alone")) {
      on(id, Outcome{id, false});
    } else {
      tell(coordinator_of(id), InDoubt{id});
    }
  }
}

// --- messages ------------------------------------------------------------------------------------

void TwoPhaseCommit::tell_all(int keys, const Outcome& outcome) {
  for (const NodeId to : owners(keys)) tell(to, outcome);
}

/// A coordinator owns keys too, and needs no network to speak with itself.
void TwoPhaseCommit::tell(NodeId to, const Message& message) {
  if (to == id()) return step(to, message);
  const bool decision = std::holds_alternative<Outcome>(message);
  decision&& wrong("tell-before-saved") ? send_at_once(to, message) : send(to, message);
}

std::set<NodeId> TwoPhaseCommit::owners(int keys) const {
  std::set<NodeId> owners;
  for (Key key = 0; key < keys; ++key) owners.insert(owner(key));
  return owners;
}

void TwoPhaseCommit::step(NodeId from, const Message& message) {
  std::visit([this, from](const auto& m) { on(from, m); }, message);
}

Words describe(const Message& message) {
  struct Describe {
    static std::string name(Transaction id) {
      return std::to_string(id % kTransactionsOfALife) + " of node " +
             std::to_string(coordinator_of(id));
    }
    Words operator()(const Prepare& m) const {
      return {"prepare", name(m.id) + (m.writes ? ": all = " + in_words(m.value) : ": read all")};
    }
    Words operator()(const Vote& m) const { return {m.yes ? "yes" : "no", name(m.id)}; }
    Words operator()(const Outcome& m) const { return {m.commit ? "commit" : "abort", name(m.id)}; }
    Words operator()(const InDoubt& m) const { return {"in doubt", name(m.id)}; }
  };
  return std::visit(Describe{}, message);
}

}  // namespace cairn::lab::commit

namespace cairn::lab {

namespace {

/// Client 1 writes all keys through node 1. The votes reach node 1 at 430 ms, and it dies before
/// its decision gets out. Client 2 tries to read twice while it is down, and once afterwards.
Protocol coordinator_story(Protocol protocol) {
  using std::chrono::milliseconds;
  protocol.name = "coordinator";
  protocol.title = "Two-phase commit, and the coordinator dies";
  protocol.what =
      "Node 1 coordinates one transaction. Nodes 2 to 4 own a key each, and wait for it.";
  protocol.mistakes = {protocol.mistakes.front()};
  protocol.mistakes.front().within = 1;
  protocol.start = start<commit::NarratedCommit>;
  protocol.sizes = {4};
  Overrides& story = protocol.story.emplace(quiet_mesh());
  story.clients = 2;
  story.keys = 3;
  story.disk_sync = Time{200};
  story.length = milliseconds{900};
  story.client_timeout = milliseconds{200};
  story.script = {{0, milliseconds{410}, true},
                  {1, milliseconds{500}, false},
                  {1, milliseconds{750}, false},
                  {1, milliseconds{1150}, false}};
  story.faults = {{FaultKind::kMute, 1, milliseconds{430}, milliseconds{5}},
                  {FaultKind::kKill, 1, milliseconds{435}, milliseconds{600}}};
  return protocol;
}

}  // namespace

std::vector<Protocol> commit_protocols() {
  Protocol commit;
  commit.name = "commit";
  commit.title = "Two-phase commit";
  commit.source = "Gray: Notes on Data Base Operating Systems (1978)";
  commit.what =
      "Keys on different nodes change together or not at all. Two round trips to all owners, "
      "and a coordinator that is down keeps their keys locked.";
  commit.promises = {&kAtomicity, &kLinearizable, &kRecovery};
  commit.bears =
      with_link_faults({FaultKind::kCut, FaultKind::kMute, FaultKind::kDeaf, FaultKind::kKill,
                        FaultKind::kPowerCut, FaultKind::kBlackout, FaultKind::kPause,
                        FaultKind::kSlowDisk, FaultKind::kSlowLinks, FaultKind::kClockJump});
  commit.mistakes = {
      {"decide-alone", "an owner that said yes and hears nothing aborts by itself", &kAtomicity,
       20},
      {"decision-forgotten", "a coordinator does not keep what it has decided", &kAtomicity, 20},
      {"tell-before-saved", "owners hear of the commit before it is on the coordinator's disk",
       &kAtomicity, 3000},
      {"vote-not-saved", "an owner that restarts has forgotten that it said yes", &kAtomicity, 20},
      {"majority-is-enough", "the coordinator commits when most owners say yes", &kAtomicity, 20},
      {"read-without-locks", "a reader does not wait for the writer that holds a key", &kAtomicity,
       20},
      {"answer-before-sync", "votes and decisions are told before the disk has them", &kAtomicity,
       50},
  };
  commit.start = start<commit::TwoPhaseCommit>;
  commit.transactions = true;
  return {commit, coordinator_story(commit)};
}

}  // namespace cairn::lab
