#!/usr/bin/env python3
"""Each spelling of a number, a size and a time that the reference allows works in each place that
takes one. The flags come from the programs' help, so a new flag is tried too."""

import json
import os
import re
import subprocess
import tempfile
import unittest
import urllib.parse

from cluster import BIN, Cluster, free_ports, wait_until

SECONDS = 5400
TIMES = ("0.0625d", "1.5h", "90m", "5400s", "5400000ms", "5400000000us", "1h30m", "1H30M")
SIZES = {"2000000": 2e6, "2000000B": 2e6, "2000kB": 2e6, "2MB": 2e6, "2mb": 2e6, "0.002GB": 2e6,
         "1TB": 1e12, "2048KiB": 2**21, "2MiB": 2**21, "2MIB": 2**21, "2Mi": 2**21,
         "1.5GiB": 3 * 2**29, "1TiB": 2**40}
THOUSANDS = ("1000", "1k", "1K", "0.001M", "0.000001G")
NONSENSE = "1x"
UNREADABLE = re.compile(r"is not (a |FROM)|is no (clause|step)|cannot be '")


def run(program, *words, stdin="", **variables):
    done = subprocess.run([os.path.join(BIN, program), *words], input=stdin, text=True, timeout=120,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=variables)
    return done.stdout


def flags_of(*command):
    return re.findall(r"^  (--[\w-]+) (TIME|SIZE|N|R|RATE)\s", run(*command, "--help"), re.M)


class Flags(unittest.TestCase):
    def expect_readable(self, place, spellings, attempt):
        """A value may be out of the flag's range, which shows that it was read."""
        with self.subTest(place):
            self.assertRegex(attempt(NONSENSE), UNREADABLE)
            for spelling in spellings:
                self.assertNotRegex(attempt(spelling), UNREADABLE, spelling)

    def test_kvd_by_flag_variable_and_file(self):
        file = self.enterContext(tempfile.TemporaryDirectory()) + "/cairn.toml"

        def in_file(key, text):
            with open(file, "w") as out:
                out.write(f'{key} = "{text}"\n')
            return run("kvd", "--version", "--config", file)
        flags = [(flag, kind) for flag, kind in flags_of("kvd") if kind in ("TIME", "SIZE")]
        self.assertGreater(len(flags), 30)
        for flag, kind in flags:
            key = flag[2:].replace("-", "_")
            for attempt in (lambda text: run("kvd", "--version", flag, text),
                            lambda text: run("kvd", "--version", **{"CAIRN_" + key.upper(): text}),
                            lambda text: in_file(key, text)):
                self.expect_readable(flag, TIMES if kind == "TIME" else SIZES, attempt)

    def test_kvctl(self):
        verbs = set(re.findall(r"^  ([a-z][\w-]+) ", run("kvctl", "--help"), re.M))
        self.assertGreater(len(verbs), 30)
        for verb in verbs - {"auth"}:  # Its --ttl, and --at, are read only when they are used.
            for flag, kind in flags_of("kvctl", verb):
                if kind in ("TIME", "SIZE") and flag != "--at":
                    self.expect_readable(f"{verb} {flag}", TIMES if kind == "TIME" else SIZES,
                                         lambda text: run("kvctl", verb, flag, text, "--help"))

    def test_kvbench(self):
        sizes = [*SIZES, "1k", "1.5M", "1G"]
        kinds = {"TIME": TIMES, "SIZE": sizes, "N": THOUSANDS, "R": THOUSANDS,
                 "RATE": [*SIZES, "10M", "100Mbit", "10MiB/s"]}
        places = [(flag, "{}", kinds[kind]) for flag, kind in flags_of("kvbench")]
        self.assertGreater(len(places), 15)
        places += [("--slo", "p99<{}", TIMES), ("--slo", "gap<{}", TIMES),
                   ("--slo", "rate>{}", THOUSANDS), ("--slo", "errors<{}", THOUSANDS),
                   ("--chaos", "cut@{0}:{0}", TIMES), ("--ramp", "1:2:1/{}", TIMES),
                   ("--ramp", "{0}:{0}:{0}/1s", THOUSANDS)]
        for flag, form, spellings in places:  # The wrong --output is read last, and prevents a run.
            self.expect_readable(f"{flag} {form}", spellings, lambda text: run(
                "kvbench", "--cluster", "3", "--output", "none", flag, form.format(text)))

    def test_kvlab(self):
        for flag in ("--think", "--length", "--clock-error", "--disk"):
            self.expect_readable(flag, [*TIMES, "5"], lambda text: run("kvlab", flag, text, "x"))

    def test_every_program_tells_its_version(self):
        version = run("kvd", "--version").removeprefix("kvd")
        for program in ("kvctl", "kvbench", "kvsim", "kvlab", "kvstress"):
            self.assertEqual(run(program, "--version"), program + version)

    def test_every_program_warns_of_a_value_that_a_repetition_replaces(self):
        nobody = f"http://127.0.0.1:{free_ports(1)[0]}"
        for command, flag, last in (
                (["kvd"], "--partitions", ["--check-config"]),
                (["kvctl", "del", "--endpoints", nobody], "--prefix", ["--timeout", "1ms"]),
                (["kvbench"], "--seed", ["--output", "none"]),
                (["kvsim"], "--seed", ["--list-faults"]), (["kvlab"], "--seed", ["--list"]),
                (["kvstress"], "--seed", ["--nodes", "2"])):
            warning = f"warning: {flag} is given more than once"
            self.assertIn(warning, run(*command, flag, "1", flag, "2", *last))
            self.assertNotIn(warning, run(*command, flag, "1", flag, "1", *last))


