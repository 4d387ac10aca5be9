"""Root repairs the data directory of a node that runs as another user."""
import os
import pathlib
import subprocess
import unittest

from cluster import BIN, Cluster, Node

SERVICE = 900


class ServiceNode(Node):
    def start(self) -> None:
        # That user may be unable to reach the program by its path.
        with open(self.log_path, "ab") as log, open(os.path.join(BIN, "kvd"), "rb") as kvd:
            self.process = subprocess.Popen(
                self.command(), executable=f"/proc/self/fd/{kvd.fileno()}", pass_fds=[kvd.fileno()],
                stderr=log, user=SERVICE, group=SERVICE, extra_groups=[])


class ServiceCluster(Cluster):
    node_class = ServiceNode


@unittest.skipUnless(os.geteuid() == 0, "only root can act as another user")
class RepairAsRoot(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = ServiceCluster(1)
        os.chown(self.cluster.dir, SERVICE, SERVICE)
        self.node = self.enterContext(self.cluster).nodes[0]
        self.node.write("a", b"1")
        backup = f"{self.cluster.dir}/backup.cairn"
        self.kvctl("backup", backup)
        self.node.stop()
        self.node.data_dir += "-restored"
        self.data = pathlib.Path(self.node.data_dir)
        self.restore = ("restore", backup, "--id", "1", "--cluster", f"1={self.node.peer}",
                        "--data-dir", str(self.data))

    def kvctl(self, *words: str) -> str:
        status, _, said = self.cluster.kvctl(*words, node=self.node)
        self.assertEqual(status, 0, said)
        return said

    def test_new_files_get_the_owner_of_their_directory_and_others_stay(self) -> None:
        self.data.mkdir()
        os.chown(self.data, SERVICE, SERVICE)
        for repair in (self.restore, ("recover", "--yes", "--survivor", str(self.data)),
                       ("member", "update", f"1={self.node.peer}", "--data-dir", str(self.data))):
            self.assertNotIn("chown", self.kvctl(*repair))
            (self.data / "notes").touch()
            self.assertEqual([file.name for file in self.data.rglob("*")
                              if file.stat().st_uid != SERVICE], ["notes"])
            self.cluster.start()
            self.assertEqual(self.node.get("a", "?raw").body, b"1")
            self.node.stop()

    def test_a_new_directory_is_warned_of_and_the_node_names_the_repair(self) -> None:
        self.assertIn("chown -R", self.kvctl(*self.restore))
        self.node.start()
        self.assertEqual(self.node.process.wait(60), 1)
        self.assertIn(f"to root, but kvd runs as user 900: run chown -R 900:900 {self.data}",
                      self.node.log_text())


if __name__ == "__main__":
    unittest.main()
