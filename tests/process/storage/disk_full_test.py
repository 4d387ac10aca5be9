"""A real small file system (tmpfs) that fills up: writes are refused with 507, reads and deletes go
on, nothing is fenced or lost, and it heals when space comes back. SKIPPED where mounting isn't
allowed."""
import os
import signal
import socket
import subprocess
import tempfile
import unittest
from unittest import mock

from cluster import PATIENCE, SLACK, Cluster, wait_until
from storage.faults_test import FaultyCluster

SIZE_MIB = 96


class SmallDisk:
    """A tmpfs of its own; None where that may not be."""

    def __init__(self, size_mib=SIZE_MIB):
        self.path = tempfile.mkdtemp(prefix="cairn-disk-")
        command = ["mount", "-t", "tmpfs", "-o", f"size={size_mib}m", "tmpfs", self.path]
        done = subprocess.run(command, capture_output=True)
        self.mounted = done.returncode == 0
        self.why = done.stderr.decode().strip()

    def close(self):
        if self.mounted:
            subprocess.run(["umount", "-l", self.path], check=True)
        os.rmdir(self.path)

    def free(self):
        now = os.statvfs(self.path)
        return now.f_bavail * now.f_frsize


def fill_to_the_line(disk, node):
    """Leaves 8 MiB less than writes need; returns the file that takes the rest."""
    wait_until(lambda: node.metric("cairn_disk_full_below_bytes"), 10, "it has seen its disk")
    ballast = os.path.join(disk.path, "ballast")
    line = int(node.metric("cairn_disk_full_below_bytes"))
    with open(ballast, "wb") as file:
        os.posix_fallocate(file.fileno(), 0, disk.free() - line + (8 << 20))
    wait_until(lambda: node.metric("cairn_disk_full") == 1, 10, "the disk is full")
    return ballast


