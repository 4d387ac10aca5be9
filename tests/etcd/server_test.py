"""What docs/from-etcd.md says of `kvd --etcd`: rights, TLS, limits, audit, careless clients and the
mark; and the parts of watches and lists that Debian's etcd is too old to be compared with."""
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import pathlib
import queue
import re
import socket
import subprocess
import threading
import unittest

import grpc
from etcd3.etcdrpc import rpc_pb2

import frames
from servers import HERE, SECONDS_MAX, CairnCluster, b64, etcdctl_command, prefix, wait_until
from transports import Grpc, Json

import certificates
from cluster import Node

DENIED = "etcdserver: permission denied"
TOO_MANY = "etcdserver: too many requests"
PROGRESS_REQUEST = b"\x1a\x00"  # The messages of python3-etcd3 lack it.


def create_request(**fields):
    return rpc_pb2.WatchRequest(create_request=fields).SerializeToString()


class Case(unittest.TestCase):
    def start(self, *flags, size=1):
        self.cluster = self.enterContext(CairnCluster(size, flags))
        self.node = self.cluster.nodes[0]

    def restart(self, *flags):
        self.assertEqual(self.node.stop(), 0)
        self.cluster.flags = list(flags)
        before = self.node.log_text().count("ready node=")
        self.node.start()
        wait_until(lambda: self.node.log_text().count("ready node=") > before, 20, "it is ready")

    def closing(self, thing):
        return self.enterContext(contextlib.closing(thing))

    def kvctl(self, *words):
        status, output, errors = self.cluster.kvctl(*words)
        self.assertEqual(status, 0, errors)
        return output.strip()

    def etcdctl(self, *words):
        ran = subprocess.run(etcdctl_command([self.node], *words), text=True, capture_output=True,
                             timeout=2 * SECONDS_MAX)
        return ran.stdout + ran.stderr

    def put(self, key, value=""):
        return int(self.node.call("kv/put", key=b64(key), value=b64(value))["header"]["revision"])

    def connect(self, first_bytes=b""):
        connection = self.enterContext(
            socket.create_connection(("127.0.0.1", self.node.etcd_port), SECONDS_MAX))
        connection.sendall(first_bytes)
        return connection

    def request(self, method, path, body=None, **fields):
        connection = self.closing(
            http.client.HTTPConnection(self.node.address, timeout=SECONDS_MAX))
        connection.request(method, path, body and json.dumps(body), fields)
        return connection.getresponse()

    def watch_stream(self, node, *metadata):
        """Returns a function that sends a request, and the responses."""
        requests = queue.Queue()
        self.addCleanup(requests.put, None)
        method = self.closing(Grpc(node)).channel.stream_stream(
            "/etcdserverpb.Watch/Watch", None, rpc_pb2.WatchResponse.FromString)
        return requests.put, method(iter(requests.get, None), 3 * SECONDS_MAX, metadata)

    def await_metric(self, name, condition):
        wait_until(lambda: condition(self.node.metric("cairn_etcd_" + name)), 10, name)


