#!/usr/bin/env python3
"""What kvbench takes and refuses: headers, YCSB's files, the keys of others, and huge inputs."""

import collections
import json
import pathlib
import resource
import subprocess
import sys
import tempfile
import unittest

from fake_door import DoorTest, run

KVBENCH = sys.argv.pop(1)
SECRET = "c2VjcmV0"


class Bench(DoorTest):
    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def bench(self, *arguments, status=0):
        got, out, self.said = run(KVBENCH, "--endpoints", self.door.url, "--warmup", "0",
                                  "--output", "json", *arguments)
        self.assertEqual(got, status, self.said)
        self.assertNotIn(SECRET, out.decode() + self.said)
        return json.loads(out) if status == 0 else None


class Headers(Bench):
    def test_every_request_has_them_and_no_output_does(self):
        page = self.folder / "run.html"
        self.bench("--workload", "mixed", "--keys", "5", "--ops", "20", "--clients", "2",
                   "--prefix", "-H/", "--cleanup", "--report", str(page), "--token", "mine",
                   "--header", f"Authorization: Basic {SECRET}", "-H", " X-List :a, b:c\r\n",
                   "--header=host: store.example", "-HX-Short: 1")
        self.assertIn("and not the token", self.said)
        self.assertNotIn(SECRET, page.read_text())
        kinds = {(method, path.partition("/k0")[0]) for method, path, _, _ in self.door.requests}
        self.assertLessEqual({("GET", "/metrics"), ("GET", "/v1/kv/-H"), ("PUT", "/v1/kv/-H"),
                              ("DELETE", "/v1/kv/-H")}, kinds)
        wanted = {"Authorization": f"Basic {SECRET}", "X-List": "a, b:c", "X-Short": "1",
                  "Host": "store.example"}
        for _, path, headers, _ in self.door.requests:
            self.assertEqual({name: headers.get(name) for name in wanted}, wanted, path)

    def test_what_would_break_a_request_is_refused_without_its_value(self):
        for words in ([SECRET], [f": {SECRET}"], [f"Two words: {SECRET}"], [], ["--ops", "1"],
                      ["Authorization:", SECRET], [f"A: {SECRET}\r\nB: 1"], ["content-length: 5"],
                      ["A:Basic", SECRET], ["Host: a", "-H", "Host: b"], ["A: " + "x" * 70_000]):
            self.bench("--header", *words, status=2)
            self.assertIn("--header", self.said)
        self.assertEqual(self.door.requests, [])
        status, _, said = run(KVBENCH, "--endpoints", f"embedded:{self.folder}", "-H", "A: 1")
        self.assertEqual((status, "needs HTTP endpoints" in said), (2, True))


class Properties(Bench):
    aside = ("/metrics", "/v1/cluster")

    def file(self, text, encoding="utf-8"):
        path = self.folder / f"workload{len(list(self.folder.iterdir()))}"
        path.write_text(text, encoding=encoding, newline="\r\n")
        return str(path)

    def test_a_file_gives_the_mix_the_records_and_the_load(self):
        text = ("recordcount=30\n# a comment \\\n  operationcount = 600 \n! another\n\n"
                "workload=site.ycsb.workloads.\\\n    CoreWorkload\nreadproportion: 0.6\n"
                "updateproportion 0.2\nrequestdistribution=zipfian\nfieldcount=3\nthreadcount=2\n"
                f"readallfields=true\ninsertorder=hashed\ndb.passwd={SECRET}\n")
        for encoding in ("utf-8-sig", "utf-16"):
            self.door.requests.clear()
            report = self.bench("-P", self.file(text, encoding))
            settings = report["settings"]
            self.assertEqual((report["ops"], report["clients"], settings["keys"],
                              settings["value_size"], settings["distribution"]),
                             (600, 2, 30, 300, "zipfian"))
            self.assertEqual(settings["mix"], "75.0 % get, 25.0 % put")
            methods = collections.Counter(request[0] for request in self.door.requests[-600:])
            self.assertAlmostEqual(methods["GET"], 450, delta=40)
            self.assertEqual([line.split()[-4] for line in self.said.splitlines()
                              if "cannot honour" in line], ["db.passwd,", "insertorder,"])

    def test_a_file_of_go_ycsb_runs_and_its_threads_are_not_mistaken(self):
        report = self.bench("-P", self.file("workload=core\nrecordcount=5\noperationcount=30"),
                            "--threads", "2")
        self.assertEqual(report["ops"], 30)
        self.assertIn("YCSB's threads are --clients", self.said)

    def test_later_files_beat_earlier_ones_and_flags_beat_them_all(self):
        report = self.bench("-p", "fieldlength=2", "-P", self.file("recordcount=9\nfieldlength=7"),
                            "--properties", self.file("recordcount=8\noperationcount=900"),
                            "--ops", "10", "--clients", "1")
        self.assertEqual((report["settings"]["keys"], report["settings"]["value_size"],
                          report["ops"]), (8, 20, 10))
        self.assertIn("95.0 % get, 5.0 % put", self.said)
        self.assertIn("--ops takes the place of the property operationcount", self.said)

    def test_the_time_limit_ends_a_run_before_its_count(self):
        report = self.bench("-P", self.file(
            "recordcount=5\noperationcount=1000000\nmaxexecutiontime=1\ntarget=20\nthreadcount=2"))
        self.assertEqual((report["ops"], report.get("not_sent", 0)), (20, 0))

    def test_what_would_change_the_mix_is_refused_by_its_name(self):
        for line in ("deleteproportion=0.1", "readProportion=0.5", "readproportion=half",
                     "insertproportion=0.0001", "requestdistribution=hotspot", "recordcount=-1",
                     "workload=site.ycsb.workloads.TimeSeriesWorkload", "fieldlength=1e3",
                     "scanlengthdistribution=zipfian\nscanproportion=1", "threadcount=0",
                     "readproportion=0\nupdateproportion=0"):
            self.bench("-P", self.file(line), status=2)
            self.assertRegex(self.said, f"the property {line.partition('=')[0]}:")
        for more in (["--workload", "get"], ["--reads", "90%"], ["-P", f"{self.folder}/absent"]):
            self.bench("-P", self.file("recordcount=5"), *more, status=2)
        self.bench("-P", self.file('{"keys": 5}'), status=2)
        self.assertEqual(self.door.requests, [])


