"""Three real nodes with TLS on every door, and certificates that kvctl has made."""
import http.client
import json
import math
import os
import re
import shutil
import socket
import ssl
import threading
import unittest
from contextlib import suppress
from unittest import mock

from certificates import FOLDER, make, make_bad_ones, make_good_ones, path, run, trusting
from cluster import PATIENCE, Answer, Cluster, Node, free_ports, wait_until
from stalls import stalled_handshakes


def setUpModule():
    unittest.addModuleCleanup(FOLDER.cleanup)
    make_good_ones()
    make_bad_ones()


class SecureNode(Node):
    """It has a copy of its certificate, which a test may replace."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.client_port = free_ports(1)[0]
        self.url = f"https://{self.host}:{self.http_port}"
        self.use(f"ours/node{self.id}")

    def use(self, stem):
        for kind in ("key", "pem"):
            shutil.copy(path(f"{stem}.{kind}"), f"{self.data_dir}.{kind}")

    def command(self):
        return [*super().command(), "--client", f"{self.host}:{self.client_port}",
                "--tls-cert", f"{self.data_dir}.pem", "--tls-key", f"{self.data_dir}.key",
                "--tls-ca", path("ours/ca.pem")]

    def connect(self, context=None):
        connection = http.client.HTTPSConnection(self.host, self.http_port, timeout=30,
                                                 context=context or trusting("ours/ada"))
        connection.connect()
        return connection

    def ask(self, method, path, body=None, headers=None, timeout=10, over=None):
        connection = over or self.connect()
        try:
            connection.request(method, path, body=body, headers=headers or {})
            answer = connection.getresponse()
            return Answer(answer.status, dict(answer.getheaders()), answer.read())
        finally:
            if not over:
                connection.close()

    def await_line(self, text):
        wait_until(lambda: text in self.log_text(), 20, f"'{text}' in\n{self.log_tail()}")


class SecureCluster(Cluster):
    node_class = SecureNode


class HalfSecureCluster(Cluster):
    """All peers speak TLS, and of the HTTP doors only that of node 2."""

    class PlainDoorNode(Node):
        def command(self):
            stem = path(f"ours/node{self.id}")
            return [*super().command(), "--peer-tls-cert", f"{stem}.pem", "--peer-tls-key",
                    f"{stem}.key", "--peer-tls-ca", path("ours/ca.pem")]

    def node_class(self, cluster, number, *ports):
        return (SecureNode if number == 2 else self.PlainDoorNode)(cluster, number, *ports)


def put_by_http(port, *more):
    return run("kvctl", "--endpoints", f"https://127.0.0.1:{port}", "--ca", path("ours/ca.pem"),
               *more, "put", "k", "v")


def put_natively(port, *more, wait=True):
    return run("kvbench", "--endpoints", f"cairn://127.0.0.1:{port}", "--ca", path("ours/ca.pem"),
               *more, "--keys", "1", "--ops", "1", "--clients", "1", "--warmup", "0s",
               "--timeout", f"{10 * PATIENCE:.0f}s" if wait else "300ms")


class Tls(unittest.TestCase):
    def test_every_door_and_every_tool_speaks_it(self):
        with SecureCluster() as cluster:
            one, two, _ = cluster.nodes
            value = os.urandom(900_000)
            one.write("large", value)
            for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
                over = two.connect(trusting(version=version))
                self.addCleanup(over.close)
                self.assertEqual(two.ask("GET", "/v1/kv/large?raw", over=over).body, value)
            trust = ("--ca", path("ours/ca.pem"))
            status = run("kvctl", "--endpoints", one.url, *trust, "status")
            self.assertEqual(status.returncode, 0, status.stdout + status.stderr)
            for door in (one.url, f"cairn://{one.host}:{one.client_port}"):
                load = run("kvbench", "--endpoints", door, *trust, "--workload", "mixed", "--keys",
                           "50", "--ops", "500", "--clients", "4", "--warmup", "0s", "--verify",
                           "--output", "json")
                self.assertEqual(load.returncode, 0, load.stderr)
                self.assertGreater(json.loads(load.stdout)["ops"], 0)
            plain = run("kvctl", "--endpoints", f"{one.host}:{one.http_port}", "get", "large")
            self.assertIn("use https://", plain.stderr)

    def test_the_systems_minimum_version_is_not_lowered(self):
        with open(path("strict.cnf"), "w") as file:
            file.write("openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n"
                       "[c]\nMinProtocol = TLSv1.3\n")
        older = trusting(version=ssl.TLSVersion.TLSv1_2)
        with mock.patch.dict(os.environ, OPENSSL_CONF=file.name), SecureCluster(1) as cluster:
            self.assertRaises(OSError, cluster.nodes[0].connect, older)

    def test_kvctl_works_while_only_some_nodes_speak_it(self):
        with HalfSecureCluster(size=2) as cluster:
            plain, secure = (node.http_port for node in cluster.nodes)

            def kvctl(endpoints, *words):
                return run("kvctl", "--endpoints", endpoints, "--ca", path("ours/ca.pem"), *words)

            for scheme, ports in (("http", (secure, plain)), ("https", (plain, secure))):
                listed = ",".join(f"{scheme}://127.0.0.1:{port}" for port in ports)
                for words in (("put", "k", "v"), ("watch", "k", "--after", "0", "--count", "1"),
                              ("backup", os.path.join(cluster.dir, scheme)),
                              ("del", "--prefix", "k/")):
                    ran = kvctl(listed, *words)
                    self.assertEqual(ran.returncode, 0, ran.stderr)
            for mixed in (f"http://127.0.0.1:{plain},https://127.0.0.1:{secure}",
                          f"https://127.0.0.1:{secure},http://localhost:{plain}"):
                page = kvctl(mixed, "status").stdout
                self.assertEqual(len(re.findall(r"(?m)^[12] +ready", page)), 2, page)
            # It never goes from TLS to plain HTTP by itself.
            self.assertEqual(kvctl(f"https://127.0.0.1:{plain}", "get", "k").returncode, 3)
            self.assertNotRegex(kvctl(f"https://127.0.0.1:{secure}", "status").stdout,
                                r"(?m)^1 +ready")

    def test_node_learns_that_a_client_does_not_trust_it(self):
        with SecureCluster(size=1) as cluster:
            node = cluster.nodes[0]
            refused = run("kvctl", "--endpoints", node.url, "--ca", path("foreign/ca.pem"),
                          "get", "k")
            self.assertEqual(refused.returncode, 3, refused.stderr)
            node.await_line("does not trust this end's")

    def test_certificate_speaks_only_for_its_own_node(self):
        make("ours", "node", "9=db.example")
        with SecureCluster() as cluster:
            one, two, three = cluster.nodes
            for node, stem, says in ((one, "ours/node3", "not for this node's address and id"),
                                     (three, "ours/node1", "not for this node's address and id"),
                                     (three, "ours/node9", "does not name its host"),
                                     (one, "ours/ada", "made for another purpose")):
                with self.subTest(node=node.id, shows=stem):
                    node.kill()
                    node.use(stem)
                    node.start()

                    def is_refused():
                        peers = two.ask("GET", "/v1/node").body.decode()
                        return says in peers or (stem == "ours/ada" and says in two.log_text())
                    wait_until(is_refused, 20, says)
                    members = two.ask("GET", "/v1/cluster").json()["nodes"]
                    self.assertEqual({n["id"]: n["state"] for n in members}[node.id], "down")
                    node.kill()
                    node.use(f"ours/node{node.id}")
                    node.start()
                    cluster.wait_ready()

    def test_certificate_is_replaced_while_connections_go_on(self):
        with SecureCluster(size=1) as cluster:
            node = cluster.nodes[0]
            old = node.connect()
            self.addCleanup(old.close)
            shutil.copy(path("ours/node2.key"), f"{node.data_dir}.key")
            node.await_line("is not the key of the certificate")
            self.assertEqual(node.ask("GET", "/health").status, 200)
            shutil.copytree(path("ours"), path("renewed"))
            make("renewed", "node", "1=127.0.0.1", "--days", "7")
            node.use("renewed/node1")
            node.await_line("client TLS: a certificate ends within 7 days")
            new = node.connect()
            self.addCleanup(new.close)
            self.assertNotEqual(new.sock.getpeercert(), old.sock.getpeercert())
            self.assertEqual(node.ask("GET", "/health", over=old).status, 200)
            self.assertLess(node.metric('cairn_tls_certificate_seconds_left{door="client"}'),
                            7 * 86_400 + 1)
            with open(f"{node.data_dir}.key") as key:
                self.assertNotIn(key.read().splitlines()[1], node.log_text())

    def test_a_long_hello_that_comes_in_pieces_is_answered(self):
        context = trusting()
        context.set_alpn_protocols([f"{number:0200}" for number in range(25)])
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        with SecureCluster() as cluster:
            node = cluster.nodes[0]
            client = context.wrap_bio(incoming, outgoing, server_hostname=node.host)
            self.assertRaises(ssl.SSLWantReadError, client.do_handshake)
            with socket.create_connection((node.host, node.http_port), timeout=30) as connection:
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                for size in (1, 3, 1, 1019, 1, 3500, -1):
                    connection.sendall(outgoing.read(size))
                    node.write("k", b"the node has read that piece by now")
                while client.version() is None:
                    answer = connection.recv(65536)
                    self.assertTrue(answer)
                    incoming.write(answer)
                    with suppress(ssl.SSLWantReadError):
                        client.do_handshake()

    def test_ten_thousand_handshakes_that_stall_keep_nobody_out(self):
        """Hazard H3. No stalled connection may end by its deadline and so make room."""
        patient = ["--connections-max", "500", "--head-timeout", "10m",
                   "--client-hello-timeout", "10m"]
        with SecureCluster(flags=patient) as cluster:
            node = cluster.nodes[0]
            with self.subTest(door="HTTP"), stalled_handshakes(node.http_port, 10_000):
                node.write("k", b"v")
            with self.subTest(door="native"), stalled_handshakes(node.client_port, 10_000):
                # kvbench dials for five seconds. A node under a sanitizer may need longer to accept
                # the connections that are queued ahead.
                for _ in range(math.ceil(PATIENCE)):
                    if (done := put_natively(node.client_port)).returncode == 0:
                        break
                self.assertEqual(done.returncode, 0, done.stderr)
            with self.subTest(door="peer"), stalled_handshakes(node.peer_port, 10_000):
                with socket.create_connection((node.host, node.peer_port)) as connection:
                    trusting("ours/node2").wrap_socket(connection,
                                                       server_hostname=node.host).close()
                cluster.wait_connected()
                node.write("k", b"w")

    def test_own_files_that_cannot_serve_are_named_at_the_start(self):
        for cert, key, says in (("node1", "node2", "node2.key is not the key of the certificate"),
                                ("expired", "expired", "has a certificate that has expired")):
            def files(prefix):
                return [f"{prefix}cert", path(f"ours/{cert}.pem"), f"{prefix}key",
                        path(f"ours/{key}.key"), f"{prefix}ca", path("ours/ca.pem")]
            port, peer = free_ports(2)
            node = ["kvd", "--data-dir", path("never"), "--http", f"127.0.0.1:{port}"]
            for command in (
                    [*node, *files("--tls-")],
                    [*node, "--id", "1", "--peer", f"127.0.0.1:{peer}", *files("--peer-tls-")],
                    ["kvctl", "--endpoints", f"https://127.0.0.1:{port}", *files("--"), "get", "k"],
                    ["kvbench", "--endpoints", f"cairn://127.0.0.1:{port}", *files("--")]):
                with self.subTest(program=command[0], says=says):
                    started = run(*command)
                    self.assertIn(says, started.stderr)
                    self.assertEqual(started.returncode, 3 if command[0] == "kvbench" else 2)


class Impostor(threading.Thread):
    """A server of the test's own that shows a certificate, and notes why clients hang up."""

    def __init__(self, stem):
        super().__init__(daemon=True)
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(path(f"{stem}.pem"), path(f"{stem}.key"))
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.alerts = set()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.join()
        self.listener.close()

    def run(self):
        while True:
            try:
                connection, _ = self.listener.accept()
            except OSError:
                return
            with connection:
                try:
                    self.context.wrap_socket(connection, server_side=True).close()
                except OSError as error:
                    self.alerts.add(getattr(error, "reason", None))


