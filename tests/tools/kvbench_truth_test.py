#!/usr/bin/env python3
"""No verdict of kvbench is better than its run, and a run that ends early keeps its result."""

import csv
import io
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import threading
import unittest
import zlib

from fake_door import DoorTest, run

KVBENCH = sys.argv.pop(1)
OVERLOADED = (429, "overloaded", True, "no")


class Bench(DoorTest):
    aside = ("/metrics", "/v1/cluster")

    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.page = self.folder / "run.html"

    def command(self, *arguments):
        return [KVBENCH, "--endpoints", self.door.url, "--clients", "2", "--warmup", "0",
                "--no-load", "--overwrite", "--report", str(self.page), *arguments]

    def start(self, *arguments):
        process = self.enterContext(subprocess.Popen(
            self.command(*arguments), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
            env={}))
        self.addCleanup(process.kill)
        return process

    def bench(self, *arguments, status=0):
        got, out, self.said = run(*self.command(*arguments))
        self.assertEqual(got, status, self.said)
        return out.decode()

    def report(self, *arguments, status=0):
        return json.loads(self.bench("--output", "json", *arguments, status=status))

    def serve_metrics(self, page):
        serve = self.door.serve

        def with_metrics(handler, body):
            if handler.path != "/metrics":
                return serve(handler, body)
            return self.door.answer(handler, 200, page().encode(), "text/plain")
        self.door.serve = with_metrics


class Verdicts(Bench):
    def test_a_rate_that_was_refused_is_called_missed_in_every_form(self):
        self.serve_metrics(lambda: "process_cpu_seconds_total 1\n")
        for output in ("table", "json", "csv"):
            self.door.script = ["ok"] * 4 + [OVERLOADED] * 40
            out = self.bench("--rate", "20", "--duration", "2200ms", "--output", output, status=1)
            for form in (out, self.page.read_text()):
                self.assertRegex(form, "the offered rate was missed.*40 of 44 operations failed "
                                       "with overloaded")
                self.assertNotIn("offered rate is below", form)

    def test_a_low_rate_is_not_overstated(self):
        for rate, least in (("1", 2), ("0.2", 5)):
            out = self.bench("--rate", rate, "--duration", "2s")
            seconds, done, offered = re.search(
                r"([\d.]+) s: \d+ ops, ([\d.]+) a second.*offered were ([\d.]+) ", out).groups()
            self.assertEqual(offered, rate)
            self.assertGreaterEqual(float(seconds), least)
            self.assertTrue(0 < float(done) <= float(rate), out)

    def test_what_was_never_sent_fails_the_clauses(self):
        flood = ("--rate", "2000000", "--duration", "200ms")
        for clause in ("errors=0", "error-rate<1%", "p50<1h"):
            out = self.bench(*flood, "--slo", clause, "--output", "csv", status=1)
            row, = csv.DictReader(io.StringIO(out))
            self.assertEqual(float(row["offered_per_second"]), 2e6)
            self.assertEqual(int(row["ops"]) + int(row["not_sent"]), 400_000)
            self.assertRegex(row["failure"], f"not met: {clause} .*never sent")

    def test_a_closed_loop_points_to_its_gap_and_to_the_open_loop(self):
        serve, goes_on = self.door.serve, threading.Event()

        def with_a_stop(handler, body):
            if handler.command == "PUT" and len(self.door.requests) == 100:
                goes_on.wait(30)
            serve(handler, body)
        self.door.serve = with_a_stop
        process = self.start("--ops", "500", "--clients", "1")
        self.assertTrue(any(", 0 a second" in line for line in process.stderr))
        goes_on.set()
        out = process.communicate(timeout=60)[0]
        self.assertRegex(out, r"warning: .* gap of [\d.]+ m?s .*--rate")

    def test_errors_of_a_run_that_is_not_shown_are_told(self):
        self.door.script = [OVERLOADED] * 20
        report = self.report("--ops", "20", "--runs", "3", status=1)
        self.assertEqual(report["errors"], 0)
        self.assertIn("in run 1, which is not shown, 20 of 20 operations failed with overloaded",
                      report["warnings"])

    def test_gets_that_find_nothing_are_told(self):
        self.assertIn("20 gets found no key", self.bench("--workload", "get", "--ops", "20"))

    def compare(self, a, b):
        """Compares two files as 0.4.0 wrote them."""
        for name, (rate, more) in (("a", a), ("b", b)):
            runs = [{"ops_per_second": rate + i, "latency_us": {"p99": 10}} for i in range(5)]
            (self.folder / name).write_text(json.dumps(
                {"workload": "put", "latency_us": {}, "runs": runs, "ops": 900, "errors": 0,
                 "clients": 64, "settings": {"value_size": 256, "keys": 5}} | more))
        status, out, _ = run(KVBENCH, "compare", self.folder / "a", self.folder / "b")
        return status, out.decode()

    def test_compare_fails_for_more_errors(self):
        for more in ({"errors": 800}, {"not_sent": 800}):
            status, out = self.compare((10, {}), (40, more))
            self.assertEqual(status, 1, out)
            self.assertNotIn("better", out)
        self.assertEqual(self.compare((10, {"errors": 9}), (10, {"errors": 12}))[0], 0)
        self.assertEqual(self.compare((10, {"errors": 800}), (10, {}))[0], 0)

    def test_compare_trusts_no_p99_that_errors_flatter(self):
        def runs(rate, p99):
            return {"runs": [{"ops_per_second": rate, "latency_us": {"p99": p99}}] * 5}
        for a, b, expected, row in (
                ({"errors": 800}, runs(12, 50), 0, "p99.*not comparable"),
                ({"errors": 800}, runs(1, 50), 1, "ops a second.*worse"),
                ({"errors": 90, "ops": 90_000}, runs(12, 50) | {"ops": 90_000}, 1, "p99.*worse"),
                ({}, runs(0, 0) | {"errors": 900}, 1, "p99.* none .*too few samples")):
            status, out = self.compare((10, a), (10, b))
            self.assertEqual(status, expected, out)
            self.assertRegex(out, row)

    def test_compare_sees_in_three_runs_a_stall_that_their_seconds_hide(self):
        def result(*p99s_ms, seconds=9, ops=300):
            runs = [{"ops_per_second": ops, "latency_us": {"p99": 1000 * ms}} for ms in p99s_ms]
            return 10, {"runs": runs, "series": [{"ops": ops, "p99_us": 20_000}] * seconds}
        status, out = self.compare(result(19, 20, 21), result(500, 42, 510))
        self.assertEqual(status, 1, out)
        self.assertRegex(out, r"p99 \(runs\) +20.0 ms +500.0 ms .* worse")
        self.assertIn("p99 of each run of B: 500.0 ms, 42.0 ms, 510.0 ms\n", out)
        for b, expected in ((result(500, 41, 510), 0), (result(500, 510), 0), (result(1, 2, 3), 0),
                            (result(*[500] * 5), 1), (result(500, 500, 500, seconds=2), 1)):
            status, out = self.compare(result(19, 20, 21), b)
            self.assertEqual(status, expected, out)
            self.assertIn("too few runs", out)
            self.assertNotIn("too few answers", out)
        self.assertEqual(self.compare(result(1, 2, 3), result(1, 2, 3, seconds=2))[0], 2)
        self.assertIn("too few answers", self.compare(result(1, ops=30), result(1, ops=30))[1])
        self.assertNotIn("too few", self.compare((10, {}), (10, {}))[1])

    def test_a_target_that_rests_on_too_few_answers_is_told_but_met(self):
        out = self.bench("--ops", "150", "--slo", "p99<1m,p99.9<1m,error-rate<0.1%,errors=0")
        self.assertEqual(re.findall("too few answers for a verdict on (.*?): it needs 1000", out),
                         ["p99.9<1m", "error-rate<0.1%"])
        self.assertEqual(out.count("too few"), 2)

    def test_compare_names_the_settings_that_differ(self):
        other = {"clients": 2, "offered_per_second": 5, "settings": {"value_size": 9, "keys": 5}}
        self.assertEqual(self.compare((10, {}), (10, other))[1].split("settings differ:\n")[-1],
                         "  clients: 64 in A, 2 in B\n  rate: none in A, 5.0 in B\n"
                         "  value_size: 256 in A, 9 in B\n")
        self.assertNotIn("differ:", self.compare((10, {}), (10, {}))[1])


