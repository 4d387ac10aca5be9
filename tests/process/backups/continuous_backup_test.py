"""All nodes are lost, and a folder of backups and change files brings back any revision."""
import contextlib
import json
import os
import pathlib
import random
import shutil
import subprocess
import time
import unittest
from unittest import mock

from cluster import BIN, PATIENCE, Cluster, wait_until
from minio import Minio
from backups.scheduled_backups_test import Scheduled, WithFolder, last_backup, moment
from commands.settings_test import await_line, change, must

SEED = int(os.environ.get("CAIRN_SEED", "1"))


def kvctl(*words):
    return subprocess.run([os.path.join(BIN, "kvctl"), "--output", "json", *map(str, words)],
                          capture_output=True, text=True, timeout=120 * PATIENCE)


def items_of(node):
    return {item["key"]: item for item in node.ask("GET", "/v1/kv?limit=10000").json()["items"]}


class Model:
    """Writes to a cluster, and works out from the answers alone what each revision holds.

    Every change of keys must name the newest revision so far, a delete too. Otherwise another
    partition may give it a revision at or below that one, and so change a state that is noted."""

    def __init__(self, cluster):
        print(f"CAIRN_SEED={SEED}")
        self.cluster, self.random = cluster, random.Random(SEED)
        self.items, self.states, self.leases = {}, {}, {}
        self.revision, self.calls = 1, 0

    def call(self, method, path, body=None, repeatable=False):
        self.calls += 1
        fields = {} if repeatable else {"Idempotency-Key": str(self.calls)}
        if path != "/v1/config":
            fields["Cairn-Min-Revision"] = str(self.revision)

        def answered():
            node = self.random.choice([node for node in self.cluster.nodes if node.process])
            answer = node.ask(method, path, body, fields)
            return not answer.is_transient() and answer.status != 503 and answer
        answer = wait_until(answered, 30, path)
        assert answer.status == 200 or (repeatable and answer.status == 404), answer.body
        self.revision = max(self.revision, answer.json().get("revision", 0))
        return answer.json()

    def note(self, answer, values):
        revision = answer["revision"]
        for key, value in values.items():
            _, created, _, version = self.items.get(key, (None, revision, None, 0))
            self.items[key] = (value, created, revision, version + 1)
        self.states[revision] = dict(self.items)

    def put(self, key, query=""):
        value = f"value {self.calls}"
        self.note(self.call("PUT", f"/v1/kv/{key}{query}", value), {key: value})

    def transfer(self):
        accounts = [f"account/{number}" for number in self.random.sample(range(12), 2)]
        moves = dict(zip(accounts, (-self.calls, self.calls)))
        body = {"then": [{"add": key, "by": by} for key, by in moves.items()]}
        self.note(self.call("POST", "/v1/txn", json.dumps(body)),
                  {key: str(int(self.items.get(key, "0")[0]) + by) for key, by in moves.items()})

    def await_removal(self, prefix):
        wait_until(lambda: not self.call("GET", f"/v1/kv?prefix={prefix}", None, True)["items"],
                   20, f"{prefix} is empty")
        self.items = {key: item for key, item in self.items.items() if not key.startswith(prefix)}

    def round(self):
        for _ in range(5):
            self.transfer()
            self.put(f"folder{self.random.randrange(3)}/{self.random.randrange(9)}")
        self.put(f"ttl/{self.random.randrange(4)}", "?ttl=1h")
        name = f"leased/{self.random.randrange(3)}/"
        if name in self.leases and self.random.random() < 0.3:
            self.call("DELETE", f"/v1/leases/{self.leases.pop(name)}", None, True)
            self.await_removal(name)
        if name not in self.leases:
            self.leases[name] = self.call("POST", "/v1/leases", '{"ttl":7200}')["id"]
        self.put(f"{name}{self.random.randrange(3)}", f"?lease={self.leases[name]}")
        folder = f"folder{self.random.randrange(3)}/"
        self.call("DELETE", f"/v1/kv?prefix={folder}", None, True)
        self.await_removal(folder)
        self.transfer()


