"""docs/alerts: the rules by their own tests, the dashboard against a real metrics page, and for
each alert that pages somebody a real cluster in that state, on which the alert fires and the
runbook's commands say what they promise. What needs promtool is SKIPPED where it is missing."""
import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest

import certificates
import manual
from cluster import BIN, Cluster, wait_until
from storage.disk_full_test import SmallDisk, fill_to_the_line
from storage.faults_test import FaultyCluster
from access.tls_test import SecureCluster

ALERTS = os.path.join(manual.DOCS, "alerts")
RULES = os.path.join(ALERTS, "cairn.rules.yml")
PROMTOOL = shutil.which("promtool")
WHY_NOT = "promtool is not installed (tools/test fetches it)"
NAME = re.compile(r"\b(?:cairn|http|process|consensus|replication|raft)_[a-z0-9_]+")

# These exist only where something expires, and the tests of TLS and access control look at them.
EXPIRIES = {"cairn_tls_revocation_list_expiry_seconds", "cairn_auth_admin_token_expiry_seconds"}


def setUpModule():
    unittest.addModuleCleanup(certificates.FOLDER.cleanup)
    certificates.make_good_ones()


def text(name):
    with open(os.path.join(ALERTS, name), encoding="utf-8") as file:
        return file.read()


def paging():
    """Names of the alerts with severity page."""
    return re.findall(r"- alert: (\w+)(?:(?!- alert:).)*?severity: page", text("cairn.rules.yml"),
                      re.S)


def scraped(cluster):
    """Two hours of what Prometheus would read each minute, its default, if the cluster stayed as it
    is. Counters go on rising."""
    series = []
    for node in cluster.nodes:
        target = f'job="cairn",instance="n{node.id}"'
        series.append({"series": f"up{{{target}}}", "values": f"{int(bool(node.process))}x120"})
        page = node.ask("GET", "/metrics").body.decode() if node.process else ""
        for name, labels, value in re.findall(r"^([a-z0-9_]+)(?:\{(.*)\})? (\S+)$", page, re.M):
            value = f"{float(value):f}"
            step = f"+{value}" if name.endswith(("_total", "_bucket")) else ""
            series.append({"series": f"{name}{{{target}{',' if labels else ''}{labels}}}",
                           "values": f"{value}{step}x120"})
    return series


def evaluate(series, expressions):
    """Returns promtool's complaints unless each expression has a result after an hour."""
    test = {"rule_files": [RULES], "evaluation_interval": "1m", "tests": [
        {"interval": "1m", "input_series": series, "promql_expr_test": [
            {"expr": f"count({expression}) > bool 0", "eval_time": "60m30s",
             "exp_samples": [{"labels": "{}", "value": 1}]} for expression in expressions]}]}
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        json.dump(test, file)  # which is YAML as well
        file.flush()
        done = subprocess.run([PROMTOOL, "test", "rules", file.name], capture_output=True,
                              text=True)
    return done.stdout + done.stderr if done.returncode else ""


def firing(cluster, alert):
    """Would it fire if the cluster stayed as it is?"""
    return not evaluate(scraped(cluster), [f'ALERTS{{alertname="{alert}",alertstate="firing"}}'])


def panels():
    return json.loads(text("dashboard.json").replace("$job", "cairn"))["panels"]


def queries():
    return [target["expr"] for panel in panels() for target in panel.get("targets", [])]