class Requests(unittest.TestCase):
    def setUp(self):
        self.node = self.enterContext(Cluster(1)).nodes[0]
        self.token = ""
        wait_until(lambda: self.node.metric("cairn_feature_level") >= 8, 10, "feature level 8")

    def ask(self, method, path, body=None):
        answer = self.node.ask(method, path, body and json.dumps(body))
        self.assertEqual(answer.status, 200, (path, body, answer.body))
        return answer.json()

    def kvctl(self, *words, stdin="", refusal=None):
        said = run("kvctl", *words, stdin=stdin, CAIRN_TOKEN=self.token,
                   CAIRN_ENDPOINTS=f"http://127.0.0.1:{self.node.http_port}")
        if not (refusal and re.search(refusal, said)):
            self.assertNotIn("error:", said, words)
        return said

    def test_the_ttl_of_a_key(self):
        imports = ("import", "-", "--format", "jsonl")
        for time in (*TIMES, str(SECONDS)):
            self.ask("PUT", f"/v1/kv/a?ttl={time}", 1)
            self.ask("POST", "/v1/txn", {"then": [{"put": "b", "value": "", "ttl": time}]})
            self.kvctl("txn", stdin=f"put c 1 ttl {time}\nadd d 1 ttl {time}\n")
            self.kvctl(*imports, stdin=json.dumps({"key": "e", "value": "", "ttl": time}))
            with_unit = time + "s" * time.isdigit()
            self.kvctl(*imports, "--leased", with_unit, stdin='{"key":"f","value":"","lease":"7"}')
            self.kvctl("put", "g", "", "--ttl", with_unit)
            for key in "abcdefg":
                self.assertAlmostEqual(self.ask("GET", f"/v1/kv/{key}")["ttl"], SECONDS, delta=300)
                self.ask("DELETE", f"/v1/kv/{key}")

    def test_other_times(self):
        self.ask("PUT", "/v1/kv/key", 1)
        for time in TIMES:
            self.assertEqual(self.ask("POST", "/v1/leases", {"ttl": time})["ttl"], SECONDS)
            self.assertEqual(self.ask("PUT", "/v1/history", {"window": time})["window"], SECONDS)
            self.ask("PUT", f"/v1/locks/{time}?ttl={time}&wait={time}")
            self.ask("GET", f"/v1/kv/key?consistency=bounded&max_age={time}")
            past = self.node.ask("GET", "/v1/kv/key?at=" + urllib.parse.quote("-" + time))
            self.assertIn(past.status, (404, 410))
            self.kvctl("lease", "grant", time)
            self.kvctl("history", time)
            self.kvctl("config", "set", "watch_window", time)
            for words in (["get", "key", "--at"], ["scan", "--at"], ["export", "k", "--at"],
                          ["undo", "k", "--neighbours", "--dry-run", "--to"]):
                self.kvctl(*words, time, refusal="compacted|key_not_found")
        self.token = self.ask("POST", "/v1/auth/init", {"ttl": "1h30m"})["token"]
        for time in TIMES:
            self.kvctl("auth", "token", "create", "admin", "--ttl", time)

    def test_sizes(self):
        for size, count in SIZES.items():
            self.ask("PUT", "/v1/quotas?prefix=a/", {"bytes_max": size})
            self.kvctl("quota", "set", "b/", "--bytes", size)
            quotas = self.ask("GET", "/v1/quotas")["quotas"]
            self.assertEqual([int(quota["bytes_max"]) for quota in quotas], [count] * 2)
            history = self.ask("PUT", "/v1/history", {"window": "1h", "bytes_max": size})
            self.assertEqual(int(history["bytes_max"]), count)
            self.kvctl("config", "set", "history_bytes_max", size)


if __name__ == "__main__":
    unittest.main()
