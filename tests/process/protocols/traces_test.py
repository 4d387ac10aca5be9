"""Traces of real nodes, as a collector gets them. WithNodeSdk needs the npm registry."""
import json
import os
import re
import secrets
import shutil
import ssl
import subprocess
import tempfile
import time
import unittest
from unittest import mock

from cluster import BIN, HERE, PATIENCE, Cluster, free_ports, wait_until
from collector import Collector
from old_release import TENTH, MixedCluster

CALLER = "00f067aa0ba902b7"
KEY = "/v1/kv/private-key"
KEYS = [f"private-{i}" for i in range(64)]  # They are in all partitions.
SENT, QUEUED = "cairn_trace_spans_sent_total", "cairn_trace_spans_queued"


def ask(node, method, path, body=None, flags="01", **headers):
    """Asks within a new trace until the cluster is not too busy. Returns its id and the answer."""
    def attempt():
        trace = secrets.token_hex(16)
        answer = node.ask(method, path, json.dumps(body) if isinstance(body, dict) else body,
                          {"traceparent": f"00-{trace}-{CALLER}-{flags}", **headers})
        return not answer.is_transient() and (trace, answer)
    return wait_until(attempt, 10, f"an answer to {method} {path}")


def dropped(node, reason):
    return node.metric(f'cairn_trace_spans_dropped_total{{reason="{reason}"}}')


def partitions_of(spans):
    return {int(span.attributes["cairn.partition"]) for span in spans}


class AcrossNodes(unittest.TestCase):
    """With two replicas on three nodes, some reads have to go to a peer."""

    @classmethod
    def setUpClass(cls):
        cls.collector = cls.enterClassContext(Collector())
        cls.cluster = cls.enterClassContext(Cluster(3, [
            "--partitions=4", "--replicas=2", "--otlp-endpoint", cls.collector.url,
            "--trace-sample=0"]))
        cls.puts = {"then": [{"put": key, "value": "private-value"} for key in KEYS]}
        for node in cls.cluster.nodes:
            wait_until(lambda: node.ask("POST", "/v1/txn", json.dumps(cls.puts)).status == 200,
                       20, "transactions may span partitions")

    def tearDown(self):
        self.assertNotIn(b"private", b"".join(self.collector.bodies))

    def at_each_node(self, *request):
        asked = [ask(node, *request) for node in self.cluster.nodes]
        return [(self.collector.tree(trace), answer) for trace, answer in asked]

    def test_a_forwarded_write_has_the_phases_of_explain_at_the_leader(self):
        before = time.time_ns()
        root, answer = next(one for one in self.at_each_node("PUT", KEY + "?explain", "private")
                            if one[0].named("forward"))
        self.assertEqual((root.name, root.parent, root.failed), ("write", CALLER, False))
        self.assertTrue(before < root.start < root.end < time.time_ns())
        [forward], [commit] = root.named("forward"), root.named("commit")
        self.assertNotEqual(commit.node, root.node)
        self.assertEqual(commit.node, int(forward.attributes["cairn.peer"]))
        explained = dict(re.findall(r"(\w+);dur=([\d.]+)", answer.headers["Server-Timing"]))
        self.assertEqual([name for name in explained if not root.named(name)], ["total"])
        self.assertAlmostEqual((commit.end - commit.start) / 1e6, float(explained["commit"]), 2)

    def test_two_phase_commit_has_a_step_in_each_partition(self):
        for root, _ in self.at_each_node("POST", "/v1/txn", self.puts):
            prepares, decide = root.named("prepare"), root.named("decide")[-1]
            self.assertEqual(partitions_of(prepares), {0, 1, 2, 3} - partitions_of([decide]))
            self.assertEqual(partitions_of(root.named("commit")), {0, 1, 2, 3})
            self.assertLessEqual(max(span.end for span in prepares), decide.start)

    def test_reads_are_followed_into_each_partition(self):
        for request in (("GET", "/v1/kv?prefix=private"), ("GET", "/v1/usage?prefix=private"),
                        ("POST", "/v1/txn", {"then": [{"get": key} for key in KEYS]})):
            roots = [root for root, _ in self.at_each_node(*request)]
            for root in roots:
                self.assertEqual(partitions_of(root.children), {0, 1, 2, 3}, request)
            self.assertTrue(any(root.named("serve") for root in roots), request)

    def test_a_refusal_has_its_code(self):
        trace, _ = ask(self.cluster.nodes[0], "PUT", KEY, "private", **{"If-Match": '"1"'})
        root = self.collector.tree(trace)
        self.assertEqual((root.failed, root.attributes["error.type"]), (True, "revision_mismatch"))


