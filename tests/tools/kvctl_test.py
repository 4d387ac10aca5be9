#!/usr/bin/env python3
"""kvctl against doors of Python: what it prints, its exit status, and what it sends again."""

import json
import pathlib
import sys
import tempfile
import unittest

from fake_door import DoorTest, free_port, run

KVCTL = sys.argv.pop(1)
NO_LEADER = (503, "no_leader", True, "no")
UNKNOWN = (504, "outcome_unknown", True, "unknown")


class KvctlTest(DoorTest):
    def kvctl(self, *arguments, stdin=b"", endpoints=None):
        endpoints = endpoints or self.door.url
        return run(KVCTL, *arguments, stdin=stdin, environment={"CAIRN_ENDPOINTS": endpoints})

    def ok(self, *arguments, **more):
        status, out, err = self.kvctl(*arguments, **more)
        self.assertEqual((status, err), (0, ""), arguments)
        return out

    def refused(self, want, *arguments, **more):
        """One line on stderr that begins `error: `; returns it."""
        status, _, err = self.kvctl(*arguments, **more)
        self.assertEqual(status, want, (arguments, err))
        self.assertRegex(err, r"\Aerror: [^\n]+\n\Z")
        return err

    def test_put_and_get_any_bytes(self):
        value = bytes(range(256))
        self.ok("put", "a b/ü", "-", stdin=value)
        self.assertEqual(self.door.items, {"a b/ü".encode(): value})
        self.assertEqual(self.ok("get", "a b/ü", "--output", "raw"), value)
        item = json.loads(self.ok("get", "a b/ü", "--output", "json"))
        self.assertIn("value_base64", item)
        self.assertIn(b"\\x00\\x01", self.ok("get", "a b/ü"))

    def test_a_flag_does_not_become_the_value_of_one_whose_variable_was_empty(self):
        said = self.refused(2, "import", "-", "--format", "env", "--prefix", "--dry-run",
                            stdin=b"COLOR=red\n")
        self.assertIn("--prefix=", said)
        self.assertEqual(self.door.requests, [])

    def test_a_short_flag_of_another_tool_is_warned_of(self):
        self.assertIn("warning: -l was taken as a prefix", self.kvctl("ls", "-l")[2])
        self.assertIn("warning: -rf was taken as a key", self.kvctl("del", "-rf")[2])
        self.ok("scan", "--", "-l")
        self.ok("put", "key", "-l")

    def test_tables_and_lists_escape_what_cannot_be_seen(self):
        key, emoji = "a\u200b\u00a0\u202eb".encode(), "\U0001f469\u200d\U0001f4bb".encode()
        self.door.items[key] = emoji + "\u202e".encode()
        for verb in ("scan", "ls"):
            self.assertIn(rb"a\xe2\x80\x8b\xc2\xa0\xe2\x80\xaeb", self.ok(verb))
        self.assertIn(emoji + rb"\xe2\x80\xae", self.ok("scan"))
        self.assertIn(key, self.ok("ls", "--output", "raw"))
        self.assertIn(key, self.ok("scan", "--output", "json"))

    def test_put_from_file_and_argument(self):
        with tempfile.NamedTemporaryFile() as file:
            file.write(b"from\0file")
            file.flush()
            self.ok("put", "k", "--file", file.name)
        self.assertEqual(self.door.items[b"k"], b"from\0file")
        self.assertEqual(self.ok("put", "k", "", "--output", "raw"), b"102\n")
        self.assertEqual(self.door.items[b"k"], b"")
        self.refused(2, "put", "k")
        self.refused(2, "put", "k", "v", "--file", "f")
        self.refused(2, "put", "k", "--file", "/nonexistent")

    def test_put_takes_whatever_follows_the_key_but_its_flags(self):
        for value in ("-----BEGIN KEY-----\nx\n", "-1", "--no-such-flag=1"):
            self.ok("put", "opt", "--timeout", "5s", value, "--prev")
            self.assertEqual(self.door.items[b"opt"], value.encode())
        for flag in ("--if-absent", "--file", "--output", "-h", "--help", "--version", "--dry-run",
                     "--prefix=a", "--keys_only"):
            self.assertIn("write -- before it", self.refused(2, "put", "opt", flag))
            self.assertIn("write --prefix=VALUE", self.refused(2, "del", "--prefix", flag))
            self.ok("put", "--", "escaped", flag)
            self.assertEqual(self.door.items[b"escaped"], flag.encode())
        self.assertEqual(self.door.items[b"opt"], b"--no-such-flag=1")
        self.ok("put", "--", "--key", "--value")
        self.assertEqual(self.door.items[b"--key"], b"--value")
        self.ok("put", "k", "--", "--file")
        self.assertEqual(self.door.items[b"k"], b"--file")
        self.assertIn(b"usage: kvctl put", self.ok("put", "-h"))
        self.assertIn(b"usage: kvctl put", self.ok("put", "k", "v", "--help"))

    def test_no_message_repeats_a_value(self):
        for words in (("put", "k", "hunter2", "hunter2"), ("put", "k", "a", "--hunter2"),
                      ("put", "k", "-----BEGIN", "PRIVATE", "hunter2", "-----END"),
                      ("get", "--hunter2 x"), ("get", "k", "hunter2"),
                      ("get", "k", "--endpoints", "http://me:hunter2@db:8001")):
            self.assertNotIn("hunter2", self.refused(2, *words))

    def test_a_value_like_a_file_is_text(self):
        with tempfile.NamedTemporaryFile() as file:
            status, _, err = self.kvctl("put", "k", "@" + file.name)
            self.assertEqual((status, self.door.items[b"k"]), (0, b"@" + file.name.encode()))
            self.assertIn("--file", err)
        self.ok("put", "k", "@nobody")
        self.assertIn("Is a directory", self.refused(2, "put", "k", "--file", "/"))

    def test_misspelt_words_are_named(self):
        self.assertIn("did you mean --if-absent?", self.refused(2, "put", "--if-absnt", "k", "v"))
        self.assertIn("did you mean scan?", self.refused(2, "scna"))

    def test_put_conditions_and_previous(self):
        self.ok("put", "k", "one", "--if-absent")
        self.assertEqual(self.door.requests[-1][2]["If-None-Match"], "*")
        error = self.refused(1, "put", "k", "two", "--if-absent")
        self.assertIn("revision_mismatch", error)
        self.assertIn("current revision 101", error)
        self.assertIn(b"one", self.ok("put", "k", "two", "--prev"))
        self.ok("put", "k", "three", "--if-revision", "102")
        self.assertEqual(self.door.requests[-1][2]["If-Match"], '"102"')
        self.refused(2, "put", "k", "v", "--if-absent", "--if-revision", "5")

    def test_get_absent_is_refused(self):
        self.assertIn("key_not_found", self.refused(1, "get", "nothing"))

    def test_consistency_is_passed_on(self):
        self.door.items[b"k"] = b"v"
        self.ok("get", "k", "--consistency", "eventual")
        self.assertIn("consistency=eventual", self.door.requests[-1][1])

    def test_del_one(self):
        self.door.items[b"k"] = b"v"
        self.assertEqual(self.ok("del", "k", "--output", "raw"), b"1\n")
        self.assertIn("does not exist", self.refused(1, "del", "k"))

    def test_del_prefix_to_the_end(self):
        self.door.items.update({b"p/%d" % i: b"" for i in range(5)})
        self.door.items[b"q"] = b""
        status, out, err = self.kvctl("del", "--prefix", "p/", "--output", "json")
        self.assertEqual((status, json.loads(out)["deleted"]), (0, 5))
        self.assertEqual(err, "2 deleted\n4 deleted\n")
        self.assertEqual(list(self.door.items), [b"q"])
        self.assertEqual(self.door.requests[0][1], "/v1/kv?prefix=p/&limit=1000")
        self.refused(2, "del", "--prefix", "")
        self.refused(2, "del")
        self.refused(2, "del", "k", "--prefix", "p")

    def test_a_refused_delete_of_all_keys_is_not_repeated(self):
        self.door.items[b"k"] = b""
        self.door.script = [(400, "bad_request", False, "no")]
        self.assertNotEqual(self.kvctl("del", "--prefix", "", "--all")[0], 0)
        self.assertEqual([request[1] for request in self.door.requests],
                         ["/v1/kv?prefix=&limit=1000&all=true"])
        self.ok("del", "--prefix", "", "--all")
        self.assertEqual(self.door.items, {})

    def test_a_quota_of_all_keys_is_removed_at_a_node_that_does_not_know_all(self):
        self.door.answers["/v1/quotas"] = {"quotas": []}
        self.door.script = [(400, "bad_request", False, "no")]
        self.assertEqual(self.kvctl("quota", "remove", "", "--all")[0], 0)
        self.assertEqual([request[1] for request in self.door.requests],
                         ["/v1/quotas?prefix=&all=true", "/v1/quotas?prefix="])

    def test_a_look_alike_in_a_zone_is_named(self):
        self.assertIn("U+2013", self.refused(2, "member", "zone", "1=eu\u2013west"))
        self.assertEqual(self.door.requests, [])

    def test_scan_follows_cursors(self):
        self.door.items.update({b"p/%d" % i: b"v%d" % i for i in range(7)})
        self.door.items[b"q"] = b"x"
        raw = self.ok("scan", "p/", "--output", "raw")
        self.assertEqual(raw, b"".join(b"p/%d\tv%d\n" % (i, i) for i in range(7)))
        whole = json.loads(self.ok("scan", "--prefix", "p/", "--output", "json"))
        self.assertEqual((len(whole["items"]), whole["next"]), (7, None))
        part = json.loads(self.ok("scan", "p/", "--limit", "3", "--output", "json"))
        self.assertEqual([i["key"] for i in part["items"]], ["p/0", "p/1", "p/2"])
        self.assertIsNotNone(part["next"])
        back = self.ok("scan", "p/", "--reverse", "--keys-only", "--limit=2", "--output=json")
        self.assertEqual([i["key"] for i in json.loads(back)["items"]], ["p/6", "p/5"])
        self.assertEqual(self.ok("scan", "p/", "--count"), b"7\n")
        ends = self.ok("scan", "--start", "p/5", "--end", "q", "--output", "raw")
        self.assertEqual(ends, b"p/5\tv5\np/6\tv6\n")
        self.assertEqual(self.ok("scan", "p/", "--start", "p/6", "--output", "raw"), b"p/6\tv6\n")
        self.refused(2, "scan", "p/", "--prefix", "q/")

    def test_count_that_times_out_goes_on_in_pages(self):
        self.door.items.update({b"p/%d" % i: b"v" for i in range(7)})
        self.door.script = [(503, "timeout")]
        self.assertEqual(self.kvctl("scan", "p/", "--count")[:2], (0, b"7\n"))

    def test_scan_says_that_rights_have_filtered_it(self):
        self.door.answers["/v1/kv"] = {"items": [], "count": 0, "revision": 7, "filtered": True}
        for more in ((), ("--count",), ("--output", "json")):
            status, out, err = self.kvctl("scan", "p/", *more)
            self.assertEqual(status, 0)
            self.assertRegex(err, r"\Awarning: rights have filtered [^\n]+\n\Z")
        self.assertTrue(json.loads(out)["filtered"])

    def test_scan_refuses_flags_that_it_would_ignore(self):
        self.refused(2, "scan", "p/", "--prefix", "q/")
        self.refused(2, "scan", "p/", "--count", "--limit", "3")

    def test_backup_outlasts_a_rolling_restart(self):
        self.door.script = ["break", "close", "break", NO_LEADER, "break", "break"]
        self.door.answers["/v1/backup"] = {}
        with tempfile.TemporaryDirectory() as folder:
            err = self.kvctl("backup", folder + "/b")[2]
        self.assertEqual(err.count("beginning again"), 4, err)
        self.assertIn("incomplete or damaged", err, "the last answer is read to its end")

    def test_get_shows_a_ttl(self):
        self.door.answers["/v1/kv/k"] = {"key": "k", "value": "v", "ttl": 59.5}
        self.assertRegex(self.ok("get", "k").decode(), r"TTL\nk +v +59.5s\n")

    def test_token_file_is_read_as_editors_save_it(self):
        self.door.items[b"k"] = b"v"
        with tempfile.NamedTemporaryFile() as file:
            for saved in (b"\xef\xbb\xbfsesame\r\n", "sesame\r\n".encode("utf-16"), b'"sesame"',
                          b" sesame\n\n", b"# for ann\rsesame\r"):
                with open(file.name, "wb") as out:
                    out.write(saved)
                self.ok("get", "k", "--token-file", file.name)
                self.assertEqual(self.door.requests[-1][2]["Authorization"], "Bearer sesame")
            with open(file.name, "wb") as out:
                out.write(b"sesame\nanother\n")
            self.refused(2, "get", "k", "--token-file", file.name)
        self.assertIn("U+200B", self.refused(2, "get", "k", "--token", "sesame\u200b"))

    def test_cluster_and_ring(self):
        status, out, err = self.kvctl("cluster")
        self.assertEqual(status, 1, "a partition has no leader")
        self.assertIn("without a leader: 0", err)
        out = out.decode()
        self.assertIn("cluster 00000000deadbeef, seen by node 1", out)
        self.assertRegex(out, r"2 +127.0.0.1:8002 +127.0.0.1:9002 +down")
        self.assertRegex(out, r"0 +- +4 +17 +16 +1:follower")
        status, out, _ = self.kvctl("cluster", "--output", "json")
        self.assertEqual((status, json.loads(out)["node"]), (1, 1))
        self.assertRegex(self.ok("ring", "k").decode(), r"k +3 +2 +2,3,1")

    def test_unreachable_goes_to_the_next(self):
        self.door.items[b"k"] = b"v"
        dead = f"http://127.0.0.1:{free_port()}"
        both = f"{dead},{self.door.url}"
        self.assertEqual(self.ok("get", "k", "--output", "raw", endpoints=both), b"v")
        self.ok("put", "k", "w", endpoints=both)
        self.assertIn(dead, self.refused(3, "get", "k", endpoints=dead))

    def test_no_leader_is_tried_again_elsewhere(self):
        other = self.add_door(items=self.door.items)
        self.door.script = [NO_LEADER]
        both = f"{self.door.url},{other.url}"
        self.ok("put", "k", "v", endpoints=both)
        self.assertEqual((len(self.door.requests), len(other.requests)), (1, 1))
        keys = {r[2]["Idempotency-Key"] for d in (self.door, other) for r in d.requests}
        self.assertEqual(len(keys), 1)

    def test_no_leader_for_good_is_refused(self):
        self.door.script = [NO_LEADER] * 1000
        error = self.refused(1, "put", "k", "v", "--timeout", "300ms")
        self.assertIn("no_leader", error)
        self.assertGreater(len(self.door.requests), 1)

    def test_a_proxy_that_speaks_for_itself_is_no_node(self):
        for status in (200, 301, 404):  # Caddy says 200 to names that it does not know
            self.door.script = [status]
            self.assertIn(f"HTTP {status} of a proxy", self.refused(3, "put", "k", "v"))
            self.assertNotIn(b"k", self.door.items)
        self.door.script = [502]  # a node may have seen it: asked again with the same key
        self.ok("put", "k", "v")
        self.door.script = [504]
        self.assertIn("outcome_unknown", self.refused(1, "del", "--prefix", "k", "--neighbours"))

    def test_lost_answer_of_a_put_is_asked_again_with_the_same_key(self):
        self.door.script = ["close", UNKNOWN]
        self.ok("put", "k", "v")
        keys = [r[2]["Idempotency-Key"] for r in self.door.requests]
        self.assertEqual((len(keys), len(set(keys))), (3, 1))

    def test_lost_answer_of_a_prefix_delete_is_not_sent_again(self):
        self.door.items[b"p"] = b""
        self.door.script = ["close"]
        self.assertIn("outcome_unknown", self.refused(1, "del", "--prefix", "p/"))
        self.assertEqual(len(self.door.requests), 1)

    def test_unknown_stays_unknown_when_a_later_try_was_not_done(self):
        self.door.script = ["close"] + [NO_LEADER] * 1000
        self.assertIn("outcome_unknown", self.refused(1, "put", "k", "v", "--timeout", "300ms"))

    def test_silent_node_does_not_use_up_the_time(self):
        other = self.add_door(items={b"k": b"v"})
        self.door.script = ["silent"]
        both = f"{self.door.url},{other.url}"
        out = self.ok("get", "k", "--output", "raw", "--timeout", "1s", endpoints=both)
        self.assertEqual(out, b"v")

    def test_slow_node_may_take_longer_than_its_share_of_the_time(self):
        silent = self.add_door()
        endpoints = ",".join([self.door.url] + [silent.url] * 39)
        self.door.items[b"k"] = b"v"
        for words, out in ((("get", "k"), b"v"), (("del", "--prefix=k", "--neighbours"), b"1\n")):
            with self.subTest(words[0]):
                silent.script = ["silent"] * 100
                self.door.script = [lambda: self.door.stopped.wait(0.5)] * 2
                self.door.aside = ("/livez",)
                self.assertEqual(self.ok(*words, "--output", "raw", endpoints=endpoints), out)

    def test_a_node_that_is_up_but_late_is_named_instead_of_a_dead_one(self):
        dead = f"http://127.0.0.1:{free_port()}"
        for endpoints in (f"{self.door.url},{dead}", f"{dead},{self.door.url}"):
            for status, words in ((3, ("get", "k")), (1, ("put", "k", "v"))):
                self.door.script = ["silent"] * 100
                error = self.refused(status, *words, "--timeout", "500ms", endpoints=endpoints)
                self.assertIn(f"{self.door.url}: no answer in time", error)
                self.assertIn("majority", error)
                self.assertNotIn("no node can be reached", error)

    def test_watch_goes_back_to_a_node_without_a_leader_when_the_other_is_dead(self):
        self.door.script = [NO_LEADER, (400, "bad_request", False, "no")]
        dead = f"http://127.0.0.1:{free_port()}"
        status, _, err = self.kvctl("watch", "k", endpoints=f"{self.door.url},{dead}")
        self.assertEqual((status, len(self.door.requests)), (1, 2), err)
        self.refused(3, "watch", "k", endpoints=dead)

    def test_usage(self):
        for arguments in (
            [],
            ["frobnicate"],
            ["auth", "begin"],
            ["get"],
            ["get", "a", "b"],
            ["get", "k", "--output", "xml"],
            ["get", "k", "--frob"],
            ["get", "k", "--endpoints", "nonsense"],
            ["put", "k", "v", "--if-revision", "x"],
            ["completion", "fish"],
        ):
            self.refused(2, *arguments)
        self.assertIn(b"scan [PREFIX]", self.ok("--help"))
        for verb in ("put", "get", "del", "scan", "cluster", "ring"):
            self.assertIn(b"example:\n  kvctl " + verb.encode(), self.ok(verb, "--help"))
            self.assertEqual(self.ok("help", verb), self.ok(verb, "--help"))

    def test_the_words_of_other_tools_suggest_the_right_command(self):
        for word, ours in (("set", "put"), ("delete", "del"), ("rm", "del"), ("dir", "ls"),
                           ("list", "scan"), ("stauts", "status")):
            self.assertEqual(self.refused(2, word, "k"),
                             f'error: there is no command "{word}"; did you mean {ours}?\n')

    def test_help_for_a_misspelt_command_suggests_the_right_one(self):
        self.assertEqual(self.kvctl("help", "imprt"), (
            2, b"", 'error: there is no command "imprt"; did you mean import?\n'))
        self.ok("help", "completion")

    def test_help_has_groups_and_begins_with_the_everyday_commands(self):
        groups = self.ok("help").decode().split("\n\nflags:")[0].split("\n\n")[2:]
        self.assertRegex(groups[0], r"\AEveryday commands:\n  put .*\n  get .*\n  del ")
        for group in groups:
            self.assertRegex(group, r"\A[A-Z].*:(\n  [a-z].*(\n    .*)?){1,8}\Z")

    def test_the_manual_page_has_a_section_for_each_command(self):
        script = pathlib.Path(__file__).resolve().parents[2] / "cmake/manual_page.sh"
        status, page, _ = run("/bin/sh", str(script), KVCTL, "a client", "1")
        self.assertEqual(status, 0)
        for command in (b"put", b"log-level", b"wal"):
            self.assertIn(b"\n.SS " + command + b"\n", page)

    def test_flags_before_the_verb_and_keys_like_flags(self):
        self.ok("--output", "json", "put", "--", "--key", "v")
        self.assertEqual(self.door.items, {b"--key": b"v"})
        self.ok("put", "k", "--", "-h")
        self.assertEqual(self.door.items[b"k"], b"-h")

    def test_completion_of_bash_completes(self):
        script = self.ok("completion", "bash").decode()
        script += "COMP_WORDS=(kvctl sc); COMP_CWORD=1; _kvctl; echo ${COMPREPLY[*]}\n"
        script += "COMP_WORDS=(kvctl scan --rever); COMP_CWORD=2; _kvctl; echo ${COMPREPLY[*]}\n"
        status, out, err = run("/bin/bash", "-c", script)
        self.assertEqual((status, out, err), (0, b"scan\n--reverse\n", ""))
        self.assertIn(b"bashcompinit", self.ok("completion", "zsh"))

    def test_member_changes_are_sent_and_their_plan_is_shown(self):
        out = self.ok("member", "add", "4=127.0.0.1:9004", "--dry-run").decode()
        self.assertEqual(json.loads(self.door.requests[-2][3]),
                         {"add": [{"id": 4, "peer": "127.0.0.1:9004"}], "dry_run": True})
        self.assertRegex(out, r"0 +1,2 +1,2,4 +- +0 now, no quorum during, 1 after +1000")
        self.assertIn("dry run: nothing is changed", out)
        status, out, err = self.kvctl("member", "remove", "2", "3")
        self.assertEqual((status, b"change 5" in out), (0, True))
        self.assertIn("nodes 2,3 must run until the change is done", err)
        self.assertEqual(json.loads(self.door.requests[-2][3]), {"remove": [2, 3]})
        self.assertIn("node 3 must run", self.kvctl("member", "replace", "3", "6=h:1")[2])
        self.assertEqual(json.loads(self.door.requests[-1][3]),
                         {"add": [{"id": 6, "peer": "h:1"}], "remove": [3]})
        self.ok("member", "add", "5=h:2", "--learner")
        self.assertTrue(json.loads(self.door.requests[-2][3])["add"][0]["learner"])
        self.ok("member", "promote", "5")
        self.assertEqual(self.door.requests[-1][1::2], ("/v1/cluster/nodes/5/promote", b""))
        self.ok("member", "promote", "5", "--dry-run")
        self.assertEqual(json.loads(self.door.requests[-1][3]), {"dry_run": True})
        plan = json.loads(self.kvctl("member", "remove", "2", "--output", "json")[1])
        self.assertEqual(plan["change"], "5")

    def test_member_wrong_words_are_usage(self):
        for words in (["add"], ["add", "4"], ["add", "x=h:1"], ["add", "0=h:1"], ["remove"],
                      ["remove", "4294967296"], ["replace", "3"], ["promote"], ["what"]):
            self.refused(2, "member", *words)
        self.refused(2, "leader", "move", "x", "2")
        self.refused(2, "leader", "stay", "0", "2")
        self.assertEqual(self.door.requests, [])

    def test_leader_move(self):
        out = self.ok("leader", "move", "3", "2").decode()
        self.assertEqual(out, "partition 3 is led by node 2\n")
        self.door.script.append((409, "unchanged", False, "no"))
        self.assertIn("unchanged", self.refused(1, "leader", "move", "3", "2"))


if __name__ == "__main__":
    unittest.main()
