"""A stopped node's state is altered on its real disk. When it is back the others name it, it is
quarantined, kvctl diff names the keys, and kvctl heal gives them back, those alone."""
import http.server
import json
import os
import subprocess
import threading
import unittest

from cluster import BIN, Cluster, wait_until


class MovingLeader(http.server.BaseHTTPRequestHandler):
    """Relays to a cluster, and makes the first replica that is to be compared the leader."""

    def relay(self):
        cluster = self.server.cluster
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path.endswith("/diff") and not self.server.moved_to:
            to = self.server.moved_to = json.loads(body)["node"]
            wait_until(lambda: cluster.kvctl("leader", "move", "0", str(to))[0] == 0
                       or cluster.leader().id == to, 20, "the leader moves")
        answer = cluster.nodes[0].ask(self.command, self.path, body or None,
                                      {"Content-Type": "application/json"})
        self.send_response(answer.status)
        for name, value in answer.headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(answer.body)

    do_GET = do_POST = relay


class WrongHashes(http.server.BaseHTTPRequestHandler):
    """Plays a cluster in which node 2 has the leader's keys, but another state hash."""

    def answer(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        cluster = {"partitions": [{"id": 0, "leader": 1, "replicas": [{"node": 2}]}]}
        report = {"partition": 0, "node": 2, "against": 1, "differing": "0", "buckets": [3]}
        body = json.dumps(cluster if self.command == "GET" else report).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = answer


class States(unittest.TestCase):
    def kvctl(self, cluster, *words):
        endpoints = ",".join(f"http://127.0.0.1:{n.http_port}" for n in cluster.nodes)
        done = subprocess.run([os.path.join(BIN, "kvctl"), "--endpoints", endpoints,
                               "--output", "json", *words], capture_output=True, timeout=60)
        return done.returncode, json.loads(done.stdout or b"{}"), done.stderr.decode()

    def test_diff_starts_a_partition_over_when_its_leader_moves(self):
        with Cluster(3) as cluster, http.server.HTTPServer(("127.0.0.1", 0), MovingLeader) as relay:
            relay.cluster, relay.moved_to = cluster, None
            threading.Thread(target=relay.serve_forever, daemon=True).start()
            done = subprocess.run([os.path.join(BIN, "kvctl"), "--output", "json", "--endpoints",
                                   f"http://127.0.0.1:{relay.server_port}", "diff", "0", "--deep"],
                                  capture_output=True, timeout=60)
            relay.shutdown()
            self.assertEqual(done.returncode, 0, done.stderr)
            reports = json.loads(done.stdout)["replicas"]
            self.assertEqual({r[side] for r in reports for side in ("node", "against")}, {1, 2, 3})

    def test_diff_fails_for_a_replica_that_differs_in_no_key(self):
        with http.server.HTTPServer(("127.0.0.1", 0), WrongHashes) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            done = subprocess.run([os.path.join(BIN, "kvctl"), "--output", "table", "--endpoints",
                                   f"http://127.0.0.1:{server.server_port}", "diff"],
                                  capture_output=True, text=True, timeout=60)
            server.shutdown()
        self.assertIn("node 2 differs from node 1 in 0 keys", done.stdout, done.stderr)
        self.assertEqual(done.returncode, 1)

    def test_follower_with_another_state_is_named_and_healed(self):
        with Cluster(3) as cluster:
            cluster.start()
            # A level that came later would count the altered items, and heal would fetch it all.
            wait_until(lambda: all(n.ask("GET", "/v1/quotas").status == 200
                                   and n.metric("cairn_feature_level") >= 4 for n in cluster.nodes),
                       10, "the new cluster has raised its feature level")
            one = cluster.nodes[0]
            for i in range(200):
                one.write(f"k{i}", f"value-{i}".encode())
            status, said, text = self.kvctl(cluster, "diff")
            self.assertEqual(status, 0, text)
            self.assertTrue(said["replicas"])
            self.assertRegex(cluster.kvctl("diff")[1], r"compared \d+ replicas .* hashes.* --deep")
            self.assertRegex(cluster.kvctl("diff", "--deep")[1], r"compared \d+ .* key by key\n")
            view = one.ask("GET", "/v1/cluster").json()
            leader = view["partitions"][0]["leader"]
            wrong = next(n for n in cluster.nodes if n.id != leader)
            self.assertEqual(wrong.stop(), 0)
            for words in (["k7", "k8"], ["k9"]):
                subprocess.run([os.path.join(BIN, "alter_state"), wrong.data_dir,
                                view["cluster_id"], str(wrong.id), "0", *words],
                               check=True, timeout=30)
            wrong.start()
            wait_until(lambda: any("quarantined" in r for r in wrong.reasons()), 10,
                       "the node says that it is quarantined")
            self.assertEqual(wrong.metric("cairn_state_quarantined"), 1)
            self.assertEqual(wrong.get("k7", "?raw").body, b"value-7")
            self.assertEqual(wrong.get("k9", "?raw&consistency=eventual").body, b"value-9")

            status, said, text = self.kvctl(cluster, "diff", "0")
            self.assertEqual(status, 1, text)
            report = next(r for r in said["replicas"] if r["node"] == wrong.id)
            self.assertEqual([k["key"] for k in report["keys"]], ["k7", "k9"])
            self.assertIsNone(report["keys"][1]["revision"])
            self.assertTrue(report["quarantined"])

            status, said, text = self.kvctl(cluster, "heal", "0", "--node", str(wrong.id))
            self.assertEqual(status, 0, text)
            self.assertEqual(said["replicas"][0]["healed"], "2")
            wait_until(wrong.ready, 10, "it is ready again")
            status, said, text = self.kvctl(cluster, "diff", "--deep")
            self.assertEqual(status, 0, text)
            self.assertEqual(wrong.metric("cairn_snapshots_installed_total"), 0)
            for key, value in (("k7", b"value-7"), ("k9", b"value-9")):
                self.assertEqual(wrong.get(key, "?raw&consistency=eventual").body, value)


if __name__ == "__main__":
    unittest.main()
