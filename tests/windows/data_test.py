"""What kvd.exe has acknowledged survives kills, and moves between Windows and Linux."""
import os
import pathlib
import shutil
import subprocess
import unittest

from cluster import BIN, PATIENCE, Writer, check_history, read_all, wait_until
from wine import MixedCluster, run, windows_path, wine


def await_more(writers, count):
    goals = [len(writer.acknowledged) + count for writer in writers]
    wait_until(lambda: all(len(writer.acknowledged) >= goal
                           for writer, goal in zip(writers, goals)), 20, "writes go on")


def fill(cluster):
    """Leaves keys in tables, in a value file and in the log, and returns all of them."""
    node = cluster.nodes[0]
    for key in ("z", "é", "\x7f", "日本"):
        node.write(key, (key + "\r\n\x1a").encode() * 2000)
    node.write("large", b"v" * 900_000)
    assert cluster.kvctl("compact")[0] == 0
    node.write("last", b"only in the log")
    return read_all(node)


class Kills(unittest.TestCase):
    def test_six_kills_during_durable_puts_lose_nothing_that_was_acknowledged(self):
        with MixedCluster() as cluster:
            writers = [Writer(cluster, f"w{seed}", seed) for seed in range(4)]
            for writer in writers:
                writer.start()
            try:
                for _ in range(6):
                    await_more(writers, 50)
                    cluster.nodes[0].kill()
                    cluster.start()
            finally:
                for writer in writers:
                    writer.stop()
            check_history(self, cluster, writers)


class Moves(unittest.TestCase):
    def succeeds(self, command):
        ran = run(command)
        self.assertEqual(ran.returncode, 0, ran.stdout + ran.stderr)

    def test_each_system_opens_the_directory_and_restores_the_backup_of_the_other(self):
        for on_linux in (0, 1):
            with self.subTest(on_linux=on_linux), MixedCluster(on_linux=on_linux) as cluster:
                node, backup = cluster.nodes[0], os.path.join(cluster.dir, "backup")
                written = fill(cluster)
                self.assertEqual(len(written), 6)
                self.assertEqual(cluster.kvctl("backup", backup)[0], 0)
                node.kill()
                self.succeeds([f"{BIN}/kvctl", "verify", node.data_dir])
                node.on_windows = not node.on_windows
                cluster.start()
                self.assertEqual(read_all(node), written)

                self.assertEqual(node.stop(), 0)
                shutil.rmtree(node.data_dir)
                if node.on_windows:
                    self.succeeds(wine("restore_backup.exe", windows_path(backup),
                                       windows_path(node.data_dir), node.peer))
                else:
                    self.succeeds([f"{BIN}/kvctl", "restore", backup, "--data-dir", node.data_dir,
                                   "--id", "1", "--cluster", f"1={node.peer}"])
                cluster.start()
                self.assertEqual(read_all(node), written)

    def test_linux_restores_what_windows_has_shipped_up_to_its_stop(self):
        cluster = MixedCluster()
        node, vault = cluster.nodes[0], pathlib.Path(cluster.dir, "the vault")
        vault.mkdir()
        cluster.flags += ["--backup-dir", windows_path(f"{cluster.dir}/备份 100%"),
                          "--backup-changes-every", "1s", "--backup-stop-timeout", "60s",
                          "--backup-ship", f'copy /b /y %1 "{windows_path(vault)}"']
        with cluster:
            wait_until(lambda: list(vault.iterdir()), 20, "a full backup is shipped")
            written = fill(cluster)
            self.assertEqual(node.stop(seconds=20), 0)
            self.assertGreater(len(list(vault.iterdir())), 1)
            shutil.rmtree(node.data_dir)
            self.succeeds([f"{BIN}/kvctl", "restore", vault, "--data-dir", node.data_dir,
                           "--id", "1", "--cluster", f"1={node.peer}"])
            node.on_windows, cluster.flags = False, []
            cluster.start()
            self.assertEqual(read_all(node), written)


class WithLinuxNodes(unittest.TestCase):
    def lead(self, cluster, node):
        def leads():
            cluster.kvctl("leader", "move", "0", str(node.id))
            return cluster.leader() is node
        wait_until(leads, 20, f"node {node.id} leads")

    def test_a_node_joins_leads_is_killed_and_returns_under_a_checked_load(self):
        with MixedCluster(size=2, on_linux=2) as cluster:
            joined = cluster.add_node()
            status, _, said = cluster.kvctl("member", "add", f"3={joined.peer}")
            self.assertEqual(status, 0, said)
            cluster.wait_ready()
            endpoints = ",".join(f"http://{node.host}:{node.http_port}" for node in cluster.nodes)
            load = subprocess.Popen(
                [f"{BIN}/kvbench", "--endpoints", endpoints, "--workload", "mixed", "--keys", "200",
                 "--clients", "8", "--rate", "100", "--warmup", "0s", "--duration", "60s",
                 "--prefix", "load/", "--slo", "linearizable,verified"],
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
            self.addCleanup(load.kill)
            writers = [Writer(cluster, "w", 1)]
            writers[0].start()
            try:
                self.lead(cluster, joined)
                await_more(writers, 50)
                joined.kill()
                await_more(writers, 50)
                cluster.start()
                self.lead(cluster, joined)
                cluster.nodes[0].kill()  # Each majority now needs the node on Windows.
                await_more(writers, 50)
                cluster.start()
                self.assertIsNone(load.poll(), "the load has ended before the faults")
            finally:
                writers[0].stop()
            said = load.communicate(timeout=120 * PATIENCE)[0]
            print(said)
            self.assertEqual(load.returncode, 0)
            check_history(self, cluster, writers)


if __name__ == "__main__":
    unittest.main()
