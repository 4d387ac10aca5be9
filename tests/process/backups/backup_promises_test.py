"""What a continuous backup promises through rollbacks, stops, full disks and bad restores."""
import datetime
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import unittest

from cluster import BIN, PATIENCE, Cluster, read_all, wait_until
from backups.continuous_backup_test import Shipped, items_of, kvctl
from backups.scheduled_backups_test import Scheduled, last_backup, moment
from commands.settings_test import await_line, change, must
from storage.disk_full_test import SmallDisk

MANUAL = pathlib.Path(__file__).resolve().parents[3] / "docs/backups.md"


class Story(Shipped):
    def write(self, cluster, **values):
        for key, value in values.items():
            answer = cluster.nodes[0].put(key, value)
        self.await_shipped(answer.json()["revision"])
        self.await_no_lag(cluster)
        return answer.json()["revision"]

    def keys_in(self, data_dir):
        ran = subprocess.run([os.path.join(BIN, "kvctl"), "export", "", "--data-dir", data_dir],
                             capture_output=True, text=True, check=True)
        return {item["key"]: item["value"] for item in map(json.loads, ran.stdout.splitlines())}

    def keys_restored(self, *flags, folder=None):
        ran = kvctl("restore", folder or self.dir, "--data-dir", self.dir / ".keys", *flags)
        self.assertEqual(ran.returncode, 0, ran.stderr)
        keys = self.keys_in(self.dir / ".keys")
        shutil.rmtree(self.dir / ".keys")
        return keys

    def small_disk(self, options):
        disk = SmallDisk()
        self.addCleanup(disk.close)
        if not disk.mounted:
            self.skipTest(f"no mounting here: {disk.why}")
        subprocess.run(["mount", "-o", f"remount,{options}", disk.path], check=True)
        return pathlib.Path(disk.path)