class Access(Case):
    def add_ada(self):
        self.kvctl("auth", "role", "set", "shop", "read,write,lease", "shop/")
        self.kvctl("auth", "user", "set", "ada", "shop")
        self.ada = self.kvctl("auth", "token", "create", "ada")
        self.admin_file = pathlib.Path(self.cluster.dir, "admin.token")
        self.admin_file.write_text(self.kvctl("auth", "init"))

    def as_ada(self, path, **request):
        return map(json.loads, self.request("POST", "/v3/" + path, request, Authorization=self.ada))

    def test_a_user_has_the_same_rights_as_elsewhere_and_is_audited(self):
        self.start("--audit-log", "-")
        self.assertIn("not enabled", self.node.call("auth/authenticate", name="a")["message"])
        self.add_ada()
        for path in ("kv/put", "kv/range", "maintenance/status", "maintenance/snapshot",
                     "maintenance/hash", "lease/grant", "lease/leases", "lock/lock"):
            self.assertEqual(self.node.call(path, key=b64("shop/a"))["message"],
                             "etcdserver: user name is empty", path)
        self.assertNotIn("peerURLs", self.node.call("cluster/member/list")["members"][0])
        self.assertIn("authentication failed", self.etcdctl("--user=ada:wrong", "get", "shop/a"))
        self.assertIn("authentication failed", self.etcdctl(f"--user=admin:{self.ada}", "get", "a"))
        self.assertEqual(self.etcdctl(f"--user=ada:{self.ada}", "put", "shop/a", "1"), "OK\n")
        self.assertEqual(next(self.as_ada("kv/range", **prefix("shop")))["count"], "1")

        wider = {"key": b64("pay"), "range_end": b64("t")}
        for path in ("kv/put", "kv/range", "kv/deleterange", "kv/txn", "kv/compaction",
                     "maintenance/snapshot", "maintenance/hash", "maintenance/defragment"):
            answer = next(self.as_ada(path, **wider, compare=[wider], revision=5))
            self.assertEqual(answer.get("message"), DENIED, path)
        refusal = next(self.as_ada("watch", create_request=wider))["result"]
        self.assertEqual((refusal["watch_id"], refusal["canceled"]), ("-1", True))
        self.assertIn(DENIED, refusal["cancel_reason"])

        admin = ["--token-file", self.admin_file]
        lease = next(self.as_ada("lease/grant", TTL=600))["ID"]
        self.kvctl(*admin, "put", "pay", "1", "--lease", lease)
        self.assertIn("TTL", next(self.as_ada("lease/timetolive", ID=lease)))
        self.assertEqual(next(self.as_ada("lease/timetolive", ID=lease, keys=True))["message"],
                         DENIED)

        watch = self.as_ada("watch", create_request=prefix("shop"))
        self.assertNotIn("canceled", next(watch)["result"])
        self.kvctl("--token-file", self.admin_file, "auth", "user", "remove", "ada")
        self.assertIn("invalid auth token", next(watch)["result"]["cancel_reason"])

        def audited():
            return [(line["address"], line["key"], line["result"]) for line in self.audit_lines()
                    if line["action"] == "put" and line.get("user") == "ada"]
        wait_until(lambda: audited() == [("127.0.0.1", "shop/a", "ok"),
                                         ("127.0.0.1", "pay", "forbidden")], 10, "both are audited")
        refused = [(line["action"], line.get("result")) for line in self.audit_lines()]
        self.assertEqual(refused.count(("auth.whoami", "unauthenticated")), 2)
        self.assertIn(("watch", "forbidden"), refused)
        self.assertIn(("lease.inspect", "forbidden"), refused)

    def audit_lines(self):
        return [json.loads(line) for line in self.node.log_text().split("\n")[:-1]
                if '"action":"' in line]

    def test_a_waiter_that_loses_its_rights_leaves_no_claim(self):
        self.start()
        self.node.call("lock/lock", name=b64("shop/job"))
        self.add_ada()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            lock = pool.submit(self.as_ada, "lock/lock", name=b64("shop/job"))
            wait_until(lambda: next(self.as_ada("kv/range", **prefix("shop")))["count"] == "2", 10,
                       "she waits")
            self.kvctl("--token-file", self.admin_file, "auth", "user", "remove", "ada")
            self.assertIn("invalid auth token", next(lock.result())["message"])
        self.kvctl("--token-file", self.admin_file, "auth", "disable")
        wait_until(lambda: len(self.node.items()) == 1, 10, "her claim has gone")

    def test_a_client_certificate_names_the_user_in_both_protocols(self):
        self.addCleanup(certificates.FOLDER.cleanup)
        certificates.make_good_ones()
        ours = certificates.path("ours")
        self.start()
        self.add_ada()
        self.restart("--tls-cert", f"{ours}/node1.pem", "--tls-key", f"{ours}/node1.key",
                     "--tls-ca", f"{ours}/ca.pem")
        stranger = [f"--cacert={ours}/ca.pem"]
        ada = [*stranger, f"--cert={ours}/ada.pem", f"--key={ours}/ada.key"]
        self.assertEqual(self.etcdctl(*ada, "put", "shop/a", "1"), "OK\n")
        self.assertIn(DENIED, self.etcdctl(*ada, "put", "pay", "1"))
        self.assertIn("user name is empty", self.etcdctl(*stranger, "get", "shop/a"))
        self.assertIn("https://" + self.node.address, self.etcdctl(*ada, "member", "list"))

        def connect(port, *protocols):
            context = certificates.trusting("ours/ada")
            context.set_alpn_protocols(protocols)
            made = self.closing(http.client.HTTPSConnection("127.0.0.1", port, context=context))
            made.connect()
            return made
        self.assertIsNone(connect(self.node.http_port, "h2").sock.selected_alpn_protocol())
        self.assertEqual(connect(self.node.etcd_port, "h2").sock.selected_alpn_protocol(), "h2")
        gateway = connect(self.node.etcd_port, "h2", "http/1.1")
        self.assertEqual(gateway.sock.selected_alpn_protocol(), "http/1.1")
        gateway.request("POST", "/v3alpha/kv/range", json.dumps(prefix("shop")))
        self.assertEqual(json.load(gateway.getresponse())["count"], "1")

        for made in ("node1.pem", "node1.key"):
            pathlib.Path(ours, made).unlink()
        certificates.make("ours", "node", "1=etcd.test,127.0.0.1")
        self.restart(*self.cluster.flags)
        for host, status in (("etcd.test:2379", 200), ("other.test", 400)):
            gateway = connect(self.node.etcd_port, "http/1.1")
            gateway.request("GET", "/version", headers={"Host": host})
            self.assertEqual(gateway.getresponse().status, status, host)


