"""kvctl import on what other programs write: it reads them as they were meant, or says why not."""
import json
import shlex
import subprocess
import unittest

from transfer_test import Transfer, encoded, lines, numbered


class Reading(Transfer):
    def read(self, given, *words):
        """Returns the keys that an import would store."""
        changes = self.load(given, "--dry-run", *words)["changes"]
        return {change["key"]: change["new"] for change in changes}


class EnvFiles(Reading):
    def test_what_shells_write_comes_back(self):
        values = ["it's mine", "' '", "two words", "room #4", "a\nb's\n\tc", 'say "hi"',
                  "$HOME is 'it'", "a back\\slash's", "a;b c&d", "café 'x'", "\x01\x7f"]
        expected = {f"V{number}": value for number, value in enumerate(values)}

        def by_shell(*command):
            return subprocess.run(command, env=expected, capture_output=True, check=True).stdout
        listed = by_shell("/bin/dash", "-c", "unset PWD; export -p")
        printed = by_shell("/bin/bash", "-c", 'for n in ${!V*}; do printf "$n=%q\\n" "${!n}"; done')
        quoted = "".join(f"{name}={shlex.quote(value)}\n" for name, value in expected.items())
        for text in (listed, printed, quoted):
            with self.subTest(text=text):
                self.assertEqual(self.read(text), expected)

    def test_the_likely_reading_is_taken_and_the_choice_is_told(self):
        for given, expected, warning in (
                ("A=`room #4`", {"A": "room #4"}, "backticks are read as quotes"),
                ("A=`it's\n\"two\"` # note\nB=2", {"A": 'it\'s\n"two"', "B": "2"}, "backticks"),
                ("A=two\\ words # note", {"A": "two words"}, "read as sh reads it"),
                ("export A=1 B='x y' C=", {"A": "1", "B": "x y", "C": ""}, "a key of its own"),
                ("A=1 B=2", {"A": "1 B=2"}, "the whole line is one value"),
                ("A=1; export A", {"A": "1; export A"}, "the whole line is one value"),
                ("export A=1 B=$(id)", {"A": "1 B=$(id)"}, "the whole line is one value"),
                ("A=a\\&b", {"A": "a\\&b"}, "sh would take them away"),
                ("A=-Dname='a b'", {"A": "-Dname='a b'"}, "sh would take them away"),
                ("A=one \\\nB=2", {"A": "one \\", "B": "2"}, "continues no line"),
                ("A='a\\\\b'", {"A": "a\\\\b"}, "python-dotenv means one"),
                ('A="it\\\'s"', {"A": "it\\'s"}, "would read an escape"),
                ("url=http\\://a", {"url": "http\\://a"}, ".properties"),
                ("name=caf\\u00e9", {"name": "caf\\u00e9"}, ".properties")):
            with self.subTest(given=given):
                self.assertEqual(self.read(given), expected)
                self.assertRegex(self.said, f"warning: line 1: .*{warning}")

    def test_plain_cases_get_no_warning(self):
        given = ("A=`one\nB='it\\'s \\\\'\nC=C:\\Program Files\\ # a path\nD=host=db user=ann\n"
                 'E={"a":"b"}\nF=Server=x;Db=y\nG=it\'s\nexport H="1" I="2"\nexport J=a b\n')
        self.assertEqual(self.read(given), {
            "A": "`one", "B": "it's \\", "C": "C:\\Program Files\\", "D": "host=db user=ann",
            "E": '{"a":"b"}', "F": "Server=x;Db=y", "G": "it's", "H": "1", "I": "2", "J": "a b"})
        self.assertNotIn("warning", self.said)

    def test_what_is_unclear_is_refused(self):
        for given in ('A="say "hi""', "A='it''s'", 'A="{"a":1}"', "A='x' y"):
            self.refused(given, saying="line 1: the value goes on behind its closing quote")
        self.refused("A=1\nport: 80\n", saying="line 2: expected NAME=VALUE; YAML and Java's")

    def test_the_content_of_a_file_named_env_decides(self):
        for given, expected in (('{"a": {"b": 1}}', {"a/b": "1"}), ("[a]=1", {"[a]": "1"}),
                                ('[{"key": "a", "flags": 0, "value": "MQ=="}]', {"a": "1"})):
            (self.folder / "f.env").write_text(given)
            self.assertEqual(self.read("", "f.env"), expected)

    def test_a_properties_file_is_named(self):
        (self.folder / "app.properties").write_text("a.b=1\n")
        self.assertEqual(self.read("", "app.properties"), {"a.b": "1"})
        self.assertIn("warning: a .properties file is read as a .env file", self.said)
        (self.folder / "app.properties").write_text("list=a,\\\n  b\n")
        self.refused("", "app.properties", saying="a .properties file is read as a .env file")


