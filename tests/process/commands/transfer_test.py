"""kvctl export and kvctl import, on real nodes."""
import base64
import contextlib
import http.server
import json
import os
import pathlib
import pty
import select
import subprocess
import tempfile
import threading
import unittest
from urllib.parse import quote

from cluster import BIN, PATIENCE, Cluster, free_ports, wait_until

ALL_BYTES = bytes(range(256))


def encoded(data):
    return base64.b64encode(data).decode()


def bytes_of(item, name):
    return item[name].encode() if name in item else base64.b64decode(item[name + "_base64"])


def lines(pairs, **more):
    return "".join(json.dumps({"key": key, "value": value, **more}) + "\n" for key, value in pairs)


def numbered(prefix, count, value="v"):
    return [(f"{prefix}{number:05}", value) for number in range(count)]


class Transfer(unittest.TestCase):
    size = 1
    flags = ()

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.cluster = stack.enter_context(Cluster(size=cls.size, flags=cls.flags))
        cls.node = cls.cluster.nodes[0]
        cls.endpoints = ",".join(f"{node.host}:{node.http_port}" for node in cls.cluster.nodes)

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = os.environ | {"CAIRN_ENDPOINTS": self.endpoints}

    def start(self, *words, **streams):
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        process = subprocess.Popen(
            [os.path.abspath(f"{BIN}/kvctl"), "--timeout", f"{int(30 * PATIENCE)}s", *words],
            env=self.environment, cwd=self.folder, **pipes | streams)
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        deadline = threading.Timer(120 * PATIENCE, process.kill)  # for tests that read its lines
        deadline.start()
        self.addCleanup(deadline.cancel)
        return process

    def kvctl(self, *words, status=0, given=b""):
        """Returns what it printed; self.said is what it said on stderr."""
        process = self.start(*words)
        printed, said = process.communicate(given.encode() if isinstance(given, str) else given,
                                            120 * PATIENCE)
        self.said = said.decode()
        self.assertEqual(process.returncode, status, f"{words}: {self.said}")
        return printed.decode()

    def load(self, given, *words):
        return json.loads(self.kvctl("import", "--output", "json", *words, given=given))

    def refused(self, given, *words, saying):
        self.assertEqual(self.kvctl("import", *words, given=given, status=1), "")
        self.assertIn(saying, self.said)

    def items(self, prefix):
        listed = json.loads(self.kvctl("scan", prefix, "--output", "json"))["items"]
        return {bytes_of(item, "key")[len(prefix):]: item for item in listed}

    def texts(self, prefix):
        return {key.decode(): item["value"] for key, item in self.items(prefix).items()}

    def put(self, key, value, query=""):
        answer = self.node.ask("PUT", f"/v1/kv/{quote(key, safe='')}{query}", value)
        self.assertEqual(answer.status, 200, answer.body)

    def lease(self):
        return self.kvctl("lease", "grant", "1h", "--output", "raw").strip()