class Bounds(Case):
    def test_quotas_and_limits_are_told_in_etcds_words(self):
        self.start("--watchers-max", "2")
        self.kvctl("quota", "set", "q/", "--keys", "1")
        self.put("q/a")
        self.assertIn("database space exceeded", self.etcdctl("put", "q/b", "1"))
        watches = Json(self.node).stream("watch", [{"create_request": prefix("w")}] * 3)
        self.assertEqual([TOO_MANY in next(watches).get("cancel_reason", "") for _ in range(3)],
                         [False, False, True])
        watches.close()
        self.await_metric("watchers", lambda count: count == 0)

        self.restart("--address-requests-per-second", "2")
        wait_until(lambda: self.node.call("kv/range", key=b64("a")).get("message") == TOO_MANY, 10,
                   "a refusal")
        self.restart("--connections-max", "1")
        next(frames.received(self.connect(frames.OPENING)))
        self.assertEqual(self.node.call("kv/range", key=b64("a"))["message"], TOO_MANY)

    def test_bad_requests_are_refused_and_the_connection_goes_on(self):
        self.start()
        client = self.closing(Grpc(self.node))
        for method, body, code in (("RangeStream", b"", "UNIMPLEMENTED"),
                                   ("Put", b"\xff", "INVALID_ARGUMENT"),
                                   ("Put", bytes(13 << 20), "INVALID_ARGUMENT")):
            with self.assertRaises(grpc.RpcError) as refusal:
                client.channel.unary_unary("/etcdserverpb.KV/" + method)(body, SECONDS_MAX)
            self.assertEqual(refusal.exception.code().name, code)
        self.assertIn("header", client.call("kv/put", {"key": b64("a")}))
        self.assertEqual(self.node.metric('cairn_etcd_calls_total{method="Put",code="OK"}'), 1)
        self.assertEqual(self.request("POST", "/v3/auth/user/add").status, 501)
        for foreign in ({"Origin": "http://other.example"}, {"Host": "other.example"}):
            answer = self.request("POST", "/v3/kv/put", {"key": b64("b")}, **foreign)
            self.assertEqual(answer.status, 400)
        self.assertEqual(json.load(self.request("GET", "/version"))["etcdcluster"], "3.6.0")
        self.assertEqual(json.load(self.request("GET", "/health"))["health"], "true")

    def test_the_authority_of_client_3_5_0_is_taken_and_so_is_a_traceparent(self):
        self.start()
        authority = ("grpc.default_authority", f"#initially=[{self.node.url}]")
        channel = self.closing(grpc.insecure_channel(self.node.address, [authority]))
        trace = "4bf92f3577b34da6a3ce929d0e0e4736"
        self.kvctl("config", "set", "slow_request", "1ms")

        def is_among_slow_requests():
            channel.unary_unary("/etcdserverpb.KV/Put")(
                rpc_pb2.PutRequest(key=b"k", value=bytes(1 << 20)).SerializeToString(), SECONDS_MAX,
                [("traceparent", f"00-{trace}-00f067aa0ba902b7-01")])
            return trace.encode() in self.node.ask("GET", "/v1/debug/slow").body
        wait_until(is_among_slow_requests, 10, "the trace id is shown")

    def test_no_version_of_the_settings_turns_history_off(self):
        self.start()
        self.put("served")
        self.assertIn("bad_request", self.cluster.kvctl("config", "set", "history", "0")[2])
        self.assertNotIn("history", self.kvctl("config", "history"))

    def test_the_metrics_are_those_of_the_manual(self):
        self.start()
        shown = re.findall(r"TYPE (cairn_etcd_\w+)", self.node.ask("GET", "/metrics").body.decode())
        manual = (HERE / "../../docs/reference/metrics.md").read_text()
        self.assertCountEqual(shown, re.findall(r"cairn_etcd_\w+", manual))

    def test_clients_that_stall_are_closed_but_a_quiet_watch_is_not(self):
        self.start("--head-timeout", "1s", "--request-timeout", "1s", "--idle-timeout", "1s")
        send, responses = self.watch_stream(self.node)
        send(create_request(key=b"a"))
        next(responses)
        stalled = [self.connect(begun) for begun in (
            b"", b"POST /v3/kv/put HT",
            b"POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n{",
            frames.OPENING + frames.head(1, "KV/Put", flags=0),
            frames.OPENING + frames.head(1, "KV/Put"))]
        self.assertIn(frames.GOAWAY, list(frames.received(self.connect(frames.OPENING))))
        for connection in stalled:
            list(frames.received(connection))
        self.assertGreaterEqual(self.node.metric("cairn_etcd_timeouts_total"), len(stalled))
        self.assertEqual(self.put("a"), next(responses).events[0].kv.mod_revision)

    def test_clients_that_take_no_answers_are_closed_when_the_buffers_are_full(self):
        self.start("--memory", "128MiB")
        for i in range(8):
            self.put(f"big/{i}", "x" * 1_000_000)
        every = b"\n\4big/\x12\4big0"  # a RangeRequest from big/ to big0
        for _ in range(16):  # They never widen their flow-control windows.
            self.connect(frames.OPENING + frames.head(1, "KV/Range") + frames.message(1, every))
        wait_until(lambda: self.node.metric("cairn_etcd_timeouts_total"), 10, "one is closed",
                   slack=1)
        large = {"key": b64("big/0")}
        wait_until(lambda: self.request("POST", "/v3/kv/range", large).status == 200,
                   10, "a large value is served", slack=1)

    def test_many_resets_and_pings_are_not_punished(self):
        self.start()
        calls = b"".join(frames.head(i, "Watch/Watch") + frames.frame(frames.RESET, 0, i, bytes(4))
                         for i in range(1, 4000, 2))
        connection = self.connect(frames.OPENING + calls
                                  + frames.frame(frames.PING, 0, 0, bytes(8)) * 100
                                  + frames.head(4001, "KV/Range") + frames.message(4001, b"\n\1a"))
        self.assertIn(frames.DATA, frames.received(connection))

    def test_no_put_runs_that_a_goaway_for_too_many_resets_excludes(self):
        self.start()
        connection = self.connect(frames.OPENING + frames.WIDE_WINDOWS)
        told = threading.Event()

        def send():
            """Between calls that are reset it sends puts, whose keys are their streams' numbers."""
            def call(stream):
                if stream % 100 != 1:
                    return (frames.frame(frames.HEADERS, frames.END_HEADERS, stream, b"\x83")
                            + frames.frame(frames.RESET, 0, stream, bytes(4)))
                put = rpc_pb2.PutRequest(key=b"%d" % stream).SerializeToString()
                return frames.head(stream, "KV/Put") + frames.message(stream, put)
            streams = itertools.count(1, 2)
            with contextlib.suppress(OSError):
                while not told.is_set():
                    connection.sendall(b"".join(map(call, itertools.islice(streams, 5000))))
        sender = threading.Thread(target=send)
        sender.start()
        self.addCleanup(sender.join)
        self.addCleanup(told.set)
        answers = frames.with_payloads(connection)
        goaway = next(payload for kind, payload in answers if kind == frames.GOAWAY)
        told.set()
        with contextlib.suppress(ConnectionResetError):
            list(answers)
        self.put("0")  # It is behind all puts that have begun.
        stored = [int(key) for key in self.node.items()]
        self.assertGreater(len(stored), 100)
        self.assertLessEqual(max(stored), int.from_bytes(goaway[:4], "big"))

    def test_grpc_over_http_1_is_told_what_its_proxy_needs(self):
        self.start()
        answer = self.request("POST", "/etcdserverpb.KV/Range", {},
                              **{"Content-Type": "application/grpc", "TE": "trailers"})
        self.assertEqual(answer.status, 501)
        self.assertIn(b"alpn h2", answer.read())

    def test_a_refused_head_gets_no_body(self):
        self.start()
        with self.connect(b"HEAD /health HTTP/1.1\r\nno field\r\n\r\n").makefile("rb") as answer:
            self.assertRegex(answer.read(), rb"(?s)\AHTTP/1.1 400 .*\r\n\r\n\Z")

    def test_clients_that_read_nothing_hold_little_and_hinder_nobody(self):
        self.start("--memory", "128MiB", "--timeout", "1m")  # A slow machine reads for long.
        client = self.closing(Grpc(self.node))
        self.connect(frames.OPENING + frames.head(1, "Watch/Watch")
                     + frames.message(1, create_request(key=b"a"), flags=0))
        send, late = self.watch_stream(self.node)
        send(create_request(key=b"a"))
        next(late)
        self.await_metric("watchers", lambda count: count == 2)
        large = {"key": b64("a"), "value": b64(bytes(1 << 20))}
        written = [int(client.call("kv/put", large)["header"]["revision"]) for _ in range(16)]
        self.assertLess(self.node.metric("cairn_etcd_buffered_bytes"), 6 << 20)
        self.assertEqual([next(late).events[0].kv.mod_revision for _ in written], written)

        greedy = self.connect(frames.OPENING + b"".join(
            frames.head(i, "KV/Range") + frames.message(i, b"\n\1a") for i in range(1, 200, 2)))
        # An answer may already be refused on its way to an I/O thread.
        self.await_metric('refused_total{reason="memory"}', lambda count: count
                          + self.node.metric("cairn_io_answers_refused_total") > 60)
        self.assertLess(self.node.metric("cairn_etcd_buffered_bytes"), 40 << 20)
        self.assertIn("kvs", client.call("kv/range", {"key": b64("a")}))
        greedy.close()
        self.await_metric("buffered_bytes", lambda held: held < 6 << 20)

    def test_who_hangs_up_leaves_the_queue_of_a_lock(self):
        self.start()
        self.node.call("lock/lock", name=b64("job"))
        waiter = http.client.HTTPConnection(self.node.address)
        waiter.request("POST", "/v3/lock/lock", json.dumps({"name": b64("job")}))
        wait_until(lambda: len(self.node.items()) == 2, 10, "it waits")
        waiter.close()
        wait_until(lambda: len(self.node.items()) == 1, 10, "its claim has gone")


