"""Files are damaged or removed below a running node, and no acknowledged write is lost."""
import os
import shutil
import subprocess
import unittest
from pathlib import Path

from cluster import BIN, PATIENCE, Cluster, Node, free_ports, read_all, wait_until
from backups.recover_test import export

ORDERS = {f"order{i}": "paid" for i in range(20)}


def files(node: Node, pattern: str) -> list[Path]:
    return sorted(Path(node.data_dir).glob(pattern))


def write_orders(node: Node) -> None:
    for key, value in ORDERS.items():
        node.write(key, value.encode())


def await_rescue(node: Node) -> None:
    wait_until(lambda: node.metric("cairn_wal_rescues_total"), 30, "its log is whole again")


def damage_record(node: Node, text: bytes) -> None:
    """Changes a byte in place, since the node may be writing to the file."""
    path = next(path for path in files(node, "wal/wal-*") if text in path.read_bytes())
    with path.open("r+b") as file:
        file.seek(path.read_bytes().index(text))
        file.write(b"?")


class Mishaps(unittest.TestCase):
    def has_orders_after_a_kill(self, cluster: Cluster) -> None:
        for node in cluster.nodes:
            if node.process:
                node.kill()
        cluster.start()
        for node in cluster.nodes:
            self.assertEqual(len(read_all(node, "&prefix=order")), len(ORDERS))
            self.assertEqual(files(node, "quarantine"), [])

    def recover(self, cluster: Cluster, *flags: str, status: int = 0) -> str:
        survivors = ",".join(node.data_dir for node in cluster.nodes)
        command = [Path(BIN, "kvctl"), "recover", "--survivor", survivors, "--yes", *flags]
        done = subprocess.run(command, text=True, capture_output=True, timeout=30 * PATIENCE)
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout

    def test_a_lone_node_whose_log_is_deleted_saves_its_writes(self) -> None:
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            write_orders(node)
            shutil.rmtree(Path(node.data_dir, "wal"), ignore_errors=True)
            await_rescue(node)
            self.has_orders_after_a_kill(cluster)

    def test_a_member_whose_log_is_emptied_saves_its_writes(self) -> None:
        with Cluster() as cluster:
            node = cluster.leader()
            write_orders(node)
            os.truncate(files(node, "wal/wal-*")[-1], 0)
            await_rescue(node)
            self.has_orders_after_a_kill(cluster)

    def test_recover_brings_back_a_cluster_whose_logs_are_all_gone(self) -> None:
        with Cluster() as cluster:
            write_orders(cluster.nodes[0])
            for node in cluster.nodes:
                node.stop()
                shutil.rmtree(Path(node.data_dir, "wal"))
            self.assertIn("node 2: its log is damaged", self.recover(cluster, status=1))
            self.has_orders_after_a_kill(cluster)

    def test_the_status_invents_no_figures_for_nodes_that_cannot_open_their_data(self) -> None:
        with Cluster() as cluster:
            write_orders(cluster.nodes[0])
            cluster.flags = ["--backup-dir", f"{cluster.dir}/saved", "--backup-changes-every", "1s"]
            for node in cluster.nodes:
                node.stop()
                shutil.rmtree(Path(node.data_dir, "wal"))
            for node in cluster.nodes:
                node.start()
            wait_until(lambda: "1     not ready" in cluster.kvctl("status")[1], 20, "its status")
            self.assertNotRegex(cluster.kvctl("status")[1], r" 0 B |unshipped write")

    def test_recover_fills_a_store_that_has_no_partition_left_from_a_backup(self) -> None:
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            write_orders(node)
            backup = Path(node.data_dir, "orders.backup")
            backup.write_bytes(node.ask("GET", "/v1/backup").body)
            node.kill()
            for folder in ("wal", "engine"):
                shutil.rmtree(Path(node.data_dir, folder))
            self.assertIn("no partition is left", self.recover(cluster, "--fill-from", str(backup)))
            self.has_orders_after_a_kill(cluster)

    def test_a_lone_node_outlives_damage_to_an_older_segment(self) -> None:
        with Cluster(1, ["--segment-bytes", "64KiB", "--scrub-rate", "256KiB"]) as cluster:
            node = cluster.nodes[0]
            for i in range(30):
                node.write(f"old{i}", b"v" * 40_000)
            node.stop()
            Path(node.data_dir, "engine/scrub-place").unlink(missing_ok=True)
            cluster.start()
            damage_record(node, b"old20")
            node.write("later", b"v")
            await_rescue(node)
            node.kill()
            cluster.start()
            self.assertEqual(len(read_all(node)), 31)

    def test_an_export_reads_past_damage_up_to_a_gap(self) -> None:
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            node.write("flushed", b"v")
            self.assertEqual(cluster.kvctl("compact")[0], 0)
            write_orders(node)
            node.kill()
            damage_record(node, b"flushed")
            self.assertEqual(export(cluster, node.data_dir)[0], {"flushed": "v", **ORDERS})
            damage_record(node, b"order2")
            saved, said = export(cluster, node.data_dir)
            self.assertEqual(set(saved), {"flushed", "order0", "order1"})
            self.assertRegex(said, r"partition 0 has a gap.* entries \d+ to \d+ are missing")

    def test_damage_to_deleted_values_is_a_warning_in_the_first_life_too(self) -> None:
        with Cluster(1, ["--scrub-rate", "0"]) as cluster:
            node = cluster.nodes[0]
            wait_until(lambda: node.metric("cairn_feature_level") >= 7, 10, "it has value files")
            for key in [f"gone/{i}" for i in range(20)] + ["kept"]:
                node.write(key, os.urandom(4096))
            self.assertEqual(cluster.kvctl("compact")[0], 0)
            with files(node, "engine/*.val")[0].open("r+b") as file:
                file.write(bytes(4096))
            self.assertEqual(node.ask("DELETE", "/v1/kv?prefix=gone/").status, 200)
            self.assertEqual(cluster.kvctl("compact")[0], 0)
            wait_until(lambda: "no key needs the damaged" in node.log_text(), 10, "it warns")
            node.write("after", b"v")
            self.assertEqual(node.get("kept").status, 200)

    def test_without_lock_files_a_second_process_is_refused_and_the_first_goes_on(self) -> None:
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            for path in files(node, "**/LOCK"):
                path.unlink()
            reader = subprocess.run([Path(BIN, "kvctl"), "export", "", "--data-dir", node.data_dir],
                                    text=True, capture_output=True, timeout=20 * PATIENCE)
            self.assertIn("is open in another process", reader.stderr)
            second = subprocess.run(Node(cluster, node.id, *free_ports(2)).command(), text=True,
                                    capture_output=True, timeout=20 * PATIENCE)
            self.assertIn("is open in another process", second.stderr)
            wait_until(lambda: node.ask("PUT", "/v1/kv/brief?ttl=1").status == 200, 10, "a put")
            wait_until(lambda: node.get("brief").status == 404, 10, "it has checked its directory")
            node.write("after", b"v")


if __name__ == "__main__":
    unittest.main(verbosity=2)
