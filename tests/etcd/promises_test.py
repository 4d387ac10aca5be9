"""What `kvd --etcd` promises where etcd has no counterpart: to a node that stops, under limits, to
clients that round revisions, beyond the window of events, and of its settings."""
import http.client
import json
import os
import signal
import socket
import subprocess
import tempfile
import unittest
import unittest.mock

import frames
from server_test import TOO_MANY, Case
from servers import SECONDS_MAX, b64, killed, prefix, wait_until
from transports import Grpc, Json


class Stopping(Case):
    def test_a_call_that_goaway_excludes_has_no_effect(self):
        self.start()
        for i in range(12):
            self.node.put(f"k/{i}", bytes(1_000_000))
        # The answer is not read, so GOAWAY waits behind it.
        slow = self.connect(frames.OPENING + frames.WIDE_WINDOWS + frames.head(1, "KV/Range")
                            + frames.message(1, b"\n\2k/\x12\2k0"))
        self.await_metric("buffered_bytes", lambda held: held > 12_000_000)
        for _ in range(100):  # In so many turns of its loop the node fills the socket.
            self.node.get("once")
        witness = frames.received(self.connect(frames.OPENING))
        next(witness)
        self.node.kill(signal.SIGTERM)
        self.assertIn(frames.GOAWAY, list(witness))
        slow.sendall(frames.head(3, "KV/Put") + frames.message(3, b"\n\4once"))
        # These frames mean nothing. They fit no socket's buffer, so the node has read the put.
        slow.sendall(frames.frame(0xEE, 0, 0, bytes(16_000)) * 1000)
        self.assertIn(frames.GOAWAY, list(frames.received(slow)))
        self.assertEqual(self.node.process.wait(SECONDS_MAX), 0)
        self.node.process = None
        self.cluster.start()
        self.assertEqual(self.node.get("once").status, 404)


