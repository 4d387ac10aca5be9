"""Transactions, the past, watches, leases and locks over HTTP, as docs/http.md promises them, on
three nodes: with one partition, and with several, of which each node lacks some."""
import concurrent.futures
import datetime
import itertools
import json
import socket
import threading
import unittest
from urllib.parse import quote

from cluster import PATIENCE, Cluster, wait_until
from events import Watch

FUTURE = 2**53 - 1


class Contract:
    """Each test has a prefix of its own, `self.t`. Requests go to the nodes in turn."""
    flags = ()
    written = 1  # the revision of the test's last write

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(3, ["--watch-heartbeat", "200ms", "--slow-request", "1ms",
                                  "--history", "10m", "--timeout", f"{5 * PATIENCE:.0f}s",
                                  *cls.flags]).__enter__()
        cls.addClassCleanup(cls.cluster.__exit__, None, None, None)
        cls.turns = itertools.cycle(cls.cluster.nodes)
        cls.background = concurrent.futures.ThreadPoolExecutor(4)
        cls.addClassCleanup(cls.background.shutdown)
        wait_until(lambda: all(node.ask("GET", "/v1/history").json().get("oldest_revision")
                               for node in cls.cluster.nodes), 10, "history is on")

    def setUp(self):
        self.t = "{%s}/" % self._testMethodName.split("_")[1]

    def ask(self, method, target, body=None, **headers):
        """In the target, "@" stands for the test's prefix."""
        if isinstance(body, dict):
            body = json.dumps(body).replace("@", self.t)
        fields = {name.replace("_", "-"): text.replace("@", self.t)
                  for name, text in headers.items()}
        return next(self.turns).ask(method, target.replace("@", quote(self.t)), body, fields, 40)

    def ok(self, method, target, body=None, **headers):
        """Writes of keys must get rising revisions, because tests read and watch by them. Across
        nodes and partitions they do so only if each names the revision of the last."""
        writes = method != "GET" and target.startswith(("/v1/kv", "/v1/txn"))
        if writes:
            headers["Cairn_Min_Revision"] = str(self.written)
        answer = self.ask(method, target, body, **headers)
        self.assertEqual(answer.status, 200, answer.body)
        if writes:
            self.written = max(self.written, answer.json()["revision"])
        return answer.json()

    def refused(self, status, code, *request, naming="", **headers):
        answer = self.ask(*request, **headers)
        problem = answer.json()
        self.assertEqual((answer.status, problem.get("code")), (status, code), problem)
        self.assertIn(naming, problem["detail"])
        if request[0] != "GET":
            self.assertEqual(problem["committed"], "no")
        return problem

    def put(self, key, value="v"):
        return self.ok("PUT", "/v1/kv/@" + key, value)["revision"]

    def values(self, query=""):
        items = self.ok("GET", "/v1/kv?prefix=@" + query)["items"]
        return {item["key"].removeprefix(self.t): item["value"] for item in items}

    def watch(self, query, last_id=None, accept=None):
        return Watch(next(self.turns).http_port, query.replace("@", quote(self.t)), last_id, accept)

    def told(self, events):
        return [(event.name, event.data["key"].removeprefix(self.t)) for event in events]

    def wait_for_waiters(self, count):
        wait_until(lambda: sum(node.metric("cairn_http_watchers") for node in self.cluster.nodes)
                   == count, 5, f"{count} requests wait")

    def wait_for_queue(self, length):
        wait_until(lambda: self.ok("GET", "/v1/locks/@l")["waiting"] == length, 5,
                   f"{length} wait for the lock")

    def test_Txn_TakesOneBranch_AndSeesItsOwnWrites(self):
        for key, value in (("b", "x"), ("n", "7"), ("q/1", ""), ("q/2", "")):
            last = self.put(key, value)
        txn = {"if": [{"key": "@a", "exists": False}, {"key": "@b", "value": "x"},
                      {"key": "@n", "version": {"lt": 5}},
                      {"prefix": "@q/", "mod_revision": {"le": last}}],
               "then": [{"put": "@a", "value_base64": "/w==", "prev": True}, {"delete": "@b"},
                        {"get": "@b"}, {"add": "@n", "by": -1}, {"delete_prefix": "@q/"},
                        {"list": "@", "limit": 1}],
               "else": [{"get": "@n"}]}
        done = self.ok("POST", "/v1/txn", txn, Idempotency_Key="@once")
        revision = done["revision"]
        item = {"key": self.t + "a", "value_base64": "/w==", "create_revision": revision,
                "mod_revision": revision, "version": "1"}
        self.assertEqual(done, {"succeeded": True, "revision": revision, "results": [
            {"revision": revision, "version": "1", "created": True, "prev": None}, {"deleted": 1},
            {"item": None}, {"value": "6", "version": "2"}, {"deleted": 2},
            {"items": [item], "more": True}]})
        again = self.ask("POST", "/v1/txn", txn, Idempotency_Key="@once")
        self.assertEqual((again.json(), again.headers["Idempotency-Replayed"]), (done, "true"))
        other = self.ok("POST", "/v1/txn", txn)
        self.assertEqual((other["succeeded"], other["results"][0]["item"]["value"]), (False, "6"))
        self.assertTrue(self.ok("POST", "/v1/txn", {})["succeeded"])

    def test_BadTxn_NamesTheMember_AndDoesNothing(self):
        before = {"text": "x", "top": str(2**63 - 1)}
        for key, value in before.items():
            self.put(key, value)
        first = {"put": "@a", "value": "1"}
        for status, code, naming, second in (
                (400, "duplicate_key", "then[1]", {"delete": "@a"}),
                (400, "duplicate_key", "then[", {"delete_prefix": "@"}),
                (400, "bad_request", "incr", {"incr": "@n"}),
                (400, "key_too_large", "then[1]", {"get": "@" + "k" * 4096}),
                (404, "lease_not_found", "", {"put": "@b", "value": "", "lease": self.ended()}),
                (422, "not_a_number", "then[1]", {"add": "@text", "by": 1}),
                (422, "out_of_range", "then[1]", {"add": "@top", "by": 1})):
            with self.subTest(code):
                self.refused(status, code, "POST", "/v1/txn", {"then": [first, second]},
                             naming=naming)
        self.refused(400, "bad_request", "POST", "/v1/txn", {"if": [{}], "then": [first]},
                     naming="if[0]")
        self.refused(400, "bad_request", "POST", "/v1/txn", '{"else":[],"else":[]}', naming="else")
        puts = [{"put": f"@{i}", "value": ""} for i in range(65537)]
        self.refused(413, "too_large", "POST", "/v1/txn", {"then": puts}, naming="then")
        self.assertEqual(self.values(), before)
        self.assertEqual(len(self.ok("POST", "/v1/txn", {"then": puts[:1025]})["results"]), 1025)

    def test_LargeTxn_MayFillABatch(self):
        puts = [{"put": f"@{i}", "value": "v" * 10**6} for i in range(9)]
        self.refused(413, "too_large", "POST", "/v1/txn", {"then": puts})
        self.ok("POST", "/v1/txn", {"then": puts[:3]})

    def test_Past_IsReadByRevisionOrTime(self):
        first = self.put("k", "1")
        self.put("k", "2")
        last = self.put("later")
        self.ok("DELETE", "/v1/kv/@k")
        for _ in self.cluster.nodes:
            read = self.ask("GET", f"/v1/kv/@k?revision={first}&raw")
            self.assertEqual((read.body, read.headers["Cairn-Read-Path"]), (b"1", "history"))
        self.assertEqual(self.values(f"&revision={last}"), {"k": "2", "later": "v"})
        before = (datetime.datetime.fromisoformat("2024-01-01T02:00:00+02:00") +
                  datetime.timedelta(milliseconds=(first >> 13) - 1))
        self.assertEqual(self.values("&at=" + before.isoformat()), {})
        self.assertEqual(self.values("&at=-0s"), {"later": "v"})
        gone = self.refused(410, "compacted", "GET", "/v1/kv/@k?at=-1h")
        self.assertLessEqual(gone["oldest_revision"], first)
        self.refused(400, "bad_request", "GET", f"/v1/kv/@k?revision={FUTURE}", naming="revision")
        self.assertEqual(self.ok("PUT", "/v1/history", {"window": "20m"})["window"], 1200)
        self.assertEqual(self.ok("GET", "/v1/history")["window"], 1200)

    def test_Pages_AreOfOneMoment(self):
        for key in "abc":
            self.put(key)
        page = self.ok("GET", "/v1/kv?prefix=@&limit=1")
        self.ok("DELETE", "/v1/kv/@b")
        self.assertEqual(self.values("&cursor=" + page["next"]), {"b": "v", "c": "v"})

    def test_Levels_SayWhatServedThem(self):
        for level in ("linearizable", "lease", "causal", "bounded&max_age=5s", "eventual"):
            for _ in self.cluster.nodes:
                revision = self.put("k")
                read = self.ask("GET", "/v1/kv/@k?consistency=" + level,
                                Cairn_Min_Revision=str(revision))
                self.assertEqual(read.json().get("mod_revision"), revision, (level, read.body))
                self.assertIn(read.headers["Cairn-Read-Path"], ("read-index", "lease", "local"))
                if level not in ("causal", "eventual"):
                    self.assertLessEqual(int(read.headers["Cairn-Max-Age"]), 5000)

    def test_Explain_ShowsThePhases_AndSlowRequestsHideTheirKeys(self):
        def phases(*request):
            timing = self.ask(*request).headers["Server-Timing"]
            return {part.split(";")[0] for part in timing.split(", ")}
        for request in (("PUT", "/v1/kv/@k?explain", "v"),
                        ("POST", "/v1/txn?explain", {"then": [{"add": "@n", "by": 1}]})):
            for _ in self.cluster.nodes:
                self.assertLessEqual({"propose", "commit", "apply", "total"}, phases(*request))
        self.assertIn("read", phases("GET", "/v1/kv/@absent?explain"))
        self.put("large", "v" * 10**6)
        slow = [self.ask("GET", "/v1/debug/slow") for _ in self.cluster.nodes]
        self.assertTrue(any(answer.json()["requests"] for answer in slow))
        self.assertFalse(any(b"Explain" in answer.body for answer in slow))

    def test_Watch_TellsEachChangeOnce_AndResumesOnAnyNode(self):
        start = self.put("before")
        with self.watch("prefix=@&prev") as watch:
            self.assertEqual(watch.next().name, "progress")
            early = watch.last_id
            self.put("a", "1")
            self.ok("POST", "/v1/txn", {"then": [{"delete": "@a"}, {"put": "@b", "value": "2"}]})
            events = watch.changes(3)
            while watch.next().name != ":":
                pass
        self.assertEqual(self.told(events), [("put", "a"), ("delete", "a"), ("put", "b")])
        self.assertEqual([event.id is not None for event in events], [True, False, True])
        self.assertEqual(events[1].data["prev"]["value"], "1")
        self.assertNotIn("value", events[1].data)
        for _ in self.cluster.nodes:
            with self.watch("prefix=@&prev", early) as again:
                self.assertEqual([e.data for e in again.changes(3)], [e.data for e in events])
        for query, last_id, first in ((f"prefix=@&after={start}", None, ("put", "a")),
                                      ("prefix=@&after=0", None, ("put", "before")),
                                      ("prefix=@&after=0", events[0].id, ("delete", "a")),
                                      ("prefix=@&after=0&filter=delete", None, ("delete", "a")),
                                      ("key=@b&after=0", None, ("put", "b")),
                                      ("start=@b&end=@bb&after=0", None, ("put", "b"))):
            with self.subTest(query), self.watch(query, last_id) as watch:
                self.assertEqual(self.told(watch.changes(1)), [first])

    def test_EventSource_CutInsideATransaction_GetsNoEventTwice(self):
        query = f"prefix=@&after={self.put('before')}"
        self.ok("POST", "/v1/txn", {"then": [{"put": "@" + key, "value": ""} for key in "abc"]})
        last_id, events = None, []
        for _ in "abc":
            with self.watch(query, last_id, "text/event-stream") as watch:
                events += watch.changes(1)
                last_id = watch.last_id
        told = self.told(events)  # Those of several partitions come partition by partition.
        self.assertEqual(told if "{" in self.t else sorted(told), [("put", key) for key in "abc"])
        self.assertEqual([event.data.get("more") for event in events], [True, True, None])

    def test_Initial_GivesTheItems_ThenProgress_ThenChanges(self):
        self.put("b")
        self.put("a")
        with self.watch("prefix=@&initial") as watch:
            first, second, progress = watch.next(), watch.next(), watch.next()
            self.assertEqual(self.told([first, second]), [("put", "a"), ("put", "b")])
            self.assertEqual(progress.name, "progress")
            self.put("c")
            self.assertEqual(self.told(watch.changes(1)), [("put", "c")])
        for last_id, rest in ((first.id, "bc"), (second.id, "c"), (progress.id, "c")):
            with self.watch("prefix=@&initial", last_id) as watch:
                self.assertEqual(self.told(watch.changes(len(rest))), [("put", k) for k in rest])
        with self.watch("key=@a&initial") as watch:
            self.assertEqual([watch.next().name, watch.next().name], ["put", "progress"])
        self.refused(400, "bad_request", "GET", "/v1/watch?key=@a&initial&after=1", naming="after")

    def test_Numbers_CompareAsNumbers_AndStringsAsBytes(self):
        def holds(key, value):
            return self.ok("POST", "/v1/txn", {"if": [{"key": key, "value": value}]})["succeeded"]
        self.put("stock", "9")
        self.put("text", "nine")
        self.assertEqual([holds("@stock", {"ge": 10}), holds("@stock", {"ge": "10"}),
                          holds("@stock", 9), holds("@absent", {"gt": -1, "lt": 1})],
                         [False, True, True, True])
        self.refused(422, "not_a_number", "POST", "/v1/txn", {"if": [{"key": "@text", "value": 1}]},
                     naming="if[0]")
        self.refused(400, "bad_request", "POST", "/v1/txn", {"if": [{"key": "@k", "value": 1.5}]})

    def test_Null_MeansAbsent_AndNoBodyIsIgnored(self):
        put = {"put": "@k", "value": "v", "ttl": None, "lease": None, "get": None}
        self.ok("POST", "/v1/txn", {"if": None, "then": [put], "else": None, "fence": None})
        self.refused(400, "bad_request", "POST", "/v1/txn", {"if": [{"key": "@k", "value": None}]})
        path = "/v1/leases/" + self.ok("POST", "/v1/leases", {"ttl": 60, "near": None})["id"]
        self.ok("PUT", path, {"ttl": 60})
        self.refused(400, "bad_request", "PUT", path, {"ttl": 600}, naming="ttl")
        self.refused(400, "bad_request", "DELETE", "/v1/kv?prefix=@", {"limit": 1}, naming="body")
        self.assertEqual(self.values(), {"k": "v"})

    def test_Ttl_IsShownOnEveryNode(self):
        revision = self.ok("POST", "/v1/txn",
                           {"then": [{"add": "@hits", "by": 1, "ttl": 60}]})["revision"]
        for _ in self.cluster.nodes:
            item = self.ok("GET", "/v1/kv/@hits")
            self.assertTrue(0 < item["ttl"] <= 60 and "lease" not in item, item)
        for _ in self.cluster.nodes:
            self.assertLessEqual(self.ok("GET", "/v1/kv?prefix=@")["items"][0]["ttl"], 60)
        self.put("hits")
        self.assertNotIn("ttl", self.ok("GET", "/v1/kv/@hits"))
        self.assertEqual(self.ok("GET", f"/v1/kv/@hits?revision={revision}")["ttl"], 60)

    def test_Holders_AreListed(self):
        lease = self.ok("POST", "/v1/leases", {"ttl": 60})["id"]
        for name in "ab":
            self.ok("PUT", f"/v1/locks/@{name}?ttl=60", "me")
        for _ in self.cluster.nodes:
            self.assertIn(lease, [one["id"] for one in self.ok("GET", "/v1/leases")["leases"]])
        first = self.ok("GET", "/v1/locks?prefix=@&limit=1")
        rest = self.ok("GET", "/v1/locks?prefix=@&cursor=" + first["next"])
        self.assertEqual([(one["name"], one["value"]) for one in first["locks"] + rest["locks"]],
                         [(self.t + "a", "me"), (self.t + "b", "me")])
        self.assertIsNone(rest["next"])
        self.refused(400, "bad_request", "GET", "/v1/leases?cursor=AAAA", naming="cursor")

    def test_ListOfLocks_NamesTheFirstWaiters(self):
        self.ok("PUT", "/v1/locks/@l?ttl=60", "me")
        for place, name in enumerate(["a" * 257, *"bcdefghi"], 1):
            waiter = socket.create_connection(("127.0.0.1", self.cluster.nodes[0].http_port))
            self.addCleanup(waiter.close)
            waiter.sendall(f"PUT /v1/locks/{quote(self.t)}l?wait=1h HTTP/1.0\r\n"
                           f"Content-Length: {len(name)}\r\n\r\n{name}".encode())
            self.wait_for_queue(place)
        self.assertEqual(self.ok("GET", "/v1/locks?prefix=@")["locks"][0]["waiters"],
                         [{"value": "a" * 256, "truncated": True},
                          *({"value": name} for name in "bcdefgh")])

    def test_Refusals_NameTheirBound(self):
        self.ok("PUT", "/v1/quotas?prefix=@", {"keys_max": 1})
        self.put("a")
        self.refused(507, "quota_exceeded", "PUT", "/v1/kv/@b", "v",
                     naming=f'"{self.t}" would hold more than its quota of 1 key')
        self.refused(413, "too_large", "PUT", "/v1/kv/@a", naming="1048576",
                     Content_Length="2000000")

    def test_BadWatch_IsRefusedBeforeTheStream(self):
        self.refused(400, "bad_request", "GET", f"/v1/watch?key=@k&after={FUTURE}")
        self.refused(400, "bad_request", "GET", "/v1/watch?key=@k", Last_Event_ID="AAAA")
        with Cluster(1) as other, Watch(other.nodes[0].http_port, "key=k") as watch:
            self.refused(400, "bad_request", "GET", "/v1/watch?key=@k", naming="cluster",
                         Last_Event_ID=watch.next().id)

    def test_Get_WaitsForAKeyToComeChangeAndGo(self):
        tag = self.ask("GET", "/v1/kv/@k").headers["ETag"]
        self.assertEqual(tag, '"0"')
        for method, status in (("PUT", 200), ("PUT", 200), ("DELETE", 404)):
            self.assertEqual(self.ask("GET", "/v1/kv/@k?wait=50ms", If_None_Match=tag).status, 304)
            self.wait_for_waiters(0)
            read = self.background.submit(self.ask, "GET", "/v1/kv/@k?wait=1h", If_None_Match=tag)
            self.wait_for_waiters(1)
            revision = self.ok(method, "/v1/kv/@k")["revision"]
            tag = read.result().headers["ETag"]
            self.assertEqual((read.result().status, tag),
                             (status, f'"{revision if method == "PUT" else 0}"'))

    def ended(self):
        lease = self.ok("POST", "/v1/leases", {"ttl": 60, "near": "@"})["id"]
        self.ok("DELETE", "/v1/leases/" + lease)
        return lease

    def test_Lease_TakesItsKeysAlong(self):
        lease = self.ok("POST", "/v1/leases", {"ttl": 60, "near": "@"})
        path = "/v1/leases/" + lease["id"]
        self.assertEqual(lease, {"id": lease["id"], "ttl": 60})
        for key in "ab":
            self.ok("PUT", f"/v1/kv/@{key}?lease={lease['id']}", "v")
        self.put("b", "freed")
        for _ in self.cluster.nodes:
            self.assertEqual(self.ok("GET", "/v1/kv/@a").get("lease"), lease["id"])
        for _ in self.cluster.nodes:
            self.assertEqual(self.ok("GET", "/v1/kv?prefix=@")["items"][0].get("lease"),
                             lease["id"])
        self.assertEqual(self.ok("PUT", path), lease)
        seen = self.ok("GET", path)
        self.assertEqual(seen["keys"], [self.t + "a"])
        self.assertTrue(0 < seen["remaining"] <= 60, seen)
        self.ok("DELETE", path)
        for method in ("GET", "PUT", "DELETE"):
            self.refused(404, "lease_not_found", method, path)
            self.refused(404, "lease_not_found", method, "/v1/leases/12345")
        self.refused(404, "lease_not_found", "PUT", f"/v1/kv/@c?lease={lease['id']}", "v")
        for ttl in (0, 11 * 365 * 86400):
            self.refused(400, "bad_request", "POST", "/v1/leases", {"ttl": ttl}, naming="ttl")
        for ttl in (0, 3654 * 86400):
            self.refused(400, "bad_request", "PUT", f"/v1/kv/@c?ttl={ttl}", "v", naming="ttl")
        self.assertEqual(self.values(), {"b": "freed"})

    def test_Expiry_IsAnEvent(self):
        with self.watch("prefix=@&filter=delete") as watch:
            self.ok("PUT", "/v1/kv/@k?ttl=1", "v")
            self.assertEqual(watch.changes(1)[0].data.get("reason"), "expired")
        self.assertEqual(self.values(), {})

    def test_Lock_GoesInTheOrderOfAsking_ButNotToWhoHungUp(self):
        first = self.ok("PUT", "/v1/locks/@l?ttl=60", "ann")
        self.assertEqual(first, {"name": self.t + "l", "token": first["token"], "ttl": 60})
        held = self.refused(409, "lock_held", "PUT", "/v1/locks/@l?wait=50ms", "bob")
        self.assertEqual((held["token"], held["value"]), (first["token"], "ann"))
        self.wait_for_queue(0)
        with socket.create_connection(("127.0.0.1", next(self.turns).http_port)) as quitter:
            quitter.sendall(f"PUT /v1/locks/{quote(self.t)}l?wait=1h HTTP/1.0\r\n\r\n".encode())
            self.wait_for_queue(1)
            waiters = []
            for name in ("cat", "dan"):
                waiters.append(self.background.submit(self.ok, "PUT", "/v1/locks/@l?wait=1h", name))
                self.wait_for_queue(1 + len(waiters))
        self.wait_for_queue(2)
        token = first["token"]
        self.assertEqual(self.ok("PUT", f"/v1/locks/@l?token={token}"), first)
        for name, waiter in zip(("cat", "dan"), waiters):
            follower = self.background.submit(self.ok, "GET", "/v1/locks/@l?wait=1h",
                                              If_None_Match=f'"{token}"')
            self.ok("DELETE", f"/v1/locks/@l?token={token}")
            self.assertGreater(waiter.result()["token"], token)
            self.assertEqual(follower.result()["value"], name)
            self.refused(409, "lock_lost", "PUT", f"/v1/locks/@l?token={token}")
            token = waiter.result()["token"]
        self.assertEqual(
            self.ask("GET", "/v1/locks/@l?wait=50ms", If_None_Match=f'"{token}"').status, 304)
        foreign = self.ok("PUT", "/v1/locks/@other")["token"]
        self.refused(409, "lock_lost", "DELETE", f"/v1/locks/@l?token={foreign}")
        self.ok("DELETE", f"/v1/locks/@l?token={token}")
        free = self.ask("GET", "/v1/locks/@l")
        self.assertEqual((free.json()["held"], free.headers["ETag"]), (False, '"0"'))

    def test_Fence_RefusesAStaleHolder(self):
        for name in ("@l", "far-" + self.t.strip("{}/")):
            old = self.ok("PUT", "/v1/locks/" + name)["token"]
            self.ok("PUT", "/v1/kv/@k", "old", If_Fence=f"{name}={old}")
            self.ok("DELETE", f"/v1/locks/{name}?token={old}")
            new = self.ok("PUT", "/v1/locks/" + name)["token"]
            self.ok("GET", "/v1/kv/@k", If_Fence=f"{name}={new}")
            for request in (("PUT", "/v1/kv/@k", "late"), ("DELETE", "/v1/kv/@k"),
                            ("GET", "/v1/kv/@k"), ("GET", "/v1/kv?prefix=@")):
                with self.subTest(request):
                    self.refused(412, "stale_token", *request, If_Fence=f"{name}={old}")
            self.refused(412, "stale_token", "POST", "/v1/txn",
                         {"then": [{"delete": "@k"}], "fence": {"name": name, "token": old}})
            self.assertEqual(self.values(), {"k": "old"})

    def test_Usage_CountsBelowAPrefix(self):
        for key in ("a/1", "a/2", "b/1"):
            self.put(key, "1234")
        size = len(self.t) + 3 + 4
        usage = self.ok("GET", "/v1/usage?prefix=@&limit=1")
        self.assertEqual((usage["keys"], usage["bytes"], usage["more"]), ("3", str(3 * size), True))
        self.assertEqual(usage["children"],
                         [{"prefix": self.t + "a/", "keys": "2", "bytes": str(2 * size)}])