class LongRuns(Bench):
    def started(self, *arguments):
        """Returns the process once it has told its progress."""
        process = self.start("--duration", "10m", "--rate", "20", "--output", "json", *arguments)
        self.progress = next(line for line in process.stderr if line.startswith("run "))
        return process

    def test_ctrl_c_leaves_a_result_that_is_marked_and_claims_no_check(self):
        process = self.started("--verify")
        for _ in range(2):  # as timeout(1) does
            os.kill(process.pid, signal.SIGINT)
        report = json.loads(process.communicate(timeout=60)[0])
        self.assertEqual(process.returncode, 128 + signal.SIGINT)
        self.assertTrue(report["cut_short"])
        self.assertIn("--verify was not done", report["warnings"][0])
        self.assertNotIn("verify", report)
        self.assertGreater(report["ops"], 0)
        self.assertLessEqual(report["ops_per_second"], 20)
        self.assertLess(report.get("not_sent", 0), 1000, "the rest of ten minutes is not owed")
        self.assertIn('"cut_short":true', self.page.read_text())
        self.assertRegex(self.progress, r" a second, 0 errors, p99 .*, 9m\d+s left")

    def test_the_result_outlasts_the_server(self):
        process = self.started("--timeout", "500ms", "--slo", "rate>0")
        self.door.script = ["close"] * 1000
        self.door.stop()
        out = process.communicate(timeout=60)[0]
        self.assertEqual(process.returncode, 3)
        report = json.loads(out)
        self.assertTrue(report["cut_short"])
        self.assertIn(self.door.url, report["failure"])
        self.assertFalse(report["slo"][0]["met"])
        self.assertIn("so far, but the run was cut short", report["slo"][0]["found"])

    def test_a_part_of_a_run_is_no_sample_beside_whole_ones(self):
        serve, has_stopped, goes_on = self.door.serve, threading.Event(), threading.Event()

        def with_a_stop(handler, body):
            if handler.command == "PUT" and len(self.door.requests) == 45:
                has_stopped.set()
                goes_on.wait(30)
            serve(handler, body)
        self.door.serve = with_a_stop
        process = self.start("--ops", "20", "--runs", "5", "--clients", "1", "--output", "json")
        self.assertTrue(has_stopped.wait(30))
        process.send_signal(signal.SIGINT)
        self.assertTrue(any("stopping" in line for line in process.stderr))
        goes_on.set()
        report = json.loads(process.communicate(timeout=60)[0])
        self.assertEqual([one["ops"] for one in report["runs"]], [20, 20])
        self.assertIn("run 3 is left out", report["warnings"][0])

    def test_servers_are_followed_as_far_as_their_metrics_tell(self):
        def page():
            return (f"process_resident_memory_bytes {1 << 20}\ncairn_merge_backlog_bytes 2048\n"
                    f"cairn_wal_bytes_total {5000 + 100 * len(self.door.requests)}\n")
        self.serve_metrics(page)
        server, = self.report("--ops", "30")["servers"]
        self.assertEqual(server["series"][0]["log_written_bytes"], 0)
        self.assertEqual(server["series"][-1] | {"second": 0}, {
            "second": 0, "memory_bytes": 1 << 20, "merge_backlog_bytes": 2048,
            "log_written_bytes": 3000})
        out = self.bench("--rate", "10", "--duration", "1500ms")
        self.assertRegex(out, r"node 1 compaction backlog( +2\.0 KiB){6}\n")
        self.assertNotIn("database", out)

    def test_a_fill_writes_all_its_bytes_in_random_order_beside_a_reader(self):
        self.door.script = ["ok"] * 5 + [OVERLOADED] * 6
        report = self.report("--fill", "200k", "--value-size", "1008", "--slo", "errors=6")
        self.assertEqual(report["fill"]["bytes"], 200 * 1024)
        keys = list(self.door.items)
        self.assertEqual(sorted(keys), [b"k%015d" % number for number in range(200)])
        self.assertGreater(sum(a > b for a, b in zip(keys, keys[1:])), 60)
        values = b"".join(self.door.items.values())
        self.assertEqual(len(set(self.door.items.values())), 200)
        self.assertGreaterEqual(len(zlib.compress(values)), len(values))
        self.assertGreater(report["by_operation"]["get"]["ops"], 0)
        self.assertEqual(self.report("--fill", "20k", "--verify")["verify"]["lost"], 0)

    def test_a_fill_that_cannot_finish_fails_whatever_the_clauses_say(self):
        self.door.one = lambda handler, *_: self.door.problem(handler, *OVERLOADED)
        report = self.report("--fill", "1M", "--timeout", "1s", "--readers", "0",
                             "--slo", "rate>=0", status=1)
        self.assertIn("error: the fill has stopped", self.said)
        self.assertGreater(report["errors"], 2)
        self.assertLessEqual(report["errors"], 2 * 121, "each client pauses for 50 ms")


