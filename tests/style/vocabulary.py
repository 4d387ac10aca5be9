"""New names use the field's usual terms. This check refuses the private words that once stood for
them, wherever one is a whole word of a name that C++ or Python code declares."""

import ast
import re
from typing import Iterator

from sources import Finding, Source

# The forms of each private word, and what to say instead.
USUAL_TERMS = {
    "errands?": "task",
    "warrant(?:s|ed)?": "authorisation stamp",
    "glanc(?:e|es|ed|ing)": "summary",
    "wish(?:es|ed|ing)?": "request or options",
    "standings?": "status",
    "patiences?": "timeout",
    "crowd(?:s|ed|ing)?": "workload",
    "chores?": "maintenance",
    "tend(?:s|ed|ing)?": "maintain or reconcile",
}

# The code of the first release keeps these names, in these files, and so does the lab's interface,
# which students' programs use. Do not add to this list.
KEPT = {
    "http/handlers/member_handlers.cc": "wish",
    "kv/node/hosting/peers/beats.h": "patience",
    "kv/node/repair/damage.cc": "tend_find",
    "kv/node/repair/damage.h": "tend_find",
    "kv/node/repair/scrubber.cc": "patience_",
    "kv/node/repair/scrubber.h": "patience patience_",
    "kv/node/repair/state_repair.cc": "wish",
    "kv/node/repair/state_repair.h": "wish",
    "kv/node/repair/states.cc": "wish",
    "kv/node/repair/states.h": "wish",
    "kv/node/replica/member/proposal_batcher.h": "Crowd crowd_",
    "kv/node/service/node.cc": "GroupGlance",
    "kv/node/service/node.h": "GroupGlance glance",
    "kv/sim/faults/plan.cc": "crowded",
    "kv/sim/faults/profiles.cc": "crowded",
    "kv/sim/world/observe.cc": "glances_",
    "kv/sim/world/world.h": "glances_",
    "raft/core.cc": "patience",
    "raft/impl.h": "read_patience",
    "raft/reads.cc": "kRoundPatience patience read_patience",
    "raft/replicate.cc": "answer_patience patience retry_patience stream_patience",
    "tests/http/server_life_test.cc": "KeepAlive_AndClose_AreAsTheClientWishes",
    "tests/http/test_client.cc": "patience",
    "tests/kv/repair/scrubber_test.cc": (
        "ManyWritesBesideACount_ItIsGivenUp_ThenHasMorePatience kPatience"
    ),
    "tests/kv/replica/reads_test.cc": "Get_HereEventual_WishNotMet_TakesTheQuorum errand errands_",
    "tests/kv/replica/world.h": "Errand",
    "tests/kv/sim/states_test.cc": "wish",
    "tests/kv/sim/sweep_story.cc": "wished",
    "tests/kv/sim/sweep_story.h": "wished",
    "tests/net/on_loop.h": "kPatience",
    "tests/process/cluster.py": "PATIENCE",
    "tests/raft/priority_test.cc": "patience",
    "tests/raft/snapshot_test.cc": "OnlyAnOldWishArrives_CostsAProbe",
    "tests/wal/executor_test.cc": "chores",
    "tests/wal/log_fixture.h": "chores",
    "tests/wal/log_segments_test.cc": "ChoresThatWait_HoldUpNoBatch chores",
    "tools/lab/types.h": "patience",
    "tools/bench/measure/watcher.cc": "kPatience",
    "benchmarks/peers/__main__.py": "patience",
    "benchmarks/peers/bench.py": "patience",
    "benchmarks/peers/machine.py": "patience",
    "benchmarks/peers/servers.py": "patience",
    "wal/wal.h": "chores",
    "wal/wal_impl.cc": "chores_",
    "wal/wal_impl.h": "chores_",
    "wal/wal_upkeep.cc": "chores chores_",
}

_ANY_FORM = re.compile("|".join(USUAL_TERMS), re.I)
_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
# A name behind ".", "->" or "::" is declared somewhere else.
_CPP_NAME = re.compile(r"(?<![\w.])(?<!->)(?<!::)[A-Za-z_]\w*")


def _cpp_names(source: Source) -> Iterator[tuple[int, str]]:
    for number, line in enumerate(source.code.split("\n"), 1):
        if _ANY_FORM.search(line):
            yield from ((number, name) for name in _CPP_NAME.findall(line))


def _python_names(source: Source) -> Iterator[tuple[int, str]]:
    for node in ast.walk(ast.parse(source.text, source.path)):
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
            yield node.lineno, node.name
        elif isinstance(node, ast.arg):
            yield node.lineno, node.arg
        elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            yield node.lineno, node.id
        elif isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store):
            yield node.lineno, node.attr
        elif isinstance(node, ast.alias) and node.asname:
            yield node.lineno, node.asname
        elif isinstance(node, ast.ExceptHandler) and node.name:
            yield node.lineno, node.name


def check_vocabulary(source: Source) -> Iterator[Finding]:
    if not source.path.endswith((".h", ".cc", ".py")) or not _ANY_FORM.search(source.code):
        return
    kept = KEPT.get(source.path, "").split()
    for line, name in _cpp_names(source) if source.is_cpp else _python_names(source):
        words = [] if name in kept else _WORD.findall(name)
        for forms, term in USUAL_TERMS.items():
            if any(re.fullmatch(forms, word, re.I) for word in words):
                yield Finding(source, line, f"{name} has a private word: say {term}")
