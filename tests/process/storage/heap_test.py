"""A node bounds the memory of large answers, and gives its free memory back when it is quiet."""
import concurrent.futures
import contextlib
import http.client
import json
import os
import unittest

from cluster import Cluster, wait_until


def memory_mib(node, kind="RssAnon"):
    """Asks the kernel, because a node that is asked for its metrics all the time is not quiet."""
    with open(f"/proc/{node.process.pid}/status") as status:
        return next(int(line.split()[1]) for line in status if line.startswith(kind)) / 1024


class Heap(unittest.TestCase):
    def test_memory_of_large_writes_goes_back_when_the_node_is_quiet(self):
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            idle = busy = memory_mib(node)
            for i in range(600):
                node.write(f"k{i % 300}", os.urandom(256 << 10))
                busy = max(busy, memory_mib(node))
            self.assertGreater(busy, idle + 100)
            wait_until(lambda: memory_mib(node) < idle + 35, 60, "a heap that has shrunk")

    def test_many_large_lists_at_once_take_turns_in_little_memory(self):
        with Cluster(1, ["--memory=64MiB", "--partitions=12", "--timeout=60s"]) as cluster:
            node = cluster.nodes[0]
            for i in range(200):
                node.write(f"k{i}", os.urandom(50_000).hex())
            before = memory_mib(node, "VmHWM")
            readers = [http.client.HTTPConnection(node.host, node.http_port) for _ in range(32)]

            def read(reader):
                reader.request("GET", "/v1/kv?prefix=k&limit=100")
                answer = reader.getresponse()
                return answer.status, len(answer.read())

            with concurrent.futures.ThreadPoolExecutor(len(readers)) as pool:
                answers = list(pool.map(read, readers))  # The connections stay open.
            self.assertLess(memory_mib(node, "VmHWM"), before + 200)
            self.assertLessEqual({status for status, _ in answers}, {200, 429})
            self.assertGreater(max(size for _, size in answers), 8 << 20)
            for reader in readers:
                reader.close()

    def test_transactions_that_read_across_partitions_take_turns_in_little_memory(self):
        with Cluster(1, ["--memory=64MiB", "--partitions=12", "--timeout=60s"]) as cluster:
            node = cluster.nodes[0]
            for i in range(12):
                node.write(f"k{i}", os.urandom(150_000).hex())
            before = memory_mib(node, "VmHWM")
            txn = json.dumps({"then": [{"get": f"k{i}"} for i in range(12)]})

            def read(_):
                answer = node.ask("POST", "/v1/txn", txn, timeout=60)
                return answer.status, len(answer.body)

            with concurrent.futures.ThreadPoolExecutor(96) as pool:
                answers = list(pool.map(read, range(96)))
            self.assertLess(memory_mib(node, "VmHWM"), before + 200)
            self.assertEqual({status for status, _ in answers}, {200})
            self.assertGreater(max(size for _, size in answers), 12 * 300_000)

    def test_watches_that_catch_up_across_partitions_share_little_memory(self):
        with Cluster(1, ["--memory=64MiB", "--partitions=12", "--timeout=60s"]) as cluster:
            node = cluster.nodes[0]
            first = node.put("a", "").json()["revision"]
            for i in range(36):
                node.write(f"k{i}", os.urandom(250_000).hex())
            before = memory_mib(node, "VmHWM")

            def read(number):  # No two watch the same range.
                reader = http.client.HTTPConnection(node.host, node.http_port, timeout=60)
                with contextlib.closing(reader):
                    reader.request("GET", f"/v1/watch?start=k&end=l{number}&after={first}")
                    answer = reader.getresponse()
                    if answer.status == 200:
                        self.assertIn(b"event: put\n", iter(answer.readline, b""))
                    return answer.status

            with concurrent.futures.ThreadPoolExecutor(8) as pool:
                statuses = set(pool.map(read, range(96)))
            self.assertLess(memory_mib(node, "VmHWM"), before + 200)
            self.assertEqual(statuses - {429}, {200})


if __name__ == "__main__":
    unittest.main(verbosity=2)
