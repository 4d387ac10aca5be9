"""Feature levels with real processes. `Held` needs this build alone; the other classes run a
release beside it (old_release.py)."""
import json
import os
import pathlib
import shutil
import subprocess
import unittest

from cluster import BIN, PATIENCE, Cluster, Writer, check_history, wait_until
from events import Watch
from old_release import (EIGHTH, FIFTH, FIRST, FOURTH, NINTH, SECOND, SEVENTH, SIXTH, THIRD,
                         MixedCluster, fill_tables, old_kvd)

HOLD = ("--feature-level", "1")
NEWEST = 11


def newer_write(node, key="present", tags="*", name="first"):
    """A request that needs level 2."""
    return node.put(key, b"new", **{"If-Match": tags, "Idempotency-Key": name})


def levels(cluster):
    return {node.metric("cairn_feature_level") for node in cluster.nodes}


def refused_start(node):
    """Returns what a node prints that must not start."""
    ran = subprocess.run(node.command(), capture_output=True, text=True, timeout=30 * PATIENCE)
    assert ran.returncode == 1, ran.stderr
    assert not os.path.exists(os.path.join(node.data_dir, "quarantine")), ran.stderr
    return ran.stderr


def restore_through_level_1(test, kvctl):
    """Backs up a node at the newest level with this kvctl, and restores it for one held at 1."""
    def run(*arguments):
        ran = subprocess.run([kvctl, *arguments], capture_output=True, timeout=120 * PATIENCE)
        test.assertEqual(ran.returncode, 0, ran.stderr)

    with Cluster(size=1) as cluster:
        node, file = cluster.nodes[0], os.path.join(cluster.dir, "backup")
        for key in ("a", "b", "present"):
            node.write(key, bytes(200_000))  # more than one chunk
        revision = newer_write(node).json()["revision"]
        run("--endpoints", f"http://{node.host}:{node.http_port}", "backup", file)
        with open(file, "rb") as backup:
            test.assertEqual(backup.read(12), b"CAIRNBAK\1\0\0\0")
        run("verify", file)
        test.assertEqual(node.stop(), 0)
        shutil.rmtree(node.data_dir)
        run("restore", file, "--data-dir", node.data_dir, "--id", "1",
            "--cluster", f"1={node.peer}")
        cluster.flags = list(HOLD)
        cluster.start()
        test.assertEqual(node.get("present").json()["value"], "new")
        test.assertEqual(node.stop(), 0)
        cluster.flags = []
        cluster.start()
        wait_until(lambda: levels(cluster) == {NEWEST}, 30, "the newest level")
        test.assertEqual(newer_write(node).json()["revision"], revision)