class Claims(Case):
    def grant(self):
        return self.node.call("lease/grant", TTL=600)["ID"]

    def begin_lock(self, lease, node=None, **fields):
        connection = self.closing(
            http.client.HTTPConnection((node or self.node).address, timeout=SECONDS_MAX))
        connection.request("POST", "/v3/lock/lock",
                           json.dumps({"name": b64("job"), "lease": lease}), fields)
        return connection

    def await_claims(self, wanted):
        """`wanted` has the version of each lease's claim."""
        def claims():
            items = self.node.call("kv/range", **prefix("job")).get("kvs", [])
            return {item["lease"]: int(item["version"]) for item in items}
        wait_until(lambda: claims() == wanted, 10, f"the claims are {wanted}")

    def test_a_lock_is_admitted_once_and_a_refused_one_leaves_no_claim(self):
        self.start()
        lease = self.grant()
        self.restart("--address-requests-per-second", "1")
        answers = {}

        def both_were_seen():
            name = f"job/{len(answers)}"
            answers[name] = self.node.call("lock/lock", name=b64(name), lease=lease).get("message")
            return set(answers.values()) == {None, TOO_MANY}
        wait_until(both_were_seen, 10, "a lock is granted, and one is refused")
        self.restart()
        self.assertCountEqual([key.decode().rpartition("/")[0] for key in self.node.items()],
                              [name for name, refusal in answers.items() if not refusal])

    def test_claims_that_fail_without_a_quorum_are_withdrawn_once_it_is_back(self):
        self.start(size=3)
        self.node = self.cluster.leader()
        holder, waiter, latecomer = self.grant(), self.grant(), self.grant()
        self.begin_lock(holder).getresponse()
        waiting = self.begin_lock(waiter)
        self.await_claims({holder: 1, waiter: 1})
        for node in self.cluster.nodes:
            if node is not self.node:
                node.kill()
        late = self.begin_lock(latecomer, **{"Grpc-Timeout": "1S"})  # Its put is in the log.
        waiting.close()
        self.assertEqual(late.getresponse().status, 504)
        self.assertNotIn("header", self.node.call("kv/range", key=b64("takes seconds to fail")))
        self.await_metric("withdrawals", lambda count: count == 2)
        self.cluster.start()
        self.await_metric("withdrawals", lambda count: count == 0)
        self.await_claims({holder: 1})

    def test_a_failed_call_leaves_the_claim_of_a_later_call_and_of_the_holder(self):
        self.start(size=3)
        holder, lease = self.grant(), self.grant()
        held = json.load(self.begin_lock(holder).getresponse())["key"]
        first = self.begin_lock(lease)
        self.await_claims({holder: 1, lease: 1})
        second = self.begin_lock(lease, self.cluster.nodes[1])
        self.await_claims({holder: 1, lease: 2})
        first.close()
        self.await_metric("watchers", lambda count: count == 0)
        self.await_metric("withdrawals", lambda count: count == 0)
        self.await_claims({holder: 1, lease: 2})
        self.node.call("lock/unlock", key=held)
        self.assertIn("key", json.load(second.getresponse()))

        again = self.begin_lock(lease)
        again.sock.shutdown(socket.SHUT_WR)
        again.getresponse()
        self.await_metric("withdrawals", lambda count: count == 0)
        self.assertEqual(self.node.call("kv/range", **prefix("job"))["count"], "1")

    def test_a_node_that_stops_withdraws_the_claims_of_its_waiters(self):
        self.start(size=3)
        holder, waiter = self.grant(), self.grant()
        self.begin_lock(holder).getresponse()
        self.begin_lock(waiter, self.cluster.nodes[1])
        self.await_claims({holder: 1, waiter: 1})
        self.assertEqual(self.cluster.nodes[1].stop(), 0)
        self.await_claims({holder: 1})

    def test_a_node_that_stops_withdraws_a_claim_whose_put_is_under_way(self):
        self.start("--election-timeout", "3s", size=3)
        self.node = stopping = self.cluster.leader()
        others = [node for node in self.cluster.nodes if node is not stopping]
        holder, waiter = self.grant(), self.grant()
        self.begin_lock(holder).getresponse()
        for node in others:
            node.kill(signal.SIGSTOP)
        before = stopping.metric("cairn_wal_batches_total")
        waiting = self.begin_lock(waiter)
        wait_until(lambda: stopping.metric("cairn_wal_batches_total") > before, 10, "it is logged")
        stopping.kill(signal.SIGTERM)
        self.assertEqual(waiting.getresponse().status, 503)
        for node in others:
            node.kill(signal.SIGCONT)
        self.assertEqual(stopping.process.wait(SECONDS_MAX), 0)
        stopping.process = None
        self.node = others[0]
        self.await_claims({holder: 1})


class ExpiredEvents(Case):
    def watch(self, key, start, **more):
        responses = self.closing(Json(self.node).stream(
            "watch", [{"create_request": {"key": b64(key), "start_revision": start, **more}}]))
        self.assertTrue(next(responses)["created"])
        return responses

    def test_an_old_start_is_taken_only_if_no_event_is_missing(self):
        self.start("--watch-window", "2s", size=3)
        start = max(self.put(key) for key in ("k/500/quiet", "put", "deleted", "unwanted")) + 1
        self.watch("k/500/quiet", start)
        lost, self.node = self.cluster.nodes[:2]  # The watch will resume at another node.
        self.put("put")
        self.put("unwanted")
        self.node.call("kv/deleterange", key=b64("deleted"))
        client = self.closing(Grpc(self.node))
        for first in range(0, 1000, 100):  # These are more than the summary can keep apart.
            client.call("kv/txn", {"success": [{"request_put": {"key": b64(f"k/{i}/".ljust(2000))}}
                                               for i in range(first, first + 100)]})
        last = self.put("last")
        self.node.await_expiry(last)
        with killed(self.node):
            pass
        self.node.await_expiry(last)  # The replay of the log has brought the events back.
        lost.kill()
        self.cluster.wait_ready()
        for key in ("put", "deleted"):
            self.assertIn("compact_revision", next(self.watch(key, start)), key)
        watches = self.watch("k/500/quiet", start), self.watch("unwanted", start, filters=["NOPUT"])
        self.put("k/500/quiet")
        self.node.call("kv/deleterange", key=b64("unwanted"))
        for watch in watches:
            self.assertIn("events", next(watch))

    def test_progress_moves_off_the_last_event_since_older_clients_resume_at_its_revision(self):
        self.start()
        revision = self.put("a")
        watch = self.watch("a", revision, progress_notify=True)
        self.assertIn("events", next(watch))
        next(watch)
        self.assertGreater(int(next(watch)["header"]["revision"]), revision)


