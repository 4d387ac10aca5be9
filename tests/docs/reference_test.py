#!/usr/bin/env python3
"""The generated pages of docs/reference say what the programs' help says today."""

import difflib
import os
import pathlib
import sys
import unittest

import pages

sys.path.append(str(pages.ROOT / "tools/dev"))

import reference  # noqa: E402

PROGRAMS = pathlib.Path(os.environ["CAIRN_BIN"]).resolve()


class Reference(unittest.TestCase):
    def test_EveryPage_IsCurrent(self) -> None:
        for name, text in reference.pages(PROGRAMS).items():
            stored = (reference.FOLDER / name).read_text(encoding="utf-8")
            if stored != text:
                changes = difflib.unified_diff(stored.splitlines(), text.splitlines(), n=0)
                self.fail("\n".join([f"docs/reference/{name} is stale. Renew it with: "
                                     f"tools/dev/reference.py {PROGRAMS}", *list(changes)[2:20]]))

    def test_AFlag_IsReadFromOneLineOrTwo(self) -> None:
        text = "  --quiet   say less\n  --wait TIME\n      how long (at most) (default 5s)\n"
        self.assertEqual(reference.flags_in(text),
                         [("quiet", "", "", "say less"),
                          ("wait", "TIME", "5s", "how long (at most)")])
        with self.assertRaises(ValueError):
            reference.flags_in("  --between A B  two arguments\n")


if __name__ == "__main__":
    unittest.main()
