#!/usr/bin/env python3
"""Each C++ name that the manual mentions is declared in the public headers, and
docs/reference/cpp.md lists each of those headers."""

import functools
import re
import unittest

import pages

# These name the internals.
NOT_FOR_USERS = re.compile(r"docs/(internals|lessons)/")
INDEX = "docs/reference/cpp.md"
# On these pages every plain word in backquotes is a C++ name, too.
ABOUT_CPP = ("docs/embedding.md", "docs/growing.md", "docs/reference/edge-cases/embedding.md",
             INDEX)
# These belong to Boost, LevelDB, the system, or the example of docs/growing.md.
FOREIGN = {"has_error()", "DB::Open(options, path, &db)", "WriteOptions::sync", "sigwait",
           "signalfd", "fork", "daemon", "umask", "TZ", "SIGUSR1", "curl", "kvctl", "kvd",
           "loop_held", "visits", "visits_test", "ends"}
FOREIGN_SCOPES = ("std", "boost", "leveldb")
TARGETS = ("cairn::kv", "cairn::client", "cairn::sim", "cairn::http")
# Variables that the manual's sentences use without declaring them.
TYPE_OF = {"store": "Store", "kv": "KeyValue", "error": "Error", "t": "Transaction"}

HEADERS = [path for folder in ("kv/include", "kv/sim/include", "http/include")
           for path in sorted((pages.ROOT / folder).rglob("*.h"))]
CODE = re.sub(r"//.*", "", "".join(
    path.read_text() for path in HEADERS + sorted((pages.ROOT / "tools/examples").rglob("*.h"))))
WORDS = set(re.findall(r"\w+", CODE))


@functools.cache
def members_of(name):
    """Returns the words in the definitions of a type and of its base, or None for no type."""
    found = re.findall(rf"^( *)(?:class|struct|enum class) {name}\b([^;{{]*)\{{"
                       r"((?:[^\n]*\};)|.*?^\1\})", CODE, re.M | re.S)
    members = {word for _, _, body in found for word in re.findall(r"\w+", body)}
    for _, head, _ in found:
        for base in re.findall(r"public (\w+)", head):
            members |= members_of(base)
    return members if found else None


def is_declared(scope, name):
    members = members_of(scope)
    return name in members if members is not None else scope in WORDS and name in WORDS


def unknown_names(text, about_cpp=False):
    prose = re.sub(r"^ *```.*?^ *```", "", text, flags=re.M | re.S)
    unknown = [f"Error::{name}" for name in re.findall(r"error's `(\w+)\(\)`", prose)
               if not is_declared("Error", name)]
    for span in re.findall(r"`([^`\n]+)`", prose):
        if span in TARGETS or span in FOREIGN or span.startswith(FOREIGN_SCOPES):
            continue
        span = re.sub(r"\b(?:std|boost)::[\w:]+", "", span)
        pairs = re.findall(r"\b(?=(\w+)::(\w+))", span)
        pairs += [(TYPE_OF[variable], name)
                  for variable, name in re.findall(r"\b(\w+)\.(\w+)\(", span)
                  if about_cpp and variable in TYPE_OF]
        unknown += [f"{scope}::{name}" for scope, name in pairs if not is_declared(scope, name)]
        words = re.findall(r"\bk[A-Z][a-z]\w+", span)
        if about_cpp:
            words += re.findall(r"^\.?([A-Za-z]\w*[A-Za-z])(?:\(.*\)| = .*)?$", span)
        unknown += [word for word in set(words) if word not in WORDS]
    return unknown


class Names(unittest.TestCase):
    def test_EveryNameInTheManual_IsDeclared(self):
        manual = [page for page in pages.all_pages() if re.match(r"docs/|README", page)
                  and not NOT_FOR_USERS.match(page)]
        self.assertLessEqual(set(ABOUT_CPP), set(manual))
        self.assertEqual([f"{page}: {name}" for page in manual for name in
                          unknown_names((pages.ROOT / page).read_text(), page in ABOUT_CPP)], [])

    def test_EveryPublicHeader_IsInTheIndex(self):
        linked = re.findall(r"\]\(\.\./\.\./(\S+?\.h)\)", (pages.ROOT / INDEX).read_text())
        self.assertEqual({path.relative_to(pages.ROOT).as_posix() for path in HEADERS}, set(linked),
                         f"give each public header a row in {INDEX}")

    def test_EachKindOfWrongName_IsFound(self):
        for text in ("`Options::retry_after_ms`", "`Optoins::peer`", "`kTooSlow`", "`store.held()`",
                     "the error's `get()`", "`wait_forever`", "`.no_such_field = 1`"):
            self.assertEqual(len(unknown_names(text, about_cpp=True)), 1, text)
        self.assertEqual(unknown_names("`Store::put`, `t.abort()`, `Storage::kMemory`", True), [])


if __name__ == "__main__":
    unittest.main()
