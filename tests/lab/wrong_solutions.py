"""What students typically get wrong, as edits of the reference solutions.

All edits of one assignment go into one program. Each takes effect where it says WRONG, and only if
the environment variable WRONG names it.
"""

from typing import NamedTuple


class Wrong(NamedTuple):
    name: str
    part: str  # that it fails
    verdict: str  # a regular expression: the promise, and perhaps the words of the finding
    old: str
    new: str


def before(name: str, part: str, verdict: str, line: str, code: str) -> Wrong:
    """A mistake that runs `code` ahead of a line."""
    return Wrong(name, part, verdict, line, f"if (WRONG) {{ {code} }}\n{line}")


PRIMARY_BACKUP = [
    before("refuses-writes", "calm", "PROGRESS.*only 0 of .* writes",
           "if (call.writes()) {", "if (call.writes()) return refuse(call.id);"),
    Wrong("takes-copies-as-they-come", "calm", "CONVERGENCE",
          "copy.sequence > copied_", "copy.sequence > copied_ || WRONG"),
    Wrong("never-sends-again", "lossy", "CONVERGENCE|PROGRESS",
          "now() - sent_ >= pace().beat", "now() - sent_ >= pace().beat && !WRONG"),
    Wrong("answers-at-once", "failover", "DURABILITY",
          "if (member != id()) everywhere", "if (member != id() && !WRONG) everywhere"),
    before("waits-for-one-backup", "failover", "DURABILITY", "while (!waiting_.empty() &&",
           "for (const auto& one : acknowledged_) everywhere = std::max(everywhere, one.second);"),
    before("ignores-new-views", "failover", "RECOVERY",
           "if (view.epoch < view_.epoch) return;", "if (view.epoch > 1) return;"),
    Wrong("ignores-the-lease", "cut-off", "LINEARIZABLE",
          "now() >= view_.lease_until", "now() >= view_.lease_until && !WRONG"),
]

REGISTER = [
    before("no-write-back", "half-written", "LINEARIZABLE", "operation.storing = true;",
           "if (!operation.call.writes()) { answer(operation.call.id, operation.item.value); "
           "operations_.erase(found); return; }"),
    before("versions-without-writer", "calm", "LINEARIZABLE", "operation.replied.clear();",
           "operation.item.version = {operation.item.version.number};"),
    Wrong("keeps-what-comes-last", "calm", "LINEARIZABLE", "> disk_[store.key].version",
          "> disk_[store.key].version || WRONG"),
    Wrong("waits-for-everybody", "minority-down", "PROGRESS",
          ">= majority()", ">= (WRONG ? nodes() : majority())"),
    Wrong("never-saves", "power-cuts", "DURABILITY|LINEARIZABLE", "save();", "if (!WRONG) save();"),
    before("confirms-before-saving", "power-cuts", "DURABILITY", "if (store.item.version >",
           "send(from, StoreReply{store.operation});"),
    before("counts-replies-not-nodes", "split", "LINEARIZABLE", "operation.replied.insert(from);",
           "if (operation.replied.contains(from)) from = -(int)operation.replied.size();"),
    Wrong("reuses-operation-ids", "late-replies", "LINEARIZABLE", "{boot(), ++last_}",
          "{WRONG ? 0 : boot(), ++last_}"),
]

ELECTION = [
    Wrong("one-heartbeat-only", "calm", "STABLE",
          "now() >= next_heartbeat_", "now() >= next_heartbeat_ && !WRONG"),
    Wrong("waits-for-everybody", "failover", "ELECTED.*kill",
          "< majority()", "< (WRONG ? nodes() : majority())"),
    before("counts-votes-not-voters", "split", "MAJORITY", "votes_.insert(voter);",
           "if (votes_.contains(voter)) voter = -(int)votes_.size();"),
    Wrong("votes-twice", "restarts", "ONE-LEADER",
          "&& free_to_vote;", "&& (free_to_vote || WRONG);"),
    Wrong("forgets-its-vote", "restarts", "ONE-LEADER", "void start() override {",
          "void start() override { if (WRONG) disk_.voted_for = kNobody;"),
    before("votes-before-saving", "restarts", "ONE-LEADER", "if (granted) vote_for(from);",
           "send_at_once(from, VoteReply{disk_.term, granted});"),
    before("leader-never-steps-down", "split", "ELECTED", "if (term_of(message) > disk_.term)",
           "if (role_ == Role::kLeader) return;"),
]

# Faults of the program and not of the protocol. They are planted into the register.
_FIRST_LINE = "const OperationId name{"
CRASHES = [
    before("throws", "calm", r"SOUNDNESS.*node \d failed: .*map::at", _FIRST_LINE,
           "(void)operations_.at({});"),
    before("bad-pointer", "calm", r"seed 1: SOUNDNESS: node \d crashed", _FIRST_LINE,
           "*static_cast<volatile int*>(nullptr) = 1;"),
    before("bad-index", "calm", r"seed 1: SOUNDNESS: node \d crashed: .*assertion", _FIRST_LINE,
           "(void)std::vector<Operation>(1)[1];"),
    before("endless-recursion", "calm", r"seed 1: SOUNDNESS: node \d crashed: .*stack", _FIRST_LINE,
           "propose(call);"),
    before("endless-loop", "calm", r"seed 1: SOUNDNESS: node \d hangs", _FIRST_LINE,
           "for (volatile bool on = true; on;) {}"),
    before("storm", "calm", "SOUNDNESS.*a message storm",
           "send(from, QueryReply{", "broadcast(query);"),
    before("exits", "calm", "the solution ended its process", _FIRST_LINE, "std::exit(0);"),
]

BY_ASSIGNMENT = {"primary-backup": PRIMARY_BACKUP, "register": REGISTER + CRASHES,
                 "election": ELECTION}

PRELUDE = """\
#include <cstdlib>
#include <string_view>
static const std::string_view kWrong = std::getenv("WRONG");
"""


def planted(reference: str, mistakes: list[Wrong]) -> str:
    for mistake in mistakes:
        assert reference.count(mistake.old) == 1, f"{mistake.name}: no single '{mistake.old}'"
        reference = reference.replace(
            mistake.old, mistake.new.replace("WRONG", f'(kWrong == "{mistake.name}")'))
    return PRELUDE + reference