class LargeAnswers(Case):
    def test_pages_are_joined_and_a_large_revision_comes_in_fragments(self):
        self.start()
        client = self.closing(Grpc(self.node))
        keys = [b64(f"k/{i:02}") for i in range(12)]
        for key in keys:
            client.call("kv/put", {"key": key, "value": b64(bytes(1 << 20))})
        for query, wanted in (({}, keys), ({"sort_order": "DESCEND", "limit": 11}, keys[:0:-1])):
            answer = client.call("kv/range", prefix("k") | query)
            self.assertEqual([item["key"] for item in answer["kvs"]], wanted)
            self.assertEqual((answer["count"], "more" in answer), ("12", "limit" in query))
        watch = self.closing(Json(self.node).stream("watch", [{"create_request": {
            "key": keys[0], "range_end": keys[3], "prev_kv": True, "fragment": True}}]))
        next(watch)
        self.assertEqual(len(client.call("kv/deleterange", prefix("k") | {"prev_kv": True})
                             ["prev_kvs"]), 12)
        self.assertEqual(["fragment" in next(watch) for _ in range(3)], [True, True, False])

    def test_a_snapshot_is_a_backup(self):
        self.start()
        self.put("kept", "1")
        saved = f"{self.cluster.dir}/saved.db"
        self.etcdctl("snapshot", "save", saved)
        self.kvctl("verify", saved)