class Keys(Bench):
    def few(self, *arguments, status=0):
        self.bench("--prefix", "b/", "--ops", "20", "--clients", "2", *arguments, status=status)

    def test_a_key_of_somebody_else_is_neither_overwritten_nor_cleaned_up(self):
        for target in ("cairn", "etcd"):
            for value in (b"mine", b"", b"0123456789abcdef"):
                self.door.items.clear()
                self.few("--keys", "10", "--target", target)
                self.door.items[b"b/k000000000000007"] = value
                before = dict(self.door.items)
                for work in (["--keys", "10", "--workload", "get"], ["--fill", "1M"],
                             ["--keys", "10", "--no-load"],
                             ["--keys", "5", "--workload", "ycsb-d", "--no-load"]):
                    self.bench("--prefix", "b/", "--cleanup", "--target", target, *work, status=2)
                    self.assertRegex(self.said, "error: .*b/k000000000000007.*--prefix")
                    self.assertEqual(self.door.items, before)

    def test_what_a_run_leaves_alone_does_not_stop_it(self):
        theirs = {b"b/k000000000000007": b"mine", b"b/k000000000000003x": b"mine"}
        self.door.items.update(theirs)
        self.few("--keys", "7")
        self.few("--keys", "10", "--workload", "get", "--no-load", "--cleanup")
        self.few("--keys", "10", "--workload", "ycsb-d", "--no-load", "--warmup", "100ms")
        self.assertLessEqual(theirs.items(), self.door.items.items())
        self.few("--keys", "10", "--overwrite")
        self.assertNotEqual(self.door.items[b"b/k000000000000007"], b"mine")

    def test_it_knows_its_own_values_whatever_their_size_seed_and_stamp(self):
        self.bench("--prefix", "b/", "--fill", "2k", "--clients", "2")
        for seed, flags in enumerate((["1"], ["3"], ["18", "--verify"], ["300", "--verify"],
                                      ["16", "--verify"], ["16"], ["5"])):
            self.few("--keys", "5", "--seed", str(seed), "--value-size", *flags)

    def test_keys_that_cannot_be_read_are_not_written(self):
        self.door.answers["/v1/kv"] = {"items": [], "next": None, "filtered": True}
        self.few(status=1)
        self.assertIn("--overwrite", self.said)
        self.assertEqual(self.door.items, {})


class Limits(Bench):
    def capped(self, *arguments):
        """Returns the status and the last message of a kvbench that has 500 MB."""
        def start(*words):
            return subprocess.run(
                [KVBENCH, *words], capture_output=True, text=True, timeout=60, env={},
                preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (500_000_000,) * 2))
        if start("--version").returncode != 0:
            self.skipTest("a sanitizer needs more address space")
        done = start(*arguments)
        return done.returncode, done.stderr.splitlines()[-1]

    def test_a_huge_file_is_refused(self):
        other = self.folder / "other.json"
        other.write_text('{"samples":[' + "1," * 30_000_000 + "1]}")
        for words in (["compare", other, other], ["compare", "/dev/zero", other], ["-P", other],
                      ["--endpoints", self.door.url, "--token-file", "/dev/zero"]):
            status, said = self.capped(*words)
            self.assertEqual(status, 2, said)
            self.assertRegex(said, "^error: .* more than ")

    def test_a_load_beyond_the_memory_ends_with_a_message(self):
        for flags, expected in ((["--clients", "100000", "--pipeline", "1024"], 2),
                                (["--value-size", "8M"], 1)):
            status, said = self.capped("--endpoints", self.door.url, *flags)
            self.assertEqual(status, expected, said)
            self.assertRegex(said, f"^error: .*{flags[0]}")


if __name__ == "__main__":
    unittest.main()
