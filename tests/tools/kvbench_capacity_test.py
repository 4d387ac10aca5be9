#!/usr/bin/env python3
"""kvbench finds the capacity of a mock server, and applies the load that it was asked for."""

import collections
import json
import os
import re
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler
from typing import Any

from fake_door import DoorTest, free_port, run

KVBENCH = sys.argv.pop(1)
OVERLOADED = (429, "overloaded", True, "no")
UNKNOWN = (504, "outcome_unknown", True, "unknown")


class Bench(DoorTest):
    aside = ("/metrics", "/v1/cluster")

    def bench(self, *flags: str, status: int = 0, path: str = "") -> str:
        done = subprocess.run([KVBENCH, "--endpoints", self.door.url + path, "--keys", "20",
                               "--warmup", "0", "--overwrite", *flags], capture_output=True,
                              text=True, env={}, timeout=240)
        self.said = done.stderr
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout

    def report(self, *flags: str, **more: Any) -> Any:
        return json.loads(self.bench("--output", "json", *flags, **more))

    def before_each_request(self, act: Callable[[BaseHTTPRequestHandler], object]) -> None:
        serve = self.door.serve

        def act_and_serve(handler: BaseHTTPRequestHandler, body: bytes) -> None:
            if handler.path not in self.aside:
                act(handler)
            serve(handler, body)
        self.door.serve = act_and_serve


