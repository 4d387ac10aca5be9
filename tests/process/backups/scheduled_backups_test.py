"""Backups on a schedule, the right to take one, and restores to a time or without users."""
import datetime
import json
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import time
import unittest

from cluster import BIN, PATIENCE, Cluster, Node, wait_until
from storage.disk_full_test import SmallDisk
from commands.settings_test import await_line, change, must


def last_backup(node):
    return node.ask("GET", "/v1/node").json().get("backup")


def moment():
    """Returns a time that lies after all writes so far, and before all that follow."""
    at = time.time() + 0.01
    wait_until(lambda: time.time() > at + 0.01, 5, "the clock moves on")
    return datetime.datetime.fromtimestamp(at, datetime.timezone.utc).isoformat("T", "milliseconds")


class NodeWithBackups(Node):
    @property
    def backups(self):
        return pathlib.Path(self.cluster.dir, f"backups{self.id}")

    def files(self):
        return sorted(self.backups.glob("cairn-*Z.cairn"))

    def command(self):
        return super().command() + ["--backup-dir", str(self.backups)]


class Scheduled(Cluster):
    node_class = NodeWithBackups


class WithFolder(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.dir = pathlib.Path(folder.name)


class Schedule(WithFolder):
    def test_one_node_writes_and_another_takes_over(self):
        flags = ["--partitions", "2", "--backup-keep", "2", "--backup-ship", f'cp "$1" {self.dir}']
        with Scheduled(3, flags) as cluster:
            for node in cluster.nodes:
                first = wait_until(lambda: last_backup(node), 20, "every node knows of a backup")
            writer = cluster.nodes[first["node"] - 1]
            other = cluster.nodes[first["node"] % 3]
            self.assertIn("last good backup: ", cluster.kvctl("status")[1])
            self.assertLess(other.metric("cairn_backup_age_seconds"), 600)
            must(cluster, "verify", str(self.dir / pathlib.Path(first["file"]).name))
            self.assertEqual(writer.stop(), 0)
            cluster.start()
            self.assertEqual(wait_until(lambda: last_backup(writer), 10, "it remembers"), first)
            self.assertEqual([node for node in cluster.nodes if node.files()], [writer])

            writer.kill()
            change(other, backup_every="1s")
            wait_until(lambda: last_backup(other)["node"] != writer.id, 20, "another one writes")

    def test_a_node_that_dies_at_work_loses_its_turn(self):
        stall = f"if mkdir {self.dir}/first; then while kill -0 $PPID; do sleep 0.2; done; fi"
        with Scheduled(3, ["--backup-ship", stall]) as cluster:
            wait_until((self.dir / "first").exists, 20, "a node ships")
            writer = next(node for node in cluster.nodes if node.files())
            writer.kill()
            other = cluster.nodes[writer.id % 3]
            self.assertNotEqual(wait_until(lambda: last_backup(other), 30, "a backup")["node"],
                                writer.id)

    def test_old_ones_go_and_foreign_files_stay(self):
        flags = ["--backup-every", "1s", "--backup-keep", "2"]
        with Scheduled(1, flags) as cluster:
            node = cluster.nodes[0]
            first = pathlib.Path(wait_until(lambda: last_backup(node), 20, "a backup")["file"])
            foreign = [first.with_name(first.name + ".keep"), first.with_name("a.cairn")]
            for file in foreign:
                file.touch()
            wait_until(lambda: not first.exists(), 20, "the oldest is removed")
            self.assertEqual(node.stop(), 0)
            self.assertEqual(len(node.files()), 2)
            self.assertTrue(all(file.exists() for file in foreign))

    def test_one_that_is_not_shipped_is_not_good_and_is_offered_again(self):
        settings = self.dir / "settings"
        settings.write_text('backup_ship = "echo no route; exit 3"')
        with Scheduled(1, ["--config", str(settings)]) as cluster:
            node = cluster.nodes[0]
            wait_until(lambda: "ended with status 3" in cluster.kvctl("status")[1], 20, "a warning")
            self.assertIn("printed: no route", node.log_text())
            self.assertEqual(node.metric("cairn_backup_failures_total"), 1)
            self.assertIsNone(last_backup(node))
            failed_at = time.time()
            node.kill()
            cluster.start()
            wait_until(lambda: "ended with status 3" in cluster.kvctl("status")[1], 20, "a repeat")
            self.assertLess(time.time() - failed_at, node.metric("cairn_backup_age_seconds"))
            for text, words in (('backup_ship = "sleep 99"\nbackup_ship_timeout = "1s"', "killed"),
                                ('backup_ship = "true"', "and shipped")):
                settings.write_text(text)
                node.kill(signal.SIGHUP)
                await_line(node, words)
            self.assertEqual(len(node.files()), 1)
            wait_until(lambda: "failed" not in cluster.kvctl("status")[1], 10, "no warning")

    def test_the_last_good_one_outlasts_newer_ones_that_are_not_shipped(self):
        flags = ["--backup-every", "1s", "--backup-keep", "1",
                 "--backup-ship", f"mkdir {self.dir}/shipped"]
        with Scheduled(1, flags) as cluster:
            node = cluster.nodes[0]
            good = pathlib.Path(wait_until(lambda: last_backup(node), 20, "a backup")["file"])
            wait_until(lambda: node.metric("cairn_backup_failures_total") >= 2, 20, "two failures")
            self.assertEqual(node.stop(), 0)
            self.assertEqual((node.files()[0], len(node.files())), (good, 2))

    def test_they_leave_the_nodes_reserve_free_and_a_lower_keep_frees_space(self):
        disk = SmallDisk(size_mib=96)
        self.addCleanup(disk.close)
        if not disk.mounted:
            self.skipTest(f"no mounting here: {disk.why}")
        cluster = Scheduled(1, ["--segment-bytes", "1MiB", "--backup-keep", "100"])
        self.addCleanup(cluster.__exit__, None, None, None)
        node = cluster.nodes[0]
        node.data_dir = os.path.join(disk.path, "data")
        os.mkdir(os.path.join(disk.path, "backups"))
        node.backups.symlink_to(os.path.join(disk.path, "backups"))
        cluster.start()
        for i in range(8):
            node.write(f"k{i}", os.urandom(1_000_000))
        change(node, backup_every="1s")
        wait_until(lambda: "lower backup_keep" in node.log_text(), 60, "a backup finds no room")
        self.assertEqual(node.put("k", b"v").status, 200)
        self.assertGreater(len(node.files()), 2)
        change(node, backup_every="1h", backup_keep="1")
        wait_until(lambda: [str(file.resolve()) for file in node.files()]
                   == [last_backup(node)["file"]], 20, "only the newest is left")


class Members(WithFolder):
    def test_a_backup_outlasts_the_removal_of_a_node_that_it_reads(self):
        with Cluster(2, ["--partitions", "8", "--replicas", "1"]) as cluster:
            node = cluster.nodes[0]
            for i in range(40):
                node.write(f"k{i}", os.urandom(1_000_000))
            part = self.dir / "backup.part"
            command = [os.path.join(BIN, "kvctl"), "backup", str(self.dir / "backup"), "--timeout",
                       "2m", "--endpoints", f"http://{node.host}:{node.http_port}"]
            with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as kvctl:
                while kvctl.poll() is None and not (part.exists() and part.stat().st_size):
                    pass
                kvctl.send_signal(signal.SIGSTOP)
                try:
                    must(cluster, "member", "remove", "2", "--wait")
                    cluster.nodes[1].kill()
                finally:
                    kvctl.send_signal(signal.SIGCONT)
                self.assertIn(" 40 keys", kvctl.communicate(timeout=60 * PATIENCE)[0])


class Restore(WithFolder):
    def restore(self, size, *flags):
        """Returns a cluster that is not started yet, and what kvctl said."""
        new = Cluster(size)
        self.addCleanup(new.__exit__, None, None, None)
        members = ",".join(f"{node.id}={node.peer}" for node in new.nodes)
        for node in new.nodes:
            said = new.kvctl("restore", str(self.dir / "backup"), "--data-dir", node.data_dir,
                             "--id", str(node.id), "--cluster", members, *flags, node=node)[2]
        return new, re.sub("warning: the new directory belongs to root.*\n", "", said)

    def call(self, node, method, path, body=None, **headers):
        answer = node.ask(method, "/v1/" + path, body and json.dumps(body), headers)
        self.assertLess(answer.status, 300, answer.body)
        return answer.json()

    def test_at_a_time_with_leases_ttls_usage_and_quotas(self):
        once = {"Idempotency-Key": "once"}
        with Cluster(1, ["--partitions", "3"]) as old:
            node = old.nodes[0]
            too_early = moment()
            for i in range(8):
                node.write(f"q/{i}", b"first")
            change(node, history="50s")  # A restore moves the revision on by more than that.
            self.call(node, "PUT", "quotas?prefix=q/", {"keys_max": 9})
            living, ended = (self.call(node, "POST", "leases", {"ttl": 600})["id"] for _ in "12")
            for path in ("q/0", f"t/living?lease={living}", f"t/ended?lease={ended}",
                         "t/long?ttl=600", "t/short?ttl=2"):
                self.call(node, "PUT", "kv/" + path, "then")
            then, at = self.call(node, "GET", "kv?prefix=q/")["items"], moment()
            self.call(node, "DELETE", f"leases/{ended}")
            self.call(node, "DELETE", "kv?prefix=&all=true")
            self.call(node, "PUT", "kv/later", "v", **once)
            self.call(node, "POST", "txn",
                      {"then": [{"put": f"q/{i}", "value": "bad"} for i in range(6, 11)]})
            lost = self.call(node, "GET", "kv/later")["mod_revision"]
            must(old, "backup", str(self.dir / "backup"))
        too_late = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(hours=1)
        for time_asked, words in ((too_early, "before this backup's history"), ("-1s", "the same"),
                                  (too_late.isoformat("T", "seconds"), "after this backup")):
            refused, said = self.restore(2, "--at", time_asked)
            self.assertIn(words, said)
            self.assertFalse(pathlib.Path(refused.nodes[0].data_dir).exists())

        new, said = self.restore(2, "--at", at)
        self.assertIn("their leases had ended: 1", said)
        self.assertEqual(*(json.loads(must(new, "verify", one.data_dir, "--output", "json",
                                           node=one))["groups"] for one in new.nodes))
        new.start()
        node = new.nodes[0]
        self.assertEqual(self.call(node, "GET", "kv?prefix=q/")["items"], then)
        self.assertEqual([node.get(key).status for key in ("later", "t/ended", "t/living")],
                         [404, 404, 200])
        self.assertEqual(node.get("later", f"?revision={lost}").json()["code"], "compacted")
        self.assertEqual(self.call(node, "GET", "history")["window"], 50)
        self.assertEqual(must(new, "config", "get", "history", "--output", "raw"), "50s")
        self.assertEqual(int(self.call(node, "GET", "usage?prefix=q/")["keys"]), 8)
        node.write("q/ninth", b"v")
        self.assertEqual(node.put("q/tenth", b"v").status, 507)
        self.call(node, "PUT", "kv/later", "v", **once)
        self.assertEqual(node.get("later").status, 200)
        self.assertGreater(node.get("t/long").json()["ttl"], 400)
        self.call(node, "DELETE", f"leases/{living}")
        for key in ("t/short", "t/living"):
            wait_until(lambda: node.get(key).status == 404, 10, f"{key} ends")

    def test_at_a_time_before_the_first_key_warns(self):
        with Cluster(1) as old:
            change(old.nodes[0], history="50s")
            before = moment()
            old.nodes[0].write("k", b"v")
            after = moment()
            must(old, "backup", str(self.dir / "backup"))
        self.assertIn("had no keys at that time", self.restore(1, "--at", before)[1])
        self.assertNotIn("had no keys", self.restore(1, "--at", after)[1])

    def test_every_verb_takes_every_form_of_a_moment(self):
        with Scheduled(1, ["--history", "1h"]) as old:
            node = old.nodes[0]
            wait_until(lambda: last_backup(node), 20, "the first backup")
            node.write("k", b"then")
            revision, written = str(node.get("k").json()["mod_revision"]), moment()
            change(node, backup_every="1s")
            utc = datetime.datetime.fromisoformat(written)
            name = wait_until(lambda: [file for file in node.files() if file.name[-26:]
                                       > utc.strftime("%Y%m%dT%H%M%S.%f")], 20, "a later backup")[0]
            node.write("k", b"now")
            east = utc.astimezone(datetime.timezone(datetime.timedelta(hours=1)))
            forms = [revision, str(name), name.name[-26:-6], f"{utc:%F %T.%f} UTC",
                     f"{east:%F %T.%f %z}", f"{east:%FT%T.%f%z}"]
            must(old, "backup", str(self.dir / "backup"))
            for form in forms:
                self.assertEqual(must(old, "get", "k", "--at", form, "--output", "raw"), "then")
                self.assertIn("then", must(old, "export", "k", "--at", form))
                self.assertIn("revert", must(old, "undo", "k", "--neighbours", "--to", form,
                                             "--dry-run"))
                self.assertEqual(self.restore(1, "--at", form)[1], "")
            moment()
            for ago in ("1ms", "-1ms"):
                self.assertEqual(must(old, "get", "k", "--at", ago, "--output", "raw"), "now")
            verified = must(old, "verify", str(self.dir / "backup"), "--output", "json")
            span = json.loads(verified)["history"]
            self.assertIn(f"with history from {span['from']} to {span['to']}",
                          must(old, "verify", str(self.dir / "backup")))
            for bound in span.values():
                self.assertNotIn("this backup", self.restore(1, "--at", str(bound))[1])
            self.assertIn("before this backup's history",
                          self.restore(1, "--at", str(span["from_revision"] - 1))[1])

    def test_the_right_backup_and_a_copy_without_users(self):
        with Cluster(1, ["--partitions", "2"]) as old:
            old.nodes[0].write("k", b"v")
            admin = ("--token", self.call(old.nodes[0], "POST", "auth/init")["token"])
            self.assertIn("needs the prefix ''",
                          old.kvctl("auth", "role", "set", "copier", "backup", "a/", *admin)[2])
            must(old, "auth", "role", "set", "copier", "backup", "", "--all", *admin)
            must(old, "auth", "user", "set", "cron", "copier", *admin)
            cron = ("--token", must(old, "auth", "token", "create", "cron", *admin))
            must(old, "backup", str(self.dir / "backup"), *cron)
            for words in ("get k", "put k v", "config get", "compact", "auth user list"):
                self.assertIn("lacks the right", old.kvctl(*words.split(), *cron)[2])

        new, _ = self.restore(1, "--without-users")
        node = new.nodes[0]
        for flags in ([], ["--admin-token-to", str(self.dir / "token")]):
            if node.process:
                node.stop()
            new.flags = flags
            new.start()
            for shown in ({}, *({"Authorization": f"Bearer {one[1]}"} for one in (admin, cron))):
                self.assertEqual(node.ask("GET", "/v1/backup", None, shown).status, 401)
        wait_until((self.dir / "token").exists, 10, "a new administrator")
        own = ("--token-file", str(self.dir / "token"), "--output", "raw")
        self.assertEqual(must(new, "get", "k", *own), "v")
        self.assertNotIn("cron", must(new, "auth", "user", "list", *own))


if __name__ == "__main__":
    unittest.main(verbosity=2)
