"""An older release is started on the data of this build."""
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from cluster import wait_until
from old_release import (EIGHTH, FIFTH, FIRST, FOURTH, NINTH, SECOND, SEVENTH, SIXTH, TENTH,
                         THIRD, MixedCluster, old_kvctl)
from releases.upgrade_test import NEWEST, levels, refused_start


class StartedByMistake(unittest.TestCase):
    """A release is started on a cluster of this build that has been split and given zones."""

    def split_cluster(self, *flags):
        cluster = MixedCluster(None, list(flags))
        for node in cluster.nodes:
            node.old = False
        self.enterContext(cluster)
        cluster.nodes[0].write("key", b"value")
        for command in (("partitions", "2"), ("member", "zone", "1=east")):
            status, _, said = cluster.kvctl(*command)
            self.assertEqual(status, 0, said)
        wait_until(lambda: all(node.ask("GET", "/v1/cluster").json()["nodes"][0].get("zone")
                               for node in cluster.nodes), 10, "all know the zone")
        for node in cluster.nodes:
            node.kill()
        return cluster

    def start(self, cluster, release):
        cluster.release = release
        for node in cluster.nodes:
            node.old = release is not None
            node.start()

    def expect_to_serve(self, cluster, release=None):
        self.start(cluster, release)
        cluster.wait_ready()
        self.assertEqual(cluster.nodes[0].get("key", "?raw").body, b"value")

    def test_at_the_newest_level_every_release_below_it_stops_before_it_changes_anything(self):
        cluster = self.split_cluster()
        node = cluster.nodes[0]

        def files():
            found = pathlib.Path(node.data_dir).rglob("*")
            return {path: path.is_file() and path.read_bytes() for path in found}
        before = files()
        node.old = True
        for cluster.release in (FIRST, SECOND, THIRD, FOURTH, FIFTH, SIXTH, SEVENTH, EIGHTH, NINTH):
            self.assertIn("newer_format", refused_start(node))
            self.assertEqual(files(), before)
        self.expect_to_serve(cluster)

    def test_at_level_11_the_tenth_release_serves(self):
        self.expect_to_serve(self.split_cluster(), TENTH)

    def test_held_at_level_10_the_eighth_release_serves(self):
        self.expect_to_serve(self.split_cluster("--feature-level", "10"), EIGHTH)

    def test_held_at_level_10_the_ninth_release_serves(self):
        self.expect_to_serve(self.split_cluster("--feature-level", "10"), NINTH)


class BackByARestore(unittest.TestCase):
    def test_the_eighth_release_restores_a_backup_and_change_files_of_level_11(self):
        self.expect_restores(EIGHTH)

    def test_the_ninth_release_restores_a_backup_and_change_files_of_level_11(self):
        self.expect_restores(NINTH)

    def test_the_tenth_release_restores_them_too(self):
        self.expect_restores(TENTH)

    def expect_restores(self, release):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        cluster = MixedCluster(release, ["--backup-dir", folder, "--backup-changes-every", "1s"], 1)
        node = cluster.nodes[0]
        node.old = False
        self.enterContext(cluster)
        wait_until(lambda: levels(cluster) == {NEWEST}, 30, "the newest level")
        for value, query in (("1", "ttl=1h"), ("2", "keep_ttl=true")):
            self.assertEqual(node.ask("PUT", "/v1/kv/kept?" + query, value).status, 200)
            wait_until(lambda: any(pathlib.Path(folder).rglob("*.cairn")), 30, "a full backup")
        file = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "full")
        self.assertEqual(cluster.kvctl("backup", file)[0], 0)
        self.assertEqual(pathlib.Path(file).read_bytes()[:12], b"CAIRNBAK\x0a\0\0\0")
        self.assertEqual(node.stop(30), 0)
        node.old, cluster.flags = True, []
        for source in (file, folder):
            shutil.rmtree(node.data_dir)
            subprocess.run([old_kvctl(release), "restore", source, "--data-dir", node.data_dir,
                            "--id", "1", "--cluster", f"1={node.peer}"],
                           check=True, capture_output=True)
            cluster.start()
            item = node.get("kept").json()
            self.assertEqual((item["value"], 3000 < item["ttl"] <= 3600), ("2", True))
            self.assertEqual(node.stop(30), 0)


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
