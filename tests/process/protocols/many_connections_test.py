"""Timers and peers do not queue behind thousands of busy clients (hazard O4)."""
import json
import os
import subprocess
import unittest

from cluster import BIN, Cluster


class ManyConnections(unittest.TestCase):
    def test_a_leader_with_5000_busy_connections_stays_the_leader(self):
        with Cluster(flags=["--io-threads", "0"]) as cluster:
            leader = cluster.leader()

            def terms():
                return [node.metric('cairn_leaders_seen_total{partition="0"}')
                        for node in cluster.nodes]
            before = terms()
            for work in (["get", "--consistency", "eventual"], ["get"], ["put"]):
                run = subprocess.run(
                    [os.path.join(BIN, "kvbench"), "--endpoints", f"127.0.0.1:{leader.http_port}",
                     "--clients", "5000", "--keys", "1000", "--warmup", "0s", "--duration", "3s",
                     "--output", "json", "--workload", *work], capture_output=True, check=False)
                result = json.loads(run.stdout)
                self.assertEqual(result["applied"]["connections"], 5000, run.stderr)
                self.assertGreater(result["ops"], 5000)
                self.assertEqual(terms(), before, work)
            self.assertTrue(all(before))


if __name__ == "__main__":
    unittest.main(verbosity=2)
