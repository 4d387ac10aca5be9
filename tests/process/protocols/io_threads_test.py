#!/usr/bin/env python3
"""A node with I/O threads is one server. CMakeLists.txt also runs other tests with threads."""
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import tempfile
import unittest

from access.access_test import Tools
from cluster import BIN, PATIENCE, SLACK, Cluster, is_closed, wait_until
from events import Watch
from access.limits_test import bearer

SECONDS = 10 * SLACK * PATIENCE
ON_THREADS = "cairn_direct_reads_total"


def io_threads(node):
    tasks = pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()
    names = []
    for task in tasks:
        with contextlib.suppress(OSError):  # A thread may have ended.
            names.append((task / "comm").read_text().strip())
    return sorted(name for name in names if "-io" in name)


def get(connection, path, **headers):
    connection.request("GET", path, headers=headers)
    response = connection.getresponse()
    return response.status, response.read()


class Case(unittest.TestCase):
    def start(self, *flags, size=1):
        self.cluster = self.enterContext(Cluster(size, ["--io-threads=3", *flags]))
        return self.cluster.nodes[0]

    def connect(self, node, count):
        """Each connection goes to the thread that has the fewest."""
        connections = [http.client.HTTPConnection(node.host, node.http_port, timeout=SECONDS)
                       for _ in range(count)]
        for connection in connections:
            self.addCleanup(connection.close)
            self.assertEqual(get(connection, "/livez")[0], 200)
        return connections


class Threads(Case):
    def test_they_have_names_and_report_their_time(self):
        node = self.start()
        self.assertEqual(io_threads(node), ["cairn1-io1", "cairn1-io2", "cairn1-io3"])
        for number in (1, 2, 3):
            self.assertGreater(
                node.metric(f'cairn_thread_cpu_seconds_total{{thread="io{number}"}}'), 0)
        self.assertEqual(node.stop(), 0)

    def test_auto_starts_none_on_one_core(self):
        cluster = Cluster(1, ["--io-threads=auto"])
        cluster.limit_files = lambda: os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
        with cluster:
            self.assertEqual(io_threads(cluster.nodes[0]), [])

    def test_a_settings_file_takes_a_number(self):
        settings = self.enterContext(tempfile.NamedTemporaryFile("w", suffix=".toml"))
        print("io_threads = 2", file=settings, flush=True)
        with Cluster(1, ["--config", settings.name]) as cluster:
            self.assertEqual(len(io_threads(cluster.nodes[0])), 2)


class OneServer(Case):
    def test_connections_and_requests_are_counted_and_limited_together(self):
        node = self.start("--connections-max=7")
        for connection in self.connect(node, 6):
            self.assertEqual(get(connection, "/v1/kv/k")[0], 404)
        self.assertEqual(node.metric("cairn_http_connections"), 7)
        gets = 'http_requests_total{method="GET",endpoint="/v1/kv/{key}",status="404"}'
        self.assertEqual(node.metric(gets), 6)
        with self.assertRaisesRegex(AssertionError, "429"):
            self.connect(node, 1)

    def test_watchers_are_limited_together(self):
        node = self.start("--watchers-max=4")
        for _ in range(4):
            self.enterContext(Watch(node.http_port, "key=k"))
        for connection in self.connect(node, 3):
            self.assertEqual(get(connection, "/v1/watch?key=k")[0], 429)
        self.assertEqual(node.metric('cairn_http_refused_total{reason="watcher"}'), 3)

    def test_a_drain_closes_the_connections_of_all_threads(self):
        node = self.start()
        connections = self.connect(node, 6)
        self.assertEqual(node.ask("POST", "/v1/node/drain").status, 200)
        wait_until(lambda: all(map(is_closed, connections)), 5, "all are closed")

    def test_a_rate_limit_counts_the_gets_of_all_threads(self):
        node = self.start()
        connections = self.connect(node, 3)
        wait_until(lambda: self.cluster.kvctl("config", "set", "address-requests-per-second",
                                              "1")[0] == 0, 10, "the limit is set")
        for connection in connections:
            wait_until(lambda: get(connection, "/v1/kv/k")[0] == 429, 5, "a get is refused")

    def test_the_audit_log_has_the_gets_of_all_threads(self):
        audit = self.enterContext(tempfile.NamedTemporaryFile("r"))
        node = self.start("--audit-log", audit.name)
        for number, connection in enumerate(self.connect(node, 3)):
            get(connection, f"/v1/kv/seen{number}")
        self.assertEqual(node.stop(), 0)
        self.assertEqual(re.findall(r"seen\d", audit.read()), ["seen0", "seen1", "seen2"])

    def test_a_pipeline_is_answered_in_order_and_reads_its_writes(self):
        self.start(size=3)
        requests = "".join(
            f"PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\n<{i:03}>"
            "GET /v1/kv/k?raw HTTP/1.1\r\nHost: localhost\r\n\r\n"
            "GET /v1/kv/k?raw&consistency=eventual HTTP/1.1\r\nHost: localhost\r\n\r\n"
            for i in range(50))
        node = self.cluster.leader()
        with socket.create_connection((node.host, node.http_port), SECONDS) as connection:
            connection.sendall(requests.encode())
            connection.shutdown(socket.SHUT_WR)
            answers = connection.makefile().read()
        self.assertEqual(re.findall(r"HTTP/1.1 (\d+)", answers), ["200"] * 150)
        self.assertEqual(re.findall(r"<(\d+)>", answers), [f"{i // 2:03}" for i in range(100)])

    def test_fast_and_slow_watchers_get_each_event_once(self):
        node = self.start()
        watches = [self.enterContext(Watch(node.http_port, "prefix=w/")) for _ in range(6)]
        for watch in watches:
            self.assertEqual(watch.next().name, "progress")

        def write(key):
            return [int(node.put(key, b"v" * 20_000).json()["revision"]) for _ in range(80)]
        with concurrent.futures.ThreadPoolExecutor(7) as pool:
            fast = [pool.submit(watch.changes, 320) for watch in watches[:3]]
            written = sorted(sum(pool.map(write, ["w/a", "w/b", "w/c", "w/d"]), []))
            seen = [one.result() for one in fast] + [watch.changes(320) for watch in watches[3:]]
        for events in seen:
            self.assertEqual([int(event.data["mod_revision"]) for event in events], written)