class RoundedRevisions(Case):
    """Lua's cjson writes 14 digits."""
    digits = 15

    def setUp(self):
        self.start("--watch-window", "2s")
        self.assertGreaterEqual(len(str(self.put("first"))), self.digits)

    def watch(self, key, start):
        lines = self.closing(self.node.post(
            "watch", '{"create_request":{"key":"%s","start_revision":%.14g}}' % (b64(key), start)))
        responses = (json.loads(line)["result"] for line in lines)
        self.assertTrue(next(responses)["created"])
        return responses

    def assert_follows(self, watch, key, start):
        revision, events = self.put(key), []
        while revision not in events:
            response = next(watch)
            self.assertGreaterEqual(int(response["header"]["revision"]), start)
            events += [int(event["kv"]["mod_revision"]) for event in response["events"]]
        return int(response["header"]["revision"])

    def test_resuming_behind_a_header_loses_nothing_and_gets_no_lower_header(self):
        start = self.put("route") + 1
        for _ in range(10):
            start = self.assert_follows(self.watch("route", start), "route", start) + 1
        only = self.put("alone")  # No write follows that could move the revision on.
        event, = next(self.watch("alone", only))["events"]
        self.assertEqual(event["kv"]["mod_revision"], str(only))

    def test_the_revision_in_a_refusal_is_one_to_go_on_from(self):
        starts = {key: self.put(key) for key in "abcd"}
        self.node.await_expiry(max(self.put(key) for key in starts))
        for key, start in starts.items():
            start = int(next(self.watch(key, start))["compact_revision"])
            self.assert_follows(self.watch(key, start), key, start)
        self.restart()
        for _ in range(5):
            start = self.put("e")
            # Writes of one millisecond have revisions in a row, which may all round to `start`.
            while self.put("between") < start + 100:
                pass
            self.node.call("kv/compaction", revision=self.put("e"))
            start = int(next(self.watch("e", start))["compact_revision"])
            self.assert_follows(self.watch("e", start), "e", start)


class RoundedRevisionsOf16Digits(RoundedRevisions):
    """They begin in November 2027, so the node's wall clock is set ten years ahead."""
    digits = 16
    LATER_CLOCK = """
        #include <sys/syscall.h>
        #include <time.h>
        #include <unistd.h>
        int clock_gettime(clockid_t clock, struct timespec* time) {
          long failed = syscall(SYS_clock_gettime, clock, time);
          if (clock == CLOCK_REALTIME) time->tv_sec += 10L * 365 * 86400;
          return failed;
        }"""

    def setUp(self):
        library = self.enterContext(tempfile.TemporaryDirectory()) + "/later.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", library], check=True, text=True,
                       input=self.LATER_CLOCK)
        self.enterContext(unittest.mock.patch.dict(os.environ, LD_PRELOAD=library))
        super().setUp()


class Settings(Case):
    def test_what_the_flag_changes_is_shown(self):
        self.start()
        printed = subprocess.run(self.node.command() + ["--print-config"], check=True, text=True,
                                 capture_output=True).stdout
        for shown in (printed, self.kvctl("config", "get")):
            for name, value in (("value_bytes_max", "1536KiB"), ("watch_window", "15m")):
                self.assertRegex(shown, f"{name}.*{value}.*--etcd")
            self.assertRegex(shown, r"history\W.*15m")
        self.restart("--watch-window", "1h")
        self.assertRegex(self.kvctl("config", "get"), "watch_window.*1h.*--watch-window")


if __name__ == "__main__":
    unittest.main()
