"""What one user makes real nodes keep is bounded, shown, and leaves room for others."""
import http.client
import itertools
import json
import unittest

from access_test import Tools
from cluster import Cluster, wait_until
from limits_test import bearer, first_refusal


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
        self.assertRegex(status, r"ann +idempotency keys +45")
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
        refusal = first_refusal(lambda: self.node.ask("POST", "/v1/leases", body, bearer(self.ann)))
        self.assertIn("leases/user", refusal.json()["detail"])
        self.assertEqual(self.node.ask("POST", "/v1/leases", body, bearer(self.bob)).status, 200)

    def test_kvctl_lock_tells_of_a_limit_at_once_and_gives_up_after_its_wait(self):
        self.start("--user-locks-max", "1")
        names = itertools.count()

        def is_refused():
            path = f"/v1/locks/held{next(names)}?ttl=600"
            return self.node.ask("PUT", path, b"", bearer(self.ann)).status == 429

        wait_until(is_refused, 10, "the leader has replicated its limits")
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


if __name__ == "__main__":
    unittest.main()
