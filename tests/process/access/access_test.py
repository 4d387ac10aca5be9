"""Access control on real nodes: each verb of kvctl with each right, and a token's whole life."""
import base64
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import unittest

from access import tls_test
from cluster import BIN, Cluster, Writer, wait_until
from access.tls_test import SecureCluster, path

setUpModule = tls_test.setUpModule


def environment(token=None, **more):
    plain = {name: value for name, value in os.environ.items() if not name.startswith("CAIRN_")}
    return {**plain, **({"CAIRN_TOKEN": token} if token else {}), **more}


def bearing(token):
    return {"Authorization": f"Bearer {token}"} if token else {}


def status_at(node, target, token=None):
    try:
        return node.ask("GET", target, headers=bearing(token)).status
    except OSError:
        return None


class Tools:
    """Runs the tools against one node, and keeps all that they said on stderr."""

    def __init__(self, *flags):
        self.flags, self.said = flags, ""

    def command(self, *words, program="kvctl"):
        return [os.path.join(BIN, program), *self.flags, *words]

    def run(self, token, *words, program="kvctl", **variables):
        ran = subprocess.run(self.command(*words, program=program), capture_output=True,
                             errors="replace", env=environment(token, **variables), timeout=120,
                             check=False)
        self.said += ran.stderr
        return ran

    def must(self, token, *words, **more):
        ran = self.run(token, *words, **more)
        assert ran.returncode == 0, f"{words}: {ran.stderr}"
        return ran.stdout.strip()

    def init(self):
        """A new cluster raises its feature level first."""
        return wait_until(lambda: self.run(None, "auth", "init").stdout.strip(), 10, "auth init")

    def person(self, admin, name, *grants):
        self.must(admin, "auth", "role", "set", name, *grants, "--all", "--neighbours")
        self.must(admin, "auth", "user", "set", name, name)
        return self.must(admin, "auth", "token", "create", name)


# What each verb needs besides valid credentials: rights on "app/", but admin on all keys.
VERBS = [
    ("read", "get app/key"),
    ("write", "put app/key v"),
    ("write", "del app/other"),
    ("read", "scan app/"),
    ("read", "ls app/"),
    ("read", "txn get%app/key"),
    ("read", "watch app/ --after 0 --count 1"),
    ("lease", "lease grant 60s --near app/key"),
    ("lease", "lock app/lock -- true"),
    ("lease", "lease list"),
    ("read", "locks app/"),
    ("admin", "history 10m"),
    ("read", "undo app/ --to 0s --dry-run"),
    ("read", "du app/"),
    ("read", "export app/"),
    ("write", "import SOURCE --prefix app/"),
    ("", "quota list"),
    ("admin", "quota set app/ --keys 1000"),
    ("admin", "quota remove app/"),
    ("", "cluster"),
    ("", "ring app/key"),
    ("", "status"),
    ("admin", "member remove 9"),
    ("admin", "leader move 0 9"),
    ("admin", "replicas 1 --dry-run"),
    ("admin", "partitions 2 --dry-run"),
    ("admin", "backup -"),
    ("admin", "diff 0"),
    ("admin", "heal 0 --node FOLLOWER"),
    ("admin", "drain 1 --undo"),
    ("admin", "log-level info"),
    ("admin", "config set slow_request 1s"),
    ("admin", "etcd off"),
    ("admin", "compact"),
    ("admin", "auth user list"),
]
ASK_NO_NODE = {"restore", "verify", "wal", "recover", "cert", "completion"}


