"""What one user makes real nodes keep is bounded, shown, and leaves room for others."""
import contextlib
import http.client
import json
import unittest

from access.access_test import Tools
from cluster import Cluster, wait_until
from access.limits_test import bearer, first_refusal


class Holdings(unittest.TestCase):
    def start(self, *flags):
        cluster = Cluster(size=1, flags=flags).__enter__()
        self.addCleanup(cluster.__exit__, None, None, None)
        self.node = cluster.nodes[0]
        self.tools = Tools("--endpoints", f"127.0.0.1:{self.node.http_port}")
        self.admin = self.tools.init()
        self.ann, self.bob = (self.tools.person(self.admin, name, "read,write,lease", "")
                              for name in ("ann", "bob"))
        self.keys = 0

    def keyed(self, token, method="PUT", path="/v1/kv/k"):
        self.keys += 1
        return self.node.ask(method, path, b"v" if method == "PUT" else None,
                             {"Idempotency-Key": f"key{self.keys}", **bearer(token)})

    def begin(self, token, method="GET", path="/v1/watch?key=k"):
        """Sends a request that waits, and returns its connection."""
        connection = http.client.HTTPConnection(self.node.host, self.node.http_port, timeout=60)
        self.addCleanup(connection.close)
        connection.request(method, path, headers=bearer(token))
        return connection

    def counts(self, token):
        return self.node.ask("GET", "/v1/node", None, bearer(token)).json()["counts"]

    def test_one_user_cannot_take_all_idempotency_keys_and_the_operator_is_told(self):
        self.start("--idempotency-keys-max", "50")
        lock = self.node.ask("PUT", "/v1/locks/job?ttl=600", b"", bearer(self.ann)).json()
        refusal = first_refusal(lambda: self.keyed(self.ann)).json()
        self.assertIn("idempotency_keys/share", refusal["detail"])
        self.assertEqual(self.keyed(self.bob).status, 200)
        release = self.keyed(self.ann, "DELETE", f"/v1/locks/job?token={lock['token']}")
        self.assertEqual(release.status, 200)

        self.assertEqual(int(self.counts(self.admin)["idempotency keys of user ann"]), 45)
        self.assertNotIn("idempotency keys of user ann", self.counts(self.bob))
        self.assertIn("idempotency keys of user bob", self.counts(self.bob))
        status = self.tools.run(self.admin, "status").stdout
        self.assertIn("holds 46 of at most 50 idempotency keys", status)
        self.assertNotIn("RESOURCE", status)
        self.assertRegex(self.tools.run(self.admin, "status", "--users").stdout,
                         r"ann +idempotency keys +45")
        page = self.node.ask("GET", "/metrics", None, bearer(self.admin)).body.decode()
        self.assertIn('cairn_holdings_used_ratio{kind="idempotency_keys"} 0.92', page)
        self.assertIn('cairn_holdings_refused_total{kind="idempotency_keys",bound="share"} 1', page)
        wait_until(lambda: "of at most 50 idempotency keys" in self.node.log_text(), 5, "the log")

    def test_expired_keys_go_while_nobody_writes(self):
        self.start("--idempotency-window", "100ms")
        self.assertEqual(self.keyed(self.ann).status, 200)
        wait_until(lambda: int(self.counts(self.admin)["idempotency keys"]) == 0, 10, "the sweep")

    def test_a_limit_of_each_user_holds_for_leases(self):
        self.start("--user-leases-max", "2")
        body = json.dumps({"ttl": 600})
        granted = [self.node.ask("POST", "/v1/leases", body, bearer(self.ann)) for _ in range(3)]
        self.assertEqual([answer.status for answer in granted], [200, 200, 429])
        self.assertIn("leases/user", granted[2].json()["detail"])
        self.assertEqual(self.node.ask("POST", "/v1/leases", body, bearer(self.bob)).status, 200)

        warning = "user ann holds 2 of at most 2 leases in partition 0, and is refused more"
        self.assertIn(warning, self.tools.run(self.admin, "status").stdout)
        for token, is_told in ((self.ann, True), (self.bob, False)):
            status = self.node.ask("GET", "/v1/node", None, bearer(token)).body.decode()
            self.assertEqual(warning in status, is_told)
        wait_until(lambda: warning in self.node.log_text(), 5, "the log warns")
        self.node.ask("DELETE", f"/v1/leases/{granted[0].json()['id']}", None, bearer(self.ann))
        wait_until(lambda: "user ann is below its limit of leases again" in self.node.log_text(), 5,
                   "the log tells of the room")

    def test_the_first_write_of_a_new_cluster_meets_the_newest_level_and_its_limits(self):
        for size in (1, 3):
            cluster = Cluster(size=size, flags=("--lock-bytes-max", "1KiB"))
            self.addCleanup(cluster.__exit__, None, None, None)
            for node in cluster.nodes:
                node.start()
            answers = []

            def is_answered(node=cluster.nodes[0], answers=answers):
                with contextlib.suppress(OSError):
                    answers.append(node.ask("PUT", "/v1/locks/job?ttl=600", bytes(2000)))
                return answers and answers[-1].status != 503

            wait_until(is_answered, 20, "the first request for a lock is answered")
            self.assertEqual(answers[-1].status, 429, answers[-1].body)
            self.assertIn("lock_bytes/partition", answers[-1].json()["detail"])

    def test_a_plain_put_right_after_the_start_is_applied_at_the_newest_level(self):
        cluster = Cluster(size=1)
        self.addCleanup(cluster.__exit__, None, None, None)
        node = cluster.nodes[0]
        node.start()
        node.write("first", b"v")
        self.assertGreaterEqual(node.metric("cairn_feature_level"), 5)

    def test_kvctl_lock_tells_of_a_limit_at_once_and_gives_up_after_its_wait(self):
        self.start("--user-locks-max", "1")
        held = self.node.ask("PUT", "/v1/locks/held?ttl=600", b"", bearer(self.ann))
        self.assertEqual(held.status, 200)
        for wait, retries in (("0s", False), ("1s", True)):
            ran = self.tools.run(self.ann, "--timeout", "1h", "lock", "free", "--wait", wait,
                                 "--", "true")
            self.assertEqual(ran.returncode, 125)
            self.assertIn("locks/user", ran.stderr.splitlines()[0])
            self.assertEqual("trying again" in ran.stderr, retries)

    def test_a_refused_sync_of_a_folder_ends_after_its_timeout(self):
        self.start("--user-waits-under-way", "1")
        connection = http.client.HTTPConnection(self.node.host, self.node.http_port, timeout=60)
        self.addCleanup(connection.close)
        connection.request("GET", "/v1/watch?key=k", headers=bearer(self.ann))
        watch = connection.getresponse()
        self.assertEqual(watch.status, 200)
        ran = self.tools.run(self.ann, "--timeout", "1s", "watch", "a/", "--once",
                             "--to-dir", self.node.data_dir + "-copy")
        self.assertEqual(ran.returncode, 1, ran.stderr)
        self.assertIn("overloaded", ran.stderr.splitlines()[0])

    def test_the_watchers_of_one_user_leave_a_place_for_the_lock_wait_of_another(self):
        self.start("--watchers-max", "20")

        def watch():
            connection = http.client.HTTPConnection(self.node.host, self.node.http_port, timeout=60)
            self.addCleanup(connection.close)
            connection.request("GET", "/v1/watch?key=k", headers=bearer(self.ann))
            self.watches.append(connection.getresponse())
            return self.watches[-1]

        self.watches = []
        first_refusal(watch)
        self.assertEqual(len(self.watches) - 1, 18)
        wait = self.node.ask("PUT", "/v1/locks/job?ttl=10&wait=5", b"", bearer(self.bob))
        self.assertEqual(wait.status, 200)
        wait_until(lambda: self.counts(self.admin).get("watchers of user ann") == "18", 5,
                   "the status shows them")

    def test_more_tokens_give_a_user_no_more_of_the_places_for_waiting_requests(self):
        self.start("--watchers-max", "20")
        second, third = (self.tools.must(self.admin, "auth", "token", "create", "ann")
                         for _ in range(2))
        self.node.ask("PUT", "/v1/locks/job?ttl=600", b"", bearer(self.bob))
        for _ in range(9):
            self.begin(self.ann, "PUT", "/v1/locks/job?ttl=600&wait=60")
        wait_until(lambda: self.counts(self.admin).get("lock requests of user ann") == "9", 5,
                   "they all wait")
        watches = [self.begin(token).getresponse() for token in [second] * 9 + [third, self.bob]]
        self.assertEqual([watch.status for watch in watches], [200] * 9 + [429, 200])


if __name__ == "__main__":
    unittest.main()