class DiskFull(unittest.TestCase):
    def setUp(self):
        self.disk = SmallDisk()
        self.addCleanup(self.disk.close)
        if not self.disk.mounted:
            self.skipTest(f"no mounting here: {self.disk.why}")

    def fill(self, node, name, limit=10_000):
        """Writes until refused; what was acknowledged, and the refusal."""
        written = {}
        for i in range(limit):
            key, value = f"{name}/{i:05}", os.urandom(30_000).hex()
            answer = node.put(key, value.encode())
            if answer.status != 200:
                return written, answer
            written[key] = value
        self.fail("the disk never filled up")

    def check_all(self, node, written):
        for key, value in written.items():
            answer = node.get(key)
            self.assertEqual(answer.status, 200, (key, answer.body[:300]))
            self.assertEqual(answer.json()["value"], value, key)

    def refused(self, answer):
        self.assertEqual(answer.status, 507, answer.body)
        problem = answer.json()
        self.assertEqual((problem["code"], problem["committed"], problem["retryable"]),
                         ("disk_full", "no", True))

    def unready_but_not_fenced(self, node):
        self.assertIn("the disk is full", node.ask("GET", "/v1/node").json()["reasons"])
        self.assertTrue(node.ready(), "no other node could take its reads and deletes")
        self.assertEqual(node.metric("cairn_wal_fenced"), 0)

    def serves(self, node):
        try:
            return node.get("absent").status == 404
        except OSError:
            return False

    def alone(self, cluster):
        node = cluster.nodes[0]
        node.data_dir = os.path.join(self.disk.path, "d")
        return node

    def test_StoreFillsTheDisk_WritesRefused_RestGoesOn_Heals(self):
        cluster = Cluster(1, flags=["--segment-bytes", "4MiB"])
        node = self.alone(cluster)
        with cluster:
            written, answer = self.fill(node, "a")
            self.refused(answer)
            self.assertGreater(len(written), 100)
            self.unready_but_not_fenced(node)
            self.check_all(node, written)
            for key in list(written)[:50]:
                self.assertEqual(node.ask("DELETE", "/v1/kv/" + key).status, 200)
                del written[key]
            # Again and again: whatever little room comes back is used up, and nothing breaks.
            for again in range(3):
                more, answer = self.fill(node, f"b{again}")
                written.update(more)
                self.refused(answer)
            self.check_all(node, written)
            self.assertEqual(node.stop(), 0)
            node.start()
            wait_until(lambda: self.serves(node), 20, "it serves again")
            self.check_all(node, written)
            # Space comes back: the file system grows.
            subprocess.run(["mount", "-o", f"remount,size={4 * SIZE_MIB}m", self.disk.path],
                           check=True)
            wait_until(lambda: node.put("after", b"x").status == 200, 10, "writes are taken again")
            wait_until(lambda: node.metric("cairn_ready"), 10, "ready again")
            self.check_all(node, written)

    def test_AllIsDeleted_HealsByItself(self):
        """No restart, and nobody else makes room."""
        cluster = Cluster(1, flags=["--segment-bytes", "4MiB", "--memory", "32MiB"])
        node = self.alone(cluster)
        with cluster:
            written, answer = self.fill(node, "a")
            self.refused(answer)

            def seen_full():  # A merge that ends just then gives some room back.
                written.update(self.fill(node, f"a/{len(written)}")[0])
                free = node.metric("cairn_disk_free_bytes")
                return (node.metric("cairn_disk_full") == 1
                        and free < node.metric("cairn_disk_full_below_bytes"))
            wait_until(seen_full, 10, "the metrics say that the disk is full")
            cursor = ""
            while cursor is not None:
                gone = node.ask("DELETE", "/v1/kv?prefix=a/" + (f"&cursor={cursor}" if cursor
                                                                 else ""))
                self.assertEqual(gone.status, 200, gone.body)
                cursor = gone.json()["next"]
            wait_until(lambda: node.put("after", b"x").status == 200, 30,
                       f"writes are taken again: {self.disk.free()} bytes free")
            wait_until(lambda: node.metric("cairn_ready"), 10, "ready again")
            self.assertEqual(node.metric("cairn_disk_full"), 0)
            again = {}

            def filled_half():
                more, answer = self.fill(node, f"b{len(again)}")
                again.update(more)
                self.refused(answer)
                return len(again) > len(written) / 2
            wait_until(filled_half, 30, "the room of what was deleted comes back")
            self.check_all(node, again)

    def test_TablesThatOnlyABackupKept_GoThoughNoCompactionFits(self):
        cluster = Cluster(1, ["--value-file-threshold", "off", "--segment-bytes", "1MiB",
                              "--log-bytes-kept", "1MiB", "--watch-bytes-max", "0",
                              "--scrub-rate", "0"])
        node = cluster.nodes[0]
        node.data_dir = os.path.join(self.disk.path, "node")
        with cluster, socket.socket() as backup:
            for i in range(40):
                node.write(f"k{i}", os.urandom(400_000))
            self.assertEqual(cluster.kvctl("compact")[0], 0)
            backup.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            backup.connect(("127.0.0.1", node.http_port))
            backup.sendall(b"GET /v1/backup HTTP/1.1\r\nHost: localhost\r\n\r\n")
            backup.recv(100_000, socket.MSG_WAITALL)
            self.assertEqual(cluster.kvctl("compact")[0], 0)
            with open(os.path.join(self.disk.path, "ballast"), "wb") as file:
                os.posix_fallocate(file.fileno(), 0, self.disk.free() - (2 << 20))
            wait_until(lambda: node.metric("cairn_disk_full") == 1, 10, "the disk is full")
            self.assertGreater(node.metric("cairn_database_bytes"), 30_000_000)
            backup.close()
            wait_until(lambda: node.metric("cairn_database_bytes") < 20_000_000, 15, "they go")

    def test_SomethingElseFillsTheDisk_HealsWhenItGoes(self):
        cluster = Cluster(1, flags=["--segment-bytes", "4MiB"])
        node = self.alone(cluster)
        with cluster:
            written = {}
            for i in range(200):
                written[f"k{i}"] = f"value {i} " * 500
                self.assertEqual(node.put(f"k{i}", written[f"k{i}"].encode()).status, 200)
            ballast = os.path.join(self.disk.path, "ballast")
            # A node that saw the last megabytes go would begin a flush, and lose that room.
            node.process.send_signal(signal.SIGSTOP)
            with open(ballast, "wb") as f:
                try:
                    while True:
                        f.write(b"\0" * (1 << 20))
                except OSError:
                    pass
            node.process.send_signal(signal.SIGCONT)
            self.assertLess(self.disk.free(), 1 << 20)
            wait_until(lambda: node.put("full", b"x").status == 507, 5, "writes are refused")
            self.unready_but_not_fenced(node)
            self.check_all(node, written)
            os.unlink(ballast)
            wait_until(lambda: node.put("after", b"x").status == 200, 10, "writes are taken again")
            self.check_all(node, written)
            self.assertEqual(node.stop(), 0)
            node.start()
            cluster.wait_ready()
            self.check_all(node, written)

    def test_FollowersDiskFills_ItGoesOnOnceThereIsRoom(self):
        """Nobody refuses writes for the sake of a follower whose log or database finds no room."""
        cluster = Cluster(3, flags=["--segment-bytes", "8MiB", "--memory", "32MiB"])
        one, _, three = cluster.nodes
        three.data_dir = os.path.join(self.disk.path, "d")
        with cluster:
            wait_until(lambda: cluster.leader() is one
                       or cluster.kvctl("leader", "move", "0", "1")[0] == 0, 10, "node 1 leads")
            ballast = os.path.join(self.disk.path, "ballast")
            with open(ballast, "wb", buffering=0) as f:
                try:
                    while f.write(b"\0" * (1 << 20)) == 1 << 20:
                        pass
                except OSError:
                    pass
            written = {}

            for i in range(400):
                written[f"k{i}"] = os.urandom(15_000).hex()
                one.write(f"k{i}", written[f"k{i}"].encode())
            wait_until(lambda: not three.ready(), 10, "the follower says that it has no room")
            print(three.reasons())
            os.unlink(ballast)
            wait_until(three.ready, 20, f"ready again, in the same process: {three.reasons()}")
            self.assertEqual(three.metric("cairn_quarantines"), 0)
            self.check_all(three, written)

    def test_AllDisksAreFull_NodesStayInTheBalancer_UntilOneCanWrite(self):
        cluster = Cluster(3, flags=["--segment-bytes", "1MiB"])
        disks = [self.disk, SmallDisk(), SmallDisk()]
        for disk in disks[1:]:
            self.addCleanup(disk.close)
        for node, disk in zip(cluster.nodes, disks):
            node.data_dir = os.path.join(disk.path, "d")

        def await_probes(*expected):
            wait_until(lambda: tuple(node.ready() for node in cluster.nodes) == expected, 5,
                       f"/readyz says {expected}")
        with cluster:
            one = cluster.nodes[0]
            one.write("k", b"v")
            ballast = fill_to_the_line(disks[0], one)
            await_probes(False, True, True)
            self.assertIn("the disk is full", one.reasons())
            for disk, node in zip(disks[1:], cluster.nodes[1:]):
                fill_to_the_line(disk, node)
            await_probes(True, True, True)
            wait_until(lambda: any(node.ask("GET", "/leaderz").status == 200
                                   for node in cluster.nodes), 5, "the leader passes /leaderz")
            wait_until(lambda: one.ask("DELETE", "/v1/kv/k").status == 200, 5, "a delete passes")
            os.unlink(ballast)
            await_probes(True, False, False)

    def test_DatabaseFindsNoRoom_NodeLosesItsPeers_AndStaysOutOfTheBalancer(self):
        cluster = FaultyCluster(3, flags=["--segment-bytes", "8MiB"])
        one, _, three = cluster.nodes
        three.data_dir = os.path.join(self.disk.path, "d")
        with cluster:
            wait_until(lambda: cluster.leader() is one
                       or cluster.kvctl("leader", "move", "0", "1")[0] == 0, 10, "node 1 leads")
            three.write("k", b"v")
            three.fail("write:1+:ENOSPC@/engine/")

            def is_cut_off():
                with open(os.path.join(self.disk.path, "ballast"), "ab") as file:
                    file.write(bytes(max(0, self.disk.free() - (4 << 20))))
                one.put("k", b"v")
                one.ask("DELETE", "/v1/kv/k")  # On a full disk a flush follows.
                return not any(peer["up"] for peer in three.ask("GET", "/v1/node").json()["peers"])
            wait_until(is_cut_off, 10, "it has withdrawn")
            self.assertFalse(three.ready())

    def test_LoneNodeStartsOnAFullDisk_TellsSystemdOnceItServes(self):
        cluster = Cluster(1, flags=["--segment-bytes", "1MiB"])
        node = self.alone(cluster)
        words = node.command()
        node.command = lambda: words[:words.index("--peer")] + cluster.flags
        with cluster, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.bind(os.path.join(cluster.dir, "notify"))
            systemd.settimeout(5 * SLACK * PATIENCE)
            ballast = fill_to_the_line(self.disk, node)
            self.assertEqual(node.stop(), 0)
            with mock.patch.dict(os.environ, NOTIFY_SOCKET=systemd.getsockname()):
                node.start()
            self.assertEqual(systemd.recv(4096),
                             b"READY=1\nSTATUS=serving, but refusing writes: the disk is full")
            self.assertTrue(self.serves(node))
            os.unlink(ballast)
            self.assertIn(b"STATUS=ready node=1", systemd.recv(4096))

    def test_StartOnADiskWithoutAByteLeft_IsRefusedOrServes_AndHeals(self):
        cluster = Cluster(1, flags=["--segment-bytes", "4MiB"])
        node = self.alone(cluster)
        with cluster:
            written = {}
            for i in range(200):
                written[f"k{i}"] = f"value {i} " * 500
                self.assertEqual(node.put(f"k{i}", written[f"k{i}"].encode()).status, 200)
            for kill in (False, True):
                node.kill() if kill else self.assertEqual(node.stop(), 0)
                ballast = os.path.join(self.disk.path, "ballast")
                with open(ballast, "wb", buffering=0) as f:
                    for size in (1 << 20, 4096, 1):
                        try:
                            while f.write(b"\0" * size) == size:
                                pass
                        except OSError:
                            pass
                self.assertEqual(self.disk.free(), 0)
                for _ in range(3):  # as a supervisor would
                    node.start()
                    wait_until(lambda: node.process.poll() is not None or self.serves(node), 10,
                               "it ends or serves")
                    status = node.process.poll()
                    if status is None:
                        self.check_all(node, written)  # it serves what it has
                        node.kill()
                        continue
                    node.process = None
                    self.assertEqual(status, 1)
                    last = [l for l in node.log_tail().splitlines() if l.startswith("error:")][-1]
                    self.assertIn("No space left on device", last)
                    print(last)
                os.unlink(ballast)
                node.start()
                cluster.wait_ready()
                self.check_all(node, written)
                self.assertEqual(node.put("after", b"x").status, 200)


class UnknownSize(unittest.TestCase):
    def test_a_file_system_that_reports_size_0_takes_writes(self):
        disk = SmallDisk(size_mib=0)  # To tmpfs that means no limit.
        self.addCleanup(disk.close)
        if not disk.mounted:
            self.skipTest(f"no mounting here: {disk.why}")
        self.assertEqual(os.statvfs(disk.path).f_blocks, 0)
        cluster = Cluster(size=1, flags=["--segment-bytes", "4MiB"])
        node = cluster.nodes[0]
        node.data_dir = os.path.join(disk.path, "d")
        with cluster:
            def measured():
                self.assertEqual(node.put("k", b"v").status, 200)
                return node.ask("GET", "/v1/node").json()["disk"]["database_bytes"]
            wait_until(measured, 10, "the node has looked at its disk")
            self.assertEqual(node.put("k", b"v").status, 200)
            self.assertEqual(node.metric("cairn_disk_full"), 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
