"""The scenarios of transactions, which every client passes."""
import itertools

from support import cairn


def keys(items):
    return [item.key for item in items]


class Transactions:
    def test_ADeclaredTransaction_RunsOneBranch(self):
        self.client.put("k", b"\xff")
        plan = {"when": [{"key": "k", "value": {"ge": b"\xfe"}}, {"key": "n", "mod_revision": 0}],
                "then": [{"add": "n", "by": 2 ** 62}, {"put": "k", "value": "v", "prev": True},
                         {"list": "", "limit": 1}],
                "otherwise": [{"get": "n"}, {"delete_prefix": "k"}]}
        first, second = self.client.txn(**plan), self.client.txn(**plan)
        self.assertEqual((first.succeeded, second.succeeded), (True, False))
        added, put, listed = first.results
        self.assertEqual((added.value, put.prev.value, keys(listed.items), listed.more),
                         (2 ** 62, b"\xff", ["k"], True))
        self.assertEqual((second.results[0].item.value, second.results[1].deleted),
                         (b"%d" % 2 ** 62, 1))

    def test_ADeclaredTransaction_TakesALease_AndASumInACondition(self):
        total = self.client.add("n", 2 ** 62 + 1)
        for bound, holds in ((total, True), (total - 1, False), ({"gt": total - 1, "ge": 0}, True)):
            self.assertEqual(self.client.txn(when=[{"key": "n", "value": bound}]).succeeded, holds)
        with self.client.lease(600) as lease:
            self.client.txn(then=[{"put": "l/put", "value": "", "lease": lease},
                                  {"add": "l/add", "by": 1, "lease": lease}])
            self.client.add("l/call", lease=lease)
            self.assertEqual([item.lease for item in self.client.list("l/")], [lease.id] * 3)

    def test_AFunction_SeesItsOwnWrites_AndRunsAgainAfterAnyConflict(self):
        self.client.txn(then=[{"put": name, "value": "1"} for name in ("p/b", "p/c", "p/d")])
        disturbances = [lambda: self.client.put("p/e", "1"), lambda: self.client.delete("p/d"),
                        lambda: self.client.put("p/c", "2"), lambda: self.client.put("flag", "1")]

        def rearrange(transaction):
            transaction.put("p/a", "new")
            transaction.delete("p/b")
            self.assertEqual(transaction.get("p/a").value, b"new")
            transaction.get("flag")
            found = keys(transaction.list("p/"))
            if disturbances:
                disturbances.pop(0)()
            return found
        self.assertEqual(self.client.transact(rearrange), ["p/a", "p/c", "p/e"])
        self.assertEqual((keys(self.client.list("p/")), disturbances), (["p/a", "p/c", "p/e"], []))

    def test_AFunction_ThatFailsOrAlwaysConflicts_WritesNothing(self):
        def give_up(transaction):
            transaction.put("k", "v")
            raise KeyError("mine")

        def swallow_the_conflict(transaction):
            transaction.get("n")
            self.client.add("n")
            self.fails(cairn.TxnConflictError, transaction.get, "other")
            transaction.put("k", "v")
        self.fails(KeyError, self.client.transact, give_up)
        self.fails(cairn.TxnConflictError, self.client.transact, swallow_the_conflict, attempts=3)
        self.assertEqual((self.client.get("k"), self.client.get("n").value), (None, b"3"))

    def test_AFunctionThatOnlyReads_OutlastsAWriterWhoChangesEverything(self):
        steps, runs = itertools.count(), []

        def advance():
            step = next(steps)
            self.client.txn(then=[{"delete": f"link/{step - 1}"},
                                  {"put": "head", "value": f"link/{step}"},
                                  {"put": f"link/{step}", "value": "here"}])

        def follow_the_head(transaction):
            runs.append(transaction.get("head").value.decode())
            advance()
            self.assertEqual(transaction.get(runs[-1]).value, b"here")
            advance()
            self.assertEqual(keys(transaction.list("link/")), runs[-1:])
            self.assertIsNone(transaction.get("link/none"))
        advance()
        self.client.transact(follow_the_head, attempts=4)
        self.assertGreater(len(runs), 1)

    def test_TwoWorkers_ClaimDifferentJobs_AndOneFinishesAndClaimsTheNext(self):
        jobs = [f"{{q}}/jobs/{name}" for name in "abcde"]
        self.client.txn(then=[{"put": job, "value": "work"} for job in jobs])
        claim = {"claim": "{q}/jobs/", "under": "{q}/claims/", "end": jobs[4]}
        first = self.client.txn(then=[{**claim, "ttl": 600}])
        with self.client.lease(600) as lease:
            second, = self.client.txn(then=[{**claim, "limit": 2, "lease": lease}]).results
            self.assertEqual((keys(first.results[0].items), keys(second.items), second.next),
                             (jobs[:1], jobs[1:3], None))
            finished = self.client.txn(
                when=[{"key": "{q}/claims/a", "create_revision": first.revision}],
                then=[{"delete": jobs[0]}, {"delete": "{q}/claims/a"},
                      {**claim, "limit": 9, "ttl": 600}])
            self.assertEqual(keys(finished.results[2].items), jobs[3:4])
        freed = self.client.txn(then=[{**claim, "limit": 9, "ttl": 600}])
        self.assertEqual(keys(freed.results[0].items), jobs[1:3])
        self.fails(cairn.BadRequestError, self.client.txn, then=[claim])

    def test_AClaimThatStopsEarly_SaysWhereToGoOn(self):
        jobs = [f"{{q}}/jobs/\udcff{number}" for number in range(5)]
        for job in jobs:
            self.client.put(job.encode(errors="surrogateescape"), "w" * 1_000_000)
        claim = {"claim": "{q}/jobs/", "under": "{q}/claims/", "limit": 9, "ttl": 600}
        first, = self.client.txn(then=[claim]).results
        rest, = self.client.txn(then=[{**claim, "start": first.next}]).results
        self.assertEqual((first.next, keys(first.items + rest.items), rest.next),
                         (jobs[4], jobs, None))

    def test_ADeclaredList_GoesBackward_AndAKeyLastsForYears(self):
        years = 9 * 365 * 86400
        self.client.put("p/a", "", ttl=years)
        listed = self.client.txn(then=[
            {"put": "p/b", "value": ""}, {"put": "p/c", "value": ""},
            {"list": "p/", "end": "p/c", "limit": 5, "reverse": True}]).results[2]
        self.assertEqual(keys(listed.items), ["p/b", "p/a"])
        self.assertAlmostEqual(self.client.get("p/a").ttl / years, 1, delta=0.01)

    def test_AFunctionsPage_HasItsOwnWrites_InEitherDirection(self):
        self.client.txn(then=[{"put": f"p/{name}", "value": "1"} for name in "bcdfgh"])

        def look(transaction):
            for name in ("p/b", "p/c", "p/h"):
                transaction.delete(name)
            for name in ("p/a", "p/e", "p/g", "q"):
                transaction.add(name, 4)

            def page(**options):
                return "".join(item.key[2:] + item.value.decode()
                               for item in transaction.list("p/", **options))
            self.assertEqual(
                [page(), page(limit=2), page(limit=2, reverse=True), page(limit=0),
                 page(start="p/d", end="p/g", reverse=True), page(start="p/g", end="p/d")],
                ["a4d1e4f1g5", "a4d1", "g5f1", "", "f1e4d1", ""])
            self.fails(cairn.BadRequestError, transaction.list, "p/", start="q")
        self.client.transact(look)
        self.assertEqual(keys(self.client.list("p/")), ["p/a", "p/d", "p/e", "p/f", "p/g"])

    def test_AFunctionsPage_ConflictsOnlyWithWritesInsideIt(self):
        def runs_if_another_writes(key, **options):
            self.client.delete_prefix(b"\xff")
            self.client.txn(then=[{"put": b"\xff%d" % n, "value": ""} for n in (2, 4, 6, 8)])
            pages = []

            def copy(transaction):
                pages.append(transaction.list(b"\xff", **options))
                if len(pages) == 1:
                    self.client.put(b"\xff%d" % key, "new")
                transaction.put("copy", "")
            self.client.transact(copy)
            return len(pages)
        for options, inside, outside in (({"limit": 2}, (1, 4), 5),
                                         ({"limit": 2, "reverse": True}, (6, 9), 5),
                                         ({"start": b"\xff3", "end": b"\xff7"}, (3, 6), 7)):
            self.assertEqual([runs_if_another_writes(key, **options) for key in (*inside, outside)],
                             [2, 2, 1], options)

    def test_AFunction_PagesThroughARangeThatIsTooLongToList(self):
        self.client.txn(then=[{"put": f"{{n}}/{n:04}", "value": ""} for n in range(5001)])
        self.fails(cairn.TooLargeError, self.client.transact, lambda t: t.list("{n}/"))
        newest = self.client.transact(lambda t: keys(t.list("{n}/", limit=2, reverse=True)))
        self.assertEqual(newest, ["{n}/5000", "{n}/4999"])

    def test_APageOfAnIndex_MatchesItsRecords_ThoughAWriterMovesThem(self):
        steps = itertools.count(3)

        def move():
            step = next(steps)
            self.client.txn(then=[{"delete": f"index/{step - 3:02}"},
                                  {"put": f"index/{step:02}", "value": f"record/{step % 3}"},
                                  {"put": f"record/{step % 3}", "value": f"index/{step:02}"}])

        def newest(transaction):
            page = transaction.list("index/", limit=2, reverse=True)
            move()
            records = transaction.get_many([entry.value for entry in page])
            self.assertEqual([record.value.decode() for record in records], keys(page))
            return keys(page)
        for _ in range(3):
            move()
        self.assertEqual(self.client.transact(newest, attempts=2), ["index/06", "index/05"])

    def test_AFunctionsAdd_ConflictsOnlyOnceItIsRead(self):
        def count(transaction):
            transaction.add("n", 10)
            transaction.add("n")
            self.client.add("n", 100)

        def count_and_read(transaction):
            transaction.add("n", 5)
            found = transaction.get_many(["n", "none", "n"])
            self.assertEqual([item and item.value for item in found], [b"116", None, b"116"])
            self.client.add("n")
        self.client.transact(count, attempts=1)
        self.fails(cairn.TxnConflictError, self.client.transact, count_and_read, attempts=1)
        self.assertEqual(self.client.get("n").value, b"112")

    def test_AFunctionsWritesOfOneKey_EndAsTheyWouldOneByOne(self):
        writes = [lambda to, key: to.delete(key), lambda to, key: to.put(key, "7"),
                  lambda to, key: to.put(key, "8", ttl=2000, keep_ttl=True),
                  lambda to, key: to.add(key, 1), lambda to, key: to.add(key, 2, ttl=3000),
                  lambda to, key: to.add(key, 3, ttl=4000, keep_ttl=True)]
        cases = list(enumerate(itertools.product(({}, {"ttl": 1000}), writes, writes)))

        def write_all(to, prefix):
            for number, (_, first, second) in cases:
                first(to, f"{prefix}{number}")
                second(to, f"{prefix}{number}")

        def state(items):
            return [(item.key[2:], item.value, round(item.ttl or 0, -3)) for item in items]
        self.client.txn(then=[{"put": f"{prefix}/{number}", "value": "5", **lifetime}
                              for number, (lifetime, *_) in cases for prefix in "ab"])
        write_all(self.client, "a/")
        seen = self.client.transact(lambda t: write_all(t, "b/") or state(t.list("b/")))
        self.assertEqual(state(self.client.list("b/")), state(self.client.list("a/")))
        self.assertEqual(list(map(tuple, seen)), state(self.client.list("a/")))

    def test_AFunctionsAdd_RefusesTextAndOverflow(self):
        for value, code in (("text", "not_a_number"), (str(2 ** 63 - 1), "out_of_range")):
            self.client.put("n", value)
            for function in (lambda t: t.add("n"), lambda t: t.add("n") or t.get("n"),
                             lambda t: t.put("m", value) or t.add("m")):
                error = self.fails(cairn.BadRequestError, self.client.transact, function)
                self.assertEqual(error.code, code)
        self.fails(TypeError, self.client.transact, lambda t: t.get_many("n"))
