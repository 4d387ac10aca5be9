#!/usr/bin/env python3
"""Three copies of a LevelDB program hand out no number twice, through kills and pauses."""

import collections
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import unittest

from cluster import BIN, free_ports, memory_directory, wait_until

COUNTER = os.path.join(BIN, "leveldb_adapter_counter")
LOST_THE_LOCK = 3
ROOT = pathlib.Path(__file__).resolve().parents[2]


class Standbys(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(
            self.enterContext(tempfile.TemporaryDirectory(dir=memory_directory())))
        self.peers = [f"127.0.0.1:{port}" for port in free_ports(3)]
        self.copies = {}

    def start(self, name):
        with (open(self.home / f"{name}.out", "a") as out,
              open(self.home / f"{name}.err", "w") as err):
            self.copies[name] = self.enterContext(subprocess.Popen(
                [COUNTER, name, self.home / name, *self.peers], stdout=out, stderr=err))
        self.addCleanup(self.copies[name].kill)

    def move_in(self, name, last):
        subprocess.run([COUNTER, name, self.home / name, "--from", str(last)], check=True,
                       timeout=60)

    def await_report(self, name, text):
        wait_until(lambda: text in (self.home / f"{name}.err").read_text(), 60,
                   f"copy {name} reports '{text}'")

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

    def test_a_database_that_was_moved_in_survives_the_loss_of_its_first_disk(self):
        manual = (ROOT / "docs/from-leveldb.md").read_text()
        recipe = re.search(r"^leveldb::Status copy_all.*?^}", manual, re.M | re.S).group()
        self.assertIn(recipe, (ROOT / "tests/examples/leveldb_adapter_counter.cc").read_text())
        self.move_in("1", 1000)
        self.start("1")
        self.await_report("1", "node 2 is not connected")
        self.assertEqual(self.working_copy(), "1")
        self.start("2")
        self.start("3")
        self.await_report("1", "replicas: OK")
        first = self.copies.pop("1")
        first.kill()
        first.wait()
        shutil.rmtree(self.home / "1")
        handed_out = self.numbers("1")
        self.assertEqual(handed_out[0], 1001)
        self.assertGreater(self.numbers(self.working_copy())[0], handed_out[-1])

    def test_a_mistyped_address_is_corrected_by_the_next_start(self):
        self.move_in("1", 1000)
        right, self.peers = self.peers, [*self.peers[:2], f"127.0.0.1:{free_ports(1)[0]}"]
        self.start("1")
        self.copies[self.working_copy()].kill()
        self.copies["1"].wait()
        self.peers = right
        for name in "123":
            self.start(name)
        self.await_report("1", "replicas: OK")

    def test_a_second_directory_with_data_is_refused_and_keeps_them(self):
        # A sync on a real disk leaves time between recording the members and dialling them.
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.move_in("1", 1000)
        self.move_in("2", 5_000_000)
        # The second time, the refused copy has members of its own, which never joined.
        for working, refused, causes in (
                ("1", "2", ["node 1 counts this node as a member"]),
                ("2", "1", ["node 2 at 127.0.0.1:", "belongs to another cluster"])):
            self.start(working)
            self.working_copy()
            self.start(refused)
            self.assertEqual(self.copies.pop(refused).wait(60), 1)
            for cause in causes:
                self.await_report(refused, cause)
            self.copies[working].kill()
            self.copies.pop(working).wait()
        self.assertEqual([self.numbers(name)[0] for name in "12"], [1001, 5_000_001])

    def test_a_first_start_says_which_copy_is_missing(self):
        self.start("1")
        self.start("2")
        self.await_report("1", "waiting for the lock {db}; the cluster is not bootstrapped yet")
        self.await_report("1", self.peers[2])

    def test_a_comparator_is_refused_and_leaves_no_store(self):
        done = subprocess.run([COUNTER, "1", self.home / "1"], capture_output=True, text=True,
                              timeout=60)
        self.assertRegex(done.stderr, "^Not implemented: .* comparator")
        self.assertFalse((self.home / "1").exists())


if __name__ == "__main__":
    unittest.main()
