#!/usr/bin/env python3
"""The pages of docs/lessons show what kvlab prints and quote our source as it is.

usage: lessons_test.py KVLAB [--real] [--write]

--real takes the lessons that run real nodes in place of all other pages. kvd must lie beside KVLAB.
--write puts today's output into the pages. Read the diff afterwards: the prose cites that output.
"""

import difflib
import functools
import os
import pathlib
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGES = ROOT / "docs/lessons"
LESSONS = sorted(PAGES.glob("[0-9]*.md"))
PICTURE = ROOT / "docs/images/one-write.svg"
PARTS = ["The question", "Run it", "Why", "Read", "In our source", "Now change it"]
COMMAND = re.compile(r"(?m)^\$ ((?:kvlab|tools/demo) .*)\n((?:(?!\$ |```).*\n)*)")
EXERCISE = re.compile(r"`(kvlab [a-z][^`]* --(?:until-broken|smallest))`")
QUOTE = re.compile(r"```cpp\n// (\S+)\n(.*?)```", re.S)


@functools.cache
def run(command: str) -> str:
    """Returns what the command prints. Its status is ignored, since lessons break promises."""
    if command.startswith("tools/"):
        command = f"'{ROOT}'/{command}"
    return subprocess.run(command, shell=True, text=True, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False).stdout


def is_real(file: pathlib.Path) -> bool:
    return "\n$ tools/demo " in file.read_text()


def up_to_date(file: pathlib.Path) -> str:
    if file == PICTURE:
        return pathlib.Path(PICTURE.name).read_text()  # A command of lesson 9 wrote it.
    return COMMAND.sub(lambda found: f"$ {found[1]}\n{run(found[1])}", file.read_text())


def lesson_findings(lesson: pathlib.Path) -> Iterator[str]:
    text = lesson.read_text()
    if re.findall(r"(?m)^## (.*)$", text) != PARTS:
        yield f"its parts should be {PARTS}"
    if len(COMMAND.findall(text)) < 2 or not QUOTE.search(text):
        yield "a lesson has at least two commands and a quotation of our source"
    # Cairn cannot be made to break its promises in every lesson on real nodes.
    breaks = re.search(r"(?m) broken$", text) or is_real(lesson)
    if not breaks or not re.search(r"(?m) (ok|0 broken)$", text):
        yield "a lesson shows a run that breaks and one that does not"
    for path, quoted in QUOTE.findall(text):
        if " ".join(quoted.split()) not in " ".join((ROOT / path).read_text().split()):
            yield f"{path} no longer has these lines:\n{quoted}"
    number = {"01": "", "07": "7", "17": "17"}.get(lesson.name[:2])
    if number is not None:
        told = run(f"tools/learn {number}")
        if COMMAND.findall(text)[0][1] not in told:
            yield f"tools/learn {number} does not show its run:\n{told}"


def findings(file: pathlib.Path) -> Iterator[str]:
    text, today = file.read_text(), up_to_date(file)
    if text != today:
        yield "\n".join(line[:300] for line in difflib.unified_diff(
            text.splitlines(), today.splitlines(), "the file", "kvlab", lineterm=""))
    for command in EXERCISE.findall(text):
        if " is broken: " not in run(command):
            yield f"{command} breaks nothing:\n{run(command)}"
    index = PAGES / "README.md"
    if file not in (index, PICTURE) and f"({file.name})" not in index.read_text():
        yield "docs/lessons/README.md does not name it"
    if file in LESSONS:
        yield from lesson_findings(file)


def main() -> int:
    programs = pathlib.Path(sys.argv[1]).resolve().parent
    os.environ.update(PATH=f"{programs}:{os.environ['PATH']}", CAIRN_BIN=str(programs))
    real = "--real" in sys.argv[2:]
    files = [file for file in [*sorted(PAGES.glob("*.md")), PICTURE] if is_real(file) == real]
    lessons = [file for file in files if file in LESSONS]
    wrong = 0
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        if real:  # Most of their time is spent waiting for nodes.
            commands = [found[0] for file in files for found in COMMAND.findall(file.read_text())]
            with ThreadPoolExecutor(3) as pool:
                list(pool.map(run, commands))
        for file in files:
            if "--write" in sys.argv[2:]:
                file.write_text(up_to_date(file))
            for finding in findings(file):
                print(f"--- {file.relative_to(ROOT)}: {finding}")
                wrong += 1
    print(f"Ran {len(lessons)} lessons, {wrong} findings")
    return 1 if wrong or not lessons else 0


if __name__ == "__main__":
    sys.exit(main())
