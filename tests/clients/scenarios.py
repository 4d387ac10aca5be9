"""The one list of scenarios that every client passes, written in the terms of `cairn.Client`."""
import json
import signal
import threading

from leaders import Leaders
from slow_nodes import SlowNodes
from stage import TTL, take
from support import (PATIENCE, Cluster, LossyProxy, ScriptedNode, SecureCluster, cairn,
                     certificates, free_ports, url_of, wait_until)
from transactions import Transactions, keys


def values(mirror):
    return {key: item.value for key, item in mirror.snapshot().items()}


def wire_item(key, revision, **more):
    return {"key": key, "value": "v", "create_revision": revision, "mod_revision": revision,
            "version": "1", **more}


def wire_event(kind, revision, key=None, cursor=None):
    data = {**(wire_item(key, revision) if key else {}), "revision": revision, "novelty": 1}
    return (f"id: {cursor}\n" if cursor else "") + f"event: {kind}\ndata: {json.dumps(data)}\n\n"


class Keys:
    def test_AKey_IsWrittenReadAndDeleted(self):
        client = self.client
        self.assertIsNone(client.get("k"))
        first = client.put("k", "one", if_revision=0)
        second = client.put("k", "two", if_revision=first.revision, prev=True)
        self.assertEqual((first.created, second.created, second.prev.value), (True, False, b"one"))
        for level in ({}, {"consistency": "causal"}, {"consistency": "bounded", "max_age": 0.5}):
            item = client.get("k", **level)
            self.assertEqual((item.value, item.version, item.create_revision, item.mod_revision),
                             (b"two", 2, first.revision, second.revision))
        self.assertEqual(client.delete("k", prev=True).prev.value, b"two")
        self.assertFalse(client.delete("k").deleted)

    def test_AnyBytes_ComeBackUnchanged(self):
        names = ["a b+c&d=%41?#", "a/../b//", "\ufeffé😀", "line\r\nbreak", b"\xff\x00/k"]
        contents = [b"", "\ufeffé".encode(), bytes(range(256)) * 4096, b"\n\ndata: x", b"\xff"]
        events = iter(self.client.watch(""))
        for name, content in zip(names, contents):
            self.client.put(name, content)
            event = next(events)
            self.assertEqual(event.key, name if isinstance(name, str) else "\udcff\x00/k")
            self.assertEqual(event.item.value, content)
            self.assertEqual(self.client.get(event.key).value, content)
            self.assertEqual(keys(self.client.list(name)), [event.key])
            self.assertEqual(self.client.transact(lambda t: t.get(name)).value, content)

    def test_Refusals_HaveTheirOwnErrors(self):
        client = self.client
        revision = client.put("k", "text").revision
        error = self.fails(cairn.RevisionMismatchError, client.put, "k", "v", if_revision=0)
        self.assertEqual((error.code, error.status, error.committed, error.problem["revision"]),
                         ("revision_mismatch", 412, "no", revision))
        self.fails(cairn.RevisionMismatchError, client.delete, "k", if_revision=revision + 1)
        self.assertEqual(self.fails(cairn.BadRequestError, client.add, "k").code, "not_a_number")
        self.fails(cairn.BadRequestError, client.put, "", "v")
        self.fails(cairn.BadRequestError, client.put, "k", "v", ttl=0)
        self.fails(cairn.BadRequestError, client.add, "n", ttl=0)
        self.fails(cairn.BadRequestError, client.transact, lambda t: t.put("k", "v", ttl=0))
        self.fails(cairn.BadRequestError, client.watch, "a", key="b")
        self.fails(cairn.TooLargeError, client.put, "k", bytes((1 << 20) + 1))
        self.fails(cairn.TooLargeError, client.get, "k" * 5000)
        self.fails(cairn.LeaseLostError, client.put, "k", "v", lease=12345)
        self.fails(TypeError, client.put, "k", 5)
        self.fails(TypeError, client.delete_prefix, None)
        self.assertEqual(client.get("k").mod_revision, revision)
        client.close()
        self.fails(cairn.ClosedError, client.get, "k")

    def test_AnOptionThatWouldNarrowAWrite_IsRefused(self):
        client = self.client
        client.put("log/1", "1")
        for option in ({"end": "log/0"}, {"limit": 0}, {"if_version": 7}, {"dry_run": True}):
            self.fails(TypeError, client.delete_prefix, "log/", **option)
            self.fails(TypeError, client.delete, "log/1", **option)
            self.fails(TypeError, client.put, "log/1", "2", **option)
            self.fails(cairn.BadRequestError, client.txn, then=[{"delete": "log/1", **option}])
        self.assertEqual(client.get("log/1").value, b"1")

    def test_AListWithADelimiter_CollectsFolders(self):
        for key in (b"ls/a/1", b"ls/a/2", b"ls/b", b"ls/b\xff/3", b"ls/c/d/4"):
            self.client.put(key, "v")
        level = self.client.list("ls/", delimiter="/")
        for _ in range(2):
            self.assertEqual(keys(level), ["ls/b"])
            self.assertEqual(level.prefixes, ["ls/a/", "ls/b\udcff/", "ls/c/"])
        level = self.client.list("ls/", delimiter="/", reverse=True, limit=3, page_size=2)
        self.assertEqual((keys(level), level.prefixes), (["ls/b"], ["ls/c/", "ls/b\udcff/"]))

    def test_AList_PagesByItself_ThroughAKill(self):
        names = [f"n/{number:04}" for number in range(1500)]
        for part in (names[:750], names[750:]):
            self.client.txn(then=[{"put": name, "value": "v"} for name in part])
        self.assertEqual(keys(self.client.list("n/", reverse=True, limit=5, page_size=2)),
                         names[:-6:-1])
        self.assertEqual(keys(self.client.list(start="n/0007", end="n/0009", keys_only=True)),
                         names[7:9])
        self.assertEqual(len(self.client.mirror("n/").snapshot()), 1500)
        items = iter(self.client.list("n/00", page_size=7, allow_changes=True))
        before = take(items, 10)
        self.leader.kill()
        self.assertEqual(keys(before + list(items)), names[:100])
        self.assertEqual(self.client.count("n/"), 1500)
        self.assertEqual(self.client.delete_prefix("n/"), 1500)

    def test_AListThatLostItsMoment_Fails_UnlessChangesAreAllowed(self):
        pages = [(200, json.dumps({"items": [wire_item(key, 5)], "next": more, "revision": at}))
                 for key, more, at in (("a", "c1", 5), ("b", None, 6))]
        client = self.connect(self.enterContext(ScriptedNode(*pages, *pages)).url)
        with self.assertRaises(cairn.CompactedError):
            keys(client.list(""))
        self.assertEqual(keys(client.list("", allow_changes=True)), ["a", "b"])

    def test_ChangesAreAllowedOnlyAfterARefusal_AndADeleteHasALimit(self):
        first, last = ((200, json.dumps({"items": [wire_item(key, 5)], "next": to, "revision": 5}))
                       for key, to in (("a", "c"), ("b", None)))
        lost = (410, '{"code":"compacted","retryable":false}')
        node = self.enterContext(
            ScriptedNode(first, lost, first, lost, last, (200, '{"deleted":0,"next":null}')))
        client = self.connect(node.url)
        with self.assertRaises(cairn.CompactedError):
            keys(client.list(""))
        self.assertEqual(keys(client.list("", allow_changes=True)), ["a", "b"])
        self.assertEqual(["allow_changes" in line for line in node.requests], [False] * 4 + [True])
        client.delete_prefix("p/")
        self.assertIn("limit=1000", node.requests[-1])

    def test_AnEmptyPrefix_IsDeletedOnlyWithAll(self):
        self.client.put("kept", "v")
        with self.assertRaises(cairn.BadRequestError):
            self.client.delete_prefix("")
        with self.assertRaises(cairn.BadRequestError):
            self.client.txn(then=[{"delete_prefix": ""}])
        self.assertEqual(self.client.get("kept").value, b"v")
        self.client.delete_prefix("", all=True)
        self.assertIsNone(self.client.get("kept"))

    def test_ACounterWithATtl_ShowsWhatIsLeftOfIt(self):
        self.assertEqual(self.client.add("hits", 2, ttl=600), 2)
        self.assertAlmostEqual(self.client.get("hits").ttl, 600, delta=100)
        self.client.add("hits")
        self.assertTrue(500 < self.client.get("hits").ttl <= 600)

    def test_FieldsOfNewerServers_ArePassedOnOrIgnored(self):
        page = {"items": [wire_item("k", 5, ttl=1.5, novelty=[])], "next": None, "revision": 5,
                "count": "1", "filtered": True}
        client = self.connect(self.enterContext(ScriptedNode((200, json.dumps(page)))).url)
        listing = client.list("")
        self.assertEqual(([item.ttl for item in listing], listing.filtered), ([1.5], True))
        self.assertTrue(client.count("").filtered)
        self.assertFalse(self.client.count("").filtered)


