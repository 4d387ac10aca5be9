"""What operators do to a cluster, on purpose or by mistake: directories and addresses that are
others', a directory removed under its node, more replicas, a restore by halves."""
import json
import os
import shutil
import time
import unittest

import cluster as processes
from cluster import Cluster, read_all, wait_until
from machine import free_ports


def cluster_id(node):
    return node.ask("GET", "/v1/cluster").json()["cluster_id"]


def lines(node, words):
    return [line for line in node.log_text().splitlines() if words in line]


class Operator(unittest.TestCase):
    def says(self, node, *words, seconds=15):
        """Its /readyz does; the whole of it."""
        def said():
            reasons = "\n".join(node.reasons())
            return reasons if all(word in reasons for word in words) else None
        return wait_until(said, seconds, f"{words}: {node.reasons()}\n{node.log_tail()}")

    def done(self, cluster, *arguments, **more):
        status, out, err = cluster.kvctl(*arguments, **more)
        self.assertEqual(status, 0, out + err)
        return out

    def stay_ready(self, nodes, seconds):
        wait_until(lambda: all(node.ready() for node in nodes), 5, "a leader is elected")
        end = time.monotonic() + seconds

        def over():
            for node in nodes:
                self.assertEqual(node.reasons(), [], f"node {node.id}")
            return time.monotonic() > end
        wait_until(over, seconds + 5, "they stay ready")

    def test_AnotherClustersDirectory_TheOthersStayReady_BothAreNamed(self):
        with Cluster() as cluster:
            one, two, three = cluster.nodes
            theirs = cluster_id(three)
            for node in cluster.nodes:
                node.stop()
            strange = os.path.join(cluster.dir, "strange")
            os.rename(three.data_dir, strange)
            shutil.rmtree(one.data_dir)
            shutil.rmtree(two.data_dir)
            cluster.start()  # the same ids and addresses, another cluster
            ours = cluster_id(one)
            self.assertNotEqual(ours, theirs)
            three.stop()
            os.rename(three.data_dir, os.path.join(cluster.dir, "right"))
            os.rename(strange, three.data_dir)
            three.start()
            print(self.says(three, ours, theirs))
            self.stay_ready([one, two], 4)
            one.write("k", b"v")
            self.assertTrue(lines(three, theirs), three.log_text())
            for node in cluster.nodes:
                self.assertLessEqual(len(lines(node, "belongs to cluster")), 2, node.log_text())
            three.kill()
            self.stay_ready([one, two], 2)
            shutil.rmtree(three.data_dir)
            os.rename(os.path.join(cluster.dir, "right"), three.data_dir)
            three.start()
            wait_until(three.ready, 15, "with its own directory it is a member")

    def test_OneNodeMoves_ItSaysSo_MemberUpdateTellsTheOthers(self):
        with Cluster() as cluster:
            one, _, three = cluster.nodes
            old = three.peer
            three.stop()
            three.peer_port = free_ports(1)[0]
            three.start()
            print(self.says(three, old, three.peer, "kvctl member update"))
            self.assertTrue(lines(three, old), three.log_text())
            self.done(cluster, "member", "update", f"3={three.peer}", "--wait", node=one)
            wait_until(three.ready, 15, f"it is back: {three.reasons()}")
            status, _, err = cluster.kvctl("member", "update", f"3={one.peer}", node=one)
            self.assertEqual(status, 1)
            self.assertIn("node 1", err)
            status, _, err = cluster.kvctl("member", "update", "9=127.0.0.1:1", node=one)
            self.assertEqual((status, "not a member" in err), (1, True), err)

    def test_LoneNodeWithoutItsPeerAddress_WarnsOfNoPeers(self):
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            node.write("k", b"v")
            self.assertEqual(node.stop(), 0)
            alone = node.command()[:node.command().index("--peer")]
            node.command = lambda: alone
            cluster.start()
            node.write("k", b"w")
            self.assertEqual(lines(node, "its peers know it at"), [])

    def test_AllNodesMove_TheirDirectoriesAreTold(self):
        with Cluster() as cluster:
            cluster.nodes[0].write("k", b"v")
            running = cluster.nodes[0]
            status, _, err = cluster.kvctl("member", "update", "--data-dir", running.data_dir,
                                           "1=127.0.0.1:1")
            self.assertEqual((status, "open in another process" in err), (1, True), err)
            for node, port in zip(cluster.nodes, free_ports(3)):
                node.stop()
                node.peer_port = port
            for node in cluster.nodes:
                node.start()
            self.says(cluster.nodes[2], cluster.nodes[2].peer, "--data-dir")
            for node in cluster.nodes:
                node.stop()
            moved = [f"{node.id}={node.peer}" for node in cluster.nodes]
            directories = ",".join(node.data_dir for node in cluster.nodes)
            print(self.done(cluster, "member", "update", "--data-dir", directories, *moved,
                            node=running))
            for _ in range(2):  # the cluster's own record says it, too: a restart changes nothing
                cluster.start()
                self.assertEqual(read_all(cluster.nodes[1]), {"k": "v"})

                def told():
                    view = cluster.nodes[0].ask("GET", "/v1/cluster").json()
                    return int(view["epoch"]) > 1 and [n["peer"] for n in view["nodes"]] == \
                        [node.peer for node in cluster.nodes]
                wait_until(told, 10, "the cluster record has the new addresses")
                for node in cluster.nodes:
                    node.stop()
            cluster.start()

    def test_DirectoryRemovedUnderTheLeader_ItEndsAtOnce_OthersLead(self):
        with Cluster() as cluster:
            robbed = cluster.leader()
            others = [node for node in cluster.nodes if node is not robbed]
            shutil.rmtree(robbed.data_dir, ignore_errors=True)
            begun = time.monotonic()
            status = robbed.process.wait(timeout=10 * processes.PATIENCE)
            print(f"ended after {time.monotonic() - begun:.1f} s: {robbed.log_tail()}")
            robbed.process = None
            self.assertEqual(status, 1)
            self.assertIn(f"{robbed.data_dir}: the directory was removed", robbed.log_text())
            wait_until(lambda: others[0].put("k", b"v").status == 200, 10, "others lead")

    def test_MoreReplicas_APlanFirst_TheFlagAloneSaysThatItChangesNothing(self):
        with Cluster(5, flags=["--partitions", "2", "--replicas", "3"]) as cluster:
            one = cluster.nodes[0]
            one.stop()
            cluster.flags[-1] = "5"
            one.start()
            cluster.wait_ready()
            wait_until(lambda: lines(one, "kvctl replicas 5"), 10, one.log_text())
            plan = json.loads(self.done(cluster, "replicas", "5", "--dry-run", "--output", "json"))
            self.assertIsNone(plan["change"])
            self.assertEqual({len(p["voters_after"]) for p in plan["partitions"]}, {5})
            self.done(cluster, "replicas", "5", "--wait")
            view = one.ask("GET", "/v1/cluster").json()
            self.assertEqual(view["replicas"], 5)
            for partition in view["partitions"]:
                voters = [r for r in partition["replicas"] if r["role"] == "voter"]
                self.assertEqual(len(voters), 5, partition)
            cluster.nodes[3].kill()
            cluster.nodes[4].kill()
            self.assertEqual(cluster.kvctl("replicas", "5")[0], 1)
            self.assertEqual(cluster.kvctl("replicas", "0")[0], 2)
            wait_until(lambda: one.put("k", b"v").status == 200, 10, "two may fail now")

    def test_ClusterSeenByANodeWithoutReplicas_IsTheTruth(self):
        with Cluster(5) as cluster:
            cluster.nodes[0].write("k", b"v")
            holders = cluster.nodes[0].ask("GET", "/v1/ring/k").json()["nodes"]
            without = next(node for node in cluster.nodes if node.id not in holders)
            partition = without.ask("GET", "/v1/cluster").json()["partitions"][0]
            self.assertGreater(int(partition["term"]), 0)
            self.assertGreater(int(partition["applied"]), 0)
            self.assertNotIn("unknown", [r["state"] for r in partition["replicas"]])
            self.done(cluster, "cluster", node=without)
            for node in cluster.nodes:
                if node.id in holders:
                    node.kill()

            def refused():
                status, _, err = cluster.kvctl("cluster", node=without)
                return status == 1 and "without a leader: 0" in err
            wait_until(refused, 10, "a partition without a leader is told by the exit status")

    def test_OneOfThreeDirectoriesRestored_ItSaysWhatToDo_WithoutAFlood(self):
        with Cluster() as cluster:
            one, two, three = cluster.nodes
            for i in range(20):
                one.write(f"k{i}", b"v")
            backup = os.path.join(cluster.dir, "backup")
            self.done(cluster, "backup", backup)
            for node in cluster.nodes:
                node.stop()
                shutil.rmtree(node.data_dir)
                os.truncate(node.log_path, 0)
            members = ",".join(f"{node.id}={node.peer}" for node in cluster.nodes)
            self.done(cluster, "restore", backup, "--data-dir", one.data_dir, "--id", "1",
                      "--cluster", members, node=one)
            for node in cluster.nodes:
                node.start()
            print(self.says(one, "kvctl restore"))
            print(self.says(two, "restore"))
            soon = time.monotonic() + 3  # in which a flood would be one
            wait_until(lambda: time.monotonic() > soon, 5, "time passes")
            for node in cluster.nodes:
                self.assertLess(len(node.log_text().splitlines()), 20, node.log_text())
            # As it says.
            for node in (two, three):
                node.stop()
                shutil.rmtree(node.data_dir)
                self.done(cluster, "restore", backup, "--data-dir", node.data_dir, "--id",
                          str(node.id), "--cluster", members, node=one)
                node.start()
            cluster.wait_ready()
            self.assertEqual(len(read_all(three)), 20)


if __name__ == "__main__":
    unittest.main(verbosity=2)
