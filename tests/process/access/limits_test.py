"""Limits and quotas on real nodes, through HTTP, the native door and kvctl."""
import http.client
import json
import unittest

from access.access_test import Tools
from cluster import Cluster, free_ports, wait_until


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


def first_refusal(ask):
    for _ in range(2000):
        answer = ask()
        if answer.status == 429:
            return answer
    raise AssertionError("nothing was refused")


def refused(node, token, by, limit):
    """Returns what the metrics say of one limit."""
    page = node.ask("GET", "/metrics", headers=bearer(token)).body.decode()
    name = f'cairn_limit_refused_total{{by="{by}",limit="{limit}"}} '
    return next(float(line[len(name):]) for line in page.splitlines() if line.startswith(name))


class Limits(unittest.TestCase):
    def test_a_user_at_its_limit_is_told_how_long_to_wait_and_disturbs_nobody(self):
        door = f"127.0.0.1:{free_ports(1)[0]}"
        flags = ["--client", door, "--user-bytes-per-second", "10KiB",
                 "--user-waits-under-way", "1", "--failed-logins-per-second", "2"]
        with Cluster(size=1, flags=flags) as cluster:
            node = cluster.nodes[0]
            tools = Tools("--endpoints", f"127.0.0.1:{node.http_port}")
            admin = tools.init()
            ann, bob = (tools.person(admin, name, "read,write,lease", "")
                        for name in ("ann", "bob"))
            lease = tools.must(ann, "lease", "grant", "60s", "--output", "raw")

            answer = first_refusal(lambda: node.put("big", b"v" * 10_000, **bearer(ann)))
            self.assertEqual(answer.json()["committed"], "no")
            self.assertIn("this user is at the limit of bytes a second", answer.json()["detail"])
            self.assertEqual(node.put("small", b"v", **bearer(bob)).status, 200)
            self.assertEqual(node.ask("PUT", f"/v1/leases/{lease}", None, bearer(ann)).status, 200)
            wait_until(lambda: node.put("big", b"v" * 10_000, **bearer(ann)).status == 200,
                       int(answer.headers["Retry-After"]), "the put passes when it was told to",
                       slack=1)

            guess = bearer("cairn_" + "0" * 64)
            first_refusal(lambda: node.ask("GET", "/v1/kv/small", None, guess))
            self.assertEqual(node.ask("GET", "/v1/kv/small", None, bearer(bob)).status, 200)
            self.assertEqual(refused(node, admin, "failed_login", "requests_per_second"), 1)

            before = refused(node, admin, "user", "bytes_per_second")
            Tools("--endpoints", f"cairn://{door}").run(
                ann, "--workload", "put", "--keys", "4", "--value-size", "6000", "--ops", "4",
                "--clients", "1", "--warmup", "0s", program="kvbench")
            self.assertGreater(refused(node, admin, "user", "bytes_per_second"), before)

            self.check_one_watch_at_a_time(node, bob)

    def check_one_watch_at_a_time(self, node, token):
        def watch():
            connection = http.client.HTTPConnection(node.host, node.http_port, timeout=30)
            self.addCleanup(connection.close)
            connection.request("GET", "/v1/watch?key=small", headers=bearer(token))
            return connection, connection.getresponse()

        first, stream = watch()
        self.assertEqual(stream.status, 200)
        wait_until(lambda: watch()[1].status == 429, 2, "a second watch is refused")
        self.assertEqual(node.put("small", b"w", **bearer(token)).status, 200)
        stream.close()
        first.close()
        wait_until(lambda: watch()[1].status == 200, 2, "a closed watch gives its place back")


class Quotas(unittest.TestCase):
    def test_a_quota_over_partitions_holds_for_every_kind_of_write_and_after_a_crash(self):
        with Cluster(flags=["--partitions", "4", "--history", "10m"]) as cluster:
            one, two, three = cluster.nodes
            for i in range(6):
                one.write(f"shop/old{i}", b"v")
            then = one.get("shop/old5").json()["mod_revision"]
            self.assertEqual(cluster.kvctl("del", "--prefix", "shop/old", "--neighbours")[0], 0)
            self.assertEqual(cluster.kvctl("quota", "set", "shop/", "--keys", "20")[0], 0)
            for i in range(20):
                cluster.nodes[i % 3].write(f"shop/{i}", b"v")

            def is_full(answer):
                return answer.status == 507 and answer.json()["code"] == "quota_exceeded"

            txn = json.dumps({"then": [{"put": "shop/new", "value": "v"}]})
            self.assertTrue(is_full(two.put("shop/new", b"v")))
            self.assertTrue(is_full(three.ask("POST", "/v1/txn", txn)))
            status, _, said = cluster.kvctl("undo", "shop/old", "--neighbours", "--to", str(then))
            self.assertEqual((status, "quota_exceeded" in said), (1, True), said)

            for node in cluster.nodes:
                node.kill()
            cluster.start()
            wait_until(lambda: is_full(one.put("shop/new", b"v")), 10, "the quota is still full")
            self.assertEqual(cluster.kvctl("quota", "--output", "raw")[1],
                             "shop/\t20\t20\t150\t-\n")
            self.assertEqual(cluster.kvctl("del", "shop/3")[0], 0)
            two.write("shop/new", b"v")
            self.assertNotIn(b"shop", one.ask("GET", "/metrics").body)
            self.assertEqual(cluster.kvctl("quota", "remove", "shop/")[0], 0)
            self.assertEqual(
                cluster.kvctl("undo", "shop/old", "--neighbours", "--to", str(then))[0], 0)

    def test_a_request_that_makes_no_sense_is_told_why(self):
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            wait_until(lambda: node.ask("GET", "/v1/quotas").status == 200, 5, "feature level 4")
            for method, query, body, named in (
                    ("PUT", "", '{"keys_max":1}', "prefix"), ("DELETE", "", None, "prefix"),
                    ("PUT", "?prefix=a", '{"keys_max":null}', "keys_max"),
                    ("PUT", "?prefix=a", '{"keys":1}', "keys_max"),
                    ("PUT", "?prefix=a", '{"bytes_max":-1}', "bytes_max"),
                    ("GET", "?limit=1", None, "limit")):
                answer = node.ask(method, "/v1/quotas" + query, body)
                self.assertEqual(answer.status, 400, answer.body)
                self.assertIn(named, answer.json()["detail"])
            answer = node.ask("PUT", "/v1/quotas?prefix=%FF", '{"keys_max":0}')
            self.assertEqual(answer.json()["quotas"][0]["prefix_base64"], "/w==")


if __name__ == "__main__":
    unittest.main()
