"""What an operator sees of a real cluster: one line in the log for each thing that changes, kvctl
status, a node that is drained, and the metrics page."""
import glob
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import tempfile
import time
import unittest

import manual
from cluster import BIN, HERE, PATIENCE, Cluster, Writer, check_history, free_ports, wait_until

METRICS = os.path.join(HERE, "..", "..", "docs",
                       "reference", "metrics.md")
# Their reasons are many, and most never come.
SHOWN_FROM_ONE = {"cairn_client_refused_total", "cairn_client_frames_rejected_total"}


def lines(node, *words):
    """Of its log, that have all of these."""
    return [line for line in node.log_text().splitlines() if all(w in line for w in words)]


def await_line(node, *words):
    return wait_until(lambda: lines(node, *words), 10, f"a line with {words}\n{node.log_tail()}")


def leads(node):
    return [p["id"] for p in node.ask("GET", "/v1/node").json()["leads"]]


class Operate(unittest.TestCase):
    def test_log_has_one_line_for_each_change(self):
        with Cluster(flags=["--partitions", "4"]) as cluster:
            one, two, three = cluster.nodes
            started = await_line(one, "started: version ")[0]
            for word in (one.data_dir, one.peer, f"{one.host}:{one.http_port}"):
                self.assertIn(word, started)
            wait_until(lambda: sum(len(leads(n)) for n in cluster.nodes) == 5, 15, "all are led")
            three.kill()
            down = await_line(one, "node 3 ", "cannot be reached: connection refused")
            self.assertIn(three.peer, down[0])
            two.kill()
            lost = await_line(one, "no leader: writes there fail")
            self.assertRegex(lost[0], r" error node 1: .*partitions 0-3.*node 2 \(.*node 3 \(")
            two.start()
            three.start()
            cluster.wait_ready()
            await_line(one, "has a leader again")
            await_line(one, "node 3 ", "is back after")
            self.assertEqual(one.stop(), 0)
            self.assertEqual(len(lines(one, "stopped cleanly")), 1)
            self.assertNotRegex(one.log_text(), r"group \d", "partitions go by their numbers")
            self.assertLess(len(one.log_text().splitlines()), 40, one.log_text())

    def test_status_tells_scripts_and_people(self):
        with Cluster(flags=["--partitions", "2"]) as cluster:
            status, out, err = cluster.kvctl("status", "--wait", "--wait-timeout", "20s")
            self.assertEqual((status, "healthy" in out), (0, True), out + err)
            # A follower counts once it has acknowledged an entry of the new leader.
            spare = "2 partitions, 1 more node may fail"
            wait_until(lambda: spare in cluster.kvctl("status")[1], 10, spare)
            dead = cluster.nodes[2]
            dead.kill()
            status, out, _ = cluster.kvctl("status")
            self.assertEqual(status, 1, out)
            self.assertRegex(out, r"! node 3 is (up|down)")
            wait_until(lambda: "0 more nodes may fail" in cluster.kvctl("status")[1], 10, "spare")
            page = json.loads(cluster.kvctl("status", "--output", "json")[1])
            self.assertEqual((page["healthy"], page["failures_tolerated"]), (False, 0))
            self.assertIsNone(page["nodes"][2]["status"])
            dead.start()
            self.assertEqual(cluster.kvctl("status", "--wait")[0], 0)

    def test_status_names_an_endpoint_of_another_cluster_or_of_none(self):
        with Cluster(size=1) as ours, Cluster(size=1) as theirs:
            def status(*nodes):
                endpoints = ",".join(f"http://{node.host}:{node.http_port}" for node in nodes)
                ran = subprocess.run([os.path.join(BIN, "kvctl"), "--endpoints", endpoints,
                                      "status"], capture_output=True, text=True)
                return ran.returncode, ran.stdout
            other = theirs.nodes[0]
            code, out = status(ours.nodes[0], other)
            self.assertEqual(code, 1, out)
            self.assertIn(f":{other.http_port} belongs to another cluster", out)

            unfounded = Cluster(size=2)
            self.addCleanup(unfounded.__exit__, None, None, None)
            unfounded.nodes[0].start()
            wait_until(unfounded.nodes[0].reasons, 10, "the node waits for the other founder")
            code, out = status(unfounded.nodes[0], other)
            self.assertEqual(code, 0, out)
            self.assertIn(f":{unfounded.nodes[0].http_port} belongs to no cluster", out)
            self.assertIn(other.ask("GET", "/v1/cluster").json()["cluster_id"], out)

    def test_drained_node_leads_nothing_and_no_write_fails(self):
        with Cluster(flags=["--partitions", "8"]) as cluster:
            node = cluster.nodes[1]
            led = len(wait_until(lambda: leads(node), 20, "node 2 leads something"))
            writers = [Writer(cluster, f"w{i}", i) for i in range(3)]
            for writer in writers:
                writer.start()
            status, out, err = cluster.kvctl("drain", "2")
            self.assertEqual((status, err), (0, ""), out)
            self.assertEqual(leads(node), [])
            self.assertIn("draining: other nodes lead its partitions", node.reasons())
            self.assertEqual(node.metric("cairn_draining"), 1)
            status, out, _ = cluster.kvctl("status")
            self.assertEqual(status, 0, "it is meant to be so: " + out)
            node.write("through-it", b"v")
            self.assertEqual(cluster.kvctl("drain", "2", "--undo")[0], 0)
            wait_until(node.ready, 5, "it is ready again")
            wait_until(lambda: leads(node), 30, "its partitions come back")
            for writer in writers:
                writer.stop()
                self.assertEqual(writer.refused, {})
                # Each partition may go and come back, and connections close once.
                self.assertLessEqual(len(writer.unknown), 2 * led + 1, writer.unknown)
                self.assertTrue(writer.acknowledged)
            check_history(self, cluster, writers)

    def test_compaction_gives_space_back_on_every_node(self):
        with Cluster() as cluster:
            one = cluster.nodes[0]
            wait_until(lambda: all(n.metric("cairn_scrub_passes_total") for n in cluster.nodes), 15,
                       "the first scrub, whose view would keep deleted values, has ended")
            for i in range(20):
                one.write(f"gone/{i}", os.urandom(100_000))
            for node in cluster.nodes:  # A read waits until the node has applied everything.
                self.assertEqual(node.get("gone/19").status, 200)
            status, said = manual.run(cluster, manual.commands("disks.md", "Compaction")[0])
            self.assertEqual((status, said.count(" to 1.9 MiB")), (0, 4), said)
            self.assertEqual(cluster.kvctl("del", "--prefix", "gone/")[0], 0)
            for node in cluster.nodes:
                self.assertEqual(node.get("gone/19").status, 404)
            results = json.loads(cluster.kvctl("compact", "--output", "json")[1])["nodes"]
            self.assertEqual([result["node"] for result in results], [1, 2, 3])
            for node, result in zip(cluster.nodes, results):
                self.assertLess(int(result["bytes_after"]), 100_000)
                tables = [path for path in glob.glob(os.path.join(node.data_dir, "engine", "*"))
                          if path.endswith((".ldb", ".val"))]
                self.assertLess(sum(map(os.path.getsize, tables)), 100_000)

    def test_sigterm_gives_a_load_balancer_its_time(self):
        with Cluster(flags=["--drain-time", "2s"]) as cluster:
            node = cluster.nodes[0]
            kept = http.client.HTTPConnection(node.host, node.http_port, timeout=10)
            kept.request("GET", "/livez")
            kept.getresponse().read()
            began = time.monotonic()
            node.kill(signal.SIGTERM)
            wait_until(lambda: "draining: other nodes lead its partitions" in node.reasons(), 1,
                       "/readyz says so while it still serves")
            node.write("k", b"v")
            self.assertEqual(node.process.wait(timeout=8 * PATIENCE), 0)
            self.assertGreaterEqual(time.monotonic() - began, 2)
            node.process = None

    def test_a_transaction_is_not_the_first_to_walk_over_deleted_keys(self):
        with Cluster(size=1, flags=["--scrub-rate", "0"]) as cluster:
            node = cluster.nodes[0]

            def run(*operations):
                answer = node.ask("POST", "/v1/txn", json.dumps({"then": operations}))
                self.assertEqual(answer.status, 200, answer.body)

            def passed():
                return node.metric("cairn_engine_scan_deleted_keys_total")

            keys = [f"q/{number:04}" for number in range(2000)]
            for first in (0, 1000):
                run(*({"put": key, "value": "v"} for key in keys[first:first + 1000]))
            for first in (0, 1000):
                run(*({"delete": key} for key in keys[first:first + 1000]))
            wait_until(lambda: passed() >= len(keys), 5, "the node walks over them by itself")
            before = passed()
            run({"put": "worker", "value": "1"}, {"list": "q/", "limit": 1})
            self.assertLess(passed() - before, 1000)

    def test_a_port_that_is_taken_is_named_with_the_flags_that_change_it(self):
        taken = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        folder = self.enterContext(tempfile.TemporaryDirectory())
        ran = subprocess.run([os.path.join(BIN, "kvd"), "--data-dir", folder, "--http", address],
                             capture_output=True, text=True, timeout=60 * PATIENCE)
        self.assertEqual(ran.returncode, 1, ran.stderr)
        self.assertRegex(ran.stderr, f"address_in_use: {address}; stop .* another port with --http")

    def test_metrics_page_is_what_its_manual_says(self):
        with open(METRICS, encoding="utf-8") as file:
            listed = set(re.findall(r"`([a-z0-9_]+)`", "".join(
                line.split("|")[1] for line in file if line.startswith("| `"))))
        door = f"127.0.0.1:{free_ports(1)[0]}"
        flags = ["--client", door, "--partitions", "2", "--backup-changes-every", "10s",
                 "--backup-dir", self.enterContext(tempfile.TemporaryDirectory())]
        with Cluster() as cluster, Cluster(1, flags) as alone:
            wait_until(lambda: "written and verified" in alone.nodes[0].log_text(), 10, "a backup")
            self.assertEqual(alone.kvctl("partitions", "3")[0], 0)
            node = cluster.nodes[0]
            node.put("a-key-nobody-else-has", b"a-value-nobody-else-has")
            pages = "".join(n.ask("GET", "/metrics").body.decode()
                            for n in cluster.nodes + alone.nodes)
            shown = set(re.findall(r"^# TYPE (\S+)", pages, re.M))
            self.assertEqual(shown - listed, set(), "shown, but not in docs/reference/metrics.md")
            # Not every kvd has the etcd API. tests/etcd/server_test.py looks at its metrics.
            listed = {name for name in listed if not name.startswith("cairn_etcd_")}
            self.assertLessEqual(listed - shown, SHOWN_FROM_ONE, "in the manual, but not shown")
            self.assertNotIn("nobody-else-has", pages)
            self.assertEqual(node.metric("cairn_ready"), 1)
            self.assertEqual(node.metric("cairn_peer_up"), 2)
            self.assertGreater(node.metric("cairn_wal_sync_duration_seconds_count"), 0)
            self.assertAlmostEqual(node.metric("process_start_time_seconds"), time.time(), delta=60)
            self.assertGreater(node.metric("process_resident_memory_bytes"), 1 << 20)
            for name in shown:
                self.assertEqual(name.endswith("_total"), f"# TYPE {name} counter" in pages, name)


class Hints(unittest.TestCase):
    def test_the_usual_mistakes_with_curl_get_advice(self):
        with Cluster(1) as cluster:
            for method, path, advice in (("POST", "/v1/kv/k", "-X PUT"),
                                         ("POST", "/v1/leases?ttl=60", 'the body {"ttl":60}'),
                                         ("GET", "/v1/kv/k?pretty", "jq")):
                self.assertIn(advice, cluster.nodes[0].ask(method, path).json()["detail"])


if __name__ == "__main__":
    assert os.path.exists(os.path.join(BIN, "kvd")), "build it first"
    unittest.main(verbosity=2)
