"""Feature levels with real processes. `Held` needs this build alone; the other classes run a
release beside it (old_release.py)."""
import json
import os
import shutil
import subprocess
import unittest

from cluster import PATIENCE, Cluster, Writer, check_history, read_all, wait_until
from events import Watch
from old_release import (EIGHTH, FIFTH, FIRST, FOURTH, NINTH, SECOND, SEVENTH, SIXTH, TENTH,
                         THIRD, MixedCluster, fill_tables, old_kvd)

HOLD = ("--feature-level", "10")
NEWEST = 12
LEVELS = {FIRST: 1, SECOND: 4, THIRD: 5, FOURTH: 6, FIFTH: 7, SIXTH: 8, SEVENTH: 9, EIGHTH: 10,
          NINTH: 10, TENTH: 11}


def newer_write(node, headers=None):
    """A request that needs level 12."""
    return node.ask("PUT", f"/v1/kv/kept?ttl={90 * 86400}", "1", headers or {})


def levels(cluster):
    return {node.metric("cairn_feature_level") for node in cluster.nodes}


def refused_start(node):
    """Returns what a node prints that must not start."""
    ran = subprocess.run(node.command(), capture_output=True, text=True, timeout=30 * PATIENCE)
    assert ran.returncode == 1, ran.stderr
    assert not os.path.exists(os.path.join(node.data_dir, "quarantine")), ran.stderr
    return ran.stderr


class Held(unittest.TestCase):
    def test_newer_requests_wait_until_the_limit_is_lifted(self):
        with Cluster(size=1, flags=HOLD) as cluster:
            node = cluster.nodes[0]
            early = newer_write(node)
            self.assertEqual((early.status, early.json()["code"]), (503, "upgrade_pending"))
            self.assertEqual(early.json()["committed"], "no")
            self.assertIn("node 1 offers 10", early.json()["detail"])
            self.assertIn("Retry-After", early.headers)
            self.assertEqual(levels(cluster), {10})

            self.assertEqual(node.stop(), 0)
            cluster.flags = []
            cluster.start()
            self.assertEqual(newer_write(node).status, 200)
            wait_until(lambda: levels(cluster) == {NEWEST}, 30, "the newest level")
            self.assertEqual(node.ask("GET", "/v1/node").json()["feature_level"], NEWEST)
            self.assertRegex(cluster.kvctl("status")[1], rf"LEVEL\n1 .* {NEWEST}\n")

            self.assertEqual(node.stop(), 0)
            cluster.flags = list(HOLD)
            self.assertIn("a level cannot be lowered", refused_start(node))

    def test_a_limit_below_10_is_refused_before_the_directory_is_touched(self):
        node = Cluster(size=1, flags=("--feature-level", "9")).nodes[0]
        self.addCleanup(shutil.rmtree, node.cluster.dir)
        ran = subprocess.run(node.command(), capture_output=True, text=True, timeout=30 * PATIENCE)
        self.assertEqual(ran.returncode, 2)
        self.assertIn("remove it under the old version first", ran.stderr)
        self.assertFalse(os.path.exists(node.data_dir))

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


class RollingUpgrade:
    """The stories that are told of the last release, at each level that it may be at."""

    def setUp(self):
        old_kvd(TENTH)
        cluster = MixedCluster(TENTH, ["--partitions", "2", "--log-entries-kept", "100"])
        cluster.nodes[2].own_flags = self.hold
        self.cluster = self.enterContext(cluster)
        self.expect_level(self.level)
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

    def expect_level(self, level):
        wait_until(lambda: levels(self.cluster) == {level}, 30, f"level {level}")

    def start(self, node, old):
        node.old = old
        node.start()
        self.cluster.wait_ready(60)
        self.await_writes(50)

    def replace(self, node, old):
        self.assertEqual(node.stop(), 0)
        self.start(node, old)

    def replace_by_snapshot(self, node, old):
        """Keeps the node away until the others have cut their logs, which they do now and then."""
        for missed in (1_000, 4_000, 16_000):
            node.kill()
            self.await_writes(missed)
            self.start(node, old)
            if node.metric("cairn_snapshots_installed_total") > 0:
                return
        self.fail(f"node {node.id} got no snapshot")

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

        self.replace(three, old=False)
        self.expect_level(self.level)
        for node in self.cluster.nodes:
            self.replace(node, old=True)
        self.expect_equal_states()

        for node in self.cluster.nodes:
            node.own_flags = ()
            self.replace(node, old=False)
        self.expect_level(NEWEST)
        for node in self.cluster.nodes:
            self.assertEqual(newer_write(node).status, 200)
        self.expect_equal_states()

        for writer in self.writers:
            writer.stop()
        check_history(self, self.cluster, self.writers)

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
            for at in self.cluster.nodes[::2]:
                self.expect_admin_calls_to_work(at)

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

    def test_a_member_that_comes_back_empty_rejoins_peers_of_the_other_release(self):
        for node, old in ((self.cluster.nodes[0], False), (self.cluster.nodes[1], True)):
            node.kill()
            shutil.rmtree(node.data_dir)
            self.start(node, old)
            wait_until(lambda at=node: not at.ask("GET", "/v1/cluster").json()["change_under_way"],
                       60, "it has its votes back")
            self.assertEqual(node.get("present", "?raw").body, b"old")


class RollingAtLevel10(RollingUpgrade, unittest.TestCase):
    level, hold = 10, HOLD


class RollingAtLevel11(RollingUpgrade, unittest.TestCase):
    level, hold = 11, ("--feature-level", "11")