class Steps(Bench):
    def serve_at_most(self, rate: int) -> None:
        """The queue keeps its own schedule, so a busy machine does not lower the capacity."""
        free_at, lock = 0.0, threading.Lock()

        def queue(_: BaseHTTPRequestHandler) -> None:
            nonlocal free_at
            with lock:
                turn = free_at = max(free_at, time.monotonic()) + 1 / rate
            self.door.stopped.wait(turn - time.monotonic())
        self.before_each_request(queue)

    def test_the_capacity_of_a_known_server_is_found_and_confirmed(self) -> None:
        self.serve_at_most(300)
        out = self.bench("--capacity", "--slo", "p99<250ms", "--duration", "3s")
        held, failed = map(int, re.findall(
            r"\ncapacity: (\d+) a second\nlowest rate that failed: (\d+) .*\nlimited by: ", out)[0])
        self.assertTrue(200 <= held <= 330 and held < failed <= 1.25 * held, out)
        self.assertRegex(out, rf"\n{held} .* confirmed\n")

    def test_a_distant_server_gets_more_clients(self) -> None:
        self.before_each_request(lambda _: self.door.stopped.wait(0.5))
        with subprocess.Popen([KVBENCH, "--endpoints", self.door.url, "--no-load", "--warmup", "0",
                               "--capacity", "--slo", "p99<5s", "--output", "json"], env={},
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as bench:
            self.assertTrue(any(line.startswith("at 500 ") for line in bench.stderr or ()))
            bench.terminate()
            report = json.loads(bench.communicate()[0])
        self.assertEqual((report["knee"], report["capacity"]), (250, None))
        self.assertGreater(report["applied"]["connections"], 125)

    def test_a_server_that_meets_nothing_has_no_capacity(self) -> None:
        out = self.bench("--capacity", "--slo", "p99<1us", "--duration", "100ms", status=1)
        self.assertIn("no capacity found: no rate has held", out)

    def test_too_few_answers_make_no_capacity(self) -> None:
        self.serve_at_most(40)
        report = self.report("--no-load", "--capacity", "--slo", "p99<400ms", "--duration", "500ms",
                             "--clients", "4", status=1)
        self.assertGreater(report["knee"], 0)
        self.assertIsNone(report["capacity"])
        self.assertRegex(str(report["warnings"]), "too few answers for a capacity.*--duration")

    def test_a_knee_at_the_limit_of_the_clients_names_them(self) -> None:
        self.before_each_request(lambda _: self.door.stopped.wait(0.25))
        report = self.report("--no-load", "--clients", "2", "--ramp", "1:41:40/1s",
                             "--slo", "p99<5s")
        self.assertEqual((report["knee"], report["lowest_failed"]), (1, 41))
        self.assertIn("raise --clients", report["bottleneck"])

    def test_one_pause_makes_no_knee_and_is_reported(self) -> None:
        self.before_each_request(
            lambda _: len(self.door.requests) == 2 and self.door.stopped.wait(1.5))
        report = self.report("--no-load", "--ramp", "1:2:1/1s", "--slo", "p99<1s")
        self.assertEqual((report["knee"], report["knee_found"]), (2, False))
        self.assertIn("repeated: after a pause of up to", str(report["warnings"]))

    def test_slow_answers_that_the_target_allows_make_no_knee(self) -> None:
        self.before_each_request(
            lambda _: len(self.door.requests) % 5 == 0 and self.door.stopped.wait(0.5))
        report = self.report("--no-load", "--ramp", "50:50:1/3s", "--slo", "p95<5s,errors=0")
        self.assertEqual(report["knee"], 50)
        self.assertGreater(report["ramp"][0]["targets_us"][0], 500_000)

    def test_compare_goes_by_the_capacities(self) -> None:
        plain = self.report("--ops", "10")
        folder = self.enterContext(tempfile.TemporaryDirectory())

        def search(capacity: int, **more: Any) -> Any:
            return {**plain, "capacity": capacity or None, "lowest_failed": 1.04 * capacity + 1,
                    "targets": [], "series": [{"ops": capacity, "p99_us": capacity}] * 10, **more}

        def status(*reports: Any) -> Any:
            for name, report in zip("ab", reports):
                with open(f"{folder}/{name}", "w") as file:
                    json.dump(report, file)
            return run(KVBENCH, "compare", f"{folder}/a", f"{folder}/b")[0]
        self.assertEqual([status(search(300), search(b)) for b in (900, 280, 250, 0)], [0, 0, 1, 1])
        self.assertEqual(status(search(300), plain), 2)
        self.assertEqual(status(search(0, cut_short=True), search(300)), 2)


class Load(Bench):
    def test_repeated_targets_and_faults_add_up(self) -> None:
        self.bench("--ops", "5", "--slo", "p99<1us", "--slo", "errors=0", status=1)
        said = run(KVBENCH, "--chaos", "cut@1s", "--chaos", "stall@2s")[2]
        self.assertIn('"stall@2s" begins before "cut@1s" is over', said)

    def test_dead_endpoints_are_named(self) -> None:
        dead = [f"http://127.0.0.1:{free_port()}" for _ in range(2)]
        warnings = str(self.report("--endpoints", ",".join(dead), "--ops", "50")["warnings"])
        self.assertEqual([url in warnings for url in (*dead, self.door.url)], [True, True, False])

    def test_loading_repeats_a_write_of_unknown_outcome_which_may_still_land(self) -> None:
        def land_first_write(_: BaseHTTPRequestHandler) -> None:
            if len(self.door.requests) == 30:
                self.door.items[min(self.door.items)] = self.door.requests[0][3]
        self.before_each_request(land_first_write)
        self.door.script = [UNKNOWN, "close"]
        self.bench("--workload", "get", "--clients", "1", "--ops", "200",
                   "--slo", "linearizable,verified,errors=0")
        self.assertEqual(len({request[3] for request in self.door.requests[:3]}), 3)

    def test_clients_share_the_connections_that_are_asked_for(self) -> None:
        ports = set()
        self.before_each_request(lambda handler: ports.add(handler.client_address))
        report = self.report("--clients", "10", "--connections", "6", "--threads", "8",
                             "--ops", "300")
        self.assertEqual((len(ports), report["applied"]["connections"]), (6, 6))
        self.assertIn("only 6 of the 8 --threads", str(report["warnings"]))
        self.bench("--clients", "2", "--connections", "3", status=2)

    def test_loading_waits_for_an_overloaded_server_but_not_for_ever(self) -> None:
        self.door.script = ["ok", OVERLOADED, 429] * 10
        self.assertEqual(self.report("--workload", "get", "--ops", "50", "--verify")["errors"], 0)
        self.assertEqual(len(self.door.items), 20)
        self.door.script = [OVERLOADED] * 10_000
        self.bench("--timeout", "200ms", "--clients", "1", status=1)
        self.assertIn("loading failed", self.said)

    def test_requests_behind_an_orderly_close_are_sent_again_at_once(self) -> None:
        served: collections.Counter[BaseHTTPRequestHandler] = collections.Counter()
        opened_at = []

        def close_after_three(handler: Any) -> None:
            served[handler] += 1
            if served[handler] == 1:
                opened_at.append(time.monotonic())
            if served[handler] == 3:
                end = handler.end_headers
                handler.end_headers = lambda: (handler.send_header("Connection", "close"), end())
                handler.finish = handler.rfile.read  # It lingers, as nginx does.
        self.before_each_request(close_after_three)
        report = self.report("--no-load", "--clients", "1", "--pipeline", "8", "--ops", "150")
        self.assertEqual((report["ops"], report["errors"], len(self.door.requests)), (150, 0, 150))
        self.assertLess(min(b - a for a, b in zip(opened_at, opened_at[1:])), 0.1)

    def test_all_requests_go_below_the_path_of_a_proxy(self) -> None:
        paths = set()

        def strip_path(handler: BaseHTTPRequestHandler) -> None:
            paths.add(handler.path.partition("/k0")[0])
            handler.path = handler.path.removeprefix("/store")
        self.before_each_request(strip_path)
        self.bench("--workload", "mixed", "--ops", "20", path="/store/")
        self.assertEqual(paths, {"/store/v1/kv", "/store/metrics"})
        self.bench(path="/store?x", status=2)

    def test_another_program_on_the_same_core_is_warned_of(self) -> None:
        cores = os.sched_getaffinity(0)
        self.addCleanup(os.sched_setaffinity, 0, cores)
        os.sched_setaffinity(0, {min(cores)})
        rival = self.enterContext(subprocess.Popen([sys.executable, "-c", "while True: pass"]))
        self.addCleanup(rival.kill)
        self.assertIn("warning: other programs took", self.bench("--rate", "9", "--duration", "1s"))


if __name__ == "__main__":
    unittest.main()
