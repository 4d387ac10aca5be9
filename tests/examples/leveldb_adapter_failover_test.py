#!/usr/bin/env python3
"""Three copies of a LevelDB program hand out no number twice, through kills and pauses."""

import collections
import os
import pathlib
import signal
import subprocess
import tempfile
import unittest

from cluster import BIN, free_ports, memory_directory, wait_until

COUNTER = os.path.join(BIN, "leveldb_adapter_counter")
LOST_THE_LOCK = 3


class Standbys(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(
            self.enterContext(tempfile.TemporaryDirectory(dir=memory_directory())))
        self.peers = [f"127.0.0.1:{port}" for port in free_ports(3)]
        self.copies = {}

    def start(self, name):
        with open(self.home / f"{name}.out", "a") as out:
            self.copies[name] = self.enterContext(
                subprocess.Popen([COUNTER, name, self.home / name, *self.peers], stdout=out))
        self.addCleanup(self.copies[name].kill)

    def numbers(self, name):
        return [int(line) for line in (self.home / f"{name}.out").read_text().split("\n")[:-1]]

    def working_copy(self):
        """Waits until one hands out numbers. Like systemd, it restarts those that have ended."""
        before = {name: len(self.numbers(name)) for name in self.copies}

        def look():
            for name, copy in self.copies.items():
                if copy.poll() is not None:
                    self.assertIn(copy.returncode, (LOST_THE_LOCK, -signal.SIGKILL))
                    self.start(name)
                elif len(self.numbers(name)) > before[name] + 20:
                    return name
            return None
        return wait_until(look, 60, "a copy works")

    def test_no_number_is_handed_out_twice(self):
        for name in "123":
            self.start(name)
        for _ in range(2):
            self.copies[self.working_copy()].kill()
            paused = self.copies[self.working_copy()]
            paused.send_signal(signal.SIGSTOP)
            self.working_copy()
            paused.send_signal(signal.SIGCONT)
            self.assertEqual(paused.wait(60), LOST_THE_LOCK)
        self.working_copy()
        counts = collections.Counter(n for name in self.copies for n in self.numbers(name))
        self.assertEqual([number for number, count in counts.items() if count > 1], [])

    def test_a_comparator_is_refused_and_leaves_no_store(self):
        done = subprocess.run([COUNTER, "1", self.home / "1"], capture_output=True, text=True,
                              timeout=60)
        self.assertRegex(done.stderr, "^Not implemented: .* comparator")
        self.assertFalse((self.home / "1").exists())


if __name__ == "__main__":
    unittest.main()
