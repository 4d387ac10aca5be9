"""Chooses the headers that are worth precompiling when many files are read one by one.

A file is only given a header that it includes anyway, itself or through headers of ours. So it sees
no declaration that it did not ask for, and a missing include is still an error.
"""

import collections
import functools
import pathlib
import re
import subprocess
from collections.abc import Iterable

from sources import CLANG

_INCLUDE = re.compile(rb'^#\s*include\s*[<"]([^>"]+)[>"]', re.M)
_DEFINE = re.compile(rb"^#\s*define.*^#\s*include", re.M | re.S)
# Precompiling a header takes about as long as reading it this many times.
_PRICE = 2
# A byte of ours takes as long as this many foreign ones, because it instantiates their templates.
_OUR_BYTE = 25


class Includes:
    """The include graph as the text shows it; conditions of the preprocessor are not evaluated."""

    def __init__(self, root: pathlib.Path, search_path: Iterable[pathlib.Path]) -> None:
        self._ours = f"{root}/"
        self._search_path = list(search_path)
        self._names: dict[str, str] = {}

    @functools.cache
    def _find(self, name: bytes) -> str:
        places = (folder / name.decode() for folder in self._search_path)
        found = next((str(place) for place in places if place.is_file()), "")
        self._names[found] = name.decode()
        return found

    def name_of(self, header: str) -> str:
        """How an #include line names `header`."""
        return self._names[header]

    @functools.cache
    def _text(self, file: str) -> bytes:
        return pathlib.Path(file).read_bytes()

    @functools.cache
    def direct(self, file: str) -> list[str]:
        """The files that `file` names, in its order."""
        return list(filter(None, map(self._find, _INCLUDE.findall(self._text(file)))))

    def is_ours(self, file: str) -> bool:
        return file.startswith(self._ours)

    def _reached(self, file: str) -> set[str]:
        seen: set[str] = set()
        todo = [file]
        while todo:
            found = set(self.direct(todo.pop())) - seen
            seen |= found
            todo += filter(self.is_ours, found)
        return seen

    def asked_for(self, file: str) -> set[str]:
        """The headers that may be read ahead of `file`: none if its macros could change them."""
        return set() if _DEFINE.search(self._text(file)) else self._reached(file)

    @functools.cache
    def _files_of_foreign(self, header: str) -> list[str]:
        listed = subprocess.run([CLANG, "-std=c++23", "-M", "-x", "c++", "-"], text=True,
                                input=f"#include <{self.name_of(header)}>\n", capture_output=True,
                                check=False).stdout
        return [word for word in listed.split() if word.startswith("/")]

    @functools.cache
    def weight(self, header: str) -> int:
        """Estimates the time that a compiler takes for `header`, in bytes of foreign text."""
        named = {header} | (self._reached(header) if self.is_ours(header) else set())
        ours = set(filter(self.is_ours, named))
        foreign = {file for name in named - ours for file in self._files_of_foreign(name)}
        return (sum(len(self._text(file)) for file in foreign)
                + sum(len(self._text(file)) for file in ours) * _OUR_BYTE)


def choose(includes: Includes, files: Iterable[str]) -> dict[str, str]:
    """Maps files to their precompiled header: the best one is added while one saves any reading."""
    users = collections.defaultdict(list)
    for file in files:
        for header in includes.asked_for(file):
            users[header].append(file)
    chosen: dict[str, str] = {}

    def saving(header: str, file: str) -> int:
        before = includes.weight(chosen[file]) if file in chosen else 0
        return max(0, includes.weight(header) - before)

    def gain(header: str) -> int:
        saved = sum(saving(header, file) for file in users[header])
        return saved - _PRICE * includes.weight(header)

    candidates = sorted(header for header in users if len(users[header]) > _PRICE)
    while candidates and gain(best := max(candidates, key=gain)) > 0:
        chosen.update({file: best for file in users[best] if saving(best, file)})
    return chosen