class Histories(Story):
    def copy(self, cluster):
        self.assertEqual(cluster.nodes[0].stop(), 0)
        shutil.copytree(cluster.nodes[0].data_dir, self.dir / ".copy")
        cluster.start()

    def put_back(self, cluster, *without):
        node = cluster.nodes[0]
        self.assertEqual(node.stop(), 0)
        shutil.rmtree(node.data_dir)
        shutil.copytree(self.dir / ".copy", node.data_dir, ignore=shutil.ignore_patterns(*without))
        cluster.start()

    def expect_histories(self, *states):
        self.expect_refusal("name one with --history")
        self.expect_refusal("names none", "--history", "1")
        verified = kvctl("verify", self.dir)
        self.assertEqual(verified.returncode, 1)
        names = [one["history"] for one in json.loads(verified.stdout)["histories"]]
        self.assertCountEqual([self.keys_restored("--history", name) for name in names], states)
        return names

    def test_a_store_that_is_put_back_begins_another(self):
        with Scheduled(1, self.flags()) as cluster:
            self.await_no_lag(cluster)
            self.write(cluster, ann="100", bob="100")
            self.copy(cluster)
            before = moment()
            fork = self.write(cluster, bob="150")
            cluster.nodes[0].ask("DELETE", "/v1/kv/ann")
            must(cluster, "backup", str(self.dir / "abandoned.cairn"))
            self.put_back(cluster)
            self.write(cluster, cy="1")
        for name in self.expect_histories({"bob": "150"},
                                          {"ann": "100", "bob": "100", "cy": "1"}):
            verified = kvctl("verify", self.dir, "--history", name)
            self.assertEqual(verified.returncode, 0)
            self.assertEqual(json.loads(verified.stdout)["own"]["from"], fork)
        for at in (before, fork - 1):
            self.assertEqual(self.keys_restored("--at", at), {"ann": "100", "bob": "100"})
        self.expect_refusal("which begins at", "--at", fork)
        for file in self.change_files():
            if b"150" in file.read_bytes():
                file.write_bytes(file.read_bytes()[:-1])
        self.expect_refusal("name one with --history", "--at", fork)

    def test_a_rollback_shows_before_the_next_write(self):
        with Scheduled(1, self.flags("--partitions", "4")) as cluster:
            self.await_no_lag(cluster)
            self.write(cluster, a="good")
            self.copy(cluster)
            self.write(cluster, a="bad")
            self.put_back(cluster)
            self.await_no_lag(cluster)
        self.expect_histories({"a": "good"}, {"a": "bad"})

    def test_a_rehearsed_recovery_shows_before_its_first_write(self):
        with Scheduled(1, []) as cluster:
            node = cluster.nodes[0]
            node.write("a", "1")
            self.assertEqual(node.stop(), 0)
            self.assertEqual(kvctl("recover", "--survivor", node.data_dir, "--yes").returncode, 0)
            shutil.copytree(node.data_dir, self.dir / ".copy")
            cluster.flags = self.flags()
            cluster.start()
            self.await_no_lag(cluster)
            self.write(cluster, b="2")
            self.put_back(cluster)
            self.await_no_lag(cluster)
        self.expect_histories({"a": "1"}, {"a": "1", "b": "2"})

    def test_pasts_whose_files_do_not_overlap(self):
        with Scheduled(1, self.flags()) as cluster:
            self.await_no_lag(cluster)
            self.write(cluster, a="good")
            self.copy(cluster)
            self.write(cluster, a="bad")
            self.put_back(cluster, "events")
            await_line(cluster.nodes[0], "has a hole")
            self.await_no_lag(cluster)
            self.expect_histories({"a": "good"}, {"a": "bad"})
            self.write(cluster, b="later")
            # The backup that follows a hole may come after the last change file.
            max(self.dir.glob("*.cairn")).unlink()
            must(cluster, "backup", str(self.dir / "last.cairn"))
        self.expect_histories({"a": "good", "b": "later"}, {"a": "bad"})

    def test_a_clone_ships_to_the_same_folder(self):
        with Scheduled(1, self.flags()) as cluster:
            self.await_no_lag(cluster)
            self.copy(cluster)
            clone = Scheduled(1, cluster.flags)
            shutil.copytree(self.dir / ".copy", clone.nodes[0].data_dir)
            twin = clone.nodes[0]  # Without a peer address, nothing tells it that it has moved.
            twin.command = lambda: [
                os.path.join(BIN, "kvd"), "--data-dir", twin.data_dir, "--id", "1", "--http",
                f"{twin.host}:{twin.http_port}", "--backup-dir", twin.backups, *cluster.flags]
            with clone:
                for key in "abc":
                    self.write(cluster, **{key: "real"})
                    self.write(clone, **{key: "test"})
        self.expect_histories(dict.fromkeys("abc", "real"), dict.fromkeys("abc", "test"))

    def test_an_abandoned_past_that_left_only_a_full_backup(self):
        with Scheduled(1, self.flags()) as cluster:
            self.await_no_lag(cluster)
            self.write(cluster, a="1", b="1")
            flags, cluster.flags = cluster.flags, []
            self.copy(cluster)
            cluster.nodes[0].ask("DELETE", "/v1/kv/a")
            parted = moment()
            change(cluster.nodes[0], backup_keep="9")  # The backup gets a later revision.
            must(cluster, "backup", str(self.dir / "abandoned.cairn"))
            cluster.flags = flags
            self.put_back(cluster)
            self.write(cluster, c="1")
            first, = self.dir.glob("cairn-*.cairn")
            must(cluster, "backup", str(self.dir / "later.cairn"))
        self.expect_histories({"b": "1"}, dict.fromkeys("abc", "1"))
        self.expect_refusal("name one with --history", "--at", parted)
        later = self.dir / "later.cairn"
        later.write_bytes(later.read_bytes()[:-1])  # The one before it must not stand in.
        self.expect_refusal("name one with --history", "--up-to-hole")
        later.unlink()
        first.unlink()  # Now nothing shows which past it is of.
        self.expect_refusal("no full backup is known")

    def test_a_restored_cluster_ships_to_the_same_folder(self):
        with Scheduled(1, self.flags()) as cluster:
            node = cluster.nodes[0]
            self.await_no_lag(cluster)
            old = self.write(cluster, a="old")
            node.kill()
            shutil.rmtree(node.data_dir)
            kvctl("restore", self.dir, "--data-dir", node.data_dir, "--id", 1)
            cluster.start()
            self.await_no_lag(cluster)
            self.write(cluster, b="new")
        self.expect_histories({"a": "old"}, {"a": "old", "b": "new"})
        self.assertEqual(self.keys_restored("--at", old), {"a": "old"})


