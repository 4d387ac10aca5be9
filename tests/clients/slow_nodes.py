"""The scenarios about answers that take longer than `attempt_timeout`."""
import json
from types import SimpleNamespace

from support import (PATIENCE, FaultyCluster, ScriptedNode, SlowProxy, cairn, free_ports, url_of,
                     wait_until)

ATTEMPT = 0.1 * PATIENCE
NEVER = 3600
PASSING_REFUSALS = ((409, "lock_held", cairn.LockHeldError),
                    (409, "txn_conflict", cairn.TxnConflictError),
                    (507, "disk_full", cairn.QuotaExceededError))


class SlowNodes:
    def behind_delay(self, seconds):
        return self.enterContext(SlowProxy(self.follower, seconds))

    def impatient(self, *urls, timeout=10 * PATIENCE):
        return self.connect(*urls, attempt_timeout=ATTEMPT, timeout=timeout)

    def refusing(self, status, code, delay):
        problem = json.dumps({"code": code, "detail": "not now", "committed": "no"})
        host, port = self.enterContext(ScriptedNode((status, problem))).server_address
        return self.enterContext(SlowProxy(SimpleNamespace(host=host, http_port=port), delay))

    def test_APassingRefusal_OfALock_YieldsToTheGrantOfAnotherAttempt(self):
        first, second = self.behind_delay(8 * ATTEMPT), self.behind_delay(8 * ATTEMPT)
        client = self.connect(first.url, second.url, attempt_timeout=5 * ATTEMPT)
        with self.client.lock("contested", ttl=600):
            locking = self.threads.submit(client.lock, "contested", ttl=600, wait=0)
            wait_until(lambda: first.waiting, 10, "the refusal is held back")
        with locking.result() as lock:
            first.delay = second.delay = 0
            self.assertEqual(self.client.leader("contested").token, lock.token)

    def test_APassingRefusal_YieldsToAnEarlierOrLaterSuccess(self):
        slow = self.behind_delay(3 * ATTEMPT)
        for status, code, _ in PASSING_REFUSALS:
            late, prompt = (self.refusing(status, code, delay) for delay in (1.5 * ATTEMPT, 0))
            self.assertEqual(self.impatient(late.url, slow.url).add(code), 1)
            self.assertEqual(self.impatient(slow.url, prompt.url).add(code), 2)

    def test_APassingRefusal_IsCertain_OnlyIfEveryAttemptWasRefused(self):
        spare = self.enterContext(ScriptedNode((200, "{}")))
        for status, code, kind in PASSING_REFUSALS:
            for delay, committed in ((6 * ATTEMPT, "no"), (NEVER, "unknown")):
                urls = [self.refusing(status, code, each).url for each in (delay, 0)]
                client = self.connect(*urls, spare.url, attempt_timeout=4 * ATTEMPT,
                                      timeout=12 * ATTEMPT)
                self.assertEqual(self.fails(kind, client.add, "n").committed, committed)
        self.assertEqual(spare.requests, [])

    def test_ASlowAnswer_IsTaken_AndItsWriteHappensOnce(self):
        dead = f"http://127.0.0.1:{free_ports(1)[0]}"
        slow, other, silent = map(self.behind_delay, (3 * ATTEMPT, 3 * ATTEMPT, NEVER))
        for count, urls in enumerate(([slow.url], [dead, silent.url, slow.url, other.url]), 1):
            client = self.impatient(*urls)
            self.assertEqual(client.add("n"), count)
            error = self.fails(cairn.RevisionMismatchError, client.delete, "n", if_revision=1)
            self.assertEqual(error.committed, "no")
        self.assertIsNone(client.get("absent"))
        self.assertEqual(self.client.get("n").value, b"2")

    def test_ASlowDisk_GetsTheCallersTime_BeyondTheNodesTimeout(self):
        with FaultyCluster(1, ["--timeout", "100ms"]) as cluster:
            client = self.impatient(url_of(cluster.nodes[0]))
            client.add("n")
            cluster.nodes[0].fail("sync:1+:300ms@/wal/wal-")
            self.assertEqual(client.add("n"), 2)
            with client.lock("slow", ttl=600) as lock:
                self.assertEqual(client.leader("slow").token, lock.token)
            cluster.nodes[0].fail()

    def test_ASlowNode_GrantsLocks_AndOpensWatches(self):
        client = self.impatient(self.behind_delay(2.5 * ATTEMPT).url)
        for wait in (0, NEVER):
            with client.lock(f"slow{wait}", ttl=600, wait=wait) as lock:
                self.assertEqual(self.client.leader(f"slow{wait}").token, lock.token)
        events = iter(client.watch("k"))
        self.client.put("k", "v")
        self.assertEqual(next(events).key, "k")

    def test_ASilentNode_IsLeft_AndItsAttemptEndsWithTheCall(self):
        silent = self.behind_delay(NEVER)
        client = self.impatient(silent.url, url_of(self.follower), timeout=NEVER)
        self.assertEqual(client.add("n"), 1)
        client = self.impatient(silent.url, timeout=5 * ATTEMPT)
        self.fails(cairn.OutcomeUnknownError, client.add, "n")
        wait_until(lambda: not silent.waiting, 10, "the clients hang up")

    def test_ASilentConnection_IsReplaced_AlsoAtTheOnlyEndpoint(self):
        balancer = self.behind_delay(NEVER)
        adding = self.threads.submit(self.impatient(balancer.url).add, "n")
        wait_until(lambda: balancer.waiting, 10, "an answer is held back")
        balancer.delay = 0
        self.assertEqual(adding.result(), 1)
