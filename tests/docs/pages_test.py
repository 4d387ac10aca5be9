#!/usr/bin/env python3
"""Every block of commands says how it is tested, and every link within the project resolves."""

import json
import pathlib
import re
import tempfile
import unittest

import pages

COMMANDS = "```sh\nkvctl status\n```\n"


def findings_in(text: str) -> str:
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder)
        (root / "page.md").write_text(text)
        (root / "reads.py").write_text("commands('page.md')")
        (root / "other.py").write_text("pass")
        return "\n".join(pages.findings("page.md", root))


class Pages(unittest.TestCase):
    def test_EveryPage_IsInOrder(self) -> None:
        self.assertIn("docs/http.md", pages.all_pages())
        found = [finding for page in pages.all_pages() for finding in pages.findings(page)]
        if found:
            self.fail("\n" + "\n".join(found))

    def test_EachKindOfMistake_IsFound(self) -> None:
        for text, finding in (
                (COMMANDS, "page.md:1: these commands have no mark"),
                ("<!-- not run -->\n" + COMMANDS, "say why"),
                ("<!-- run by: gone.py -->\n" + COMMANDS, "does not run"),
                ("<!-- run by: other.py -->\n" + COMMANDS, "does not run"),
                ("```\nkvsim --seed 7\n```\n", "language sh"),
                ("Try:\n\n    build/bin/kvd --help\n", "indented"),
                ("<!-- prints -->\n```text\nok\n```\n", "follows no block"),
                ("[a](gone.md)", "leads nowhere"),
                ("# Here\n[a](#there)", "no heading")):
            self.assertIn(finding, findings_in(text))

    def test_MarkedCommands_AndGoodLinks_Pass(self) -> None:
        for mark in ("run", "run: cluster", "run by: reads.py", "not run: it needs Docker"):
            self.assertEqual(findings_in(f"<!-- {mark} -->\n{COMMANDS}"), "")
        self.assertEqual(findings_in("# A `b`, c\n[a](page.md#a-b-c) `f[i](x)`"), "")

    def test_TheTableOfRoutes_HasExactlyThoseOfOpenApi(self) -> None:
        api = json.loads((pages.ROOT / "docs/openapi.json").read_text(encoding="utf-8"))
        table = (pages.ROOT / "docs/reference/routes.md").read_text(encoding="utf-8")
        self.assertCountEqual(
            re.findall(r"^\| `([A-Z]+) (\S+)`", table, re.M),
            [(method.upper(), path) for path, routes in api["paths"].items() for method in routes])

    def test_ShownOutput_MustBePrintedInOrder(self) -> None:
        printed = "cluster 4be1f0a5c2d97e38: healthy\nnoise\n2   ready  41 GiB\n"
        self.assertIsNone(
            pages.missing_line("cluster 9e4d610c76e440b6: healthy\n\n1 ready …", printed))
        self.assertEqual(pages.missing_line("1 down …", printed), "1 down …")
        self.assertEqual(pages.missing_line("noise\ncluster …", printed), "cluster …")
        self.assertIsNone(pages.missing_line("1 key, 1 more node", "2 keys, 0 more nodes"))
        self.assertEqual(pages.missing_line("1 s", "1 ms"), "1 s")

    def test_AContinuedBlock_JoinsTheScriptBeforeIt(self) -> None:
        blocks = (("run: cluster", "a"), ("not run: it needs Docker", "b"),
                  ("run: continued", "c"), ("run", "d"))
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            (root / "page.md").write_text(
                "".join(f"<!-- {mark} -->\n```sh\n{text}\n```\n" for mark, text in blocks))
            scripts = pages.scripts_of("page.md", "run", root)
        self.assertEqual([(script.detail, script.text) for script in scripts],
                         [("cluster", "a\nc\n"), ("", "d\n")])


if __name__ == "__main__":
    unittest.main()