class Stops(Story):
    def flags(self, *more):
        return ["--backup-changes-every", "5m", *super().flags(*more)[2:]]

    def writer_of(self, cluster):
        self.await_no_lag(cluster)
        number = wait_until(lambda: last_backup(cluster.nodes[0]), 10, "a backup")["node"]
        return cluster.nodes[number - 1], cluster.nodes[number % 3]

    def test_a_stop_ships_all_and_hands_the_turn_over(self):
        with Scheduled(3, self.flags("--partitions", "2")) as cluster:
            writer, _ = self.writer_of(cluster)
            writer.write("a", "1")
            self.assertEqual(writer.stop(), 0)
            self.assertEqual(self.keys_restored(), {"a": "1"})
            successor, = wait_until(lambda: [node for node in cluster.nodes if node.process and
                                             any(node.backups.glob("*.changes"))], 5, "a writer")
            successor.write("b", "1")
            self.assertEqual(successor.stop(), 0)
        self.assertEqual(self.keys_restored(), {"a": "1", "b": "1"})

    def test_handovers_without_shipping_push_no_backup_out(self):
        with Scheduled(2, ["--backup-changes-every", "300ms", "--backup-keep", "1"]) as cluster:
            self.await_no_lag(cluster)
            first, = (file for node in cluster.nodes for file in node.files())
            for node in cluster.nodes * 2:
                self.assertEqual(node.stop(), 0)
                cluster.start()
                self.await_no_lag(cluster)
            self.assertTrue(first.exists())

    def test_without_a_majority_a_stop_ships_what_is_saved(self):
        with Scheduled(3, self.flags()) as cluster:
            writer, _ = self.writer_of(cluster)
            writer.write("a", "1")
            wait_until(lambda: any(writer.backups.glob(".*.changes.part")), 10, "it is read")
            for node in set(cluster.nodes) - {writer}:
                node.kill()
            self.assertEqual(writer.stop(), 0)
            self.assertEqual(self.keys_restored(), {"a": "1"})
            self.assertIn("stops with work left", writer.log_text())

    def test_stopping_all_nodes_brings_no_advice_to_recover(self):
        with Scheduled(3, self.flags()) as cluster:
            writer, _ = self.writer_of(cluster)
            writer.write("a", "1")
            (self.dir / ".down").touch()  # So the writer outlives the others.
            known = len(writer.log_text())
            for node in cluster.nodes:
                node.kill(signal.SIGTERM)
            self.assertEqual(writer.process.wait(30 * PATIENCE), 0)
            self.assertNotIn("lost for good", writer.log_text()[known:])

    def test_the_status_knows_of_a_write_that_a_dead_writer_lacks(self):
        with Scheduled(3, self.flags()) as cluster:
            writer, other = self.writer_of(cluster)
            writer.kill()
            other.write("precious", "1")
            self.assertIn("the oldest unshipped write", cluster.kvctl("status")[1])