class Formats(Transfer):
    def assert_reads(self, given, expected, *words):
        self.load(given, "--prefix", "read/", *words)
        self.assertEqual(self.texts("read/"), expected)
        self.kvctl("del", "--prefix", "read/")

    def test_each_text_format_is_read_however_it_was_saved(self):
        expected = {"db/host": "café 😀", "port": "5432"}
        pairs = [(key, encoded(value.encode())) for key, value in expected.items()]
        samples = {
            "jsonl": '{"key":"db/host","value":"café \\ud83d\\ude00"}\n\n'
                     '{"value":5432,"key":"port"}',
            "json": '{\n "db": {"host": "café 😀"},\n "port": 5432\n}\n',
            "env": '# settings\n\nexport db/host="café 😀"\n  port = 5432  # the default\n',
            "consul": json.dumps([{"key": key, "flags": 0, "value": value} for key, value in pairs],
                                 indent="\t"),
            "etcd": json.dumps({"header": {"cluster_id": 1, "raft_term": 2}, "count": 2, "kvs": [
                {"key": encoded(key.encode()), "version": 1, "value": value}
                for key, value in pairs]}),
        }
        for name, text in samples.items():
            for line_end, encoding in (("\n", "utf-8"), ("\r\n", "utf-8-sig"), ("\r\n", "utf-16"),
                                       ("\r", "utf-16-be")):
                with self.subTest(name=name, encoding=encoding):
                    mark = "\ufeff" if encoding == "utf-16-be" else ""
                    saved = (mark + text).replace("\n", line_end).encode(encoding)
                    self.kvctl("import", "--dry-run", given=saved)
                    self.assertIn(f"read 2 keys as {name}\n", self.said)
                    self.assert_reads(saved, expected)

    def test_env_values_are_what_a_shell_would_see(self):
        self.assert_reads(
            'A=\nB=a#b\nC=\'x\\n $HOME\'\nD="one\\ntwo \\"2\\"" # note\nE="-----\r\nkey\r\n-----"\n'
            'F=C:\\temp\\new\nG="C:\\Users\\Public"\nH=a=b\nI= # none\nJ=${A}/bin\nexport=1\n',
            {"A": "", "B": "a#b", "C": "x\\n $HOME", "D": 'one\ntwo "2"', "E": "-----\nkey\n-----",
             "F": "C:\\temp\\new", "G": "C:\\Users\\Public", "H": "a=b", "I": "", "J": "${A}/bin",
             "export": "1"})
        self.kvctl("import", "--dry-run", given="A=1\nB=$A\n")
        self.assertIn("line 2: $NAME is stored as it is written", self.said)

    def test_nested_json_keeps_numbers_as_they_are_written(self):
        self.assert_reads('{"a":{"b":1.10,"big":123456789012345678901,"c":{}},"l":[1, {"x": "y"}],'
                          '"n":null,"t":true}',
                          {"a/b": "1.10", "a/big": "123456789012345678901", "a/c": "{}",
                           "l": '[1,{"x":"y"}]', "n": "null", "t": "true"})
        self.assert_reads('{"key":"k","value":"v"}', {"key": "k", "value": "v"}, "--format", "json")

    def test_a_null_value_is_stored_as_its_text(self):
        self.load('{"key":"null/a","value":null}\n'
                  '{"key":"null/b","value":null,"value_base64":"eA=="}', "--format", "jsonl")
        self.assertEqual(self.texts("null/"), {"a": "null", "b": "x"})

    def test_a_bad_line_is_named_and_nothing_is_written(self):
        good = lines(numbered("k", 1500))
        for given, saying in (
                (good + '{"key":"x","value":"v"\n' + good, "line 1501: the record that begins"),
                (good + '{"key":"x","value":"cut', "line 1501: the text ends"),
                (good + '{"key":"x","vaule":"v"}', 'line 1501: unknown field "vaule"'),
                (good + '{"key":"x"}', 'line 1501: the field "value" is missing'),
                (good + '{"key":"x","value_base64":"*"}', "line 1501: \"value_base64\" is not"),
                (good + '{"key":"x","value":"v","ttl":0}', 'line 1501: "ttl" must be'),
                (good + '{"key":"x","value":"\\ud800"}', "line 1501: a string has half"),
                (good + lines([("k00007", "other")]), 'line 1501, key "bad/k00007": line 8 gives'),
                (good + lines([("k" * 4096, "v")]), "at most 4096 bytes"),
                (good + lines([("k00700x", "v" * (1 << 20) + "v")]), "line 1501, key"),
                (lines([("a", "v"), ("b", "v" * (1 << 20) + "v")]), 'line 2, key "bad/b": too_l'),
                (good + '{"key":"x","value":"v",}', "line 1501: remove the comma"),
                (good + "// why", "line 1501: expected an object; this format has no comments"),
                ('{"a":' * 200, "nested more than 100"),
                ('```\n{"a": 1}', "line 1: expected NAME=VALUE, or JSON without a Markdown"),
                ("A=1\nB\n", "line 2: expected NAME=VALUE"),
                ('A=1\nB="open\nC=2\n', "line 2: the closing quote is missing"),
                ('A="C:\\temp"\n', "line 1: it is unclear"),
                ("A=“x”\n", "line 1: the value begins with"),
                ("A=1\nB=café\n".encode("latin-1"), "line 2: it is not UTF-8"),
                ("A=1\nB=2".encode("utf-16")[:-1], "line 2: it is not UTF-8"),
                ("A=1\nB=\ud83d\n".encode("utf-16", "surrogatepass"), "line 2: it is not UTF-8"),
                ("A=1\n".encode("utf-16-le"), "UTF-16 without a byte order mark"),
                ("größe=1\nB\u00a0=2\n", "(U+00A0), which is not ASCII"),
                ('[{"name":"a","text":"true"}]', 'lack the fields "key" and "value"'),
                ('{"header":{"raft_term":1},"kvs":[{"key":"YQ=="}]}', "--keys-only")):
            with self.subTest(saying=saying):
                self.refused(given, "--prefix", "bad/", saying=saying)
        self.assertEqual(self.texts("bad/"), {})

    def test_a_cluster_that_cannot_be_reached_shows_before_the_source_has_ended(self):
        self.environment["CAIRN_ENDPOINTS"] = f"127.0.0.1:{free_ports(1)[0]}"
        process = self.start("import", "--timeout", "1s")
        with contextlib.suppress(BrokenPipeError):
            os.write(process.stdin.fileno(), lines(numbered("k", 5000)).encode())
        self.assertEqual(process.wait(60 * PATIENCE), 3)

    def test_a_source_without_a_byte_is_a_failed_export(self):
        (self.folder / "empty.csv").touch()
        for words in ((), ("empty.csv",), ("--format", "env")):
            self.refused("", *words, saying="it is empty")
        self.assertEqual(self.load("# nothing yet\n")["created"], 0)

    def test_a_key_may_come_twice_if_it_is_clear_which_value_counts(self):
        self.assert_reads("A=1\nB=2\nA=1\n", {"A": "1", "B": "2"})
        self.assert_reads("A=1\nB=2\nA=3\n", {"A": "3", "B": "2"}, "--last-wins")

    def test_what_consul_and_etcd_cannot_bring_along_is_told(self):
        self.load('[{"key":"c/","flags":0,"value":""},{"key":"c/k","flags":7,"value":null}]')
        self.assertIn("flags are dropped", self.said)
        dump = {"header": {"raft_term": 2},
                "kvs": [{"key": "YQ==", "value": "MQ=="}, {"key": "Yg==", "lease": -7587}]}
        self.refused(json.dumps(dump), saying="--leased skip")
        self.assert_reads(json.dumps(dump), {"a": "1"}, "--leased", "skip")
        self.refused(json.dumps(dump | {"more": True}), "--leased", "skip", "--prefix", "c/",
                     "--prune", saying="it is incomplete")
        self.load(json.dumps(dump), "--prefix", "etcd/", "--leased", "10m")
        self.assertEqual(["ttl" in item for item in self.items("etcd/").values()], [False, True])

    def test_a_folder_is_stored_byte_for_byte_and_links_are_a_choice(self):
        tree = self.folder / "tree"
        (tree / "sub/.git").mkdir(parents=True)
        (tree / "sub/.git/HEAD").write_text("x")
        (tree / os.fsdecode(b"sub/\xff")).write_bytes(ALL_BYTES)
        (tree / ".env").write_bytes(b"\xef\xbb\xbfA=1\r\n")
        (tree / "link").symlink_to(".env")
        self.refused("", "tree", saying='"link" is a symbolic link')
        self.load("", "tree", "--prefix", "tree/", "--symlinks", "skip")
        stored = self.items("tree/")
        self.assertEqual({key: bytes_of(item, "value") for key, item in stored.items()},
                         {b".env": b"\xef\xbb\xbfA=1\r\n", b"sub/\xff": ALL_BYTES})
        followed = self.load("", "--from", "tree", "--prefix", "tree/", "--symlinks", "follow")
        self.assertEqual((followed["created"], followed["unchanged"]), (1, 2))
        (tree / "sub/loop").symlink_to("..")
        self.refused("", "tree", "--symlinks", "follow", saying="leads back")
        (tree / "sub/loop").unlink()
        os.mkfifo(tree / "pipe")
        self.refused("", "tree", "--symlinks", "skip", saying="neither a file nor a folder")


