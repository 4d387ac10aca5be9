"""Far more data than memory, written in random key order as fast as the nodes take it. Writers may
be slowed down or refused. Nothing else may fail, no leader may change and no lease may be lost.
One node is then killed, backed up, restored and split. Of three, a follower catches up by a
snapshot, all are restarted in turn, one is replaced, and the partition is split. Clients write
steadily meanwhile. A last node is loaded with small keys, and restarted.

CAIRN_LARGE_MB     what one node is loaded with (1500); three nodes then get 27 %, or 750 MB
CAIRN_LARGE_KEYS   the number of small keys (2000000)
CAIRN_LARGE_MEMORY their --memory in MiB (256)
CAIRN_LARGE_BACKUP "no" leaves out the backup, which takes as much space again
CAIRN_LARGE_FLAGS  further flags of kvd

Times are printed and not judged. It needs about three times the size and 2 GB more below TMPDIR.
"""
import base64
import collections
import contextlib
import hashlib
import os
import random
import re
import subprocess
import sys
import threading
import time
import unittest

from cluster import BIN, Cluster, Node, wait_until

MEGABYTES = int(os.environ.get("CAIRN_LARGE_MB", "1500"))
FLAGS = ["--memory", os.environ.get("CAIRN_LARGE_MEMORY", "256") + "MiB",
         *os.environ.get("CAIRN_LARGE_FLAGS", "").split()]
