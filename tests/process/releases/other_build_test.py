"""This build beside another build of the same sources, whose programs are in CAIRN_OTHER_BIN: one
for another processor, or the portable one."""
import os
import pathlib
import re
import shutil
import subprocess
import unittest

from cluster import BIN, PATIENCE, Cluster, Node, Writer, check_history, read_all, wait_until
from old_release import fill_tables

OTHER = os.environ["CAIRN_OTHER_BIN"]


class EitherNode(Node):
    programs = BIN

    def command(self):
        return [os.path.join(self.programs, "kvd"), *super().command()[1:]]

    def swap_build(self):
        self.programs = BIN if self.programs == OTHER else OTHER


def cluster_of(*builds):
    class Of(Cluster):
        node_class = EitherNode
    cluster = Of(size=len(builds), flags=("--partitions", "2"))
    for node, programs in zip(cluster.nodes, builds):
        node.programs = programs
    return cluster


def kill_in_turn(test, cluster, before_restart):
    """Kills each node twice under writes."""
    writers = [Writer(cluster, f"w{seed}", seed) for seed in range(2)]
    for writer in writers:
        writer.start()

    def writes_go_on():
        goal = len(writers[0].acknowledged) + 20
        wait_until(lambda: len(writers[0].acknowledged) >= goal, 20, "writes go on")
    try:
        for node in 2 * cluster.nodes:
            writes_go_on()
            node.kill()
            writes_go_on()
            before_restart(node)
            cluster.start()
    finally:
        for writer in writers:
            writer.stop()
    check_history(test, cluster, writers)


class Mixed(unittest.TestCase):
    def run_kvctl(self, programs, *arguments):
        ran = subprocess.run([os.path.join(programs, "kvctl"), *arguments], capture_output=True,
                             text=True, timeout=120 * PATIENCE)
        self.assertEqual(ran.returncode, 0, ran.stderr)

    def test_a_cluster_serves_while_its_nodes_are_killed_and_change_their_build(self):
        with cluster_of(OTHER, BIN, OTHER) as cluster:
            kill_in_turn(self, cluster, EitherNode.swap_build)

    def test_each_opens_the_tables_and_restores_the_backup_of_the_other(self):
        for first in (BIN, OTHER):
            with self.subTest(written_by=first), cluster_of(first) as cluster:
                node, backup = cluster.nodes[0], os.path.join(cluster.dir, "backup")
                for key in ("z", "é", "\x7f", "日本"):  # in order only as unsigned bytes
                    node.write(key, (key * 5000).encode())
                admin = fill_tables(node)[0]
                signed_in = {"Authorization": f"Bearer {admin}"}

                def state():
                    page = node.ask("GET", "/v1/kv", headers=signed_in).json()
                    return [(item["key"], item["value"], item["mod_revision"])
                            for item in page["items"]]
                written = state()
                self.assertEqual([key for key, _, _ in written[-4:]], ["z", "\x7f", "é", "日本"])
                token = pathlib.Path(cluster.dir, "token")
                token.write_text(admin)
                self.run_kvctl(first, "--endpoints", f"http://{node.host}:{node.http_port}",
                               "--token-file", token, "backup", backup)
                self.assertEqual(node.stop(), 0)
                node.swap_build()
                cluster.start()
                self.assertEqual(state(), written)
                self.assertEqual(node.stop(), 0)
                shutil.rmtree(node.data_dir)
                self.run_kvctl(node.programs, "restore", backup, "--data-dir", node.data_dir,
                               "--id", "1", "--cluster", f"1={node.peer}", "--keep-tokens")
                cluster.start()
                self.assertEqual(state(), written)


class Portable(unittest.TestCase):
    # How it waits for sockets and timers is Asio's choice. The dynamic loader reads /proc/self/exe
    # for a run path that begins with $ORIGIN.
    LINUX_ONLY = re.compile(r"accept4|signalfd|O_DIRECT\b|\"/proc/self/(?!exe)")

    def test_a_cluster_loses_nothing_under_kills(self):
        with cluster_of(OTHER, OTHER, OTHER) as cluster:
            kill_in_turn(self, cluster, lambda node: None)

    def calls_of(self, programs):
        """Returns the names of what only Linux has, among the system calls of a node at work."""
        cluster = cluster_of(programs)
        node, trace = cluster.nodes[0], os.path.join(cluster.dir, "trace")
        command = node.command()
        node.command = lambda: ["strace", "--follow-forks", "--daemonize", "-o", trace, *command]
        with cluster:
            node.write("large", b"v" * 900_000)
            self.assertEqual(list(read_all(node)), ["large"])
            self.assertGreater(node.metric("process_open_fds"), 3)
            self.assertEqual(node.stop(), 0)
            return set(self.LINUX_ONLY.findall(pathlib.Path(trace).read_text(errors="replace")))

    def test_it_makes_none_of_the_calls_that_only_linux_has(self):
        self.assertIn("accept4", self.calls_of(BIN))
        self.assertEqual(self.calls_of(OTHER), set())


if __name__ == "__main__":
    unittest.main()