class OnePartition(Transfer):
    flags = ("--history", "10m")

    def test_bytes_and_lifetimes_survive_the_way_out_and_in(self):
        self.put(b"out/" + ALL_BYTES, ALL_BYTES)
        self.put("out/controls", bytes(range(128)) * 8192)
        self.put("out/empty", b"")
        self.put("out/timed", b"t", "?ttl=600")
        self.put("out/leased", b"l", f"?lease={self.lease()}")
        self.put("outside", b"no")
        export = self.kvctl("export", "out/")
        self.assertEqual(len([json.loads(line) for line in export.split("\n")[:-1]]), 5)
        done = self.load(export, "--strip-prefix", "out/", "--prefix", "in/")
        self.assertEqual((done["created"], done["transactions"]), (5, 1))
        before, after = self.items("out/"), self.items("in/")
        self.assertEqual({key: bytes_of(item, "value") for key, item in after.items()},
                         {key: bytes_of(item, "value") for key, item in before.items()})
        self.assertEqual({item["mod_revision"] for item in after.values()}, {done["revision"]})
        self.assertTrue(400 < after[b"timed"]["ttl"] <= 600 < after[b"leased"]["ttl"] <= 3601)
        self.assertNotIn("ttl", after[b"empty"])
        self.assertEqual(self.load(export)["updated"], 1)  # Only the ttl begins anew.
        self.assertIn("lease", self.items("out/")[b"leased"])

    def test_a_source_without_lifetimes_keeps_each_deadline(self):
        def left():
            return {key: item.get("ttl") for key, item in self.items("kept/").items()}
        for name in ("same", "changed"):
            self.put(f"kept/{name}", b"1", "?ttl=600")
        self.put("kept/permanent", b"1")
        before = left()
        done = self.load("same=1\nchanged=2\npermanent=2\nnew=2", "--prefix", "kept/")
        self.assertEqual((done["updated"], done["unchanged"]), (2, 1))
        after = left()
        self.assertEqual((after[b"permanent"], after[b"new"]), (None, None))
        for key in (b"same", b"changed"):
            self.assertTrue(400 < after[key] <= before[key], after)
        self.assertEqual(self.texts("kept/")["changed"], "2")

    def test_a_long_lease_becomes_as_long_a_ttl(self):
        lease = self.kvctl("lease", "grant", "90d", "--output", "raw").strip()
        self.put("long/k", b"v", f"?lease={lease}")
        export = self.kvctl("export", "long/")
        self.assertEqual(self.load(export)["unchanged"], 1)
        self.assertEqual(self.load(export, "--prefix", "copy/")["created"], 1)
        self.assertEqual([round(k["ttl"] / 86400) for k in self.items("copy/").values()], [90])
        self.refused('{"key":"k","value":"","ttl":"3654d"}', "--format", "jsonl", saying="10 years")

    def test_the_past_can_be_exported(self):
        wait_until(lambda: self.kvctl("history", "--output", "raw") == "10m\n", 20, "history")
        then = self.load("A=old", "--prefix", "past/")["revision"]
        self.load("A=new", "--prefix", "past/")
        self.assertEqual(self.kvctl("export", "past/", "--revision", str(then)),
                         '{"key":"past/A","value":"old"}\n')

    def test_prune_makes_the_prefix_equal_the_source_and_a_dry_run_shows_how(self):
        self.load("same=1\nchanged=1\nextra=1\ntimed=1", "--prefix", "p/")
        self.put("p/timed", b"1", "?ttl=600")
        self.put("p/service", b"up", f"?lease={self.lease()}")
        self.put("p0", b"neighbour")
        source = lines({"same": "1", "changed": "2", "new": "3", "timed": "1"}.items())
        flags = ("--prefix", "p/", "--prune")
        before = self.texts("p/")
        table = self.kvctl("import", *flags, "--dry-run", given=source)
        self.assertEqual([" ".join(row.split()) for row in table.splitlines()],
                         ["ACTION KEY NOW NEW", "update p/changed 1 2", "delete p/extra 1 (absent)",
                          "create p/new (absent) 3", "skip (leased) p/service",
                          "update p/timed 1 1 (ttl removed)"])
        self.assertEqual(self.load(source, *flags, "--dry-run")["changes"][0],
                         {"action": "update", "key": "p/changed", "now": "1", "new": "2"})
        self.assertEqual(self.texts("p/"), before)
        self.assertEqual(self.load(source, *flags)["transactions"], 1)
        self.assertEqual(self.texts("p"), {"/same": "1", "/changed": "2", "/new": "3",
                                           "/timed": "1", "/service": "up", "0": "neighbour"})
        self.assertEqual(self.load(source, *flags)["transactions"], 0)

    def test_a_prune_that_looks_like_a_mistake_is_refused(self):
        self.load("a=1\nb=2", "--prefix", "m/")
        export = self.kvctl("export", "m/")
        self.kvctl("import", "--prune", given=export, status=2)
        self.refused("\n", "--prefix", "m/", "--prune", saying="it has no keys")
        self.refused(export, "--prefix", "m/", "--prune", saying="Give --within")
        self.refused(export, "--within", "n/", "--prune", saying="is not within")
        self.put("m/c", b"3")
        self.assertEqual(self.load(export, "--within", "m/", "--prune")["deleted"], 1)

    def test_what_fits_is_atomic_and_more_is_told_before(self):
        self.assertEqual(self.load(lines(numbered("fits/", 1024)))["transactions"], 1)
        self.assertNotIn("not atomic", self.said)
        more = lines(reversed(numbered("more/", 2500)))
        self.refused(more, "--atomic", saying="more than one transaction takes")
        self.assertEqual(self.texts("more/"), {})
        self.assertEqual(self.load(more)["transactions"], 3)
        self.assertIn("not atomic", self.said)
        self.assertEqual(len(self.kvctl("export", "more/").splitlines()), 2500)
        sparse = self.load(lines([("fits/00001", "v"), ("more/00900", "w"), ("more/02499", "v")]))
        self.assertEqual((sparse["created"], sparse["updated"], sparse["unchanged"]), (0, 1, 2))

    def test_a_quota_is_checked_before_and_room_is_made_first(self):
        self.kvctl("quota", "set", "q/", "--keys", "1100")
        self.refused(lines(numbered("q/z", 1101)), saying="would hold 1101 keys")
        self.assertEqual(self.load(lines(numbered("q/z", 1100)))["created"], 1100)
        done = self.load(lines(numbered("q/a", 1100)), "--within", "q/", "--prune")
        self.assertEqual((done["created"], done["deleted"]), (1100, 1100))

    def test_what_exceeds_the_memory_is_sorted_in_a_temporary_file(self):
        pairs = [(f"{number * 7 % 40:02}", f"{number:02}" * 400_000) for number in range(40)]
        source = "".join(f"{key}={value}\n" for key, value in [*pairs, ("07", "last")])
        self.environment["TMPDIR"] = str(self.folder / "missing")
        self.refused(source, "--dry-run", saying="TMPDIR")
        self.environment["TMPDIR"] = str(self.folder)
        table = self.kvctl("import", "--dry-run", "--last-wins", given=source).splitlines()[1:]
        self.assertEqual([(row.split()[1], row.split()[3][:4]) for row in table],
                         sorted((key, value[:4]) for key, value in
                                (dict(pairs) | {"07": "last"}).items()))
        self.assertEqual(list(self.folder.iterdir()), [])


