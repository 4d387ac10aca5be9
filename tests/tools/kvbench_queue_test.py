#!/usr/bin/env python3
"""kvbench --workload queue against a door of Python that keeps its promises, or breaks one."""

import json
import sys
import threading
import unittest

from fake_door import Door, run

KVBENCH = sys.argv.pop(1)


class QueueDoor(Door):
    """Answers claims and finishes. `flaw` names what it does wrong in the transaction `at`."""

    def __init__(self, flaw, at):
        self.flaw, self.left = flaw, at
        self.lock = threading.Lock()
        self.claimed = []
        super().__init__()

    def serve(self, handler, body):
        if handler.path != "/v1/txn":
            return super().serve(handler, body)
        then = json.loads(body)["then"]
        with self.lock:
            self.revision += 1
            self.left -= 1
            flaw = self.flaw if self.left == 0 else None
            result = self.claim(flaw) if "claim" in then[0] else self.finish(then, flaw)
            answer = {"succeeded": True, "revision": self.revision, "results": [result]}
        if flaw in ("hides a finish", "drops a finish"):
            return self.problem(handler, 504, "outcome_unknown", True, "unknown")
        return self.json(handler, answer)

    def claim(self, flaw):
        free = sorted(key for key in self.items if key not in self.claimed)
        job = self.claimed[-1] if flaw == "ignores a claim" else free[0]
        self.claimed.append(job)
        return {"items": [self.item(job, b"")]}

    def finish(self, then, flaw):
        job = then[0]["delete"].encode()
        if flaw == "drops a finish":
            return {}
        if flaw == "frees a finished job":
            self.claimed.remove(job)
        elif flaw != "keeps a finished job":
            self.items.pop(job, None)
        if flaw != "loses a job":
            self.items[then[2]["put"].encode()] = b""
        return {}


class KvbenchQueueTest(unittest.TestCase):
    def bench(self, *arguments, flaw=None, at=4):
        """With one client, the odd transactions claim and the even ones finish."""
        door = QueueDoor(flaw, at)
        self.addCleanup(door.stop)
        status, out, err = run(KVBENCH, "--endpoints", door.url, "--workload", "queue", "--keys",
                               "20", "--clients", "1", "--ops", "10", "--warmup", "0", "--output",
                               "json", "--slo", "verified", *arguments)
        return status, json.loads(out)["verify"] if out else err

    def test_a_finish_of_unknown_outcome_may_have_either(self):
        for flaw in (None, "hides a finish", "drops a finish"):
            status, found = self.bench(flaw=flaw)
            self.assertEqual((status, found["finished"]), (0, 9 if flaw else 10), flaw)

    def test_each_broken_promise_is_found(self):
        for flaw, finding in (("loses a job", "lost"), ("keeps a finished job", "lost"),
                              ("frees a finished job", "repeated")):
            status, found = self.bench(flaw=flaw)
            self.assertEqual((status, found[finding]), (1, 1), flaw)

    def test_two_valid_claims_are_found(self):
        status, found = self.bench("--pipeline", "2", flaw="ignores a claim", at=2)
        self.assertEqual((status, found["claimed_twice"] > 0), (1, True), found)

    def test_what_a_queue_cannot_do_is_a_usage_error(self):
        for arguments in (["--target", "etcd"], ["--no-load"], ["--check", "linearizable"]):
            status, err = self.bench(*arguments)
            self.assertEqual(status, 2, arguments)
            self.assertIn("--workload queue", err)


if __name__ == "__main__":
    unittest.main()