class OnePartition(Contract, unittest.TestCase):
    flags = ("--partitions", "1")

    def test_Lease_TakesAChosenId(self):
        terms = {"id": str(2**64 - 7), "ttl": 60}
        self.assertEqual(self.ok("POST", "/v1/leases", terms), terms)
        self.refused(409, "lease_exists", "POST", "/v1/leases", terms)
        self.refused(400, "bad_request", "PUT", "/v1/leases/7", terms)
        self.ok("DELETE", "/v1/leases/" + terms["id"])

    def test_Mark_KeepsHistoryOn_WhichCanBeCompacted(self):
        with Cluster(1, ["--history", "10s"]) as cluster:
            self.turns = itertools.cycle(cluster.nodes)
            old, new = self.put("k"), self.put("k")
            self.assertEqual(self.ok("PUT", "/v1/history", {"serves_etcd": True})["window"], 900)
            self.refused(400, "future_revision", "PUT", "/v1/history", {"compact": FUTURE})
            self.ok("PUT", "/v1/history", {"compact": new})
            self.refused(410, "compacted", "GET", f"/v1/kv/@k?revision={old}")
            self.refused(400, "bad_request", "PUT", "/v1/history", {"window": 0}, naming="etcd off")
            self.assertIn("serves etcd clients", cluster.kvctl("status")[1])
            self.assertEqual(cluster.kvctl("etcd", "off")[0], 0)
            self.assertEqual(cluster.kvctl("history", "off")[0], 0)


