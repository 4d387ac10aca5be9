"""Far more data than memory, written in random key order as fast as the nodes take it. Writers may
be slowed down or refused. Nothing else may fail, no leader may change and no lease may be lost.

CAIRN_LARGE_MB     what one node is loaded with (1500); three nodes then get 30 % of that
CAIRN_LARGE_MEMORY their --memory in MiB (256)

Times are printed and not judged. It needs about twice the size and 2 GB more below TMPDIR.
"""
import base64
import collections
import hashlib
import os
import random
import sys
import threading
import time
import unittest

from cluster import Cluster, Node, wait_until

MEGABYTES = int(os.environ.get("CAIRN_LARGE_MB", "1500"))
MEMORY = int(os.environ.get("CAIRN_LARGE_MEMORY", "256")) << 20
VALUE_BYTES, BATCH, WRITERS = 1024, 64, 4
POOL = base64.b64encode(random.Random(1).randbytes(24 << 20))  # Snappy cannot shorten it.


def key_of(number):
    return hashlib.blake2b(b"%d" % number, digest_size=8).hexdigest()


def value_of(number):
    at = int(key_of(number), 16) % (len(POOL) - VALUE_BYTES)
    return POOL[at:at + VALUE_BYTES]


def from_proc(node, file, field):
    with open(f"/proc/{node.process.pid}/{file}") as lines:
        return next(int(line.split()[1]) for line in lines if line.startswith(field + ":"))


class FastNode(Node):
    follows_openapi = False  # The check would slow the writers down.


class LargeCluster(Cluster):
    node_class = FastNode


class Load:
    """The writers, and beside them a reader and the holder of a lease at each node."""

    def __init__(self, cluster, keys):
        self.cluster, self.keys = cluster, keys
        self.batches = iter(range(0, keys, BATCH))
        self.over = threading.Event()
        self.lock = threading.Lock()
        self.written, self.refused, self.failures = 0, 0, []
        self.longest = collections.Counter()

    def ask(self, kind, node, method, path, body=None):
        """Returns the answer, or None for a write that may be sent again."""
        begun = time.monotonic()
        answer = node.ask(method, path, body, timeout=30)
        with self.lock:
            if kind == "write" and answer.status == 429 and answer.json()["committed"] == "no":
                self.refused += 1
                return None
            assert answer.status in (200, 201), f"{kind} at node {node.id}: {answer.body}"
            self.longest[kind] = max(self.longest[kind], time.monotonic() - begun)
        return answer

    def write(self, node):
        for first in self.batches:
            puts = b",".join(b'{"put":"%s","value":"%s"}' % (key_of(n).encode(), value_of(n))
                             for n in range(first, first + BATCH))
            while not self.ask("write", node, "POST", "/v1/txn", b'{"then":[%s]}' % puts):
                if self.over.wait(0.1):
                    return
            with self.lock:
                self.written += BATCH
            if self.over.is_set():
                return

    def read(self, node):
        while not self.over.wait(0.1):
            self.ask("get", node, "GET", "/v1/kv/other")

    def renew(self, node):
        lease = self.ask("renewal", node, "POST", "/v1/leases", b'{"ttl":10}').json()["id"]
        while not self.over.wait(1):
            self.ask("renewal", node, "PUT", f"/v1/leases/{lease}")

    def start(self, work, node):
        def guarded():
            try:
                work(node)
            except (AssertionError, OSError) as error:
                self.failures.append(repr(error))
                self.over.set()
        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        return thread

    def run(self):
        """Prints a line every ten seconds, and returns the largest backlog that it has seen."""
        nodes = self.cluster.nodes
        others = [self.start(work, node) for node in nodes for work in (self.read, self.renew)]
        writers = [self.start(self.write, nodes[i % len(nodes)]) for i in range(WRITERS)]
        begun, largest, shown = time.monotonic(), 0, 0
        while alive := [writer for writer in writers if writer.is_alive()]:
            alive[0].join(1)
            backlog = max(node.metric("cairn_merge_backlog_bytes") for node in nodes)
            largest, seconds = max(largest, backlog), time.monotonic() - begun
            if seconds >= shown + 10:
                shown = seconds
                print(f"{seconds:6.0f} s {self.written * VALUE_BYTES / 1e6:7.0f} MB, backlog "
                      f"{backlog / 1e6:5.0f} MB, level 0 "
                      f"{nodes[0].metric('cairn_engine_level0_files'):2.0f}, {self.times()}")
        self.over.set()
        for thread in others:
            thread.join()
        print(f"{self.written * VALUE_BYTES / 1e6 / seconds:.1f} MB/s, {self.times()}, "
              f"{self.refused} writes refused")
        return largest

    def times(self):
        with self.lock:
            return "longest " + ", ".join(f"{kind} {seconds:.2f} s"
                                          for kind, seconds in sorted(self.longest.items()))


class Large(unittest.TestCase):
    def load(self, cluster, megabytes):
        """Returns the number of keys."""
        keys = megabytes * 10**6 // VALUE_BYTES // BATCH * BATCH
        cluster.nodes[0].write("other", b"1")

        def leader_changes():
            return [node.metric("cairn_leader_changes_total") for node in cluster.nodes]
        before = leader_changes()
        load = Load(cluster, keys)
        backlog = load.run()
        self.assertEqual(load.failures, [])
        self.assertEqual(leader_changes(), before)
        self.assertGreater(backlog, 0, "no merge was ever overdue")
        for node in cluster.nodes:
            print(f"node {node.id}: {node.metric('cairn_merge_writes_delayed_total'):.0f} writes "
                  f"delayed, at most {from_proc(node, 'status', 'VmHWM') >> 10} MiB resident, "
                  f"{from_proc(node, 'io', 'wchar') / keys / VALUE_BYTES:.1f} bytes written for "
                  "each byte of a value")
        return keys

    def check_values(self, node, keys, count=1000):
        for number in random.Random(2).sample(range(keys), count):
            self.assertEqual(node.get(key_of(number), "?raw").body, value_of(number), number)

    def test_one_node(self):
        with LargeCluster(1, ["--memory", str(MEMORY)], on_disk=True) as cluster:
            node = cluster.nodes[0]
            keys = self.load(cluster, MEGABYTES)
            node.kill()
            begun = time.monotonic()
            node.start()
            wait_until(node.ready, 60, "the node is ready again")
            print(f"ready {time.monotonic() - begun:.1f} s after kill -9")
            self.check_values(node, keys)

    def test_three_nodes(self):
        with LargeCluster(3, ["--memory", str(MEMORY)], on_disk=True) as cluster:
            keys = self.load(cluster, MEGABYTES * 3 // 10)
            for node in cluster.nodes:
                self.check_values(node, keys)


if __name__ == "__main__":
    sys.stdout.reconfigure(line_buffering=True)
    unittest.main(warnings="ignore")  # Each thread leaves its connection to the collector.
