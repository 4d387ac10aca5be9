"""kvd.exe as a console program: its arguments, its files, its stop, and what it refuses."""
import json
import os
import pathlib
import subprocess
import tempfile
import unittest

import certificates
from cluster import PATIENCE, free_ports, wait_until
from wine import WINDOWS_BIN, MixedCluster, run, windows_path, wine


def alone_with(*flags):
    cluster = MixedCluster()
    cluster.flags += flags
    return cluster


class Files(unittest.TestCase):
    def test_long_chinese_paths_come_from_flags_a_variable_and_a_file_and_stay_private(self):
        cluster = MixedCluster()
        node, folder = cluster.nodes[0], pathlib.Path(cluster.dir, *["我的 data é" + "x" * 140] * 2)
        folder.mkdir(parents=True)
        node.data_dir, token, audit = str(folder / "数据"), folder / "令牌", folder / "审计"
        (folder / "设置.toml").write_text(f"audit_log = '{windows_path(audit)}'\r\n")
        cluster.flags += ["--config", windows_path(folder / "设置.toml")]
        os.environ["CAIRN_ADMIN_TOKEN_TO"] = windows_path(token)
        self.addCleanup(os.environ.pop, "CAIRN_ADMIN_TOKEN_TO")
        cluster.wait_connected = lambda: None  # It would ask without a token.
        with cluster:
            wait_until(token.exists, 10, "the token is written")
            signed_in = {"Authorization": f"Bearer {token.read_text().strip()}"}
            self.assertEqual(node.put("key", b"value").status, 401)
            self.assertEqual(node.put("key", b"value", **signed_in).status, 200)
            self.assertEqual(node.stop(), 0)
            self.assertIn("数据", node.log_text())
            made = [token, audit, folder / "数据", *(folder / "数据").rglob("*")]
            self.assertGreater(len(made), 10)
            # Wine turns an access list into a mode, and gives the owner's rights to the group too.
            self.assertEqual([path for path in made if path.stat().st_mode & 0o007], [])
            usual = pathlib.Path(cluster.dir, "usual")
            run(["wine", "cmd", "/c", "mkdir", windows_path(usual)])
            self.assertNotEqual(usual.stat().st_mode & 0o007, 0, "the umask hides the difference")

    def test_the_audit_file_is_mended_rotated_and_followed(self):
        cluster = alone_with("--audit-file-bytes-max", "64KiB", "--audit-files-kept", "2")
        node, audit = cluster.nodes[0], pathlib.Path(cluster.dir, "audit")
        audit.write_text('{"torn')
        cluster.flags += ["--audit-log", windows_path(audit)]
        with cluster:
            node.write("first", b"v")
            wait_until(lambda: "first" in audit.read_text(), 10, "the put is recorded")
            self.assertEqual(audit.read_text().splitlines()[0], '{"torn')
            audit.rename(audit.with_name("moved"))
            keys = [f"key{number:03}" + "k" * 500 for number in range(400)]
            for key in keys:
                node.write(key, b"v")
            self.assertEqual(node.stop(), 0)
            names = ["audit.2", "audit.1", "audit"]
            self.assertCountEqual([path.name for path in audit.parent.glob("audit*")], names)
            text = b"".join(audit.with_name(name).read_bytes() for name in names)
            self.assertNotIn(b"\r", text)
            recorded = [line["key"] for line in map(json.loads, text.splitlines()) if "key" in line]
            self.assertGreater(len(set(recorded)), 50)
            recorded = list(dict.fromkeys(key[:6] for key in recorded))
            self.assertEqual(recorded, [key[:6] for key in keys[-len(recorded):]])

    def test_the_audit_log_goes_to_stdout(self):
        with alone_with("--audit-log", "-") as cluster:
            node = cluster.nodes[0]
            node.write("seen", b"v")
            wait_until(lambda: '"key":"seen"' in node.log_text(), 10, "the put is recorded")

    def test_tls_is_served(self):
        certificates.make_good_ones()
        cluster = alone_with("--tls-cert", windows_path(certificates.path("ours/node1.pem")),
                             "--tls-key", windows_path(certificates.path("ours/node1.key")),
                             "--tls-ca", windows_path(certificates.path("ours/ca.pem")))
        node = cluster.nodes[0]
        node.ready = lambda: "ready node=1" in node.log_text() or node.process.poll() is not None
        cluster.wait_connected = lambda: None  # It would ask without TLS.
        with cluster:
            ran = run(["curl", "--fail", "--noproxy", "*", "-X", "PUT", "-d", "v", "--cacert",
                       certificates.path("ours/ca.pem"),
                       f"https://{node.host}:{node.http_port}/v1/kv/key"])
            self.assertIn('"created":true', ran.stdout, ran.stderr)


