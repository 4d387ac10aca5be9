"""The audit log of real nodes: in a file, on a disk that fills, and at a syslog of our own."""
import contextlib
import http.client
import json
import os
import resource
import socket
import subprocess
import tempfile
import unittest
from urllib.parse import quote, unquote_to_bytes

import canaries
from access.access_test import Tools
from cluster import Cluster, Node, free_ports, wait_until


class AuditedNode(Node):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.client_port = free_ports(1)[0]
        self.audit_path = self.data_dir + ".audit"

    def command(self):
        kvd, *flags = super().command()
        return [kvd, "--client", f"{self.host}:{self.client_port}", "--audit-log", self.audit_path,
                *flags]

    def lines(self, start=0):
        with open(self.audit_path, "rb") as file:
            file.seek(start)
            return [json.loads(line) for line in file if line.endswith(b"\n")]

    def line_with(self, start=0, **fields):
        return wait_until(lambda: next((line for line in self.lines(start)
                                        if fields.items() <= line.items()), None), 5, str(fields))


class AuditedCluster(Cluster):
    node_class = AuditedNode


class Audit(unittest.TestCase):
    def test_it_says_who_did_what_at_which_door_and_who_was_refused(self):
        with AuditedCluster() as cluster:
            leader = cluster.leader()
            node = next(other for other in cluster.nodes if other is not leader)
            tools = Tools("--endpoints", f"127.0.0.1:{node.http_port}")
            admin = tools.init()
            ann = tools.person(admin, "ann", "read,write", "k")
            node.line_with(action="auth.init", result="ok")
            node.line_with(action="role.put", user="admin", name="ann", prefix="k",
                           rights="read,write", result="ok")
            token = node.line_with(action="token.create", user="admin", name="ann")["new_token"]

            put = node.put("k1", b"the value", Authorization=f"Bearer {ann}")
            node.line_with(action="put", key="k1", user="ann", token=token, door="http",
                           address="127.0.0.1", node=node.id, result="ok",
                           revision=put.json()["revision"])
            tools.run(ann, "get", "other")
            node.line_with(action="get", key="other", user="ann", result="forbidden")
            tools.run(None, "del", "k1")
            self.assertNotIn("user", node.line_with(action="delete", result="unauthenticated"))
            tools.must(ann, "txn", "get k1", "put k2 x")
            node.line_with(action="put", key="k2", branch="then", succeeded=True)
            watch = http.client.HTTPConnection(node.host, node.http_port, timeout=30)
            self.addCleanup(watch.close)
            watch.request("GET", "/v1/watch?prefix=k3", headers={
                "Authorization": f"Bearer {ann}", "Accept": "text/event-stream"})
            stream = self.enterContext(watch.getresponse())
            self.assertEqual(stream.status, 200)
            tools.must(ann, "put", "k3", "x")
            node.line_with(action="watch", prefix="k3", user="ann", events=1)
            Tools("--endpoints", f"cairn://127.0.0.1:{node.client_port}").must(
                ann, "--keys", "1", "--ops", "1", "--clients", "1", "--warmup", "0s",
                program="kvbench")
            wait_until(lambda: [line for other in cluster.nodes for line in other.lines()
                                if (line.get("door"), line.get("user")) == ("native", "ann")],
                       5, "a line of the native door")
            tools.run(admin, "member", "remove", "9")
            node.line_with(action="member.remove", member="9", user="admin")

            tools.must(admin, "auth", "token", "revoke", token)
            node.line_with(action="token.revoke", revoked_token=token, result="ok")
            tools.run(ann, "get", "k1")
            node.line_with(action="get", user="ann", token=token, result="unauthenticated")
            self.assertEqual((node.stop(), leader.stop()), (0, 0))
            self.assertEqual(node.lines()[-1]["action"], "audit.stop")
            self.assertNotIn("the value", str(node.lines()))
            self.assertNotIn("k1", str(leader.lines()), "a forwarded request has one line")

    def test_keys_of_any_bytes_come_back_from_rotated_files(self):
        with AuditedCluster(size=1, flags=["--audit-file-bytes-max", "8KiB"]) as cluster:
            node = cluster.nodes[0]
            keys = [b"k" + bytes([byte]) + b'"}\n' for byte in range(256)]
            for key in keys:
                self.assertEqual(node.ask("PUT", "/v1/kv/" + quote(key, safe=""), b"").status, 200)
            self.assertEqual(node.stop(), 0)
            lines, newest = [], node.audit_path
            for suffix in (*(f".{age}" for age in range(10, 0, -1)), ""):
                node.audit_path = newest + suffix
                if os.path.exists(node.audit_path):
                    self.assertLessEqual(os.path.getsize(node.audit_path), 8192)
                    lines += node.lines()
            self.assertEqual([unquote_to_bytes(line["key"]) for line in lines if "key" in line],
                             keys)

    def fill_disk(self, node):
        """Leaves the log room for half a line, by a limit that no other file reaches."""
        node.line_with(action="audit.start")
        size = 1 << 30
        os.truncate(node.audit_path, size)
        resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE,
                         (size + 50, resource.RLIM_INFINITY))
        node.write("under-way", b"v")
        wait_until(lambda: node.metric("cairn_audit_failing"), 5, "the log fails")
        return size

    def free_disk(self, node):
        resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
        wait_until(lambda: not node.metric("cairn_audit_failing"), 5, "the log works again")

    def test_full_disk_refuses_until_there_is_room(self):
        with AuditedCluster(size=1, flags=["--audit-file-bytes-max", "0"]) as cluster:
            node = cluster.nodes[0]
            start = self.fill_disk(node)
            refused = node.put("refused", b"v")
            self.assertEqual((refused.status, refused.json()["committed"]), (503, "no"))
            self.assertIn("audit log", refused.json()["detail"])
            self.assertEqual(node.get("under-way").status, 503)
            self.assertEqual(node.reasons(), ["the audit log cannot be written"])
            self.free_disk(node)
            node.line_with(start, action="put", key="under-way", result="ok")
            node.line_with(start, action="audit.gap", refused=2, lost=0)
            self.assertEqual(node.get("refused").status, 404)
            self.assertIn("File too large", node.log_text())

    def test_full_disk_is_counted_if_the_operator_says_so(self):
        with AuditedCluster(size=1, flags=["--audit-file-bytes-max", "0", "--audit-on-failure",
                                           "continue", "--audit-queue-bytes-max", "4KiB"]) as nodes:
            node = nodes.nodes[0]
            start = self.fill_disk(node)
            for _ in range(60):
                self.assertEqual(node.put("k", b"v").status, 200)
            self.assertTrue(node.ready())
            self.free_disk(node)
            lost = node.line_with(start, action="audit.gap")["lost"]
            self.assertEqual(lost, node.metric("cairn_audit_lost_total"))
            self.assertEqual(lost + sum(line.get("key") == "k" for line in node.lines(start)), 60)

    def test_syslog_gets_each_line_also_after_its_restart(self):
        path = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "log")

        def listen():
            daemon = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
            daemon.bind(path)
            daemon.settimeout(30)
            return daemon

        def next_line(daemon):
            message = daemon.recv(65536)
            self.assertEqual(canaries.secrets_in(message), [])
            head, _, line = message.partition(b": ")
            self.assertEqual(head, b"<86>cairn[%d]" % node.process.pid)
            return json.loads(line)

        daemon = listen()
        with Cluster(size=1, flags=["--audit-log", f"syslog:{path}"]) as cluster:
            node = cluster.nodes[0]
            self.assertEqual(next_line(daemon)["action"], "audit.start")
            daemon.close()
            os.unlink(path)
            self.assertEqual(node.put("meanwhile", b"v").status, 200)
            wait_until(node.reasons, 5, "the node misses syslog")
            self.assertEqual(next_line(listen())["key"], "meanwhile")
            cluster.wait_ready()

    def test_syslog_may_be_a_stream_and_gets_no_message_above_16_kib(self):
        path = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "log")
        daemon = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_STREAM))
        daemon.bind(path)
        daemon.listen()
        daemon.settimeout(30)

        def next_comparison():
            with daemon.accept()[0] as connection, connection.makefile("rb") as stream:
                message = next(one for one in stream if b'"compare"' in one)
            self.assertLessEqual(len(message), 16384)
            return json.loads(message.partition(b": ")[2])

        with Cluster(size=1, flags=["--audit-log", f"syslog:{path}"]) as cluster:
            for size in (4096, 10):  # The second line goes to a new connection.
                bounds = {"start": "é" * (size // 2), "end": "ü" * (size // 2)}
                cluster.nodes[0].ask("POST", "/v1/txn",
                                     json.dumps({"if": [bounds | {"exists": False}]}))
                line = next_comparison()
                self.assertEqual(line["result"], "ok")
                for name, text in bounds.items():
                    kept = unquote_to_bytes(line[name])
                    self.assertEqual(kept, text.encode()[:max(len(kept), 10)])
                    self.assertEqual(line.get(name + "_bytes", len(kept)), size)

    def test_a_file_that_is_named_like_a_stream_gets_a_warning(self):
        folder = os.path.realpath(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("stdout", "./stdout"):
            cluster = Cluster(size=1, flags=["--audit-log", name])
            node = cluster.nodes[0]
            program, *flags = node.command()
            with open(node.log_path, "ab") as log:
                node.process = subprocess.Popen([os.path.abspath(program), *flags], stderr=log,
                                                cwd=folder)
            with cluster:
                self.assertEqual(f"is the file {folder}/stdout; for stdout give -"
                                 in node.log_text(), name == "stdout")
        self.assertEqual(os.listdir(folder), ["stdout"])

    def test_a_log_that_most_likely_records_nothing_gets_a_warning(self):
        for name, says in (("SYSLOG", "for syslog give syslog"), ("Off", "leave it unset"),
                           ("/dev/null", "nothing is recorded")):
            with self.subTest(name=name):
                cluster = Cluster(size=1, flags=["--audit-log", name])
                node = cluster.nodes[0]
                program, *flags = node.command()
                with open(node.log_path, "ab") as log:
                    node.process = subprocess.Popen([os.path.abspath(program), *flags], stderr=log,
                                                    cwd=cluster.dir)
                with cluster:
                    self.assertIn(says, node.log_text())

    def test_a_lone_node_whose_log_fails_from_the_start_says_so_and_can_be_stopped(self):
        for name in ("/dev/full", "-"):
            with self.subTest(name=name), contextlib.ExitStack() as stack:
                cluster = stack.push(Cluster(size=1))
                node = cluster.nodes[0]
                with open(node.log_path, "ab") as log, open("/dev/full", "wb") as full:
                    node.process = subprocess.Popen(
                        [node.command()[0], "--data-dir", node.data_dir, "--audit-log", name,
                         "--http", f"{node.host}:{node.http_port}"], stdout=full, stderr=log)
                wait_until(lambda: node.reasons() == ["the audit log cannot be written"], 5,
                           "it says why it is not ready")
                self.assertEqual(node.metric("cairn_audit_failing"), 1)
                self.assertEqual(node.put("refused", b"v").status, 503)
                self.assertEqual(node.stop(), 0)

    def test_stdout_may_be_a_socket_or_a_pipe_under_any_of_its_names(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        os.symlink("/dev/stdout", f"{folder}/link")

        def socket_ends():
            return [end.detach() for end in socket.socketpair()]
        for name, ends in (("/dev/stdout", socket_ends), ("-", socket_ends), ("-", os.pipe),
                           ("link", socket_ends)):
            with self.subTest(name=name, ends=ends.__name__):
                ours, theirs = ends()
                cluster = Cluster(size=1, flags=["--audit-log", name])
                node = cluster.nodes[0]
                program, *flags = node.command()
                with open(node.log_path, "ab") as log:
                    node.process = subprocess.Popen([os.path.abspath(program), *flags],
                                                    stdout=theirs, stderr=log, cwd=folder)
                with open(ours, "rb") as stream, open(theirs, "wb") as shared, cluster:
                    node.write("k" * 4000, b"v")  # The line is longer than a pipe takes at once.
                    self.assertTrue(os.get_blocking(theirs))
                    shared.close()
                    self.assertEqual(node.stop(), 0)
                    lines = [json.loads(line) for line in stream]
                    self.assertIn("k" * 4000, [line.get("key") for line in lines])
                    self.assertEqual(lines[-1]["action"], "audit.stop")
                self.assertEqual(os.listdir(folder), ["link"])

    def test_settings_come_from_a_file_and_wrong_ones_end_the_start(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        with open(f"{folder}/cairn.toml", "w") as file:
            file.write(f'audit_log = "{folder}/no/audit.log"\naudit_on_failure = "continue"\n')
        kvd = Tools("--config", f"{folder}/cairn.toml", "--data-dir", f"{folder}/data",
                    "--http", f"127.0.0.1:{free_ports(1)[0]}")
        self.assertIn('audit_on_failure = "continue"', kvd.must(None, "--print-config",
                                                                program="kvd"))
        for flags, says in (([], "no/audit.log: No such file or directory"),
                            ([], "configuration: --audit-log: "),
                            (["--audit-on-failure", "ignore"], "must be refuse or continue")):
            ran = kvd.run(None, *flags, program="kvd")
            self.assertEqual(ran.returncode, 2)
            self.assertIn(says, ran.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
