"""Settings that change while nodes run: their files, SIGHUP, and kvctl config."""
import concurrent.futures
import json
import os
import pathlib
import signal
import subprocess
import tempfile
import unittest

from cluster import BIN, Cluster, wait_until
from events import Watch


def kvd(*flags, **variables):
    return subprocess.run([os.path.join(BIN, "kvd"), *flags], capture_output=True, text=True,
                          timeout=60, env=os.environ | variables)


def must(cluster, *words, node=None):
    status, out, said = cluster.kvctl(*words, node=node)
    assert status == 0, (words, said)
    return out.strip()


def change(node, **values):
    """Sets values, again if an election comes between. Returns the version."""
    body = json.dumps({"set": [{"name": name, "value": value} for name, value in values.items()]})

    def changed():
        answer = node.ask("POST", "/v1/config", body)
        assert answer.status in (200, 503) or answer.is_transient(), answer.body
        return answer.status == 200 and answer.json()["versions"][0]["version"]
    return wait_until(changed, 10, "the settings change")


def await_line(node, words, after=0):
    wait_until(lambda: words in node.log_text()[after:], 10, f"node {node.id} logs: {words}")


def await_put(node, size, status):
    wait_until(lambda: node.put("k", b"v" * size).status == status, 10,
               f"node {node.id} answers {status} to {size} bytes")


