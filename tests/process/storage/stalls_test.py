#!/usr/bin/env python3
"""A node that hangs, stays away or keeps restarting holds up neither service, healing nor backups,
and the status names the cause first."""
import os
import unittest

from cluster import Cluster, wait_until
from storage.faults_test import FaultyCluster

TIMEOUT = ["--election-timeout", "1s"]


def hang(node, part):
    node.fail(f"write:1+:hang@{part}", f"sync:1+:hang@{part}")


def stores(node, key, value=b"v"):
    return node.put(key, value).status == 200


def let_run(node, seconds):
    """Waits until the node has run for so much longer."""
    def running_ms():
        return node.ask("GET", "/v1/node").json()["running_ms"]
    end = running_ms() + 1000 * seconds
    wait_until(lambda: running_ms() > end, seconds, "time passes")


def holders(node):
    return {replica["node"] for replica in
            node.ask("GET", "/v1/cluster").json()["partitions"][0]["replicas"]}


def problems(cluster, node=None):
    page = cluster.kvctl("status", node=node)[1]
    return [line[4:] for line in page.splitlines() if line.startswith("  ! ")]


class Stalls(unittest.TestCase):
    def test_a_leader_whose_tables_hang_gives_way_and_says_why(self):
        with FaultyCluster(flags=["--memory", "32MiB", *TIMEOUT]) as cluster:
            hung = cluster.leader()
            other = cluster.nodes[hung.id % 3]
            hang(hung, "/engine/")
            wait_until(lambda: not stores(other, "large", os.urandom(500_000))
                       or not hung.ready(), 15, "its write buffers are full")
            wait_until(lambda: not hung.ready(), 8, "it is not ready")
            self.assertIn("compactions of its tables do not advance", hung.reasons()[0])
            self.assertEqual(hung.metric('cairn_stalled{part="tables"}'), 1)
            wait_until(lambda: cluster.leader() is not hung, 3, "another node leads")
            other.write("after", b"v")
            self.assertIn(f"node {hung.id} is stalled", problems(cluster)[0])
            self.assertIn("0 more nodes may fail", cluster.kvctl("status")[1])
            hung.fail()
            wait_until(hung.ready, 10, "it is ready again")
            self.assertEqual(hung.get("after", "?raw").body, b"v")

    def test_a_follower_whose_disk_hangs_is_not_ready_and_reads_through_its_leader(self):
        with FaultyCluster(flags=TIMEOUT) as cluster:
            leader = cluster.leader()
            hung = cluster.nodes[leader.id % 3]
            hang(hung, "/")
            leader.write("key", b"new")
            wait_until(lambda: not hung.ready(), 8, "it is not ready")
            self.assertIn("stalled: the writes to its log do not advance", hung.reasons())
            wait_until(lambda: hung.get("key", "?raw").body == b"new", 5, "it passes the read on")

    def test_a_hung_spare_is_passed_over_and_replaced_itself(self):
        with FaultyCluster(5, ["--replace-after", "3s", *TIMEOUT]) as cluster:
            cluster.nodes[0].write("key", b"v")
            first, second, dead = sorted(holders(cluster.leader()))
            hung, sound = sorted({1, 2, 3, 4, 5} - {first, second, dead})
            asked = cluster.nodes[first - 1]
            hang(cluster.nodes[hung - 1], "/")
            cluster.nodes[dead - 1].kill()
            wait_until(lambda: holders(asked) == {first, second, sound}, 15, "the other takes it")
            status, page, _ = cluster.kvctl("status", "--wait", "--wait-timeout", "99s", node=asked)
            self.assertEqual(status, 0, page)
            self.assertIn(f"  - node {dead} is down\n", page)
            self.assertIn(f"  - node {hung} is stalled\n", page)


class Absences(unittest.TestCase):
    def test_a_node_that_keeps_restarting_does_not_put_a_replacement_off_for_ever(self):
        with Cluster(5, ["--partitions", "5", "--replace-after", "6s", *TIMEOUT]) as cluster:
            first, _, _, restarting, dead = cluster.nodes
            dead.kill()

            def state_of(node):
                return first.ask("GET", "/v1/cluster").json()["nodes"][node.id - 1]

            def is_replaced():
                restarting.kill()
                let_run(first, 0.5)
                restarting.start()
                let_run(first, 2.5)
                return state_of(dead).get("vacated")
            wait_until(is_replaced, 12, "the dead node is replaced")

    def test_backups_go_on_while_most_clocks_are_missing(self):
        cluster = Cluster(4, ["--replace-after", "2s", "--backup-every", "2s",
                              "--backup-keep", "1000", *TIMEOUT])
        backups = os.path.join(cluster.dir, "backups")
        cluster.flags += ["--backup-dir", backups]
        with cluster:
            first = cluster.nodes[0]
            cluster.nodes[3].kill()
            wait_until(lambda: "other members hold the replicas of node 4"
                       in cluster.kvctl("status")[1], 10, "node 4 is replaced")
            cluster.nodes[2].kill()
            let_run(first, 12)  # A clock counts for ten seconds after it was last heard.
            before = set(os.listdir(backups))
            wait_until(lambda: any(name.endswith(".cairn") for name in
                                   set(os.listdir(backups)) - before), 8, "another backup")


class Status(unittest.TestCase):
    def test_a_cluster_that_is_being_created_reports_no_upgrade(self):
        cluster = Cluster(3)
        self.addCleanup(cluster.__exit__, None, None, None)
        cluster.nodes[0].start()
        wait_until(cluster.nodes[0].reasons, 10, "the first node answers")
        page = cluster.kvctl("status")[1]
        self.assertIn("node 1 is not ready", page)
        self.assertNotIn("upgrade", page)

    def test_the_nodes_that_are_down_come_before_what_follows_from_that(self):
        with Cluster(3, ["--partitions", "8"]) as cluster:
            first = cluster.nodes[0]
            for node in cluster.nodes[1:]:
                node.kill()
            wait_until(lambda: sum("has no leader" in why for why in first.reasons()) == 9, 10,
                       "no group has a leader")
            for_console = first.ask("GET", "/v1/cluster/health").json()["findings"]
            for lines in (problems(cluster), [finding["text"] for finding in for_console]):
                self.assertRegex(lines[0], "^node 2 is down")
                self.assertRegex(lines[1], "^node 3 is down")
                self.assertIn("node 1 is not ready: 9 of its groups have no leader", lines)


if __name__ == "__main__":
    unittest.main()
