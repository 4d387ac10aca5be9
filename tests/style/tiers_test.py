#!/usr/bin/env python3
"""The first tier tests each feature in the table of tests/README.md.

usage: tiers_test.py CTEST BUILD_DIR
"""

import json
import pathlib
import re
import subprocess
import sys
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[1]


def output_of(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def first_tier():
    """Returns its tests of real processes, and its profiles of the simulator."""
    ctest, build = sys.argv[1:3]
    # CTest empties the log of the folder that it is given, which for the top one is being written.
    listed = output_of(ctest, "--test-dir", f"{build}/tests", "--show-only=json-v1",
                       "-L", "process", "-LE", "checks")
    profiles = output_of(f"{build}/bin/kvsim", "--list-profiles").split()
    return {test["name"] for test in json.loads(listed)["tests"]}, set(profiles) - {"hours"}


def findings(page, tests, profiles):
    rows = page.partition("\n| feature |")[2].partition("\n\n")[0].splitlines()[2:]
    found = [] if rows else ["there is no table of features"]
    for row in rows:
        feature, *cells = (cell.strip() for cell in row.strip("|").split("|"))
        named = [re.findall(r"`(.+?)`", cell) for cell in cells]
        if not any(named):
            found.append(f"{feature}: nothing tests it")
        for names, known in zip(named, (tests, profiles), strict=True):
            found += [f"{feature}: {name} is not in the first tier"
                      for name in names if name not in known]
    return found


class Features(unittest.TestCase):
    def test_each_is_tested_in_the_first_tier(self):
        self.assertEqual(findings((TESTS / "README.md").read_text(), *first_tier()), [])

    def test_a_later_tier_an_unknown_name_and_an_empty_row_are_found(self):
        page = ("\n| feature | tests | profiles |\n| --- | --- | --- |\n"
                "| a | `process_soak`, `process_crash` | `hours` |\n| b | `gone` | |\n| c | | |\n")
        self.assertEqual(findings(page, *first_tier()), [
            "a: process_soak is not in the first tier", "a: hours is not in the first tier",
            "b: gone is not in the first tier", "c: nothing tests it"])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
