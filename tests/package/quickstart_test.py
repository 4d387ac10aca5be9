"""What the quickstart does with its data, in a network of its own. SKIPPED without root.

usage: quickstart_test.py ON|OFF [TEST...]    whether kvd has the etcd API
"""
import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

from root import TIME_SCALE, enter_own_namespaces, wait_until

DEV = pathlib.Path(__file__).resolve().parents[2] / "tools/dev"
needs_etcd = unittest.skipUnless(sys.argv[1] == "ON", "kvd lacks the etcd API")


@unittest.skipUnless(os.geteuid() == 0, "only root may have a network of its own")
class Quickstart(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        top = self.dir / "my cairn"
        (top / "lib").mkdir(parents=True)
        (top / "bin").symlink_to(os.path.abspath(os.environ["CAIRN_BIN"]))
        shutil.copy(DEV / "three_nodes.sh", top / "lib")
        self.script = shutil.copy(DEV / "tarball/quickstart", top)
        self.output = self.dir / "output"

    def shell(self, command, status=0):
        done = subprocess.run(["bash", "-c", command], cwd=self.dir, capture_output=True, text=True,
                              env={"PATH": os.environ["PATH"]}, timeout=120 * TIME_SCALE)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def kvctl(self, words):
        return self.shell(f"'my cairn/bin/kvctl' {words}")

    @contextlib.contextmanager
    def running(self, *options):
        said = self.output.read_text
        with self.output.open("w") as file, subprocess.Popen(
                [self.script, *options], cwd=self.dir, stdout=file, stderr=file) as script:
            try:
                wait_until(lambda: "Ctrl-C" in said() or script.poll() is not None, 90, said)
                self.assertIsNone(script.poll(), said())
                yield said()
            finally:
                script.terminate()

    def test_AFreshStart_SaysSoTwice_AndLeavesKeptDataAlone(self):
        with self.running("--keep"):
            self.kvctl("put hello/1 precious")
            token = self.kvctl("auth init 2>/dev/null").strip()
        with self.running() as at_start:
            self.assertNotIn("precious", self.kvctl("get hello/1"))
            self.shell(re.search(r"Try: (.*)", at_start)[1])
        for said in (at_start, self.output.read_text().removeprefix(at_start)):
            self.assertRegex(said, "fresh.*--keep")
        with self.running("--keep"):
            (self.dir / "token").write_text(token)
            self.assertIn("precious", self.kvctl("--token-file token get hello/1"))

    @needs_etcd
    def test_TheEtcdApi_IsServed_AlsoFromKeptData(self):
        with self.running("--etcd", "--keep"):
            self.kvctl("put hello/1 1")
        with self.running("--keep", "--etcd") as said:
            self.assertIn('"value":"MQ=="', self.shell(re.search(r"\$ (curl .*/v3/.*)", said)[1]))
        self.assertIn("SUCCESS", self.shell(f"'{self.script}' --keep --exit"))

    @needs_etcd
    def test_KeptDataOfEightPartitions_AreRefusedForEtcd_AndStay(self):
        with self.running("--keep"):
            self.kvctl("put mine precious")
        self.assertIn("the kept data have 8 partitions",
                      self.shell(f"'{self.script}' --keep --etcd --exit", 1))
        with self.running("--keep"):
            self.assertIn("precious", self.kvctl("get mine"))

    def test_AFirstStart_InterruptedBeforeTheFounding_StillGetsEightPartitions(self):
        programs = self.dir / "my cairn/bin"
        real = programs.rename(self.dir / "real")
        programs.mkdir()
        (programs / "kvd").write_text(  # Only node 1 comes up.
            f'#!/bin/sh\n[ "$2" = 1 ] && exec "{real}/kvd" "$@"\nexec sleep 600\n')
        (programs / "kvd").chmod(0o755)
        with subprocess.Popen([self.script, "--keep"], stdout=subprocess.DEVNULL) as script:
            try:
                wait_until((self.dir / "my cairn/quickstart-kept/node1").exists, 30,
                           lambda: "node 1 makes its folder")
            finally:
                script.terminate()
        shutil.rmtree(programs)
        real.rename(programs)
        with self.running("--keep"):
            self.assertEqual(self.shell("curl -s 127.0.0.1:8001/v1/cluster").count('"wanted":'), 8)

    def test_AMisspeltOption_StartsNothing(self):
        self.assertIn("'--kepp'", self.shell(f"'{self.script}' --exit --kepp", 2))


if __name__ == "__main__":
    enter_own_namespaces()
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]], verbosity=2)
