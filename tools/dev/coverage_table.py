#!/usr/bin/env python3
"""Prints the share of the product's lines that ran, by folder.

usage: coverage_table.py SUMMARY   a file of gcovr --json-summary
"""

import collections
import json
import pathlib
import sys

PRODUCT = ("raft", "wal", "net", "kv", "http", "tools")


def main() -> int:
    lines: collections.Counter[str] = collections.Counter()
    reached: collections.Counter[str] = collections.Counter()
    for file in json.loads(pathlib.Path(sys.argv[1]).read_text())["files"]:
        parts = pathlib.Path(file["filename"]).parent.parts
        if parts and parts[0] in PRODUCT:
            for folder in ("/".join(parts[:2]), "total"):
                lines[folder] += file["line_total"]
                reached[folder] += file["line_covered"]
    print(f"{'folder':<16}{'lines':>8}{'reached':>9}")
    for folder in sorted(+lines, key=lambda name: (name == "total", name)):
        print(f"{folder:<16}{lines[folder]:>8}{reached[folder] / lines[folder]:>9.1%}")
    return 0 if reached["total"] else 1


if __name__ == "__main__":
    sys.exit(main())
