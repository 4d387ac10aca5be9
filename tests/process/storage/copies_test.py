"""Machines are snapshotted, rolled back and cloned, and start with wrong options and clocks."""
import contextlib
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import unittest
from unittest import mock

import cluster as processes
from cluster import Cluster, free_ports, read_all, wait_until

WRONG_CLOCK = """
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
extern "C" int clock_gettime(clockid_t id, timespec* t) {
  const long failed = syscall(SYS_clock_gettime, id, t);
  if (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE) t->tv_sec CHANGE;
  return int(failed);
}"""


def snapshot(node, name):
    """Copies the directory of a running node at one instant."""
    copy = f"{node.data_dir}.{name}"
    node.kill(signal.SIGSTOP)
    os.waitpid(node.process.pid, os.WUNTRACED)
    shutil.copytree(node.data_dir, copy)
    node.kill(signal.SIGCONT)
    return copy


def roll_back(node, copy):
    node.kill()
    shutil.rmtree(node.data_dir)
    os.rename(copy, node.data_dir)
    node.start()


def says(node, words):
    wait_until(lambda: words in " ".join(node.reasons()), 5, f"node {node.id} says {words}")


def has_quarantine(node):
    return os.path.exists(os.path.join(node.data_dir, "quarantine"))


def wrong_clock(cluster, change):
    """Nodes that start in this context apply `change` to the seconds of their wall clocks."""
    library = os.path.join(cluster.dir, f"clock{change.encode().hex()}.so")
    if not os.path.exists(library):
        subprocess.run(["c++", "-shared", "-fPIC", "-xc++", "-", "-o", library], check=True,
                       text=True, input=WRONG_CLOCK.replace("CHANGE", change))
    return mock.patch.dict(os.environ, LD_PRELOAD=library)


def make_tokens(cluster, ttl):
    """Returns a token without an end, and one that expires."""
    admin = wait_until(lambda: cluster.kvctl("auth", "init")[1].strip(), 10, "auth init")
    file = pathlib.Path(cluster.dir, "admin.token")
    file.touch(0o600)
    file.write_text(admin)
    return admin, cluster.kvctl("--token-file", str(file), "auth", "token", "create", "admin",
                                "--ttl", ttl)[1].strip()


class UnlistedNode(processes.Node):
    """Is started without --cluster until it is given a list."""
    members = ""

    def command(self):
        command = super().command()
        at = command.index("--cluster")
        command[at:at + 2] = ["--cluster", self.members] if self.members else []
        return command


class Unlisted(Cluster):
    node_class = UnlistedNode