class Shipped(WithFolder):
    def flags(self, *more):
        """Files appear in self.dir at once and whole, unless a file .down is there."""
        part = f"{self.dir}/.$$"
        return ["--backup-changes-every", "300ms", *more, "--backup-ship",
                f'! test -e {self.dir}/.down && cp "$1" {part} && mv {part} {self.dir}/${{1##*/}}']

    def change_files(self):
        return sorted(self.dir.glob("*.changes"))

    def await_shipped(self, revision):
        wait_until(lambda: any(int(file.stem.split("-")[-1]) >= revision
                               for file in self.change_files()), 30, "the write is shipped")

    def await_no_lag(self, cluster):
        wait_until(lambda: "all writes are shipped" in cluster.kvctl("status")[1], 40, "no lag")

    @contextlib.contextmanager
    def restored(self, *flags, size=1):
        cluster = Cluster(size)
        self.addCleanup(shutil.rmtree, cluster.dir, ignore_errors=True)
        members = ",".join(f"{node.id}={node.peer}" for node in cluster.nodes)
        for node in cluster.nodes:
            ran = kvctl("restore", self.dir, "--data-dir", node.data_dir, "--id", node.id,
                        "--cluster", members, *flags)
            self.assertEqual(ran.returncode, 0, ran.stderr)
        checks = [json.loads(kvctl("verify", node.data_dir).stdout) for node in cluster.nodes]
        for check in checks:
            self.assertEqual((check["findings"], check["groups"]), ([], checks[0]["groups"]))
        with cluster:
            yield cluster.nodes[0]

    def expect_state(self, model, revision, *flags, size=1):
        with self.restored(*flags, size=size) as node:
            items = items_of(node)
            found = {key: (item["value"], item["create_revision"], item["mod_revision"],
                           int(item["version"])) for key, item in items.items()}
            wanted = model.states[revision]
            if found != wanted:
                self.fail(f"the state at revision {revision} differs:" + "".join(
                    f"\n{key}: restored {found.get(key)}, expected {wanted.get(key)}"
                    for key in sorted(found | wanted) if found.get(key) != wanted.get(key)))
            for key, item in items.items():
                self.assertEqual("ttl" in item or "lease" in item,
                                 key.startswith(("ttl/", "leased/")), item)
            node.write("new", b"1")
            self.assertGreater(node.get("new").json()["mod_revision"], model.revision)

    def expect_refusal(self, words, *flags):
        ran = kvctl("restore", self.dir, "--data-dir", self.dir / ".new", *flags)
        self.assertIn(words, ran.stderr)
        self.assertNotEqual(ran.returncode, 0)
        self.assertFalse((self.dir / ".new").exists())


