"""What clients and members of the old cluster meet in one that was restored."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from cluster import Cluster, wait_until
from events import Watch


def first_event(node, after):
    """The name of what a watch of k after that revision begins with."""
    with Watch(node.http_port, f"key=k&after={after}") as watch:
        return watch.next().name


def read_at(node, revision):
    """The value of k, or the code of the refusal."""
    answer = node.get("k", f"?revision={revision}").json()
    return answer.get("value") or answer["code"]


class Restore(unittest.TestCase):
    def back_up(self, cluster, name="backup"):
        file = os.path.join(cluster.dir, name)
        status, _, said = cluster.kvctl("backup", file)
        self.assertEqual(status, 0, said)
        return file

    def restore(self, cluster, node, file, *flags):
        """Returns what kvctl prints and what it says."""
        members = ",".join(f"{n.id}={n.peer}" for n in cluster.listed)
        status, out, said = cluster.kvctl("restore", file, "--data-dir", node.data_dir, "--id",
                                          str(node.id), "--cluster", members, "--output", "json",
                                          *flags, node=node)
        self.assertEqual(status, 0, said)
        return json.loads(out), said

    @contextlib.contextmanager
    def unstarted(self, size, flags=()):
        cluster = Cluster(size, flags)
        try:
            yield cluster
        finally:
            cluster.__exit__(*sys.exc_info())

    def put(self, node, value):
        node.write("k", value)
        return node.get("k").json()["mod_revision"]

    def test_a_watch_after_a_write_that_was_rolled_back_is_compacted(self):
        with Cluster(1) as old, self.unstarted(1) as new:
            # An empty store has no revision yet, so the put is over a minute above its backup.
            file = self.back_up(old)
            lost = self.put(old.nodes[0], b"lost")
            with Watch(old.nodes[0].http_port, f"key=k&after={lost - 1}") as watch:
                cursor = watch.changes(1)[0].id
            node = new.nodes[0]
            resumed = self.restore(new, node, file)[0]["revision"]
            self.assertLess(resumed, lost)
            new.start()
            self.assertEqual(first_event(node, lost), "compacted")
            own = self.put(node, b"own")
            for stop in (node.kill, node.stop):
                self.assertEqual(first_event(node, lost), "compacted")
                self.assertEqual(first_event(node, own), "progress")
                with Watch(node.http_port, f"key=k&after={resumed}") as watch:
                    self.assertEqual(watch.changes(1)[0].data["value"], "own")
                stop()
                new.start()
            self.assertEqual(first_event(node, lost), "compacted")
            self.assertIn(b"another cluster", node.ask("GET", f"/v1/watch?cursor={cursor}").body)

    def test_history_keeps_its_gap_through_a_snapshot_and_a_second_restore(self):
        with (Cluster(1, ["--history", "1h"]) as old, self.unstarted(1) as new,
              self.unstarted(1) as newest):
            wait_until(lambda: old.kvctl("history", "1h")[0] == 0, 10, "history is on")
            first = self.put(old.nodes[0], b"first")
            self.put(old.nodes[0], b"second")
            file = self.back_up(old)
            lost = self.put(old.nodes[0], b"lost")

            def expect_gap(node):
                wait_until(lambda: read_at(node, lost) == "compacted", 10, "the read is refused")
                self.assertEqual((read_at(node, first), read_at(node, own)), ("first", "own"))
                self.assertEqual(first_event(node, lost), "compacted")

            self.restore(new, new.nodes[0], file)
            new.start()
            own = self.put(new.nodes[0], b"own")
            expect_gap(new.nodes[0])
            joined = new.add_node()
            self.assertEqual(new.kvctl("member", "add", f"2={joined.peer}", "--wait")[0], 0)
            expect_gap(joined)
            self.restore(newest, newest.nodes[0], self.back_up(new))
            newest.start()
            expect_gap(newest.nodes[0])

    def test_without_history_a_member_that_joins_knows_the_gap_too(self):
        with Cluster(1) as old, self.unstarted(1) as new:
            file = self.back_up(old)
            lost = self.put(old.nodes[0], b"lost")
            self.restore(new, new.nodes[0], file)
            new.start()
            joined = new.add_node()
            answers = set()  # of the new member, while it joins
            with ThreadPoolExecutor(1) as pool:
                added = pool.submit(new.kvctl, "member", "add", f"2={joined.peer}", "--wait")
                while not added.done():
                    with contextlib.suppress(OSError):  # It may not listen yet.
                        answers.add(read_at(joined, lost))
            self.assertEqual(added.result()[0], 0)
            self.assertNotIn("key_not_found", answers)
            self.assertEqual([read_at(node, lost) for node in new.nodes], ["compacted"] * 2)
            self.put(joined, b"own")
            self.assertEqual([read_at(node, lost) for node in new.nodes], ["compacted"] * 2)

    def test_tokens_become_stale_and_locks_stay_taken_or_end(self):
        with Cluster(1, ["--partitions", "4"]) as old:
            node = old.nodes[0]
            token = wait_until(lambda: node.ask("PUT", "/v1/locks/job?ttl=600", b"ann")
                               .json().get("token"), 10, "ann holds the lock")
            waiter = threading.Thread(
                target=lambda: node.ask("PUT", "/v1/locks/job?ttl=600&wait=60", b"bob", timeout=60))
            waiter.start()
            wait_until(lambda: node.ask("GET", "/v1/locks/job").json()["waiting"], 10, "bob waits")

            def fenced_puts(at):
                return {at.ask("PUT", f"/v1/kv/k{i}", b"v", {"If-Fence": f"job={token}"})
                        .json().get("code") for i in range(12)}
            self.assertEqual(fenced_puts(node), {None})
            file = self.back_up(old)
            self.assertEqual(node.ask("DELETE", f"/v1/locks/job?token={token}").status, 200)
            waiter.join()

            with self.unstarted(1) as new:
                kept, said = self.restore(new, new.nodes[0], file)
                self.assertRegex(said, "stay taken for one ttl.*: job. .*--end-locks")
                self.assertEqual((kept["locks_held"], kept["locks_ended"]), (1, 0))
                new.start()
                self.assertEqual(new.nodes[0].ask("GET", "/v1/locks/job").json()["value"], "ann")
                self.assertEqual(fenced_puts(new.nodes[0]), {"stale_token"})
                self.assertEqual(new.nodes[0].stop(), 0)

                node = new.nodes[0]
                shutil.rmtree(node.data_dir)
                ended, said = self.restore(new, node, file, "--end-locks")
                self.assertNotIn("stay taken", said)
                self.assertEqual((ended["locks_held"], ended["locks_ended"]), (0, 1))
                self.assertNotEqual(ended["cluster_id"], kept["cluster_id"])
                self.assertEqual(new.kvctl("verify", node.data_dir, node=node)[0], 0)
                new.start()
                self.assertFalse(node.ask("GET", "/v1/locks/job").json()["held"])
                self.assertEqual(node.ask("PUT", f"/v1/locks/job?token={token}").json()["code"],
                                 "lock_lost")
                self.assertEqual(fenced_puts(node), {"stale_token"})
                token = node.ask("PUT", "/v1/locks/job", b"eve").json()["token"]
                self.assertEqual(fenced_puts(node), {None})

    def test_live_access_tokens_come_back_only_by_choice(self):
        with Cluster(1, ["--partitions", "4"]) as old, self.unstarted(1) as new:
            admin = {"Authorization": "Bearer " + old.kvctl("auth", "init")[1].strip()}
            file, node = os.path.join(old.dir, "backup"), new.nodes[0]
            pathlib.Path(file).write_bytes(old.nodes[0].ask("GET", "/v1/backup", None, admin).body)
            for flags in ((), ("--keep-tokens", "--without-users")):
                status, _, said = old.kvctl("restore", file, "--data-dir", node.data_dir, *flags)
                self.assertEqual(status, 2, said)
                self.assertRegex(said, "--keep-tokens.*--without-users")
                self.assertFalse(os.path.exists(node.data_dir))
            self.restore(new, node, file, "--keep-tokens")
            new.start()
            self.assertEqual(node.ask("PUT", "/v1/kv/k", b"v", admin).status, 200)

    def test_users_and_roles_come_back_without_their_tokens(self):
        with Cluster(1, ["--partitions", "4"]) as old, self.unstarted(1) as new:
            admin = {"Authorization": "Bearer " + old.kvctl("auth", "init")[1].strip()}
            self.assertEqual(old.nodes[0].ask("PUT", "/v1/auth/users/ann", "{}", admin).status, 200)
            file, node = os.path.join(old.dir, "backup"), new.nodes[0]
            pathlib.Path(file).write_bytes(old.nodes[0].ask("GET", "/v1/backup", None, admin).body)
            self.restore(new, node, file, "--without-tokens")
            token = pathlib.Path(new.dir, "admin.token")
            new.flags = ["--admin-token-to", str(token)]
            new.start()
            wait_until(token.exists, 10, "a new token")
            self.assertEqual(node.ask("PUT", "/v1/kv/k", b"v", admin).status, 401)
            admin = {"Authorization": "Bearer " + token.read_text().strip()}
            self.assertEqual(node.ask("GET", "/v1/auth/users/ann", None, admin).status, 200)

    def test_the_number_of_replicas_is_kept_or_asked_for(self):
        with Cluster(4, ["--replicas", "4"]) as old, self.unstarted(4) as new:
            old.nodes[0].write("k", b"v")
            file = self.back_up(old)
            for node in new.nodes:
                self.assertEqual(self.restore(new, node, file)[0]["partitions_here"], 1)
        with Cluster(2, ["--replicas", "1", "--partitions", "4"]) as old:
            restore = ("restore", self.back_up(old), "--data-dir", os.path.join(old.dir, "new"),
                       "--id", "1", "--cluster", "1=127.0.0.1:1,2=127.0.0.1:2")
            status, _, said = old.kvctl(*restore)
            self.assertEqual((status, "say with --replicas" in said), (2, True), said)
            self.assertEqual(old.kvctl(*restore, "--replicas", "1")[0], 0)

    def test_the_settings_of_other_programs_outlast_emptying_and_restoring(self):
        page = (pathlib.Path(__file__).parents[3] / "docs/disks.md").read_text()
        empty, = (line for line in page.splitlines() if line.startswith("cd /var/lib/cairn"))
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            settings = pathlib.Path(node.data_dir, ".config/rclone/rclone.conf")
            settings.parent.mkdir(parents=True)
            settings.write_text("[vault]")
            node.write("k", b"v")
            file = self.back_up(cluster)
            node.stop()
            subprocess.run(empty.replace("/var/lib/cairn", node.data_dir), shell=True, check=True)
            self.restore(cluster, node, file)
            cluster.start()
            self.assertEqual((node.get("k", "?raw").body, settings.read_text()), (b"v", "[vault]"))

    def test_a_folder_of_compressed_files_says_to_unpack_them(self):
        with Cluster(1) as cluster:
            os.mkdir(folder := os.path.join(cluster.dir, "shipped"))
            subprocess.run(["gzip", self.back_up(cluster, "shipped/a.cairn")], check=True)
            for command in (["verify", folder], ["restore", folder, "--data-dir", folder + "2"]):
                self.assertIn("unpack any compressed files", cluster.kvctl(*command)[2])

    def test_a_restore_does_not_call_the_token_variable_unknown(self):
        with Cluster(1) as old, self.unstarted(1) as new:
            file = self.back_up(old)
            with mock.patch.dict(os.environ, CAIRN_TOKEN="for-other-commands"):
                self.assertNotIn("sets nothing", self.restore(new, new.nodes[0], file)[1])

    def test_a_majority_says_that_the_last_member_must_start_too(self):
        with Cluster(1, flags=("--feature-level", "11")) as old, self.unstarted(3) as new:
            file = self.back_up(old)
            for node in new.nodes[:2]:
                said = self.restore(new, node, file)[1]
                self.assertIn("restore all members before you start any", said)
                self.assertIn("every member must start once", said)
                node.start()
            wait_until(lambda: "until every member has started once" in new.kvctl("status")[1], 20,
                       "the status says why the feature level is low")

    def run_empty_for_a_moment(self, running):
        """Node 3 asks for its place while so many restored members run, and is then restored."""
        with Cluster(1) as old, self.unstarted(3) as new:
            old.nodes[0].write("k", b"v")
            file = self.back_up(old)
            one, two, three = new.nodes
            for node in new.nodes:
                self.restore(new, node, file)
            os.rename(three.data_dir, three.data_dir + ".restored")
            for node in new.nodes[:running]:
                node.start()
            three.start()
            wait_until(lambda: "node 3 asks to come back" in one.log_text(), 10, "it asks")
            three.kill()
            shutil.rmtree(three.data_dir)
            os.rename(three.data_dir + ".restored", three.data_dir)
            if two.process is None:
                two.start()
            one.write("k", b"w")
            new.start()
            self.assertEqual(three.get("k").json()["value"], "w")
            self.assertEqual(three.metric("cairn_quarantines"), 0)
            self.assertNotIn("comes back with an empty directory", one.log_text())

    def test_a_directory_that_has_stopped_replaces_no_member(self):
        self.run_empty_for_a_moment(running=1)

    def test_a_majority_waits_for_a_member_that_it_has_never_met(self):
        self.run_empty_for_a_moment(running=2)


if __name__ == "__main__":
    unittest.main(verbosity=2)
