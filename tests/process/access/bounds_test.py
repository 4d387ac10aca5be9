#!/usr/bin/env python3
"""The `start` and `end` of a prefix delete and of a transaction's list, over HTTP."""
import json
import unittest

from access.access_test import Tools, bearing
from access.audit_test import AuditedCluster
from cluster import Cluster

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


if __name__ == "__main__":
    unittest.main(verbosity=2)
