#!/usr/bin/env python3
"""A store without peers opens when the replay of its log is slow, but not when it hangs."""
import os
import signal
import unittest

from cluster import PATIENCE, wait_until
from storage.faults_test import FaultyCluster, FaultyNode

KEYS = [f"key{number * 617 % 2000}" for number in range(2000)]


class LoneNode(FaultyNode):
    def command(self):
        words = super().command()
        return words[:words.index("--peer")] + self.cluster.flags


class LoneCluster(FaultyCluster):
    node_class = LoneNode


def kill_after_overwrites(cluster):
    """Leaves a log whose replay has to look up old values in the tables."""
    node = cluster.nodes[0]
    for key in KEYS:
        node.write(key, os.urandom(900))
    node.stop()
    cluster.start()
    for key in KEYS:
        node.write(key, b"new")
    node.kill()
    return node


class SlowStart(unittest.TestCase):
    def test_a_replay_that_takes_long_is_awaited(self):
        with LoneCluster(1) as cluster:
            node = kill_after_overwrites(cluster)
            node.fail("read:1+:1000ms@.ldb")
            node.start()
            wait_until(lambda: node.process.poll() is not None or node.ready(), 200, "it starts")
            self.assertIsNone(node.process.poll(), node.log_tail())
            self.assertGreater(node.ask("GET", "/v1/node").json()["running_ms"], 60_000)
            node.fail()
            self.assertEqual(node.get(KEYS[-1], "?raw").body, b"new")

    def test_a_replay_that_hangs_ends_the_start(self):
        with LoneCluster(1) as cluster:
            node = kill_after_overwrites(cluster)
            node.fail("read:50+:hang@.ldb")
            node.start()
            self.assertNotEqual(node.process.wait(timeout=300 * PATIENCE), 0)
            node.process = None
            self.assertTrue(node.lines("opened, but does not serve"), node.log_tail())

    def test_a_second_signal_ends_the_replay_and_loses_nothing(self):
        with LoneCluster(1) as cluster:
            node = kill_after_overwrites(cluster)
            node.fail("read:50+:hang@.ldb")
            node.start()
            wait_until(lambda: node.lines("fault: read"), 20, "the replay hangs")
            node.kill(signal.SIGINT)
            self.assertEqual(node.stop(), 1)
            node.fail()
            cluster.start()
            self.assertEqual(node.get(KEYS[-1], "?raw").body, b"new")


if __name__ == "__main__":
    unittest.main()
