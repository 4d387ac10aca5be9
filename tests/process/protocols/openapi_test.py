"""The OpenAPI document: it is the one in docs/, and every operation answers as it says.

CAIRN_RECORD=1 writes docs/openapi.json anew. The class Linted needs the npm registry."""
import importlib.util
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

import openapi
from backups.scheduled_backups_test import Scheduled
from cluster import Cluster, wait_until

TRANSACTION = {
    "if": [{"key": "{t}/a", "exists": False, "version": {"lt": 5}}],
    "then": [{"put": "{t}/a", "value_base64": "/w==", "prev": True, "ttl": "1m"},
             {"add": "{t}/n", "by": -1}, {"get": "{t}/a"}, {"list": "{t}/", "limit": 5},
             {"delete": "{t}/b"}, {"delete_prefix": "{t}/c"}]}
GRANT = {"prefix": "web/", "rights": ["read"]}


class Served(unittest.TestCase):
    def setUp(self):
        self.token = None

    def call(self, method, target, body=None):
        """Returns the JSON of a success. A JSON body must fit the document too."""
        if isinstance(body, dict):
            content = openapi.operation(method, openapi.path_of(target))["requestBody"]["content"]
            self.assertIsNone(openapi.misfit(content["application/json"]["schema"], body))
            body = json.dumps(body)
        headers = {"Authorization": f"Bearer {self.token}"} if self.token else {}

        def answered():
            answer = self.node.ask(method, target, body, headers)
            waits = answer.status >= 400 and answer.json()["retryable"]
            return None if waits else answer
        answer = wait_until(answered, 10, f"{method} {target}")
        self.assertLess(answer.status, 300, (method, target, answer.body))
        return answer.json() if answer.headers["Content-Type"] == "application/json" else None

    def test_the_document_in_docs_is_the_served_one(self):
        with Cluster(1) as cluster:
            served = cluster.nodes[0].ask("GET", "/v1/openapi.json").body.decode()
            if os.environ.get("CAIRN_RECORD"):
                openapi.DOCUMENT.write_text(served)
        self.assertTrue(served == openapi.DOCUMENT.read_text(),
                        "docs/openapi.json is stale: run this test with CAIRN_RECORD=1")

    def use_data(self):
        call = self.call
        call("PUT", "/v1/history", {"window": "10m", "bytes_max": "64MiB"})
        lease = call("POST", "/v1/leases", {"ttl": 60, "near": "{t}"})["id"]
        for target in ("/v1/kv/a?prev&ttl=60", "/v1/kv/a?prev", f"/v1/kv/{{t}}%FF?lease={lease}"):
            call("PUT", target, b"\xff")
        call("POST", "/v1/txn", TRANSACTION)
        call("POST", "/v1/txn", {"then": [{"claim": "{t}/a", "under": "{t}/held/", "ttl": 60},
                                          {"list": "{t}/", "limit": 1, "reverse": True}]})
        call("POST", "/v1/txn", {"if": [{"key": "a", "exists": True}],
                                 "then": [{"get": "a", "ttl": None}], "else": None, "fence": None})
        call("PUT", "/v1/history", {"window": "10m", "bytes_max": None})
        head = self.node.ask("HEAD", "/v1/kv/absent")
        described = openapi.operation("HEAD", "/v1/kv/{key}")["responses"][str(head.status)]
        for name in ("ETag", "Cairn-Read-Path"):
            self.assertIn(name, head.headers)
            self.assertIn(name, described["headers"])
        token = call("PUT", "/v1/locks/job?ttl=60", "me")["token"]
        self.assertEqual(self.node.ask("PUT", "/v1/locks/job", "another").status, 409)
        call("PUT", "/v1/quotas?prefix=q/", {"keys_max": 5})
        for target in ("kv/a", "kv/a?raw", "kv?limit=1", "kv?count_only", "kv?keys_only", "leases",
                       f"leases/{lease}", "locks", "locks/job", "locks/free", "history", "usage",
                       "quotas", "ring/a"):
            call("GET", "/v1/" + target)
        call("PUT", f"/v1/leases/{lease}")
        for target in ("kv/a?prev", "kv?prefix=&all=true",
                       f"leases/{lease}", f"locks/job?token={token}",
                       "quotas?prefix=q/"):
            call("DELETE", "/v1/" + target)

    def use_cluster(self, cluster):
        call = self.call
        for target in ("/health", "/livez", "/readyz", "/metrics", "/v1/cluster", "/v1/backup",
                       "/v1/node", "/v1/node/log-level", "/v1/debug/slow", "/v1/openapi.json",
                       "/v1/cluster/health"):
            call("GET", target)
        self.assertEqual(cluster.leader().ask("GET", "/leaderz").status, 200)
        follower = next(node.id for node in cluster.nodes if node is not cluster.leader())
        for verb in ("diff", "heal"):
            call("POST", f"/v1/cluster/partitions/0/{verb}", {"node": follower})
        call("POST", "/v1/cluster/partitions", {"count": 3, "dry_run": True})
        call("POST", "/v1/cluster/partitions/0/leader", {"to": follower})
        call("POST", "/v1/cluster/nodes", {"remove": [3], "dry_run": True})
        call("PUT", "/v1/node/log-level", {"level": "info"})
        call("POST", "/v1/node/compact")
        call("POST", "/v1/config", {"set": [{"name": "slow_request", "value": "1s"}]})
        call("POST", "/v1/config/rollback", {"version": 0})
        for target in ("/v1/config", "/v1/config/history"):
            call("GET", target)
        call("POST", "/v1/node/drain", {"seconds": 600})
        self.assertEqual(self.node.ask("GET", "/readyz").status, 503)
        call("DELETE", "/v1/node/drain")

    def use_access_control(self):
        call = self.call
        self.token = call("POST", "/v1/auth/init", {"ttl": "1h"})["token"]
        call("PUT", "/v1/auth/roles/web", {"grants": [GRANT]})
        call("POST", "/v1/auth/roles/web", {"add": [GRANT]})
        call("PUT", "/v1/auth/users/ann", {"roles": ["web"]})
        call("POST", "/v1/auth/users/ann", {"add": ["web"]})
        made = call("POST", "/v1/auth/tokens", {"user": "ann", "note": "n"})["tokens"][-1]["id"]
        for target in ("status", "whoami", "users", "users/ann", "roles", "roles/web", "tokens"):
            call("GET", "/v1/auth/" + target)
        for target in (f"tokens/{made}", "users/ann", "roles/web"):
            call("DELETE", "/v1/auth/" + target)
        call("POST", "/v1/auth/disable")

    def test_every_operation_answers_as_the_document_says(self):
        with Cluster(3, ["--partitions", "1", "--slow-request", "1ms"]) as cluster:
            self.node = cluster.nodes[0]
            self.use_data()
            self.use_cluster(cluster)
            self.use_access_control()
        with Scheduled(1) as cluster:
            self.node, self.token = cluster.nodes[0], None
            self.call("POST", "/v1/node/backup")
        succeeded = {kind[:2] for kind in openapi.seen if kind[2] < 300}
        described = {(method.upper(), path) for path, methods in openapi.document()["paths"].items()
                     for method in methods if method != "head"}
        # A watch never ends, and member_test.py promotes a learner.
        self.assertEqual(described - succeeded,
                         {("GET", "/v1/watch"), ("POST", "/v1/cluster/nodes/{id}/promote")})

    def test_all_content_has_a_schema(self):
        """A generator types the whole answer as unknown if one of its forms has none."""
        for path, methods in openapi.document()["paths"].items():
            for method in methods:
                described = openapi.operation(method, path)
                for body in (described.get("requestBody", {}), *described["responses"].values()):
                    for name, content in body.get("content", {}).items():
                        self.assertIn("schema", content, (method, path, name))

    def test_the_check_can_fail(self):
        self.assertTrue(importlib.util.find_spec("jsonschema"), "install python3-jsonschema")

        def fault(body, status=200, content_type="application/json"):
            return openapi.fault_of("PUT", "/v1/kv/{key}", status, content_type, json.dumps(body))
        put = {"revision": 5, "version": "1", "created": True}
        item = {"key": "k", "create_revision": 1, "mod_revision": 1, "version": "1"}
        self.assertIsNone(fault({**put, "prev": item}))
        for wrong in ({**put, "version": 1}, {**put, "more": True}, {"revision": 5},
                      {**put, "prev": {**item, "key_base64": "aw=="}}):
            self.assertIsNotNone(fault(wrong), wrong)
        self.assertIsNotNone(fault(put, 201))
        problem = {"type": "", "title": "", "status": 404, "detail": "", "retryable": False}
        as_problem = (404, "application/problem+json")
        self.assertIsNone(fault({**problem, "code": "lease_not_found"}, *as_problem))
        self.assertIsNotNone(fault({**problem, "code": "key_not_found"}, *as_problem))


class Linted(unittest.TestCase):
    def test_redocly_passes_the_document(self):
        quiet = dict(os.environ, REDOCLY_TELEMETRY="off", REDOCLY_SUPPRESS_UPDATE_NOTICE="true")
        with tempfile.TemporaryDirectory() as folder:
            for file in (pathlib.Path(__file__).parents[1] / "openapi_linter").iterdir():
                shutil.copy(file, folder)
            for command in (["npm", "ci", "--ignore-scripts", "--prefer-offline", "--no-audit",
                             "--no-fund", "--no-update-notifier"],
                            ["node_modules/.bin/redocly", "lint", "--format", "stylish",
                             openapi.DOCUMENT]):
                subprocess.run(command, cwd=folder, env=quiet, check=True)


if __name__ == "__main__":
    unittest.main()