class Held(unittest.TestCase):
    def test_newer_requests_wait_until_the_limit_is_lifted(self):
        with Cluster(size=1, flags=HOLD) as cluster:
            node = cluster.nodes[0]
            self.assertEqual(node.put("present", b"old").status, 200)
            self.assertEqual(node.put("present", b"old", **{"If-Match": "*"}).status, 200)
            early = newer_write(node)
            self.assertEqual((early.status, early.json()["code"]), (503, "upgrade_pending"))
            self.assertEqual(early.json()["committed"], "no")
            self.assertIn("node 1 offers 1", early.json()["detail"])
            self.assertIn("Retry-After", early.headers)
            self.assertEqual(levels(cluster), {1})

            self.assertEqual(node.stop(), 0)
            cluster.flags = []
            cluster.start()
            first, again = newer_write(node), newer_write(node)
            self.assertEqual((first.status, again.status), (200, 200))
            revision = first.json()["revision"]
            self.assertEqual(again.json()["revision"], revision)
            self.assertEqual(newer_write(node, key="absent", name="a").status, 412)
            self.assertEqual(newer_write(node, tags='"5", "6"', name="b").status, 412)
            for _ in range(2):
                self.assertEqual(newer_write(node, tags=f'"5", "{revision}"', name="c").status, 200)
            wait_until(lambda: levels(cluster) == {NEWEST}, 30, "the newest level")
            self.assertEqual(node.ask("GET", "/v1/node").json()["feature_level"], NEWEST)
            self.assertRegex(cluster.kvctl("status")[1], rf"LEVEL\n1 .* {NEWEST}\n")

            self.assertEqual(node.stop(), 0)
            cluster.flags = list(HOLD)
            self.assertIn("a level cannot be lowered", refused_start(node))

    def test_undo_names_the_keys_that_were_put_before_items_recorded_their_ttl(self):
        flags = ["--history", "10m", "--replicas", "1"]
        with Cluster(size=2, flags=["--feature-level", "4", *flags]) as cluster:
            node = cluster.nodes[0]
            wait_until(lambda: levels(cluster) == {4}, 30, "level 4")

            def expect_warning(then):
                for asked in cluster.nodes:  # One of them has no replica.
                    said = cluster.kvctl("undo", "a/", "--to", then, "--dry-run", node=asked)[2]
                    self.assertRegex(said, "cannot tell which keys had a ttl.*: a/old\n")

            then = cluster.kvctl("put", "a/old", "v", "--ttl", "1h", "--output", "raw")[1].strip()
            self.assertEqual(cluster.kvctl("put", "a/old", "w", "--ttl", "1h")[0], 0)
            expect_warning(then)
            for each in cluster.nodes:
                each.stop()
            cluster.flags = flags
            cluster.start()
            wait_until(lambda: "ttls_unknown_until" in node.ask("GET", "/v1/history").json(), 30,
                       "the partition is at level 5")
            wait_until(lambda: levels(cluster) == {NEWEST}, 30, "the newest level")
            then = cluster.kvctl("put", "a/new", "v", "--output", "raw")[1].strip()
            self.assertEqual(cluster.kvctl("del", "--prefix", "a/")[0], 0)
            expect_warning(then)

    def test_a_backup_has_the_level_of_the_answers_that_it_keeps(self):
        def backup_level_after(operation):
            with Cluster(size=1) as cluster:
                node, file = cluster.nodes[0], os.path.join(cluster.dir, "backup")
                wait_until(lambda: levels(cluster) == {NEWEST}, 30, "the newest level")
                self.assertEqual(node.ask("PUT", "/v1/kv/k?ttl=600", b"text").status, 200)
                node.ask(*operation, {"Idempotency-Key": "kept"})
                self.assertEqual(node.ask("PUT", "/v1/kv/k?ttl=1", b"").status, 200)
                wait_until(lambda: node.get("k").status == 404, 20, "the key has expired")
                self.assertEqual(cluster.kvctl("backup", file)[0], 0)
                with open(file, "rb") as backup:
                    return backup.read(9)[8]

        def txn(**operation):
            return "POST", "/v1/txn", json.dumps({"then": [operation]})
        self.assertEqual(backup_level_after(("PUT", "/v1/kv/k?prev&ttl=600", b"")), 5)
        self.assertEqual(backup_level_after(txn(list="")), 5)
        self.assertEqual(backup_level_after(txn(add="k", by=1)), 4)  # It is refused.
        self.assertEqual(backup_level_after(("PUT", "/v1/kv/k?ttl=600", b"")), 1)

    def test_a_backup_needs_level_8_for_a_long_lease_or_an_answer_about_one(self):
        with Cluster(size=1) as cluster:
            node, file = cluster.nodes[0], os.path.join(cluster.dir, "backup")
            wait_until(lambda: levels(cluster) == {NEWEST}, 30, "the newest level")

            def level_after(method, path, body=None, **fields):
                answer = node.ask(method, "/v1/leases" + path, body, fields)
                self.assertEqual(answer.status, 200, answer.body)
                pathlib.Path(file).unlink(missing_ok=True)
                self.assertEqual(cluster.kvctl("backup", file)[0], 0)
                with open(file, "rb") as backup:
                    return backup.read(9)[8], "/" + answer.json()["id"]
            self.assertEqual(level_after("POST", "", '{"ttl":"30d"}')[0], 5)
            for fields, level in (({}, 5), ({"Idempotency-Key": "kept"}, 8)):
                needed, lease = level_after("POST", "", '{"ttl":"90d"}', **fields)
                self.assertEqual((needed, level_after("DELETE", lease)[0]), (8, level))

    def test_a_backup_of_plain_items_needs_only_level_1(self):
        restore_through_level_1(self, os.path.join(BIN, "kvctl"))

    def test_a_limit_that_comes_too_late_is_named(self):
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            wait_until(lambda: levels(cluster) == {NEWEST}, 30, "the newest level")
            cluster.flags = list(HOLD)
            late = cluster.add_node()
            self.assertEqual(cluster.kvctl("member", "add", f"2={late.peer}")[0], 0)
            reason = "node 2 is refused: it does not offer the cluster's feature level"
            wait_until(lambda: reason in cluster.kvctl("status")[1], 10, "the reason")
            node.kill()  # the level is in its log only
            self.assertIn("remove --feature-level", refused_start(node))


