"""Disks that fail, fill up, crawl and hang below real nodes: kvd over a file system that is told
what to do (fault_plan.h). Nothing acknowledged is lost, and the service goes on."""
import os
import pathlib
import resource
import time
import unittest

import cluster as processes
from cluster import BIN, Cluster, Node, Writer, check_history, wait_until

LOG = "@/wal/wal-"  # segments in use
VALUE = b"v" * 30_000


class FaultyNode(Node):
    @property
    def plan(self):
        return self.data_dir + ".faults"

    def command(self):
        return [os.path.join(BIN, "kvd_with_faults"), "--fail-io", self.plan,
                *super().command()[1:]]

    def fail(self, *faults):
        """From now on; what was said before is over."""
        with open(self.plan + ".new", "w") as file:
            file.writelines(fault + "\n" for fault in faults)
        os.rename(self.plan + ".new", self.plan)

    def lines(self, word):
        """Of its log, since it was started last."""
        return [line for line in self.log_text()[self.log_begin:].splitlines() if word in line]

    def start(self):
        self.log_begin = os.path.getsize(self.log_path) if os.path.exists(self.log_path) else 0
        super().start()


class FaultyCluster(Cluster):
    node_class = FaultyNode


class SlowLeader(unittest.TestCase):
    def test_a_leader_whose_syncs_alone_are_slow_hands_over(self):
        with FaultyCluster() as cluster:
            slow = cluster.leader()
            slow.fail("sync:1+:20ms" + LOG)

            def handed_over():
                slow.write("key", b"value")
                return slow.lines("sync much faster") and cluster.leader() is not slow
            wait_until(handed_over, 15, "a node with a faster disk leads")


class SlowSyncs(unittest.TestCase):
    def test_a_caller_that_allows_more_time_than_the_node_is_answered(self):
        for threads in ("0", "2"):
            flags = ["--timeout", "100ms", "--io-threads", threads]
            with self.subTest(threads), FaultyCluster(1, flags) as cluster:
                node = cluster.nodes[0]
                wait_until(lambda: cluster.kvctl("lease", "grant", "60s")[0] == 0, 10, "a lease")
                node.fail("sync:1+:500ms" + LOG)
                self.assertEqual(cluster.kvctl("put", "k", "v")[0], 0)
                self.assertEqual(cluster.kvctl("lock", "l", "--", "true")[0], 0)
                for time, status in (("30s", 200), ("soon", 400), ("1ms", 504)):
                    self.assertEqual(node.put("k", b"v", **{"Cairn-Timeout": time}).status, status)
                node.fail()


class HungRead(unittest.TestCase):
    def test_it_freezes_its_node_whose_livez_fails_and_the_others_go_on(self):
        with FaultyCluster(flags=["--scrub-rate", "0"]) as cluster:
            cluster.nodes[0].write("cold", VALUE)
            for node in cluster.nodes:
                self.assertEqual(node.get("cold").status, 200)
            for node in cluster.nodes:
                node.stop()
            cluster.start()
            frozen = cluster.leader()
            frozen.fail("read:1+:hang@/engine/")

            def answers(path):
                try:
                    return frozen.ask("GET", path, timeout=1).status == 200
                except OSError:
                    return False
            self.assertFalse(answers("/v1/kv/cold"))
            wait_until(lambda: not answers("/livez"), 30, "/livez fails")
            for other in cluster.nodes:
                if other is not frozen:
                    other.write("meanwhile", b"v")
                    self.assertEqual(other.get("cold", "?raw").body, VALUE)
            frozen.fail()
            wait_until(lambda: answers("/livez") and answers("/v1/kv/meanwhile"), 20, "it is back")