class Restores(Story):
    def test_backups_may_lie_in_the_data_directory(self):
        with Scheduled(1, self.flags()) as cluster:
            self.await_no_lag(cluster)
            self.write(cluster, a="1")
            cluster.nodes[0].kill()
            home = self.dir / ".home"
            shutil.copytree(cluster.nodes[0].backups, home / "saved")
        files = sorted(home.glob("saved/*"))
        self.assertEqual(kvctl("restore", home / "saved", "--data-dir", home).returncode, 0)
        self.assertIn("move all but its backups aside",
                      kvctl("restore", home / "saved", "--data-dir", home).stderr)
        self.assertEqual((self.keys_in(home), sorted(home.glob("saved/*"))), ({"a": "1"}, files))

    def test_one_that_failed_does_not_open_and_can_be_repeated(self):
        new = self.small_disk("size=1m") / "new"
        with Cluster(1) as cluster:
            for i in range(3):
                cluster.nodes[0].write(f"k{i}", os.urandom(450_000).hex())
            must(cluster, "backup", str(self.dir / "all.cairn"))
            cluster.nodes[0].kill()
            self.assertEqual(kvctl("restore", self.dir, "--data-dir", new).returncode, 1)
            subprocess.run(["mount", "-o", "remount,size=1g", new.parent], check=True)
            cluster.nodes[0].data_dir = str(new)
            started = subprocess.run(cluster.nodes[0].command(), capture_output=True, text=True,
                                     timeout=10 * PATIENCE)
        self.assertIn("unfinished restore", started.stderr)
        self.assertEqual(kvctl("restore", self.dir, "--data-dir", new).returncode, 0)
        self.assertEqual(len(self.keys_in(new)), 3)

    def test_one_that_is_killed_while_it_reads_does_not_open(self):
        cluster = Cluster(1)
        self.addCleanup(cluster.__exit__, None, None, None)
        node = cluster.nodes[0]
        command = [os.path.join(BIN, "kvctl"), "restore", "-", "--data-dir", node.data_dir]
        with subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0) as restore:
            wait_until(lambda: any(pathlib.Path(node.data_dir).glob("*")), 10, "it has begun")
            restore.kill()
        started = subprocess.run(node.command(), capture_output=True, timeout=10 * PATIENCE)
        self.assertIn(b"unfinished restore", started.stderr)

    def test_a_lease_keeps_its_keys_in_all_partitions(self):
        with Scheduled(1, self.flags("--partitions", "4")) as cluster:
            self.await_no_lag(cluster)
            lease = cluster.nodes[0].ask("POST", "/v1/leases", '{"ttl":600}').json()["id"]
            must(cluster, "backup", str(self.dir / "nightly.cairn"))
            for i in range(12):
                put = cluster.nodes[0].ask("PUT", f"/v1/kv/service/{i}?lease={lease}", "up")
            self.await_shipped(put.json()["revision"])
        with self.restored(size=2) as node:
            self.assertEqual([item.get("lease") for item in items_of(node).values()], [lease] * 12)
            self.assertEqual(node.ask("DELETE", f"/v1/leases/{lease}").status, 200)
            self.assertEqual(items_of(node), {})

    def test_damage_that_is_not_needed_is_a_warning(self):
        with Scheduled(1, self.flags()) as cluster:
            self.await_no_lag(cluster)
            self.write(cluster, a="1")
            old = [*self.dir.glob("cairn-*"), self.dir / "stray.changes"]
            must(cluster, "backup", str(self.dir / "nightly.cairn"))
            self.write(cluster, b="1")
        for file in old:
            file.write_bytes(b"")
        self.assertEqual(self.keys_restored(), {"a": "1", "b": "1"})
        said = kvctl("restore", self.dir, "--data-dir", self.dir / ".new").stderr
        self.assertEqual(said.count("warning: not used"), 3)

    def test_the_manual_brings_a_deleted_prefix_back(self):
        recipe, = (block for block in re.findall("```sh\n(.*?)```", MANUAL.read_text(), re.S)
                   if "kvctl import" in block)
        with Scheduled(1, self.flags()) as cluster:
            node = cluster.nodes[0]
            self.await_no_lag(cluster)
            old = {"orders/1": "old", "orders/2": "old"}
            self.write(cluster, **old, orders="old", orders0="old")
            before = moment()
            node.ask("DELETE", "/v1/kv?prefix=orders/")
            beside = {"orders": "new", "orders0": "new", "ordersheet/1": "new"}
            since = {"orders/2": "new", "orders/3": "new", **beside}
            self.write(cluster, **since)
            pathlib.Path(cluster.dir, "shipped").symlink_to(self.dir)
            recipe = re.sub(r"--at \S+", f"--at {before}", recipe)
            pruning = recipe.replace("--if-absent", "--prune")
            # A client pays an order, and deletes another, just before the import.
            racing = recipe.replace("kvctl import", "kvctl txn 'put orders/2 paid' "
                                    "'delete orders/3'; kvctl import")
            for script, expected in ((recipe, old | since),
                                     (racing, old | beside | {"orders/2": "paid"}),
                                     (pruning, old | beside)):
                subprocess.run(["bash", "-ec", f"rm -rf before\n{script}"],
                               env={"PATH": os.path.abspath(BIN) + os.pathsep + os.environ["PATH"],
                                    "CAIRN_ENDPOINTS": f"http://{node.host}:{node.http_port}"},
                               cwd=cluster.dir, check=True, capture_output=True)
                self.assertEqual(read_all(node), expected)


