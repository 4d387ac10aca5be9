"""What `kvd --etcd` needs to take the place of an etcd: an advertised address, etcd's metrics,
advice on etcd's settings, many watches, and long leases."""
import itertools
import json
import os
import pathlib
import re
import subprocess
import tempfile
import unittest
import unittest.mock

from server_test import Case, create_request
from servers import (HERE, SECONDS_MAX, CairnCluster, CairnNode, EtcdCluster, b64, etcdctl_command,
                     wait_until)

from cluster import BIN

DAY = 86400


class AdvertisingNode(CairnNode):
    def command(self):
        return super().command() + ["--etcd-advertise", f"db{self.id}.example:1237{self.id}"]


class AdvertisingCluster(CairnCluster):
    node_class = AdvertisingNode


class Addresses(Case):
    def test_every_member_reports_the_advertised_addresses_and_takes_their_names(self):
        cluster = self.enterContext(AdvertisingCluster(3))
        for self.node in cluster.nodes:
            members = self.node.call("cluster/member/list")["members"]
            self.assertCountEqual([member["clientURLs"] for member in members],
                                  [[f"http://db{i}.example:1237{i}"] for i in (1, 2, 3)])
            own = f"db{self.node.id}.example:1237{self.node.id}"
            self.assertEqual(self.request("GET", "/version", Host=own).status, 200)
            self.assertEqual(self.request("GET", "/version", Host="db4.example").status, 400)


