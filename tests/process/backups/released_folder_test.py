"""A folder of change files that a release has written restores, and its node can continue it."""
import contextlib
import json
import os
import shutil
import tempfile
import unittest

from cluster import BIN, HERE, Cluster, wait_until
from backups.continuous_backup_test import items_of, kvctl
from old_release import EIGHTH, NINTH, SEVENTH, TENTH

GOLDEN = os.path.join(HERE, "../kv/offline/golden/changes-")
ITEMS = {"a": "1", "c": "5", "d": "1", "e": "1"}


@contextlib.contextmanager
def lone_node(directory, *flags):
    cluster = Cluster(size=1)
    node = cluster.nodes[0]
    node.command = lambda: [os.path.join(BIN, "kvd"), "--data-dir", directory, "--partitions", "2",
                            "--http", f"{node.host}:{node.http_port}", *flags]
    with cluster:
        yield node


class ReleasedFolder:
    """The tests for the folder of `release`, whose node ran with the further `flags`."""

    def setUp(self):
        self.home = self.enterContext(tempfile.TemporaryDirectory())
        shutil.copytree(GOLDEN + self.release, self.home, dirs_exist_ok=True)
        self.folder = self.home + "/backups"

    def restored(self, *flags):
        for words in (["verify"], ["restore", "--data-dir", self.home + "/restored", *flags]):
            done = kvctl(*words, self.folder)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        with lone_node(self.home + "/restored") as node:
            return {key: item["value"] for key, item in items_of(node).items()}

    def test_it_restores(self):
        self.assertEqual(self.restored(), ITEMS)

    def first_span(self):
        done = kvctl("verify", self.folder, "--output", "json")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return json.loads(done.stdout)["spans"][0]

    def test_the_upgraded_node_continues_it(self):
        before = self.first_span()
        with lone_node(self.home + "/node", "--backup-dir", self.folder,
                       "--backup-changes-every", "1s", *self.flags) as node:
            wait_until(lambda: node.metric("cairn_feature_level") >= 10, 30, "feature level 10")
            node.write("f", "new")
            written = node.get("f").json()["mod_revision"]
            self.assertEqual(node.stop(30), 0)
        self.assertEqual(self.restored(), {**ITEMS, "f": "new"})
        # A new full backup alone would restore these items too, so check that the chain has no gap.
        after = self.first_span()
        self.assertEqual(after["from"], before["from"])
        self.assertGreaterEqual(after["to"], written)


class OfSeventhRelease(ReleasedFolder, unittest.TestCase):
    release, flags = SEVENTH, ()


class OfEighthRelease(ReleasedFolder, unittest.TestCase):
    release, flags = EIGHTH, ("--backup-ship", "true")
    history = "2392f27aaa2fc542"  # as that release's kvctl verify names it

    def test_it_restores_by_the_name_that_the_release_gave_its_history(self):
        self.assertEqual(self.restored("--history", self.history), ITEMS)


class OfNinthRelease(ReleasedFolder, unittest.TestCase):
    release, flags = NINTH, ("--backup-ship", "true")


class OfTenthRelease(ReleasedFolder, unittest.TestCase):
    release, flags = TENTH, ("--backup-ship", "true")


if __name__ == "__main__":
    unittest.main()
