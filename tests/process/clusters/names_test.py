"""Slow name servers, addresses that come late, change or drop packets, and clients whose machines
go away. Needs root and the `ip` command; SKIPPED where namespaces may not be made."""
import json
import os
import pathlib
import signal
import socket
import subprocess
import time
import unittest
from unittest import mock

import own_network
from cluster import BIN, PATIENCE, Cluster, Node, free_ports, wait_until
from own_network import OwnNetwork, ip

NOWHERE = "02:00:00:00:00:01"  # a hardware address that no host answers to


class NamedNode(Node):
    """Its peer port and its native port are at dbID.test. `flags` replace the usual ones."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.client_port, self.etcd_port = free_ports(2)
        self.client = f"db{self.id}.test:{self.client_port}"
        self.flags = {"--client": self.client}

    @property
    def peer(self):
        return f"db{self.id}.test:{self.peer_port}"

    def command(self):
        words = super().command()
        flags = dict(zip(words[1::2], words[2::2])) | self.flags
        return [words[0], *(f"{flag}={value}" for flag, value in flags.items() if value)]

    def listen_everywhere(self):
        self.flags |= {"--peer": f"0.0.0.0:{self.peer_port}", "--client": None}

    def await_line(self, text, seconds=10):
        def said():
            assert self.process.poll() is None, self.log_tail()
            return text in self.log_text()
        wait_until(said, seconds, f"node {self.id} logs: {text}")

    def warnings(self, **headers):
        status = self.ask("GET", "/v1/node", headers=headers).json()
        assert status["node"] == self.id, status
        return " ".join(one["text"] for one in status.get("warnings", []))


class NamedCluster(Cluster):
    node_class = NamedNode

    def __init__(self, size):
        super().__init__(size, ["--insecure", "true", "--segment-bytes", "4MiB"])


def accepts(host, port):
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


class Case(OwnNetwork):
    def cluster(self, size):
        """Returns one that has not been started."""
        cluster = NamedCluster(size)
        self.addCleanup(cluster.__exit__, None, None, None)
        return cluster

    def client(self, *endpoints):
        """Starts the C++ client, which prints "begun" once it is connected."""
        process = self.enterContext(subprocess.Popen(
            [os.path.join(BIN, "client_writer"), "w", ",".join(endpoints), "plain"], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        self.addCleanup(process.kill)
        return process

    def assert_client_connects(self, *endpoints):
        client = self.client(*endpoints)
        self.assertEqual(client.stdout.readline(), "begun\n")
        client.kill()


class SlowNames(Case):
    def test_a_cluster_comes_back_while_the_first_name_server_is_down(self):
        cluster = self.enterContext(NamedCluster(3))
        cluster.nodes[0].write("k", b"v")
        for node in cluster.nodes:
            node.kill()
            os.remove(node.log_path)
        self.delay_answers(None, 0)
        cluster.start()
        self.assertEqual(cluster.nodes[2].get("k").json()["value"], "v")
        advice = next(line for line in cluster.nodes[0].log_text().splitlines()
                      if "no leader: writes there fail" in line)
        self.assertIn("check the name servers", advice)
        self.assertIn("no name server has answered yet", cluster.nodes[0].log_text())

    def test_the_last_good_addresses_serve_while_no_name_server_does(self):
        cluster = self.cluster(3)
        last = cluster.nodes[2]
        last.listen_everywhere()
        cluster.start()
        cluster.wait_connected()
        for fault in (self.names.clear, lambda: self.delay_answers(None, None)):
            fault()
            last.kill()
            last.start()
            wait_until(last.ready, 5, "the others have dialled it")

    def test_one_silent_name_delays_neither_other_names_nor_a_stop(self):
        cluster = self.enterContext(NamedCluster(3))
        first, second, third = cluster.nodes
        first.kill()
        second.kill()
        self.names["db2"] = None
        first.start()
        wait_until(first.ready, 4, "it has reached node 3")
        self.assert_client_connects(second.client, third.client)
        self.assertEqual(first.stop(), 0)

    def test_the_dial_timeout_of_a_client_begins_after_the_lookup(self):
        node, = self.enterContext(NamedCluster(1)).nodes
        self.delay_answers(2, 2)
        self.assert_client_connects(node.client)

    def test_tools_and_clients_give_up_within_their_timeouts(self):
        self.delay_answers(None, None)  # The resolver gives up after 20 s.
        began = time.monotonic()
        client = self.client("db1.test:7001")
        tool = subprocess.run([os.path.join(BIN, "kvctl"), "--endpoints", "db1.test:8001",
                               "--timeout", "1s", "get", "k"], capture_output=True, text=True)
        said = client.communicate()[0]
        self.assertLess(time.monotonic() - began, 18)
        self.assertIn("db1.test:8001: its name does not resolve", tool.stderr)
        self.assertIn("db1.test:7001: the look-up of its name is slow", said)

    def test_a_tool_looks_its_endpoints_up_side_by_side(self):
        cluster = self.cluster(1)
        node, = cluster.nodes
        self.names["db3"] = self.names["db1"]
        node.flags["--allow-host"] = "db3.test"
        cluster.start()
        self.names["db2"] = None
        self.delay_answers(None, 0)
        endpoints = ",".join(f"db{i}.test:{node.http_port}" for i in (2, 2, 3))
        tool = subprocess.run([os.path.join(BIN, "kvctl"), "--endpoints", endpoints, "--timeout",
                               "9s", "put", "k", "v"], capture_output=True, text=True)
        self.assertEqual(tool.returncode, 0, tool.stderr)


class Addresses(Case):
    def test_the_second_address_is_tried_while_the_first_drops_packets(self):
        self.other_machine()
        ip("address add 2001:db8::1/64 dev cable nodad")
        ip(f"neighbour add 2001:db8::2 lladdr {NOWHERE} nud permanent dev cable")
        for addresses in self.names.values():
            addresses.append("2001:db8::2")
        self.assertEqual(socket.getaddrinfo("db3.test", 1)[0][4][0], "2001:db8::2")
        cluster = self.cluster(3)
        for node in cluster.nodes:
            node.start()
        cluster.wait_ready(5)
        self.assert_client_connects(cluster.nodes[2].client)

    def test_the_ports_follow_their_name(self):
        cluster = self.enterContext(NamedCluster(3))
        first, _, last = cluster.nodes
        self.names["db3"] = ["192.0.2.33"]
        last.await_line("its name now leads to 192.0.2.33")
        self.assertIn("192.0.2.33", last.warnings())
        ip("address add 192.0.2.33/32 dev lo")
        self.addCleanup(ip, "address delete 192.0.2.33/32 dev lo")
        last.await_line(f"listens on 192.0.2.33:{last.peer_port} from now on")
        wait_until(lambda: accepts("192.0.2.33", last.client_port), 10, "the native port has moved")
        self.assertFalse(accepts("127.0.0.3", last.peer_port))
        self.assertNotIn("192.0.2.33", last.warnings())
        first.kill()
        cluster.start()
        cluster.wait_connected()

    def test_a_name_that_leads_to_loopback_is_told_if_peers_cannot_be_there(self):
        self.names.update(db1=["127.0.1.1"], db3=["192.0.2.3"])
        cluster = self.cluster(3)
        for node, address in zip(cluster.nodes, ("127.0.1.1", "127.0.0.2")):
            node.start()
            node.await_line(f"{address}:{node.peer_port}, but other machines cannot reach loopback")
            wait_until(lambda: accepts(node.host, node.http_port), 5, "it listens")
            self.assertIn("/etc/hosts", node.warnings())

    def test_kvd_waits_for_its_name_its_address_and_syslog(self):
        cluster = self.cluster(1)
        node, = cluster.nodes
        syslog = os.path.join(cluster.dir, "syslog")
        node.flags |= {"--http": f"web.test:{node.http_port}", "--audit-log": f"syslog:{syslog}"}
        node.host = "192.0.2.8"
        node.start()
        node.await_line(f"waiting to start: --http web.test:{node.http_port} does not resolve")
        self.assertEqual(node.stop(), 0)
        node.start()
        self.names["web"] = [node.host]
        node.await_line("needs the address 192.0.2.8")
        ip("address add 192.0.2.8/32 dev lo")
        self.addCleanup(ip, "address delete 192.0.2.8/32 dev lo")
        node.await_line("needs syslog's socket")
        self.assertFalse(os.path.exists(node.data_dir))
        self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)).bind(syslog)
        cluster.wait_ready()

    def test_a_sighup_while_kvd_waits_takes_effect_after_the_start(self):
        cluster = self.cluster(1)
        node, = cluster.nodes
        settings = pathlib.Path(cluster.dir, "cairn.toml")
        settings.write_text('slow_request = "1s"')
        node.flags["--config"] = settings
        address = self.names.pop("db1")
        node.start()
        node.await_line("waiting to start")
        settings.write_text('slow_request = "7s"')
        node.kill(signal.SIGHUP)
        node.await_line("SIGHUP")
        self.names["db1"] = address
        cluster.wait_ready()

        def in_force():
            rows = node.ask("GET", "/v1/config").json().get("settings", [])
            return ("slow_request", "7s") in [(row["name"], row["value"]) for row in rows]
        wait_until(in_force, 5, "the new value is in force")

    def test_a_member_that_cannot_open_ends_at_once_under_systemd(self):
        cluster = self.cluster(1)
        node, = cluster.nodes
        pathlib.Path(node.data_dir).write_text("no directory")
        systemd = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        systemd.bind(os.path.join(cluster.dir, "notify"))
        with mock.patch.dict(os.environ, NOTIFY_SOCKET=systemd.getsockname()):
            node.start()
        self.assertEqual(node.process.wait(20 * PATIENCE), 1)

    def test_a_port_that_may_not_be_bound_ends_with_2_before_the_directory_is_opened(self):
        first_open_port = pathlib.Path("/proc/sys/net/ipv4/ip_unprivileged_port_start")
        if not first_open_port.exists() or int(first_open_port.read_text()) <= 443:
            self.skipTest("everybody may bind port 443 here")
        node, = self.cluster(1).nodes
        node.http_port = 443
        unprivileged = ["setpriv", "--bounding-set=-net_bind_service"] if os.geteuid() == 0 else []
        ended = subprocess.run([*unprivileged, *node.command()], capture_output=True, text=True,
                               timeout=20 * PATIENCE)
        self.assertEqual(ended.returncode, 2, ended.stderr)
        self.assertIn(f"--http {node.host}:443 cannot be bound", ended.stderr)
        self.assertFalse(os.path.exists(os.path.join(node.data_dir, "identity")))

    def test_a_member_whose_port_is_taken_does_not_open_its_directory(self):
        node, = self.cluster(1).nodes
        self.enterContext(socket.create_server((node.host, node.http_port)))
        node.start()
        self.assertEqual(node.process.wait(20 * PATIENCE), 1)
        self.assertIn(f"{node.host}:{node.http_port} is in use", node.log_text())
        self.assertFalse(os.path.exists(node.data_dir))

    def test_ports_that_refuse_other_machines_are_warned_of(self):
        cluster = self.cluster(1)
        node, = cluster.nodes
        node.flags = {"--peer": None, "--cluster": None, "--http": f"0.0.0.0:{node.http_port}"}

        def warns_after_start(insecure):
            if node.process is not None:
                self.assertEqual(node.stop(), 0)
                os.remove(node.log_path)
            node.flags["--insecure"] = insecure
            cluster.start()
            node.await_line("ready node=")
            return "refuses other machines" in node.log_text()
        self.assertFalse(warns_after_start("true"))
        self.assertEqual(node.warnings(), "")
        self.assertTrue(warns_after_start("false"))
        status, said, _ = cluster.kvctl("status")
        self.assertEqual(status, 0)
        self.assertIn(f"--http 0.0.0.0:{node.http_port} refuses other machines", said)
        token = cluster.kvctl("auth", "init")[1].strip()
        self.assertFalse(warns_after_start("false"))
        self.assertEqual(node.warnings(Authorization=f"Bearer {token}"), "")


class VanishedClients(Case):
    def test_each_port_drops_them_but_keeps_a_client_that_only_reads_nothing(self):
        there = self.other_machine()
        cluster = self.cluster(1)
        node, = cluster.nodes
        node.flags = {"--http": f"0.0.0.0:{node.http_port}", "--etcd": f"0.0.0.0:{node.etcd_port}",
                      "--client": f"192.0.2.1:{node.client_port}"}
        cluster.start()

        def watch(host, port, target, body=""):
            connection = self.enterContext(socket.socket())
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            connection.settimeout(40 * PATIENCE)
            connection.connect((host, port))
            connection.sendall(f"{target} HTTP/1.1\r\nHost: localhost\r\n"
                               f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
            lines = self.enterContext(connection.makefile("rb"))
            self.assertIn(b" 200 ", lines.readline())
            return lines

        paused = watch(node.host, node.http_port, "GET /v1/watch?prefix=large")
        node.write("large", b"x" * 500_000)
        there(watch, "192.0.2.1", node.http_port, "GET /v1/watch?prefix=quiet")
        for key in ("YQ==", "Yg=="):  # "a" stays quiet, and "b" gets an event.
            there(watch, "192.0.2.1", node.etcd_port, "POST /v3/watch",
                  json.dumps({"create_request": {"key": key}}))
        native = there(self.client, node.flags["--client"])
        self.assertEqual(native.stdout.readline(), "begun\n")
        native.send_signal(signal.SIGSTOP)

        def held():
            return [node.metric(name) for name in (
                "cairn_etcd_connections", "cairn_client_connections", "cairn_etcd_watchers")]

        def http_watches():
            return node.metric("cairn_http_watchers")
        self.assertEqual((held(), http_watches()), ([2, 1, 2], 2))
        there(ip, "address flush dev eth0")
        node.write("b", b"unheard")
        deadline = time.monotonic() + 45 + 15 * PATIENCE
        while (held(), http_watches()) != ([0, 0, 0], 1):
            self.assertLess(time.monotonic(), deadline, (held(), http_watches()))
            time.sleep(1)  # between two looks
        node.write("large", b"the last")
        self.assertTrue(any(b"the last" in line for line in paused))


if __name__ == "__main__":
    own_network.enter()
    unittest.main(verbosity=2)
