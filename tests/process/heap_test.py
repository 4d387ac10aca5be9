"""A node that has become quiet gives its free memory back, whichever heap it was linked with."""
import os
import unittest

from cluster import Cluster, wait_until


def anonymous_mib(node):
    """Asks the kernel, because a node that is asked for its metrics all the time is not quiet."""
    with open(f"/proc/{node.process.pid}/status") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("RssAnon")) / 1024


class Heap(unittest.TestCase):
    def test_memory_of_large_writes_goes_back_when_the_node_is_quiet(self):
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            idle = busy = anonymous_mib(node)
            for i in range(600):
                node.write(f"k{i % 300}", os.urandom(256 << 10))
                busy = max(busy, anonymous_mib(node))
            self.assertGreater(busy, idle + 100)
            wait_until(lambda: anonymous_mib(node) < idle + 35, 60, "a heap that has shrunk")


if __name__ == "__main__":
    unittest.main(verbosity=2)