class ManyWatches(Case):
    def watch(self, count, node, **fields):
        """Creates so many watches by one request, and returns their first answers and the rest."""
        body = "".join(json.dumps({"create_request": {"key": b64(f"k{i}")} | fields})
                       for i in range(count))
        lines = (json.loads(line)["result"] for line in self.closing(node.post("watch", body)))
        return list(itertools.islice(lines, count)), lines

    def test_watches_need_no_files_and_the_limits_are_shown(self):
        self.cluster = self.enterContext(
            CairnCluster(1, ["--watchers-max", "300"], files_max=1024))
        self.node, = self.cluster.nodes
        printed = subprocess.run(self.node.command() + ["--print-config"], text=True, check=True,
                                 capture_output=True, preexec_fn=self.cluster.limit_files).stdout
        self.assertIn("watchers_max = 300  # --watchers-max; on the HTTP port lowered to", printed)
        connections = int(re.search(r"^connections_max = (\d+)  # lowered from 10000 by ulimit",
                                    printed, re.M)[1])
        self.assertNotIn("has refused", self.kvctl("status"))

        created, _ = self.watch(310, self.node)
        self.assertEqual(["canceled" in one for one in created], [False] * 300 + [True] * 10)
        self.assertIn("refused watches on its etcd port, whose limit is 300: raise --watchers-max",
                      self.cluster.kvctl("status")[1])
        for _ in range(connections):
            self.connect(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n").recv(1)
        self.assertIn(f"refused connections to its etcd port, whose limit is {connections}:",
                      self.cluster.kvctl("status")[1])

    def test_watches_that_arrive_together_share_a_quorum_round(self):
        self.start("--heartbeat", "500ms", "--election-timeout", "3s", size=3)
        self.node = self.cluster.leader()
        follower = next(node for node in self.cluster.nodes if node is not self.node)
        revision = self.put("other")
        for fields in ({"start_revision": revision + 1}, {}):
            before = follower.metric("cairn_peer_frames_sent_total")
            created, rest = self.watch(400, follower, **fields)
            self.assertLess(follower.metric("cairn_peer_frames_sent_total") - before, 200)
            for one in created:
                self.assertGreaterEqual(int(one["header"]["revision"]), revision)
        revision = self.put("k399")
        self.assertEqual(int(next(rest)["events"][0]["kv"]["mod_revision"]), revision)

    def test_a_later_watch_begins_behind_every_answered_write(self):
        self.start("--replicas", "1", size=2)  # One node has only the rounds to go by.
        for node in self.cluster.nodes:
            send, responses = self.watch_stream(node)
            for i in range(20):
                revision = self.put("other")
                send(create_request(key=b"k%d" % i))
                self.assertGreaterEqual(next(responses).header.revision, revision)


class Metrics(Case):
    def page(self):
        answer = self.request("GET", "/metrics")
        self.assertEqual(answer.status, 200)
        self.assertRegex(answer.headers["Content-Type"], "^text/plain; version=0.0.4")
        return answer.read().decode()

    def value(self, name, *labels):
        lines = [line for line in self.page().splitlines() if re.match(name + "[ {]", line)
                 and all(label in line for label in labels)]
        self.assertTrue(lines, name)
        return sum(float(line.rsplit(" ", 1)[1]) for line in lines)

    def test_the_series_are_those_of_the_manual_and_count_what_happens(self):
        self.start("--timeout", "1s", size=3)
        leader = self.cluster.leader()
        self.node, other = (node for node in self.cluster.nodes if node is not leader)
        self.put("key", "v" * 3000)
        self.node.call("kv/range", key=b64("key"))
        self.node.call("kv/put")
        self.closing(self.node.post("watch", json.dumps({"create_request": {"key": b64("a")}})))

        manual = (HERE / "../../docs/reference/etcd.md").read_text()
        served = manual[manual.index("## Metrics"):manual.index("These series are missing")]
        shown = set(re.findall(r"^# TYPE ((?:etcd|grpc|cairn)_\w+)", self.page(), re.M))
        self.assertEqual(shown, set(re.findall(r"^\| `((?:etcd|grpc)_\w+)", served, re.M)))
        put = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"'
        self.assertEqual(self.value("grpc_server_started_total", put), 2)
        self.assertEqual(self.value("grpc_server_handling_seconds_count", put), 2)
        for code, calls in (("OK", 1), ("InvalidArgument", 1), ("Unavailable", 0)):
            self.assertEqual(self.value("grpc_server_handled_total", put, f'"{code}"'), calls)
        streams = 'grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"'
        self.assertEqual(self.value("grpc_server_started_total", streams)
                         - self.value("grpc_server_handled_total", streams), 1)
        for name in ("client_grpc_received", "client_grpc_sent", "peer_received"):
            self.assertGreater(self.value(f"etcd_network_{name}_bytes_total"), 3000)
        self.assertGreater(self.value("etcd_disk_wal_fsync_duration_seconds_count"), 0)
        self.assertGreater(self.value("process_resident_memory_bytes"), 1 << 20)
        wait_until(lambda: self.value("etcd_network_peer_round_trip_time_seconds_count",
                                      f'To="{leader.id}"') > 0, 10, "a ping is answered")
        wait_until(lambda: self.value("etcd_mvcc_db_total_size_in_bytes") == int(
            self.node.call("maintenance/status").get("dbSize", -1)), 20, "Status has that size")

        changes = self.value("etcd_server_leader_changes_seen_total")
        leader.kill()
        wait_until(lambda: self.value("etcd_server_leader_changes_seen_total") > changes, 20,
                   "a new leader is counted")
        wait_until(lambda: self.value("etcd_server_has_leader") == 1, 20, "it has a leader")
        other.kill()
        wait_until(lambda: self.value("etcd_server_has_leader") == 0, 20, "it has none")
        failed = self.value("etcd_server_proposals_failed_total")
        self.assertEqual(self.node.call("kv/put", key=b64("key"))["code"], 14)
        self.assertGreater(self.value("etcd_server_proposals_failed_total"), failed)
        self.assertGreater(self.value("etcd_network_peer_sent_failures_total"), 0)

    def test_access_is_as_on_the_http_port(self):
        self.start()
        token = self.kvctl("auth", "init")
        for fields, status in (({}, 401), ({"Authorization": "Bearer wrong"}, 401),
                               ({"Authorization": "Bearer " + token}, 200)):
            self.assertEqual(self.node.ask("GET", "/metrics", None, fields).status, status)
            self.assertEqual(self.request("GET", "/metrics", **fields).status, status)


class LongLeases(Case):
    def test_a_lease_of_ten_years_outlasts_a_restart(self):
        self.start()
        too_large = "etcdserver: too large lease TTL"
        self.assertEqual(self.node.call("lease/grant", TTL=3653 * DAY + 1)["message"], too_large)
        leases = {ttl: self.node.call("lease/grant", TTL=ttl)["ID"]
                  for ttl in (90 * DAY, 3653 * DAY)}
        self.restart()
        for ttl, lease in leases.items():
            self.assertIn("header", self.node.call("kv/put", key=b64(lease), lease=lease))
            self.assertEqual(self.node.call("lease/keepalive", ID=lease)["result"]["TTL"], str(ttl))
            left = self.node.call("lease/timetolive", ID=lease)
            self.assertEqual(left["grantedTTL"], str(ttl))
            self.assertAlmostEqual(int(left["TTL"]), ttl, delta=600)


class Advice(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def said(self, *words, status=2, program="kvd", **variables):
        ran = subprocess.run([os.path.abspath(f"{BIN}/{program}"), *words], text=True,
                             capture_output=True, cwd=self.folder, env=os.environ | variables,
                             timeout=SECONDS_MAX)
        self.assertEqual(ran.returncode, status, ran.stderr)
        return ran.stderr + ran.stdout

    def test_each_variable_of_etcd_is_named_with_a_setting_that_exists(self):
        usage = subprocess.run(["etcd", "--help"], text=True, stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT).stdout
        names = {"ETCD_" + flag.upper().replace("-", "_")
                 for flag in re.findall(r"^  --([a-z0-9-]+)", usage, re.M)}
        self.assertGreater(len(names), 50)
        others = {"ETCDCTL_API": "3", "ETCD_SERVICE_HOST": "10.0.0.1", "ETCD_PORT": "tcp://a:1"}
        variables = dict.fromkeys(names, "hunter2") | others
        said = self.said("--etcd", "127.0.0.1:2379", "--check-config", **variables)
        self.assertNotIn("hunter2", said)
        variables |= dict.fromkeys(re.findall(r"ETCD_\w+", said), "")
        said = self.said("--etcd", "127.0.0.1:2379", "--check-config", status=0, **variables)
        self.assertCountEqual(re.findall(r"the variable (\w+)", said), names)
        self.assertNotIn("hunter2", said)
        self.assertRegex(said, "ETCD_CLIENT_CERT_AUTH .* --require-client-cert or CAIRN_REQUIRE_")
        own = set(re.findall(r"--[a-z-]+", self.said("--help", status=0)))
        self.assertLessEqual(set(re.findall(r"--[a-z-]+", said)), own)
        self.assertNotIn("ETCD", self.said("--check-config", status=0, **variables))

    def test_a_variable_that_asks_for_protection_stops_a_node_that_lacks_it(self):
        self.said("cert", "ca", program="kvctl", status=0)
        self.said("cert", "node", "1=127.0.0.1", program="kvctl", status=0)
        node = ("--etcd", "127.0.0.1:2379", "--id", "1", "--peer", "127.0.0.1:9001")
        tls = "--tls-cert=certs/node1.pem --tls-key=certs/node1.key --tls-ca=certs/ca.pem".split()
        for name, value, flag, more in (
                ("CERT_FILE", "a.pem", "tls-cert", tls), ("AUTO_TLS", "true", "tls-cert", tls),
                ("LISTEN_CLIENT_URLS", "http://a:1,https://a:2", "tls-cert", tls),
                ("TRUSTED_CA_FILE", "a.pem", "tls-ca", tls),
                ("CLIENT_CERT_AUTH", "1", "require-client-cert", [*tls, "--require-client-cert"]),
                ("PEER_AUTO_TLS", "true", "peer-tls-cert", tls),
                ("INITIAL_CLUSTER", "a=https://a:2380", "peer-tls-cert", tls),
                ("ROOT_PASSWORD", "false", "admin-token-to", ["--admin-token-to=token"])):
            variable = {f"ETCD_{name}": value}
            for check in (["--check-config"], []):
                self.assertIn(f"ETCD_{name} (use --{flag} ", self.said(*node, *check, **variable))
            self.said(*node, *more, "--check-config", status=0, **variable)
        self.said(*node, *tls, "--check-config", ETCD_CLIENT_CERT_AUTH="true")
        self.said(*node, "--check-config", status=0, ETCD_AUTO_TLS="False", ETCD_CERT_FILE="",
                  ETCD_CLIENT_CERT_AUTH="0", ETCD_LISTEN_CLIENT_URLS="http://a:1")

    def test_a_node_logs_them_when_it_starts(self):
        self.enterContext(unittest.mock.patch.dict(os.environ, ETCD_NAME="one"))
        with CairnCluster(1) as cluster:
            self.assertRegex(cluster.nodes[0].log_text(), "ETCD_NAME .* --id")

    def test_flags_and_commands_get_a_pointer(self):
        said = self.said("--data-dir", "d", "--name=one", "-listen-client-urls", "http://a:2379")
        self.assertRegex(said, r"--name \(use --id.*-listen-client-urls \(use --etcd,")
        self.assertNotIn("--data-dir", said)
        self.assertIn("kvd takes the place of etcd", self.said("/usr/local/bin/etcd"))
        self.assertIn("Cairn has no grpc-proxy", self.said("grpc-proxy", "start"))
        self.assertIn("did you mean compact?", self.said("defrag", program="kvctl"))

    def test_files_get_a_pointer(self):
        for text, hint in (("# etcd\ncert-file: a.pem\n", "cert-file (use --tls-cert)"),
                           ('ETCD_DATA_DIR="/d"\n', "ETCD_DATA_DIR (use --data-dir or CAIRN_DATA")):
            (self.folder / "settings").write_text(text)
            self.assertIn(hint, self.said("--config", "settings"))
        (self.folder / "settings").write_text('data_dir = "d"\nheartbeat = "soon"\n')
        self.assertNotIn("etcd", self.said("--config", "settings"))
        with EtcdCluster(1) as etcd:
            source, = etcd.nodes
            subprocess.run(etcdctl_command([source], "snapshot", "save", self.folder / "snapshot"),
                           check=True, capture_output=True)
            self.assertIn("kvctl import --from etcd://",
                          self.said("--data-dir", source.data_dir, "--check-config", status=0))
        for words in (("verify",), ("restore", "--data-dir", "d")):
            self.assertIn("kvctl import --from etcd://",
                          self.said(*words, "snapshot", program="kvctl", status=1))

    def test_an_address_that_clients_cannot_use_is_not_advertised(self):
        self.assertIn("--etcd-advertise: needs --etcd", self.said("--etcd-advertise", "a:1"))
        for address in ("http://a:2379", "a", "a:0", "0.0.0.0:2379", "[::]:2379", "a,b:1",
                        "a" * 253 + ":2379"):
            self.assertIn("--etcd-advertise: must", self.said(
                "--etcd", "127.0.0.1:2379", "--etcd-advertise", address, "--check-config"))


if __name__ == "__main__":
    unittest.main()
