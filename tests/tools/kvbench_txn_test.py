#!/usr/bin/env python3
"""kvbench --workload txn against a door of Python that keeps its promises, or breaks one."""

import json
import sys
import threading
import unittest

from fake_door import Door, run

KVBENCH = sys.argv.pop(1)


class TxnDoor(Door):
    """Answers POST /v1/txn. `flaw` names what it does wrong."""

    def __init__(self, flaw):
        self.flaw = flaw
        self.lock = threading.Lock()
        self.states = [{}]  # one for each write; a state maps keys to (revision, value)
        self.delayed = None
        super().__init__()

    def serve(self, handler, body):
        if handler.path != "/v1/txn":
            return super().serve(handler, body)
        with self.lock:
            if self.flaw == "delays the first write" and not self.delayed:
                self.delayed = json.loads(body)
                return self.problem(handler, 504, "outcome_unknown", True, "unknown")
            if self.delayed and len(self.states) == 300:
                self.carry_out(self.delayed)
            answer = self.carry_out(json.loads(body))
        return self.json(handler, answer)

    def carry_out(self, txn):
        state = self.states[-1]
        conditions = txn.get("if", [])
        written = [op["put"] for op in txn["then"] if "put" in op]
        if self.flaw == "reads the past" and not written and "list" in txn["then"][0]["get"]:
            state = self.states[max(0, len(self.states) - 50)]
        holds = all(state.get(c["key"], (0,))[0] == c["mod_revision"] for c in conditions)
        if self.flaw == "refuses and writes" and holds and conditions and len(self.states) % 9 == 0:
            self.write(txn["then"])
            holds = False
        branch = txn.get("then" if holds else "else", [])
        if holds and written:
            halved = self.flaw == "pays nobody" and conditions and "list" not in written[0]
            self.write(branch[:1] if halved else branch)
        results = [{"item": self.item_of(state, op["get"])} if "get" in op else {} for op in branch]
        return {"succeeded": holds, "revision": len(self.states), "results": results}

    def write(self, puts):
        revision = len(self.states) + 1
        self.states.append(self.states[-1] | {op["put"]: (revision, op["value"]) for op in puts})

    @staticmethod
    def item_of(state, key):
        return {"mod_revision": state[key][0], "value": state[key][1]} if key in state else None


class KvbenchTxnTest(unittest.TestCase):
    def bench(self, *arguments, flaw=None):
        self.door = TxnDoor(flaw)
        self.addCleanup(self.door.stop)
        status, out, err = run(KVBENCH, "--endpoints", self.door.url, "--keys", "20",
                               "--overwrite", "--warmup", "0", "--output", "json", *arguments)
        return status, json.loads(out) if out else err

    def checked(self, flaw=None, clients="8"):
        return self.bench("--workload", "txn", "--check", "serializable", "--ops", "600",
                          "--clients", clients, flaw=flaw)

    def test_conflicts_are_tried_again_and_the_history_passes(self):
        status, report = self.checked()
        self.assertEqual((status, report["ops"], report["errors"]), (0, 600, 0))
        self.assertGreater(report["conflicts"], 0)
        self.assertTrue(report["check"]["serializable"])
        self.assertEqual(report["check"]["total"], 20_000_000)
        self.assertGreater(report["check"]["operations"], 100)

    def test_the_late_opening_of_an_account_does_not_reset_it(self):
        status, report = self.checked("delays the first write")
        self.assertEqual(status, 0, report)

    def test_half_a_transfer_shows_in_the_total(self):
        status, report = self.checked("pays nobody", clients="1")
        self.assertEqual((status, report["check"]["anomaly"]), (1, ""))
        self.assertLess(report["check"]["total"], report["check"]["expected_total"])

    def test_stale_reads_are_a_cycle_through_real_time(self):
        status, report = self.checked("reads the past", clients="1")
        self.assertEqual(status, 1)
        self.assertRegex(report["check"]["anomaly"], "G-single|G2")
        self.assertEqual(report["check"]["total"], report["check"]["expected_total"])

    def test_a_write_that_was_called_failed_is_found(self):
        status, report = self.checked("refuses and writes", clients="1")
        self.assertEqual((status, report["check"]["anomaly"]), (1, "G1a"))

    def test_causal_and_bounded_reads_say_what_they_need(self):
        mixed = ("--workload", "mixed", "--ops", "40", "--clients", "1")
        self.assertEqual(self.bench(*mixed, "--consistency", "causal")[0], 0)
        revision = 100
        for method, path, headers, _ in self.door.requests:
            revision += method == "PUT"
            if method == "GET" and path.startswith("/v1/kv/"):
                self.assertTrue(path.endswith("?consistency=causal"), path)
                self.assertEqual(headers["Cairn-Min-Revision"], str(revision))
        self.assertEqual(self.bench(*mixed, "--consistency", "bounded", "--max-age", "2s")[0], 0)
        self.assertTrue(any(path.endswith("?consistency=bounded&max_age=2000ms")
                            for _, path, _, _ in self.door.requests))

    def test_flags_that_contradict_each_other_are_usage_errors(self):
        for arguments in (["--check", "serializable"], ["--max-age", "1s"],
                          ["--consistency", "causal", "--check", "linearizable"],
                          ["--consistency", "bounded", "--target", "etcd"],
                          ["--workload", "txn", "--verify"],
                          ["--workload", "txn", "--value-size", "8"],
                          ["--workload", "txn", "--check", "serializable", "--no-load"]):
            status, err = self.bench(*arguments)
            self.assertEqual(status, 2, arguments)
            self.assertRegex(err, r"\Aerror: [^\n]+\n\Z")


if __name__ == "__main__":
    unittest.main()