class Retries:
    def test_AWrite_NamesTheNewestRevision_OnlyWhereThatIsTaken(self):
        def stored(revision, ordered=True):
            return (200, json.dumps({"revision": revision, "version": "1", "created": True}),
                    f"Cairn-Revision: {revision}", *["Cairn-Ordered-Writes: true"] * ordered)
        unknown = json.dumps({"code": "future_revision", "detail": "min_revision is far ahead"})
        node = ScriptedNode(stored(7, False), stored(8), (400, unknown), stored(3))
        put = self.connect(self.enterContext(node).url).put
        self.assertEqual(([put("k", "v").revision for _ in range(4)], node.named),
                         ([7, 8, 3, 3], [None, None, "8", None, "3"]))

    def test_AWriteWhoseAnswerIsLost_TakesEffectOnce(self):
        proxy = self.enterContext(LossyProxy(self.follower))
        client = self.connect(proxy.url)

        def twice_unanswered(call, *arguments, **options):
            proxy.losses = 2
            result = call(*arguments, **options)
            self.assertEqual(proxy.losses, 0)
            return result
        self.assertEqual(twice_unanswered(client.add, "n", 5), 5)
        self.assertEqual(twice_unanswered(client.put, "k", "v", if_revision=0).version, 1)
        self.assertTrue(twice_unanswered(client.delete, "k").deleted)
        self.assertEqual(twice_unanswered(client.delete_prefix, "n"), 1)
        lock = twice_unanswered(client.lock, "once", ttl=600, wait=600)
        twice_unanswered(lock.close)
        self.assertIsNone(client.leader("once"))
        twice_unanswered(client.lease(600).close)

        def increment(transaction):
            transaction.put("n", str(transaction.number("n") + 1))
            proxy.losses = 2
        client.transact(increment)
        self.assertEqual((client.get("n").value, proxy.losses), (b"1", 0))

    def test_AFailedWrite_SaysWhetherItMayHaveHappened(self):
        nowhere = f"http://127.0.0.1:{free_ports(1)[0]}"

        def refused():  # On a busy machine the time may end before the refusal is heard.
            with self.assertRaises(cairn.CairnError) as caught:
                self.connect(nowhere, timeout=0.2).add("n")
            return isinstance(caught.exception, cairn.UnavailableError) and caught.exception
        self.assertEqual(wait_until(refused, 5, "the write is refused").committed, "no")
        proxy = self.enterContext(LossyProxy(self.follower))
        proxy.losses = 1 << 30
        client = self.connect(proxy.url, nowhere, timeout=0.5 * PATIENCE)
        error = self.fails(cairn.OutcomeUnknownError, client.add, "n", idempotency_key="mine")
        self.assertEqual(error.committed, "unknown")
        self.assertEqual(self.client.add("n", idempotency_key="mine"), 1)
        self.fails(cairn.UnavailableError, client.get, "n")

    def test_AnswersOfProxiesAndBusyNodes_AreRetried(self):
        busy = json.dumps({"code": "overloaded", "detail": "busy", "committed": "no"})
        refusal = json.dumps({"code": "forbidden", "detail": "revoked", "committed": "no"})
        node = self.enterContext(ScriptedNode((429, busy), (502, "<html>"), (403, refusal),
                                              (200, "<html>")))
        client = self.connect(node.url)
        self.assertEqual(self.fails(cairn.ForbiddenError, client.add, "n").committed, "unknown")
        self.assertIn("JSON", str(self.fails(cairn.CairnError, client.get, "n")))

    def test_CountersAndTransfers_StayExact_WhileEveryNodeIsKilled(self):
        events = iter(self.client.watch("count"))
        mirror = self.client.mirror("bank/")
        done, sums, transfers = threading.Event(), [], []

        def transfer(transaction):
            paid, received = transaction.number("bank/a"), transaction.number("bank/b")
            self.assertEqual(paid + received, 0)
            transaction.put("bank/a", str(paid - 1))
            transaction.put("bank/b", str(received + 1))

        def work():
            while not done.is_set():
                sums.append(self.client.add("count"))
                transfers.append(self.client.transact(transfer))
                self.assertEqual(sum(map(int, values(mirror).values())), 0)
        workers = [self.threads.submit(work) for _ in range(3)]
        try:
            self.kill_each_node_in_turn(lambda: len(transfers))
        finally:
            done.set()
            for worker in workers:
                worker.result()
        expected = list(range(1, len(sums) + 1))
        self.assertEqual(sorted(sums), expected)
        self.assertEqual([int(event.item.value) for event in take(events, len(sums))], expected)
        mirror.wait_for(self.client.get("bank/b").mod_revision)
        self.assertEqual(int(values(mirror)["bank/b"]), len(transfers))

    def test_AFrozenNode_IsLeft_AlsoByWatchesAndWaiters(self):
        held = self.connect(url_of(self.follower)).lock("frozen", ttl=600)
        writer, watcher, waiter = (self.connect(attempt_timeout=0.5 * PATIENCE) for _ in range(3))
        events = iter(watcher.watch("k"))
        waiting = self.threads.submit(waiter.lock, "frozen", ttl=TTL)
        self.await_waiters("frozen", 1)
        self.leader.kill(signal.SIGSTOP)
        self.addCleanup(self.leader.kill)
        self.assertEqual(writer.put("k", "v").version, 1)
        self.assertEqual(next(events).key, "k")
        held.close()
        self.assertGreater(waiting.result().token, held.token)


