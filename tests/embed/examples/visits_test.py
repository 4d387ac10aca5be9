#!/usr/bin/env python3
"""Follows docs/growing.md with real processes, and checks that its code is that of the example.

usage: visits_test.py VISITS KVCTL
"""

import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tests/process"))
from cluster import free_ports, wait_until  # noqa: E402

VISITS, KVCTL = (os.path.abspath(sys.argv.pop(1)) for _ in range(2))


class Growing(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        addresses = [f"127.0.0.1:{port}" for port in free_ports(8)]
        self.http, self.peers, self.fourth_peer = addresses[:4], addresses[4:7], addresses[7]

    def start(self, node, *peers):
        with open(self.folder / f"log{node}", "w") as log:
            process = self.enterContext(subprocess.Popen(
                [VISITS, str(node), self.http[node - 1], *peers], cwd=self.folder, stdout=log,
                stderr=log))
        self.addCleanup(process.kill)
        return process

    def log(self, node):
        return (self.folder / f"log{node}").read_text()

    def await_serving(self, *nodes):
        for node in nodes:
            wait_until(lambda: f"node {node} serves" in self.log(node), 60, f"node {node} serves")
            self.assertNotIn("missing", self.log(node))

    def kvctl(self, node, *words):
        return subprocess.run([KVCTL, "--endpoints", self.http[node - 1], *words], text=True,
                              cwd=self.folder, capture_output=True, check=False)

    def report(self, node):
        return self.kvctl(node, "get", "report", "--output", "raw").stdout

    def test_OneNode_GrowsToThree_AndSurvivesTheLossOfItsReporter(self):
        alone = self.start(1)
        self.await_serving(1)
        for command in ("status", "compact"):
            ran = self.kvctl(1, command)
            self.assertEqual(ran.returncode, 0, ran.stdout + ran.stderr)
        alone.send_signal(signal.SIGUSR1)
        wait_until((self.folder / "visits.cairn").exists, 10, "the backup")
        self.assertEqual(self.kvctl(1, "verify", "visits.cairn").returncode, 0)
        alone.terminate()
        self.assertEqual(alone.wait(), 0)

        nodes = {1: self.start(1, *self.peers)}
        wait_until(lambda: "Options::cluster is not in effect" in self.log(1), 30, "the warning")
        nodes |= {node: self.start(node, *self.peers) for node in (2, 3)}
        self.await_serving(1, 2, 3)
        wait_until(lambda: self.kvctl(2, "status").returncode == 0, 10, "a healthy status")
        self.assertEqual(self.kvctl(3, "compact").returncode, 0)

        reporter = int(wait_until(lambda: re.match(r"4 visits, says node (\d)", self.report(2)),
                                  10, "a report of all visits")[1])
        nodes[reporter].kill()
        other = reporter % 3 + 1
        wait_until(lambda: re.match(f"4 visits, says node [^{reporter}]", self.report(other)),
                   30, "another node reports")
        nodes[reporter] = self.start(reporter, *self.peers)
        self.await_serving(reporter)

        nodes[1].terminate()
        self.assertEqual(nodes[1].wait(), 0)
        for node in (1, 4):
            self.start(node, *self.peers, self.fourth_peer)
        self.await_serving(1, 4)

    def test_ANodeThatWaitsToJoin_StopsAtASignal(self):
        waiting = self.start(2, *self.peers)
        wait_until(lambda: self.log(2), 30, "a line in the log")
        waiting.terminate()
        self.assertEqual(waiting.wait(30), 0)

    def test_TheCodeOnThePage_IsInTheExample(self):
        def words(text):
            return " ".join(text.split())
        example = words("".join(map(pathlib.Path.read_text,
                                    (ROOT / "tools/examples/visits").iterdir())))
        page = (ROOT / "docs/growing.md").read_text()
        blocks = re.findall(r"^```(?:cpp|cmake)\n(.*?)^```", page, re.M | re.S)
        self.assertGreater(len(blocks), 5)
        self.assertEqual([block for block in blocks if words(block) not in example], [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
