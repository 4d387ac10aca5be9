"""Which certificates a real node takes: chains, revocation lists, forms of files and renewals."""
import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import unittest

from access import tls_test
from certificates import make, path, run
from cluster import Cluster, Node, Writer, wait_until
from access.tls_test import SecureCluster

DAY = 86_400
NODE = "subjectAltName=IP:127.0.0.1,DNS:LocalHost"
AUTHORITY = "basicConstraints=critical,CA:TRUE"


def openssl(words):
    subprocess.run(["openssl", *words.split()], cwd=path("pki"), capture_output=True, check=True)


def pki(name):
    return path(f"pki/{name}")


def text_of(*names):
    texts = []
    for name in names:
        with open(pki(name), "rb") as file:
            texts.append(file.read())
    return b"".join(texts)


def write(name, text):
    with open(pki(name) + ".new", "wb") as file:
        file.write(text)
    os.rename(pki(name) + ".new", pki(name))
    return name


def issue(stem, signer, *extensions, name=None, days=365, key="ec -pkeyopt group:P-256"):
    openssl(f"req -newkey {key} -noenc -keyout {stem}.key -subj /CN={name or stem} -out {stem}.csr "
            + " ".join(f"-addext {extension}" for extension in extensions))
    signed = f"-CA {signer}.pem -CAkey {signer}.key" if signer else f"-key {stem}.key"
    write("ids.cnf", b"subjectKeyIdentifier=hash\nauthorityKeyIdentifier=keyid\n")
    openssl(f"x509 -req -in {stem}.csr -copy_extensions copy -extfile ids.cnf {signed} "
            f"-days {days} -out {stem}.pem")


def revoke(name, signer, *revoked, lasts="-crldays 20"):
    write("index.txt", b"")
    write("ca.cnf", b"[ca]\ndefault_ca=ca\ndatabase=index.txt\ndefault_md=sha256\n")
    authority = f"ca -config ca.cnf -cert {signer}.pem -keyfile {signer}.key"
    for stem in revoked:
        openssl(f"{authority} -revoke {stem}.pem")
    openssl(f"{authority} -gencrl {lasts} -out {name}")
    return name


def setUpModule():
    tls_test.setUpModule()
    os.mkdir(path("pki"))
    issue("root", None, AUTHORITY)
    for branch in ("east", "west"):
        issue(branch, "root", AUTHORITY)
        issue(f"{branch}-user", branch, "extendedKeyUsage=clientAuth")
        write(f"{branch}-chain.pem", text_of(f"{branch}-user.pem", f"{branch}.pem"))
        shutil.copy(pki(f"{branch}-user.key"), pki(f"{branch}-chain.key"))
        revoke(f"{branch}.crl", branch)
    issue("node", "east", NODE)


class PkiNode(Node):
    """A node alone, whose files a test replaces."""

    def command(self):
        return [*super().command()[:1], "--data-dir", self.data_dir, "--http",
                f"{self.host}:{self.http_port}", "--tls-cert", pki("own.pem"),
                "--tls-key", pki("own.key"), "--tls-ca", pki("trusted.pem")]

    def kvctl(self, *words, ca="east.pem", host="127.0.0.1"):
        return run("kvctl", "--endpoints", f"https://{host}:{self.http_port}", "--ca", pki(ca),
                   *words)

    def ready(self):
        return "ready node" in self.log_text()

    def page(self, target):
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        with context.wrap_socket(socket.create_connection((self.host, self.http_port))) as secured:
            secured.sendall(f"GET {target} HTTP/1.0\r\n\r\n".encode())
            return secured.makefile().read()

    def gauge(self, name):
        found = [line for line in self.page("/metrics").splitlines() if line.startswith(name)]
        return float(found[0].split()[-1]) if found else None

    def replace(self, **files):
        """Waits until the node has looked at the new files, and returns what it said."""
        for name, text in files.items():
            write(name.replace("_", "."), text)
        seen = len(self.log_text())
        self.kill(signal.SIGHUP)
        verdict = r"(?s)SIGHUP.*(read again|stay in force)"
        wait_until(lambda: re.search(verdict, self.log_text()[seen:]),
                   10, "the node says what it has read")
        return self.log_text()[seen:]

    def trust(self, *names):
        said = self.replace(trusted_pem=text_of(*names))
        assert "were read again" in said, said

    def verdict_on(self, user):
        ran = self.kvctl("--cert", pki(f"{user}.pem"), "put", "k", "v")
        return "ok" if ran.returncode == 0 else ran.stderr


