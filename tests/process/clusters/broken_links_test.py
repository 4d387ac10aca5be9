#!/usr/bin/env python3
"""One link that is broken, thin or loses large packets stops nothing, and the status names it.
Leaders come to rest."""
import asyncio
import concurrent.futures
import os
import signal
import threading
import time
import unittest

from cluster import Cluster, Node, free_ports, wait_until

TIMEOUT = ["--election-timeout", "1s"]


class Relay:
    """Carries the connections to a node's peer port. The lower id dials, so those of node 2 are
    its link with node 1, and those of node 3 are all its links."""

    def __init__(self, port, target):
        self.port, self.target = port, target
        self.broken, self.bytes_per_second, self.bytes_max = False, None, None
        self.loop = asyncio.new_event_loop()
        self.server = self.loop.run_until_complete(
            asyncio.start_server(self.join, "127.0.0.1", port))
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()

    def close(self):
        async def end():
            self.server.close()
            tasks = asyncio.all_tasks() - {asyncio.current_task()}
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        asyncio.run_coroutine_threadsafe(end(), self.loop).result()
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()

    def loses(self, data):
        return self.broken or len(data) > (self.bytes_max or len(data))

    async def carry(self, reader, writer):
        try:
            while not writer.is_closing() and (data := await reader.read(8192)):
                while self.loses(data):  # TCP repeats it, and everything else waits behind it.
                    await asyncio.sleep(0.05)  # between two looks
                if self.bytes_per_second:
                    await asyncio.sleep(len(data) / self.bytes_per_second)  # the link's pace
                writer.write(data)
        finally:
            writer.close()

    async def join(self, reader, writer):
        try:
            there = await asyncio.open_connection("127.0.0.1", self.target)
            await asyncio.gather(self.carry(reader, there[1]), self.carry(there[0], writer))
        except (OSError, asyncio.CancelledError):
            writer.close()


class RelayedNode(Node):
    def command(self):
        command = super().command()
        command[command.index("--cluster") + 1] = ",".join(
            f"{n.id}={n.host}:{self.cluster.relays[n.id].port}" for n in self.cluster.listed)
        return command


class RelayedCluster(Cluster):
    node_class = RelayedNode

    def __init__(self, *flags):
        super().__init__(3, [*TIMEOUT, *flags])
        taken = {port for node in self.nodes for port in (node.http_port, node.peer_port)}
        ports = [port for port in free_ports(9) if port not in taken]
        self.relays = {n.id: Relay(port, n.peer_port) for n, port in zip(self.nodes, ports)}

    def __exit__(self, kind, error, trace):
        try:
            super().__exit__(kind, error, trace)
        finally:
            for relay in self.relays.values():
                relay.close()

    def status(self):
        return self.kvctl("status")[1]


def stores(node, key, value=b"v"):
    answer = node.put(key, value, Connection="close")  # A thread of a burst ends soon.
    assert answer.status == 200 or answer.is_transient(), answer.body
    return answer.status == 200


def leaders(node):
    return {one["leader"] for one in node.ask("GET", "/v1/cluster").json()["partitions"]}


def prefer(cluster, node):
    cluster.kvctl("config", "set", "leader_node", str(node.id))
    wait_until(lambda: leaders(cluster.nodes[0]) == {node.id}, 20, f"node {node.id} leads")


class BrokenLinks(unittest.TestCase):
    def test_leaders_go_to_the_node_that_reaches_both_ends_of_a_broken_link(self):
        with RelayedCluster("--partitions", "3") as cluster:
            first, second, third = cluster.nodes
            prefer(cluster, first)
            cluster.relays[2].broken = True
            wait_until(lambda: leaders(third) == {3}, 8, "node 3 leads everything")
            cluster.wait_ready(5)
            keys = [f"k{i}" for i in range(12)]
            answer = second.ask("POST", "/v1/txn", '{"then":[%s]}' % ",".join(
                '{"put":"%s","value":"1"}' % key for key in keys))
            self.assertEqual(answer.status, 200, answer.body)
            self.assertEqual({first.get(key, "?raw").body for key in keys}, {b"1"})

            cluster.relays[2].broken = False
            wait_until(lambda: leaders(third) == {1}, 15, "the preferred node leads again")

    def test_a_link_between_followers_is_named_and_counted(self):
        with RelayedCluster() as cluster:
            prefer(cluster, cluster.nodes[2])
            cluster.relays[2].broken = True
            wait_until(lambda: "0 more nodes may fail" in cluster.status(), 8, "it is counted")
            wait_until(lambda: "the link from node 2 to node 1 is broken" in cluster.status(), 2,
                       "it is named")
            self.assertEqual(cluster.kvctl("status")[0], 1)
            wait_until(lambda: [node.metric("cairn_broken_links") for node in cluster.nodes]
                       == [1, 1, 0], 2, "the metrics show it")
            cluster.relays[2].broken = False
            wait_until(lambda: cluster.kvctl("status")[0] == 0, 10, "it is healthy again")

    def test_the_others_take_over_from_a_leader_whose_links_turn_thin(self):
        with RelayedCluster() as cluster:
            first, _, thin = cluster.nodes
            prefer(cluster, thin)
            cluster.relays[3].bytes_per_second = 125_000
            with concurrent.futures.ThreadPoolExecutor(32) as burst:
                stored = burst.map(lambda i: stores(thin, f"large{i}", os.urandom(500_000)),
                                   range(32))
                self.assertFalse(all(stored))
            wait_until(lambda: stores(first, "small"), 12, "a small write succeeds")
            self.assertNotEqual(leaders(first), {3})
            self.assertIn("the link from node 3 to node 1 is seconds behind", first.log_text())

    def test_the_others_take_over_from_a_leader_whose_links_lose_large_packets(self):
        with RelayedCluster() as cluster:
            first, _, lossy = cluster.nodes
            prefer(cluster, lossy)
            cluster.relays[3].bytes_max = 1_400
            wait_until(lambda: "loses large ones: check the MTU" in cluster.status(), 12,
                       "the idle cluster notices it")
            wait_until(lambda: 3 not in leaders(first), 5, "another node leads")
            first.write("large", os.urandom(4_000))
            wait_until(lambda: not lossy.ready(), 5, "node 3 says that it cannot serve")


class Probation(unittest.TestCase):
    def test_a_preferred_leader_that_keeps_stalling_waits_longer_each_time(self):
        with Cluster(3, TIMEOUT) as cluster:
            first, _, preferred = cluster.nodes
            prefer(cluster, first)  # So the other one leads by the preference, and not by chance.
            prefer(cluster, preferred)
            for probation in (5, 10):
                preferred.kill(signal.SIGSTOP)
                wait_until(lambda: leaders(first) <= {1, 2}, 5, "another node leads")
                replaced = time.monotonic()
                preferred.kill(signal.SIGCONT)
                wait_until(lambda: leaders(first) == {3}, 20, "it leads again")
                self.assertGreater(time.monotonic() - replaced, probation * 0.7)


if __name__ == "__main__":
    unittest.main()
