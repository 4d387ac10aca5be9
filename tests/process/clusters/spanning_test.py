"""Transactions, lists, watches, leases and backups across eight partitions, on real nodes."""
import contextlib
import itertools
import json
import os
import pathlib
import random
import signal
import subprocess
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from cluster import BIN, Cluster, read_all, wait_until
from events import Watch

EIGHT = ["--partitions", "8"]


def txn(node, *operations, query="", **headers):
    return node.ask("POST", "/v1/txn" + query, json.dumps({"then": operations}), headers, 40)


def puts(keys, value="1", **more):
    return [{"put": key, "value": value, **more} for key in keys]


def transfer(payer, payee):
    return [{"add": payer, "by": -1}, {"add": payee, "by": 1}]


def commit(node, *operations, query=""):
    """Takes effect once, even if an election comes between."""
    once = {"Idempotency-Key": os.urandom(8).hex()}

    def attempt():
        answer = txn(node, *operations, query=query, **once)
        return None if answer.is_transient() else answer
    answer = wait_until(attempt, 15, "the transaction is answered")
    assert answer.status == 200, answer.body
    return answer


def one_key_in_each(node, prefix):
    """Returns eight keys, in the order of their partitions."""
    keys = {}
    for key in (f"{prefix}{number}" for number in itertools.count()):
        keys.setdefault(node.ask("GET", f"/v1/ring/{key}").json()["partition"], key)
        if len(keys) == 8:
            return [keys[partition] for partition in range(8)]


def undecided(cluster):
    return sum(node.metric("cairn_txn_undecided") for node in cluster.nodes)


@contextlib.contextmanager
def transfers_among(accounts, nodes):
    """Yields the growing list of the revisions that were acknowledged."""
    done, revisions = threading.Event(), []

    def work(node):
        chance = random.Random(node.id)
        while not done.wait(0.005):
            with contextlib.suppress(OSError):
                answer = txn(node, *transfer(*chance.sample(accounts, 2)))
                assert answer.status == 200 or answer.is_transient(), answer.body
                if answer.status == 200:
                    revisions.append(answer.json()["revision"])

    with ThreadPoolExecutor(len(nodes)) as pool:
        workers = pool.map(work, nodes)
        try:
            yield revisions
        finally:
            done.set()
        list(workers)


