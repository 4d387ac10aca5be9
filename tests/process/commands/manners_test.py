#!/usr/bin/env python3
"""kvd among other programs: whoever reads its log may stop reading."""
import fcntl
import os
import resource
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest

from cluster import BIN, PATIENCE, Cluster, Node, free_ports, wait_until


class StuckPipe:
    """A pipe that is full and that nobody reads."""

    def __init__(self):
        self.reader, self.writer = os.pipe()
        fcntl.fcntl(self.writer, fcntl.F_SETPIPE_SZ, resource.getpagesize())
        self.full = b"x" * resource.getpagesize()
        assert os.write(self.writer, self.full) == len(self.full)

    def read_until(self, wanted):
        """Reads on; what came behind the filling, up to a line with the wanted text."""
        text = b""
        while wanted not in text or not text.endswith(b"\n"):
            piece = os.read(self.reader, 65536)
            assert piece, f"the log ended without {wanted}: {text}"
            text += piece
        return text[len(self.full):].decode()

    def __enter__(self):
        return self

    def __exit__(self, *error):
        os.close(self.reader)
        os.close(self.writer)


class NodeWithLog(Node):
    """Its stderr is the descriptor that the test chose."""
    stderr = None

    def start(self):
        if self.stderr is None:
            super().start()
        else:
            self.process = subprocess.Popen(self.command(), stderr=self.stderr)

    def log_text(self):
        return "" if self.stderr is not None else super().log_text()


class LoggingCluster(Cluster):
    node_class = NodeWithLog


class LogTest(unittest.TestCase):
    def test_a_cluster_whose_log_nobody_reads(self):
        """One node's log is stuck, another one restarts: nobody waits, the log goes on later."""
        cluster = LoggingCluster(3)
        with StuckPipe() as pipe:
            cluster.nodes[0].stderr = pipe.writer
            with cluster:
                cluster.nodes[2].stop()
                wait_until(lambda: cluster.nodes[0].put("while", b"two live").status == 200, 10,
                           "a write without node 3")
                cluster.nodes[2].start()
                cluster.wait_ready()
                self.assertEqual(cluster.nodes[0].ask("GET", "/livez").status, 200)
                self.assertEqual(cluster.nodes[0].metric("cairn_log_lines_lost_total"), 0)
                self.assertIn("ready node=1 ", pipe.read_until(b"ready node=1 "))

    def test_lines_that_a_full_disk_refuses_are_counted(self):
        cluster = LoggingCluster(1)
        with open("/dev/full", "wb") as full:
            cluster.nodes[0].stderr = full.fileno()
            with cluster:
                wait_until(lambda: cluster.nodes[0].metric("cairn_log_lines_lost_total") > 0, 10,
                           "lost lines are counted")

    def test_it_ends_in_time_though_nobody_reads(self):
        cluster = LoggingCluster(1)
        with StuckPipe() as pipe:
            cluster.nodes[0].stderr = pipe.writer
            with cluster:
                self.assertEqual(cluster.nodes[0].stop(), 0)

    def test_a_fatal_error_reaches_a_late_reader(self):
        """The error comes behind a full pipe; its reader wakes up when the program wants to end."""
        with StuckPipe() as pipe:
            refused = subprocess.Popen([os.path.join(BIN, "kvd"), "--no-such-flag"],
                                       stderr=pipe.writer)
            self.assertRegex(pipe.read_until(b"error: "), r"^error: .*--no-such-flag.*\n$")
            self.assertEqual(refused.wait(10 * PATIENCE), 2)


class Started(unittest.TestCase):
    """One node, started as people and service managers do, in a directory of its own."""

    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="cairn-process-")
        self.addCleanup(shutil.rmtree, self.dir)

    def start(self, *flags, **variables):
        """A node with its stderr as a pipe; it ends with the test."""
        (port,) = free_ports(1)
        process = subprocess.Popen(
            [os.path.abspath(os.path.join(BIN, "kvd")), "--http", f"127.0.0.1:{port}", *flags],
            cwd=self.dir, stderr=subprocess.PIPE, text=True, env={**os.environ, **variables})

        def end():
            process.kill()
            process.communicate()
        self.addCleanup(end)
        return process

    def log_until_ready(self, process):
        lines = []
        while not lines or not lines[-1].startswith(("ready ", "error: ")):
            lines.append(process.stderr.readline())
            self.assertTrue(lines[-1], f"it ended: {lines}")
        return lines

    def refused(self, *flags, **variables):
        """The error, which is the last line."""
        process = self.start(*flags, **variables)
        lines = process.communicate(timeout=20 * PATIENCE)[1].splitlines()
        self.assertIn(process.returncode, (1, 2))
        self.assertRegex(lines[-1], "^error: ")
        return lines[-1]


