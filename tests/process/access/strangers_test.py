"""What a node gives to another machine, and what the tools send to one. Needs root and the `ip`
command; SKIPPED where namespaces may not be made."""
import http.client
import os
import pathlib
import socket
import subprocess
import tempfile
import threading
import unittest

import own_network
from certificates import FOLDER, make, path, run, trusting
from cluster import BIN, PATIENCE, Cluster, Node, free_ports, wait_until
from own_network import OwnNetwork, ip

HERE = "192.0.2.1"
NEXT_STEP = "run kvctl auth init"
TOKEN = "cairn_" + "7" * 64
IN_CONTAINER = any(map(os.path.exists, ("/run/.containerenv", "/.dockerenv")))


def setUpModule():
    unittest.addModuleCleanup(FOLDER.cleanup)
    make("ours", "ca")
    make("ours", "node", f"1={HERE},127.0.0.1", f"2={HERE},127.0.0.1")
    make("ours", "user", "ada")


def tls_flags(number):
    return ["--tls-cert", path(f"ours/node{number}.pem"), "--tls-key",
            path(f"ours/node{number}.key"), "--tls-ca", path("ours/ca.pem")]


class OpenNode:
    """A lone node that listens on all addresses, with the key k."""

    def __init__(self, case, *flags, everywhere="0.0.0.0"):
        self.http, self.etcd, self.native = free_ports(3)
        self.tls = "--tls-cert" in flags
        self.trust = ["--ca", path("ours/ca.pem")] if self.tls else []
        command = [
            os.path.join(BIN, "kvd"), "--http", f"{everywhere}:{self.http}",
            "--etcd", f"{everywhere}:{self.etcd}",
            "--data-dir", case.enterContext(tempfile.TemporaryDirectory()), *flags]
        if self.tls:
            command += ["--client", f"{HERE}:{self.native}"]
        process = case.enterContext(subprocess.Popen(command))
        case.addCleanup(process.kill)
        wait_until(lambda: self.kvctl("put", "k", "hunter2", host="127.0.0.1").returncode == 0, 20,
                   "a first put")

    def kvctl(self, *words, host=HERE):
        scheme = "https" if self.tls else "http"
        return run("kvctl", "--endpoints", f"{scheme}://{host}:{self.http}", *self.trust, *words)

    def ask(self, target, port=None, body=None, user=None, token=None, source=None):
        terms = {"timeout": 10 * PATIENCE, "source_address": source and (source, 0)}
        connection = (
            http.client.HTTPSConnection(HERE, port or self.http, context=trusting(user), **terms)
            if self.tls else http.client.HTTPConnection(HERE, port or self.http, **terms))
        try:
            connection.request("POST" if body else "GET", target, body,
                               {"Authorization": f"Bearer {token}"} if token else {})
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        finally:
            connection.close()

    def reads(self, **shown):
        """Returns the answers to reads of k, over HTTP and etcd's API."""
        answers = [self.ask("/v1/kv/k" + query, **shown) for query in ("", "?consistency=eventual")]
        return answers + [self.ask("/v3/kv/range", self.etcd, f'{{"key":"aw=="{more}}}', **shown)
                          for more in ("", ',"serializable":true')]

    def put_natively(self, *more):
        return run("kvbench", "--endpoints", f"cairn://{HERE}:{self.native}", *self.trust, *more,
                   "--keys", "1", "--ops", "1", "--clients", "1", "--warmup", "0s")


class Case(OwnNetwork):
    def setUp(self):
        super().setUp()
        self.elsewhere = self.other_machine()

    def there(self, function, *arguments, **more):
        return self.elsewhere(lambda: function(*arguments, **more))