class Upgrade:
    """The story that is told of each release, which offers `level`."""

    def setUp(self):
        old_kvd(self.release)
        self.cluster = self.enterContext(
            MixedCluster(self.release, ["--partitions", "2", "--log-entries-kept", "100"]))
        self.assertEqual(self.cluster.nodes[0].put("present", b"old").status, 200)
        self.writers = [Writer(self.cluster, f"w{i}", i) for i in range(3)]
        for writer in self.writers:
            writer.start()
            self.addCleanup(writer.stop)

    def await_writes(self, count):
        def written():
            return sum(len(writer.acknowledged) for writer in self.writers)
        goal = written() + count
        wait_until(lambda: written() >= goal, 120, f"{count} more writes")

    def start(self, node, old, flags=()):
        node.old, node.own_flags = old, flags
        node.start()
        self.cluster.wait_ready(60)
        self.await_writes(50)

    def replace(self, node, old, flags=()):
        self.assertEqual(node.stop(), 0)
        self.start(node, old, flags)

    def replace_by_snapshot(self, node, old):
        """Keeps the node away until the others have cut their logs, which they do now and then."""
        for missed in (1_000, 4_000, 16_000):
            node.kill()
            self.await_writes(missed)
            self.start(node, old)
            if node.metric("cairn_snapshots_installed_total") > 0:
                return
        self.fail(f"node {node.id} got no snapshot")

    def expect_waiting_for(self, holder, at):
        if self.newer_write:
            answer = self.newer_write(at)
            self.assertEqual(answer.status, 503, answer.body)
            self.assertIn(f"node {holder.id} offers {self.level}", answer.json()["detail"])
        self.assertEqual(at.metric("cairn_feature_level"), self.level)

    def expect_equal_states(self):
        """Leaders compare their followers' hashes with their own while entries are applied."""
        def total(name):
            return sum(node.metric(name) for node in self.cluster.nodes)
        goal = total("cairn_state_comparisons_total") + 20
        wait_until(lambda: total("cairn_state_comparisons_total") >= goal, 15, "states compared")
        self.assertEqual(total("cairn_state_divergence") + total("cairn_state_quarantined"), 0)

    def expect_folders(self, at):
        """A new node lists one level of keys, though an old node may lead or hold them."""
        for key in ("app/a/1", "app/a/2", "app/b", "app/c/1"):
            wait_until(lambda: at.put(key, "1").status == 200, 30, "a leader")
        listed = at.ask("GET", "/v1/kv?prefix=app/&delimiter=/").json()
        self.assertEqual(listed["prefixes"], ["app/a/", "app/c/"])
        self.assertEqual([item["key"] for item in listed["items"]], ["app/b"])

    def test_node_by_node_there_and_back_and_there(self):
        one, two, three = self.cluster.nodes
        self.replace_by_snapshot(one, old=False)  # from an old leader
        self.expect_folders(at=one)
        self.expect_equal_states()
        self.replace(two, old=False)
        self.replace_by_snapshot(three, old=True)  # from a new leader
        self.expect_equal_states()
        self.expect_waiting_for(three, at=one)

        # All run this build, and one node keeps the way back open.
        self.replace(three, old=False, flags=("--feature-level", str(self.level)))
        self.expect_waiting_for(three, at=two)
        if self.level < NEWEST:
            self.assertIn(f"node 3 offers feature level {self.level}",
                          self.cluster.kvctl("status")[1])
        for node in self.cluster.nodes:
            self.replace(node, old=True)
        self.expect_equal_states()

        for node in self.cluster.nodes:
            self.replace(node, old=False)
        wait_until(lambda: levels(self.cluster) == {NEWEST}, 30, "the newest level")
        for node in self.cluster.nodes if self.newer_write else ():
            self.assertEqual(self.newer_write(node).status, 200)
        if self.level < NEWEST:
            self.expect_no_way_back(three, peer=one)
        self.expect_equal_states()

        for writer in self.writers:
            writer.stop()
        check_history(self, self.cluster, self.writers)

    def expect_no_way_back(self, node, peer):
        # After a crash the new level may be in its log only. The old build must harm nothing.
        self.await_writes(200)  # so that its log also says that the level is committed
        node.kill()
        node.old = True
        self.assertRegex(refused_start(node), "newer")
        self.start(node, old=False)

        self.assertEqual(node.stop(), 0)
        node.old = True
        self.assertRegex(refused_start(node), "identity: .* a newer version")

        shutil.rmtree(node.data_dir)
        seen = len(node.log_text())
        node.start()
        wait_until(lambda: self.refusal in node.log_text()[seen:], 30, "a refusal")
        reason = f"refuses node {node.id}: it offers feature level {self.level}"
        wait_until(lambda: reason in peer.log_text(), 30, "the reason")
        self.assertFalse(node.ready())
        self.replace(node, old=False)


