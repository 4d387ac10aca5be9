#!/usr/bin/env python3
"""Which keys a list, a prefix delete, a grant or a quota covers, over HTTP and by kvctl."""
import json
import unittest

from access.access_test import Tools, bearing
from access.audit_test import AuditedCluster
from cluster import Cluster, wait_until

KEYS = [f"log/{i}" for i in range(1, 6)]
LIST = json.dumps({"then": [{"list": "log/", "start": "log/2", "end_base64": "bG9nLzQ="}]})


def keys_at(node, headers=None):
    listed = node.ask("GET", "/v1/kv?prefix=log/", None, headers)
    return [item["key"] for item in listed.json()["items"]]


class Present(unittest.TestCase):
    def test_bounds_need_the_rights_of_their_prefix_and_are_audited(self):
        with AuditedCluster(size=1, flags=["--partitions", "2"]) as cluster:
            node = cluster.nodes[0]
            for key in KEYS:
                node.write(key, b"v")
            tools = Tools("--endpoints", f"127.0.0.1:{node.http_port}")
            admin = tools.init()
            ann = bearing(tools.person(admin, "ann", "read,write", "log/"))

            listed = node.ask("POST", "/v1/txn", LIST, ann).json()["results"][0]["items"]
            self.assertEqual([item["key"] for item in listed], ["log/2", "log/3"])
            for query, status in (("prefix=&end=log/3&all=true", 403), ("prefix=&end=log/3", 400),
                                  ("prefix=log/&end=3", 400), ("prefix=log/&end=", 400),
                                  ("prefix=log/&start=log/2&end=log/4", 200)):
                self.assertEqual(node.ask("DELETE", "/v1/kv?" + query, None, ann).status, status)
            misplaced = json.dumps({"then": [{"delete_prefix": "log/", "end": "log/2"}]})
            self.assertEqual(node.ask("POST", "/v1/txn", misplaced, ann).status, 400)
            self.assertEqual(keys_at(node, ann), ["log/1", "log/4", "log/5"])
            line = node.line_with(action="delete_prefix", user="ann", prefix="log/", result="ok")
            self.assertEqual((line["start"], line["end"]), ("log/2", "log/4"))

    def test_a_delimiter_lists_one_level_for_curl_and_kvctl(self):
        with Cluster(1, ["--partitions", "2"]) as cluster:
            node = cluster.nodes[0]
            for key in ("app/a/1", "app/a/2", "app/b", "app/c/d/3", "app/%ff/4", "top"):
                self.assertEqual(node.ask("PUT", "/v1/kv/" + key, b"v").status, 200)
            page = node.ask("GET", "/v1/kv?prefix=app/&delimiter=/").json()
            self.assertEqual([item["key"] for item in page["items"]], ["app/b"])
            self.assertEqual(page["prefixes"], ["app/a/", "app/c/"])
            self.assertEqual(page["prefixes_base64"], ["YXBwL/8v"])
            for query, hint in (("delimiter=/&count_only", "leave out the delimiter"),
                                ("count", "count_only"), ("keys", "keys_only")):
                self.assertIn(hint, node.ask("GET", "/v1/kv?" + query).json()["detail"])
            self.assertEqual(node.ask("DELETE", "/v1/kv?prefix=app/&delimiter=/").status, 400)

            self.assertEqual(cluster.kvctl("ls")[1], "app/\ntop\n")
            self.assertEqual(cluster.kvctl("ls", "app/", "--reverse")[1].split(),
                             ["app/\\xff/", "app/c/", "app/b", "app/a/"])
            page = json.loads(cluster.kvctl("ls", "app/", "--limit", "2", "--output", "json")[1])
            self.assertEqual((page["prefixes"], len(page["items"])), (["app/a/"], 1))
            self.assertIn(b'cairn_calls_total{kind="put",outcome="ok"} 0\n',
                          node.ask("GET", "/metrics").body)

    def test_a_cursor_goes_on_only_with_the_bounds_of_its_delete(self):
        with Cluster(size=1, flags=["--partitions", "2"]) as cluster:
            node = cluster.nodes[0]
            for key in KEYS:
                node.write(key, b"v")

            def delete(query):
                return node.ask("DELETE", "/v1/kv?prefix=log/&limit=1" + query)
            cursor = delete("&end=log/4").json()["next"]
            left = keys_at(node)
            for other in ("", "&end=log/5", "&start=log/4", "&start=log/1&end=log/4"):
                refused = delete(f"{other}&cursor={cursor}")
                self.assertEqual(refused.status, 400, other)
                self.assertIn("repeat the start and end", refused.json()["detail"])
                self.assertEqual(refused.json()["committed"], "no")
            self.assertEqual(delete("&start=log/4&end=log/2").status, 400)
            self.assertEqual(keys_at(node), left)
            while cursor:
                cursor = delete(f"&end=log/4&cursor={cursor}").json()["next"]
            self.assertEqual(keys_at(node), KEYS[3:])

    def test_a_list_takes_a_prefix_with_bounds(self):
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            for key in [*KEYS, "other"]:
                node.write(key, b"v")
            listed = node.ask("GET", "/v1/kv?prefix=log/&start=log/4").json()["items"]
            self.assertEqual([item["key"] for item in listed], KEYS[3:])
            self.assertEqual(node.ask("GET", "/v1/kv?prefix=log/&end=3").status, 400)

    def test_an_unset_variable_does_not_widen_a_write(self):
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            node.write("a", b"kept")
            for query in ("prefix=", "prefix=&end=b", "prefix=&all=", "prefix=a&start="):
                self.assertEqual(node.ask("DELETE", "/v1/kv?" + query).status, 400, query)
            delete = [{"delete": "a"}]
            for txn in ({"else": [{"delete_prefix": ""}]},
                        {"if": [{"key": "a", "exists": True, "version": None}], "then": delete},
                        {"if": [{"key": "a", "version": {"gt": 0, "le": None}}], "then": delete}):
                self.assertEqual(node.ask("POST", "/v1/txn", json.dumps(txn)).status, 400, txn)
            for words in (("txn", "", "delete a"), ("txn", "delete_prefix ''"),
                          ("put", "a", "--if-absent"), ("put", "a", "--keep_ttl"),
                          ("del", "a", "--fence", "")):
                self.assertNotEqual(cluster.kvctl(*words)[0], 0, words)
            self.assertEqual(node.ask("GET", "/v1/kv/a").json()["value"], "kept")
            for words in (("txn", "delete_prefix '' all"), ("del", "--prefix", "", "--all")):
                node.ask("PUT", "/v1/kv/a", b"v")
                self.assertEqual(cluster.kvctl(*words)[0], 0, words)
                self.assertEqual(node.ask("GET", "/v1/kv/a").status, 404)

    def test_a_list_or_a_delete_without_a_limit_covers_all_keys_or_fails(self):
        with Cluster(size=1, flags=["--partitions", "2"]) as cluster:
            node = cluster.nodes[0]

            def txn(*operations):
                return node.ask("POST", "/v1/txn", json.dumps({"then": operations}))
            node.write("other", b"v")
            txn(*({"put": f"log/{i}", "value": "v"} for i in range(2100)))
            self.assertEqual(len(keys_at(node)), 2100)
            self.assertEqual(len(txn({"list": "log/"}).json()["results"][0]["items"]), 2100)
            refused = txn({"list": "log/"}, {"delete": "other"}).json()
            self.assertEqual((refused["code"], refused["committed"]), ("bad_request", "no"))

            first = node.ask("GET", "/v1/kv?prefix=log/&limit=1").json()
            later = node.ask("GET", "/v1/kv?prefix=log/&cursor=" + first["next"]).json()
            self.assertEqual(len(later["items"]), 100)
            deleted = node.ask("DELETE", "/v1/kv?prefix=log/").json()
            self.assertEqual((deleted["deleted"], deleted["next"], keys_at(node)), (2100, None, []))

            for i in range(101):
                node.ask("PUT", f"/v1/locks/l{i}?ttl=600")
                node.ask("POST", "/v1/leases", '{"ttl":600}')
            for noun in ("locks", "leases"):
                self.assertEqual(len(node.ask("GET", "/v1/" + noun).json()[noun]), 101)

            for i in range(9):
                node.write(f"log/{i}", b"v" * 1_000_000)
            self.assertEqual(node.ask("GET", "/v1/kv?prefix=log/").json()["code"], "too_large")

    def test_a_delete_that_cannot_reach_a_partition_says_that_it_is_partial(self):
        with Cluster(3, ["--partitions", "3", "--replicas", "1", "--timeout", "1s"]) as cluster:
            node, lost = cluster.leader(0), cluster.leader(2)
            self.assertIsNot(node, lost)
            for i in range(30):
                node.write(f"log/{i}", b"v")
            lost.kill()
            self.assertEqual(node.ask("DELETE", "/v1/kv?prefix=log/").json().get("committed"),
                             "partial")

    def test_a_later_page_is_of_the_same_moment_or_fails(self):
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            for key in KEYS:
                node.write(key, b"old")
            first = "/v1/kv?prefix=log/&limit=2"
            later = f"{first}&cursor={node.ask('GET', first).json()['next']}"
            node.stop()
            cluster.start()
            node.write("log/3", b"new")
            for level in ("linearizable", "lease"):
                self.assertEqual(node.ask("GET", f"{later}&consistency={level}").status, 410)
            for leave in ("allow_changes=true", "consistency=eventual"):
                self.assertEqual(node.ask("GET", f"{later}&{leave}").json()["items"][0]["value"],
                                 "new")

    def test_an_unset_variable_gives_no_right_and_no_quota_on_all_keys(self):
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            role, grant = "/v1/auth/roles/shop", {"prefix": "", "rights": ["admin"]}
            wait_until(lambda: node.ask("PUT", role).status == 200, 10, "the role is made")
            for request in (("PUT", role, json.dumps({"grants": [grant]})),
                            ("POST", role, json.dumps({"add": [grant | {"all": False}]})),
                            ("PUT", "/v1/quotas?prefix=", '{"keys_max":1}'),
                            ("PUT", "/v1/quotas?prefix=&all=", '{"keys_max":1}'),
                            ("DELETE", "/v1/quotas?prefix=")):
                self.assertIn("if you mean all keys", node.ask(*request).body.decode(), request)
            for words in (("auth", "role", "set", "shop", "read", ""),
                          ("auth", "role", "grant", "shop", "admin", ""),
                          ("quota", "set", "", "--keys", "1"), ("quota", "remove", "")):
                self.assertIn("add --all", cluster.kvctl(*words, "--neighbours")[2])
                self.assertEqual(cluster.kvctl(*words, "--all")[0], 0, words)
            self.assertEqual(node.ask("GET", role).json()["roles"][0]["grants"],
                             [{"prefix": "", "rights": ["read", "admin"]}])

    def test_kvctl_covers_the_neighbours_of_a_prefix_only_if_it_is_told_to(self):
        with Cluster(size=1, flags=["--history", "10m"]) as cluster:
            node = cluster.nodes[0]
            node.write("other", b"v")
            then = str(node.get("other").json()["mod_revision"])
            for words in (("auth", "role", "set", "one", "read", "tenant1"),
                          ("auth", "role", "grant", "one", "write", "a/", "write", "café"),
                          ("quota", "set", "tenant1", "--keys", "9"),
                          ("undo", "tenant1", "--to", then), ("del", "--prefix", "tenant1"),
                          ("txn", "delete_prefix tenant1")):
                node.write("tenant10/key", b"v")
                for flags in ((), ("--all",)):
                    self.assertEqual(cluster.kvctl(*words, *flags)[0], 2, words)
                self.assertEqual(node.get("tenant10/key").status, 200)
                self.assertEqual(cluster.kvctl(*words, "--neighbours")[0], 0, words)

    def test_a_revocation_that_succeeds_has_ended_the_right(self):
        with Cluster(size=1) as cluster:
            tools = Tools("--endpoints", f"127.0.0.1:{cluster.nodes[0].http_port}")
            admin = tools.init()
            tools.must(admin, "put", "shop/cards/1", "4111")
            ann = tools.person(admin, "ann", "read", "shop/")
            narrow = tools.run(admin, "auth", "role", "revoke", "ann", "read", "shop/cards/")
            self.assertEqual(narrow.returncode, 1)
            self.assertIn("its grant on 'shop/'", narrow.stderr)
            for prefix in ("shop", ""):
                tools.must(admin, "auth", "role", "grant", "ann", "read", "shop/")
                tools.must(ann, "get", "shop/cards/1")
                tools.must(admin, "auth", "role", "revoke", "ann", "read", prefix)
                self.assertIn("forbidden", tools.run(ann, "get", "shop/cards/1").stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
