#!/usr/bin/env python3
"""Real nodes replace the dead by themselves, and plans warn before they start."""
import unittest

from cluster import Cluster, Writer, check_history, wait_until


def replicas_by_node(node):
    """Counts the voters as the partitions' leaders see them."""
    view = node.ask("GET", "/v1/cluster").json()
    voters = [replica["node"] for partition in view["partitions"]
              for replica in partition["replicas"] if replica["role"] != "learner"]
    return [voters.count(member["id"]) for member in view["nodes"]]


class Healing(unittest.TestCase):
    def test_five_nodes_lose_two_go_on_serving_and_take_them_back(self):
        with Cluster(5, ["--partitions", "5", "--election-timeout", "1s"]) as cluster:
            first = cluster.nodes[0]

            def says(text):
                return lambda: text in cluster.kvctl("status")[1]

            wait_until(lambda: replicas_by_node(first) == [3] * 5, 10, "the placement is even")
            writer = Writer(cluster, "w", 1)
            writer.start()
            cluster.nodes[4].kill()
            wait_until(says("node 5 will be rebuilt on other members in 9 min"), 10, "it waits")
            for_console = first.ask("GET", "/v1/cluster/health").json()["findings"]
            self.assertIn("node 5 will be rebuilt", str(for_console))
            self.assertEqual(cluster.kvctl("config", "set", "replace_after", "off")[0], 0)
            wait_until(says("node 5 are not rebuilt: replace_after is off"), 10, "it is off")
            self.assertEqual(cluster.kvctl("config", "set", "replace_after", "3s")[0], 0)
            wait_until(says("other members hold the replicas of node 5"), 20, "5 is replaced")
            cluster.nodes[3].kill()
            wait_until(lambda: replicas_by_node(first) == [5, 5, 5, 0, 0], 20, "4 is replaced")
            wait_until(says("1 more node may fail"), 10, "the metadata group has healed too")
            self.assertEqual(first.metric("cairn_healing_nodes"), 2)
            self.assertIn("active (vacated)", cluster.kvctl("member", "list")[1])
            self.assertIn("node 4 stays down, so other members take", first.log_text())
            self.assertIn("node 4", str(first.ask("GET", "/v1/node").json()["healing"]))

            cluster.nodes[2].kill()
            wait_until(says("there is no spare node"), 10, "3 stays")
            for key in range(20):
                first.write(f"k{key}", b"v")
            cluster.start()
            wait_until(lambda: replicas_by_node(first) == [3] * 5, 30, "all have their shares")
            writer.stop()
            check_history(self, cluster, [writer])

    def test_the_log_names_an_obstacle_only_when_the_replicas_are_due_to_move(self):
        with Cluster(3, ["--replace-after", "1h"]) as cluster:
            stopped = next(n for n in cluster.nodes if not n.metric("cairn_is_metadata_leader"))
            other = cluster.nodes[stopped.id % 3]
            stopped.stop()

            def is_logged():
                return any("no spare node" in node.log_text() for node in cluster.nodes)
            wait_until(lambda: "no spare node" in cluster.kvctl("status")[1], 10, "it is shown")
            wait_until(lambda: other.ask("PUT", "/v1/kv/brief?ttl=2").status == 200, 10, "a put")
            wait_until(lambda: other.get("brief").status == 404, 10, "time passes")
            self.assertFalse(is_logged())
            self.assertEqual(cluster.kvctl("config", "set", "replace_after", "3s")[0], 0)
            wait_until(is_logged, 10, "it is logged")

    def test_plans_warn(self):
        with Cluster(3) as cluster:
            cluster.nodes[0].write("k", b"v")
            self.assertRegex(cluster.kvctl("partitions", "4096", "--dry-run")[1],
                             r"a node needs up to .*\nwarning: 4096 partitions give each node")
            self.assertIn("warning: the zones east and EAST differ only in case",
                          cluster.kvctl("member", "zone", "1=east", "2=EAST", "--dry-run")[1])
            status, _, said = cluster.kvctl("config", "set", "replace_after", "0")
            self.assertEqual(status, 1)
            self.assertIn(", or off", said)


if __name__ == "__main__":
    unittest.main()
