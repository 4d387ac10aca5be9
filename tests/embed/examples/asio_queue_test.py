#!/usr/bin/env python3
"""Kills and stops the example asio_queue while it works.

usage: asio_queue_test.py ASIO_QUEUE
"""

import signal
import subprocess
import sys
import tempfile
import unittest

PROGRAM = sys.argv.pop(1)


class Queue(unittest.TestCase):
    def run_until(self, text: str, ending: int, *arguments: str) -> tuple[int, str]:
        """Sends a signal once a line has the text. Returns the status and the further output."""
        with subprocess.Popen([PROGRAM, *arguments], stdout=subprocess.PIPE, text=True) as process:
            assert process.stdout
            self.assertTrue(any(text in line for line in process.stdout), text)
            process.send_signal(ending)
            rest = process.stdout.read()
            return process.wait(), rest

    def test_EachJob_IsBookedOnce_ThroughKills(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        jobs = [folder] + ["Ann Lee", "7"] * 10
        for _ in range(2):
            self.run_until("owes", signal.SIGKILL, *jobs)
        status, rest = self.run_until("Ann Lee owes 210", signal.SIGTERM, *jobs)
        self.assertEqual((status, rest.splitlines()[-1]), (0, "stopped with 0 jobs left"))
        self.assertNotIn("owes 217", rest)


if __name__ == "__main__":
    unittest.main(verbosity=2)
