#!/usr/bin/env python3
"""Lints the files that are newer than the first release, and fails if no linter reads one.

usage: lint.py BUILD_DIR JOBS [--all]
       lint.py --changed

BUILD_DIR is a configured tree with the tests; its flags and targets are used. clang-tidy reads the
sources that have changed since the newest release, and one for each changed header. With --all it
reads all sources but the first release's tests. It checks the use of mutexes too, but leaves most
of the compiler's warnings to clang_syntax.py. The other linters are flake8, mypy (not for tests),
shellcheck, ESLint, go vet and javac.

With --changed only the changed scripts are read, by those linters that are on the PATH.
"""

import collections
import concurrent.futures
import filecmp
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable

from join_tests import isolated_text
from sources import (CLANG, CLANG_TIDY, Source, changed_files, headers_of, new_files, shared_flags,
                     sources_of)

# The compiler finds reserved names for free, where clang-tidy's check takes a fifth of its time.
TIDY_FLAGS = ["-Wreserved-identifier", "-Wthread-safety"]
# The build does not compile these: they are for other systems, or belong to projects of their own.
UNBUILT = re.compile(r"(tools/(examples|lab/assignments|dev)|tests/embed|\w+/port)/.*\.cc"
                     r"|.*_missing\.cc|tests/docs/manual_example\.h")
# Only the headers of Windows let a compiler read these. The stage windows compiles them.
WINDOWS_ONLY = re.compile(r"(.*/port|tests)/windows/.*\.(cc|h)")
# This compiles only in the copy of the tree that tests/hacking/toy_request.py has edited.
EXEMPT = {"tests/hacking/toy_test.cc"}
EXEMPT.add("benchmarks/peers/etcd_client_load.go")  # tools/bench-peers has its imports and vets it.
# tools/bench-peers unpacks their libraries, and compiles them with warnings and go vet.
EXEMPT |= {"benchmarks/replicated/dqlite_node.cc", "benchmarks/replicated/hashicorp_node.go"}
EXEMPT.add("cmake/capnp_0_9/kj/string.h")  # It compiles only in the place of a system header.
JAVASCRIPT = (".js", ".mjs", ".cjs", ".ts", ".mts", ".cts")
CODE = (*JAVASCRIPT, ".jsx", ".tsx", ".c", ".cc", ".cpp", ".cxx", ".h", ".hh", ".hpp", ".go",
        ".java", ".lua", ".pl", ".rb", ".rs")
BARE_MUTEX = re.compile(r"\bstd::(recursive_)?mutex \w+;(?!.*unchecked, because)")
MAY_HAVE_BARE_MUTEX = re.compile(r"(tests|benchmarks|tools/(examples|lab)|.*/include)/")
ESLINT_HOME = pathlib.Path("build/eslint")


def is_shell(name: str) -> bool:
    with open(name, "rb") as file:
        first = file.readline(80)
    return name.endswith(".sh") or (first.startswith(b"#!") and b"sh" in first.split(b"/")[-1])


def is_python(name: str) -> bool:
    with open(name, "rb") as file:
        return name.endswith(".py") or b"python" in file.readline(80)


def is_code(name: str) -> bool:
    with open(name, "rb") as file:
        return name.endswith(CODE) or file.read(3) == b"#!/"


def llvm_headers() -> str:
    tidy = pathlib.Path(shutil.which(CLANG_TIDY) or "").resolve()
    return f"-isystem{tidy.parent.parent}/include"


def run(command: list[str], reword: Callable[[str], str] = str) -> bool:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        print(f"--- {' '.join(command)[:200]}\n{reword(done.stdout)}{done.stderr}", flush=True)
    return done.returncode == 0


class Shortcuts:
    """What makes clang-tidy quick: a plugin that keeps it out of system headers, and the build's
    precompiled headers, made again for clang."""

    def __init__(self, scratch: str) -> None:
        self._plugin = f"{scratch}/tidy_scope.so"
        self._scratch = scratch
        self._precompiled: dict[pathlib.Path, str] = {}

    def commands(self, sources: list[Source]) -> list[list[str]]:
        """Returns the commands that make them."""
        commands = [[CLANG, "-std=c++23", "-shared", "-fPIC", llvm_headers(),
                     str(pathlib.Path(__file__).with_name("tidy_scope.cc")), "-o", self._plugin]]
        for header in sorted({source.precompiled for source in sources if source.precompiled}):
            self._precompiled[header] = f"{self._scratch}/{len(commands)}.pch"
            flags = shared_flags([source.flags for source in sources
                                  if source.precompiled == header])
            commands.append([CLANG, *flags, "-fpch-instantiate-templates", "-x", "c++-header",
                             str(header), "-o", self._precompiled[header]])
        return commands

    def tidy_options(self) -> list[str]:
        return [f"--load={self._plugin}", "--checks=cairn-own-code"]

    def compiler_flags(self, source: Source) -> list[str]:
        return ["-include-pch", self._precompiled[source.precompiled]] if source.precompiled else []