class SeveralPartitions(Contract, unittest.TestCase):
    flags = ("--partitions", "6", "--replicas", "2")


class AcrossPartitions(SeveralPartitions):
    def setUp(self):
        super().setUp()
        self.t = self.t.replace("{", "").replace("}", "")


class AtTheLimit(unittest.TestCase):
    def test_Watch_ThatResumes_IsToldOfTheRefusalInTheStream(self):
        with Cluster(1, ["--watchers-max", "1"]) as cluster:
            node = cluster.nodes[0]
            with Watch(node.http_port, "key=k") as first:
                self.assertEqual(node.ask("GET", "/v1/watch?key=k").status, 429)
                with Watch(node.http_port, "key=k", first.next().id) as resumed:
                    self.assertEqual([resumed.next().data, resumed.next()], ["overloaded", None])
            self.assertIn("refused watches on its HTTP port, whose limit is 1",
                          cluster.kvctl("status")[1])


class Stopping(unittest.TestCase):
    def test_Watch_EndsInOrder_AndGoesOnElsewhere(self):
        with Cluster(3, ["--partitions", "1"]) as cluster:
            leader = cluster.leader()
            other = next(node for node in cluster.nodes if node is not leader)
            with Watch(leader.http_port, "prefix=") as watch:
                watch.next()
                stopper = threading.Thread(target=leader.stop)
                stopper.start()
                while watch.next() is not None:  # A stream that broke off would raise.
                    pass
                stopper.join()
            other.write("k", "v")
            with Watch(other.http_port, "prefix=", watch.last_id) as resumed:
                self.assertEqual(resumed.changes(1)[0].data["key"], "k")


if __name__ == "__main__":
    unittest.main(verbosity=2)
