"""The scenarios about answers that take longer than `attempt_timeout`."""
from support import PATIENCE, SlowProxy, cairn, free_ports, url_of, wait_until

ATTEMPT = 0.1 * PATIENCE
NEVER = 3600


class SlowNodes:
    def behind_delay(self, seconds):
        return self.enterContext(SlowProxy(self.follower, seconds))

    def impatient(self, *urls, timeout=10 * PATIENCE):
        return self.connect(*urls, attempt_timeout=ATTEMPT, timeout=timeout)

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
