"""kvbench --target grpc."""
import json
import os
import subprocess
import unittest

from servers import SECONDS_MAX, Subject, b64, free_ports
from cluster import BIN


def run(url, *flags):
    return subprocess.run([os.path.join(BIN, "kvbench"), "--endpoints", url, "--warmup", "0s",
                           "--output", "json", *map(str, flags)],
                          capture_output=True, text=True, timeout=3 * SECONDS_MAX)


class Grpc(unittest.TestCase):
    def setUp(self):
        self.node, = self.enterContext(Subject(1)).nodes

    def measure(self, workload, *flags):
        ran = run(self.node.url, "--target", "grpc", "--workload", workload, "--keys", 50, *flags)
        self.assertEqual(ran.returncode, 0, ran.stderr + ran.stdout)
        result = json.loads(ran.stdout)
        self.assertEqual(result["errors"], 0)
        return result

    def writes(self):
        return sum(int(item["version"]) for item in
                   self.node.call("kv/range", key=b64("k"), range_end=b64("l"))["kvs"])

    def test_each_workload(self):
        self.measure("put", "--ops", 100, "--clients", 2, "--pipeline", 4, "--threads", 2)
        self.assertEqual(self.writes(), 150)
        # It learns the revisions first, so only its own clients can get in each other's way.
        alone = self.measure("guarded", "--ops", 50, "--clients", 1, "--no-load")
        self.assertEqual(alone["conflicts"], 0)
        contended = self.measure("guarded", "--ops", 200, "--clients", 32, "--no-load")
        self.assertGreater(contended["conflicts"], 0)
        self.assertEqual(self.writes(), 400)
        listed = self.measure("list", "--ops", 3, "--clients", 1, "--scan-length", 7, "--no-load")
        self.assertEqual(listed["items_scanned"], 150)
        self.measure("ycsb-e", "--ops", 50, "--rate", 500, "--clients", 4, "-H", "X-Tenant: a")
        self.measure("mixed", "--ops", 300, "--clients", 8, "--check", "linearizable", "--verify",
                     "--value-size", 70000)
        self.measure("txn", "--ops", 200, "--clients", 4, "--check", "serializable")

    def test_a_prefix_is_kept_to_and_cleaned_up(self):
        for key in ("b/keep", "c"):
            self.node.call("kv/put", key=b64(key), value=b64("mine"))
        for target, workload in (("grpc", "guarded"), ("grpc", "ycsb-e"), ("grpc", "txn"),
                                 ("etcd", "ycsb-e"), ("etcd", "txn")):
            ran = run(self.node.url, "--target", target, "--workload", workload, "--keys", 20,
                      "--ops", 60, "--clients", 2, "--prefix", "b/", "--cleanup")
            self.assertEqual(ran.returncode, 0, ran.stderr)
            left = self.node.call("kv/range", key=b64("a"), range_end=b64("z"))["kvs"]
            self.assertEqual([item["key"] for item in left], [b64("b/keep"), b64("c")])

    def test_a_key_of_somebody_else_is_refused(self):
        self.measure("put", "--ops", 1)
        self.node.call("kv/put", key=b64("k000000000000049"), value=b64("mine"))
        for target in ("grpc", "etcd"):
            ran = run(self.node.url, "--target", target, "--keys", 50, "--ops", 1)
            self.assertEqual(ran.returncode, 2, ran.stderr)
        self.assertEqual(self.writes(), 52)

    def test_what_cannot_run_is_refused(self):
        self.assertIn("needs --target grpc", run(self.node.url, "--workload", "guarded").stderr)
        nobody = run(f"http://127.0.0.1:{free_ports(1)[0]}", "--target", "grpc")
        self.assertIn("Connection refused", nobody.stderr)


if __name__ == "__main__":
    unittest.main()
