"""Bytes of a stopped node are flipped on its real disk: in a cluster it comes back with what the
others have, alone it refuses and says where and what to do."""
import glob
import os
import subprocess
import unittest

from cluster import BIN, Cluster, read_all, wait_until

FILL = 400


def flip(path, offset=None, count=1):
    size = os.path.getsize(path)
    with open(path, "r+b") as file:
        for i in range(count):
            at = offset if offset is not None else size * (2 * i + 1) // (2 * count)
            file.seek(at)
            byte = file.read(1)
            file.seek(at)
            file.write(bytes([byte[0] ^ 0x10]))


def oldest_segment(node):
    return sorted(glob.glob(os.path.join(node.data_dir, "wal", "wal-*")))[0]


def tables(node):
    return glob.glob(os.path.join(node.data_dir, "engine", "*.ldb"))


def damage_log(node):
    flip(oldest_segment(node), 192)  # its first record


def damage_tables(node):
    found = tables(node)
    assert found
    for table in found:
        flip(table, count=max(8, os.path.getsize(table) // 512))


def value_files(node):
    return sorted(glob.glob(os.path.join(node.data_dir, "engine", "*.val")))


def damage_value_file(node):
    """Hits the last value. The node would get over damage to a key, which its tables have too."""
    path = value_files(node)[0]
    flip(path, os.path.getsize(path) - 9)


def remove_value_file(node):
    os.remove(value_files(node)[0])


def damage_current(node):
    flip(os.path.join(node.data_dir, "engine", "CURRENT"), 3)


def damage_manifest(node):
    flip(sorted(glob.glob(os.path.join(node.data_dir, "engine", "MANIFEST-*")))[0], 12)


def damage_identity(node):
    flip(os.path.join(node.data_dir, "identity"))


class Corruption(unittest.TestCase):
    def fill(self, node, prefix):
        for i in range(FILL):
            node.write(f"{prefix}{i}", f"value-{i}".encode())

    def refuses(self, node, *words):
        """It ends with status 1, and its last words have all of these in one line."""
        node.start()
        self.assertEqual(node.process.wait(timeout=20), 1)
        node.process = None
        lines = [line for line in node.log_tail().splitlines() if line.startswith("error:")]
        self.assertTrue(lines, node.log_tail())
        for word in words:
            self.assertIn(word, lines[-1])

    def comes_back(self, cluster, node, damage):
        self.assertEqual(node.stop(), 0)
        self.fill(next(n for n in cluster.nodes if n.process), damage.__name__)
        folders = len(glob.glob(os.path.join(node.data_dir, "quarantine", "*")))
        damage(node)
        node.start()

        def set_aside():
            return len(glob.glob(os.path.join(node.data_dir, "quarantine", "*"))) > folders
        wait_until(set_aside, 20, f"{damage.__name__} is found and set aside\n{node.log_tail()}")
        wait_until(node.ready, 30, f"node {node.id} is ready again: {node.reasons()}")
        other = next(n for n in cluster.nodes if n is not node)

        def votes():
            view = other.ask("GET", "/v1/cluster").json()
            return all(row["membership"] == "active" for row in view["nodes"])
        wait_until(votes, 30, "it counts again")
        wait_until(lambda: read_all(node, "&consistency=eventual") == read_all(other), 20,
                   "equal data")
        self.assertGreaterEqual(node.metric("cairn_quarantines"), 1)

    def test_OneOfThree_WhateverIsDamaged_ComesBackWithAllData(self):
        with Cluster(flags=["--partitions", "2"]) as cluster:
            self.fill(cluster.nodes[0], "first")
            for i, damage in enumerate([damage_log, damage_current, damage_manifest,
                                        damage_tables, damage_identity]):
                node = cluster.nodes[i % 3]
                self.comes_back(cluster, node, damage)
                note = max(glob.glob(os.path.join(node.data_dir, "quarantine", "*", "note")),
                           key=os.path.getmtime)
                with open(note) as file:
                    print(damage.__name__, "->", file.readline().strip()[:160])
            # All of them count: any one may go now.
            for node in cluster.nodes:
                self.assertEqual(node.stop(), 0)
                other = next(n for n in cluster.nodes if n.process)
                wait_until(lambda: other.put("k", b"v").status == 200, 10, "a write without it")
                node.start()
                cluster.wait_ready()

    def test_OneOfThree_ValueFileDamagedOrLost_ComesBackWithAllData(self):
        with Cluster(flags=["--value-file-threshold", "1"]) as cluster:
            wait_until(lambda: all(n.metric("cairn_feature_level") >= 7 for n in cluster.nodes), 10,
                       "value files are allowed")
            self.fill(cluster.nodes[0], "first")
            for node, damage in zip(cluster.nodes, [damage_value_file, remove_value_file]):
                self.assertEqual(len(read_all(node, "&prefix=first")), FILL)
                self.comes_back(cluster, node, damage)
                with open(os.path.join(node.data_dir, "quarantine", "1", "note")) as file:
                    self.assertIn(".val", file.read())

    def test_Alone_DamagedLog_RefusesWithFileOffsetAndWhatToDo(self):
        cluster = Cluster(size=1)
        with cluster:
            node = cluster.nodes[0]
            self.fill(node, "k")
            self.assertEqual(node.stop(), 0)
            damage_log(node)
            self.refuses(node, os.path.basename(oldest_segment(node)) + " at ", "backup",
                         "kvctl verify")
            self.refuses(node, " at ")  # and again: nothing was changed
            self.assertFalse(os.path.exists(os.path.join(node.data_dir, "quarantine")))
            # Mended, all is there.
            damage_log(node)
            node.start()
            cluster.wait_ready()
            self.assertEqual(len(read_all(node)), FILL)

    def test_Alone_DamagedIdentity_Refuses_AndRecoverMakesItAnew(self):
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            self.fill(node, "k")
            self.assertEqual(node.stop(), 0)
            damage_identity(node)
            self.refuses(node, os.path.join(node.data_dir, "identity"), "kvctl recover")
            done = subprocess.run([os.path.join(BIN, "kvctl"), "recover", "--survivor",
                                   node.data_dir, "--yes"], capture_output=True, timeout=30)
            self.assertEqual(done.returncode, 0, done.stderr)
            node.start()
            cluster.wait_ready()
            self.assertEqual(len(read_all(node)), FILL)

    def test_Alone_DamagedTables_AreMadeAgainFromAWholeLog(self):
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            self.fill(node, "k")
            self.assertEqual(node.stop(), 0)
            damage_tables(node)
            node.start()
            cluster.wait_ready()
            self.assertEqual(len(read_all(node)), FILL)
            self.assertEqual(node.metric("cairn_quarantines"), 1)

    def test_Alone_DamagedTables_AndALogThatWasCut_Refuses(self):
        flags = ["--log-entries-kept", "100", "--unflushed-entries", "600",
                 "--log-bytes-kept", "1MiB", "--segment-bytes", "64KiB"]
        with Cluster(size=1, flags=flags) as cluster:
            node = cluster.nodes[0]
            for _ in range(3):
                for i in range(FILL):
                    node.write(f"k{i}", b"v" * 1000)
            wait_until(lambda: node.metric("cairn_engine_flushes_total") > 0, 10, "a flush")
            for i in range(FILL):
                node.write(f"k{i}", b"v" * 1000)
            # The log is cut at every 20th tick, and a key takes a second of ticks to expire.
            wait_until(lambda: node.ask("PUT", "/v1/kv/brief?ttl=1", b"v").status == 200, 10,
                       "a key with a ttl is taken")
            wait_until(lambda: node.get("brief").status == 404, 10, "that key expires")
            self.assertEqual(node.stop(), 0)
            damage_tables(node)
            self.refuses(node, ".ldb at ", "backup")

    def test_AllThreeDamaged_NobodyServes_AndNothingIsFoundedAnew(self):
        with Cluster() as cluster:
            self.fill(cluster.nodes[0], "k")
            for node in cluster.nodes:
                self.assertEqual(node.stop(), 0)
            for node in cluster.nodes:
                damage_log(node)
                node.start()
            for node in cluster.nodes:
                wait_until(lambda: any("kvctl recover" in r for r in node.reasons()), 20,
                           f"node {node.id} says what happened")
            self.assertFalse(any(node.ready() for node in cluster.nodes))
            for path in ("/metrics", "/v1/node", "/v1/cluster"):
                self.assertEqual(cluster.nodes[0].ask("GET", path).status, 200, path)
            self.assertNotEqual(cluster.nodes[0].put("k", b"v").status, 200)
            for node in cluster.nodes:
                self.assertFalse(os.path.exists(os.path.join(node.data_dir, "quarantine")))


if __name__ == "__main__":
    unittest.main(verbosity=2)
