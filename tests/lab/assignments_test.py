#!/usr/bin/env python3
"""tools/learn passes the reference solutions, and fails the skeletons and typical mistakes.

CAIRN_BIN names the folder with kvlab.
"""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import wrong_solutions

ROOT = pathlib.Path(__file__).resolve().parents[2]
SOLUTIONS = ROOT / "tools/lab/assignments/solutions"
LEARN = str(ROOT / "tools/learn")
os.environ["CAIRN_BIN"] = os.path.abspath(os.environ["CAIRN_BIN"])


class InAFolder(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_here(self, *command: str, wrong: str = "") -> tuple[int, str]:
        ran = subprocess.run(command, cwd=self.folder, env={**os.environ, "WRONG": wrong},
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                             timeout=240, check=False)
        return ran.returncode, ran.stdout


class Cases:
    """What is tested of each assignment."""
    name: str
    skeleton_breaks: str

    def reference(self) -> pathlib.Path:
        return SOLUTIONS / f"{self.name.replace('-', '_')}.cc"

    def test_Skeleton_FailsEveryPart_AndItsPageListsThem(self) -> None:
        self.assertEqual(self.run_here(LEARN, "start", self.name, "mine.cc")[0], 0)
        status, said = self.run_here(LEARN, "grade", "mine.cc")
        self.assertEqual(status, 1, said)
        self.assertRegex(said, rf"Assignment {self.name}, .*\n.*\n  seed 1: {self.skeleton_breaks}")
        self.assertRegex(said, r"\n0 of \d parts passed\n$")
        page = (ROOT / f"docs/lessons/assignment-{self.name}.md").read_text()
        self.assertEqual(re.findall(r"(?m)^\| `([a-z-]+)` \|", page.split("| part |")[1]),
                         re.findall(r"(?m)^([a-z-]+): .*\n  seed ", said))
        # The command that the grader suggests shows the same verdict, and writes a page.
        advice = re.findall(r"To see why: (.*)", said)[0]
        status, shown = self.run_here("sh", "-c", advice)
        self.assertEqual(status, 1, shown)
        self.assertIn(f"{self.skeleton_breaks} is broken", shown)
        self.assertIn("./mine calm", (self.folder / "run.html").read_text())

    def test_ReferenceSolution_PassesEveryPart(self) -> None:
        shutil.copy(self.reference(), self.folder / "mine.cc")
        status, said = self.run_here(LEARN, "grade", "mine.cc")
        self.assertEqual(status, 0, said)
        self.assertRegex(said, r"(?s)Assignment .*\n(\d) of \1 parts passed\n$")

    def test_TypicalMistakes_FailTheirPart_ForTheirReason(self) -> None:
        mistakes = wrong_solutions.BY_ASSIGNMENT[self.name]
        source = wrong_solutions.planted(self.reference().read_text(), mistakes)
        (self.folder / "wrong.cc").write_text(source)
        compiler = f"{os.environ['CAIRN_BIN']}/kvlab-compile"
        status, said = self.run_here(compiler, "wrong.cc", "wrong")
        self.assertEqual(status, 0, said)
        for mistake in mistakes:
            with self.subTest(mistake.name):
                self.check_mistake(mistake)

    def check_mistake(self, mistake: wrong_solutions.Wrong) -> None:
        if mistake.name in ("bad-pointer", "exits"):  # The grader outlives these, and goes on.
            status, said = self.run_here("./wrong", wrong=mistake.name)
            self.assertIn("0 of 7 parts passed", said)
        else:
            status, said = self.run_here("./wrong", mistake.part, "--until-broken",
                                         "--seeds", "1..100", wrong=mistake.name)
        self.assertEqual(status, 1, said)
        self.assertRegex(said, mistake.verdict)


class PrimaryBackup(Cases, InAFolder):
    name, skeleton_breaks = "primary-backup", "PROGRESS"


class Register(Cases, InAFolder):
    name, skeleton_breaks = "register", "PROGRESS"


class Election(Cases, InAFolder):
    name, skeleton_breaks = "election", "ELECTED"


class CommandLine(InAFolder):
    def test_WhatCannotBeDone_IsRefusedWithAdvice(self) -> None:
        (self.folder / "mine.cc").write_text("my work")
        for arguments, words in ((("start", "register", "mine.cc"), "exists already"),
                                 (("start", "paxos", "new.cc"), "primary-backup, register"),
                                 (("start", "register"), "usage"),
                                 (("start", "register", "new.txt"), "ends in .cc"),
                                 (("grade", "gone.cc"), "tools/learn start"),
                                 (("grade", "mine.txt"), "ends in .cc"),
                                 (("grade", "mine.cc"), "does not compile")):
            status, said = self.run_here(LEARN, *arguments)
            self.assertEqual(status, 2, said)
            self.assertIn(words, said)
        self.assertEqual((self.folder / "mine.cc").read_text(), "my work")


if __name__ == "__main__":
    unittest.main()