class Watches:
    def test_AWatch_OutlastsTheWholeCluster_AndResumesFromItsCursor(self):
        self.client.put("w/before", "")
        watch = self.connect(timeout=0.5 * PATIENCE).watch("w/", prev=True)
        for node in self.cluster.nodes:
            node.kill()
        self.cluster.start()
        revision = self.client.put("w/a", "1").revision
        self.client.delete("w/a")
        self.client.put("w/b", "2")
        events = iter(watch)
        put, deleted = take(events, 2)
        self.assertEqual((put.type, put.key, put.revision, put.item.value, put.prev),
                         ("put", "w/a", revision, b"1", None))
        self.assertEqual((deleted.type, deleted.item, deleted.prev.value), ("delete", None, b"1"))
        self.assertEqual(next(iter(self.client.watch("w/", cursor=watch.cursor))).key, "w/b")
        self.assertEqual(next(iter(self.client.watch("w/", after=revision))).type, "delete")
        self.assertEqual(next(events).key, "w/b")
        rest = self.threads.submit(list, events)
        watch.close()
        self.assertEqual(rest.result(), [])

    def test_AnInitialWatch_BeginsWithThePresentItems_AndResumesAmongThem(self):
        for name in ("i/b", "i/a"):
            self.client.put(name, "v")
        watch = self.client.watch("i/", initial=True)
        events = iter(watch)
        self.assertEqual(next(events).key, "i/a")
        resumed = iter(self.client.watch("i/", initial=True, cursor=watch.cursor))
        self.client.delete("i/a")
        for each in (events, resumed):
            self.assertEqual(sorted((event.type, event.key) for event in take(each, 2)),
                             [("delete", "i/a"), ("put", "i/b")])
        self.assertFalse(watch.filtered)
        self.fails(cairn.BadRequestError, self.client.watch, "i/", initial=True, after=1)

    def test_AWatchAndAMirror_SayThatRightsFilterThem(self):
        progress = 'id: c1\nevent: progress\ndata: {"revision":5,"filtered":true}\n\n'
        page = json.dumps({"items": [], "next": None, "revision": 5, "filtered": True})
        node = self.enterContext(ScriptedNode(*[(200, progress)] * 100))
        with self.connect(node.url).watch("") as watch:
            self.assertTrue(watch.filtered)
        node = self.enterContext(ScriptedNode((404, ""), (200, page), *[(200, progress)] * 100))
        with self.connect(node.url).mirror("") as mirror:
            self.assertTrue(mirror.filtered)

    def test_AStreamThatBreaksWithinATransaction_RepeatsNothing(self):
        start = wire_event("progress", 1, cursor="c1") + ": idle\n\nevent: novelty\ndata: ?\n\n"
        first, last = wire_event("put", 2, "a"), wire_event("put", 2, "b", cursor="c2")
        node = self.enterContext(ScriptedNode(
            (200, start + first + last[:-5]), (200, first + last),
            (200, 'event: compacted\ndata: {"oldest_revision":9}\n\n')))
        events = iter(self.connect(node.url).watch(""))
        self.assertEqual(keys(take(events, 2)), ["a", "b"])
        self.assertEqual(self.fails(cairn.CompactedError, next, events).problem["oldest_revision"],
                         9)
        self.assertIn("cursor=c1", node.requests[1])
        self.assertIn("cursor=c2", node.requests[2])

    def test_AMirror_LoadsAgain_WhenItsEventsAreGone(self):
        cluster = self.enterContext(Cluster(1, ["--watch-bytes-max", "0"]))
        node, proxy = cluster.nodes[0], self.enterContext(LossyProxy(cluster.nodes[0]))
        writer = self.connect(url_of(node))
        writer.put("m/gone", "1")
        mirror = self.connect(proxy.url).mirror("m/")
        self.assertEqual(values(mirror), {"m/gone": b"1"})
        proxy.losses = 1 << 30
        writer.delete("m/gone")
        revision = writer.put("m/new", "2").revision
        for _ in range(12):  # More than a node keeps in memory.
            writer.put("other", bytes(1 << 20))
        self.fails(cairn.CompactedError, writer.watch, "m/", after=mirror.revision)
        proxy.losses = 0
        mirror.wait_for(revision)
        self.assertEqual(values(mirror), {"m/new": b"2"})
        mirror.wait_for(writer.delete("m/new").revision)
        self.assertIsNone(mirror.get("m/new"))
        mirror.close()
        self.fails(cairn.ClosedError, mirror.get, "m/new")