class PkiCluster(Cluster):
    node_class = PkiNode

    def wait_connected(self):
        pass


class Authorities(unittest.TestCase):
    def setUp(self):
        write("own.pem", text_of("node.pem", "east.pem"))
        write("own.key", text_of("node.key"))
        write("trusted.pem", text_of("root.pem"))
        self.node = self.enterContext(PkiCluster(size=1)).nodes[0]

    def test_an_intermediate_alone_is_trusted_and_its_sibling_is_not(self):
        for names in (["east.pem"], ["east.pem", "east.crl"]):
            self.node.trust(*names)
            self.assertEqual(self.node.verdict_on("east-user"), "ok")
            self.assertEqual(self.node.verdict_on("east-chain"), "ok")
            self.assertIn("does not trust", self.node.verdict_on("west-chain"))

    def test_a_root_revokes_an_intermediate(self):
        lists = ("east.crl", "west.crl", revoke("root.crl", "root", "west"))
        for names in (["root.pem"], ["root.pem", "east.pem", "west.pem"],
                      ["west.pem", "east.pem", "root.pem"], ["east.pem", "west.pem"]):
            with self.subTest(names=names):
                self.node.trust(*names, *lists)
                self.assertEqual(self.node.verdict_on("east-chain"), "ok")
                self.assertIn("as revoked", self.node.verdict_on("west-chain"))

    def test_only_who_signs_users_needs_a_list(self):
        self.node.trust("root.pem", "east.pem", "west.pem", "east.crl")
        self.assertEqual(self.node.verdict_on("east-user"), "ok")
        self.assertNotEqual(self.node.verdict_on("west-user"), "ok")

    def test_an_authority_that_lacks_a_list_is_named(self):
        issue("other", None, AUTHORITY)
        self.node.trust("east.pem", "east.crl", "other.pem")
        status = self.node.kvctl("status", "--output", "json")
        self.assertEqual(status.returncode, 1)
        self.assertIn("none from the CA /CN=other", json.loads(status.stdout)["problems"][0])
        wait_until(lambda: "/CN=other" in self.node.log_text(), 10, "the log names it too")
        self.node.trust("root.pem", "east.pem", "east.crl", "other.pem", revoke("o.crl", "other"))
        self.assertEqual(self.node.kvctl("status").returncode, 0)

    def test_an_intermediate_that_only_its_users_send_is_told_of_at_the_first_refusal(self):
        self.node.trust("root.pem", "east.crl")
        self.assertNotIn("revocation", self.node.kvctl("status").stdout)
        self.assertNotEqual(self.node.verdict_on("west-chain"), "ok")
        wait_until(lambda: "no current revocation list" in self.node.kvctl("status").stdout, 10,
                   "status warns")
        self.node.trust("root.pem", "east.crl", "west.crl")
        self.assertNotIn("revocation", self.node.kvctl("status").stdout)

    def test_two_authorities_of_one_name_each_have_their_list(self):
        names = []
        for twin, days in (("old", 10), ("new", 20)):
            issue(twin, None, AUTHORITY, name="Twin")
            for user in ("good", "bad"):
                issue(f"{twin}-{user}", twin)
            names += [f"{twin}.pem",
                      revoke(f"{twin}.crl", twin, f"{twin}-bad", lasts=f"-crldays {days}")]
        self.node.trust(*names)
        for twin in ("old", "new"):
            self.assertEqual(self.node.verdict_on(f"{twin}-good"), "ok")
            self.assertIn("as revoked", self.node.verdict_on(f"{twin}-bad"))
        self.assertAlmostEqual(self.node.gauge("cairn_tls_revocation_list_expiry_seconds"),
                               10 * DAY, delta=600)

    def test_kvctl_gives_each_authority_a_name_of_its_own(self):
        subjects = {subprocess.check_output(["openssl", "x509", "-noout", "-subject", "-in",
                                             path(f"{folder}/ca.pem")])
                    for folder in ("ours", "foreign")}
        self.assertEqual(len(subjects), 2)

    def test_what_runs_out_is_told_before(self):
        self.assertIsNone(self.node.gauge("cairn_tls_revocation_list_expiry_seconds"))
        self.assertNotIn("warning", self.node.kvctl("status").stdout)
        issue("aging", None, AUTHORITY, days=5)
        self.node.trust("aging.pem", revoke("aging.crl", "aging"),
                        "root.pem", revoke("brief.crl", "root", lasts="-crlhours 3"))
        self.assertAlmostEqual(self.node.gauge("cairn_tls_certificate_seconds_left"), 5 * DAY,
                               delta=600)
        status = self.node.kvctl("status")
        self.assertEqual(status.returncode, 0, status.stdout)
        self.assertRegex(status.stdout, "ends within 5 days: replace .*trusted.pem")
        self.assertRegex(status.stdout, "revocation list in .* expires within 3 hours")
        past = "-crl_lastupdate 20200101000000Z -crl_nextupdate 20200102000000Z"
        self.node.trust("root.pem", revoke("past.crl", "root", lasts=past))
        status = self.node.kvctl("status", "--output", "json")
        self.assertIn("has expired", json.loads(status.stdout)["problems"][0])
        self.node.trust("root.pem", "past.crl", revoke("fresh.crl", "root"))
        self.assertNotIn("revocation", self.node.kvctl("status").stdout)

    def test_files_are_taken_in_every_usual_form(self):
        openssl("x509 -in node.pem -trustout -addtrust serverAuth -out aux.pem")
        openssl("x509 -in east.pem -trustout -addtrust serverAuth -out aux-ca.pem")
        openssl("x509 -in node.pem -outform DER -out node.der")
        openssl("x509 -in east.pem -outform DER -out east.der")
        openssl("pkey -in node.key -outform DER -out der.key")
        openssl("pkey -in node.key -traditional -out sec1.key")
        openssl("ecparam -name prime256v1 -out curve.txt")
        openssl("x509 -in node.pem -text -out told.pem")
        issue("lapsed", "root", AUTHORITY, days=-1)
        issue("rsa", "east", NODE, key="rsa:2048")
        openssl("pkey -in rsa.key -traditional -out pkcs1.key")
        issue("edwards", "east", NODE, key="ed25519")
        for cert, key in ((["aux.pem"], ["node.key"]), (["node.der"], ["der.key"]),
                          (["told.pem"], ["curve.txt", "sec1.key"]), (["rsa.pem"], ["pkcs1.key"]),
                          (["edwards.pem"], ["edwards.key"]),
                          (["root.pem", "east.pem", "node.pem"], ["node.pem", "node.key"]),
                          (["node.pem", "east.pem", "lapsed.pem"], ["node.key"])):
            with self.subTest(cert=cert, key=key):
                self.node.replace(own_pem=text_of(*cert), own_key=text_of(*key))
                self.assertEqual(self.node.gauge("cairn_tls_reload_failing"), 0)
                self.assertEqual(self.node.verdict_on("east-chain"), "ok")
        mark = b"\xef\xbb\xbf"
        write("windows.pem", (mark + text_of("west.pem") + mark + text_of("east.pem"))
              .replace(b"\n", b"\r\n"))
        for ca in ("aux-ca.pem", "east.der", "windows.pem", "root.pem", "node.pem"):
            with self.subTest(ca=ca):
                self.assertEqual(self.node.kvctl("put", "k", "v", ca=ca).stderr, "")
        self.assertEqual(self.node.kvctl("put", "k", "v", host="LOCALHOST").stderr, "")
        os.mkdir(pki("alone"))
        both = write("alone/both", text_of("east-user.key", "east-chain.pem"))
        self.addCleanup(os.remove, pki(both))
        self.assertEqual(self.node.kvctl("--cert", pki(both), "put", "k", "v").stderr, "")
        cut = text_of("node.pem", "east.pem")[:-200]
        self.assertIn("cut short", self.node.replace(own_pem=cut))

    def test_kvctl_signs_with_an_authority_of_other_tools(self):
        issue("theirs", None, AUTHORITY, key="ed25519")
        os.mkdir(pki("theirs"))
        write("theirs/ca.pem", text_of("root.pem", "theirs.pem"))
        write("theirs/ca.key", text_of("theirs.key"))
        make("pki/theirs", "user", "ada")
        self.node.trust("theirs/ca.pem")
        self.assertEqual(self.node.verdict_on("theirs/ada"), "ok")


