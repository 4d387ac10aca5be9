#!/usr/bin/env python3
"""Reads every source and public header of the tree with clang, each alone, without compiling them.

usage: clang_syntax.py BUILD_DIR JOBS [--all]

gcc builds Cairn, several sources at once; whoever embeds it may use clang, and a missing include
shows only where a source is read by itself. With --all the tests are read too.
"""

import concurrent.futures
import pathlib
import subprocess
import sys
import tempfile

from shared_headers import Includes, choose
from sources import CLANG, shared_flags, sources_of

WARNINGS = ["-Wall", "-Wextra", "-Wshadow", "-Wthread-safety", "-Wno-missing-field-initializers",
            "-Werror"]

Files = dict[str, list[str]]  # The flags of each file, by its absolute path.


def files_of(root: pathlib.Path, build: pathlib.Path, with_tests: bool) -> Files:
    files = {str(root / source.path): source.flags for source in sources_of(root, build)
             if with_tests or source.path.parts[0] != "tests"}
    public = sorted([*root.glob("*/include"), *root.glob("kv/*/include")])
    for folder in public:
        for header in sorted(folder.glob("cairn/**/*.h")):
            files[str(header)] = ["-std=c++20", *(f"-I{one}" for one in public)]
    return files


def search_path(files: Files) -> list[pathlib.Path]:
    """Where clang looks for the headers of any of the files."""
    ours = sorted({flag for flags in files.values() for flag in flags if flag.startswith("-I")})
    told = subprocess.run([CLANG, *ours, "-E", "-v", "-x", "c++", "-"], input="", text=True,
                          capture_output=True, check=True).stderr
    listed = told.split("<...> search starts here:\n")[1].split("End of search list")[0]
    return [pathlib.Path(line.strip()).resolve() for line in listed.splitlines()]


def covered_headers(includes: Includes, files: Files, chosen: dict[str, str]) -> Files:
    """A source's first header must stand alone. These would be read behind one that they lack."""
    covered = {}
    for file, ahead in chosen.items():
        first = includes.direct(file)[0]
        if includes.is_ours(first) and ahead not in includes.asked_for(first) | {first}:
            covered[first] = files[file]
    return covered


def clang(file: str, *arguments: str) -> bool:
    done = subprocess.run([CLANG, *WARNINGS, *arguments], input=f'#include "{file}"\n',
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        print(f"--- {file}\n{done.stderr}", flush=True)
    return done.returncode == 0


def count_refused(files: Files, chosen: dict[str, str], includes: Includes, jobs: int) -> int:
    """Reads each file behind the header that was chosen for it."""
    users: dict[str, list[str]] = {}
    for file, header in chosen.items():
        users.setdefault(header, []).append(file)
    with tempfile.TemporaryDirectory() as scratch:
        stems = {header: f"{scratch}/{number}" for number, header in enumerate(users)}

        def precompile(header: str) -> bool:
            stem = stems[header]
            pathlib.Path(f"{stem}.h").write_text(f"#include <{includes.name_of(header)}>\n")
            flags = shared_flags([files[file] for file in users[header]])
            return clang(header, *flags, "-fpch-instantiate-templates", "-x", "c++-header",
                         f"{stem}.h", "-o", f"{stem}.pch")

        def read(file: str) -> bool:
            ahead = ["-include-pch", f"{stems[chosen[file]]}.pch"] if file in chosen else []
            text = ["-x", "c++", "-"] if file.endswith(".h") else [file]
            return clang(file, "-fsyntax-only", *files[file], *ahead, *text)

        with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
            return (list(pool.map(precompile, users)).count(False)
                    or list(pool.map(read, files)).count(False))


def main() -> int:
    root = pathlib.Path.cwd()
    files = files_of(root, root / sys.argv[1], with_tests="--all" in sys.argv[3:])
    if not any(file.endswith(".cc") for file in files):
        print("error: compile_commands.json names no source of ours", file=sys.stderr)
        return 1
    includes = Includes(root, search_path(files))
    chosen = choose(includes, files)
    for header, flags in covered_headers(includes, files, chosen).items():
        files.setdefault(header, flags)
        if usable := includes.asked_for(header) & set(chosen.values()):
            chosen[header] = max(sorted(usable), key=includes.weight)
    refused = count_refused(files, chosen, includes, int(sys.argv[2]))
    print(f"{len(files)} files read by clang, {refused} refused")
    return 1 if refused else 0


if __name__ == "__main__":
    sys.exit(main())