class Coordination:
    def test_ALeaseAndALock_OutliveTheirTtl_AndTheLeader(self):
        holder = self.connect()
        lease, lock = holder.lease(TTL, near="service"), holder.lock("kept", ttl=TTL)
        holder.put("service", "up", lease=lease.id)
        holder.transact(lambda transaction: transaction.put("other", "up", lease=lease.id))
        self.leader.kill()
        self.outlast(TTL)
        self.assertEqual((lease.held, lock.held), (True, True))
        self.assertEqual(self.client.get("service").lease, lease.id)
        self.assertEqual(self.client.leader("kept").token, lock.token)
        holder.close()
        self.assertEqual((lease.held, lock.held), (False, False))
        self.assertEqual((self.client.count(""), self.client.leader("kept")), (0, None))

    def test_AHolderThatIsCutOff_KnowsItBeforeTheNextOneBegins_AndIsFenced(self):
        proxy = self.enterContext(LossyProxy(self.follower))
        cut_off = self.connect(proxy.url)
        lease, old = cut_off.lease(TTL / 2), cut_off.lock("fenced", ttl=TTL / 2)
        proxy.losses = 1 << 30
        with self.client.lock("fenced") as new:
            self.assertFalse(old.held)
            self.client.put("k", "new", fence=new.fence)
            self.fails(cairn.StaleTokenError, self.client.put, "k", "old", fence=old.fence)
            self.fails(cairn.StaleTokenError, self.client.transact, lambda t: t.get("k"),
                       fence=old.fence)
        self.assertTrue(old.wait_lost() and lease.wait_lost())
        self.fails(cairn.LockLostError, old.close)
        self.fails(cairn.LeaseLostError, lease.close)

    def test_ALock_ServesAsItsFence(self):
        with self.client.lock("own", ttl=600) as old:
            self.client.put("k", "old", fence=old)
        with self.client.lock("own", ttl=600) as new:
            self.fails(cairn.StaleTokenError, self.client.delete_prefix, "k", fence=old)
            self.assertEqual(self.client.transact(lambda t: t.get("k"), fence=new).value, b"old")
        self.assertIn("lock", str(self.fails(TypeError, self.client.get, "k", fence=new.token)))

    def test_ALock_HasOneHolder_WhileEveryNodeIsKilled(self):
        done, tokens = threading.Event(), []

        def work(client):
            while not done.is_set():
                with client.lock("one/a b", ttl=TTL * 3) as lock:
                    item = client.get("n", fence=lock.fence)
                    client.put("n", str(int(item.value) + 1), fence=lock.fence)
                    tokens.append(lock.token)
        self.client.put("n", "0")
        workers = [self.threads.submit(work, self.connect()) for _ in range(3)]
        try:
            self.kill_each_node_in_turn(lambda: len(tokens))
        finally:
            done.set()
            for worker in workers:
                worker.result()
        self.assertEqual(int(self.client.get("n").value), len(tokens))
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_AnElection_PassesToTheNextCandidate_AndIsObserved(self):
        leaders = iter(self.client.observe("boss"))
        self.assertIsNone(next(leaders))
        first = self.client.campaign("boss", "ada", ttl=600)
        self.assertEqual(next(leaders).value, b"ada")
        for wait in (0, 0.1):
            error = self.fails(cairn.LockHeldError, self.client.lock, "boss", wait=wait)
            self.assertEqual(error.problem["value"], "ada")
        leaving = self.connect()
        gone = self.threads.submit(leaving.campaign, "boss", "cy")
        self.await_waiters("boss", 1)
        leaving.close()
        self.fails(cairn.ClosedError, gone.result)
        self.await_waiters("boss", 0)
        second = self.threads.submit(self.connect().campaign, "boss", "bob")
        change = self.threads.submit(next, leaders)
        self.await_waiters("boss", 1)
        self.leader.kill()
        first.close()
        leader = change.result() or next(leaders)
        self.assertEqual((leader.value, leader.token), (b"bob", second.result().token))