class Renewals(unittest.TestCase):
    def test_one_that_peers_would_refuse_is_not_taken(self):
        for kind in ("pem", "key"):
            shutil.copy(path(f"ours/ca.{kind}"), pki(f"ours.{kind}"))
        issue("server-only", "ours", NODE, "extendedKeyUsage=serverAuth")
        with SecureCluster(size=2) as cluster:
            one, two = cluster.nodes
            for stem, says in (("pki/server-only", "lacks clientAuth"),
                               ("ours/node2", "is for another node than node 1"),
                               ("ours/wrong-host", "does not name this node's host 127.0.0.1"),
                               ("foreign/node1", "no valid CA in")):
                one.use(stem)
                one.kill(signal.SIGHUP)
                one.await_line(says)
            two.kill()
            cluster.start()
            two.write("k", b"node 1 has dialled with the certificate that it had")
            status = run("kvctl", "--endpoints", one.url, "--ca", path("ours/ca.pem"), "status")
            self.assertRegex(status.stdout, "warning: node 1: .* the earlier files stay in force")


class Transition(unittest.TestCase):
    def test_tls_goes_on_node_by_node_while_clients_write(self):
        class Turning(tls_test.SecureNode):
            mode = None

            def command(self):
                if self.mode is None:
                    return [*Node.command(self), "--client", f"{self.host}:{self.client_port}"]
                return [*super().command(), *self.mode]

            def ask(self, *words, **more):
                strict = self.mode == []
                return (tls_test.SecureNode if strict else Node).ask(self, *words, **more)

        class TurningCluster(Cluster):
            node_class = Turning

        def roll(*mode):
            for node in cluster.nodes:
                self.assertEqual(node.stop(), 0)
                node.mode = list(mode)
                cluster.start()
                cluster.wait_connected()
                written = len(writer.acknowledged)
                wait_until(lambda: len(writer.acknowledged) > written, 10, "writes go on")

        def put_plainly(node):
            return run("kvbench", "--endpoints", f"cairn://{node.host}:{node.client_port}",
                       "--keys", "1", "--ops", "1", "--clients", "1", "--warmup", "0s")

        with TurningCluster() as cluster:
            last = cluster.nodes[2]
            writer = Writer(cluster, "w", 1)
            writer.start()
            self.addCleanup(writer.done.set)
            roll("--tls-mode", "allow")
            self.assertEqual(last.metric('cairn_tls_plain_connections{door="peer"}'), 4)
            self.assertEqual(put_plainly(last).returncode, 0)
            self.assertEqual(tls_test.put_natively(last.client_port).returncode, 0)
            self.assertEqual(tls_test.put_by_http(last.http_port).returncode, 0)
            roll("--tls-mode", "prefer")
            self.assertEqual(last.metric('cairn_tls_plain_connections{door="peer"}'), 0)
            self.assertIn("clients may still connect without TLS", cluster.kvctl("status")[1])
            roll()
            writer.done.set()
            writer.join()
            self.assertIn("use https://", cluster.kvctl("get", "k")[2])
            for key, value in list(writer.acknowledged.items())[::20]:
                self.assertEqual(last.get(key, "?raw").body, value.encode())


if __name__ == "__main__":
    unittest.main(verbosity=2)