class Local(Shipped):
    def test_all_nodes_are_lost_after_a_split_and_a_killed_writer(self):
        with Scheduled(3, self.flags("--partitions", "2")) as cluster:
            self.await_no_lag(cluster)
            model = Model(cluster)
            model.round()
            early, time_of_early = model.revision, moment()
            model.call("PUT", "/v1/kv/short?ttl=1", "gone soon")
            model.await_removal("short")
            model.call("POST", "/v1/config", json.dumps(
                {"set": [{"name": "backup_every", "value": "2s"},
                         {"name": "backup_keep", "value": "100"}]}), True)
            must(cluster, "partitions", "3")
            for _ in range(3):
                model.round()
            wait_until(lambda: len(list(self.dir.glob("*.cairn"))) > 1, 30, "a second backup")
            change(cluster.nodes[0], backup_every="1h")
            wait_until(lambda: cluster.nodes[0].ask("POST", "/v1/cluster/partitions",
                                                    '{"count":5}').status < 300, 30, "a split")
            model.round()
            self.await_shipped(model.revision)
            newest = self.change_files()[-1].name
            next(node for node in cluster.nodes if (node.backups / newest).exists()).kill()
            for _ in range(3):
                model.round()
            self.await_shipped(model.revision)
        report = json.loads(kvctl("verify", self.dir).stdout)
        self.assertEqual((len(report["spans"]), report["whole"]), (1, True))
        self.expect_state(model, model.revision, size=3)
        self.expect_state(model, early, "--at", time_of_early)
        for revision in sorted(model.states)[::7]:
            self.expect_state(model, revision, "--at", revision)
        newest = max(self.dir.glob("*.cairn"))
        newest.write_bytes(newest.read_bytes()[:-1])
        self.expect_state(model, model.revision)

    def test_a_new_destination_and_an_emptied_directory_get_a_full_backup(self):
        with Scheduled(1, ["--backup-changes-every", "300ms"]) as cluster:
            node = cluster.nodes[0]
            os.remove(wait_until(lambda: last_backup(node), 20, "a backup")["file"])
            node.write("a", b"1")
            wait_until(node.files, 20, "another backup")
            for cluster.flags in (cluster.flags + ["--backup-ship", "true"], self.flags()):
                before = len(node.files())
                self.assertEqual(node.stop(), 0)
                cluster.start()
                wait_until(lambda: len(node.files()) > before, 30, "a backup for the new place")
                self.await_no_lag(cluster)
        self.assertEqual(kvctl("verify", self.dir).returncode, 0)

    def test_holes_and_bad_files_are_named_before_anything_is_written(self):
        with Scheduled(1, self.flags()) as cluster:
            self.await_no_lag(cluster)
            model = Model(cluster)
            for _ in range(3):
                model.transfer()
                self.await_shipped(model.revision)
        first, middle, last = self.change_files()
        self.expect_refusal("after the last file, which ends at 20", "--at", moment())
        for file in (last, middle):
            whole = file.read_bytes()
            for bad in (b"", whole[:64], whole[:-1], whole[:90] + b"\xff" + whole[91:], bytes(99)):
                file.write_bytes(bad)
                self.expect_refusal(file.name)
                self.assertIn(file.name, kvctl("verify", self.dir).stderr)
            file.write_bytes(whole)
        (self.dir / "node2").mkdir()
        misplaced = last
        for place in (self.dir / f"{last.name}.gz", self.dir / "node2" / last.name):
            misplaced = misplaced.rename(place)
            self.expect_refusal(f"{misplaced} may have newer writes")
            self.assertIn(misplaced.name, kvctl("verify", self.dir).stderr)
        last.write_bytes(misplaced.read_bytes())  # What stays in the subfolder is then no newer.
        middle.unlink()
        self.expect_refusal(f"hole: no file has the changes that follow {first}")
        self.expect_refusal("copy each node's backup_dir")
        self.assertIn("copy each node's backup_dir", kvctl("verify", self.dir).stderr)
        self.assertEqual(len(json.loads(kvctl("verify", self.dir).stdout)["holes"]), 1)
        self.expect_state(model, min(model.states), "--up-to-hole")
        for name, content in (("a", whole[:-1]), ("b", whole), ("c", whole)):
            (self.dir / f"{name}.changes").write_bytes(content)
        self.expect_state(model, model.revision)
        with Cluster(1) as other:
            must(other, "backup", str(self.dir / "other.cairn"))
        self.expect_refusal("other.cairn is of")

    def test_files_wait_while_shipping_fails_and_lost_events_bring_a_full_backup(self):
        with Scheduled(1, self.flags("--watch-bytes-max", "0")) as cluster:
            node, model = cluster.nodes[0], Model(cluster)
            self.await_no_lag(cluster)
            (self.dir / ".down").touch()
            model.transfer()
            wait_until(lambda: "changes are not saved" in cluster.kvctl("status")[1], 20, "a word")
            self.assertGreater(node.metric("cairn_backup_lag_seconds"), 0.2)
            first = model.revision
            change(node, backup_changes_every="off")
            wait_until(lambda: "continuous" not in cluster.kvctl("status")[1], 20, "it is off")
            model.transfer()
            self.assertEqual(node.stop(), 0)
            (self.dir / ".down").unlink()
            cluster.start()
            change(node, backup_changes_every="300ms")
            await_line(node, "has a hole")
            self.await_no_lag(cluster)
            self.assertEqual(node.metric("cairn_backup_holes_total"), 1)
            model.transfer()
            self.await_shipped(model.revision)
            self.assertEqual(len(list(node.backups.glob(".*.extra"))), 1, "the hole's is extra")
            change(node, backup_keep="1", backup_every="2s")
            wait_until(lambda: not list(node.backups.glob("*.changes")), 20, "it prunes")
        self.assertEqual(len(json.loads(kvctl("verify", self.dir).stdout)["holes"]), 1)
        self.expect_state(model, first, "--at", first)
        self.expect_state(model, model.revision)

    def test_a_lock_of_the_full_backup_stays_taken_unless_it_is_ended(self):
        with Scheduled(1, self.flags()) as cluster:
            node = cluster.nodes[0]
            self.await_no_lag(cluster)
            token = node.ask("PUT", "/v1/locks/job?ttl=600", b"ann").json()["token"]
            must(cluster, "backup", "--now")
            self.await_shipped(node.put("later", b"1").json()["revision"])
        for flags in ((), ("--end-locks",)):
            with self.restored(*flags) as node:
                self.assertEqual(node.ask("GET", "/v1/locks/job").json()["held"], not flags)
                fenced = node.ask("PUT", "/v1/kv/k", b"v", {"If-Fence": f"job={token}"})
                self.assertEqual(fenced.json()["code"], "stale_token")

    def test_keys_under_access_control_are_not_restored_open_to_all(self):
        with Scheduled(1, self.flags()) as cluster:
            node = cluster.nodes[0]
            self.await_no_lag(cluster)
            open_backup = self.dir / pathlib.Path(last_backup(node)["file"]).name
            token = node.ask("POST", "/v1/auth/init").json()["token"]
            secret = node.put("secret", b"1", Authorization=f"Bearer {token}")
            self.await_shipped(secret.json()["revision"])
            guarded, = wait_until(lambda: set(self.dir.glob("*.cairn")) - {open_backup}, 30,
                                  "a full backup with the users")
        self.expect_refusal("--keep-tokens")
        ran = kvctl("restore", self.dir, "--data-dir", self.dir / ".ok", "--keep-tokens")
        self.assertEqual(ran.returncode, 0, ran.stderr)
        guarded.unlink()
        self.expect_refusal("--allow-open")
        with self.restored("--allow-open") as node:
            self.assertEqual(node.get("secret").status, 200)