class Security:
    def test_TlsAndTokens_HoldThroughAKill(self):
        cluster = self.enterContext(SecureCluster())
        urls, node = list(map(url_of, cluster.nodes)), cluster.nodes[1]
        trust = {"ca": certificates.path("ours/ca.pem")}
        admin = node.ask("POST", "/v1/auth/init").json()["token"]

        def administer(method, path, body=None):
            answer = node.ask(method, "/v1/auth/" + path, body and json.dumps(body),
                              {"Authorization": "Bearer " + admin})
            self.assertEqual(answer.status, 200)
            return answer.json()
        rights = ["read", "write", "lease"]
        administer("PUT", "roles/shop", {"grants": [{"prefix": "shop/", "rights": rights}]})
        administer("PUT", "users/ada", {"roles": ["shop"]})
        made = administer("POST", "tokens", {"user": "ada"})
        client = self.connect(*urls, tls=trust, token=made["token"] + "\n")
        mirror = client.mirror("shop/")
        self.fails(cairn.ForbiddenError, client.put, "other", "v")
        self.fails(cairn.UnauthenticatedError, self.connect(*urls, tls=trust).get, "shop/k")
        stranger = self.connect(*urls, tls={"ca": certificates.path("foreign/ca.pem")})
        self.assertEqual(self.fails(cairn.TlsError, stranger.put, "shop/k", "v").committed, "no")
        cluster.nodes[0].kill()
        with client.lock("shop/lock", ttl=600):
            mirror.wait_for(client.put("shop/k", "v").revision)
        ada = {**trust, "cert": certificates.path("ours/ada.pem"),
               "key": certificates.path("ours/ada.key")}
        self.assertEqual(self.connect(*urls, tls=ada).get("shop/k").value, b"v")
        administer("DELETE", "tokens/" + made["tokens"][0]["id"])
        self.fails(cairn.UnauthenticatedError, mirror.wait_for, 2 ** 53 - 1)
        self.fails(cairn.UnauthenticatedError, mirror.get, "shop/k")

    def test_AMirror_FollowsTheRightsOfItsUser(self):
        node = self.enterContext(Cluster(1, ["--watch-heartbeat", "1m"])).nodes[0]
        admin = {}

        def administer(method, path, body=None):
            answer = node.ask(method, "/v1/" + path, body and json.dumps(body), admin)
            self.assertEqual(answer.status, 200)
            return answer.json()

        def allow(prefix):
            administer("PUT", "auth/roles/r", {"grants": [{"prefix": prefix, "rights": ["read"]}]})

        def await_mirror(names, filtered):
            wait_until(lambda: (sorted(values(mirror)), mirror.filtered) == (names, filtered), 8,
                       f"the mirror has {names}")
        for name in ("c/a/1", "c/b/1"):
            administer("PUT", "kv/" + name, 1)
        allow("c/a/")
        administer("PUT", "auth/users/ann", {"roles": ["r"]})
        token = administer("POST", "auth/tokens", {"user": "ann"})["token"]
        mirror = self.connect(url_of(node), token=token).mirror("c/")
        await_mirror(["c/a/1", "c/b/1"], False)
        admin["Authorization"] = "Bearer " + administer("POST", "auth/init")["token"]
        administer("PUT", "kv/c/b/1", 2)
        administer("PUT", "kv/c/a/1", 2)  # The prefix is not quiet, so no heartbeat comes.
        await_mirror(["c/a/1"], True)
        allow("c/b/")  # No event tells of this change.
        await_mirror(["c/b/1"], True)
        allow("c/a/")  # This one is taken back before the mirror asks.
        administer("DELETE", "kv/c/b/1")
        administer("PUT", "kv/c/b/2", 1)
        allow("c/b/")
        await_mirror(["c/b/2"], True)
        allow("c/")
        await_mirror(["c/a/1", "c/b/2"], False)


class Scenarios(Keys, Retries, SlowNodes, Leaders, Transactions, Watches, Coordination, Security):
    pass
