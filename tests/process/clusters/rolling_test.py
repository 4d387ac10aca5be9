"""The recipes of docs/operating.md and docs/upgrading.md, on a cluster under load: nothing is
refused or lost. `ssh` is a stand-in that restarts the node here."""
import os
import re
import stat
import subprocess
import threading
import unittest

import manual
from cluster import Cluster, Writer, check_history, wait_until

SSH = """#!/bin/sh
# ssh dbN COMMAND: asks the test to restart node N, and waits until it has.
request="$REQUESTS/${1#db}"
shift
echo "$*" > "$request.new"
mv "$request.new" "$request.restart"
while [ -e "$request.restart" ]; do sleep 0.05; done  # between two looks
"""


class Balancer:
    """What a client behind a load balancer gets to see: nodes that say that they are ready."""

    def __init__(self, cluster):
        self.all = cluster.nodes

    @property
    def nodes(self):
        return [node for node in self.all if self.is_ready(node)] or self.all

    @staticmethod
    def is_ready(node):
        try:
            return node.process is not None and node.ask("GET", "/readyz").status == 200
        except OSError:
            return False


class Rolling(unittest.TestCase):
    def restart_on_request(self, cluster, inbox, done):
        """Until `done`; what was asked for."""
        while not done.wait(0.02):
            for node in cluster.nodes:
                path = os.path.join(inbox, f"{node.id}.restart")
                if not os.path.exists(path):
                    continue
                with open(path, encoding="utf-8") as file:
                    self.restarts.append((node.id, file.read().strip()))
                try:
                    self.led += node.ask("GET", "/v1/node").json()["leads"]
                    self.stops.append(node.stop())
                    node.start()
                except (OSError, subprocess.TimeoutExpired) as error:
                    self.stops.append(error)  # The test fails, and the recipe does not hang.
                os.remove(path)

    def follow(self, page, heading):
        self.restarts, self.stops, self.led = [], [], []
        with Cluster(flags=["--partitions", "4"]) as cluster:
            inbox = os.path.join(cluster.dir, "requests")
            os.mkdir(inbox)
            ssh = os.path.join(inbox, "ssh")
            with open(ssh, "w", encoding="utf-8") as file:
                file.write(SSH)
            os.chmod(ssh, stat.S_IRWXU)
            writers = [Writer(Balancer(cluster), f"w{i}", i) for i in range(3)]
            for writer in writers:
                writer.start()
            done = threading.Event()
            host = threading.Thread(target=self.restart_on_request, args=(cluster, inbox, done))
            host.start()
            try:
                for script in manual.commands(page, heading):
                    script = re.sub(r"--time 10s", "--time 1s", script)
                    status, said = manual.run(cluster, "set -e; cd $REQUESTS\n" + script,
                                              path=[inbox], REQUESTS=inbox)
                    self.assertEqual(status, 0, said)
            finally:
                done.set()
                host.join()
            for writer in writers:
                writer.stop()
                self.assertEqual(writer.refused, {})
                # Each of three drains hands over four partitions at most.
                self.assertLessEqual(len(writer.unknown), 3 * 4, writer.unknown)
                self.assertTrue(writer.acknowledged)
            wait_until(lambda: cluster.kvctl("status")[0] == 0, 10, "all is well")
            check_history(self, cluster, writers)
            self.assertEqual([node for node, _ in self.restarts], [1, 2, 3])
            self.assertEqual(self.stops, [0, 0, 0])
            self.assertEqual(self.led, [], "each node was drained")
        return said

    def test_restarting_nodes_without_a_pause(self):
        self.follow("operating.md", "Restarting nodes without a pause")
        self.assertEqual(self.restarts[0][1], "systemctl restart cairn")

    def test_upgrading(self):
        said = self.follow("upgrading.md", "Upgrade a cluster")
        self.assertIn("VERSION", said)


if __name__ == "__main__":
    unittest.main(verbosity=2)
