"""Three real nodes with TLS on every door, and certificates that kvctl has made."""
import http.client
import json
import os
import shutil
import socket
import ssl
import subprocess
import tempfile
import unittest

from cluster import BIN, Answer, Cluster, Node, free_ports, wait_until

FOLDER = tempfile.TemporaryDirectory()


def path(name):
    return os.path.join(FOLDER.name, name)


def run(program, *words):
    return subprocess.run([os.path.join(BIN, program), *words], capture_output=True, text=True,
                          timeout=120, check=False)


def make(folder, *words):
    made = run("kvctl", "cert", "--dir", path(folder), "--replace", *words)
    assert made.returncode == 0, made.stderr


def setUpModule():
    unittest.addModuleCleanup(FOLDER.cleanup)
    for folder in ("ours", "foreign"):
        make(folder, "ca")
        make(folder, "node", "1=127.0.0.1:9001,2=127.0.0.1:9002", "3=localhost")
        make(folder, "user", "ada")


def trusting(user=None, version=None):
    context = ssl.create_default_context(cafile=path("ours/ca.pem"))
    if user:
        context.load_cert_chain(path(f"{user}.pem"), path(f"{user}.key"))
    if version:
        context.minimum_version = context.maximum_version = version
    return context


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

    def test_client_without_our_certificate_is_refused_and_both_ends_say_why(self):
        with SecureCluster(size=1, flags=["--require-client-cert"]) as cluster:
            node = cluster.nodes[0]

            def put(ca, *more):
                return run("kvctl", "--endpoints", node.url, "--ca", path(f"{ca}/ca.pem"), *more,
                           "put", "k", "v")
            self.assertEqual(put("ours", "--cert", path("ours/ada.pem")).returncode, 0)
            for refused, client_says, node_says in (
                    (put("ours"), "requires a certificate", "showed no certificate"),
                    (put("ours", "--cert", path("foreign/ada.pem")), "does not trust this end's",
                     "an authority that is not trusted here"),
                    (put("foreign"), "not trusted here", "does not trust this end's")):
                self.assertEqual(refused.returncode, 3, refused.stderr)
                self.assertIn(client_says, refused.stderr)
                node.await_line(node_says)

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

    def test_handshakes_that_stall_keep_nobody_out(self):
        with SecureCluster(size=1, flags=["--connections-max", "20"]) as cluster:
            node = cluster.nodes[0]
            for _ in range(200):
                stalled = socket.create_connection((node.host, node.http_port))
                self.addCleanup(stalled.close)
                stalled.sendall(b"\x16\x03\x01\x02\x00\x01")
            self.assertEqual(node.ask("PUT", "/v1/kv/k", b"v").status, 200)

    def test_key_that_does_not_fit_ends_the_start(self):
        started = run("kvd", "--data-dir", path("never"), "--tls-cert", path("ours/node1.pem"),
                      "--tls-key", path("ours/node2.key"))
        self.assertEqual(started.returncode, 2)
        self.assertIn("node2.key is not the key of the certificate", started.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
