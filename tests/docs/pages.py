"""Reads the project's Markdown pages: their code blocks, the marks on those, and their links.

README.md in this folder explains the marks.
"""

import os
import pathlib
import re
from collections.abc import Iterator
from dataclasses import dataclass, replace

ROOT = pathlib.Path(__file__).resolve().parents[2]
SHELLS = ("sh", "bash", "shell", "console")
# These tests find the console blocks of their pages themselves.
TRANSCRIPTS = {"docs/lessons/": "tests/lab/lessons_test.py",
               "docs/demos.md": "tests/demos/demos_test.py"}

_FENCE = re.compile(r"^(?: *<!-- ([^\n]*) -->\n)? *```([\w+]*)\n(.*?)^ *```$", re.M | re.S)
_COMMAND = (r"(?:\$ \w|(?:\S*/)?(?:kv(?:d|ctl|bench|sim|lab)|curl|cmake|ctest|sudo) [-\w']"
            r"|(?:\./)?tools/[\w-]+(?: -|$))")
_LINK = re.compile(r"\]\((?!\w+:)([^)#\s]*)(?:#([^)\s]*))?\)")


@dataclass
class Block:
    page: str
    line: int
    language: str
    text: str
    mark: str  # "run", "run in full", "run by", "not run", "prints", or empty
    detail: str  # what follows the mark's colon
    prints: str = ""  # of a script: the output that its page shows

    def __str__(self) -> str:
        return f"{self.page}:{self.line}"


def all_pages(root: pathlib.Path = ROOT) -> list[str]:
    """Leaves out hidden folders and build trees."""
    found = []
    for folder, below, files in os.walk(root):
        below[:] = [name for name in below if not name.startswith((".", "build", "node_modules"))
                    and not os.path.exists(os.path.join(folder, name, "CMakeCache.txt"))]
        found += [os.path.relpath(os.path.join(folder, name), root)
                  for name in files if name.endswith(".md")]
    return sorted(found)


def blocks_of(page: str, root: pathlib.Path = ROOT) -> Iterator[Block]:
    text = (root / page).read_text(encoding="utf-8")
    for fence in _FENCE.finditer(text):
        mark, _, detail = (fence[1] or "").partition(": ")
        for prefix, test in TRANSCRIPTS.items():
            if not mark and fence[2] == "console" and page.startswith(prefix):
                mark, detail = "run by", test
        yield Block(page, text.count("\n", 0, fence.start(2)) + 1, fence[2], fence[3], mark, detail)


def scripts_of(page: str, mark: str, root: pathlib.Path = ROOT) -> list[Block]:
    """Returns the blocks with this mark, each joined with the blocks that continue it."""
    scripts: list[Block] = []
    last_mark = ""
    for block in blocks_of(page, root):
        if block.mark == "prints" and last_mark == mark:
            scripts[-1] = replace(scripts[-1], prints=scripts[-1].prints + block.text)
        last_mark = block.mark
        if block.mark != mark:
            continue
        if block.detail == "continued" and scripts:
            scripts[-1] = replace(scripts[-1], text=scripts[-1].text + block.text)
        else:
            scripts.append(block)
    return scripts


def missing_line(shown: str, printed: str) -> str | None:
    """Returns the first line of `shown` that is not printed after the lines before it. Numbers and
    ids stand for any others, spaces for any number of them, and … for anything. Since a number may
    differ, so may the plural of what it counts."""
    def plain(line: str) -> str:
        line = re.sub(r"\b(?:[0-9a-f]{16}|\d+)\b", "0", " ".join(line.split()))
        return re.sub(r"\b(0 (?:more )?[a-z]{2,})s\b", r"\1", line)

    rest = (plain(line) for line in printed.splitlines())
    for line in filter(str.strip, shown.splitlines()):
        wanted = re.escape(plain(line)).replace("…", ".*")
        if not any(re.fullmatch(wanted, one) for one in rest):
            return line
    return None


def prose_of(path: pathlib.Path) -> str:
    return _FENCE.sub("", path.read_text(encoding="utf-8"))


def anchors_of(path: pathlib.Path) -> set[str]:
    headings = re.findall(r"^#+ (.*)$", prose_of(path), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def runs(test: pathlib.Path, block: Block) -> bool:
    """Whether the test names the block's page, or at least the program that it starts with."""
    program = os.path.basename(block.text.removeprefix("$ ").split()[0])
    source = test.read_text(encoding="utf-8") if test.is_file() else ""
    return os.path.basename(block.page) in source or program in source


def block_finding(block: Block, root: pathlib.Path) -> str | None:
    if block.language not in SHELLS:
        hidden = not block.language and re.search("^" + _COMMAND, block.text, re.M)
        return "commands belong in a block of the language sh" if hidden else None
    if block.mark == "run by":
        return None if runs(root / block.detail, block) else f"{block.detail} does not run this"
    if block.mark == "not run":
        return None if len(block.detail.split()) >= 3 else "say why this cannot be run"
    if block.mark in ("run", "run in full"):
        return None
    return "these commands have no mark: see tests/docs/README.md"


def findings(page: str, root: pathlib.Path = ROOT) -> Iterator[str]:
    last_mark = ""
    for block in blocks_of(page, root):
        if finding := block_finding(block, root):
            yield f"{block}: {finding}"
        if block.mark == "prints" and last_mark not in ("run", "run in full"):
            yield f"{block}: this output follows no block that is run"
        last_mark = block.mark
    path = root / page
    prose = prose_of(path)
    for line in re.findall(f"^    +({_COMMAND}.*)", prose, re.M):
        yield f"{page}: an indented command belongs in a block of the language sh: {line}"
    for file, anchor in _LINK.findall(re.sub(r"`[^`\n]*`", "", prose)):
        target = path.parent / file if file else path
        if not target.exists():
            yield f"{page}: the link to {file} leads nowhere"
        elif anchor and target.suffix == ".md" and anchor not in anchors_of(target):
            yield f"{page}: {target.name} has no heading #{anchor}"
