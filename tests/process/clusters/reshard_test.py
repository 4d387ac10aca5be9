"""The number of partitions changes, and zones are lost, on real processes.

Quick takes seconds. In Full, CAIRN_LOAD_SECONDS is how long the load runs, which must outlast the
changes, and CAIRN_MOST_PARTITIONS is how far one node is split."""
import json
import os
import random
import shutil
import subprocess
import unittest
from collections import Counter

from cluster import BIN, PATIENCE, Cluster, Node, read_all, wait_until


class ZonedNode(Node):
    def command(self):
        return super().command() + ["--zone", "aabca"[self.id - 1]]


class ZonedCluster(Cluster):
    node_class = ZonedNode


def view(node):
    return node.ask("GET", "/v1/cluster").json()


def voters(node):
    return [sorted(one["node"] for one in partition["replicas"] if one["role"] == "voter")
            for partition in view(node)["partitions"]]


def fill(node, count):
    items = {f"key{i}": str(i) for i in range(count)}
    for key, value in items.items():
        node.write(key, value)
    return items


class Story(unittest.TestCase):
    def done(self, cluster, *arguments):
        status, out, err = cluster.kvctl(*arguments)
        self.assertEqual(status, 0, out + err)
        return out

    def status_says(self, cluster, words):
        wait_until(lambda: words in cluster.kvctl("status")[1], 10, f"status says {words}")

    def begin(self, program, nodes, *arguments):
        endpoints = ",".join(f"http://{node.host}:{node.http_port}" for node in nodes)
        process = self.enterContext(subprocess.Popen(
            [os.path.join(BIN, program), "--endpoints", endpoints, *arguments],
            stdout=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process

    def finish(self, process):
        out, _ = process.communicate(timeout=1500 * PATIENCE)
        self.assertEqual(process.returncode, 0, out[:3000])
        return out


class Quick(Story):
    def test_GrowsAndShrinks_AndNodesKeepTheirFlags(self):
        with Cluster(3, ["--partitions", "1"]) as cluster:
            one, two, three = cluster.nodes
            items = fill(one, 30)
            advice = self.done(cluster, "member", "add", "4=127.0.0.1:1", "--dry-run")
            self.assertIn("holds no keys: kvctl partitions 8", advice)
            self.assertIn("moves 75 %", self.done(cluster, "partitions", "4", "--dry-run"))
            for wrong in ("{}", '{"count":0}', '{"count":4097}'):
                self.assertEqual(one.ask("POST", "/v1/cluster/partitions", wrong).status, 400)
            self.assertEqual(len(view(one)["partitions"]), 1)

            split = self.begin("kvctl", cluster.nodes, "partitions", "4", "--json")
            self.assertEqual(len(json.loads(split.stdout.readline())["moves"]), 3)
            one.kill()
            self.finish(split)
            self.assertEqual(read_all(two), items)
            shutil.rmtree(one.data_dir)
            cluster.start()

            self.assertIn("has 2 partitions", self.done(cluster, "partitions", "2"))
            self.assertIn("no keys have to move", self.done(cluster, "partitions", "2"))
            self.status_says(cluster, "kept for leases and the past: partitions 2, 3")
            cluster.flags = ["--partitions", "2"]
            three.stop()
            cluster.start()
            four = cluster.add_node()
            self.done(cluster, "member", "add", f"4={four.peer}", "--wait")
            cluster.wait_ready()
            self.assertEqual(read_all(four), items)

    def test_ALongLease_KeepsItsTimeAndItsKeys_ThroughASplitAndARestore(self):
        with Cluster(1) as cluster:
            node, = cluster.nodes
            lease = self.done(cluster, "lease", "grant", "3650d", "--output", "raw").strip()
            keys = [f"key{i}" for i in range(20)]
            for key in keys:
                self.done(cluster, "put", key, "v", "--lease", lease)
            self.done(cluster, "partitions", "3")
            file = os.path.join(cluster.dir, "backup")
            self.done(cluster, "backup", file)
            self.assertEqual(node.stop(), 0)
            shutil.rmtree(node.data_dir)
            subprocess.run([os.path.join(BIN, "kvctl"), "restore", file, "--id", "1",
                            "--data-dir", node.data_dir, "--cluster", f"1={node.peer}"],
                           check=True, capture_output=True)
            cluster.start()
            found = node.ask("GET", "/v1/leases/" + lease).json()
            self.assertCountEqual(found["keys"], keys)
            self.assertEqual(found["ttl"], 3650 * 86400)
            self.assertAlmostEqual(found["remaining"], found["ttl"], delta=600)
            self.done(cluster, "lease", "revoke", lease)
            self.assertEqual(read_all(node), {})

    def test_FoundedWithZones_SurvivesTheLossOfTheLargest(self):
        with ZonedCluster(4, ["--partitions", "4"]) as cluster:
            last = cluster.nodes[3]
            self.status_says(cluster, "1 zone may fail")
            new = cluster.add_node()
            self.done(cluster, "member", "add", f"5={new.peer}", "--wait")
            self.assertEqual([node["zone"] for node in view(last)["nodes"]], list("aabca"))
            for node in (*cluster.nodes[:2], new):
                node.kill()
            items = fill(last, 20)
            self.status_says(cluster, "0 zones may fail")
            self.done(cluster, "partitions", "5")
            self.assertEqual(read_all(last), items)

    def test_RunningCluster_IsGivenZonesWithAPlanFirst(self):
        with Cluster(4, ["--partitions", "4"]) as cluster:
            zones = ("member", "zone", "1=a", "2=a", "3=b", "4=c")
            plan = json.loads(self.done(cluster, *zones, "--dry-run", "--output", "json"))
            self.assertNotIn("zone", cluster.kvctl("status")[1])
            self.done(cluster, *zones, "--wait")
            self.assertEqual(voters(cluster.nodes[0]),
                             [sorted(group["voters_after"]) for group in plan["partitions"][1:]])
            self.status_says(cluster, "1 zone may fail")
            for change, warns in (("remove 4", True), ("zone 4=a", True), ("remove 2", False)):
                told = self.done(cluster, "member", *change.split(), "--dry-run")
                self.assertEqual("the loss of one zone" in told, warns, told)
            for node in cluster.nodes[1:]:
                node.kill()
            answer = cluster.kvctl("partitions", "2", "--dry-run", "--timeout", "1s")
            self.assertNotIn("may or may not", str(answer))


class Full(Story):
    def reshard_with_kills(self, cluster, count, chance):
        """Kills the leader of the first partition, and then any nodes, one at a time."""
        victim = cluster.leader()
        change = self.begin("kvctl", cluster.nodes, "partitions", str(count), "--json")
        change.stdout.readline()
        for _ in range(4):
            victim.kill()
            cluster.start()
            victim = chance.choice(cluster.nodes)
        self.finish(change)

    def test_ThreeNodesToNineAndBack_UnderCheckedLoadWithKills(self):
        seed = random.randrange(1 << 32)
        print("seed", seed)
        chance, keys = random.Random(seed), 2000
        with Cluster(3) as cluster:
            one = cluster.nodes[0]
            load = self.begin(
                "kvbench", cluster.nodes, "--workload", "mixed", "--keys", str(keys),
                "--clients", "16", "--rate", "300", "--warmup", "0s", "--seed", str(seed),
                "--duration", os.environ.get("CAIRN_LOAD_SECONDS", "120") + "s",
                "--check", "linearizable", "--verify", "--slo", "linearizable,verified",
                "--output", "json")
            wait_until(lambda: int(one.ask("GET", "/v1/usage").json().get("keys", 0)) >= keys, 30,
                       "the keys are loaded")
            new = [cluster.add_node() for _ in range(6)]
            members = [f"{node.id}={node.peer}" for node in new]
            added = self.done(cluster, "member", "add", *members, "--wait")
            self.assertIn("kvctl partitions 18", added)
            self.reshard_with_kills(cluster, 18, chance)
            wait_until(lambda: list(Counter(sum(voters(one), [])).values()) == [6] * 9, 15,
                       "each node holds six partitions")
            self.reshard_with_kills(cluster, 1, chance)
            self.done(cluster, "member", "remove", *(str(node.id) for node in new), "--wait")
            for node in new:
                node.kill()
            self.assertEqual(voters(one), [[1, 2, 3]])
            self.assertIsNone(load.poll(), "the load has ended early: raise CAIRN_LOAD_SECONDS")
            self.assertGreater(json.loads(self.finish(load))["check"]["operations"], keys)

    def test_HundredsOfQuickHandovers_LetCountsOfAllPartitionsThrough(self):
        with Cluster(3) as cluster:
            node = cluster.nodes[0]
            fill(node, 200)
            self.done(cluster, "partitions", "600", "--detach")

            def counts_and_is_done():
                answer = node.ask("GET", "/v1/kv?count_only")
                self.assertEqual((answer.status, int(answer.json().get("count", 0))), (200, 200))
                return len(view(node)["partitions"]) == 600
            wait_until(counts_and_is_done, 120, "600 partitions")

    def test_OneNode_ToTheMostPartitionsAndBack(self):
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            items = fill(node, 1000)
            for count in (os.environ.get("CAIRN_MOST_PARTITIONS", "4096"), "1"):
                self.finish(self.begin("kvctl", [node], "partitions", count))
                node.kill()
                cluster.start()
                self.assertEqual(len(view(node)["partitions"]), int(count))
                self.assertEqual(read_all(node), items)


if __name__ == "__main__":
    unittest.main()