class FullStop(unittest.TestCase):
    def started(self, release, *flags, size=3):
        cluster = self.enterContext(MixedCluster(release, ["--partitions", "2", *flags], size))
        if release != FIRST:
            wait_until(lambda: levels(cluster) == {LEVELS[release]}, 30, "the release's level")
        return cluster

    def upgrade(self, cluster):
        """A kill leaves the last entries to the new version, which must apply them as they were."""
        for node in cluster.nodes:
            node.kill()
            node.old = False
        cluster.start()

    def test_the_data_of_each_release_open_whole(self):
        for release in LEVELS:
            with self.subTest(release):
                self.expect_whole_upgrade(release)
                self.doCleanups()

    def expect_whole_upgrade(self, release):
        cluster = self.started(release)
        node = cluster.nodes[0]
        for number in range(30):
            cluster.nodes[number % 3].write(f"plain/{number}", b"v" * 100 * number)
        once = node.put("once", b"1", **{"Idempotency-Key": "first"}).json()["revision"]
        items = read_all(node, "&prefix=plain/")
        admin, ann = ({}, {}) if release == FIRST else (
            {"Authorization": f"Bearer {token}"} for token in fill_tables(node))
        self.upgrade(cluster)
        for node in cluster.nodes:
            self.assertGreaterEqual(
                node.ask("GET", "/v1/node", None, admin).json()["feature_level"], 10)
            listed = node.ask("GET", "/v1/kv?prefix=plain/", None, admin).json()["items"]
            self.assertEqual({item["key"]: item["value"] for item in listed}, items)
        wait_until(lambda: newer_write(node, admin).status == 200, 30, "the newest level")
        if release == FIRST:
            again = node.put("once", b"1", **{"Idempotency-Key": "first"})
            return self.assertEqual(again.json()["revision"], once)
        self.assertEqual(node.ask("GET", "/v1/kv/shop/sold?raw", None, ann).body, b"7")
        self.assertEqual(node.ask("GET", "/v1/kv/past", None, ann).status, 403)
        self.assertEqual(node.ask("GET", "/v1/locks/job", None, admin).json()["value"],
                         "its holder")
        self.assertEqual(node.put("shop/b", b"1", **admin).status, 200)
        self.assertEqual(node.put("shop/c", b"1", **admin).json()["code"], "quota_exceeded")

    def test_a_node_beside_older_peers_leaves_its_directory_to_its_old_version(self):
        for release, replicas in [(old, "3") for old in LEVELS if LEVELS[old] < 10] + [
                (THIRD, "1"), (SEVENTH, "1")]:
            with self.subTest(release, replicas=replicas):
                self.expect_way_back(self.started(release, "--replicas", replicas))
                self.doCleanups()

    def expect_way_back(self, cluster):
        keys = [f"key{number}" for number in range(8)]
        for key in keys:
            cluster.nodes[0].write(key, b"before")
        node = cluster.leader()
        self.assertEqual(node.stop(), 0)
        node.old = False
        node.start()
        wait_until(lambda: "stop all nodes for the upgrade, or roll to 0.9.0 first"
                   in node.log_text(), 30, "the upgrade step")
        for key in keys:
            self.assertNotEqual(node.ask("PUT", f"/v1/kv/{key}?timeout=200ms", "new").status, 200)
        self.assertEqual(node.stop(), 0)
        node.old = True
        cluster.start()
        self.assertFalse(os.path.exists(os.path.join(node.data_dir, "quarantine")))
        for key in keys:
            wait_until(lambda: node.get(key, "?raw").body == b"before", 30, "the old value")
        node.write("after", b"1")

    def test_cursors_and_leases_outlast_the_upgrade_and_a_change_of_partitions(self):
        cluster = self.started(SECOND)
        node = cluster.nodes[0]
        leases, watches = {}, {}
        for tag in "abcdef":  # Some of these leases are bound to another partition.
            leases[tag] = node.ask("POST", "/v1/leases", '{"ttl":600}').json()["id"]
            with Watch(node.http_port, f"key=old/{tag}") as watch:
                put = node.ask("PUT", f"/v1/kv/old/{tag}?lease={leases[tag]}", b"before")
                self.assertEqual(put.status, 200, put.body)
                watches[tag] = watch.changes(1)[0].id
        first_page = node.ask("GET", "/v1/kv?prefix=old/&limit=2").json()
        self.upgrade(cluster)
        for count in ("5", "1", "3"):
            self.assertEqual(cluster.kvctl("partitions", count)[0], 0)

        later = f"/v1/kv?prefix=old/&cursor={first_page['next']}&allow_changes=true"
        rest = node.ask("GET", later).json()
        self.assertEqual([item["key"] for item in rest["items"]], [f"old/{tag}" for tag in "cdef"])
        for tag, lease in leases.items():
            self.assertEqual(node.ask("PUT", f"/v1/leases/{lease}").status, 200)
            self.assertEqual(node.ask("DELETE", f"/v1/leases/{lease}").status, 200)
            with Watch(node.http_port, f"key=old/{tag}", watches[tag]) as watch:
                self.assertEqual(watch.changes(1)[0].name, "delete")

    def test_undo_names_the_keys_that_were_put_before_items_recorded_their_ttl(self):
        cluster = self.started(SECOND, "--history", "10m", size=1)
        node = cluster.nodes[0]
        for value in "vw":
            self.assertEqual(node.ask("PUT", "/v1/kv/a/old?ttl=3600", value).status, 200)
        self.upgrade(cluster)
        then = cluster.kvctl("put", "a/new", "v", "--output", "raw")[1].strip()
        self.assertEqual(cluster.kvctl("del", "--prefix", "a/")[0], 0)
        self.assertRegex(cluster.kvctl("undo", "a/", "--to", then, "--dry-run")[2],
                         "cannot tell which keys had a ttl.*: a/old\n")


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