class InS3(Shipped):
    def test_the_bucket_is_away_for_a_minute_and_a_writer_dies(self):
        s3 = self.enterContext(Minio())
        flags = ["--partitions", "2", "--backup-changes-every", "1s",
                 "--backup-ship", 'rclone copy "$1" s3:cairn']
        with mock.patch.dict(os.environ, s3.environment), Scheduled(3, flags) as cluster:
            self.await_no_lag(cluster)
            model = Model(cluster)
            model.round()
            writer = cluster.nodes[last_backup(cluster.nodes[0])["node"] - 1]
            s3.stop()
            back_at = time.monotonic() + 60
            must(cluster, "partitions", "4")
            while time.monotonic() < back_at:
                model.round()
            self.assertGreater(writer.metric("cairn_backup_lag_seconds"), 50)
            writer.kill()
            s3.start()
            model.round()

            def has_arrived():
                s3.rclone("copy", "s3:cairn", str(self.dir))
                spans = json.loads(kvctl("verify", self.dir).stdout)["spans"]
                return spans[0]["to"] >= model.revision
            wait_until(has_arrived, 60, "the bucket has all changes")
        self.expect_state(model, model.revision, size=3)
        for revision in model.random.sample(sorted(model.states), 20):
            self.expect_state(model, revision, "--at", revision)


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
