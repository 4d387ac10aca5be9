#!/usr/bin/env python3
"""What helps across sites: round trips in the status, a preferred leader, and ways to find it."""
import unittest

from cluster import Cluster, wait_until


def is_leader(node):
    return node.ask("GET", "/leaderz").status == 200


class Sites(unittest.TestCase):
    def test_round_trips_are_in_the_status_and_the_metrics(self):
        with Cluster(3) as cluster:
            node = cluster.nodes[0]
            wait_until(lambda: all(peer.get("round_trip_ms", 0) > 0
                                   for peer in node.ask("GET", "/v1/node").json()["peers"]),
                       10, "both peers are measured")
            self.assertGreater(node.metric("cairn_peer_round_trip_seconds"), 0)
            self.assertRegex(cluster.kvctl("status")[1], r"round trips .* 1-3 [\d.]+ ms")

    def test_the_preferred_node_leads_and_is_found_by_check_and_header(self):
        with Cluster(3) as cluster:
            former = cluster.leader()
            preferred = next(node for node in cluster.nodes if node is not former)
            self.assertEqual(cluster.kvctl("config", "set", "leader_node", str(preferred.id))[0], 0)
            wait_until(lambda: is_leader(preferred) and not is_leader(former), 20, "it leads")
            named = f'node={preferred.id}, http="{preferred.host}:{preferred.http_port}"'
            wait_until(lambda: former.put("k", b"v").headers.get("Cairn-Leader") == named, 10,
                       "a forwarded put names the leader")
            self.assertEqual(former.get("k").headers["Cairn-Leader"], named)
            self.assertNotIn("Cairn-Leader", former.get("k", "?consistency=eventual").headers)
            self.assertNotIn("Cairn-Leader", preferred.get("k").headers)

            self.assertEqual(preferred.stop(), 0)
            cluster.leader()
            cluster.start()
            wait_until(lambda: is_leader(preferred), 20, "it leads again after its restart")


if __name__ == "__main__":
    unittest.main()