class OneNode(unittest.TestCase):
    def start(self, *flags, **collector):
        self.collector = self.enterContext(Collector(**collector))
        url = self.collector.url + collector.get("path", "")
        return self.enterContext(Cluster(1, ["--otlp-endpoint", url, *flags])).nodes[0]

    def test_the_caller_decides_and_a_malformed_header_is_counted(self):
        node = self.start("--trace-sample=100%", path="/otlp/v1/traces")
        ask(node, "PUT", KEY, "v", flags="00")
        node.get("k")  # The connection does not keep the trace.
        malformed, answer = ask(node, "GET", KEY, flags="zz")
        self.assertEqual(answer.status, 200)
        self.assertEqual(node.metric("cairn_http_traceparents_ignored_total"), 1)
        self.assertEqual(node.stop(), 0)  # This sends what is queued.
        traces = {span.trace for span in wait_until(self.collector.spans, 5, "the spans")}
        self.assertNotIn(malformed, traces)
        roots = [root for root in map(self.collector.tree, traces) if root.name != "cluster"]
        self.assertEqual([(root.name, root.parent) for root in roots], [("get", None)] * 2)

    def test_a_share_of_the_other_requests_is_sampled(self):
        node = self.start("--trace-sample=0.25")
        for _ in range(400):
            node.get("k")
        self.collector.tree(ask(node, "GET", KEY)[0])
        spans = self.collector.spans()
        self.assertAlmostEqual(len({span.trace for span in spans}), 100, delta=50)
        wait_until(lambda: node.metric(SENT) == len(self.collector.spans()), 5, "all are counted")

    def test_slow_requests_and_audit_lines_have_the_id_without_a_collector(self):
        audit = self.enterContext(tempfile.NamedTemporaryFile("r"))
        with Cluster(1, ["--slow-request=1ms", "--audit-log", audit.name]) as cluster:
            node = cluster.nodes[0]

            def slow_write():
                trace, _ = ask(node, "PUT", KEY, os.urandom(1_000_000), flags="00")
                slow = node.ask("GET", "/v1/debug/slow").json()["requests"]
                return trace in [one.get("trace_id") for one in slow] and trace
            trace = wait_until(slow_write, 5, "a slow request has its trace id")
            node.write("untraced", "v")
            self.assertEqual(node.stop(), 0)
        ids = {line.get("key"): line.get("trace_id") for line in map(json.loads, audit)}
        self.assertEqual((ids["private-key"], ids["untraced"]), (trace, None))

    def test_a_trace_changes_nobody_s_rights(self):
        node = self.start()
        token = wait_until(lambda: node.ask("POST", "/v1/auth/init").json().get("token"), 10,
                           "access control is on")
        for headers, status in (({"Authorization": f"Bearer {token}"}, 200), ({}, 401)):
            trace, answer = ask(node, "PUT", KEY, "v", **headers)
            self.assertEqual(answer.status, status)
            self.assertEqual(self.collector.tree(trace).failed, status != 200)

    def test_a_silent_collector_holds_up_neither_requests_nor_the_stop(self):
        node = self.start("--otlp-queue-max=64")
        self.collector.awake.clear()
        ask(node, "PUT", KEY, "v")
        wait_until(self.collector.asked.is_set, 5, "the node waits for the collector")
        for _ in range(60):
            self.assertEqual(ask(node, "GET", KEY)[1].status, 200)
        self.assertGreater(dropped(node, "queue_full"), 0)
        self.assertLessEqual(node.metric(QUEUED), 64)
        self.assertEqual(node.metric(SENT), 0)
        self.assertEqual(node.stop(seconds=1), 0)

    def test_refused_spans_are_counted_and_told_once(self):
        node = self.start()
        for answer in ((400, b""), (500, b""), (200, b'{"partialSuccess":{"rejectedSpans":"1"}}')):
            self.collector.answer, before = answer, dropped(node, "collector")
            ask(node, "PUT", KEY, "v")
            wait_until(lambda: dropped(node, "collector") > before, 5, "spans are lost")
        self.assertEqual(node.metric(SENT), len(self.collector.spans()) - 1)
        wait_until(lambda: "takes spans again" in node.log_text(), 5, "the log tells of it")
        self.assertEqual(node.log_text().count("takes no spans"), 1)

    def test_a_busy_collector_is_asked_again_when_it_says(self):
        node = self.start()
        for statuses in ((502, 503), (504,)):
            self.collector.refusals = [{"status": status} for status in statuses]
            self.collector.tree(ask(node, "PUT", KEY, "v")[0])
        self.collector.refusals, begun = [{"status": 429, "retry_after": "2"}], time.monotonic()
        self.collector.tree(ask(node, "PUT", KEY, "v")[0])
        self.assertGreater(time.monotonic() - begun, 2)
        self.assertEqual(node.metric("cairn_trace_retries_total"), 4)
        self.assertEqual(dropped(node, "collector"), 0)
        self.collector.refusals = [{"status": 503, "retry_after": "60"}]
        ask(node, "PUT", KEY, "v")
        wait_until(lambda: not self.collector.refusals, 5, "the node is told to wait")
        self.assertEqual(node.stop(seconds=1), 0)

    def test_a_collector_with_tls_must_be_trusted(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        subprocess.run("openssl req -x509 -newkey ed25519 -nodes -subj /CN=collector "
                       "-keyout its.key -addext subjectAltName=IP:127.0.0.1 -out cert".split(),
                       cwd=folder, capture_output=True, check=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(f"{folder}/cert", f"{folder}/its.key")
        node = self.start(tls=tls)
        ask(node, "GET", KEY)
        wait_until(lambda: dropped(node, "collector"), 5, "the node refuses the certificate")
        with mock.patch.dict(os.environ, SSL_CERT_FILE=f"{folder}/cert"):
            node = self.start(tls=tls)
        self.assertEqual(self.collector.tree(ask(node, "GET", KEY)[0]).name, "get")

    def test_bad_settings_are_refused(self):
        urls = ("127.0.0.1:4318", "http://", "http://ann:hunter2@127.0.0.1", "http://127.0.0.1:x",
                "http://127.0.0.1/a b")
        for flag, values in (("--otlp-endpoint", urls), ("--trace-sample", ("2", "nan", "1%%"))):
            for value in values:
                ran = subprocess.run([os.path.join(BIN, "kvd"), flag, value, "--print-config"],
                                     capture_output=True, text=True, check=False)
                self.assertEqual(ran.returncode, 2, value)
                self.assertIn(flag, ran.stderr)
                self.assertNotIn("hunter2", ran.stderr)


class BesideTheLastRelease(unittest.TestCase):
    def test_a_leader_of_that_release_has_its_phases_in_the_trace(self):
        collector, cluster = self.enterContext(Collector()), MixedCluster(TENTH, [])
        new = cluster.nodes[0]
        new.old, new.own_flags = False, ["--otlp-endpoint", collector.url]
        with cluster:
            new.ask("POST", "/v1/node/drain")
            wait_until(lambda: cluster.leader() is not new, 10, "an old node leads")
            [commit] = collector.tree(ask(new, "PUT", KEY, "v")[0]).named("commit")
            self.assertIn(commit.node, (2, 3))


class WithNodeSdk(unittest.TestCase):
    def test_the_sdk_begins_a_trace_and_its_schema_reads_the_spans(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        shutil.copytree(os.path.join(HERE, "opentelemetry"), folder, dirs_exist_ok=True)
        subprocess.run(["npm", "ci", "--ignore-scripts", "--prefer-offline", "--no-audit",
                        "--no-fund", "--no-update-notifier"], cwd=folder, check=True)
        collector = f"http://127.0.0.1:{free_ports(1)[0]}/v1/traces"
        flags = ["--partitions=4", "--otlp-endpoint", collector, "--trace-sample=0"]
        with Cluster(3, flags) as cluster:
            nodes = [f"http://{node.host}:{node.http_port}" for node in cluster.nodes]
            subprocess.run(["node", "story.cjs", collector, *nodes], cwd=folder, check=True,
                           timeout=120 * PATIENCE)


if __name__ == "__main__":
    unittest.main()
