"""Nodes on real file systems of other kinds. Skipped where loop devices cannot be mounted."""
import contextlib
import os
import shutil
import subprocess
import tempfile
import unittest

from cluster import Cluster, memory_directory, read_all, wait_until


def fill(path):
    """Writes a file until the disk has no block left."""
    with open(path, "ab", buffering=0) as file:
        for size in (1 << 20, 4096):
            with contextlib.suppress(OSError):
                while file.write(b"x" * size):
                    pass
            with contextlib.suppress(OSError):
                os.fsync(file.fileno())


class FileSystems(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="cairn-disk-", dir=memory_directory())
        self.addCleanup(scratch.cleanup)
        self.image = os.path.join(scratch.name, "image")
        self.disk = os.path.join(scratch.name, "disk")
        os.mkdir(self.disk)

    def prepare(self, *command):
        try:
            subprocess.run(command, check=True, capture_output=True)
        except (OSError, subprocess.CalledProcessError) as error:
            self.skipTest(f"SKIPPED: {error}")

    def mount(self, *arguments):
        self.prepare("mount", *arguments)
        self.addCleanup(subprocess.run, ["umount", "-l", arguments[-1]], check=True)

    def test_btrfs_fills_up_after_a_snapshot_and_the_node_heals(self):
        self.prepare("truncate", "--size", "256M", self.image)
        self.prepare("mkfs.btrfs", self.image)
        self.mount("-o", "loop", self.image, self.disk)
        cluster = Cluster(1, ["--segment-bytes", "4MiB"])
        node = cluster.nodes[0]
        node.data_dir = os.path.join(self.disk, "data")
        ballast = os.path.join(self.disk, "ballast")
        with cluster:
            node.write("before", b"1")
            self.prepare("btrfs", "subvolume", "snapshot", self.disk, self.disk + "/snapshot")
            fill(ballast)
            # A full disk still takes deletes, so they reach the log.
            wait_until(lambda: node.ask("DELETE", "/v1/kv/" + "k" * 4000).status == 507, 10,
                       "the log finds no room")
            os.remove(ballast)
            self.prepare("btrfs", "filesystem", "sync", self.disk)
            wait_until(lambda: node.put("after", b"2").status == 200, 10, "writes succeed again")
            self.assertEqual(read_all(node), {"before": "1", "after": "2"})

    def test_backups_on_another_subvolume_leave_the_space_that_the_node_needs(self):
        self.prepare("truncate", "--size", "512M", self.image)
        self.prepare("mkfs.btrfs", self.image)
        self.mount("-o", "loop", self.image, self.disk)
        backups = os.path.join(self.disk, "backups")
        self.prepare("btrfs", "subvolume", "create", backups)
        cluster = Cluster(1, ["--segment-bytes", "4MiB", "--backup-dir", backups])
        node = cluster.nodes[0]
        node.data_dir = os.path.join(self.disk, "data")
        with cluster:
            self.assertEqual(cluster.kvctl("backup", "--now")[0], 0)
            left = int(node.metric("cairn_disk_full_below_bytes") * 1.3)
            self.prepare("fallocate", "--length", str(shutil.disk_usage(self.disk).free - left),
                         self.disk + "/ballast")
            self.prepare("btrfs", "filesystem", "sync", self.disk)
            self.assertEqual(cluster.kvctl("backup", "--now")[0], 1)
            wait_until(lambda: "that the node needs" in node.log_text(), 10, "the log says why")
            self.assertEqual(node.put("k", b"v").status, 200)

    def test_an_ancestor_of_the_data_directory_is_on_squashfs(self):
        volume = os.path.join(self.disk, "var", "volume")
        os.makedirs(volume)
        self.prepare("mksquashfs", self.disk, self.image)
        self.mount("-o", "loop", self.image, self.disk)
        self.mount("-t", "tmpfs", "tmpfs", volume)
        for data_dir in (volume, os.path.join(volume, "new", "data")):
            cluster = Cluster(1, ["--create-if-missing"])
            cluster.nodes[0].data_dir = data_dir
            with cluster:
                self.assertEqual(cluster.nodes[0].put("k", b"v").status, 200)


if __name__ == "__main__":
    unittest.main(verbosity=2)
