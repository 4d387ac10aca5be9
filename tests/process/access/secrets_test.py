"""Tokens and private keys are put where they do not belong, and must come back nowhere (hazard A4).

Each Cluster also searches its logs and data when it ends.
"""
import glob
import os
import resource
import shutil
import signal
import stat
import subprocess
import tempfile
import unittest

import canaries
from access import tls_test
from access.access_test import Tools, environment
from certificates import path
from cluster import BIN, Cluster, free_ports, wait_until
from access.tls_test import SecureCluster

setUpModule = tls_test.setUpModule


def private_key():
    with open(path("ours/node1.key")) as file:
        return file.read()


def cores_are_files_here():
    with open("/proc/sys/kernel/core_pattern") as file:
        pattern = file.read()
    unlimited = resource.getrlimit(resource.RLIMIT_CORE)[1] == resource.RLIM_INFINITY
    return pattern.startswith("core") and "/" not in pattern and unlimited


class Secrets(unittest.TestCase):
    def assert_clean(self, text):
        data = text if isinstance(text, bytes) else text.encode()
        self.assertEqual(canaries.secrets_in(data), [])

    def test_the_search_finds_what_is_planted(self):
        with self.assertRaises(AssertionError) as found, Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            token = Tools("--endpoints", f"127.0.0.1:{node.http_port}").init()
            node.put("key", private_key().encode(), Authorization=f"Bearer {token}")
            with open(node.log_path, "a") as log:
                log.write(token)
        self.assertRegex(str(found.exception), r"node1\.log has a token")
        self.assertRegex(str(found.exception), r"node1/wal/\S+ has a private key")

    def test_no_answer_log_or_metric_repeats_a_token(self):
        talkative = ["--log-level", "debug", "--slow-request", "1ms"]
        with SecureCluster(size=1, flags=talkative) as nodes:
            node = nodes.nodes[0]
            tools = Tools("--endpoints", node.url, "--ca", path("ours/ca.pem"))
            admin = tools.init()
            revoked = tools.person(admin, "ann", "read", "")
            tools.must(admin, "auth", "user", "remove", "ann")
            for target, fields in (("/v1/kv/k", {"Authorization": f"Bearer {revoked}"}),
                                   ("/v1/kv/k", {"Authorization": f"Bearer {admin}x"}),
                                   ("/v1/kv/k", {"Authorization": f"Basic {admin}"}),
                                   ("/v1/kv/k", {"Authorization": admin}),
                                   ("/v1/watch", {"Cookie": f"cairn_token={revoked}"}),
                                   (f"/v1/kv/k?token={admin}", {}),
                                   (f"/v1/kv/k?{admin}", {}),
                                   (f"/v1/auth/tokens/{admin}", {})):
                answer = node.ask("GET", target, headers=fields)
                self.assertGreaterEqual(answer.status, 400)
                self.assert_clean(str(answer.headers).encode() + answer.body)
            for target in ("/metrics", "/v1/node", "/v1/cluster", "/v1/debug/slow",
                           "/v1/auth/tokens", "/v1/auth/whoami"):
                answer = node.ask("GET", target, headers={"Authorization": f"Bearer {admin}"})
                self.assertEqual(answer.status, 200, target)
                self.assert_clean(answer.body)
            tools.must(admin, "backup", os.path.join(nodes.dir, "backup.cairn"))

            for secret in (admin, private_key()):
                for words in ([secret], ["--token-file", secret, "status"],
                              ["--cert", path("ours/ada.pem"), f"--key={secret}", "status"],
                              ["--timeout", secret, "status"], [f"--tokn={secret}", "status"],
                              ["auth", "token", "revoke", secret]):
                    ran = tools.run(admin, *words)
                    self.assertNotEqual(ran.returncode, 0)
                    self.assert_clean(ran.stdout + ran.stderr)

    def test_kvd_repeats_no_key_that_was_given_for_its_file(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        kvd = Tools("--data-dir", folder, "--http", f"127.0.0.1:{free_ports(1)[0]}",
                    "--tls-cert", path("ours/node1.pem"))
        shown = kvd.must(None, "--print-config", program="kvd", CAIRN_TLS_KEY=private_key())
        self.assertIn("[secret]", shown)
        self.assert_clean(shown)
        for words in ([f"--tls-key={private_key()}"], ["--config", path("ours/node1.key")],
                      [private_key()]):
            self.assertEqual(kvd.run(None, *words, program="kvd").returncode, 2)
        self.assertIn("where the name of its file belongs", kvd.said)
        self.assert_clean(kvd.said)

    def run_kvd(self, folder, *flags):
        """Starts a node whose key is a systemd credential, and returns it with its tools."""
        credentials = self.enterContext(tempfile.TemporaryDirectory())
        for stem in ("node1.key", "ada.pem", "ada.key"):
            shutil.copy(path(f"ours/{stem}"), credentials)
        address = f"127.0.0.1:{free_ports(1)[0]}"
        kvd = self.enterContext(subprocess.Popen(
            [os.path.abspath(os.path.join(BIN, "kvd")), "--http", address, "--memory", "32MiB",
             "--tls-cert", path("ours/node1.pem"), "--tls-key", "node1.key",
             "--tls-ca", path("ours/ca.pem"), "--require-client-cert", *flags],
            cwd=folder, env=environment(CREDENTIALS_DIRECTORY=credentials),
            preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_CORE, (
                resource.getrlimit(resource.RLIMIT_CORE)[1],) * 2)))
        self.addCleanup(kvd.kill)
        tools = Tools("--endpoints", f"https://{address}", "--ca", path("ours/ca.pem"))
        token = wait_until(lambda: tools.run(None, "--cert", "ada.pem", "auth", "init",
                                             CREDENTIALS_DIRECTORY=credentials).stdout.strip(),
                           10, "a node that has its key from a credential")
        tools.must(token, "--cert", path("ours/ada.pem"), "put", "k", "v")
        return kvd

    def test_a_crash_leaves_no_core(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        kvd = self.run_kvd(folder)
        with open(f"/proc/{kvd.pid}/coredump_filter") as dumped:
            self.assertEqual(int(dumped.read(), 16), 0)
        self.assertLessEqual(resource.prlimit(kvd.pid, resource.RLIMIT_CORE)[0], 1)
        if cores_are_files_here():
            kvd.send_signal(signal.SIGQUIT)
            self.assertEqual(kvd.wait(60), -signal.SIGQUIT)
            self.assertEqual(glob.glob(f"{folder}/core*"), [])

    @unittest.skipIf(not cores_are_files_here() or "CAIRN_SANITIZE" in os.environ,
                     "cores go to a service here, or are too large")
    def test_a_core_that_was_asked_for_does_hold_secrets(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        kvd = self.run_kvd(folder, "--core-dumps")
        kvd.send_signal(signal.SIGQUIT)
        kvd.wait(60)
        with self.assertRaisesRegex(AssertionError, r"/core\S* has"):
            shutil.rmtree(folder)
        for core in glob.glob(f"{folder}/core*"):
            os.remove(core)

    def test_data_directory_that_exists_keeps_its_mode_and_holds_only_private_files(self):
        """Hazard A9."""
        folder = self.enterContext(tempfile.TemporaryDirectory())
        data = os.path.join(folder, "cairn-data")
        os.mkdir(data)
        os.chmod(data, 0o755)
        kvd = self.run_kvd(folder, "--audit-log", "cairn-data/audit.log")
        kvd.terminate()
        self.assertEqual(kvd.wait(60), 0)
        self.assertEqual(stat.S_IMODE(os.stat(data).st_mode), 0o755)
        names = glob.glob(f"{data}/**/*", recursive=True)
        self.assertIn(f"{data}/audit.log", names)
        for name in names:
            self.assertEqual(stat.S_IMODE(os.stat(name).st_mode) & 0o077, 0, name)
        self.assertEqual(canaries.leaks_in(data), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