class Room(Story):
    def on_small_disk(self, options, *flags):
        disk = self.small_disk(options)
        cluster = Scheduled(1, ["--segment-bytes", "1MiB", "--log-bytes-kept", "1MiB",
                                "--backup-changes-every", "10ms", *flags])
        cluster.nodes[0].data_dir = str(disk / "data")
        (disk / "backups").mkdir()
        cluster.nodes[0].backups.symlink_to(disk / "backups")
        self.await_no_lag(self.enterContext(cluster))
        return cluster, disk

    def write_each_saved(self, node, count, size):
        for _ in range(count):
            value = os.urandom(size // 2).hex()
            revision = node.put("hot", value).json()["revision"]
            wait_until(lambda: node.metric("cairn_backup_lag_seconds") == 0, 5, f"{revision} saved")
        return value

    def test_change_files_give_their_space_up_behind_a_new_backup(self):
        cluster, disk = self.on_small_disk("size=300m", "--watch-bytes-max", "8MiB")
        node = cluster.nodes[0]
        value = self.write_each_saved(node, 30, 1_000_000)
        before = set(node.backups.glob("*.changes"))

        def gives_way():
            # What the node needs falls with its next flush.
            left = int(1.4 * node.metric("cairn_disk_full_below_bytes"))
            with open(disk / "ballast", "ab") as ballast:
                ballast.write(bytes(max(0, shutil.disk_usage(disk).free - left)))
            return not min(before).exists()
        wait_until(gives_way, 5, "the oldest files give way")
        self.assertEqual(node.stop(), 0)
        self.assertIn("change files from before its newest full backup", node.log_text())
        self.assertTrue(self.keys_restored(folder=node.backups) == {"hot": value})

    def test_shipped_copies_leave_the_store_its_inodes(self):
        cluster, disk = self.on_small_disk("size=1g,nr_inodes=100", *self.flags()[2:])
        while len(self.change_files()) < 45:
            self.write_each_saved(cluster.nodes[0], 1, 10)
        self.assertGreater(os.statvfs(disk).f_favail, 55)

    def test_saving_pauses_when_nothing_may_give_way(self):
        cluster, disk = self.on_small_disk("size=1g,nr_inodes=100")
        ballast = [disk / str(i) for i in range(os.statvfs(disk).f_favail - 30)]
        for file in ballast:
            file.touch()
        await_line(cluster.nodes[0], "too few free inodes")
        cluster.nodes[0].write("a", "1")
        self.assertGreater(cluster.nodes[0].metric("cairn_backup_lag_seconds"), 0)
        for file in ballast:
            file.unlink()
        self.await_no_lag(cluster)
        self.assertEqual(self.keys_restored(folder=cluster.nodes[0].backups), {"a": "1"})

    def test_a_setting_that_defeats_it_is_named(self):
        with Scheduled(1, self.flags("--watch-window", "0s")) as cluster:
            await_line(cluster.nodes[0], "watch_window is below")
            change(cluster.nodes[0], watch_window="10m", watch_bytes_max="0")
            wait_until(lambda: "watch_bytes_max is 0" in cluster.kvctl("status")[1], 10, "a word")


class Extras(Story):
    def test_ordered_backups_are_shipped_and_replace_only_one_another(self):
        with Scheduled(3, self.flags("--backup-keep", "1")) as cluster:
            self.await_no_lag(cluster)
            writer = next(node for node in cluster.nodes if node.files())
            regular, = writer.files()
            for node in cluster.nodes:
                node.write("a", str(node.id))
                made = json.loads(must(cluster, "backup", "--now", "--output", "json", node=node))
                name = pathlib.Path(made["file"]).name
                self.assertEqual(self.keys_restored(folder=self.dir / name), {"a": str(node.id)})
            wait_until(lambda: writer.files() == [regular, writer.backups / name], 10, "pruning")
            self.await_no_lag(cluster)
            must(cluster, "backup", "--now")
            self.assertIn("only that moment", cluster.kvctl("verify", str(self.dir))[1])
            (self.dir / ".down").touch()
            self.assertIn("ended with status 1", cluster.kvctl("backup", "--now")[2])
            self.assertEqual(cluster.kvctl("backup", "--now", "file")[0], 2)
        with Cluster(1) as cluster:
            self.assertIn("give it a backup_dir", cluster.kvctl("backup", "--now")[2])

    def test_ordered_backups_do_not_shorten_the_kept_span(self):
        with Scheduled(1, ["--backup-every", "2s", "--backup-keep", "2"]) as cluster:
            node = cluster.nodes[0]
            first = wait_until(lambda: last_backup(node), 20, "a backup")
            wait_until(lambda: must(cluster, "backup", "--now") and
                       not os.path.exists(first["file"]), 20, "regular backups push it out")
            oldest, newest = (datetime.datetime.fromisoformat(one["taken"])
                              for one in (first, last_backup(node)))
            self.assertGreater((newest - oldest).total_seconds(), 3.9)

    def test_a_change_of_rights_brings_one_backup_an_hour(self):
        with Scheduled(1, self.flags("--backup-keep", "1")) as cluster:
            node = cluster.nodes[0]
            self.await_no_lag(cluster)
            must(cluster, "auth", "role", "set", "early", "read", "a/")
            wait_until(lambda: len(list(self.dir.glob("*.cairn"))) == 2, 10, "a second backup")
            self.assertEqual(node.stop(), 0)
            cluster.start()
            must(cluster, "auth", "role", "set", "late", "read", "a/")
            self.assertEqual(node.stop(), 0)  # A stop would take a backup that is due.
            self.assertEqual((len(node.files()), len(list(self.dir.glob("*.cairn")))), (2, 2))
        with self.restored() as node:
            self.assertEqual(node.ask("GET", "/v1/auth/roles/early").status, 200)


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