def text_of(path: pathlib.Path, index: int) -> str:
    return f'#include "{path.resolve()}"' if path.suffix == ".h" else isolated_text(path, index)


def tidy_together(sources: list[Source], headers: str, shortcuts: Shortcuts) -> bool:
    """Runs clang-tidy once, since most of its time goes to the headers that the sources share.

    The sources are joined rather than included, because some checks see the main file alone.
    """
    lines = [(f"{source.path}:{number}", line) for index, source in enumerate(sources)
             for number, line in enumerate(text_of(source.path, index).split("\n"), 1)]
    with tempfile.NamedTemporaryFile("w", suffix=".cc") as joined:
        joined.write("\n".join(line for _, line in lines))
        joined.flush()
        place = re.compile(re.escape(joined.name) + r":(\d+)")
        folders = sorted({f"-iquote{source.path.parent}" for source in sources})
        return run([CLANG_TIDY, "--quiet", "--warnings-as-errors=*", "--config-file=.clang-tidy",
                    *shortcuts.tidy_options(), f"--header-filter=/({headers})$", joined.name, "--",
                    *sources[0].flags, *shortcuts.compiler_flags(sources[0]), *folders,
                    *TIDY_FLAGS],
                   lambda told: place.sub(lambda found: lines[int(found[1]) - 1][0], told))


def tidy(sources: list[Source], jobs: int) -> tuple[int, int]:
    """Returns how many sources were read, and how many runs of clang-tidy refused theirs."""
    groups = collections.defaultdict(list)
    for source in sources:
        groups[source.group].append(source)
    # A new source includes old headers, which are left alone.
    headers = "|".join(re.escape(name) for name in new_files() if name.endswith(".h")) or "none"
    with (tempfile.TemporaryDirectory() as scratch,
          concurrent.futures.ThreadPoolExecutor(jobs) as pool):
        shortcuts = Shortcuts(scratch)
        if not all(list(pool.map(run, shortcuts.commands(sources)))):
            return 0, 1
        results = list(pool.map(lambda group: tidy_together(group, headers, shortcuts),
                                groups.values()))
    return len(sources), results.count(False)


def check(tool: str, files: Iterable[str], *options: str) -> tuple[int, int]:
    names = list(files)
    if not names:
        return 0, 0
    return len(names), 0 if run([tool, *options, *names]) else 1


def check_each(tool: str, files: list[str], *options: str) -> tuple[int, int]:
    return len(files), sum(not run([tool, *options, name]) for name in files)


def check_mutexes(files: list[str]) -> tuple[int, int]:
    """Refuses the mutexes that -Wthread-safety cannot see."""
    names = [name for name in files
             if name.endswith((".cc", ".h")) and not MAY_HAVE_BARE_MUTEX.match(name)]
    refused = [name for name in names if BARE_MUTEX.search(pathlib.Path(name).read_text())]
    for name in refused:
        print(f"{name}: use a mutex of wal/port/mutex.h, and mark the fields that it guards")
    return len(names), len(refused)


def install_eslint() -> bool:
    """Installs the versions that the tests of the clients use, unless they are there."""
    lock, installed = "tests/clients/package-lock.json", ESLINT_HOME / "installed.json"
    ESLINT_HOME.mkdir(parents=True, exist_ok=True)
    for name in (lock, "tests/clients/package.json", "tools/dev/eslint.config.js"):
        shutil.copy(name, ESLINT_HOME)
    if not (installed.exists() and filecmp.cmp(lock, installed)):
        if not run(["npm", "ci", f"--prefix={ESLINT_HOME}", "--ignore-scripts", "--prefer-offline",
                    "--no-audit", "--no-fund"]):
            return False
        shutil.copy(lock, installed)
    return True


def eslint(files: list[str]) -> tuple[int, int]:
    if files and not install_eslint():
        return 0, 1
    return check(f"{ESLINT_HOME}/node_modules/.bin/eslint", files, "--max-warnings=0",
                 f"--config={ESLINT_HOME}/eslint.config.js")