class DuringAnUpgrade(Transfer):
    flags = ("--feature-level", "10")

    def test_only_a_ttl_that_must_be_kept_waits_and_nothing_is_written(self):
        self.put("up/k00700", b"old", "?ttl=600")
        self.put("up/leased", b"old", f"?lease={self.lease()}")
        source = "".join(f"{key}={value}\n" for key, value in numbered("k", 1500))
        self.refused(source, "--prefix", "up/", "--timeout", "2s", saying="upgrade_pending")
        self.load("k00700=old\nleased=new", "--prefix", "up/")
        self.assertEqual(self.texts("up/"), {"k00700": "old", "leased": "new"})


class LowerLimits(Transfer):
    flags = ("--batch-operations-max", "100", "--batch-bytes-max", "2MiB")

    def test_transactions_shrink_to_what_the_nodes_take(self):
        source = lines(numbered("n/", 500))
        self.refused(source, "--atomic", saying="more than one transaction takes")
        self.assertEqual(self.load(source)["transactions"], 8)
        self.assertIn("not atomic", self.said)
        self.assertEqual(len(self.texts("n/")), 500)

    def test_keys_of_the_greatest_length_are_compared(self):
        source = "".join(json.dumps({"key_base64": encoded(b"\xfe" * 4093 + b"%03d" % number),
                                     "value": "v"}) + "\n" for number in range(120))
        self.assertEqual(self.load(source)["created"], 120)
        self.assertEqual(self.load(source)["unchanged"], 120)

    def test_a_terminal_shows_the_progress(self):
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        process = self.start("import", stderr=theirs)
        process.communicate(lines(numbered("shown/", 200)).encode(), 120 * PATIENCE)
        shown = b""
        while select.select([ours], [], [], 0)[0]:
            shown += os.read(ours, 4096)
        self.assertRegex(shown, rb"(?s)\rread .*\rcompared .*\rwritten .* MiB of ")