class Gets(Case):
    def test_a_follower_reads_the_last_write_on_its_threads_and_names_the_leader(self):
        self.start(size=3)
        leader = self.cluster.leader()
        follower = next(node for node in self.cluster.nodes if node is not leader)
        for number in range(60):
            leader.write("k", b"%d" % number)
            answer = follower.get("k", "?raw")
            self.assertEqual(answer.body, b"%d" % number)
        self.assertEqual(answer.headers["Cairn-Read-Path"], "read-index")
        self.assertIn(f"node={leader.id}, ", answer.headers["Cairn-Leader"])
        self.assertGreater(follower.metric(ON_THREADS), 0)

    def test_a_leader_without_a_majority_answers_only_eventual_gets(self):
        self.start("--timeout=1s", "--slow-request=100ms", size=3)
        leader = self.cluster.leader()
        leader.write("k", b"v")
        for node in self.cluster.nodes:
            if node is not leader:
                node.kill(signal.SIGKILL)
        refused = leader.get("k")
        self.assertIn(refused.json()["code"], ("no_leader", "timeout"))
        self.assertEqual(leader.get("k", "?raw&consistency=eventual").body, b"v")
        slow = leader.ask("GET", "/v1/debug/slow").json()["requests"]
        self.assertIn(("get", refused.json()["code"]), [(r["kind"], r["outcome"]) for r in slow])

    def test_rights_hold_on_every_thread_as_soon_as_they_change(self):
        self.start(size=3)
        leader = self.cluster.leader()
        leader.write("app/k", b"v")
        follower = next(node for node in self.cluster.nodes if node is not leader)
        connections = self.connect(follower, 3)
        tools = Tools("--endpoints", f"127.0.0.1:{leader.http_port}")
        admin = tools.init()
        ann = bearer(tools.person(admin, "ann", "read", "app/"))
        for connection in connections:
            self.assertEqual(get(connection, "/v1/kv/app/k?raw", **ann), (200, b"v"))
            self.assertEqual(get(connection, "/v1/kv/app/k")[0], 401)
            self.assertEqual(get(connection, "/v1/kv/other", **ann)[0], 403)
        tools.must(admin, "auth", "role", "set", "ann", "read", "other/")
        for connection in connections:
            self.assertEqual(get(connection, "/v1/kv/app/k", **ann)[0], 403)

    def test_they_stay_linearizable_through_chaos(self):
        ran = subprocess.run(
            [os.path.join(BIN, "kvbench"), "--output=json", "--cluster=3", "--node-flags",
             "--io-threads 3", "--workload=mixed", "--keys=100", "--clients=16", "--duration=9s",
             "--warmup=0", "--check=linearizable", "--verify", "--slo=linearizable,verified",
             "--chaos=kill-leader@1s:1s,cut@4s:1500ms,stall@7s:1s"],
            capture_output=True, timeout=120 * PATIENCE)
        self.assertEqual(ran.returncode, 0, ran.stderr.decode()[-3000:])
        report = json.loads(ran.stdout)
        self.assertGreater(report["check"]["operations"], 500)
        self.assertIn("io3", {stage["stage"] for stage in report["stages"]})


if __name__ == "__main__":
    unittest.main()
