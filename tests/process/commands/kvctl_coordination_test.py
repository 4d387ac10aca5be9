"""The verbs of kvctl for transactions, the past, watches, leases and locks, on real nodes."""
import contextlib
import fcntl
import json
import os
import pty
import re
import signal
import socket
import subprocess
import tempfile
import termios
import unittest

from cluster import BIN, Cluster, free_ports, wait_until

TIMEOUT_SECONDS = 60


class Verbs(unittest.TestCase):
    flags = ("--history", "10m")

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.cluster = stack.enter_context(Cluster(flags=cls.flags))
        cls.folder = stack.enter_context(tempfile.TemporaryDirectory())
        endpoints = ",".join(f"{node.host}:{node.http_port}" for node in cls.cluster.nodes)
        cls.environment = os.environ | {"CAIRN_ENDPOINTS": endpoints,
                                        "PATH": f"{os.path.abspath(BIN)}:{os.environ['PATH']}"}

    def start(self, *words, stdin=subprocess.PIPE, **more):
        process = subprocess.Popen(["kvctl", *words], env=self.environment, cwd=self.folder,
                                   text=True, stdin=stdin, stdout=subprocess.PIPE,
                                   stderr=subprocess.PIPE, **more)
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        return process

    def kvctl(self, *words, status=0, given=""):
        """Returns what it printed; self.said is what it said on stderr."""
        process = self.start(*words)
        printed, self.said = process.communicate(given, TIMEOUT_SECONDS)
        self.assertEqual(process.returncode, status, f"{words}: {printed}{self.said}")
        return printed

    def put(self, key, value, *more):
        return self.kvctl("put", key, value, "--output", "raw", *more).strip()

    def items(self, prefix):
        listed = json.loads(self.kvctl("scan", prefix, "--output", "json"))
        return {item["key"]: item["value"] for item in listed["items"]}

    def await_history(self):
        wait_until(lambda: self.kvctl("history", "--output", "raw") == "10m\n", 20, "history")


