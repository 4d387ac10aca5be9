"""Two of three nodes are given up: the third goes on alone, and they stay out until added."""
import json
import os
import pathlib
import subprocess
import unittest

import cluster as processes
from cluster import Cluster, read_all, wait_until
from events import Watch

COUNT = 300


def kvctl(*arguments):
    ran = subprocess.run([os.path.join(processes.BIN, "kvctl"), *arguments], capture_output=True,
                         text=True, timeout=60 * processes.PATIENCE)
    return ran.returncode, ran.stdout + ran.stderr


def export(cluster, directory):
    """Returns the keys and values of a stopped node, and what kvctl said."""
    status, out, said = cluster.kvctl("export", "", "--data-dir", directory, node=cluster.nodes[0])
    assert status == 1 or "is damaged" not in said, said
    return {item["key"]: item["value"] for item in map(json.loads, out.splitlines())}, said


def damage(path, text):
    """Flips a bit where the file has this text."""
    content = bytearray(path.read_bytes())
    content[content.index(text)] ^= 1
    path.write_bytes(content)


class Export(unittest.TestCase):
    def test_DamagedDirectory_GivesTheRest_AndSaysWhatIsMissing(self):
        items = {f"k{i:03}": os.urandom(500).hex() for i in range(COUNT)}
        for part in ("wal", "engine"):
            with self.subTest(part), Cluster(size=1, flags=["--segment-bytes", "1MiB"]) as cluster:
                node = cluster.nodes[0]
                for key, value in items.items():
                    node.write(key, value.encode())
                self.assertIn("stop that node", export(cluster, node.data_dir)[1])
                node.kill() if part == "wal" else node.stop()
                found, said = export(cluster, node.data_dir)
                self.assertEqual(list(found.items()), list(items.items()))
                self.assertNotIn("warning", said)

                files = [path for path in pathlib.Path(node.data_dir).rglob("*") if path.is_file()]
                text = items["k200"][:12].encode()
                for path in files:
                    if path.parent.name == part and text in path.read_bytes():
                        damage(path, text)
                before = [path.read_bytes() for path in files]
                found, said = export(cluster, node.data_dir)
                self.assertIn("is damaged", said)
                self.assertLess(found.items(), items.items())
                self.assertGreaterEqual(len(found), 200 if part == "wal" else COUNT - 20)
                self.assertEqual([path.read_bytes() for path in files], before)