class Rights(Transfer):
    def test_a_partial_view_is_never_taken_for_the_whole(self):
        self.load("open/a=1\nsecret/b=2", "--prefix", "r/")
        self.kvctl("watch", "r/", "--to-dir", "copy", "--once")
        self.environment["CAIRN_TOKEN"] = self.kvctl("auth", "init").strip()
        self.kvctl("auth", "role", "set", "some", "read,write", "r/open/")
        self.kvctl("auth", "user", "set", "ann", "some")
        self.environment["CAIRN_TOKEN"] = self.kvctl("auth", "token", "create", "ann").strip()
        self.assertEqual(self.kvctl("export", "r/", status=1), "")
        self.assertIn("--allow-partial", self.said)
        self.assertEqual(self.kvctl("export", "r/", "--allow-partial"),
                         '{"key":"r/open/a","value":"1"}\n')
        self.refused("open/c=3", "--prefix", "r/", "--prune", saying="--prune cannot see all")
        self.refused(lines(numbered("r/open/", 1500) + [("r/secret/x", "v")]), saying="forbidden")
        self.assertEqual(self.texts("r/open/"), {"a": "1"})
        self.assertEqual(self.load("c=3", "--prefix", "r/open/", "--prune")["deleted"], 1)
        self.kvctl("watch", "r/", "--to-dir", "copy", "--once")
        self.assertTrue((self.folder / "copy/secret/b").exists())
        self.assertFalse((self.folder / "copy/open/a").exists())
        self.assertIn("cannot read: r/secret/b", self.said)
        self.assertNotIn("in step", self.said)


