#!/usr/bin/env python3
"""Joins the sources of a GoogleTest program into one, so that their headers are compiled once.

usage: join_tests.py OUTPUT

Each line of OUTPUT.txt has a test of CTest and one of its sources.
"""

import pathlib
import re
import sys

_UNNAMED = re.compile(r"^namespace \{$(.*?)^\}  // namespace$", re.M | re.S)


def listed_sources(output: pathlib.Path) -> list[tuple[str, pathlib.Path]]:
    lines = pathlib.Path(f"{output}.txt").read_text().splitlines()
    return [(test, pathlib.Path(path)) for test, _, path in (line.partition(" ") for line in lines)]


def isolated_text(source: pathlib.Path, number: int) -> str:
    """The text of a source. The local names of a test cannot clash with those of another file,
    because its unnamed namespace is put into a named one. All lines keep their numbers."""
    text = source.read_text()
    if not source.name.endswith("_test.cc"):
        return text
    return _UNNAMED.sub(rf"namespace file_{number} {{ namespace {{\1}}}}", text)


def main() -> None:
    output = pathlib.Path(sys.argv[1])
    listed = listed_sources(output)
    # The tests come first, so they do not see the local names of the other sources.
    sources = sorted(dict.fromkeys(source for _, source in listed),
                     key=lambda source: not source.name.endswith("_test.cc"))
    parts = ['#include "tests/shared_main.h"']
    for number, source in enumerate(sources):
        parts += [f'#line 1 "{source}"', isolated_text(source, number)]
        parts += [f"[[maybe_unused]] static const bool kFile{number}Of_{test} = "
                  f'::cairn::assign_to_test("{test}", __FILE__);'
                  for test, its_source in listed if its_source == source]
    output.write_text("\n".join(parts) + "\n")


if __name__ == "__main__":
    main()