class Files(unittest.TestCase):
    @unittest.skipUnless(PROMTOOL, WHY_NOT)
    def test_rules_pass_their_own_tests(self):
        done = subprocess.run([PROMTOOL, "test", "rules", "cairn.rules.test.yml"], cwd=ALERTS,
                              capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_runbook_has_a_section_for_each_page(self):
        self.assertGreater(len(paging()), 3)
        for alert in paging():
            manual.commands("alerts/runbook.md", alert)

    def test_rules_and_dashboard_ask_for_metrics_that_there_are(self):
        self.assertGreater(len(queries()), 15)
        asked = set(NAME.findall(" ".join(queries()) + text("cairn.rules.yml")))
        with (tempfile.TemporaryDirectory() as backups,
              SecureCluster(flags=["--audit-log", os.devnull, "--backup-dir", backups,
                                   "--backup-changes-every", "1s",
                                   "--partitions", "2"]) as cluster):
            cluster.nodes[0].write("k", b"v")
            wait_until(lambda: b"backup_lag" in cluster.nodes[0].ask("GET", "/metrics").body, 10,
                       "the continuous backup has begun")
            shown = set()
            for node in cluster.nodes:
                page = node.ask("GET", "/metrics").body.decode()
                shown |= {line.split("{")[0].split(" ")[0] for line in page.splitlines()}
            self.assertEqual(asked - shown - EXPIRIES, set())

    @unittest.skipUnless(PROMTOOL, WHY_NOT)
    def test_no_panel_is_empty_and_nothing_pages_while_all_is_well(self):
        with Cluster() as cluster:
            cluster.nodes[0].write("k", b"v")
            quiet = 'absent(ALERTS{severity="page"})'
            self.assertEqual(evaluate(scraped(cluster), [*queries(), quiet]), "")

    @unittest.skipUnless(PROMTOOL, WHY_NOT)
    def test_no_panel_is_green_while_all_nodes_are_down(self):
        series = [{"series": f'up{{job="cairn",instance="n{i}"}}', "values": "0x120"}
                  for i in (1, 2, 3)]
        alarming = {"Failures tolerated": -1, "Nodes down or not ready": 3}
        expressions = []
        for panel in (panel for panel in panels() if panel["type"] == "stat"):
            target, = panel["targets"]
            self.assertTrue(target["instant"], "a range would show the last value of better times")
            empty, = panel["fieldConfig"]["defaults"]["mappings"]
            self.assertEqual((empty["options"]["match"], empty["options"]["result"]["color"]),
                             ("null", "red"))
            value = alarming.get(panel["title"])
            expressions.append(f"({target['expr']}) == {value}" if value
                               else f"absent({target['expr']})")
        self.assertEqual(evaluate(series, expressions), "")


class Runbook(unittest.TestCase):
    """The commands of a section, on a cluster in the alert's state."""

    def follow(self, cluster, alert, **environment):
        if PROMTOOL:
            wait_until(lambda: firing(cluster, alert), 20, f"{alert} fires")
        out = ""
        for script in manual.commands("alerts/runbook.md", alert):
            status, said = manual.run(cluster, script, **environment)
            self.assertIn(status, (0, 1), said)  # 1: something is wrong, which is why one looks
            self.assertNotIn("error: ", said)
            out += said
        return out

    def test_cluster_down(self):
        with Cluster(size=1) as cluster:
            script, = manual.commands("alerts/runbook.md", "CairnClusterDown")
            self.assertEqual(manual.run(cluster, script), (0, "ready\n"))
            cluster.nodes[0].kill()
            if PROMTOOL:
                self.assertTrue(firing(cluster, "CairnClusterDown"))
            self.assertRegex(manual.run(cluster, script)[1], "cannot be reached.*\nno node serves")

    def test_requests_fail(self):
        with Cluster(size=2, flags=["--timeout", "200ms"]) as cluster:
            cluster.nodes[1].kill()
            wait_until(lambda: cluster.nodes[0].reasons(), 10, "it has lost its majority")
            self.assertIn("is not ready: ", cluster.kvctl("health")[2])
            self.assertEqual(cluster.kvctl("health", "--live")[:2], (0, "alive\n"))
            for _ in range(5):
                self.assertEqual(cluster.nodes[0].put("k", b"v").status, 503)
            self.assertIn("node 2 is down", self.follow(cluster, "CairnRequestsFail"))
            # Requests over HTTP are no calls of the program. The rules' own test fires this alert.
            script, = manual.commands("alerts/runbook.md", "CairnCallsFail")
            self.assertIn("node 2 is down", manual.run(cluster, script)[1])

    def test_audit_log_failing(self):
        cluster = Cluster(size=1, flags=["--audit-log", "/dev/full"])
        self.addCleanup(cluster.__exit__, None, None, None)
        cluster.nodes[0].start()
        wait_until(lambda: "audit log" in str(cluster.nodes[0].reasons()), 10, "it refuses")
        self.assertIn("the audit log cannot be written",
                      self.follow(cluster, "CairnAuditLogFailing"))

    def test_certificate_about_to_expire(self):
        certificates.make("ours", "node", "1=127.0.0.1", "--days", "2")
        self.addCleanup(certificates.make, "ours", "node", "1=127.0.0.1")
        with SecureCluster(size=1) as cluster:
            node = cluster.nodes[0]
            trust = {"CAIRN_ENDPOINTS": node.url, "CAIRN_CA": certificates.path("ours/ca.pem")}
            self.assertIn("ready", self.follow(cluster, "CairnCertificateAboutToExpire", **trust))
            script, = manual.commands("alerts/runbook.md", "CairnRevocationListAboutToExpire")
            self.assertIn("ready", manual.run(cluster, script, **trust)[1])

    def test_no_leader(self):
        with Cluster() as cluster:
            if PROMTOOL:
                self.assertFalse(firing(cluster, "CairnNoLeader"), "while all is well")
            for node in cluster.nodes[1:]:
                node.kill()
            wait_until(lambda: cluster.nodes[0].metric("cairn_has_leader") == 0, 10, "no leader")
            said = self.follow(cluster, "CairnNoLeader")
            for words in ("partition 0 has no leader", "node 2 is down", "node 3 is down"):
                self.assertIn(words, said)
            cluster.nodes[1].start()
            wait_until(lambda: cluster.nodes[0].put("k", b"v").status == 200, 15, "one is enough")

    def test_no_failure_tolerated(self):
        with Cluster() as cluster:
            cluster.nodes[2].kill()
            wait_until(lambda: cluster.nodes[0].put("k", b"v").status == 200, 15, "two are enough")
            said = self.follow(cluster, "CairnNoFailureTolerated")
            self.assertIn("0 more nodes may fail", said)
            self.assertRegex(said, r"3 +\S+ +down")
            cluster.nodes[2].start()
            self.assertEqual(cluster.kvctl("status", "--wait")[0], 0)

    def test_disk_full(self):
        disk = SmallDisk()
        self.addCleanup(disk.close)
        if not disk.mounted:
            self.skipTest(f"no mounting here: {disk.why}")
        cluster = Cluster(size=1, flags=["--segment-bytes", "4MiB", "--memory", "32MiB"])
        node = cluster.nodes[0]
        node.data_dir = os.path.join(disk.path, "d")
        with cluster:
            fill_to_the_line(disk, node)
            said = self.follow(cluster, "CairnDiskFull")
            self.assertIn("node 1 is not ready: the disk is full", said)

    def test_disk_failed(self):
        with FaultyCluster() as cluster:
            node = cluster.leader()
            node.fail("sync:1:EIO@/wal/wal-")  # a segment in use
            for i in range(50):
                cluster.nodes[i % 3].put(f"k{i}", b"v")
            wait_until(lambda: node.metric("cairn_wal_fenced") == 1, 10, "the node is fenced")
            said = self.follow(cluster, "CairnDiskFailed")
            self.assertRegex(said, rf"node {node.id} is not ready: fenced: .*Input/output error")
            node.fail()
            node.stop()
            node.start()
            self.assertEqual(cluster.kvctl("status", "--wait")[0], 0)

    def test_state_diverged(self):
        with Cluster() as cluster:
            one = cluster.nodes[0]
            for i in range(100):
                one.write(f"k{i}", b"v%d" % i)
            view = one.ask("GET", "/v1/cluster").json()
            wrong = next(n for n in cluster.nodes if n.id != view["partitions"][0]["leader"])
            self.assertEqual(wrong.get("k99").status, 200)  # It has applied everything.
            self.assertEqual(wrong.stop(), 0)
            subprocess.run([os.path.join(BIN, "alter_state"), wrong.data_dir, view["cluster_id"],
                            str(wrong.id), "0", "k7", "k8"], check=True, timeout=30)
            wrong.start()
            wait_until(lambda: any("quarantined" in r for r in wrong.reasons()), 15, "quarantined")
            said = self.follow(cluster, "CairnStateDiverged")
            self.assertIn("k7", said)
            self.assertIn("1 key fetched from node", said)
            wait_until(wrong.ready, 10, "it is healed")


if __name__ == "__main__":
    if not PROMTOOL:
        print("SKIPPED: " + WHY_NOT)
    unittest.main(verbosity=2)
