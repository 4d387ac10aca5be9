#!/usr/bin/env python3
"""The C++ examples for users compile against the public headers.

usage: examples_test.py COMPILER
"""

import re
import subprocess
import sys

import pages

PAGES = ("README.md", "docs/backups.md", "docs/embedding.md", "docs/patterns.md")
CAREFUL = ("-Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wold-style-cast "
           "-Wcast-qual -Wnon-virtual-dtor -Woverloaded-virtual -Wdouble-promotion -Wundef "
           "-Werror").split()
INCLUDE = re.compile(r"^#include.*$", re.M)


def as_source(number: int, block: pages.Block) -> str:
    """Puts an example's functions into a namespace, and bare statements into a function."""
    has_functions = re.search(r"^[\w:<>]+ \w+\(.*\) \{$", block.text, re.M)
    scope = f"namespace example{number}" if has_functions else f"void example{number}()"
    # Only the real main() may leave out its return statement.
    code = INCLUDE.sub("", block.text).replace("int main()", "void run()")
    return "\n".join([*INCLUDE.findall(block.text), scope + " {",
                      f'#line {block.line + 1} "{block.page}"', code, "}\n"])


def main() -> int:
    blocks = [block for page in PAGES for block in pages.blocks_of(page) if block.language == "cpp"]
    source = "".join(as_source(number, block) for number, block in enumerate(blocks))
    compiled = subprocess.run([sys.argv[1], "-std=c++20", "-fsyntax-only", *CAREFUL,
                               "-Ikv/include", "-Ikv/sim/include", "-Ihttp/include",
                               "-xc++", "-"],
                              input=source.encode(), cwd=pages.ROOT, check=False)
    print(f"Ran {len(blocks)} tests in {len(PAGES)} pages")
    return compiled.returncode if blocks else 1


if __name__ == "__main__":
    sys.exit(main())