class UnreadableLogOnAFullDisk(unittest.TestCase):
    ORDERS = {f"order{i}": "paid" for i in range(20)}

    def strand(self, cluster):
        for key, value in self.ORDERS.items():
            cluster.nodes[0].write(key, value.encode())
        for node in cluster.nodes:
            wait_until(lambda: node.get("order19").status == 200, 10, "it has the keys")
        for node in cluster.nodes:
            node.fail("write:1+:ENOSPC@/engine/")
            for segment in pathlib.Path(node.data_dir).glob("wal/wal-*"):
                os.truncate(segment, 0)
        for node in cluster.nodes:
            wait_until(lambda: node.lines("save the keys"), 30, "it says what to do")
            node.fail()

    def assert_imports(self, saved):
        with Cluster(1) as new:
            path = pathlib.Path(new.dir, "saved.json")
            path.write_text(saved)
            self.assertEqual(new.kvctl("import", str(path))[0], 0)
            self.assertEqual(processes.read_all(new.nodes[0]), self.ORDERS)

    def test_the_keys_of_a_lone_node_can_be_exported(self):
        with FaultyCluster(1) as cluster:
            self.strand(cluster)
            self.assertIn("kvctl export", cluster.nodes[0].lines("save the keys")[0])
            saved = cluster.kvctl("export", "")[1]
            self.assertEqual(cluster.nodes[0].put("k", b"v").json()["code"], "fenced")
            cluster.nodes[0].kill()
        self.assert_imports(saved)

    def test_the_keys_of_a_cluster_can_be_scanned_if_it_hits_all_nodes(self):
        with FaultyCluster() as cluster:
            self.strand(cluster)
            command = "scan --consistency eventual --output json"
            self.assertIn(f"kvctl {command}", cluster.nodes[0].lines("save the keys")[0])
            saved = cluster.kvctl(*command.split())[1]
            for node in cluster.nodes:
                node.kill()
        self.assert_imports(saved)


class SlowTables(unittest.TestCase):
    def test_a_stop_waits_for_them_up_to_its_limit_and_closes_the_log_either_way(self):
        with FaultyCluster(1, ["--value-file-threshold", "off"]) as cluster:
            node = cluster.nodes[0]
            for values, words in ((9, "stopped cleanly"), (40, "the next start replays the log")):
                cluster.start()
                for i in range(values):
                    node.write(f"key{i}", os.urandom(70_000))
                node.fail("write:1+:200ms@.ldb")  # Each value takes two writes.
                self.assertEqual(node.stop(10), 0)
                self.assertTrue(node.lines(words), node.log_tail())
                node.fail()