class Strangers(Case):
    def assert_served(self, answers):
        for status, body in answers:
            self.assertEqual(status, 200, body)
            self.assertRegex(body, "hunter2|aHVudGVyMg")

    def assert_refused(self, answers):
        for status, body in answers:
            self.assertEqual(status, 403, body)
            self.assertIn(NEXT_STEP, body)

    def test_they_get_only_probes_while_access_control_is_off(self):
        node = OpenNode(self, "--io-threads", "2")
        self.assert_refused(self.there(node.reads) + self.there(node.reads, token=TOKEN))
        self.assert_refused(self.there(node.ask, target) for target in (
            "/v1/kv?prefix=k", "/v1/watch?prefix=k", "/v1/backup", "/v1/cluster", "/metrics"))
        for words in (("put", "k", "mine"), ("auth", "init")):
            self.assertIn(NEXT_STEP, self.there(node.kvctl, *words).stderr)
        for probe in ("/livez", "/readyz", "/health", "/leaderz"):
            self.assertEqual(self.there(node.ask, probe)[0], 200)

        token = node.kvctl("auth", "init", host="127.0.0.1").stdout.strip()
        self.assert_served(self.there(node.reads, token=token))
        disabled = self.there(node.kvctl, "--token", token, "auth", "disable")
        self.assertEqual(disabled.returncode, 0, disabled.stderr)
        self.assertIn("nodes refuse other machines", disabled.stderr)
        self.assert_refused(self.there(node.reads, token=token))

    def test_in_a_container_only_loopback_is_served(self):
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run"], check=True)  # of this namespace
        self.addCleanup(subprocess.run, ["umount", "/run"], check=True)
        pathlib.Path("/run/.containerenv").touch()
        node = OpenNode(self)
        self.assert_refused(node.reads(source=HERE))  # as rootless podman forwards a port
        self.assertEqual(node.ask("/readyz", source=HERE)[0], 200)
        self.assert_served(node.reads(source="127.0.0.9"))
        for words in (("health", "--live"), ("status", "--wait")):
            self.assertEqual(node.kvctl(*words, host="127.0.0.1").returncode, 0)

    @unittest.skipIf(IN_CONTAINER, "a container trusts only loopback")
    def test_each_address_of_the_machine_is_served_but_no_other_that_it_could_bind(self):
        ip("address add 192.0.2.5/24 dev cable")
        ip("address add 198.51.100.1/32 dev cable")
        binds_any = pathlib.Path("/proc/sys/net/ipv4/ip_nonlocal_bind")  # of this namespace
        binds_any.write_text("1")
        self.addCleanup(binds_any.write_text, "0")
        has_ipv6 = os.path.exists("/proc/net/if_inet6")
        for everywhere in ("0.0.0.0", "[::]") if has_ipv6 else ("0.0.0.0",):
            node = OpenNode(self, everywhere=everywhere)
            for source in (HERE, "192.0.2.5", "198.51.100.1", "127.0.0.9"):
                self.assert_served(node.reads(source=source))
            self.assert_refused(self.there(node.reads))

    def test_tls_lets_in_only_those_with_a_certificate(self):
        node = OpenNode(self, *tls_flags(1))
        self.assert_refused(self.there(node.reads))
        self.assertIn(NEXT_STEP, self.there(node.put_natively).stderr)
        self.assert_served(self.there(node.reads, user="ours/ada"))
        ran = self.there(node.put_natively, "--cert", path("ours/ada.pem"))
        self.assertEqual(ran.returncode, 0, ran.stderr)
        self.assertEqual(NEXT_STEP in node.put_natively().stderr, IN_CONTAINER)

    def test_insecure_lets_everybody_in(self):
        node = OpenNode(self, *tls_flags(1), "--insecure")
        self.assert_served(self.there(node.reads))
        self.assertEqual(self.there(node.put_natively).returncode, 0)

    def test_check_config_warns_of_each_port(self):
        ports = ["--http", "0.0.0.0:1", "--client", f"{HERE}:2", "--etcd", "[::]:3"]
        checked = run("kvd", "--check-config", *tls_flags(1), *ports)
        self.assertEqual(checked.returncode, 0, checked.stderr)
        for flag, address in zip(ports[::2], ports[1::2]):
            self.assertIn(f"warning: {flag} {address} refuses other machines", checked.stderr)
        for words in ([*ports, "--insecure"], [*ports, "--require-client-cert"], []):
            self.assertNotIn("refuses", run("kvd", "--check-config", *tls_flags(1), *words).stderr)


class ClearText(Case):
    def first_bytes(self, program, *words):
        """Runs the tool against a mock at PORT. Returns the run, and what the mock has heard."""
        heard = []
        with socket.create_server((HERE, 0)) as server:
            def listen():
                while True:
                    with server.accept()[0] as connection:
                        if (data := connection.recv(65536)) == b"end":
                            return
                        heard.append(data)
            listener = threading.Thread(target=listen)
            listener.start()
            port = str(server.getsockname()[1])
            ran = run(program, *(word.replace(":PORT", f":{port}") for word in words),
                      "--token", TOKEN, "--timeout", "300ms")
            with socket.create_connection(server.getsockname()) as last:
                last.sendall(b"end")
            listener.join()
        return ran, b"".join(heard)

    def test_with_a_ca_or_a_certificate_nothing_leaves_the_machine_without_tls(self):
        for files in (("--ca", path("ours/ca.pem")), ("--cert", path("ours/ada.pem"))):
            for tool, schemes in ((("kvctl", "get", "k"), ("",)),
                                  (("kvbench", "--ops", "1", "--keys", "1"), ("", "cairn://"))):
                for scheme in schemes:
                    _, heard = self.first_bytes(*tool, *files, f"--endpoints={scheme}{HERE}:PORT")
                    self.assertNotIn(TOKEN.encode(), heard)
                    self.assertEqual(heard[:2], b"\x16\x03", "a TLS handshake")
                ran, heard = self.first_bytes(*tool, *files, "--endpoints", f"http://{HERE}:PORT")
                self.assertEqual((ran.returncode, heard), (2, b""))
                self.assertIn("write https://", ran.stderr)

    def test_a_node_on_loopback_leads_to_the_others_only_by_tls(self):
        class SecureBeyondLoopback(Node):
            def command(self):
                words = super().command()
                if self.id == 2:
                    words[words.index("--http") + 1] = f"{HERE}:{self.http_port}"
                    words += [*tls_flags(2), "--peer-tls-mode", "allow", "--insecure"]
                return words
        cluster = Cluster(size=0)
        self.addCleanup(cluster.__exit__, None, None, None)
        cluster.nodes = cluster.listed = [
            SecureBeyondLoopback(cluster, number, *free_ports(2)) for number in (1, 2)]
        for node in cluster.nodes:
            node.start()
        wait_until(cluster.nodes[0].ready, 20, "node 1 is ready")
        wait_until(lambda: cluster.kvctl("--ca", path("ours/ca.pem"), "log-level")[0] == 0, 10,
                   "kvctl reaches both nodes")


if __name__ == "__main__":
    own_network.enter()
    unittest.main()