class Shipping(unittest.TestCase):
    def logs(self, text, command, *flags):
        cluster = alone_with("--backup-ship", command, *flags)
        cluster.flags += ["--backup-dir", windows_path(f"{cluster.dir}/backups")]
        with cluster:
            node = cluster.nodes[0]
            wait_until(lambda: text in node.log_text(), 20, f"the log has: {text}")
            return node.log_text()

    def test_a_failure_is_logged_with_its_status_and_output(self):
        log = self.logs("ended with status 3", "echo no room for %1& exit 3")
        self.assertRegex(log, r"printed: no room for .+backups")

    def test_a_command_that_hangs_is_killed(self):
        self.logs("was killed after --backup-ship-timeout", "for /l %i in (1,0,2) do @rem %1",
                  "--backup-ship-timeout", "1s")


class Manners(unittest.TestCase):
    def test_closing_the_console_stops_it_cleanly_and_a_logoff_does_not(self):
        cluster = MixedCluster()
        node = cluster.nodes[0]
        line = subprocess.list2cmdline([windows_path(WINDOWS_BIN / "kvd.exe"), *node.command()[2:]])

        def start():
            with open(node.log_path, "ab") as log:
                node.process = subprocess.Popen(wine("close_console.exe", line), stdout=log,
                                                stderr=log, stdin=subprocess.PIPE)
        node.start = start
        with cluster:
            with node.process.stdin:
                os.write(node.process.stdin.fileno(), b"x")
                wait_until(lambda: "a user has logged off" in node.log_text(), 30, "the logoff")
                node.write("key", b"value")
            self.assertEqual(node.process.wait(timeout=30 * PATIENCE), 0, node.log_tail())

    def test_what_windows_lacks_is_refused_by_name_before_anything_is_made(self):
        for flags, said in (
                (["--audit-log", "syslog"], "--audit-log: Windows has no syslog"),
                (["--backup-dir", "b", "--backup-ship", 'copy "$1" c'], "write %1 for the file"),
                (["--data-dir", r"\\localhost\share\data"], "is on a network drive")):
            with self.subTest(flags), tempfile.TemporaryDirectory() as folder:
                ran = run(wine("kvd.exe", *flags), cwd=folder)
                self.assertEqual(ran.returncode, 2)
                self.assertIn(said, ran.stderr)
                self.assertEqual(os.listdir(folder), [])

    def test_a_second_kvd_gets_neither_the_directory_nor_the_port(self):
        with MixedCluster() as cluster:
            node = cluster.nodes[0]
            ran = run(node.command())
            self.assertEqual(ran.returncode, 1, ran.stderr)
            self.assertIn("is in use", ran.stderr)
            ran = run(wine("kvd.exe", "--data-dir", windows_path(node.data_dir), "--id", "1",
                           "--http", f"127.0.0.1:{free_ports(1)[0]}"))
            self.assertEqual(ran.returncode, 1, ran.stderr)
            self.assertIn("locked", ran.stderr)


if __name__ == "__main__":
    unittest.main()