def scripts_by_linter(files: list[str]) -> dict[str, list[str]]:
    python = list(filter(is_python, files))
    return {"flake8": python, "mypy": [name for name in python if not name.startswith("tests/")],
            "shellcheck": list(filter(is_shell, files)),
            "eslint": [name for name in files if name.endswith(JAVASCRIPT)],
            "go": [name for name in files if name.endswith(".go") and name not in EXEMPT],
            "javac": [name for name in files if name.endswith(".java")]}


def script_checks(files: list[str]) -> dict[str, Callable[[], tuple[int, int]]]:
    read_by = scripts_by_linter(files)
    return {
        "flake8": lambda: check("flake8", read_by["flake8"], "--max-line-length=100"),
        "mypy": lambda: check("mypy", read_by["mypy"],
                              "--disallow-untyped-defs", "--ignore-missing-imports",
                              "--follow-imports=silent",  # a new file may import old ones
                              "--no-error-summary", "--cache-dir=build/mypy",
                              "--scripts-are-modules"),
        "shellcheck": lambda: check("shellcheck", read_by["shellcheck"], "-x"),
        "eslint": lambda: eslint(read_by["eslint"]),
        "go": lambda: check_each("go", read_by["go"], "vet"),
        "javac": lambda: check("javac", read_by["javac"], "-Xlint", "-Werror", "-d", "build/javac"),
    }


def sources_with_changes(sources: list[Source], new: set[str]) -> list[Source]:
    """Returns the new sources that have changed, and one that includes each changed header."""
    changed = changed_files()
    changed = new if ".clang-tidy" in changed else changed & new
    chosen = [source for source in sources if str(source.path) in changed]
    headers = {source.path: headers_of(source.path) for source in sources}
    for header in sorted(pathlib.Path(name) for name in changed if name.endswith(".h")):
        users = [source for source in sources if header in headers[source.path]]
        if not users or any(user in chosen for user in users):
            continue
        user = min(users, key=lambda one: (str(one.path) not in new, one.path.stem != header.stem))
        # An old source is not linted, so it only lends its flags to the header.
        chosen.append(user if str(user.path) in new else user._replace(path=header))
    return chosen


def known_sources(build: str, new: Iterable[str]) -> list[Source]:
    """Returns the sources of the build, and the unbuilt ones with the flags of a user's program."""
    root = pathlib.Path.cwd()
    built = list(sources_of(root, root / build))
    unbuilt = set(map(pathlib.Path, filter(UNBUILT.fullmatch, new))) - {one.path for one in built}
    unbuilt = {path for path in unbuilt if not WINDOWS_ONLY.fullmatch(str(path))}
    folders = [root, *root.glob("*/include"), *root.glob("kv/*/include")]
    flags = ["-std=c++23", llvm_headers(), *(f"-I{folder}" for folder in folders)]
    return built + [Source(path, flags, group=path, precompiled=None) for path in sorted(unbuilt)]


def unread_files(build: str) -> list[str]:
    new = new_files()
    read = EXEMPT.union(filter(WINDOWS_ONLY.fullmatch, new), *scripts_by_linter(new).values())
    for source in known_sources(build, new):
        read.update(map(str, {source.path, *headers_of(source.path)}))
    return [name for name in new if is_code(name) and name not in read]


def tidied_sources(build: str, everything: bool) -> list[Source]:
    new = set(new_files())
    sources = known_sources(build, new)
    if not everything:
        return sources_with_changes(sources, new)
    return [one for one in sources if str(one.path) in new or one.path.parts[0] != "tests"]


def main() -> int:
    if sys.argv[1:] == ["--changed"]:
        changed = changed_files()
        checks = script_checks([name for name in new_files() if name in changed])
        for tool in [tool for tool in checks if not shutil.which(tool)]:
            print(f"{tool}: not installed")
            del checks[tool]
    else:
        if unread := unread_files(sys.argv[1]):
            sys.exit(f"no linter reads {', '.join(unread)}. A source needs a target or a place in "
                     "UNBUILT, a header a source that includes it, and a new language a linter. "
                     "The benchmarks' targets need Google Benchmark and their peers.")
        sources = tidied_sources(sys.argv[1], "--all" in sys.argv[3:])
        checks = {"clang-tidy": lambda: tidy(sources, int(sys.argv[2])),
                  "mutexes": lambda: check_mutexes(new_files()), **script_checks(new_files())}
    results = {tool: run_check() for tool, run_check in checks.items()}
    for tool, (read, refused) in results.items():
        print(f"{tool}: {read} files, {'refused' if refused else 'ok'}")
    return 1 if any(refused for _, refused in results.values()) else 0


if __name__ == "__main__":
    sys.exit(main())
