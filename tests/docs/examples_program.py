#!/usr/bin/env python3
"""Writes a test for each C++ example of the manual that uses a store which is already open.

usage: examples_program.py OUTPUT
"""

import pathlib
import re
import sys

import pages

FUNCTION = re.compile(r"^void (\w+)\(cairn::kv::KeyValue& kv(, const std::string& \w+)?\)", re.M)
USES_STORE = re.compile(r"\b(store|client)\.\w+\(")
OPENS_STORE = re.compile(r"Store::open|Client::connect")
HAS_ITS_OWN_TEST = "docs/growing.md"
# Says for each key whether it must outlast the deletion of user 7.
STAYS = {"user/7": "true", "user/7/name": "false", "user/70/name": "true", "users/7/name": "true"}


def among_neighbours(call: str) -> str:
    puts = [f'store.put("{key}", "v").value();' for key in STAYS]
    checks = [f'EXPECT_EQ(store.get("{key}").value().has_value(), {stays});'
              for key, stays in STAYS.items()]
    return "\n".join([*puts, call, *checks])


def as_test(block: pages.Block) -> str:
    text = f'#line {block.line + 1} "{block.page}"\n{block.text}\n'
    definition, body = "", text
    if function := FUNCTION.search(block.text):
        definition, body = text, function[1] + ('(store, "7");' if function[2] else "(store);")
        if function[1] == "forget_before":
            body = "expect_only_older_keys_deleted(forget_before);"
        elif function[1] == "place_order":
            body = "expect_newest_orders_first(place_order, newest_orders);"
        elif function[1] == "forget_user":
            body = among_neighbours(body)
    elif not USES_STORE.search(block.text) or OPENS_STORE.search(block.text):
        return ""
    name = re.sub(r"\W", "_", str(block))
    run = "run_watcher" if ".watch(" in block.text else "run"
    return f"{definition}TEST_P(ManualExample, {name}) {{ {run}([&] {{\n{body}\n}}); }}\n"


def main() -> int:
    manual = [page for page in pages.all_pages()
              if re.fullmatch(r"docs/[^/]+", page) and page != HAS_ITS_OWN_TEST]
    tests = "".join(as_test(block) for page in manual for block in pages.blocks_of(page)
                    if block.language == "cpp")
    pathlib.Path(sys.argv[1]).write_text(
        f'#include "tests/docs/manual_example.h"\nnamespace cairn::kv {{\n{tests}'
        "INSTANTIATE_TEST_SUITE_P(Partitions, ManualExample, testing::Values(1U, 8U));\n}\n",
        encoding="utf-8")
    return 0 if tests else 1


if __name__ == "__main__":
    sys.exit(main())