class OnePartition(Verbs):
    def test_txn_takes_lines_and_json_and_tells_which_branch_ran(self):
        self.put("t/a", "x")
        lines = ("if t/a == x", "if t/b absent", 'put t/b "two words"', "add t/n -3",
                 "else get t/b")
        self.assertRegex(self.kvctl("txn", *lines), r"add +t/n +-3")
        self.assertIn("two words", self.kvctl("txn", given="\r\n".join(lines), status=1))
        self.assertIn("a condition did not hold", self.said)
        self.kvctl("txn", given='\ufeff{"then": [{"delete": "t/a"}]}')
        self.assertEqual(self.items("t/"), {"t/b": "two words", "t/n": "-3"})
        self.kvctl("txn", "put t/c 1", "put t/d two words", status=2)
        self.assertIn("line 2", self.said)
        self.kvctl("txn", "put t/c 1", "add t/b 1", status=1)
        self.assertIn("not_a_number", self.said)
        self.assertNotIn("t/c", self.items("t/"))

    def test_txn_lines_claim_jobs_and_list_backward(self):
        first, _, _ = (self.put(f"{{q}}/jobs/{i}", f"job {i}", "--ttl", "3650d") for i in (1, 2, 3))
        self.assertRegex(self.kvctl("txn", "list {q}/jobs/ 2 reverse"),
                         r"2 keys, and more\n.*job 3\n.*job 2\n")
        claim = "claim {q}/jobs/ {q}/claims/ ttl 10m"
        shown = self.kvctl("txn", claim)
        self.assertRegex(shown, rf"1 job, receipt \d+\n +revision {first} +{{q}}/jobs/1 +job 1\n")
        receipt = re.search(r"receipt (\d+)", shown)[1]
        self.kvctl("txn", f"if create_revision({{q}}/claims/1) == {receipt}", "delete {q}/jobs/1")
        rest = json.loads(self.kvctl("txn", claim + " limit 5 end {q}/jobs/3", "--output", "json"))
        self.assertEqual([job["value"] for job in rest["results"][0]["items"]], ["job 2"])

    def test_txn_lines_add_and_keep_a_ttl(self):
        self.kvctl("txn", "add window/hits 1 ttl 10m keep_ttl")
        self.kvctl("txn", "add window/hits 1 ttl 10h keep_ttl")
        item = json.loads(self.kvctl("get", "window/hits", "--output", "json"))
        self.assertEqual(item["value"], "2")
        self.assertTrue(500 < item["ttl"] <= 600, item)

    def test_a_plain_add_and_a_put_with_keep_ttl_keep_the_ttl(self):
        self.kvctl("put", "kept/hits", "1", "--ttl", "10m")
        self.kvctl("txn", "add kept/hits 1")
        self.kvctl("txn", "put kept/hits 5 keep_ttl")
        self.kvctl("put", "kept/hits", "6", "--keep-ttl")
        item = json.loads(self.kvctl("get", "kept/hits", "--output", "json"))
        self.assertTrue(item["value"] == "6" and 500 < item["ttl"] <= 600, item)

    def test_a_ttl_of_zero_is_refused(self):
        for words in (("put", "zero/k", "v", "--ttl", "0s"), ("txn", "put zero/k v ttl 0"),
                      ("txn", "add zero/k 1 ttl 0s")):
            self.kvctl(*words, status=1)
            self.assertIn("ttl", self.said)
        self.assertEqual(self.items("zero/"), {})

    def test_txn_lines_compare_numbers_and_add_with_a_ttl(self):
        take = ("txn", "if number(n/stock) >= 10", "add n/stock -10", "add n/hits 1 ttl 60")
        self.put("n/stock", "9")
        self.kvctl(*take, status=1)
        self.assertIn("a condition did not hold", self.said)
        self.put("n/stock", "100")
        self.kvctl(*take)
        self.assertEqual(self.items("n/"), {"n/stock": "90", "n/hits": "1"})
        self.assertRegex(self.kvctl("get", "n/hits"), r"TTL\n.* [\d.hm]+[hms]\n")

    def test_get_shows_the_revision_to_watch_after(self):
        written = int(self.put("g/a", "old"))
        later = int(self.put("g/b", ""))
        item = json.loads(self.kvctl("get", "g/a", "--output", "json"))
        self.assertEqual(item["mod_revision"], written)
        self.assertGreaterEqual(item["revision"], later)
        after = self.kvctl("get", "g/a").split()[-1]
        self.assertGreaterEqual(int(after), later)
        self.put("g/a", "new")
        self.assertEqual(self.kvctl("watch", "g/a", "--key", "--after", after, "--count", "1",
                                    "--output", "raw"), "put\tg/a\tnew\n")
        self.kvctl("get", "g/absent", status=1)
        self.assertRegex(self.said, r"read at revision \d+")

    def test_sizes_and_durations_are_read_alike_in_flags_and_requests(self):
        node = self.cluster.nodes[0]
        self.kvctl("quota", "set", "q/", "--bytes", "1GB")
        self.assertIn('"1000000000"', self.kvctl("quota", "list", "--output", "json"))
        answer = node.ask("PUT", "/v1/quotas?prefix=q/", '{"bytes_max":"1.5GB"}')
        self.assertIn(b'"1500000000"', answer.body)
        self.assertEqual(node.ask("POST", "/v1/leases", '{"ttl":"1h30m"}').json()["ttl"], 5400)
        self.assertIn("168h", self.kvctl("lease", "grant", "7d"))

    def test_undo_shows_the_difference_and_then_writes_it_at_one_revision(self):
        self.await_history()
        self.put("u/changed", "old")
        self.put("u/same", "same")
        then = self.put("u/gone", "back")
        self.kvctl("txn", "put u/changed new", "delete u/gone", "put u/new 1")
        self.assertEqual(self.kvctl("get", "u/gone", "--revision", then, "--output", "raw"), "back")
        table = self.kvctl("undo", "u/", "--to", then, "--dry-run")
        self.assertEqual([line.split() for line in table.splitlines()[1:]],
                         [["revert", "u/changed", "new", "old"],
                          ["restore", "u/gone", "(absent)", "back"],
                          ["delete", "u/new", "1", "(absent)"]])
        self.assertIn("u/new", self.items("u/"))
        self.kvctl("undo", "u/", "--to", then)
        self.assertIn("step 1 of 1 ", self.said)
        self.assertEqual(self.items("u/"), {"u/changed": "old", "u/gone": "back", "u/same": "same"})
        self.kvctl("undo", "u/", "--to", "1h", status=1)
        self.assertIn("oldest revision", self.said)

    def test_undo_skips_and_names_keys_with_a_ttl_or_a_lease(self):
        self.await_history()
        self.put("s/permanent", "same")
        then = self.put("s/expired", "x", "--ttl", "1s")
        lease = self.kvctl("lease", "grant", "1m", "--output", "raw").strip()
        self.put("s/leased", "up", "--lease", lease)
        self.put("s/permanent", "same", "--ttl", "1h")
        wait_until(lambda: "s/expired" not in self.items("s/"), 10, "the key has expired")
        self.assertEqual(self.kvctl("undo", "s/", "--to", then, "--output", "raw"),
                         "skip (ttl)\ts/expired\nskip (leased)\ts/leased\nrevert\ts/permanent\n")
        self.assertNotIn("cannot tell", self.said)
        self.assertEqual(self.items("s/"), {"s/leased": "up", "s/permanent": "same"})

    def test_keep_alive_says_that_it_ends_and_forever_goes_on(self):
        lease = self.kvctl("lease", "grant", "3s", "--output", "raw").strip()
        keeper = self.start("lease", "keep-alive", lease, "--forever")
        self.kvctl("lease", "keep-alive", lease)
        self.assertIn("--forever", self.said)
        self.put("k/clock", "", "--ttl", "4s")
        wait_until(lambda: not self.items("k/"), 20, "more than the lease's ttl has passed")
        self.assertIn(lease, self.kvctl("lease", "list", "--output", "raw").split())
        self.kvctl("lease", "revoke", lease)
        self.assertIn("lease_not_found", keeper.communicate(timeout=TIMEOUT_SECONDS)[1])
        self.assertEqual(keeper.returncode, 1)

    def test_locks_lists_the_holders(self):
        listed = self.kvctl("lock", "held/a", "--", "kvctl", "locks", "held/", "--output", "raw")
        self.assertEqual(listed, "held/a\n")
        self.assertEqual(self.kvctl("locks", "held/", "--output", "raw"), "")

    def test_the_time_that_is_left_is_shown_in_large_units(self):
        lease = self.kvctl("lease", "grant", "1h", "--output", "raw").strip()
        wait_until(lambda: re.search(lease + r" +1h +59m\d+s\n", self.kvctl("lease", "list")), 10,
                   "some of the hour has passed")
        self.kvctl("lease", "revoke", lease)

    def test_watch_begins_with_the_present_items(self):
        self.put("i/a", "1")
        self.assertEqual(self.kvctl("watch", "i/", "--initial", "--count", "1", "--output", "raw"),
                         "put\ti/a\t1\n")

    def test_du_sums_by_prefix(self):
        self.kvctl("txn", "put d/x/1 12345", "put d/x/2 12345", "put d/y/1 1")
        self.assertEqual(self.kvctl("du", "d/", "--output", "raw"), "3\t26\n")
        self.assertRegex(self.kvctl("du", "d/"), r"d/x/ +2 +20 B +#+\nd/y/ +1 +6 B")

    def test_explain_names_the_phases_and_the_read_path(self):
        revision = self.put("e", "1", "--explain")
        self.assertRegex(self.said, r"(?m)^commit +\d")
        self.kvctl("get", "e", "--max-age", "5s", "--min-revision", revision, "--explain")
        self.assertIn("served by: ", self.said)

    def test_lease_takes_its_keys_along(self):
        lease = self.kvctl("lease", "grant", "1m", "--output", "raw").strip()
        self.put("l/a", "up", "--lease", lease)
        self.kvctl("lease", "renew", lease)
        self.assertIn("l/a", self.kvctl("lease", "show", lease))
        self.kvctl("lease", "revoke", lease)
        self.assertEqual(self.items("l/"), {})
        self.kvctl("lease", "renew", lease, status=1)
        self.assertIn("lease_not_found", self.said)

    def test_watch_hands_text_to_its_command_as_data(self):
        before = self.put("w", "")
        revision = self.put("w/$(exit 1)", "'; exit 1; '")
        printed = self.kvctl("watch", "w/", "--after", before, "--count", "1", "--exec",
                             'echo "$CAIRN_EVENT $CAIRN_KEY $CAIRN_VALUE $CAIRN_REVISION"; cat')
        self.assertEqual(printed, f"put w/$(exit 1) '; exit 1; ' {revision}\n'; exit 1; '")

    def test_watch_goes_on_at_another_node_without_gap_or_repeat(self):
        watch = self.start("watch", "f/", "--count", "3", "--output", "raw")
        self.assertIn("watching at", watch.stderr.readline())
        self.put("f/1", "a")
        self.assertEqual(watch.stdout.readline(), "put\tf/1\ta\n")
        self.cluster.nodes[0].kill()
        self.addCleanup(self.cluster.wait_ready)
        self.addCleanup(self.cluster.nodes[0].start)
        self.kvctl("txn", "put f/2 b", "delete f/1")
        self.assertEqual(watch.communicate(timeout=TIMEOUT_SECONDS)[0],
                         "put\tf/2\tb\ndelete\tf/1\t\n")

    def test_lock_passes_the_status_on_and_keeps_others_waiting(self):
        first = self.start("lock", "job", "--value", "ada", "--", "sh", "-c",
                           'echo "$CAIRN_FENCE"; read _; exit 7')
        fence = first.stdout.readline().strip()
        self.assertIn("ada", self.kvctl("lock", "job"))
        self.kvctl("lock", "job", "--wait", "0s", "--", "true", status=125)
        self.assertIn("held by ada", self.said)
        second = self.start("lock", "job", "--", "sh", "-c", 'kvctl put j 2 --fence "$CAIRN_FENCE"')
        first.communicate("\n", TIMEOUT_SECONDS)
        self.assertEqual((first.returncode, second.wait(TIMEOUT_SECONDS)), (7, 0))
        self.kvctl("put", "j", "1", "--fence", fence, status=1)
        self.assertIn("stale_token", self.said)
        self.kvctl("del", "--prefix", "j", "--neighbours", "--fence", fence, status=1)
        self.assertEqual(self.items("j"), {"j": "2"})
        self.kvctl("lock", "job", "--", "no-such-program", status=127)
        self.kvctl("lock", "job", "--no-such-flag", "--", "true", status=125)
        self.assertIn("(nobody)", self.kvctl("lock", "job"))

    def test_lock_is_waited_for_elsewhere_when_the_node_falls_silent(self):
        silent, other, _ = self.cluster.nodes
        token = other.ask("PUT", "/v1/locks/silent?ttl=600").json()["token"]
        waiter = self.start("lock", "silent", "--", "true")
        wait_until(lambda: other.ask("GET", "/v1/locks/silent").json()["waiting"], 20, "a waiter")
        silent.kill(signal.SIGSTOP)
        self.addCleanup(self.cluster.wait_ready)
        self.addCleanup(silent.kill, signal.SIGCONT)
        wait_until(lambda: other.ask("DELETE", f"/v1/locks/silent?token={token}").status < 500,
                   20, "the release")
        self.assertEqual(waiter.wait(TIMEOUT_SECONDS), 0)

    def test_slow_answer_to_a_renewal_counts_after_the_next_node_was_asked(self):
        listeners = [self.enterContext(socket.create_server(("127.0.0.1", 0))) for _ in range(2)]
        endpoints = ",".join(f"127.0.0.1:{one.getsockname()[1]}" for one in listeners)
        renewal = self.start("--endpoints", endpoints, "--timeout", "4s", "lease", "renew", "7")
        for listener in listeners:
            listener.settimeout(TIMEOUT_SECONDS)
        slow, _ = [self.enterContext(listener.accept()[0]) for listener in listeners]
        body = b'{"id":"7","ttl":10}'
        slow.sendall(b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"
                     b"Content-Length: %d\r\n\r\n%s" % (len(body), body))
        self.assertEqual(renewal.wait(TIMEOUT_SECONDS), 0)

    def test_lock_that_is_lost_ends_the_command_and_what_it_started(self):
        self.lose_lock()

    def test_lock_that_is_lost_does_so_at_a_terminal_too(self):
        ends = pty.openpty()
        for end in ends:
            self.addCleanup(os.close, end)
        self.lose_lock(stdin=ends[1], start_new_session=True,
                       preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))

    def lose_lock(self, **how):
        holder = self.start("lock", "lost", "--ttl", "2s", "--", "sh", "-c",
                            "trap '' HUP; echo begun; tail -f /dev/null & wait", **how)
        self.assertEqual(holder.stdout.readline(), "begun\n")
        holder.send_signal(signal.SIGSTOP)
        self.kvctl("lock", "lost", "--", "true")
        holder.send_signal(signal.SIGCONT)
        said = holder.communicate(timeout=TIMEOUT_SECONDS)[1]  # ends when nobody has the pipes
        self.assertEqual(holder.returncode, 125)
        self.assertIn("the command was ended", said)