class Watches(Case):
    def test_progress_neither_overtakes_an_event_nor_falls_behind_one(self):
        self.start(size=3)
        done = threading.Event()

        def write():
            written = []
            while not done.is_set():
                written.append(self.put("ab"[len(written) % 2]))
            return written

        leader = self.cluster.leader()
        send, responses = self.watch_stream(next(n for n in self.cluster.nodes if n is not leader))
        for key in (b"a", b"b", b"quiet"):
            send(create_request(key=key, prev_kv=True))
            next(responses)
        events, marks = [], []
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                while len(marks) < 50 or len(events) < 100:
                    send(PROGRESS_REQUEST)
                    response = next(responses)
                    events += [event.kv.mod_revision for event in response.events]
                    if response.watch_id == -1:
                        marks.append((response.header.revision, len(events)))
            finally:
                done.set()
        for revision, told in set(marks):
            self.assertEqual(sorted(events[:told]), [r for r in writer.result() if r <= revision])

    def test_progress_reaches_the_writes_of_other_keys_also_at_a_node_without_a_replica(self):
        self.start("--replicas", "1", size=2)
        for node in self.cluster.nodes:
            send, responses = self.watch_stream(node)
            send(create_request(key=b"quiet"))
            next(responses)
            revision = self.put("other")
            send(PROGRESS_REQUEST)
            self.assertGreaterEqual(next(responses).header.revision, revision)

    def test_a_quiet_watch_is_told_of_progress_but_not_before_its_start(self):
        self.start()
        send, responses = self.watch_stream(self.node)
        send(create_request(key=b"a", progress_notify=True, start_revision=self.put("a") * 2))
        send(create_request(key=b"quiet", progress_notify=True))
        self.assertTrue(next(responses).created and next(responses).created)
        revision = self.put("a")
        send(PROGRESS_REQUEST)
        progress = next(responses)
        self.assertEqual((progress.watch_id, len(progress.events)), (1, 0))
        self.assertGreaterEqual(progress.header.revision, revision)

    def test_a_watch_outlives_a_leader_but_not_its_node_or_the_quorum(self):
        self.start(size=3)
        leader = self.cluster.leader()
        self.node, other = (node for node in self.cluster.nodes if node is not leader)
        leader.kill()
        streams = [self.watch_stream(node, ("hasleader", "true")) for node in (other, self.node)]
        for send, responses in streams:
            send(create_request(key=b"a"))
            self.assertFalse(next(responses).canceled)
        revision = self.put("a")
        for _, responses in streams:
            self.assertEqual(next(responses).events[0].kv.mod_revision, revision)
        self.assertEqual(other.stop(), 0)
        for (_, responses), why in zip(streams, ("server stopped", "no leader")):
            self.assertEqual(responses.details(), "etcdserver: " + why)
        self.assertEqual(self.request("GET", "/health").status, 503)


class Mark(Case):
    def test_history_stays_on_until_the_mark_is_cleared(self):
        self.start()
        status, _, errors = self.cluster.kvctl("history", "off")
        self.assertNotEqual(status, 0)
        self.assertIn("etcd", errors)
        self.kvctl("etcd", "off")
        self.kvctl("history", "off")
        self.restart()
        first, _ = self.put("a", "1"), self.put("a", "2")
        self.assertEqual(self.etcdctl("get", "a", f"--rev={first}"), "a\n1\n")

    def test_several_partitions_are_refused(self):
        cluster = CairnCluster(1, ["--partitions", "2"])
        node, = cluster.nodes
        with_etcd = node.command
        node.command, node.serves = lambda: Node.command(node), lambda: True
        with cluster:
            node.stop()
            for cluster.flags in (cluster.flags, []):  # by the flag, and by the data
                ran = subprocess.run(with_etcd(), text=True, capture_output=True,
                                     timeout=SECONDS_MAX)
                self.assertIn(ran.returncode, (1, 2))
                self.assertIn("one partition", ran.stderr)


if __name__ == "__main__":
    unittest.main()
