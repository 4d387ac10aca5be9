#!/usr/bin/env python3
"""A Client stays connected while the number of partitions changes and every node is replaced."""
import functools
import os
import subprocess
import tempfile
import unittest

from cluster import BIN, HERE, Cluster, Node, free_ports
from old_release import SECOND, TENTH, link_with_client


class NativeNode(Node):
    @functools.cached_property
    def client(self):
        return f"{self.host}:{free_ports(1)[0]}"

    def command(self):
        return super().command() + ["--client", self.client]


class NativeCluster(Cluster):
    node_class = NativeNode


class Story:
    def connect(self, node):
        client = subprocess.Popen([self.program, f"client{len(self.clients)}-", node.client],
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self.addCleanup(client.communicate)
        self.addCleanup(client.kill)
        self.clients.append(client)
        self.expect_progress("a client has connected")

    def expect_progress(self, after):
        for client in self.clients:
            if client.poll() is None:
                client.stdin.write(b"\n")
            self.assertEqual(client.stdout.readline().decode(), "ok\n", after)

    def change(self, cluster, *words):
        status, out, err = cluster.kvctl(*words)
        self.assertEqual(status, 0, out + err)
        self.expect_progress(" ".join(words))

    def test_no_call_fails_or_runs_twice(self):
        self.clients = []
        with NativeCluster(flags=["--partitions", "2", "--watch-window", "1s"]) as cluster:
            self.connect(cluster.nodes[0])
            self.change(cluster, "partitions", "5")
            self.connect(cluster.nodes[1])
            cluster.leader(4).kill()
            self.expect_progress("a leader was killed")
            cluster.start()
            self.change(cluster, "partitions", "1")
            for founder in cluster.nodes[:3]:
                node = cluster.add_node()
                self.change(cluster, "member", "add", f"{node.id}={node.peer}", "--wait")
                founder.kill()
                self.change(cluster, "member", "remove", str(founder.id), "--wait")
            self.connect(cluster.nodes[-1])
            self.change(cluster, "partitions", "3")


class Present(Story, unittest.TestCase):
    program = os.path.join(BIN, "steady_client")


def linked_with(release, test):
    program = os.path.join(test.enterContext(tempfile.TemporaryDirectory()), "steady_client")
    link_with_client(release, os.path.join(HERE, "programs", "steady_client.cc"), program)
    return program


class OfTenthRelease(Story, unittest.TestCase):
    def setUp(self):
        self.program = linked_with(TENTH, self)


class OfSecondRelease(unittest.TestCase):
    def test_it_is_told_to_upgrade(self):
        program = linked_with(SECOND, self)
        with NativeCluster(size=1) as cluster:
            ran = subprocess.run([program, "old-", cluster.nodes[0].client], input="\n",
                                 capture_output=True, text=True, timeout=120)
            self.assertIn("build the program with a newer library", ran.stdout)
            self.assertEqual(cluster.nodes[0].ask("GET", "/v1/kv?prefix=old-").json()["items"], [])


if __name__ == "__main__":
    unittest.main()