class StartTest(Started):
    def test_the_first_lines_name_the_data_directory(self):
        lines = self.log_until_ready(self.start(CAIRN_DATADIR="elsewhere"))
        self.assertIn(f"data directory {self.dir}/cairn-data\n", lines[0])
        self.assertIn("did you mean CAIRN_DATA_DIR?", "".join(lines))

    def test_sighup_while_the_settings_are_read_does_not_end_it(self):
        settings = os.path.join(self.dir, "settings.toml")
        os.mkfifo(settings)
        process = self.start("--config", settings)
        with open(settings, "w"):  # This returns once the node has opened the other end.
            process.send_signal(signal.SIGHUP)
        self.assertRegex(self.log_until_ready(process)[-1], "^ready ")

    def test_a_variable_in_lower_case_is_pointed_out(self):
        lines = self.log_until_ready(self.start(cairn_data_dir="elsewhere"))
        self.assertIn("cairn_data_dir sets nothing; did you mean CAIRN_DATA_DIR?", "".join(lines))

    def test_an_environment_file_keeps_its_quotes(self):
        self.log_until_ready(self.start(CAIRN_DATA_DIR='"here"'))
        self.assertEqual(os.listdir(self.dir), ["here"])

    def test_data_would_lie_somewhere_else(self):
        self.assertIn("begins with ~", self.refused("--data-dir=~/data"))
        self.assertIn("$HOME/data", self.refused(CAIRN_DATA_DIR="$HOME/data"))
        os.symlink("/nowhere/at/all", os.path.join(self.dir, "link"))
        self.assertIn("link is a link to /nowhere/at/all", self.refused("--data-dir", "link"))
        self.assertEqual(os.listdir(self.dir), ["link"])

    def test_a_leveldb_without_snappy_is_refused_before_any_file_is_touched(self):
        saves_nothing = """#include <cstddef>
            namespace snappy {
            void RawCompress(const char*, std::size_t n, char*, std::size_t* out) { *out = n; }
            }"""
        library = os.path.join(self.dir, "plain.so")
        subprocess.run(["c++", "-shared", "-fPIC", "-xc++", "-", "-o", library], check=True,
                       text=True, input=saves_nothing)
        refusal = self.refused(LD_PRELOAD=library, ASAN_OPTIONS="verify_asan_link_order=0")
        self.assertIn("built without Snappy", refusal)
        self.assertEqual(os.listdir(self.dir), ["plain.so"])

    def test_a_fresh_disk_as_data_directory(self):
        os.makedirs(os.path.join(self.dir, "disk", "lost+found"))
        self.log_until_ready(self.start("--data-dir", "disk"))

    def test_messages_go_to_no_file_of_the_store(self):
        """Started without stderr, as some supervisors do: the next open file would be number 2."""
        (port,) = free_ports(1)
        script = 'exec "$1" --http "$2" 0<&- 1>&- 2>&-'
        process = subprocess.Popen(["sh", "-c", script, "sh",
                                    os.path.abspath(os.path.join(BIN, "kvd")), f"127.0.0.1:{port}"],
                                   cwd=self.dir)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        places = f"/proc/{process.pid}/fd"
        wait_until(lambda: len(os.listdir(places)) > 5, 20, "it has opened its files")
        self.assertEqual([os.readlink(f"{places}/{n}") for n in range(3)], ["/dev/null"] * 3)


class ServiceManagerTest(Started):
    """systemd's side of Type=notify, played by the test."""

    def setUp(self):
        super().setUp()
        self.manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(self.manager.close)
        self.manager.settimeout(20 * PATIENCE)

    def heard(self):
        return self.manager.recv(4096).decode().splitlines()

    def test_ready_and_stopping(self):
        path = os.path.join(self.dir, "notify")
        self.manager.bind(path)
        process = self.start(NOTIFY_SOCKET=path)
        told = self.heard()
        self.assertEqual(told[0], "READY=1")
        self.assertRegex(told[1], "^STATUS=ready node=1 http=")
        process.terminate()
        self.assertEqual(self.heard(), ["STOPPING=1", "STATUS=stopping"])
        self.assertEqual(process.wait(10 * PATIENCE), 0)

    def test_a_member_does_not_hold_up_the_others(self):
        """systemd starts one machine's unit, then the next one's: the first cannot wait for it."""
        name = f"cairn-test-{os.getpid()}"
        self.manager.bind("\0" + name)
        first, second = free_ports(2)
        self.start("--id", "1", "--peer", f"127.0.0.1:{first}", "--cluster",
                   f"1=127.0.0.1:{first},2=127.0.0.1:{second}", NOTIFY_SOCKET="@" + name)
        self.assertEqual(self.heard(), ["READY=1", "STATUS=waiting for the other members"])


class PlainClients(unittest.TestCase):
    def ask(self, node, target):
        connection = self.enterContext(socket.create_connection((node.host, node.http_port), 60))
        connection.sendall(f"GET {target} HTTP/1.0\r\n\r\n".encode())
        answer = self.enterContext(connection.makefile("rb"))
        self.assertIn(b" 200 ", answer.readline())
        return answer

    def test_a_backup_that_a_stop_or_a_kill_cuts_off_ends_with_a_reset(self):
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            for number in range(24):  # more than the sockets hold
                node.write(str(number), bytes(1_000_000))
            self.assertGreater(len(self.ask(node, "/v1/backup").read()), 24_000_000)
            for end in (node.kill, node.stop):
                cluster.start()
                backup = self.ask(node, "/v1/backup")
                end()
                self.assertRaises(ConnectionResetError, backup.read)

    def test_utf_8_in_a_target_is_taken_as_it_is(self):
        with Cluster(1) as cluster:
            cluster.nodes[0].write("größe/a", b"found")
            for target in ("/v1/kv?prefix=größe", "/v1/kv/größe/a"):
                self.assertIn(b"found", self.ask(cluster.nodes[0], target).read())


if __name__ == "__main__":
    unittest.main(verbosity=2)