class EveryDoor(unittest.TestCase):
    """Hazard A7: each listener and each dialler refuses each flaw, and both ends learn which."""

    # The certificate, the reason in metrics, what Cairn says of it, and the alert that it sends.
    FLAWS = (("ours/expired", "tls_expired", "has expired", "CERTIFICATE_EXPIRED"),
             ("foreign/node2", "tls_unknown_authority", "is not trusted here", "UNKNOWN_CA"),
             ("ours/self-signed", "tls_self_signed", "is self-signed", "UNKNOWN_CA"),
             ("ours/revoked", "tls_revoked", "was revoked", "CERTIFICATE_REVOKED"))
    NONE = (None, "tls_no_certificate", "showed no certificate", "CERTIFICATE_REQUIRED")
    WRONG_HOST = ("ours/wrong-host", "tls_wrong_host", "does not name its host", "BAD_CERTIFICATE")

    def test_listeners(self):
        """A client's certificate names no host. Tls has the test of a peer's host."""
        with SecureCluster(size=1, flags=["--require-client-cert"]) as cluster:
            node = cluster.nodes[0]
            for port, door, count in ((node.http_port, "client", 1),
                                      (node.client_port, "client", 2), (node.peer_port, "peer", 1)):
                for stem, reason, _, alert in (*self.FLAWS, self.NONE):
                    with self.subTest(port=port, door=door, reason=reason):
                        with (socket.create_connection((node.host, port), timeout=30) as connection,
                              trusting(stem).wrap_socket(connection,
                                                         server_hostname=node.host) as secured,
                              self.assertRaisesRegex(ssl.SSLError, alert)):
                            secured.recv(1)
                        self.assertEqual(count, node.metric(
                            f'cairn_tls_failures_total{{door="{door}",reason="{reason}"}}'))
            for door in ("client", "peer"):
                for _, _, says, _ in (*self.FLAWS, self.NONE):
                    wait_until(lambda: re.search(f"{door} TLS: .* {says}", node.log_text()), 20,
                               f"{door} TLS: {says}")

    def test_clients_say_why_theirs_was_refused(self):
        with SecureCluster(size=1, flags=["--require-client-cert"]) as cluster:
            node = cluster.nodes[0]
            good = put_by_http(node.http_port, "--cert", path("ours/ada.pem"))
            self.assertEqual(good.returncode, 0, good.stderr)
            for stem, says in ((None, "requires a certificate"),
                               ("foreign/ada", "does not trust this end's"),
                               ("ours/self-signed", "does not trust this end's"),
                               ("ours/revoked", "certificate as revoked")):
                shown = ["--cert", path(f"{stem}.pem")] if stem else []
                with self.subTest(shown=stem):
                    self.assertIn(says, put_by_http(node.http_port, *shown).stderr)
                    self.assertIn(says, put_natively(node.client_port, *shown, wait=False).stderr)

    def test_clients_refuse_servers(self):
        for stem, _, says, alert in (*self.FLAWS, self.WRONG_HOST):
            for put in (put_by_http, lambda port: put_natively(port, wait=False)):
                with self.subTest(shown=stem, client=put), Impostor(stem) as server:
                    self.assertIn(says, put(server.port).stderr)
                    wait_until(lambda: alert in str(server.alerts), 5, alert)

    def test_peers_refuse_those_that_they_dial(self):
        flaws = (*self.FLAWS, self.WRONG_HOST)
        cluster = SecureCluster(size=1 + len(flaws))
        self.addCleanup(cluster.__exit__, None, None, None)
        servers = [self.enterContext(Impostor(flaw[0])) for flaw in flaws]
        for absent, server in zip(cluster.nodes[1:], servers):
            absent.peer_port = server.port
        cluster.nodes[0].start()
        for (_, _, says, alert), server in zip(flaws, servers):
            cluster.nodes[0].await_line(says)
            wait_until(lambda: alert in str(server.alerts), 5, alert)


if __name__ == "__main__":
    unittest.main(verbosity=2)
