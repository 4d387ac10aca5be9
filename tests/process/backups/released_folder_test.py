"""A folder of change files that 0.7.0 has written restores, and its node can continue it."""
import contextlib
import os
import shutil
import tempfile
import unittest

from cluster import BIN, HERE, Cluster, wait_until
from backups.continuous_backup_test import items_of, kvctl

GOLDEN = os.path.join(HERE, "../kv/offline/golden/changes-02a2d591")
ITEMS = {"a": "1", "c": "5", "d": "1", "e": "1"}


@contextlib.contextmanager
def lone_node(directory, *flags):
    cluster = Cluster(size=1)
    node = cluster.nodes[0]
    node.command = lambda: [os.path.join(BIN, "kvd"), "--data-dir", directory, "--partitions", "2",
                            "--http", f"{node.host}:{node.http_port}", *flags]
    with cluster:
        yield node


class ReleasedFolder(unittest.TestCase):
    def setUp(self):
        self.home = self.enterContext(tempfile.TemporaryDirectory())
        shutil.copytree(GOLDEN, self.home, dirs_exist_ok=True)
        self.folder = self.home + "/backups"

    def restored(self):
        for words in (["verify"], ["restore", "--data-dir", self.home + "/restored"]):
            done = kvctl(*words, self.folder)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        with lone_node(self.home + "/restored") as node:
            return {key: item["value"] for key, item in items_of(node).items()}

    def test_it_restores(self):
        self.assertEqual(self.restored(), ITEMS)

    def test_the_upgraded_node_continues_it(self):
        with lone_node(self.home + "/node", "--backup-dir", self.folder,
                       "--backup-changes-every", "1s") as node:
            wait_until(lambda: node.metric("cairn_feature_level") > 9, 30, "a newer feature level")
            node.write("f", "new")
            self.assertEqual(node.stop(30), 0)
        self.assertEqual(self.restored(), {**ITEMS, "f": "new"})


if __name__ == "__main__":
    unittest.main()