SMALL_KEYS = int(os.environ.get("CAIRN_LARGE_KEYS", "2000000"))
MISSED_MEGABYTES = max(300, MEGABYTES * 12 // 100)  # by a follower; the log keeps much less
RESTART_MEGABYTES = min(200, MISSED_MEGABYTES // 3)  # missed in a restart; above --log-bytes-kept
VALUE_BYTES, BATCH, SMALL_BATCH, WRITERS = 1024, 64, 1000, 4
POOL = base64.b64encode(random.Random(1).randbytes(24 << 20))  # Snappy cannot shorten it.


def key_of(number):
    return hashlib.blake2b(b"%d" % number, digest_size=8).hexdigest()


def value_of(number):
    at = int(key_of(number), 16) % (len(POOL) - VALUE_BYTES)
    return POOL[at:at + VALUE_BYTES]


def large_puts(first):
    return ((key_of(n).encode(), value_of(n)) for n in range(first, first + BATCH))


def small_puts(first):
    """These keys ascend, and have values of 50 bytes."""
    end = min(first + SMALL_BATCH, SMALL_KEYS)
    return ((b"%016d" % n, b"%050d" % n) for n in range(first, end))


def keys_in(megabytes):
    return megabytes * 10**6 // VALUE_BYTES // BATCH * BATCH


def from_proc(node, file, field):
    with open(f"/proc/{node.process.pid}/{file}") as lines:
        return next(int(line.split()[1]) for line in lines if line.startswith(field + ":"))


def foreground_reads(node):
    """Counts the calls that read, by thread, without those of merges and of the scrub."""
    reads = collections.Counter()
    for thread in os.listdir(f"/proc/{node.process.pid}/task"):
        with contextlib.suppress(OSError):  # An idle thread ends.
            with open(f"/proc/{node.process.pid}/task/{thread}/comm") as name:
                if not re.search("ldb|scrub|compact", name.read()):
                    reads[thread] = from_proc(node, f"task/{thread}/io", "syscr")
    return reads


class FastNode(Node):
    follows_openapi = False  # The check would slow the writers down.

    def destroy(self):
        """Unlike shutil.rmtree() in the tests, it does not search gigabytes for secrets."""
        if self.process is not None:
            self.kill()
        subprocess.run(["rm", "-rf", self.data_dir], check=True)


class LargeCluster(Cluster):
    node_class = FastNode

    def __exit__(self, *failure):
        for node in self.nodes:
            node.destroy()
        super().__exit__(*failure)


class Clients:
    """While it is entered, each of the nodes has a reader and the holder of a lease."""

    def __init__(self, what, nodes):
        self.what, self.nodes = what, nodes
        self.over = threading.Event()
        self.lock = threading.Lock()
        self.written, self.refused, self.failures = 0, 0, []
        self.longest = collections.Counter()

    def __enter__(self):
        self.begun = time.monotonic()
        self.others = [self.start(work, node)
                       for node in self.nodes for work in (self.read, self.renew)]
        return self

    def __exit__(self, *_):
        seconds = time.monotonic() - self.begun
        self.over.set()
        for thread in self.others:
            thread.join()
        resident = max(from_proc(node, "status", "VmHWM") for node in self.nodes) >> 10
        print(f"{self.what}: {seconds:.1f} s, {self.times()}, {self.refused} writes refused, "
              f"at most {resident} MiB resident so far")
        assert not self.failures, self.failures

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

    def write(self, node, batches, puts_from=large_puts):
        for first in batches:
            puts = b",".join(b'{"put":"%s","value":"%s"}' % put for put in puts_from(first))
            while not self.ask("write", node, "POST", "/v1/txn", b'{"then":[%s]}' % puts):
                if self.over.wait(0.1):
                    return
            with self.lock:
                self.written += BATCH * VALUE_BYTES
            if self.over.is_set():
                return

    def overwrite_steadily(self, node, keys):
        while not self.over.wait(0.05):
            self.write(node, [random.randrange(keys - BATCH)])

    def read(self, node):
        while not self.over.wait(0.1):
            self.ask("get", node, "GET", "/v1/kv/other")

    def renew(self, node):
        lease = self.ask("renewal", node, "POST", "/v1/leases", b'{"ttl":10}').json()["id"]
        while not self.over.wait(1):
            self.ask("renewal", node, "PUT", f"/v1/leases/{lease}")

    def start(self, work, *arguments):
        def guarded():
            try:
                work(*arguments)
            except (AssertionError, OSError) as error:
                self.failures.append(repr(error))
                self.over.set()
        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        return thread

    def load(self, first, end):
        """Writes these keys, and prints a line for each half of a gigabyte."""
        nodes, batches, shown = self.nodes, iter(range(first, end, BATCH)), 0
        writers = [self.start(self.write, nodes[i % len(nodes)], batches) for i in range(WRITERS)]
        while writers:
            writers[0].join(0.2)
            writers = [writer for writer in writers if writer.is_alive()]
            if self.written >= shown + 5 * 10**8 or not writers:
                shown, seconds = shown + 5 * 10**8, time.monotonic() - self.begun
                backlog = max(node.metric("cairn_merge_backlog_bytes") for node in nodes)
                print(f"{seconds:6.0f} s {self.written / 1e6:7.0f} MB, mean "
                      f"{self.written / 1e6 / seconds:.1f} MB/s, backlog {backlog / 1e6:4.0f} MB, "
                      f"{self.times()}")

    def times(self):
        with self.lock:
            return "longest " + ", ".join(f"{kind} {seconds:.2f} s"
                                          for kind, seconds in sorted(self.longest.items()))


@contextlib.contextmanager
def beside_clients(what, nodes, keys):
    """Besides the readers and the leases, one client overwrites about 1,000 keys a second."""
    with Clients(what, nodes) as clients:
        clients.others.append(clients.start(clients.overwrite_steadily, nodes[0], keys))
        yield clients


@contextlib.contextmanager
def timed(what):
    begun = time.monotonic()
    yield
    print(f"{what}: {time.monotonic() - begun:.1f} s")


def kvctl(node, *arguments):
    """Unlike Cluster.kvctl(), it allows the time that gigabytes take."""
    ran = subprocess.run(
        [os.path.join(BIN, "kvctl"), "--endpoints", f"{node.host}:{node.http_port}", *arguments],
        capture_output=True, text=True, timeout=3600)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout


class Large(unittest.TestCase):
    def load(self, cluster, keys):
        cluster.nodes[0].write("other", b"1")

        def leader_changes():
            return [node.metric("cairn_leader_changes_total") for node in cluster.nodes]
        before = leader_changes()
        with Clients("load", cluster.nodes) as clients:
            clients.load(0, keys)
        self.assertEqual(leader_changes(), before)
        for node in cluster.nodes:
            print(f"node {node.id}: {node.metric('cairn_merge_writes_delayed_total'):.0f} writes "
                  f"delayed, {from_proc(node, 'io', 'wchar') / keys / VALUE_BYTES:.1f} bytes "
                  "written for each byte of a value")

    def check_values(self, node, keys, query="", count=1000):
        for number in random.sample(range(keys), count):
            found = node.get(key_of(number), "?raw" + query).body
            self.assertEqual(found, value_of(number), number)

    def count_reads(self, node, keys, count=10_000):
        """The first round opens the files. A cached key shows the reads that are not of files."""
        def reads_in(numbers):
            before = foreground_reads(node)
            self.check_values(node, keys, count=numbers)
            for _ in range(count - numbers):
                node.get("other")
            return (foreground_reads(node) - before).total()
        reads_in(count)
        print(f"reads of files for a random get: {(reads_in(count) - reads_in(0)) / count:.2f}")

    def test_one_node(self):
        keys = keys_in(MEGABYTES)
        with LargeCluster(1, FLAGS, on_disk=True) as cluster:
            node = cluster.nodes[0]
            self.load(cluster, keys)
            node.kill()
            with timed("from kill -9 until ready"):
                cluster.start()
            self.count_reads(node, keys)
            if os.environ.get("CAIRN_LARGE_BACKUP") != "no":
                self.back_up_and_restore(cluster, keys)
            self.split([node], keys)

    def back_up_and_restore(self, cluster, keys):
        node, backup = cluster.nodes[0], os.path.join(cluster.dir, "backup")
        with beside_clients("backup", [node], keys):
            kvctl(node, "backup", backup)
        node.destroy()
        with timed("restore, until ready"):
            kvctl(node, "restore", backup, "--data-dir", node.data_dir, "--id", "1",
                  "--cluster", f"1={node.peer}")
            cluster.start()
        os.remove(backup)
        self.check_values(node, keys)

    def split(self, nodes, keys):
        with beside_clients("split", nodes, keys):
            kvctl(nodes[0], "partitions", "2")
        for node in nodes:
            self.check_values(node, keys)

    def test_small_keys(self):
        with LargeCluster(1, FLAGS, on_disk=True) as cluster:
            node = cluster.nodes[0]
            node.write("other", b"1")
            with Clients(f"load of {SMALL_KEYS} small keys", [node]) as clients:
                batches = iter(range(0, SMALL_KEYS, SMALL_BATCH))
                for writer in [clients.start(clients.write, node, batches, small_puts)
                               for _ in range(WRITERS)]:
                    writer.join()
            node.kill()
            with timed("from kill -9 until ready"):
                cluster.start()
            self.assertEqual(int(kvctl(node, "scan", "", "--count")), SMALL_KEYS + 1)
            for number in random.sample(range(SMALL_KEYS), 1000):
                self.assertEqual(node.get(f"{number:016}", "?raw").body, b"%050d" % number)

    def test_three_nodes(self):
        keys = keys_in(max(450, MEGABYTES * 15 // 100))
        with LargeCluster(3, FLAGS, on_disk=True) as cluster:
            self.load(cluster, keys)
            keys = self.catch_up(cluster, keys)
            self.restart_in_turn(cluster, keys)
            self.replace_a_member(cluster, keys)
            self.split(cluster.nodes, keys)

    def restart_in_turn(self, cluster, keys):
        for away in cluster.nodes:
            others = [node for node in cluster.nodes if node is not away]
            with beside_clients(f"restart of node {away.id}", others, keys) as clients:
                self.assertEqual(away.stop(), 0)
                clients.load(0, keys_in(RESTART_MEGABYTES))
                with timed("from its start until ready"):
                    away.start()
                    wait_until(away.ready, 60 + MEGABYTES // 10, "the node has caught up")
            self.assertEqual(away.metric("cairn_snapshots_installed_total"), 0)

    def replace_a_member(self, cluster, keys):
        old, *staying = cluster.nodes
        with beside_clients("new member", staying, keys):
            new = cluster.add_node()
            kvctl(staying[0], "member", "replace", str(old.id), f"{new.id}={new.peer}", "--wait")
            wait_until(new.ready, 60, "the new member is ready")
        old.destroy()
        cluster.nodes.remove(old)
        self.check_values(new, keys, "&consistency=eventual")

    def catch_up(self, cluster, keys):
        """Returns the new number of keys."""
        leader = cluster.leader()
        behind, other = (node for node in cluster.nodes if node is not leader)
        behind.kill()
        end = keys + keys_in(MISSED_MEGABYTES)
        with Clients("load without a follower", [leader, other]) as clients:
            clients.load(keys, end)
        with beside_clients("catch-up", [leader, other], keys):
            behind.start()
            wait_until(behind.ready, 60 + MEGABYTES // 10, "the follower has caught up")
        self.assertEqual(behind.metric("cairn_snapshots_installed_total"), 1)
        self.check_values(behind, end, "&consistency=eventual")
        return end


if __name__ == "__main__":
    sys.stdout.reconfigure(line_buffering=True)
    unittest.main(warnings="ignore")  # Each thread leaves its connection to the collector.
