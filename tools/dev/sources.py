"""The C++ sources of a build tree, each with the flags that it is compiled with.

A build compiles sources in batches, and its compile_commands.json names the batches. What is here
names the sources, so that a tool can read each of them alone.
"""

import functools
import json
import pathlib
import re
import shlex
import subprocess
from collections.abc import Iterator
from typing import NamedTuple

from join_tests import listed_sources

# Files that it had are not linted.
FIRST_RELEASE = "6c6af68"
NEWEST_RELEASE = "3ba00183"
CLANG, CLANG_TIDY = "clang++-22", "clang-tidy-22"

_PRECOMPILED = re.compile(r"-include (\S+/cmake_pch\.hxx) ")
_BATCHED = re.compile(r'^#include "(/.+)"$', re.M)
_INCLUDED = re.compile(r'^#include ["<](.+?)[">]', re.M)
_OWN_INCLUDE = re.compile(rb'^#include ".+?".*\n+', re.M)


class Source(NamedTuple):
    path: pathlib.Path  # relative to the root of the tree
    flags: list[str]
    group: pathlib.Path  # equal for sources that may share a batch
    precompiled: pathlib.Path | None  # the header that the build reads ahead of it


def kept_flags(command: str) -> list[str]:
    """What decides the meaning of the text: include paths, macros, the language level.

    A precompiled header is left out, since it would stand in for missing includes.
    """
    words = shlex.split(command)
    kept: list[str] = []
    for i, word in enumerate(words):
        if word in ("-I", "-isystem", "-D"):
            kept += [word, words[i + 1]]
        elif word.startswith(("-I", "-isystem", "-D", "-std=")):
            kept.append(word)
    return kept


def shared_flags(of_each: list[list[str]]) -> list[str]:
    """The flags for a header that is precompiled for several sources: only macros that all have."""
    first, *others = of_each
    return [flag for flag in first
            if not flag.startswith("-D") or all(flag in other for other in others)]


def sources_of(root: pathlib.Path, build: pathlib.Path) -> Iterator[Source]:
    """Every source of the tree that `build` compiles, made ones left out, each once."""
    seen: set[pathlib.Path] = set()
    for entry in json.loads((build / "compile_commands.json").read_text()):
        path = pathlib.Path(entry["file"])
        group, members = path, [path]
        if build in path.parents and path.name.startswith("unity_"):
            group = path.parent
            members = [pathlib.Path(name) for name in _BATCHED.findall(path.read_text())]
        elif path.name.endswith(".joined.cc"):
            members = [source for _, source in listed_sources(path)]
        ahead = _PRECOMPILED.search(entry["command"])
        for member in members:
            if member in seen or root not in member.parents or build in member.parents:
                continue
            seen.add(member)
            yield Source(member.relative_to(root), kept_flags(entry["command"]), group,
                         pathlib.Path(ahead[1]) if ahead else None)


@functools.cache
def _included_by(file: pathlib.Path) -> list[pathlib.Path]:
    folders = (".", str(file.parent), "kv/include", "kv/sim/include", "http/include")
    return [path for name in _INCLUDED.findall(file.read_text()) for folder in folders
            if (path := pathlib.Path(folder, name)).is_file()]


def headers_of(source: pathlib.Path) -> set[pathlib.Path]:
    """The headers of this tree that a source includes, directly or through others."""
    found: set[pathlib.Path] = set()
    unread = [source]
    while unread:
        further = set(_included_by(unread.pop())) - found
        found |= further
        unread += further
    return found


def _git(*arguments: str) -> list[str]:
    done = subprocess.run(["git", *arguments], capture_output=True, text=True, check=True)
    return done.stdout.splitlines()


def new_files() -> list[str]:
    """Files of the work tree that the first release did not have; none without the history.

    A file keeps its age when it moves, however much it changes before and after that commit.
    """
    try:
        old = set(_git("ls-tree", "-r", "--name-only", FIRST_RELEASE))
    except (OSError, subprocess.CalledProcessError):
        return []
    renames = ("--name-status", "--diff-filter=R", "-M70%", "-l0")
    committed = _git("log", "--reverse", "--format=", *renames, f"{FIRST_RELEASE}..HEAD")
    for line in filter(None, committed + _git("diff", *renames, "HEAD")):
        _, before, after = line.split("\t")
        if before in old:
            old.add(after)
    here = _git("ls-files", "--cached", "--others", "--exclude-standard")
    return [name for name in here if name not in old and pathlib.Path(name).is_file()]


def _substance(text: bytes) -> tuple[bytes, int]:
    """What stays the same when headers move, and the formatter sorts their includes anew."""
    return _OWN_INCLUDE.subn(b"", text)


def _released_text(name: str) -> bytes:
    return subprocess.check_output(["git", "cat-file", "blob", f"{NEWEST_RELEASE}:{name}"])


def changed_files() -> set[str]:
    """Files that differ from the newest release in more than their place and their include paths.

    The upstream branch is no use as a base, because in a fresh clone nothing differs from it.
    """
    differing = ("diff", "--name-only", "--no-renames", NEWEST_RELEASE)
    released = {_substance(_released_text(name)) for name in _git(*differing, "--diff-filter=DM")}
    present = _git(*differing) + _git("ls-files", "--others", "--exclude-standard")
    return {name for name in present if pathlib.Path(name).is_file()
            and _substance(pathlib.Path(name).read_bytes()) not in released}