class Stories(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(3, EIGHT))
        cls.one, cls.two, cls.three = cls.cluster.nodes

    def setUp(self):
        self.cluster.start()
        self.prefix = self._testMethodName + "/"
        self.keys = one_key_in_each(self.one, self.prefix)

    def items(self, node):
        return read_all(node, f"&prefix={self.prefix}")

    def assert_balanced(self, balances):
        self.assertEqual(sum(map(int, balances.values())), 0, balances)

    def test_a_transaction_has_one_revision_and_explains_its_phases(self):
        answer = commit(self.one, *puts(self.keys), query="?explain")
        self.assertRegex(answer.headers["Server-Timing"], "prepare;dur=.*decide;dur=")
        listed = commit(self.two, {"list": self.prefix}).json()["results"][0]["items"]
        self.assertEqual([(item["key"], item["mod_revision"]) for item in listed],
                         [(key, answer.json()["revision"]) for key in sorted(self.keys)])

    def test_a_refusal_in_one_partition_leaves_all_unchanged(self):
        self.one.write(self.keys[7], "text")
        refusal = txn(self.two, *puts(self.keys[:7]), {"add": self.keys[7], "by": 1}).json()
        self.assertEqual((refusal["code"], refusal["committed"]), ("not_a_number", "no"))
        self.assertEqual(self.items(self.three), {self.keys[7]: "text"})

    def test_a_repeat_at_any_node_takes_effect_once(self):
        for node in self.cluster.nodes:
            wait_until(lambda: txn(node, *transfer(*self.keys[:2]), **{"Idempotency-Key": "once"})
                       .status == 200, 10, "the transfer is answered")
        self.assertEqual(self.items(self.one), {self.keys[0]: "-1", self.keys[1]: "1"})

    def test_lists_and_watches_see_whole_transfers_while_a_node_dies(self):
        def balanced_after(count):
            answer = self.two.ask("GET", f"/v1/kv?prefix={self.prefix}")
            if not answer.is_transient():
                self.assert_balanced({i["key"]: i["value"] for i in answer.json()["items"]})
            return len(acknowledged) >= count

        query = f"prefix={self.prefix}"
        with transfers_among(self.keys, self.cluster.nodes) as acknowledged:
            with Watch(self.one.http_port, query + "&after=0") as watch:
                events = watch.changes(20)
            wait_until(lambda: balanced_after(40), 15, "transfers")
            self.one.kill()
            more = len(acknowledged) + 40
            wait_until(lambda: balanced_after(more), 15, "transfers without node 1")
        self.cluster.start()
        wait_until(lambda: undecided(self.cluster) == 0, 10, "nothing stays locked")
        final = self.items(self.one)
        last = commit(self.one, *puts(self.keys, "0")).json()["revision"]
        with Watch(self.three.http_port, query, watch.last_id) as resumed:
            while (event := resumed.changes(1)[0]).data["revision"] != last:
                events.append(event)
        revisions, copy = [event.data["revision"] for event in events], {}
        self.assertEqual(revisions, sorted([*set(revisions)] * 2))
        self.assertLessEqual(set(acknowledged), set(revisions))
        for event in events:
            copy[event.data["key"]] = event.data["value"]
            if event.id:
                self.assert_balanced(copy)
        self.assertEqual(copy, final)

    def test_a_backup_under_transfers_restores_whole_ones(self):
        file = os.path.join(self.cluster.dir, "backup")
        with transfers_among(self.keys, self.cluster.nodes) as acknowledged:
            wait_until(lambda: len(acknowledged) >= 30, 15, "transfers")
            before = max(acknowledged)
            status, out, said = self.cluster.kvctl("backup", file, "--output", "json")
        self.assertEqual(status, 0, said)
        self.assertGreaterEqual(json.loads(out)["revision"], before)
        restored = Cluster(1)
        node, = restored.nodes
        status, _, said = self.cluster.kvctl("restore", file, "--data-dir", node.data_dir,
                                             "--id", "1", "--cluster", f"1={node.peer}")
        with restored:
            self.assertEqual((status, undecided(restored)), (0, 0), said)
            self.assertTrue(self.items(node))
            self.assert_balanced(self.items(node))

    def test_a_lease_takes_its_keys_from_all_partitions(self):
        def lease_with_keys(ttl):
            lease = self.one.ask("POST", "/v1/leases", json.dumps({"ttl": ttl})).json()["id"]
            return txn(self.two, *puts(self.keys, lease=lease)).status == 200 and lease

        path = "/v1/leases/" + wait_until(lambda: lease_with_keys(600), 10, "a lease")
        self.assertEqual(self.three.ask("GET", path).json()["keys"], sorted(self.keys))
        self.assertEqual(self.three.ask("DELETE", path).status, 200)
        self.assertEqual(self.items(self.one), {})
        wait_until(lambda: lease_with_keys(1), 10, "a short lease")
        wait_until(lambda: not self.items(self.three), 10, "its keys expire")


class Idle(unittest.TestCase):
    def test_idle_watchers_and_repeated_lists_write_nothing(self):
        cluster = self.enterContext(Cluster(3, [*EIGHT, "--watch-heartbeat", "200ms"]))
        watches = [self.enterContext(Watch(node.http_port, "prefix=")) for node in cluster.nodes]
        commit(cluster.nodes[0], *puts(one_key_in_each(cluster.nodes[0], "k")[:2]))
        for watch in watches:
            watch.changes(2)

        def written():
            files = {}
            for path in pathlib.Path(cluster.dir).glob("node?/**/*"):
                with contextlib.suppress(FileNotFoundError):
                    files[path] = path.stat().st_mtime_ns
            return files, [node.metric("cairn_wal_bytes_total") for node in cluster.nodes]

        def rests_for_fifteen_heartbeats():
            before = written()
            for _ in range(15):
                for node, watch in zip(cluster.nodes, watches):
                    self.assertIn(watch.next().name, (":", "progress"))
                    self.assertEqual(len(read_all(node)), 2)
                if written() != before:
                    return False
            return True

        wait_until(rests_for_fifteen_heartbeats, 15, "no file changes")