class FromFirstRelease(Upgrade, unittest.TestCase):
    release, level, refusal = FIRST, 1, "no common protocol version"
    newer_write = staticmethod(newer_write)


class FromSecondRelease(Upgrade, unittest.TestCase):
    release, level, refusal = SECOND, 4, "feature level"

    @staticmethod
    def newer_write(node):
        """A request that needs level 5."""
        return node.ask("POST", "/v1/txn", '{"then":[{"add":"hits","by":1,"ttl":600}]}')

    def expect_admin_calls_to_work(self, at):
        def answer(path, body):
            def attempt():
                asked = body() if callable(body) else body
                got = at.ask("POST", "/v1/cluster/" + path, json.dumps(asked))
                return got.status == 200 and got.json()
            return wait_until(attempt, 10, f"{path} {body} at node {at.id}")

        def leader():
            return at.ask("GET", "/v1/cluster").json()["partitions"][0]["leader"]
        plan = answer("nodes", {"remove": [3], "dry_run": True})
        self.assertEqual(sorted(plan["partitions"][0]["voters_after"]), [1, 2])
        for _ in range(3):
            former = wait_until(leader, 10, "a leader")
            to = former % 3 + 1
            self.assertEqual(answer("partitions/0/leader", {"to": to})["leader"], to)
            # A favourite that has just restarted may take the leadership back.
            report = answer("partitions/0/diff",
                            lambda: {"node": to if leader() == former else former, "deep": True})
            self.assertIn(report["node"], (former, to))
            self.assertEqual(report["differing"], "0")
            view = at.ask("GET", "/v1/cluster").json()["partitions"][0]
            self.assertNotIn("unknown", [replica["state"] for replica in view["replicas"]])

    def test_admin_calls_pass_between_the_releases_and_after_the_upgrade(self):
        for writer in self.writers:
            writer.stop()
        for node in self.cluster.nodes:
            self.assertEqual(node.stop(), 0)
            node.old = False
            self.cluster.start()
            if not self.cluster.nodes[2].old:
                wait_until(lambda: levels(self.cluster) == {NEWEST}, 30, "the newest level")
            for at in self.cluster.nodes[::2]:
                self.expect_admin_calls_to_work(at)

    def test_cursors_and_leases_outlast_the_upgrade_and_a_change_of_partitions(self):
        for writer in self.writers:
            writer.stop()
        node = self.cluster.nodes[0]
        wait_until(lambda: levels(self.cluster) == {self.level}, 30, "the release's level")
        leases, watches = {}, {}
        for tag in "abcdef":
            grant = json.dumps({"ttl": 600, "near": f"old/{tag}"})
            leases[tag] = node.ask("POST", "/v1/leases", grant).json()["id"]
            with Watch(node.http_port, f"key=old/{tag}") as watch:
                put = node.ask("PUT", f"/v1/kv/old/{tag}?lease={leases[tag]}", b"before")
                self.assertEqual(put.status, 200, put.body)
                watches[tag] = watch.changes(1)[0].id
        first_page = node.ask("GET", "/v1/kv?prefix=old/&limit=2").json()

        for one in self.cluster.nodes:
            self.assertEqual(one.stop(), 0)
            one.old = False
            self.cluster.start()
        wait_until(lambda: levels(self.cluster) == {NEWEST}, 30, "the newest level")
        for count in ("5", "1", "3"):
            self.assertEqual(self.cluster.kvctl("partitions", count)[0], 0)

        rest = node.ask("GET", f"/v1/kv?prefix=old/&cursor={first_page['next']}").json()
        self.assertEqual([item["key"] for item in rest["items"]], [f"old/{tag}" for tag in "cdef"])
        for tag, lease in leases.items():
            self.assertEqual(node.ask("PUT", f"/v1/leases/{lease}").status, 200)
            self.assertEqual(node.ask("DELETE", f"/v1/leases/{lease}").status, 200)
            with Watch(node.http_port, f"key=old/{tag}", watches[tag]) as watch:
                self.assertEqual(watch.changes(1)[0].name, "delete")

    def test_tokens_quotas_and_locks_outlast_the_upgrade(self):
        for writer in self.writers:
            writer.stop()
        admin, ann = ({"Authorization": f"Bearer {token}"}
                      for token in fill_tables(self.cluster.nodes[0]))
        for node in self.cluster.nodes:
            self.assertEqual(node.stop(), 0)
            node.old = False
            self.cluster.start()
            self.assertEqual(node.ask("GET", "/v1/kv/shop/sold?raw", None, ann).body, b"7")
            self.assertEqual(node.ask("GET", "/v1/kv/past", None, ann).status, 403)
            lock = node.ask("GET", "/v1/locks/job", None, admin).json()
            self.assertEqual(lock["value"], "its holder")
        self.assertEqual(node.put("shop/b", b"1", **admin).status, 200)
        self.assertEqual(node.put("shop/c", b"1", **admin).json()["code"], "quota_exceeded")