# Its worker has a session of its own, ignores signals and has lost its parent. It prints its id.
STUBBORN_JOB = """(setsid sh -c 'trap "" TERM HUP INT USR1; echo $$; exec tail -f /dev/null' &)
                  tail -f /dev/null"""


class Locks(Verbs):
    def at_terminal(self):
        """Returns a terminal's other end, and how to start at that terminal with another stdin."""
        ends = pty.openpty()
        for end in ends:
            self.addCleanup(os.close, end)

        def take_terminal():
            fcntl.ioctl(ends[1], termios.TIOCSCTTY, 0)
            signal.signal(signal.SIGINT, signal.SIG_DFL)  # A background job inherits it ignored.
        return ends[0], {"stdin": subprocess.DEVNULL, "start_new_session": True,
                         "preexec_fn": take_terminal}

    def hold(self, *words, job=STUBBORN_JOB, **how):
        """Returns kvctl and the id of its job's worker."""
        holder = self.start("lock", self.id(), "--ttl", "2s", *words, "--", "sh", "-c", job, **how)
        worker = int(holder.stdout.readline())
        handle = os.pidfd_open(worker)

        def kill_worker():
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(handle, signal.SIGKILL)
            os.close(handle)
        self.addCleanup(kill_worker)
        return holder, worker

    def assert_next_holder_is_alone(self, worker):
        self.kvctl("lock", self.id(), "--", "sh", "-c", f"! kill -0 {worker}")

    def test_no_worker_outlasts_the_lock_when_kvctl_is_killed_with_its_group(self):
        holder, worker = self.hold(**self.at_terminal()[1])
        os.killpg(holder.pid, signal.SIGKILL)
        self.assert_next_holder_is_alone(worker)

    def test_no_worker_outlasts_the_lock_after_a_signal(self):
        for number, how in ((signal.SIGKILL, {}), (signal.SIGUSR1, {}),
                            (signal.SIGTERM, self.at_terminal()[1])):
            with self.subTest(signal=number):
                holder, worker = self.hold(**how)
                holder.send_signal(number)
                self.assert_next_holder_is_alone(worker)
                self.assertIn(holder.wait(TIMEOUT_SECONDS), (-signal.SIGKILL, 128 + number))

    def test_no_worker_outlasts_the_lock_while_kvctl_is_stopped(self):
        holder, worker = self.hold(**self.at_terminal()[1])
        os.killpg(holder.pid, signal.SIGSTOP)
        self.assert_next_holder_is_alone(worker)
        os.killpg(holder.pid, signal.SIGCONT)
        self.assertIn("kvctl was stopped", holder.communicate(timeout=TIMEOUT_SECONDS)[1])
        self.assertEqual(holder.returncode, 125)

    def test_no_worker_outlasts_the_lock_when_the_supervisor_is_killed(self):
        holder, worker = self.hold(job="echo $PPID > supervisor; " + STUBBORN_JOB)
        with open(os.path.join(self.folder, "supervisor")) as file:
            os.kill(int(file.read()), signal.SIGKILL)
        holder.communicate(timeout=TIMEOUT_SECONDS)  # ends when the worker's pipes are closed
        self.assertEqual(holder.returncode, 128 + signal.SIGKILL)

    def test_what_the_command_leaves_running_is_ended_unless_it_is_to_be_kept(self):
        job = "tail -f /dev/null & echo $!; exit 3"
        holder, worker = self.hold(job=job)
        self.assert_next_holder_is_alone(worker)
        self.assertIn("left processes running", holder.communicate(timeout=TIMEOUT_SECONDS)[1])
        self.assertEqual(holder.returncode, 3)
        holder, worker = self.hold("--keep-background", job=job)
        self.assertEqual(holder.wait(TIMEOUT_SECONDS), 3)
        self.kvctl("lock", self.id(), "--", "grep", "-q", "^State:.[RSD]", f"/proc/{worker}/status")

    def test_command_can_prompt_at_the_terminal(self):
        keyboard, how = self.at_terminal()
        holder = self.start("lock", "prompt", "--", "sh", "-c", "read a < /dev/tty; echo $a", **how)
        os.write(keyboard, b"yes\n")
        self.assertEqual(holder.communicate(timeout=TIMEOUT_SECONDS)[0], "yes\n")

    def test_ctrl_c_stops_the_calling_script_unless_the_command_handles_it(self):
        def interrupt(command):
            keyboard, how = self.at_terminal()
            with subprocess.Popen(["bash", "-c", f"kvctl {command}; echo went on"], text=True,
                                  env=self.environment, stdout=subprocess.PIPE, **how) as script:
                self.assertEqual(script.stdout.readline(), "\n")
                os.write(keyboard, b"\x03")
                return script.communicate(timeout=TIMEOUT_SECONDS)[0]

        job = "echo; exec tail -f /dev/null"
        self.assertEqual(interrupt(f"lock ctrl-c --ttl 1h -- sh -c '{job}'"), "")
        self.kvctl("lock", "ctrl-c", "--wait", "0s", "--", "true")
        self.put("ctrl-c", "")
        self.assertEqual(interrupt(f"watch ctrl-c --initial --exec '{job}'"), "")
        job = 'trap "exit 0" INT; echo; read line < /dev/tty'
        self.assertEqual(interrupt(f"lock ctrl-c -- sh -c '{job}'"), "went on\n")

    def test_held_by_another_can_have_a_status_of_its_own(self):
        attempt = ("lock", "taken", "--wait", "0s", "--conflict-exit-code", "75")
        self.kvctl(*attempt, "--", "true")
        self.kvctl("lock", "taken", "--", "kvctl", *attempt, "--", "true", status=75)
        self.kvctl(*attempt, "--endpoints", f"127.0.0.1:{free_ports(1)[0]}", "--", "true",
                   status=125)