class JsonFiles(Reading):
    def test_settings_may_have_comments(self):
        given = ('/* about\n[all] */ // more\n{ // the web\n "Web": {"Url": "http://a/*b*/",},\n'
                 ' "Ports": [80/* plain */, 443,], "On": true// last\n}\n// end')
        for flags in ((), ("--format", "jsonc")):
            self.assertEqual(self.read(given, *flags),
                             {"Web/Url": "http://a/*b*/", "Ports": "[80,443]", "On": "true"})
        self.refused('{"a": 1\n/* open }', saying="line 2: the comment lacks its closing")
        self.refused('{/* a\nb */ "a": 1 # why\n}', saying="line 2: expected a comma or }; a comm")

    def test_the_output_of_scan_gives_its_keys(self):
        self.load(lines([("s/a", "x" * 70_000), ("s/b", "2")]))
        moved = ("--strip-prefix", "s/", "--prefix", "t/")

        def scan(*words):
            return self.kvctl("scan", "--output", "json", *words)
        self.assertEqual(self.read(scan("s/"), *moved), {"t/a": "x" * 70_000, "t/b": "2"})
        self.assertEqual(self.read(scan("s/b"), *moved), {"t/b": "2"})
        self.assertEqual(self.read(scan("none/")), {})
        self.refused(scan("s/", "--limit", "1"), *moved, "--prune", saying="it is incomplete")
        self.refused(scan("s/", "--keys-only"), saying="without --keys-only")
        self.assertEqual(self.read('{"items":[{"key":"a"}],"next":1}'),
                         {"items": '[{"key":"a"}]', "next": "1"})
        self.kvctl("del", "--prefix", "s/")

    def test_an_answer_without_keys_gets_a_warning(self):
        counted = self.kvctl("scan", "n/", "--count", "--output", "json")
        self.assertEqual(list(self.read(counted, "--prefix", "n/", "--prune")),
                         ["n/count", "n/revision"])
        self.assertIn("warning: it looks like the output of kvctl scan --count", self.said)
        self.read(self.node.ask("GET", "/v1/kv?limit=many").body)
        self.assertIn("warning: it looks like a node's answer to a request that has", self.said)
        self.read('{"count": 1, "revision": 2, "name": "mine"}')
        self.assertNotIn("warning", self.said)

    def test_the_pairs_of_etcd_are_decoded_and_cairn_s_are_not(self):
        pair = {"key": encoded(b"/a"), "create_revision": 2, "mod_revision": 2, "version": 1,
                "value": encoded(b"1")}
        other = pair | {"key": encoded(b"/b")}
        of_gateway = {name: str(value) for name, value in pair.items()}
        for given in (json.dumps(pair) + "\n" + json.dumps(other), json.dumps([pair, other]),
                      json.dumps(of_gateway, indent=2) + json.dumps(other)):
            self.assertEqual(self.read(given), {"/a": "1", "/b": "1"})
        self.assertEqual(self.read(json.dumps(pair | {"version": "1"})), {"L2E=": "MQ=="})

    def test_what_is_not_read_is_named(self):
        self.read('{"action":"get","node":{"dir":true,"nodes":[{"key":"/a","value":"1"}]}}')
        self.assertIn("warning: it looks like a dump of etcd v2", self.said)
        snapshot = bytes(8) + b"\4" + bytes(7) + b"\xed\xda\x0c\xed\2" + bytes(4000)
        self.refused(snapshot, saying="it is a snapshot of etcd")
        self.kvctl("backup", "all.cairn")
        self.refused("", "all.cairn", saying="it is a backup, which kvctl restore reads")
        self.refused(b"meta.json" + bytes(500), saying="it is not text")
        self.refused('["app/","app/a"]', saying="?recurse, not ?keys")

    def test_consul_s_export_and_answer_are_read_with_their_folders(self):
        pairs = {"app/": None, "app/db/": None, "app/db/host": encoded(b"h")}
        export = [{"key": key, "flags": 0, "value": value or ""} for key, value in pairs.items()]
        answer = [{"LockIndex": 0, "Key": key, "Flags": 0, "Value": value, "CreateIndex": 1,
                   "ModifyIndex": 1} for key, value in pairs.items()]
        for given in map(json.dumps, (export, answer)):
            self.assertEqual(self.read(given, "--within", "app/", "--prune"),
                             {"app/": "", "app/db/": "", "app/db/host": "h"})
            self.assertEqual(self.read(given, "--strip-prefix", "app/"),
                             {"db/": "", "db/host": "h"})
            self.assertIn('the empty key "app/" is left out', self.said)
        self.refused(lines([("app/", "v")]), "--strip-prefix", "app/", saying="cannot be empty")
        self.read(json.dumps([answer[2] | {"Session": "adf4238a"}]))
        self.assertIn("a Consul session has locked", self.said)


class Folders(Reading):
    def test_a_key_that_loses_its_lease_gets_a_warning(self):
        lease = self.lease()
        for name in ("same", "changed"):
            self.put(f"svc/{name}", b"up", f"?lease={lease}")
        self.load(self.kvctl("export", "svc/"))
        self.assertNotIn("warning", self.said)
        self.kvctl("watch", "svc/", "--to-dir", "copy", "--once")
        (self.folder / "copy/changed").write_text("down")
        for flags in (("--dry-run",), ()):
            self.assertEqual(self.load("", "copy", "--prefix", "svc/", *flags)["updated"], 2)
            self.assertRegex(self.said, 'warning: .* off their lease.*: 2, such as "svc/changed"')

    def test_the_list_of_a_synced_folder_within_is_no_key(self):
        self.put("inner/a", b"1")
        self.kvctl("watch", "inner/", "--to-dir", "outer/sub", "--once")
        self.assertEqual(self.read("", "outer"), {"sub/a": "1"})
        self.assertIn(".cairn-files of synced folders left out: 1", self.said)


class Pruning(Transfer):
    def test_a_prefix_without_its_slash_gets_a_warning_first(self):
        self.load(lines([("app/A", "1"), ("app-dev/A", "1"), ("apple", "1")]))
        self.load("A=2", "--prefix", "app", "--prune", "--dry-run")
        self.assertRegex(self.said, 'warning: "app" does not end .*: 2, such as "app-dev/A"')
        self.load("A=2", "--prefix", "app/", "--prune")
        self.assertNotIn("warning", self.said)
        self.load(lines(numbered("", 1100)), "--prefix", "app", "--prune")
        self.assertLess(self.said.index("does not end"), self.said.index("not atomic"))


if __name__ == "__main__":
    unittest.main()