class Recover(unittest.TestCase):
    def test_TwoOfThreeLost_TheSurvivorGoesOn_TheOthersComeBackAndServeNoMore(self):
        with Cluster(flags=["--partitions", "2", "--timeout", "1s"]) as cluster:
            one, two, three = cluster.nodes
            for i in range(COUNT):
                one.write(f"k{i}", f"v{i}".encode())
            wait_until(lambda: len(read_all(three, "&consistency=eventual")) == COUNT, 20,
                       "the survivor has all of it")
            kept = [os.path.join(cluster.dir, f"away{node.id}") for node in (one, two)]
            for node in cluster.nodes:
                node.kill()
            for node, directory in zip((one, two), kept):
                os.rename(node.data_dir, directory)

            three.start()
            wait_until(lambda: three.reasons(), 10, "it says why it is not ready")
            self.assertNotEqual(three.put("k0", b"w").status, 200)
            status, said = kvctl("recover", "--survivor", three.data_dir)
            self.assertNotEqual(status, 0)
            self.assertIn("open in another process", said)
            three.kill()

            status, said, _ = cluster.kvctl("recover", "--survivor", three.data_dir,
                                            "--output", "json", node=three)
            self.assertEqual(status, 0, said)
            plan = json.loads(said)
            self.assertEqual((plan["done"], plan["survivors"], plan["dead"]), (False, [3], [1, 2]))
            self.assertEqual([p["partition"] for p in plan["partitions"]], ["metadata", "0", "1"])
            told = [k for p in plan["partitions"] for k in p["last_keys"]]
            self.assertIn(f"k{COUNT - 1}", told)
            self.assertIn("may survive in part", kvctl("recover", "--survivor", three.data_dir)[1])
            self.assertIn("two clusters", kvctl("recover", "--survivor", three.data_dir)[1])
            three.start()  # nothing was changed
            wait_until(lambda: three.reasons(), 10, "it still waits")
            three.kill()

            status, said = kvctl("recover", "--survivor", three.data_dir, "--yes")
            self.assertEqual(status, 0, said)
            print(said)
            three.start()
            wait_until(three.ready, 20, f"it serves alone: {three.reasons()}")
            self.assertEqual(read_all(three), {f"k{i}": f"v{i}" for i in range(COUNT)})
            three.write("after", b"1")
            view = three.ask("GET", "/v1/cluster").json()
            members = [n["id"] for n in view["nodes"] if n["membership"] != "removed"]
            self.assertEqual(members, [3])

            # The others get their power back, with their votes: together they were a majority.
            successor = view["cluster_id"]
            for node, directory in zip((one, two), kept):
                os.rename(directory, node.data_dir)
                node.start()
            for node in (one, two):
                wait_until(lambda node=node: any("member add" in r for r in node.reasons()), 15,
                           f"it knows that it was given up: {node.reasons()}\n{node.log_tail()}")
                self.assertFalse(node.ready())
                self.assertNotEqual(node.put("after", b"ghost").status, 200)
                self.assertIn(successor, node.log_text())
                self.assertTrue(os.path.isdir(os.path.join(node.data_dir, "quarantine/1/engine")))
                self.assertEqual(len(export(cluster, node.data_dir + "/quarantine/1")[0]), COUNT)
            three.write("after", b"2")
            self.assertTrue(three.ready())

            # One command brings them back.
            status, said, _ = cluster.kvctl("member", "add", f"1={one.peer}", f"2={two.peer}",
                                            "--wait", node=three)
            self.assertEqual(status, 0, said)
            for node in (one, two):
                wait_until(node.ready, 20, "it is a member again")
                wait_until(lambda node=node: len(read_all(node)) == COUNT + 1, 10, "with all data")
                self.assertEqual(node.get("after").json()["value"], "2")

    def test_PartitionsWithoutAReplica_AreNamed_AndFilledFromABackup(self):
        with Cluster(size=2, flags=["--partitions", "8", "--replicas", "1"]) as cluster:
            survivor, lost = cluster.nodes
            backup = os.path.join(cluster.dir, "backup")
            for value in (b"old", b"new"):
                for i in range(30):
                    survivor.write(f"k{i}", value)
                if value == b"old":
                    self.assertEqual(cluster.kvctl("backup", backup)[0], 0)
            lost.kill()
            for verb in (["backup", backup + "2"], ["export", ""]):
                self.assertIn("kvctl recover", cluster.kvctl(*verb, "--timeout", "8s")[2])
            survivor.kill()
            kept, said = export(cluster, survivor.data_dir)
            self.assertIn("of all keys are not in this directory: those of partition", said)

            recover = ("recover", "--survivor", survivor.data_dir)
            status, said = kvctl(*recover, "--yes")
            self.assertEqual((status, "--fill-from" in said), (1, True), said)
            self.assertIn("all of its keys are LOST\n", kvctl(*recover, "--give-up")[1])
            status, said = kvctl(*recover, "--fill-from", backup, "--yes")
            self.assertEqual((status, "go back to the backup of" in said), (0, True), said)
            survivor.start()
            wait_until(survivor.ready, 20, "it serves alone")
            self.assertEqual(read_all(survivor),
                             {f"k{i}": "new" if f"k{i}" in kept else "old" for i in range(30)})
            self.assertEqual(cluster.kvctl("backup", backup + "2")[0], 0)

    def test_LocksMayHaveChangedHandsInTheLostWrites_TheirTokensAreStaleInEveryPartition(self):
        with Cluster(flags=["--partitions", "2"]) as cluster:
            one, _, three = cluster.nodes
            self.assertEqual(cluster.kvctl("partitions", "3", "--wait")[0], 0)

            def fenced_puts(node, fence):
                return {node.put(f"k{i}", b"v", **{"If-Fence": fence}).json().get("code")
                        for i in range(12)}
            tokens = {name: one.ask("PUT", f"/v1/locks/{name}?ttl=600", b"ann").json()["token"]
                      for name in ("held", "free")}
            for name, token in tokens.items():
                self.assertEqual(fenced_puts(one, f"{name}={token}"), {None})
            released = one.ask("DELETE", f"/v1/locks/free?token={tokens['free']}")
            self.assertEqual(released.status, 200)
            self.assertEqual(len(read_all(three)), 12)
            for node in cluster.nodes:
                node.kill()
            status, said = kvctl("recover", "--survivor", three.data_dir, "--yes")
            self.assertEqual(status, 0, said)
            three.start()
            wait_until(three.ready, 20, "it serves alone")
            for name, token in tokens.items():
                self.assertEqual(fenced_puts(three, f"{name}={token}"), {"stale_token"})
            self.assertIn("all fencing tokens become stale", said)
            self.assertTrue(three.ask("GET", "/v1/locks/held").json()["held"])
            token = three.ask("PUT", "/v1/locks/free?ttl=600", b"eve").json()["token"]
            self.assertEqual(fenced_puts(three, f"free={token}"), {None})

    def test_UsersComeFromTheBackup_ItsTokensComeBackOnlyByChoice(self):
        with Cluster() as cluster:
            one, two, three = cluster.nodes
            three.write("k", b"v")
            three.stop()
            admin = {"Authorization": "Bearer " + wait_until(
                lambda: cluster.kvctl("auth", "init")[1].strip(), 10, "auth init")}
            wait_until(lambda: one.put("k", b"w", **admin).status == 200, 10, "a later write")
            backup = pathlib.Path(cluster.dir, "backup")
            backup.write_bytes(one.ask("GET", "/v1/backup", None, admin).body)
            one.kill()
            two.kill()
            recover = ("recover", "--survivor", three.data_dir, "--fill-from", backup, "--yes")
            status, said = kvctl(*recover)
            self.assertEqual((status, "--keep-tokens" in said), (1, True), said)
            status, said = kvctl(*recover, "--without-tokens")
            self.assertEqual(status, 0, said)
            token = pathlib.Path(cluster.dir, "admin.token")
            cluster.flags = ["--admin-token-to", str(token)]
            three.start()
            wait_until(token.exists, 20, "a new token")
            self.assertEqual(three.ask("GET", "/v1/kv/k", None, admin).status, 401)
            admin = {"Authorization": "Bearer " + token.read_text().strip()}
            self.assertEqual(three.ask("GET", "/v1/kv/k", None, admin).status, 200)

    def test_SurvivorThatJoinedLater_TakesTheFoundersBack_AndKnowsWhatItLost(self):
        with Cluster(size=2, flags=["--replicas", "3"]) as cluster:
            founders = list(cluster.nodes)
            late = cluster.add_node()
            self.assertEqual(cluster.kvctl("member", "add", f"3={late.peer}", "--wait")[0], 0)
            late.write("k", b"kept")
            kept = late.get("k").json()["mod_revision"]
            late.kill()
            founders[0].write("k", b"lost")
            lost = founders[0].get("k").json()["mod_revision"]
            for node in founders:
                node.kill()
            status, said = kvctl("recover", "--survivor", late.data_dir, "--yes")
            self.assertEqual(status, 0, said)
            late.start()
            wait_until(late.ready, 20, "it serves alone")

            for node in founders:
                node.start()
                wait_until(lambda node=node: any("member add" in r for r in node.reasons()), 15,
                           "it knows that it was given up")
            founders[1].kill()  # It must remember whom to ask.
            founders[1].start()
            status, _, said = cluster.kvctl("member", "add", f"1={founders[0].peer}",
                                            f"2={founders[1].peer}", node=late)
            self.assertEqual(status, 0, said)
            cluster.wait_ready(10)
            late.write("k", b"own")
            for node in cluster.nodes:
                self.assertEqual(node.get("k").json()["value"], "own")
                with Watch(node.http_port, f"key=k&after={lost}") as watch:
                    self.assertEqual(watch.next().name, "compacted")
                with Watch(node.http_port, f"key=k&after={kept}") as watch:
                    self.assertEqual(watch.changes(1)[0].data["value"], "own")


if __name__ == "__main__":
    unittest.main(verbosity=2)