class FromThirdRelease(Upgrade, unittest.TestCase):
    release, level, refusal = THIRD, 5, "feature level"
    newer_write = None  # No request of /v1 needs level 6.


class FromFourthRelease(Upgrade, unittest.TestCase):
    release, level, refusal = FOURTH, 6, "feature level"

    @staticmethod
    def newer_write(node):
        """A request that needs level 7. Without its end it would delete all keys."""
        return node.ask("DELETE", "/v1/kv?prefix=&end=a&all=true")


class FromFifthRelease(Upgrade, unittest.TestCase):
    release, level, refusal = FIFTH, 7, "feature level"

    @staticmethod
    def newer_write(node):
        """A request that needs level 8."""
        return node.ask("POST", "/v1/txn",
                        '{"then":[{"add":"hits","by":1,"ttl":60,"keep_ttl":true}]}')

    def test_value_files_pass_between_the_releases_while_level_7_is_held(self):
        for writer in self.writers:
            writer.stop()
        wait_until(lambda: levels(self.cluster) == {self.level}, 30, "the release's level")
        expected = {}
        # Each build overwrites a part of what the other wrote, and collects the dead values.
        for step, old in ((1, False), (2, True), (3, False)):
            for number in range(0, 24, step):
                key, value = f"large/{number}", f"{number} of {step}".ljust(2000, ".")
                self.cluster.nodes[0].write(key, value.encode())
                expected[key] = value
            for node in self.cluster.nodes:
                self.assertEqual(node.stop(), 0)
                node.old, node.own_flags = old, ("--feature-level", str(self.level))
                self.cluster.start()
            for node in self.cluster.nodes:
                self.assertEqual(node.ask("POST", "/v1/node/compact").status, 200)
                wait_until(lambda: 0 < node.metric("cairn_value_file_bytes")
                           == node.metric("cairn_value_file_live_bytes"), 10, "no dead values")
                items = node.ask("GET", "/v1/kv?prefix=large/").json()["items"]
                self.assertEqual({item["key"]: item["value"] for item in items}, expected)


class FromSixthRelease(Upgrade, unittest.TestCase):
    release, level, refusal = SIXTH, 8, "feature level"

    @staticmethod
    def newer_write(node):
        """A request that needs level 9."""
        return node.ask("POST", "/v1/config",
                        '{"set":[{"name":"backup_changes_every","value":"10s"}]}')


class FromSeventhRelease(Upgrade, unittest.TestCase):
    release, level, refusal = SEVENTH, 9, "feature level"
    newer_write = None


class FromEighthRelease(Upgrade, unittest.TestCase):
    release, level, refusal = EIGHTH, 10, "feature level"
    newer_write = None


class FromNinthRelease(Upgrade, unittest.TestCase):
    release, level, refusal = NINTH, 10, "feature level"

    @staticmethod
    def newer_write(node):
        """A request that needs level 11."""
        return node.ask("PUT", "/v1/kv/kept?keep_ttl=true", "1")

    def test_an_add_that_is_retried_at_the_other_release_counts_once(self):
        def add(node, key):
            return node.ask("POST", "/v1/txn", '{"then":[{"add":"hits","by":1}]}',
                            {"Idempotency-Key": key})
        new, old, _ = self.cluster.nodes
        self.replace(new, old=False)
        wait_until(lambda: add(old, "first").status == 200, 30, "a leader")
        wait_until(lambda: add(new, "first").status == 200, 30, "the first answer")
        wait_until(lambda: add(new, "second").status == 200, 30, "a leader")
        add(old, "second")
        self.assertEqual(new.get("hits", "?raw").body, b"2")


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