class Copies(unittest.TestCase):
    def test_RolledBackWhileAnotherIsDown_WaitsAcrossARestart_ThenRejoinsWithAllWrites(self):
        with Cluster() as cluster:
            leader = cluster.leader()
            back, behind = (node for node in cluster.nodes if node is not leader)
            copy = snapshot(back, "snapshot")
            behind.kill()
            leader.write("paid", b"yes")
            roll_back(back, copy)
            says(back, "kvctl recover")
            alone = cluster.kvctl("status", node=back)[1]
            self.assertRegex(alone, f"its state is not known here\n  ! node {back.id} is not ready")
            self.assertNotIn("is down", alone)
            both = ",".join(f"{node.host}:{node.http_port}" for node in (back, leader))
            said = subprocess.run([os.path.join(processes.BIN, "kvctl"), "--endpoints", both,
                                   "status"], capture_output=True, text=True).stdout
            self.assertIn("1 partition", said)
            self.assertNotIn(f"node {leader.id} is down", said)
            leader.kill()
            back.kill()
            back.start()
            behind.start()
            says(back, "rolled back")
            self.assertEqual(back.get("paid", "?consistency=eventual").status, 503)
            self.assertFalse(has_quarantine(back))
            cluster.start()
            self.assertEqual(read_all(back), {"paid": "yes"})
            self.assertIn("rolled back", back.log_text())

    def test_ClonesAtOtherAddresses_ServeNothing_UntilTheyAreASeparateCluster(self):
        with Cluster() as cluster:
            cluster.nodes[0].write("k", b"copied")
            staging = Cluster()
            self.addCleanup(staging.__exit__, None, None, None)
            wait_until(lambda: all(node.get("k", "?consistency=eventual").status == 200
                                   for node in cluster.nodes), 5, "all have the key")
            for node, clone in zip(cluster.nodes, staging.nodes):
                shutil.move(snapshot(node, "clone"), clone.data_dir)
                clone.start()
            for clone in staging.nodes:
                says(clone, "separate cluster")
                self.assertEqual(clone.put("k", b"staging").status, 503)
            cluster.nodes[0].write("k", b"production")
            for clone in staging.nodes:
                clone.stop()
            status, _, said = cluster.kvctl(
                "member", "update", "--data-dir", ",".join(n.data_dir for n in staging.nodes),
                *(f"{n.id}={n.peer}" for n in staging.nodes))
            self.assertEqual(status, 0, said)
            staging.start()
            self.assertEqual(read_all(staging.nodes[0]), {"k": "copied"})
            self.assertEqual(read_all(cluster.nodes[2]), {"k": "production"})
            self.assertFalse(any(map(has_quarantine, cluster.nodes)))

    def test_OneOfTwoMoves_MemberUpdateAtTheOtherBringsItBack(self):
        with Cluster(size=2) as cluster:
            one, two = cluster.nodes
            one.stop()
            one.peer_port = free_ports(1)[0]
            one.start()
            says(one, "member update")
            status, _, said = cluster.kvctl("member", "update", f"1={one.peer}", "--wait", node=two)
            self.assertEqual(status, 0, said)
            cluster.wait_ready()

    def test_RecoverFromASurvivorThatIsOlderThanTheBackup_TakesTheBackup(self):
        with Cluster() as cluster:
            one, two, three = cluster.nodes
            three.write("k", b"old")
            self.assertEqual(read_all(three), {"k": "old"})
            three.stop()
            one.write("k", b"new")
            backup = os.path.join(cluster.dir, "backup")
            self.assertEqual(cluster.kvctl("backup", backup)[0], 0)
            one.kill()
            two.kill()
            recover = ["recover", "--survivor", three.data_dir]
            self.assertRegex(cluster.kvctl(*recover, node=one)[1], r"\n0 +3 .* \d{4}-\d\d-\d\dT")
            status, out, said = cluster.kvctl(*recover, "--fill-from", backup, "--yes", node=one)
            self.assertEqual((status, "older than the backup" in out), (0, True), out + said)
            three.start()
            cluster.wait_ready()
            self.assertEqual(read_all(three), {"k": "new"})

    def test_RecoverFromAReplicaThatWasReplaced_NeedsAFlag_AndSaysWhatIsLost(self):
        with Cluster(size=5, flags=["--replace-after", "3s"]) as cluster:
            def holders(node):
                return node.ask("GET", "/v1/ring/k").json()["nodes"]
            watcher = next(n for n in cluster.nodes if n.id not in holders(cluster.nodes[0]))
            old = cluster.nodes[holders(watcher)[0] - 1]
            old.write("k", b"old")
            self.assertEqual(read_all(old), {"k": "old"})
            old.stop()
            wait_until(lambda: f"other members hold the replicas of node {old.id}"
                       in cluster.kvctl("status")[1], 30, "the replica is replaced")
            running = [node for node in cluster.nodes if node is not old]
            wait_until(lambda: all(old.id not in holders(n) for n in running), 10, "all know it")
            other = next(node for node in running if node.id not in holders(node))
            other.stop()
            for node in running:
                if node is not other:
                    node.kill()
            recover = ["recover", "--survivor", f"{old.data_dir},{other.data_dir}", "--yes"]
            status, _, said = cluster.kvctl(*recover, node=old)
            self.assertEqual((status, "other nodes had replaced it" in said), (1, True), said)
            status, out, said = cluster.kvctl(*recover, "--give-up", node=old)
            self.assertEqual((status, "later writes are LOST" in out), (0, True), out + said)
            self.assertNotIn("none are given up", said)
            old.start()
            other.start()
            cluster.wait_ready()
            self.assertEqual(read_all(other), {"k": "old"})

    def test_NodeThatRanAlone_ReportsItsUnusedList(self):
        with Unlisted(size=1) as cluster:
            one = cluster.nodes[0]
            one.stop()
            one.members = "1={},2=127.0.0.1:{},3=127.0.0.1:{}".format(one.peer, *free_ports(2))
            cluster.start()
            wait_until(lambda: "--cluster is not in effect" in one.log_text(), 5, "the log warns")
            self.assertIn("kvctl member add 2=", cluster.kvctl("status")[1])

    def test_FirstNodeOfAGrownCluster_ComesBackEmptyOrWithAnotherStore_AndNeverSplitsIt(self):
        with Unlisted(size=1) as cluster:
            one = cluster.nodes[0]
            one.write("colour", b"red")
            before_growth = snapshot(one, "before")
            with mock.patch.object(UnlistedNode, "members", f"1={one.peer}"):
                others = [cluster.add_node(), cluster.add_node()]
            added = (f"{node.id}={node.peer}" for node in others)
            self.assertEqual(cluster.kvctl("member", "add", *added, "--wait")[0], 0)
            one.write("colour", b"blue")

            def answer():
                with contextlib.suppress(OSError):
                    got = one.get("colour", "?raw")
                    return got.status < 500 and got.body
                return None

            def comes_back(on):
                wait_until(lambda: not one.ask("GET", "/v1/cluster").json()["change_under_way"], 20,
                           "node 1 has its vote")
                one.kill()
                shutil.rmtree(one.data_dir)
                if on:
                    os.rename(on, one.data_dir)
                one.start()
            comes_back(on=None)
            self.assertEqual(wait_until(answer, 20, "it rejoins"), b"blue")
            self.assertIn("it has no --cluster", cluster.kvctl("status")[1])

            one.members = ",".join(f"{node.id}={node.peer}" for node in cluster.nodes)
            comes_back(on=before_growth)
            self.assertEqual(wait_until(answer, 20, "it rejoins"), b"blue")

            with Cluster(size=1) as alone:
                own_store = shutil.move(snapshot(alone.nodes[0], "own"), cluster.dir)
            comes_back(on=own_store)
            says(one, "start this node with an empty directory")
            self.assertEqual(one.get("colour", "?consistency=eventual").status, 503)
            self.assertEqual(one.ask("GET", "/livez").status, 200)
            wait_until(lambda: "refused: it belongs to another" in one.log_text(), 10, "refusals")
            one.kill()
            with self.subTest("nothing suggests emptying the healthy nodes"):
                self.assertNotIn("or with an empty one", one.log_text())
            rescue = re.search(r"kvctl (export .*?) saves its keys", one.log_text())[1]
            self.assertEqual(cluster.kvctl(*shlex.split(rescue))[0], 0)

    def test_AddedNodeWasStartedWithoutAList_MemberAddNamesThat_AndTheMemberStaysReady(self):
        with Unlisted(size=1) as cluster:
            one, two = cluster.nodes[0], cluster.add_node()
            cluster.wait_ready()
            adding = self.enterContext(subprocess.Popen(
                [os.path.join(processes.BIN, "kvctl"), "--endpoints", f"{one.host}:{one.http_port}",
                 "member", "add", f"2={two.peer}", "--wait", "--wait-timeout", "1m"],
                stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True))
            self.addCleanup(adding.kill)
            cause = "first started without --cluster"
            self.assertTrue(any(cause in line for line in adding.stderr))
            self.assertTrue(one.ready(), one.reasons())

    @unittest.skipIf(os.environ.get("CAIRN_SANITIZE"), "a sanitizer has its own clock_gettime")
    def test_ExpiredToken_StaysExpiredIn1970_UntilTheStoredDateIsRemoved(self):
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            admin, brief = make_tokens(cluster, "2s")

            def status(token):
                return node.put("k", b"v", Authorization="Bearer " + token).status
            wait_until(lambda: status(brief) == 401, 5, "the token expires")
            wait_until(pathlib.Path(node.data_dir, "token-date").exists, 5, "the date is stored")

            def restart_in_1970():
                node.kill()
                with wrong_clock(cluster, "%= 86400"):
                    cluster.start()
                wait_until(lambda: status(admin) == 200, 5, "a valid token works")
            for _ in range(2):
                restart_in_1970()
                self.assertEqual(status(brief), 401)
            os.remove(os.path.join(node.data_dir, "token-date"))
            restart_in_1970()
            self.assertEqual(status(brief), 200)

    @unittest.skipIf(os.environ.get("CAIRN_SANITIZE"), "a sanitizer has its own clock_gettime")
    def test_TokenExpiresOnANodeThatHearsNoPeer_StaysExpiredIn1970_UntilPeersCorrectTheDate(self):
        with Cluster(size=2) as cluster:
            one, two = cluster.nodes
            admin, daily = make_tokens(cluster, "24h")

            def status(token):
                with contextlib.suppress(OSError):  # It may not listen yet.
                    return one.ask("GET", "/metrics", None,
                                   {"Authorization": "Bearer " + token}).status
            wait_until(lambda: status(daily) == 200, 5, "the node knows the token")
            one.stop()
            two.stop()
            with wrong_clock(cluster, "+= 365 * 86400"):
                one.start()
            wait_until(pathlib.Path(one.data_dir, "token-date").exists, 5, "the date is stored")
            one.kill()
            with wrong_clock(cluster, "%= 86400"):
                one.start()
            wait_until(lambda: status(admin) == 200, 5, "a valid token works")
            self.assertEqual(status(daily), 401)
            one.kill()
            cluster.start()
            wait_until(lambda: status(daily) == 200, 10, "the token works by the agreed date")


if __name__ == "__main__":
    unittest.main()