class Faults(unittest.TestCase):
    """One cluster for all: each test leaves it whole."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = FaultyCluster(flags=["--segment-bytes", "8MiB", "--memory", "32MiB"])
        cls.cluster.start()

    @classmethod
    def tearDownClass(cls):
        cls.cluster.__exit__(None, None, None)

    def setUp(self):
        self.writers = [Writer(self.cluster, f"{self.id()}-{i}", i) for i in range(3)]
        for writer in self.writers:
            writer.start()
        self.goes_on()

    def tearDown(self):
        self.cluster.wait_ready()
        for writer in self.writers:
            writer.stop()
        check_history(self, self.cluster, self.writers)

    def acknowledged(self):
        return sum(len(writer.acknowledged) for writer in self.writers)

    def goes_on(self, within=10):
        before = self.acknowledged()
        wait_until(lambda: self.acknowledged() > before + 50, within, "50 more writes")

    def gives_up_lead(self, node, within):
        began = time.monotonic()
        others = [other for other in self.cluster.nodes if other is not node]

        def leader():
            leaders = {other.ask("GET", "/v1/cluster").json()["partitions"][0]["leader"]
                       for other in others}
            return len(leaders) == 1 and leaders.pop() not in (0, None, node.id)
        wait_until(leader, within, "another node leads", slack=1)
        print(f"another leads after {time.monotonic() - began:.2f} s")

    def is_fenced(self, node, why):
        wait_until(lambda: any(r.startswith("fenced: ") for r in node.reasons()), 5, "fenced")
        self.assertEqual(node.ask("GET", "/readyz").status, 503)
        self.assertIn(why, " ".join(node.reasons()))
        said = wait_until(lambda: node.lines("fenced: " + why), 5, "the log says so")
        self.assertEqual(len(said), 1, said)
        refused = node.put("fenced", b"never")
        self.assertEqual((refused.status, refused.json()["code"], refused.json()["committed"]),
                         (503, "fenced", "no"))
        self.assertEqual(node.get("calm", "?consistency=eventual").json()["value"], "sea")

    def fill(self, node, done, what):
        """Large values through this node, until `done` says so of the answer."""
        deadline = time.monotonic() + 15 * processes.SLACK * processes.PATIENCE
        number = 0
        while not done(node.put(f"large/{number % 50}", VALUE)):
            number += 1
            self.assertLess(time.monotonic(), deadline, what)

    def test_SyncOfTheLeadersLogFails_IsFenced_OthersGoOn_RestartHeals(self):
        leader = self.cluster.leader()
        leader.write("calm", b"sea")
        leader.fail("sync:1:EIO" + LOG)
        self.gives_up_lead(leader, 3)
        self.is_fenced(leader, "the log could not be written: Input/output error")
        self.assertEqual(leader.metric("cairn_wal_fenced"), 1)
        self.goes_on()
        self.assertEqual(leader.stop(), 0)
        leader.fail()
        leader.start()

    def test_WriteBelowTheDatabaseFails_IsFenced_RestartHeals(self):
        leader = self.cluster.leader()
        leader.write("calm", b"sea")
        leader.fail("write:1:EIO@.ldb")
        self.fill(leader, lambda answer: answer.status != 200, "a table is written")
        self.gives_up_lead(leader, 3)
        self.is_fenced(leader, "the engine could not")
        self.goes_on()
        leader.kill()
        leader.fail()
        leader.start()

    def test_NoRoomForTheLog_WritesRefused_HealsByItself(self):
        leader = self.cluster.leader()
        leader.fail("write:1+:ENOSPC@/wal/filling-")  # as on a full disk: what is there, is there
        refusals = []

        def refused(answer):
            refusals.append(answer)
            return answer.status == 507
        self.fill(leader, refused, "writes are refused")
        problem = refusals[-1].json()
        self.assertEqual((problem["code"], problem["committed"], problem["retryable"]),
                         ("disk_full", "no", True))
        self.assertEqual(leader.metric("cairn_wal_fenced"), 0)
        self.assertEqual(leader.get("large/0", "?consistency=eventual").status, 200)
        self.goes_on()
        leader.fail()
        wait_until(lambda: leader.put("after", b"x").status == 200, 5, "writes are taken again")
        self.assertEqual(len(leader.lines("ready node=")), 1, "it was not started again")

    @unittest.skipIf("undefined" in os.environ.get("CAIRN_SANITIZE", ""),
                     "UBSan opens a pipe to check a virtual call, and fails without a descriptor")
    def test_TooManyFilesOpen_NodeWithdraws_HealsByItself(self):
        leader = self.cluster.leader()
        leader.write("calm", b"sea")
        pid = leader.process.pid
        limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        self.addCleanup(lambda: resource.prlimit(pid, resource.RLIMIT_NOFILE, limits))
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (16, limits[1]))
        self.fill(leader, lambda answer: answer.status == 507, "writes are refused")
        self.gives_up_lead(leader, 10)
        self.assertTrue(leader.lines("too many files are open"), leader.log_tail())
        self.goes_on()
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
        wait_until(leader.ready, 10, f"ready again: {leader.reasons()}")
        self.assertEqual(leader.process.pid, pid)

    def test_DiskHangs_LeadMoves_AndComesBackWithTheDisk(self):
        leader = self.cluster.leader()
        leader.fail("sync:1:hang" + LOG)
        self.gives_up_lead(leader, 5)
        self.goes_on()
        leader.fail()
        wait_until(leader.ready, 10, f"ready again: {leader.reasons()}")

    def test_SlowDisks_OneHarmsNobody_AllSlowDownTheWrites(self):
        slow = self.cluster.leader()
        slow.fail("sync:1+:100ms@/wal/")
        self.goes_on()
        for node in self.cluster.nodes:
            node.fail("sync:1+:30ms@/wal/")
        self.goes_on()
        for node in self.cluster.nodes:
            node.fail()


if __name__ == "__main__":
    unittest.main(verbosity=2)
