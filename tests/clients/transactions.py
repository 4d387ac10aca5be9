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
