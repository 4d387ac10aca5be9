"""A seed of the simulator is the same run on Windows as on Linux.

If one differs, compare the traces of `kvsim --trace FILE` and of `run_seed.exe PROFILE SEED FILE`.
"""
import os
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

from cluster import BIN
from wine import ROOT, run, wine

sys.path.append(str(ROOT / "tests/sim"))
import same_hash  # noqa: E402

KVSIM = os.path.join(BIN, "kvsim")


def last_lines(case):
    profile, seed = case
    commands = ([KVSIM, "--profile", profile, "--seed", seed], wine("run_seed.exe", profile, seed))
    return ["".join(run(command).stdout.splitlines()[-1:]) for command in commands]


class Seeds(unittest.TestCase):
    def test_one_of_each_profile_has_the_same_trace(self):
        profiles = set(run([KVSIM, "--list-profiles"]).stdout.split()) - {"hours"}
        self.assertGreater(len(profiles), 50)
        cases = [(profile, "1") for profile in sorted(profiles)] + same_hash.RUNS + same_hash.MORE
        with ThreadPoolExecutor(os.cpu_count()) as pool:
            for case, (linux, windows) in zip(cases, pool.map(last_lines, cases)):
                print(case[0], linux, flush=True)
                with self.subTest(case):
                    self.assertRegex(linux, r"trace-hash=\w+ ok$")
                    self.assertEqual(windows, linux)


if __name__ == "__main__":
    unittest.main()
