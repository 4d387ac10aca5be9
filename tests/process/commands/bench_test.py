#!/usr/bin/env python3
"""kvbench with nodes of its own: it harms them while it measures, and gives a verdict."""

import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import unittest

from cluster import BIN, PATIENCE, Cluster, free_ports, wait_until

KVBENCH = os.path.join(BIN, "kvbench")


def nodes_under(folder):
    """The command lines of processes whose data is there."""
    found = []
    for entry in pathlib.Path("/proc").iterdir():
        if entry.name.isdigit():
            try:
                words = (entry / "cmdline").read_bytes()
            except OSError:
                continue
            if str(folder).encode() in words and b"--data-dir" in words:
                found.append(words)
    return found


class BenchTest(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.TemporaryDirectory(prefix="cairn-bench-")
        self.addCleanup(self.folder.cleanup)
        self.environment = {**os.environ, "TMPDIR": self.folder.name}

    def left_behind(self):
        return nodes_under(self.folder.name) + os.listdir(self.folder.name)

    def bench(self, *arguments, status=0):
        done = subprocess.run([KVBENCH, "--output", "json", *arguments], capture_output=True,
                              env=self.environment, timeout=120 * PATIENCE)
        self.assertEqual(done.returncode, status, done.stderr.decode()[-3000:])
        self.assertEqual(self.left_behind(), [])
        return json.loads(done.stdout)

    def test_chaos_and_verdict(self):
        report = self.bench(
            "--cluster", "3", "--workload", "mixed", "--keys", "300", "--clients", "16",
            "--duration", "11s", "--warmup", "0", "--check", "linearizable", "--verify",
            "--chaos", "kill-leader@1s:1500ms,cut@5s:1500ms,stall@8s:1s",
            "--slo", f"gap<{4 * PATIENCE:g}s,rate>{50 / PATIENCE:g},linearizable,verified")
        self.assertTrue(all(clause["met"] for clause in report["slo"]), report["slo"])
        self.assertGreater(report["check"]["operations"], 500 / PATIENCE)
        self.assertEqual(report["verify"], {"keys": 300, "lost": 0, "unreadable": 0,
                                            "one_key_in": 1})
        harm = [mark["text"].split(" ", 2)[2] for mark in report["marks"]
                if mark["kind"] == "chaos"]
        self.assertEqual(harm, ["killed", "started again", "cut off", "connected again", "stopped",
                                "goes on"])
        self.assertIn("leader", {mark["kind"] for mark in report["marks"]})
        # Three times nobody led for a while.
        self.assertGreater(report["longest_write_gap"]["ms"], 20)
        self.assertEqual({stage["stage"] for stage in report["stages"]} & {"loop", "log"},
                         {"loop", "log"})

    def test_its_nodes_take_only_tuning_from_the_environment(self):
        folder = self.folder.name
        self.environment |= {
            "CAIRN_CONFIG": f"{folder}/real.toml", "CAIRN_BACKUP_DIR": f"{folder}/backups",
            "CAIRN_BACKUP_EVERY": "1s", "CAIRN_TOKEN_FILE": f"{folder}/token",
            "CAIRN_ENDPOINTS": f"embedded:{folder}/real", "CAIRN_VALUE_BYTES_MAX": "100"}
        report = self.bench("--cluster", "1", "--no-load", "--warmup", "0", "--ops", "5", status=1)
        self.assertEqual(report["errors_by_code"], {"too_large": 5})

    def test_all_that_start_nodes_drop_the_same_variables(self):
        root = pathlib.Path(__file__).resolve().parents[3]
        usage = subprocess.check_output([os.path.join(BIN, "kvd"), "--help"], text=True)
        kinds = {"CAIRN_" + flag.upper().replace("-", "_"): kind
                 for flag, kind in re.findall(r"(?m)^  --([a-z0-9-]+) ?(\S*)", usage)}

        def names_said_by(*command):
            return set(re.findall(r"CAIRN_\w+", subprocess.run(
                command, env=dict.fromkeys(kinds, "1"), cwd=root / "tools/demos", text=True,
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout))
        kept = set(kinds) - names_said_by(os.path.abspath(KVBENCH), "--cluster", "1", "--ops", "0")
        self.assertLessEqual({kinds[name].partition("|")[0] for name in kept},
                             {"", "N", "SIZE", "TIME", "PPM", "FORMAT", "LEVEL"})
        self.assertEqual(kept, names_said_by(sys.executable, "-Bc",
                                             "import nodes, os; print(*os.environ)"))
        script = subprocess.check_output(["grep", "-rhA9", "^drop_deployment_variables() {",
                                          root / "tools"], text=True).partition("\n}")[0]
        self.assertEqual(kept, names_said_by("bash", "-c",
                                             script + "\n}; drop_deployment_variables; env"))

    def test_native_clients_use_the_connections_that_are_asked_for(self):
        address = f"127.0.0.1:{free_ports(1)[0]}"
        with Cluster(1, flags=["--client", address]):
            for flags, count in (((), 1), (("--connections", "5"), 5)):
                report = self.bench("--endpoints", f"cairn://{address}", "--keys", "100",
                                    "--warmup", "0", "--ops", "500", *flags)
                self.assertEqual(report["applied"]["connections"], count)

    @unittest.skipIf(os.environ.get("CAIRN_SANITIZE"), "a sanitizer takes memory of its own")
    def test_uploads_fit_the_least_memory_and_so_does_the_largest_batch(self):
        with Cluster(1, flags=["--memory", "32MiB", "--timeout", "1m"]) as cluster:
            node = cluster.nodes[0]
            self.bench("--endpoints", f"{node.host}:{node.http_port}", "--no-load", "--warmup", "0",
                       "--value-size", "1M", "--clients", "48", "--ops", "300",
                       "--slo", "errors<300")
            status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
            peak, mapped = map(int, re.findall(r"(?:VmHWM|RssFile):\s*(\d+)", status))
            self.assertLess(peak - mapped, 128 << 10)
            puts = [{"put": str(i), "value_base64": "AAAA" * 349_000} for i in range(8)]
            answer = node.ask("POST", "/v1/txn", json.dumps({"then": puts}), timeout=60)
            self.assertEqual(answer.status, 200, answer.body)

    def test_a_link_has_its_round_trip_and_its_rate(self):
        puts = ("--cluster", "3", "--workload", "put", "--keys", "10", "--no-load", "--warmup", "0")
        far = self.bench(*puts, "--link", "40ms", "--clients", "1", "--ops", "10")
        self.assertGreater(far["latency_us"]["p50"], 39_000)
        thin = self.bench(*puts, "--link-rate", "8Mbit", "--value-size", "100000", "--clients", "2",
                          "--ops", "10")
        self.assertLess(thin["ops_per_second"], 12)

    def test_transfers_across_partitions_stay_serializable_under_chaos(self):
        report = self.bench(
            "--cluster", "3", "--node-flags", "--partitions 8", "--workload", "txn",
            "--keys", "100", "--clients", "8", "--duration", "6s", "--warmup", "0",
            "--check", "serializable", "--chaos", "kill-leader@1s:1s,cut@3s:1s,stall@5s:500ms",
            "--slo", "rate>1")
        self.assertTrue(report["check"]["serializable"], report["check"])
        self.assertGreater(report["check"]["operations"], 0)

    def test_a_queue_keeps_its_jobs_through_a_kill_which_the_failures_name(self):
        report = self.bench(
            "--cluster", "3", "--workload", "queue", "--keys", "50", "--clients", "12", "--verify",
            "--duration", "3s", "--warmup", "0", "--chaos", "kill-leader@1s:1s", status=1)
        self.assertEqual(report["errors_by_fault"], {"kill-leader@1s:1s": report["errors"]})
        named = f"; {report['errors']} during the fault kill-leader@1s:1s"
        self.assertIn(named, report["failure"])
        self.assertIn(named, "".join(report["warnings"]))
        done = report["ops"] - report["errors"]
        self.assertEqual(report["verify"], {"keys": 50, "lost": 0, "unreadable": 0, "one_key_in": 1,
                                            "finished": done, "repeated": 0, "claimed_twice": 0})
        shares = report["jobs_by_endpoint"]
        self.assertEqual((len(shares), sum(shares), all(shares)), (3, done, True))

    def test_clients_of_an_embedded_queue_wait_for_too_few_jobs(self):
        with tempfile.TemporaryDirectory() as store:
            report = self.bench("--endpoints", f"embedded:{store}", "--workload", "queue", "--keys",
                                "3", "--clients", "4", "--ops", "40", "--warmup", "0", "--verify")
        self.assertEqual(report["verify"]["finished"], 40)

    def test_transfers_span_partitions_unless_they_are_tagged(self):
        patient = ["--timeout", f"{10 * PATIENCE:.0f}s"]
        with Cluster(1, ["--partitions", "8", "--timeout", f"{5 * PATIENCE:.0f}s"]) as cluster:
            node, = cluster.nodes
            for flags in (["--tagged"], []):
                self.bench("--endpoints", f"http://{node.host}:{node.http_port}", "--workload",
                           "txn", "--keys", "100", "--ops", "100", "--warmup", "0", *patient,
                           *flags)
                self.assertEqual(node.metric("cairn_txn_coordinated_total") == 0, bool(flags))

    def test_it_stays_below_its_prefix_and_cleans_up_only_its_own_keys(self):
        prefix, native = "my bench%/é/", f"127.0.0.1:{free_ports(1)[0]}"
        theirs = sorted(["k000000000000001", prefix, prefix + "k1", prefix + "tx/x", "z"])
        with Cluster(1, ["--client", native]) as cluster:
            node, = cluster.nodes
            http = f"http://{node.host}:{node.http_port}"
            small = ("--prefix", prefix, "--keys", "20", "--clients", "4", "--threads", "2")

            def items():
                listed = node.ask("GET", "/v1/kv?limit=1000").json()["items"]
                return {item["key"]: item["value"] for item in listed}
            for key in theirs:
                node.write(key, "mine")
            for target in (http, f"cairn://{native}"):
                for work in (["get"], ["ycsb-e", "--verify"], ["queue", "--verify"],
                             ["txn", "--check", "serializable"]):
                    with self.subTest(target=target, work=work):
                        self.bench("--endpoints", target, *small, "--ops", "60", "--warmup", "50ms",
                                   "--cleanup", "--workload", *work)
                        self.assertEqual(items(), dict.fromkeys(theirs, "mine"))
            process = self.enterContext(subprocess.Popen(
                [KVBENCH, "--endpoints", http, *small, "--cleanup", "--duration", "10m"],
                stderr=subprocess.DEVNULL, env=self.environment))
            self.addCleanup(process.kill)
            wait_until(lambda: prefix + "k000000000000019" in items(), 20, "the keys are loaded")
            process.send_signal(signal.SIGINT)
            self.assertEqual(process.wait(20 * PATIENCE), 128 + signal.SIGINT)
            self.assertEqual(items(), dict.fromkeys(theirs, "mine"))

    def test_every_interface_refuses_keys_of_others_and_takes_its_own(self):
        native = f"127.0.0.1:{free_ports(1)[0]}"
        with Cluster(1, ["--client", native]) as cluster:
            node, = cluster.nodes
            node.write("b/k00000000000001", "shorter than its names")
            for target, workload, key in (
                    (f"http://{node.host}:{node.http_port}", "put", "b/k000000000000019"),
                    (f"cairn://{native}", "txn", "b/tx/k000000000019")):
                command = [KVBENCH, "--endpoints", target, "--prefix", "b/", "--keys", "20",
                           "--ops", "20", "--clients", "2", "--warmup", "0", "--workload", workload]
                for _ in range(2):
                    self.bench(*command[1:])
                node.write(key, "mine")
                done = subprocess.run([*command, "--cleanup"], capture_output=True, text=True,
                                      timeout=60 * PATIENCE)
                self.assertEqual(done.returncode, 2, done.stderr)
                self.assertEqual(node.get(key).json()["value"], "mine")

    def test_a_lost_native_server_ends_the_run_and_is_named(self):
        native = f"127.0.0.1:{free_ports(1)[0]}"
        with Cluster(1, ["--client", native]) as cluster:
            process = self.enterContext(subprocess.Popen(
                [KVBENCH, "--endpoints", f"cairn://{native}", "--keys", "10", "--clients", "2",
                 "--workload", "mixed", "--rate", "100", "--duration", "10m", "--warmup", "0",
                 "--timeout", f"{500 * PATIENCE:.0f}ms", "--output", "json"],
                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
            self.addCleanup(process.kill)
            self.assertTrue(any(line.startswith("run ") for line in process.stderr))
            cluster.nodes[0].kill()
            report = json.loads(process.communicate(timeout=10 * PATIENCE)[0])
        self.assertEqual((process.returncode, report["cut_short"]), (3, True))
        self.assertIn(f"cairn://{native}: the connection is lost", report["failure"])
        self.assertNotIn("no_leader", report["errors_by_code"])

    def test_without_a_load_it_cleans_up_only_what_it_inserts(self):
        with Cluster(1) as cluster:
            node, = cluster.nodes
            node.write("b/k000000000000003", "mine")
            for workload in ("get", "ycsb-d"):
                self.bench("--endpoints", f"http://{node.host}:{node.http_port}", "--prefix", "b/",
                           "--keys", "20", "--clients", "2", "--ops", "200", "--warmup", "0",
                           "--cleanup", "--no-load", "--workload", workload)
                left = node.ask("GET", "/v1/kv").json()["items"]
                self.assertEqual([item["key"] for item in left], ["b/k000000000000003"])

    def test_it_cleans_up_after_a_hangup(self):
        with Cluster(1) as cluster:
            node, = cluster.nodes
            process = self.enterContext(subprocess.Popen(
                [KVBENCH, "--endpoints", f"http://{node.host}:{node.http_port}", "--prefix", "b/",
                 "--keys", "20", "--clients", "2", "--cleanup", "--duration", "10m"],
                stderr=subprocess.PIPE, env=self.environment,
                preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL)))
            self.addCleanup(process.kill)
            wait_until(lambda: node.get("b/k000000000000019").status == 200, 20, "the load")
            process.send_signal(signal.SIGHUP)
            self.assertTrue(any(b"cleaning up" in line for line in process.stderr))
            process.send_signal(signal.SIGHUP)  # as from a shell and then from its terminal
            self.assertEqual(process.wait(20 * PATIENCE), 128 + signal.SIGHUP)
            self.assertEqual(node.ask("GET", "/v1/kv").json()["items"], [])

    def test_clause_not_met_is_status_1(self):
        self.bench("--cluster", "1", "--keys", "50", "--duration", "500ms", "--warmup", "0",
                   "--slo", "p50<1us", status=1)

    def test_told_to_stop_it_leaves_nothing_behind(self):
        process = subprocess.Popen([KVBENCH, "--cluster", "3", "--keys", "50", "--duration", "60s"],
                                   stderr=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                   env=self.environment)
        wait_until(lambda: len(nodes_under(self.folder.name)) == 3, 20, "three nodes")
        process.send_signal(signal.SIGTERM)
        self.assertEqual(process.wait(20 * PATIENCE), 128 + signal.SIGTERM)
        self.assertEqual(self.left_behind(), [])

    def test_ctrl_c_at_a_terminal_reaches_no_node_and_leaves_a_result(self):
        process = self.enterContext(subprocess.Popen(
            [KVBENCH, "--cluster", "1", "--keys", "20", "--clients", "1", "--duration", "10m",
             "--warmup", "0", "--output", "json"], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            env=self.environment, start_new_session=True))
        self.addCleanup(process.kill)
        self.assertTrue(any(line.startswith(b"run ") for line in process.stderr))
        os.killpg(process.pid, signal.SIGINT)
        report = json.loads(process.communicate(timeout=20 * PATIENCE)[0])
        self.assertEqual(process.returncode, 128 + signal.SIGINT)
        self.assertEqual((report["cut_short"], report["errors"]), (True, 0))
        last = report["servers"][0]["series"][-1]
        self.assertGreater(last["log_written_bytes"], 256 * report["ops"])
        self.assertLessEqual({"memory_bytes", "database_bytes"}, set(last))
        self.assertEqual(self.left_behind(), [])

    def test_a_fill_reaches_an_embedded_store(self):
        with tempfile.TemporaryDirectory() as store:
            report = self.bench("--endpoints", f"embedded:{store}", "--fill", "272kB", "--verify")
        self.assertEqual((report["verify"]["keys"], report["fill"]["bytes"]), (1000, 272_000))

    def test_killed_it_leaves_no_node_behind(self):
        process = subprocess.Popen([KVBENCH, "--cluster", "3", "--keys", "50", "--duration", "60s"],
                                   stderr=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                   env=self.environment)
        wait_until(lambda: len(nodes_under(self.folder.name)) == 3, 20, "three nodes")
        process.kill()
        process.wait()
        wait_until(lambda: not nodes_under(self.folder.name), 10, "no node left")

    def test_node_that_cannot_start(self):
        done = subprocess.run([KVBENCH, "--cluster", "1", "--node-flags", "--frob"],
                              capture_output=True, env=self.environment, timeout=60)
        self.assertEqual(done.returncode, 3)
        self.assertRegex(done.stderr.decode(), r"error: node 1 has ended: error: [^\n]*frob")
        self.assertEqual(self.left_behind(), [])


if __name__ == "__main__":
    unittest.main()