class Files(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.base, self.site = (pathlib.Path(folder.name, name) for name in ("base", "si,te"))
        self.base.write_text('timeout = "7s"\nvalue_bytes_max = 100\n')
        self.site.write_text('timeout = "8s"\n')
        self.flags = ["--config", str(self.base), "--config", str(self.site)]

    def reload(self, node, text, last_words="reload: done"):
        seen = len(node.log_text())
        self.site.write_text(text)
        node.kill(signal.SIGHUP)
        await_line(node, last_words, seen)
        return node.log_text()[seen:]

    def test_a_variable_that_overrides_a_file_is_named_with_it(self):
        self.site.write_text('backup_dir = "b"\nbackup_ship = "send --password one"\n')
        said = kvd(*self.flags, "--check-config", CAIRN_TIMEOUT="9s",
                   CAIRN_BACKUP_SHIP="send --password two").stderr
        self.assertIn(f'CAIRN_TIMEOUT = "9s" overrides {self.base}:1: timeout = "7s"', said)
        self.assertIn("CAIRN_BACKUP_SHIP overrides", said)
        self.assertNotIn("password", said)
        self.assertEqual(kvd(*self.flags, "--check-config", CAIRN_TIMEOUT="7000ms").stderr, "")

    def test_the_fallback_directory_gives_way_to_a_file_unless_it_holds_a_store(self):
        def check(fallback, wanted, *flags, warns=False, **variables):
            ran = kvd("--print-config", *flags, CAIRN_FALLBACK_DATA_DIR=fallback, **variables)
            self.assertIn(f'data_dir = "{wanted}"', ran.stdout)
            self.assertEqual("holds a store" in ran.stderr, warns, ran.stderr)
        self.site.write_text('data_dir = "mounted"\n')
        empty = str(self.site.parent)
        check(empty, empty)
        check(empty, "mounted", *self.flags)
        with Cluster(1) as cluster:
            used = cluster.nodes[0].data_dir
            check(used, used, *self.flags, warns=True)
            check(used, "flag", *self.flags, "--data-dir", "flag")
            check(used, "variable", *self.flags, CAIRN_DATA_DIR="variable")

    def test_a_setting_without_its_switch_is_warned_of(self):
        for setting, switch in (("--client-idle-timeout=1m", "--client=127.0.0.1:7001"),
                                ("--trace-sample=5%", "--otlp-endpoint=http://127.0.0.1:4318"),
                                ("--audit-skip-reads", "--audit-log=-"),
                                ("--history-bytes-max=16MiB", "--history=1h")):
            self.assertRegex(kvd("--check-config", setting).stderr,
                             f"{setting.split('=')[0]} has no effect .*{switch.split('=')[0]}")
            self.assertEqual(kvd("--check-config", setting, switch).stderr, "")
        self.site.write_text(kvd("--print-config", "--memory", "32MiB").stdout)
        self.assertEqual(kvd(*self.flags, "--check-config").stderr, "")

    def test_a_setting_takes_effect_or_the_log_names_what_in_the_cluster_prevents_it(self):
        with Cluster(1, flags=["--history-bytes-max", "16MiB", "--user-leases-max", "5",
                               "--timeout", "7s"]) as cluster:
            node = cluster.nodes[0]
            await_line(node, "--user-leases-max has no effect until access control is on")
            self.assertEqual(node.ask("PUT", "/v1/history", '{"serves_etcd":true}').status, 200)
            wait_until(lambda: int(node.ask("GET", "/v1/history").json()["bytes_max"]) == 16 << 20,
                       5, "the history of etcd mode has the limit")
            self.assertEqual(node.ask("PUT", "/v1/history", '{"bytes_max":33554432}').status, 200)
            change(node, timeout="9s")
            node.stop()
            cluster.start()
            await_line(node, "--history-bytes-max has no effect, because another value was set")
            await_line(node, "--timeout has no effect: the cluster's value holds")

    def test_without_create_if_missing_only_a_node_that_has_data_starts(self):
        self.site.write_text("create_if_missing = false\n")
        data = self.base.with_name("data")
        for flags in (self.flags, ["--create-if-missing=false"]):
            refused = kvd(*flags, "--data-dir", str(data))
            self.assertEqual(refused.returncode, 2, refused.stderr)
            self.assertIn("holds no store", refused.stderr)
            self.assertFalse(data.exists())
        with Cluster(size=1) as cluster:
            self.assertEqual(cluster.nodes[0].stop(), 0)
            cluster.flags = self.flags
            cluster.start()

    def test_a_node_whose_volume_is_not_mounted_makes_no_path(self):
        volume = self.base.with_name("volume")
        self.site.write_text("create_if_missing = true\n")  # as --print-config writes it
        flags = [*self.flags, "--data-dir", str(volume / "data")]
        self.assertIn("kvd would not start", kvd(*flags, "--check-config").stderr)
        refused = kvd(*flags)
        self.assertEqual(refused.returncode, 1, refused.stderr)
        self.assertIn("mount its volume", refused.stderr)
        self.assertFalse(volume.exists())
        self.assertNotIn("would not", kvd(*flags, "--check-config", "--create-if-missing").stderr)
        volume.mkdir()
        self.assertNotIn("would not", kvd(*flags, "--check-config").stderr)

    def test_a_node_writes_nothing_into_a_directory_that_has_taken_its_path(self):
        with Cluster(size=1) as cluster:
            node = cluster.nodes[0]
            change(node, timeout="9s")
            data = pathlib.Path(node.data_dir)
            wait_until((data / "cluster-settings.toml").exists, 10, "it saves the settings")
            data.rename(data.with_name("moved"))
            data.mkdir()
            node.stop()
            self.assertEqual(list(data.iterdir()), [])

    def test_on_one_core_a_node_says_that_it_does_not_poll_unless_it_was_told_not_to(self):
        for flags, says in (([], True), (["--busy-poll=false"], False)):
            cluster = Cluster(1, flags)
            cluster.limit_files = lambda: os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
            with cluster:
                node = cluster.nodes[0]
                self.assertEqual(node.metric("cairn_loop_polls_total"), 0)
                self.assertEqual(node.stop(), 0)
                self.assertEqual("busy polling is off" in node.log_text(), says)

    def test_a_later_file_wins_and_a_check_starts_nothing(self):
        printed = kvd(*self.flags, "--print-config").stdout
        self.assertIn(f'timeout = "8s"  # {self.site}:1', printed)
        self.assertIn(f'value_bytes_max = "100"  # {self.base}:2', printed)
        data = self.base.with_name("data")
        for text, status, words in ((printed, 0, ""), ('timeout = "soon"', 2, "si,te:1: timeout"),
                                    ('heartbeat = "1s"', 2, "4 heartbeats"),
                                    ('backup_every = "1h"', 2, "--backup-dir")):
            self.site.write_text(text)
            checked = kvd(*self.flags, "--data-dir", str(data), "--check-config")
            self.assertEqual(checked.returncode, status, checked.stderr)
            self.assertIn(words, checked.stderr)
        self.assertFalse(data.exists())

    def test_an_error_names_flags_and_not_the_options_of_the_library(self):
        self.site.write_text('zone = "a b"')
        for flags, words in (
                (["--id", "1", "--cluster", "1=127.0.0.1:9"], "--peer: is needed with --cluster"),
                (["--election-timeout", "60ms"], "error: --election-timeout: must be at least"),
                (["--require-client-cert"], "error: --require-client-cert: needs TLS"),
                (["--client", "0.0.0.0:9"], "--client listens beyond loopback without TLS: "
                                            "set --insecure"),
                (["--config", str(self.site)], f"error: {self.site}:1"),
                (["--memory", "2G"], "the units are B, kB, MB, GB, TB, KiB, MiB, GiB and TiB")):
            self.assertIn(words, kvd(*flags, "--check-config").stderr)

    def test_status_and_a_metric_show_what_makes_a_node_refuse_or_fail_to_start(self):
        with Cluster(1, self.flags) as cluster:
            node = cluster.nodes[0]

            def expect_notice(words):
                wait_until(lambda: node.metric("cairn_warnings") == bool(words), 10, "the metric")
                status, out, _ = cluster.kvctl("status")
                self.assertEqual(status, 0, out)
                self.assertIn(words, out)
            self.reload(node, "timeout = 1s", "no setting was changed")
            expect_notice("and so will its next start")
            self.reload(node, "")
            expect_notice("")
            self.reload(node, "idempotency_keys_max = 0")
            expect_notice("refuses every write with an idempotency key")

    def test_sighup_applies_what_it_can_and_a_bad_file_changes_nothing(self):
        with Cluster(1, self.flags) as cluster:
            node = cluster.nodes[0]
            await_put(node, 500, 413)
            must(cluster, "log-level", "debug")
            said = self.reload(node, 'value_bytes_max = 1000\nheartbeat = "60ms"')
            self.assertIn('value_bytes_max changed from "100" to "1000"', said)
            self.assertIn('timeout changed from "8s" to "7s"', said)
            self.assertIn("heartbeat needs a restart", said)
            await_put(node, 500, 200)
            self.assertEqual(node.ask("GET", "/v1/node/log-level").json()["level"], "debug")

            said = self.reload(node, "value_bytes_max = 10\ntimeuot = 1", "no setting was changed")
            self.assertIn("si,te:2: unknown key timeuot", said)
            await_put(node, 500, 200)

            change(node, value_bytes_max="600")
            self.assertIn("the cluster's value of value_bytes_max holds", self.reload(node, ""))
            await_put(node, 500, 200)
            must(cluster, "config", "unset", "value_bytes_max")
            await_put(node, 500, 413)

            self.reload(node, "address_requests_per_second = 1")
            wait_until(lambda: b"requests a second" in node.get("k").body, 10, "a limit holds")
            self.reload(node, 'history = "1h"')
            self.assertEqual({node.get("k").status for _ in range(20)}, {200})
            self.assertEqual(node.ask("GET", "/v1/history").json()["window"], 3600)


class Replicated(unittest.TestCase):
    def test_nodes_that_were_down_or_join_later_follow(self):
        with Cluster(3) as cluster:
            one, two, three = cluster.nodes
            change(one, log_level="debug")
            three.kill()
            change(two, value_bytes_max="100")
            cluster.start()
            late = cluster.add_node()  # One of the four has no replica of the partition.
            must(cluster, "member", "add", f"4={late.peer}", "--wait")
            for node in cluster.nodes:
                await_put(node, 500, 413)
                self.assertEqual(node.ask("GET", "/v1/node/log-level").json()["level"], "debug")
            names = ("user_leases_max", "user_locks_max", "user_sessions_max", "backup_keep")
            with concurrent.futures.ThreadPoolExecutor() as pool:
                list(pool.map(lambda node, name: change(node, **{name: "9"}), cluster.nodes, names))
            present, = late.ask("GET", "/v1/config").json()["versions"]
            self.assertEqual((present["version"], len(present["values"])), (6, 6))
            self.assertEqual(must(cluster, "config", "rollback", "1", "--output", "raw"), "7")
            for node in cluster.nodes:
                await_put(node, 500, 200)
            self.assertEqual(one.stop(), 0)
            self.assertIn('log_level = "debug"  # cluster',
                          kvd("--data-dir", one.data_dir, "--print-config").stdout)

    def test_values_are_checked_and_versions_name_their_author(self):
        with Cluster(1) as cluster:
            change(cluster.nodes[0], slow_request="1s")
            for words, refusal in (("set slow_requests 1s", "did you mean slow_request"),
                                   ("set timeout 9s slow_request soon", "not a duration"),
                                   ("set backup_keep 0", "out of range"),
                                   ("set log_level loud", "is not debug"),
                                   ("set exempt_addresses here", "not an IP address"),
                                   ("set heartbeat 60ms", "needs a restart"),
                                   ("set partitions 3", "kvctl partitions N"),
                                   ("set backup_ship true", "one machine"),
                                   ("set timeout 1s timeout 2s", "only once"),
                                   ("unset nothing", "unknown"), ("rollback 9", "no such version")):
                status, _, said = cluster.kvctl("config", *words.split())
                self.assertNotEqual(status, 0, words)
                self.assertIn(refusal, said)
            admin = ("--token", cluster.nodes[0].ask("POST", "/v1/auth/init").json()["token"],
                     "--output", "raw")
            self.assertEqual(cluster.nodes[0].ask("GET", "/v1/config").status, 401)
            for _ in range(2):
                self.assertEqual(must(cluster, "config", "set", "slow_request", "2s", *admin), "2")
            must(cluster, "config", "rollback", *admin)
            self.assertEqual(must(cluster, "config", "get", "slow_request", *admin), "1s")
            self.assertRegex(must(cluster, "config", "history", *admin),
                             r"^1\t20\S+Z\t127.0.0.1\tslow_request = 1s\n"
                             r"2\t20\S+Z\tadmin\tslow_request = 2s\n3\t.*= 1s$")

    def test_a_rollback_keeps_the_history_and_a_schedule_without_a_folder_is_told(self):
        with Cluster(1) as cluster:
            must(cluster, "config", "set", "history", "2h", "backup_every", "1h")
            self.assertIn("give them a backup_dir", cluster.kvctl("status")[1])
            must(cluster, "config", "rollback")
            self.assertEqual(cluster.nodes[0].ask("GET", "/v1/history").json()["window"], 7200)
            self.assertNotIn("backup_dir", cluster.kvctl("status")[1])

    def test_retention_changes_and_versions_are_bounded(self):
        with Cluster(1, ["--partitions", "2"]) as cluster:
            node = cluster.nodes[0]
            must(cluster, "history", "10m")
            self.assertIn({"name": "history", "value": "10m", "source": "stored"},
                          node.ask("GET", "/v1/config").json()["settings"])
            for values, window in (({"history_bytes_max": "64MiB"}, 600), ({"history": "1h"}, 3600),
                                   ({"history": "0"}, 0)):
                change(node, **values)
                self.assertEqual(node.ask("GET", "/v1/history").json()["window"], window)
            node.write("k", b"1")
            after = node.get("k").json()["mod_revision"]
            node.write("k", b"2")

            def compacted():
                with Watch(node.http_port, f"key=k&after={after}") as watch:
                    return watch.next().name == "compacted"
            self.assertFalse(compacted())
            change(node, watch_window="1s")
            for number in range(1, 101):
                change(node, backup_keep=str(number))
            wait_until(compacted, 10, "the events are dropped")
            node.kill()
            cluster.start()
            versions = node.ask("GET", "/v1/config/history").json()["versions"]
            self.assertEqual([one["version"] for one in versions], list(range(104, 4, -1)))
            node.stop()
            must(cluster, "verify", node.data_dir, node=node)


if __name__ == "__main__":
    unittest.main(verbosity=2)