class Access(unittest.TestCase):
    def test_every_verb_with_every_right(self):
        with Cluster(size=2) as cluster:
            tools = Tools("--endpoints", f"127.0.0.1:{cluster.nodes[0].http_port}")
            verbs = set(re.findall(r"^  ([a-z][a-z-]+) ", tools.must(None, "--help"), re.M))
            self.assertEqual(verbs - ASK_NO_NODE - {"health"},
                             {line.split()[0] for _, line in VERBS})
            admin = tools.init()
            self.assertEqual(tools.must(None, "health"), "ready")
            tools.must(admin, "put", "app/key", "v")
            people = {right: tools.person(admin, f"may-{right}", right, prefix) for right, prefix in
                      (("read", "app/"), ("write", "app/"), ("lease", "app/"), ("admin", ""))}
            for needs, line in VERBS:
                if "FOLLOWER" in line:
                    view = json.loads(tools.must(admin, "cluster", "--output", "json"))
                    line = line.replace("FOLLOWER", str(3 - view["partitions"][0]["leader"]))
                if "SOURCE" in line:
                    source = os.path.join(cluster.dir, "source.jsonl")
                    with open(source, "w") as file:
                        file.write('{"key":"imported","value":"v"}')
                    line = line.replace("SOURCE", source)
                words = [word.replace("%", " ") for word in line.split()]
                for right, token in (*people.items(), (None, None)):
                    with self.subTest(line=line, right=right):
                        ran = tools.run(token, *words)
                        due = ("unauthenticated" if not token
                               else "forbidden" if needs not in ("", right) else None)
                        found = re.search("unauthenticated|forbidden", ran.stderr)
                        self.assertEqual(found and found[0], due, ran.stderr)
                        self.assertNotIn(ran.returncode, (0, 2, 3) if due else (2, 3), ran.stderr)

    def test_token_from_its_making_to_its_revocation(self):
        with SecureCluster(flags=["--partitions", "4"]) as cluster:
            trust = ("--ca", path("ours/ca.pem"))
            one, two, three = (Tools("--endpoints", node.url, *trust) for node in cluster.nodes)
            native = Tools("--endpoints", f"cairn://127.0.0.1:{cluster.nodes[2].client_port}",
                           *trust)
            load = ("--workload", "mixed", "--keys", "40", "--ops", "200", "--clients", "2",
                    "--warmup", "0s")
            admin = one.init()
            self.assertIn("unauthenticated", two.run(None, "auth", "init").stderr)
            ann = one.person(admin, "ann", "read,write", "")
            for tools in (three, native):
                tools.must(ann, *load, program="kvbench")
            two.must(admin, "status")  # It shows the token to the nodes that it learns of.

            # A certificate names a user, and a token outweighs it.
            as_ada = ("--cert", path("ours/ada.pem"))
            self.assertIn("unauthenticated", one.run(None, *as_ada, "get", "k").stderr)
            one.must(admin, "auth", "user", "set", "ada", "ann")
            self.assertEqual(two.must(None, *as_ada, "auth", "whoami", "--output", "raw"), "ada")
            native.must(None, *as_ada, *load, program="kvbench")

            with subprocess.Popen(three.command("watch", "{w}/"), env=environment(ann), text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE) as watch:
                self.addCleanup(watch.kill)
                self.assertIn("watching at", watch.stderr.readline())
                one.must(admin, "put", "{w}/before", "1")
                self.assertIn("{w}/before", watch.stdout.readline())
                me = json.loads(two.must(ann, "auth", "whoami", "--output", "json"))
                one.must(admin, "auth", "token", "revoke", me["tokens"][0]["id"])
                one.must(admin, "put", "{w}/after", "1")
                seen, said = watch.communicate(timeout=60)
            self.assertEqual((seen, watch.returncode), ("", 1))
            self.assertIn("revoked", said)

            # No node takes it, whichever node leads the key's partition.
            for tools in (one, two, three):
                for key in "abcd":
                    self.assertIn("revoked", tools.run(ann, *as_ada, "put", key, "v").stderr)
            self.assertIn("revoked", native.run(ann, *load, program="kvbench").stderr)
            written = "".join([said, *(tools.said for tools in (one, two, three, native)),
                               *(node.log_text() for node in cluster.nodes)])
            self.assertFalse(ann in written or admin in written)

    def test_watch_and_lock_go_on_with_the_new_token_of_their_file(self):
        with Cluster(size=1) as cluster, contextlib.ExitStack() as stack:
            tools = Tools("--endpoints", f"127.0.0.1:{cluster.nodes[0].http_port}")
            admin = tools.init()
            file = os.path.join(cluster.dir, "ann.token")

            def save(token):
                with open(file, "w") as out:
                    out.write(token)

            def revoke(token):
                made = json.loads(tools.must(token, "auth", "whoami", "--output", "json"))
                tools.must(admin, "auth", "token", "revoke", made["tokens"][0]["id"])

            def start(*words):
                process = stack.enter_context(subprocess.Popen(
                    tools.command(*words), env=environment(CAIRN_TOKEN_FILE=file), text=True,
                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
                stack.callback(process.kill)
                return process

            old = tools.person(admin, "ann", "read,lease", "")
            save(old)
            watch = start("watch", "w/")
            self.assertIn("watching at", watch.stderr.readline())
            lock = start("lock", "job", "--ttl", "3s", "--", "sh", "-c", "echo begun; read _")
            self.assertEqual(lock.stdout.readline(), "begun\n")
            new = tools.must(admin, "auth", "token", "create", "ann")
            save(new)
            revoke(old)
            tools.must(admin, "put", "w/after", "1")
            self.assertIn("w/after", watch.stdout.readline())
            waiter = tools.run(admin, "lock", "job", "--wait", "4s", "--", "true")
            self.assertIn("lock_held", waiter.stderr)
            revoke(new)
            self.assertEqual(lock.wait(60), 125)
            self.assertRegex(lock.stderr.read(), "revoked.*the command was ended")

    def test_where_a_token_comes_from(self):
        with Cluster(size=1) as cluster:
            file = os.path.join(cluster.dir, "cairn-token")
            node = cluster.nodes[0]
            tools = Tools("--endpoints", f"127.0.0.1:{node.http_port}")
            lost = tools.init()
            node.stop()
            cluster.flags += ["--admin-token-to", file]
            node.start()
            wait_until(lambda: os.path.exists(file), 20, "a new administrator's token")
            self.assertEqual(os.stat(file).st_mode & 0o777, 0o600)
            whoami = ("auth", "whoami", "--output", "raw")
            for token, flags, variables in (
                    ("wrong", ("--token-file", file), {}),
                    (None, ("--token", lost), {"CAIRN_TOKEN_FILE": "absent"}),
                    (None, (), {"CAIRN_TOKEN_FILE": file}),
                    (None, (), {"CREDENTIALS_DIRECTORY": cluster.dir})):
                self.assertEqual(tools.must(token, *flags, *whoami, **variables), "admin")
            for flags in (("--token-file", lost), ("--token", lost + "\r\nHost: x"),
                          ("auth", "token", "revoke", lost)):
                ran = tools.run(None, *flags, *(() if flags[0] == "auth" else whoami))
                self.assertEqual(ran.returncode, 2)
            os.remove(file)  # The search for leaked tokens spares only files named *.token.
            self.assertFalse(lost in tools.said)
            self.assertNotIn("without TLS", tools.said)
            # It is the same node, by an address that the tools do not take for loopback.
            far = Tools("--endpoints", f"[::ffff:127.0.0.1]:{node.http_port}")
            self.assertIn("without TLS", far.run(lost, "auth", "status").stderr)

    def test_users_and_tokens_are_made_first_while_clients_write(self):
        with Cluster(flags=["--partitions", "2"]) as cluster:
            node = cluster.nodes[0]
            tools = Tools("--endpoints", f"127.0.0.1:{node.http_port}")
            wait_until(lambda: tools.run(None, "auth", "user", "set", "ops", "admin").stdout, 10,
                       "the cluster has raised its feature level")
            writers = [Writer(cluster, f"w{number}", number) for number in range(4)]
            for writer in writers:
                writer.start()
                self.addCleanup(writer.done.set)
            ann = [tools.person(None, f"user{number}", "write", "a/") for number in range(5)][0]
            self.assertIn("takes effect with kvctl auth init", tools.said)
            for writer in writers:
                writer.done.set()
                writer.join()
                self.assertNotEqual(writer.acknowledged, {})
            self.assertEqual(sum(one.metric("cairn_access_judged_again_total")
                                 for one in cluster.nodes), 0)
            tools.must(ann, "put", "b/k", "v")
            self.assertNotIn(b"cairn_auth_admin_token_expiry", node.ask("GET", "/metrics").body)

            admin = tools.must(None, "auth", "init", "--ttl", "3d")
            self.assertIn("6 users and 5 tokens made earlier", tools.said)
            tools.must(ann, "put", "a/k", "v")
            self.assertIn("forbidden", tools.run(ann, "put", "b/k", "v").stderr)
            self.assertEqual(node.put("a/k", b"v").status, 401)
            self.assertIn("the last token of an administrator expires within 3 days",
                          tools.run(admin, "status").stdout)
            page = node.ask("GET", "/metrics", headers=bearing(admin)).body.decode()
            left = re.search(r"^cairn_auth_admin_token_expiry_seconds (\S+)", page, re.M)[1]
            self.assertAlmostEqual(float(left), 3 * 86_400, delta=600)

    def test_lists_of_locks_and_leases_name_nothing_hidden_not_even_in_a_cursor(self):
        with Cluster(size=1, flags=["--partitions", "2"]) as cluster:
            node = cluster.nodes[0]
            tools = Tools("--endpoints", f"127.0.0.1:{node.http_port}")
            admin = tools.init()
            ann = tools.person(admin, "ann", "read,lease", "b/", "read", "d/")

            def pages(kind, limit):
                """Returns what ann is given: the entries, and the bytes of the cursors."""
                entries, cursors, query = [], [], ""
                while True:
                    page = node.ask("GET", f"/v1/{kind}?limit={limit}{query}",
                                    headers=bearing(ann)).json()
                    self.assertTrue(page["filtered"])
                    entries += page[kind]
                    if page["next"] is None:
                        return entries, cursors
                    cursors.append(base64.urlsafe_b64decode(page["next"] + "=="))
                    query = "&cursor=" + page["next"]

            own = ["b/", "b/1", "b/2", "d/1"]
            for name in [*own, *(f"{part}/hidden{n}" for part in "ace" for n in range(3))]:
                taken = node.ask("PUT", f"/v1/locks/{name}?ttl=600", headers=bearing(admin))
                self.assertEqual(taken.status, 200)
            leases = [tools.must(who, "lease", "grant", "10m", "--near", "b/", "--output", "raw")
                      for who in (ann, admin) * 3]
            for limit in (1, 2, 4, 100):
                locks, cursors = pages("locks", limit)
                self.assertEqual([lock["name"] for lock in locks], own)
                self.assertNotIn(b"hidden", b"".join(cursors))
                listed, cursors = pages("leases", limit)
                self.assertCountEqual([lease["id"] for lease in listed], leases[::2])
                self.assertLessEqual({str(int.from_bytes(cursor, "big")) for cursor in cursors},
                                     set(leases[::2]))
            for prefix, names in (("", own), ("d/", ["d/1"])):
                ran = tools.run(ann, "locks", prefix, "--output", "raw")
                self.assertEqual((ran.returncode, ran.stdout.split()), (0, names))
                self.assertEqual("rights have filtered" in ran.stderr, prefix != "d/")
            for target in ("locks?prefix=c/", "kv?prefix=c/", "kv?prefix=c/&count_only"):
                self.assertEqual(node.ask("GET", "/v1/" + target, headers=bearing(ann)).status, 403)

    def test_a_lease_from_before_init_has_no_granter_and_that_is_said(self):
        with Cluster(size=1) as cluster:
            tools = Tools("--endpoints", f"127.0.0.1:{cluster.nodes[0].http_port}")
            ann = tools.person(None, "ann", "write,lease", "a/")
            lease = tools.must(ann, "lease", "grant", "10m", "--output", "raw")
            tools.must(None, "put", "b/k", "v", "--lease", lease)
            admin = tools.init()
            self.assertIn("the present leases belong to no user", tools.said)
            for action in ("renew", "revoke"):
                self.assertIn("a lease from before access control",
                              tools.run(ann, "lease", action, lease).stderr)
            tools.must(admin, "lease", "revoke", lease)

    def test_an_import_keeps_a_lease_without_the_right_to_leases(self):
        with Cluster(size=1) as cluster, tempfile.TemporaryDirectory() as folder:
            tools = Tools("--endpoints", f"127.0.0.1:{cluster.nodes[0].http_port}")
            admin = tools.init()
            ann = tools.person(admin, "ann", "read,write", "svc/")
            lease = tools.must(admin, "lease", "grant", "10m", "--output", "raw")
            tools.must(admin, "put", "svc/web", "up", "--lease", lease)
            with open(os.path.join(folder, "web"), "w", encoding="ascii") as file:
                file.write("down")
            tools.must(ann, "import", folder, "--prefix", "svc/")
            item = cluster.nodes[0].ask("GET", "/v1/kv/svc/web", headers=bearing(ann)).json()
            self.assertEqual((item["value"], item["lease"]), ("down", lease))

    def test_a_node_is_ready_only_once_its_token_file_is_written(self):
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            file = pathlib.Path(cluster.dir, "admin.token")
            cluster.flags += ["--admin-token-to", str(file)]
            node.stop()
            node.start()
            # The gap is shorter than the pause between two looks, so each look asks many times.
            wait_until(lambda: any(node.ready() for _ in range(200)), 20, "the node is ready")
            self.assertTrue(file.read_text().startswith("cairn_"))

    def test_a_token_file_that_is_empty_or_foreign_leaves_no_cluster_open(self):
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            file = os.path.join(cluster.dir, "admin.token")
            tools = Tools("--endpoints", f"127.0.0.1:{node.http_port}")
            cluster.flags += ["--admin-token-to", file]

            def restart(text=None):
                """With a text, on new data and with that text in the file."""
                node.stop()
                if text is not None:
                    shutil.rmtree(node.data_dir)
                    pathlib.Path(file).write_text(text)
                starts = node.log_text().count("ready node")
                node.start()
                wait_until(lambda: node.log_text().count("ready node") > starts
                           or node.process.poll() is not None, 20, "it has started or ended")
                return pathlib.Path(file).read_text().strip()

            first = restart("")
            self.assertEqual(node.put("k", b"v").status, 401)
            self.assertEqual(restart(), first)
            second = restart(first)
            self.assertEqual(node.put("k", b"v").status, 401)
            self.assertEqual(pathlib.Path(file + ".old").read_text().strip(), first)
            tools.must(second, "auth", "disable")
            self.assertEqual(restart(), second)
            self.assertIn("access control was turned off", node.log_text())
            self.assertEqual(node.put("k", b"v").status, 200)
            self.assertEqual(restart("some other file"), "some other file")
            self.assertEqual(node.process.poll(), 1)
            self.assertIn("holds no token", node.log_text())

    def test_tokens_made_before_neither_keep_a_cluster_open_nor_come_into_force_in_silence(self):
        with Cluster(size=1) as other:
            def initialised():
                return other.nodes[0].ask("POST", "/v1/auth/init").json().get("token")
            foreign = wait_until(initialised, 10, "another cluster's token")
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            for user in ("eve", "gone"):
                wait_until(lambda: node.ask("PUT", f"/v1/auth/users/{user}", '{"roles":[]}')
                           .status == 200, 10, "a user")
                made = node.ask("POST", "/v1/auth/tokens", f'{{"user":"{user}"}}')
                self.assertEqual(made.status, 200)
            self.assertEqual(node.ask("DELETE", "/v1/auth/users/gone").status, 200)
            file = pathlib.Path(cluster.dir, "admin.token")
            file.write_text(foreign)
            cluster.flags += ["--admin-token-to", str(file)]
            node.stop()
            node.start()
            wait_until(lambda: "are now in force: 1;" in node.log_text(), 10, "a warning")
            self.assertEqual(node.put("k", b"v").status, 401)

    def expect_guarded(self, node):
        wait_until(lambda: status_at(node, "/v1/node") == 401, 20, "it asks for a token")
        self.assertEqual(status_at(node, "/metrics"), 401)
        self.assertEqual(node.ask("PUT", "/v1/node/log-level", b'{"level":"debug"}').status, 401)
        self.assertEqual(status_at(node, "/livez"), 200)

    def test_a_node_that_waits_to_join_asks_for_a_token(self):
        with Cluster(size=1) as cluster:
            tools = Tools("--endpoints", f"127.0.0.1:{cluster.nodes[0].http_port}")
            admin = tools.init()
            late = cluster.add_node()
            self.expect_guarded(late)
            self.assertEqual(status_at(late, "/v1/node", "wrong"), 503)
            tools.must(admin, "member", "add", f"2={late.peer}")
            wait_until(lambda: status_at(late, "/v1/node", admin) == 200, 20, "it knows the users")

    def test_a_node_that_was_given_up_goes_by_the_users_that_it_knew(self):
        with Cluster(size=2) as cluster:
            lost, survivor = cluster.nodes
            admin = Tools("--endpoints", f"127.0.0.1:{lost.http_port}").init()
            wait_until(lambda: os.path.exists(os.path.join(lost.data_dir, "access")), 10,
                       "it has stored them")
            for node in cluster.nodes:
                node.stop()
            Tools().must(None, "recover", "--survivor", survivor.data_dir, "--yes")
            survivor.start()
            lost.start()
            wait_until(lambda: os.path.exists(os.path.join(lost.data_dir, "quarantine")), 20,
                       "it has set its data aside")
            for node in cluster.nodes:
                node.stop()
            lost.start()
            self.expect_guarded(lost)
            self.assertEqual(status_at(lost, "/v1/node", admin), 200)
            self.assertEqual(status_at(lost, "/v1/node", "wrong"), 401)

    def test_sighup_opens_the_audit_log_again(self):
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            log = os.path.join(cluster.dir, "audit.log")
            cluster.flags += ["--audit-log", log]
            node.stop()
            cluster.start()
            os.rename(log, log + ".1")
            node.kill(signal.SIGHUP)
            wait_until(lambda: "the audit log was opened again" in node.log_text(), 10, "its word")
            self.assertTrue(os.path.exists(log))
            node.write("after-the-signal", b"v")
            self.assertEqual(node.stop(), 0)
            self.assertIn("after-the-signal", pathlib.Path(log).read_text())


if __name__ == "__main__":
    unittest.main()