class PartitionDown(unittest.TestCase):
    def test_only_requests_that_need_it_fail_and_they_name_it(self):
        cluster = self.enterContext(Cluster(3, [*EIGHT, "--replicas", "1", "--timeout", "1s"]))
        gone = cluster.leader(0)
        lost = [number for number in range(8) if cluster.leader(number) is gone]
        node = next(node for node in cluster.nodes if node is not gone)
        keys = one_key_in_each(node, "k")
        living = [key for number, key in enumerate(keys) if number not in lost]
        gone.kill()
        for answer in (txn(node, *puts([*living, keys[0]], "2")), node.ask("GET", "/v1/kv"),
                       node.ask("GET", "/v1/watch?prefix=k")):
            self.assertRegex(answer.json()["detail"], f"partition {lost}")
        self.assertEqual(commit(node, *transfer(*living[:2])).status, 200)
        self.assertEqual(node.get(living[1]).json()["value"], "1")
        both = ",".join(f"{one.host}:{one.http_port}" for one in (node, gone))
        backup = subprocess.run([f"{BIN}/kvctl", "--endpoints", both, "--timeout", "1m", "backup",
                                 f"{cluster.dir}/backup"], capture_output=True, text=True)
        self.assertRegex(backup.stderr, f"no_leader: partition {lost}")

    def test_only_the_keys_of_its_undecided_transaction_wait_and_status_shows_it(self):
        cluster = self.enterContext(Cluster(3, [*EIGHT, "--replicas", "1", "--timeout", "1s"]))
        decider = cluster.leader(0)
        other = next(number for number in range(8) if cluster.leader(number) is not decider)
        node = cluster.leader(other)
        keys, free = one_key_in_each(node, "a"), one_key_in_each(node, "b")[other]
        payment = transfer(keys[0], keys[other])
        commit(node, *payment)
        wait_until(lambda: undecided(cluster) == 0, 10, "the first payment is finished")

        decider.kill(signal.SIGSTOP)
        os.waitid(os.P_PID, decider.process.pid, os.WSTOPPED)  # Its threads stop one by one.
        once = {"Idempotency-Key": "second"}
        self.assertEqual(txn(node, *payment, **once).json()["committed"], "unknown")
        self.assertIn("waits for partition 0", node.get(keys[other]).json()["detail"])
        self.assertEqual(node.get(keys[other], "?consistency=eventual").json()["value"], "1")
        with Watch(node.http_port, f"key={free}") as watch:
            node.write(free, "goes on")
            self.assertEqual(watch.changes(1)[0].data["value"], "goes on")
        self.assertGreater(node.metric("cairn_txn_undecided_oldest_seconds"), 1)
        third, = set(cluster.nodes) - {decider, node}
        self.assertRegex(cluster.kvctl("status", node=third)[1],
                         rf"undecided transactions: 1 in partition {other}, the oldest for \d+ s")

        decider.kill(signal.SIGCONT)
        wait_until(lambda: undecided(cluster) == 0, 10, "the locks go by themselves")
        wait_until(lambda: txn(node, *payment, **once).status == 200, 10, "the repeat")
        self.assertEqual(read_all(node, "&prefix=a"), {keys[0]: "-2", keys[other]: "2"})


class LargeRead(unittest.TestCase):
    def test_a_read_that_starts_again_does_not_wait_for_its_own_memory(self):
        """The read starts again because most partitions are behind the last write's revision."""
        with Cluster(1, ["--memory=64MiB", "--partitions=12", "--timeout=20s"]) as cluster:
            node, keys = cluster.nodes[0], [f"k{i}" for i in range(12)]
            txn = json.dumps({"then": [{"get": key} for key in keys]})
            wait_until(lambda: node.ask("POST", "/v1/txn", txn).status == 200, 10, "a first read")
            for key in keys:
                node.write(key, "v" * 330_000)
            answer = node.ask("POST", "/v1/txn", txn)
            self.assertEqual(answer.status, 200, answer.body[:300])
            self.assertEqual(answer.body.count(b"v" * 330_000), len(keys))


if __name__ == "__main__":
    unittest.main(verbosity=2)