class WriteOnly(Transfer):
    def test_a_key_that_the_user_cannot_read_keeps_its_ttl(self):
        self.put("w/timed", b"1", "?ttl=600")
        self.environment["CAIRN_TOKEN"] = self.kvctl("auth", "init").strip()
        self.kvctl("auth", "role", "set", "blind", "write", "w/")
        self.kvctl("auth", "user", "set", "bob", "blind")
        bob = self.kvctl("auth", "token", "create", "bob").strip()
        self.load("timed=2\nnew=2", "--prefix", "w/", "--token", bob)
        self.assertEqual({key: (item["value"], "ttl" in item)
                          for key, item in self.items("w/").items()},
                         {b"timed": ("2", True), b"new": ("2", False)})


class Intercepting(http.server.HTTPServer):
    """Passes requests to a living node, and calls `before` with each target first."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.server.before(self.path)
            node = next(node for node in self.server.cluster.nodes if node.process)
            fields = {name: text for name, text in self.headers.items() if "Idempotency" in name}
            answer = node.ask(self.command, self.path, body or None, fields)
            self.send_response(answer.status)
            self.send_header("Content-Type", answer.headers["Content-Type"])
            self.send_header("Content-Length", str(len(answer.body)))
            self.end_headers()
            self.wfile.write(answer.body)

        do_POST = do_GET

        def log_message(self, *_):
            pass

    def __init__(self, test, text, action, occurrence=1):
        """Runs the action before that request with this text in its target."""
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.cluster, self.text, self.action, self.left = test.cluster, text, action, occurrence
        self.flags = ("--endpoints", f"127.0.0.1:{self.server_port}")
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        test.addCleanup(self.server_close)
        test.addCleanup(self.shutdown)

    def before(self, target):
        self.left -= self.text in target
        if self.text in target and self.left == 0:
            self.action()


class Failures(Transfer):
    size = 3

    def setUp(self):
        super().setUp()
        self.cluster.start()

    def test_an_export_begins_again_if_its_moment_dies_with_a_node(self):
        def kill_and_change():
            self.cluster.nodes[0].kill()
            self.load(lines([("e/00000", "new"), ("e/00299", "new")]))

        self.load(lines(numbered("e/", 300)))
        export = self.kvctl("export", "e/", *Intercepting(self, "cursor", kill_and_change).flags)
        values = [json.loads(line)["value"] for line in export.splitlines()]
        self.assertEqual(values, ["new", *["v"] * 298, "new"])
        self.assertIn("the export starts again", self.said)

    def test_an_import_outlasts_the_leader(self):
        leader = self.cluster.leader()
        proxy = Intercepting(self, "/v1/txn", leader.kill, occurrence=6)
        self.assertEqual(self.load(lines(numbered("i/", 3000)), *proxy.flags)["created"], 3000)
        self.assertIsNone(leader.process)
        self.assertEqual({item["version"] for item in self.items("i/").values()}, {"1"})

    def test_an_import_that_has_stopped_is_finished_by_the_same_command(self):
        source = lines(numbered("s/", 3000))
        proxy = Intercepting(self, "/v1/txn", occurrence=6,
                             action=lambda: self.kvctl("quota", "set", "s/", "--keys", "1"))
        self.refused(source, *proxy.flags, saying="quota_exceeded")
        self.assertIn("of 3000 changes are known to be written", self.said)
        self.kvctl("quota", "remove", "s/")
        done = self.load(source)
        self.assertGreater(done["unchanged"], 0)
        self.assertEqual(done["created"] + done["unchanged"], 3000)


if __name__ == "__main__":
    unittest.main()