class ForPeople(Bench):
    def test_latencies_have_units_and_line_up(self):
        out = self.bench("--workload", "mixed", "--ops", "50")
        rows = [line for line in out.splitlines()
                if line.startswith(("latency ", "get ", "put ")) or line.endswith(" ops")]
        self.assertEqual((len(rows), len(set(map(len, rows)))), (4, 1), out)
        self.assertRegex(rows[1], r"^latency( +[\d.]+ [mu]?s){6} +50$")
        self.assertRegex(out, rf"\A\d{{4}}-\d\d-\d\dT[\d:]+Z, mixed on HTTP at {self.door.url}\n")

    def test_short_numbers_and_the_share_of_reads(self):
        report = self.report("--reads", "90%", "--ops", "0.5k", "--keys", "2k",
                             "--value-size", "1k")
        self.assertEqual((report["ops"], report["settings"]["keys"]), (500, 2000))
        self.assertEqual({len(value) for value in self.door.items.values()}, {1024})
        self.assertAlmostEqual(report["by_operation"]["get"]["ops"], 450, delta=25)
        for wrong in (["--reads", "0.9"], ["--reads", "101"], ["--keys", "1.000"], ["--keys", "0"],
                      ["--reads", "50", "--workload", "put"], ["--value-size", "9M"],
                      ["--fill", "1M", "--keys", "5"], ["--readers", "2"], ["--ops", "k"]):
            self.bench(*wrong, status=2)

    def test_the_help_begins_with_the_main_flags(self):
        first = run(KVBENCH, "--help")[1].decode().split("\n\n")[2].splitlines()[1:]
        self.assertEqual([line.split()[0] for line in first], [
            "--endpoints", "--workload", "--clients", "--duration", "--rate", "--capacity",
            "--report"])


if __name__ == "__main__":
    unittest.main()