class Scans(unittest.TestCase):
    def test_scan_that_loses_its_moment_fails_unless_changes_are_allowed(self):
        with Cluster(size=1) as cluster, contextlib.ExitStack() as stack:
            node = cluster.nodes[0]

            def put_all(keys, value):
                body = json.dumps({"then": [{"put": key, "value": value} for key in keys]})
                wait_until(lambda: node.ask("POST", "/v1/txn", body).status == 200, 10, "a write")

            def begin_scan(*more):
                scan = stack.enter_context(subprocess.Popen(
                    [os.path.join(BIN, "kvctl"), "--endpoints", f"{node.host}:{node.http_port}",
                     "scan", "--output", "raw", *more],
                    stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0))
                scan.stdout.read(1)  # The first page is larger than the pipe, so it waits there.
                return scan

            put_all([f"m/{n}" for n in range(1000)], "x" * 1200)
            put_all(["a", "z"], "before")
            undisturbed, strict, lenient = begin_scan(), begin_scan(), begin_scan("--allow-changes")
            put_all(["a", "z"], "after")
            self.assertIn(b"z\tbefore", undisturbed.communicate(timeout=TIMEOUT_SECONDS)[0])
            node.kill()
            cluster.start()
            printed, said = strict.communicate(timeout=TIMEOUT_SECONDS)
            self.assertEqual((strict.returncode, b"after" in printed), (1, False))
            self.assertIn(b"the list is incomplete", said)
            self.assertIn(b"z\tafter", lenient.communicate(timeout=TIMEOUT_SECONDS)[0])
            self.assertEqual(lenient.returncode, 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
