"""kvctl import on what other programs write: it reads them as they were meant, or says why not."""
import csv
import io
import json
import shlex
import subprocess
import unittest

from commands.transfer_test import Intercepting, Transfer, encoded, lines, numbered


class Reading(Transfer):
    def read(self, given, *words):
        """Returns the keys that an import would store."""
        changes = self.load(given, "--dry-run", *words)["changes"]
        return {change["key"]: change["new"] for change in changes}


class Utf16(Reading):
    def test_a_surrogate_pair_may_lie_across_two_reads(self):
        value = "😀" * 10000 + "x" + "😀" * 10000
        for encoding in ("utf-16-le", "utf-16-be"):
            self.assertEqual(self.read(f"\ufeffA={value}".encode(encoding)), {"A": value})


class EmptyNames(Reading):
    def test_a_prefix_makes_no_key_of_an_empty_cell(self):
        self.refused("key,value\n,1\n", "--prefix", "c5/", saying="line 2: a key cannot be empty")
        self.refused("A=1\n=1\n", "--prefix", "c5/", saying="line 2")
        self.assertEqual(self.texts("c5/"), {})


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
        self.refused("A=1\nport: 80\n", saying="line 2: expected NAME=VALUE; for Java's")

    def test_the_content_of_a_file_named_env_decides(self):
        for given, expected in (('{"a": {"b": 1}}', {"a/b": "1"}), ("[a]=1", {"[a]": "1"}),
                                ('[{"key": "a", "flags": 0, "value": "MQ=="}]', {"a": "1"})):
            (self.folder / "f.env").write_text(given)
            self.assertEqual(self.read("", "f.env"), expected)

    def test_a_properties_file_is_read_as_java_reads_it(self):
        given = ('! note \\\nurl=http\\://db\n# note\n\n  a\\ b\\=c : caf\\u00e9 \\ud83d\\ude00\r\n'
                 'list = a,\\\n   #b\\n\ndir=C\\:\\\\\nquoted="x" # kept\nempty=\n'
                 'log.level \t debug now\nbare\ntwice = = 1')
        expected = {"url": "http://db", "a b=c": "café 😀", "list": "a,#b\n", "dir": "C:\\",
                    "quoted": '"x" # kept', "empty": "", "log.level": "debug now", "bare": "",
                    "twice": "= 1"}
        (self.folder / "app.properties").write_bytes(given.encode())
        self.assertEqual(self.read("", "app.properties"), expected)
        self.assertEqual(self.read(given, "--format", "properties"), expected)
        for wrong, saying in (("a=1\n=2\n", "line 2: expected a name"),
                              ("a=C:\\users", "escape is incomplete"),
                              ("a=\\udc00", "half of a surrogate"), (b"a=caf\xe9", "not UTF-8")):
            self.refused(wrong, "--format", "properties", saying=saying)


class JsonFiles(Reading):
    def test_a_list_whose_values_all_look_like_base64_needs_its_format(self):
        given = '[{"key":"colour","value":"Ymx1ZQ=="}]'
        self.refused(given, saying="--format consul to decode them, or --format json")
        self.assertEqual(self.read(given, "--format", "consul"), {"colour": "blue"})
        self.assertEqual(self.read(given, "--format", "json"), {"colour": "Ymx1ZQ=="})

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


class Tables(Reading):
    def saved(self, text, name="t.csv"):
        (self.folder / name).write_bytes(text.encode() if isinstance(text, str) else text)
        return name

    def test_lines_with_an_equals_sign_are_not_taken_for_env(self):
        given = "home,https://example.com/?lang=en\nshop,https://example.com/?page=2\n"
        expected = {"home": "https://example.com/?lang=en", "shop": "https://example.com/?page=2"}
        self.assertEqual(self.read("", self.saved(given, "LINKS.CSV")), expected)
        self.assertIn("so the first row is stored too", self.said)
        self.assertEqual(self.read("key,value\n" + given), expected)
        self.assertEqual(self.read(given, "--format", "csv"), expected)
        self.refused(given, saying="give --format csv or --format env")
        self.refused(given.replace(",", "|"), saying="give --format csv or --format env")
        self.assertEqual(self.read(given.replace(",", "|"), "--format", "csv"), expected)
        self.assertEqual(self.read("A=1|2"), {"A": "1|2"})
        for separator in ";|\t":
            self.refused(f"a{separator}1\n", saying="for CSV give --format csv")
        self.assertEqual(self.read('A="\nkey,value\n"\nB=1,2'), {"A": "\nkey,value\n", "B": "1,2"})

    def test_it_is_read_as_spreadsheets_save_it(self):
        expected = {"{a}/é": 'say "hi"; 1,5\n\tmore', "n": "007", "empty": "", "blank": " x "}
        for separator, encoding, start in ((",", "utf-8", ""), (";", "utf-8-sig", "sep=;\r\n"),
                                           ("\t", "utf-16", ""), (";", "utf-8", "Settings;\n;\n")):
            text = io.StringIO(start, newline="")
            text.seek(len(start))
            csv.writer(text, delimiter=separator).writerows(
                [("Value", "Key", ""), *((value, key, "") for key, value in expected.items()),
                 ("", "", "")])
            with self.subTest(text=text.getvalue()):
                self.assertEqual(self.read(text.getvalue().encode(encoding)), expected)
        self.assertEqual(self.read("ｋｅｙ\u00a0,“value”\n“a”,1\u00a0\n"), {"“a”": "1\u00a0"})
        self.assertEqual(self.read("", self.saved("a\t1,5\n", "t.tsv")), {"a": "1,5"})
        self.assertEqual(self.read("", self.saved("a;1,5\nb;2\n")), {"a": "1,5", "b": "2"})

    def test_what_is_left_out_is_told(self):
        for given, warning in (("note,key,value\nx,a,1", 'columns that are left out: "note"'),
                               ("Title\nkey,value\na,1", "above the header that are left out: 1"),
                               ("key,value\na,1\nkey,value", "repeated headers"),
                               ("key, value\na, 1", "line 2: blanks around a cell are left out")):
            self.assertEqual(self.read(given), {"a": "1"})
            self.assertIn(warning, self.said)

    def test_what_is_unclear_is_refused(self):
        for given, saying in (("a;1,5\n", "which character separates"),
                              ("key,value,\na,1,5", "line 2: it has too many columns"),
                              ("a,1\nb\n", "line 2: it has too few columns"),
                              ('a,"1\nb,2', "line 1: the closing quote is missing"),
                              ('a,"1"2', "line 1: a cell goes on"),
                              ("a,1\nkey,value", "line 1: it stands above the header"),
                              ("key,value,value\na,1,2", "two columns are named value"),
                              ("a,café".encode("cp1252"), "save the file as CSV UTF-8"),
                              (b"PK\3\4" + bytes(40), "it is a workbook")):
            with self.subTest(given=given):
                self.refused("", self.saved(given), saying=saying)

    def test_the_exports_of_databases_keep_their_bytes_or_are_refused(self):
        expected = {"motto": '"Be brief', "port": "8080", "screen": '27"', "title": '"Shop"'}
        for separator in "\t|":
            given = "".join(f"{key}{separator}{value}\n"
                            for key, value in ({"key": "value"} | expected).items())
            self.assertEqual(self.read(given, "--quoting", "none"), expected)
            self.assertNotIn("warning", self.said)
            self.refused(given, saying="line 2: it is unclear whether the quotes belong")
            self.assertEqual(self.read(given, "--quoting", "csv")["title"], "Shop")
            self.assertNotIn("warning", self.said)
        self.refused('key\tvalue\na\t"1\n', saying="give --quoting none")

        copied = 'pem\tone\\ntwo\\t\\101\\x42\ndir\tC:\\\\\nq\t"a,b\\\tc\nnone\t\\N\n\\.\n'
        self.assertEqual(self.read(copied, "--quoting", "copy"),
                         {"pem": "one\ntwo\tAB", "dir": "C:\\", "q": '"a,b\tc', "none": ""})
        self.assertIn("line 4: NULL is stored as an empty value", self.said)
        self.refused("key\tvalue\na\t1\nb\tx\\ny\n", saying="line 3: it is unclear")
        self.refused("a\tb\\", "--quoting", "copy", saying="ends behind a backslash")

    def test_a_table_of_tabs_that_shows_its_dialect_needs_no_flag(self):
        for given, expected in (('"key"\t"value"\na\t"1"', {"a": "1"}),
                                ('key\tvalue\na\t"1,5"\nb\t"7"""', {"a": "1,5", "b": '7"'}),
                                ('key\tvalue\na\t"1\n2"', {"a": "1\n2"}),
                                ("key\tvalue\na\tC:\\temp\\Work", {"a": "C:\\temp\\Work"})):
            self.assertEqual(self.read(given), expected)

    def test_line_ends_within_a_cell_are_kept(self):
        # Some of so many line ends are cut in two where the input is read in pieces.
        expected = {"a": "1\r\n2\n3\r4\r", "b": "x\r\n" * 20_000}
        for end in ("\n", "\r\n"):
            rows = ["key,value", *(f'{key},"{value}"' for key, value in expected.items())]
            self.assertTrue(self.read(end.join(rows)) == expected)

    def test_titles_above_numbers_are_no_key(self):
        numbers = ("--key-column", "1", "--value-column", "2")
        for given in ("Fruit,Amount\napples,3\npears,4\n", "Fruit;Price\napples;1.234,50 €\n",
                      "Id,Name\n1,Ann\n2,Bob\n"):
            self.refused("", self.saved(given), saying="line 1: it has text above numbers")
        self.assertEqual(self.read("", "t.csv", "--key-column", "id", "--value-column", "name"),
                         {"1": "Ann", "2": "Bob"})
        self.assertEqual(len(self.read("", "t.csv", *numbers)), 3)
        self.refused("Stock,\nFruit,Amount\napples,3\n", "--format", "csv", saying="line 2: it has")
        for given in ("host,db\nport,80\nuser,ann\n", "a,1\nb,2\n", "a,db\nb,10.0.0.1\n"):
            self.assertEqual(len(self.read("", self.saved(given))), given.count("\n"))

    def test_a_last_row_of_sums_is_a_choice(self):
        for given in ("key;value\na;1.000,10\nb;0,20\n;\nGrand Total:;1.000,30\n",
                      'key,value\na,"$1,000"\nSubtotal,"$1,000"\nb,$2\nSUM,"$1,002"\n',
                      "key,value,count\na,x,3\nTotal,,3\n", "key,value\na,3\nb,4\nTotal,7\n"):
            self.refused(given, saying="the sum of the rows above. Give --total-row skip")
        self.assertEqual(self.read(given, "--total-row", "skip"), {"a": "3", "b": "4"})
        self.assertEqual(self.read(given, "--total-row", "keep")["Total"], "7")
        self.assertEqual(self.read("key,value\nfree,3\nused,4\ntotal,100\n")["total"], "100")
        self.assertEqual(len(self.read("key,value\na,3\ntotal,3\nb,4\n", "--total-row", "skip")), 3)

    def test_a_column_named_ttl_gives_the_lifetimes(self):
        self.put("ttl/c", b"3", "?ttl=600")
        self.load("key,value,TTL\na,1,3600\nb,2,10m\nc,3,\n", "--prefix", "ttl/")
        self.assertEqual([round(item.get("ttl", 0) / 600) for item in self.items("ttl/").values()],
                         [6, 1, 0])
        for ttl in ("soon", "-1", "3654d", "3.600"):
            self.refused(f"key,value,ttl\na,1,{ttl}\n", saying="line 2: ")

    def test_columns_can_be_chosen(self):
        given = "Code;Country name;code;Value\nDE;Germany;49;x\nFR;France;33;y\n"
        self.refused("", self.saved(given), saying='4 columns; choose two with --key-column and '
                     '--value-column, by their titles or numbers: "Code", "Country name", "code"')
        self.assertEqual(self.read(given, "--key-column", "code", "--value-column", "COUNTRY NAME"),
                         {"49": "Germany", "33": "France"})
        self.assertEqual(self.read(given, "--key-column", "Code"), {"DE": "x", "FR": "y"})
        self.refused(given, "--key-column", "CODE", saying="two columns are named CODE")
        self.refused(given, "--key-column", "iso", saying='no header has the columns "iso" and')
        self.assertEqual(self.read("1\ta\tb\n2\tc\t\n", "--key-column", "2", "--value-column", "3"),
                         {"a": "b", "c": ""})
        self.refused(given, "--key-column", "1", "--value-column", "5", saying='these with --key')
        for wrong in (("--format", "env", "--key-column", "a"), ("--quoting", "sql")):
            self.kvctl("import", *wrong, status=2)

    def test_numbers_within_the_width_are_positions_and_others_are_titles(self):
        first_two = ("--key-column", "1", "--value-column", "2")
        self.assertEqual(self.read("1,Ann,2\n2,Bob,7\n", *first_two), {"1": "Ann", "2": "Bob"})
        self.assertIn("1 and 2 are taken as positions", self.said)
        self.assertEqual(self.read("tea,40,7\ncup,1,2\n", *first_two), {"tea": "40", "cup": "1"})
        self.assertNotIn("taken as positions", self.said)
        self.assertEqual(self.read("2024,1\nx,a\n", "--key-column", "1", "--value-column", "2024"),
                         {"a": "x"})

    def test_the_rule_below_a_header_is_no_key(self):
        for given in ("key,value\n---,-----\na,1\n", "| key | value |\n|---|:--|\n| a | 1 |\n",
                      " key | value\n-----+------\n a   | 1\n"):
            self.assertEqual(self.read(given), {"a": "1"})
            self.assertIn("line 2: the rule below the header is left out", self.said)
        self.assertEqual(self.read("key,value\na,1\n---,---\n"), {"a": "1", "---": "---"})

    def test_a_json_list_of_keys_and_values(self):
        pairs = [{"value": "x" * 70_000, "key": "a"}, {"key": "b", "value": {"n": 1}},
                 {"key": "c", "value": "true"}]
        expected = {"a": "x" * 70_000, "b": '{"n":1}', "c": "true"}
        for given in (json.dumps(pairs), json.dumps(pairs[::-1], indent=2)):
            self.assertEqual(self.read(given), expected)
            self.assertNotIn("warning", self.said)
        self.refused('[{"key":"a"}]', saying='the field "value" is missing')

    def test_yaml_and_ini_are_named_with_a_way_to_convert_them(self):
        for given in ("---\na: 1\n", "db:\n  url: http://a/?b=1\n", "# all\n- A=1\n", "a: 1, b=2"):
            self.refused(given, saying="Convert YAML to JSON with `yq")
        self.refused("", self.saved("a=1", "app.yml"), saying="YAML is not read")
        for given in ("[db]\nhost=a\n", "; about\n[db]\nhost=a\n", "top=1\n[db]\nhost=a\n"):
            self.refused(given, saying="INI and TOML are not read. Convert them to JSON with `jc")


class Folders(Reading):
    def test_a_source_without_lifetimes_leaves_keys_on_their_lease(self):
        lease = self.lease()
        for name in ("same", "changed"):
            self.put(f"svc/{name}", b"up", f"?lease={lease}")
        self.kvctl("watch", "svc/", "--to-dir", "copy", "--once")
        (self.folder / "copy/changed").write_text("down")
        done = self.load("", "copy", "--prefix", "svc/")
        self.assertEqual((done["updated"], done["unchanged"]), (1, 1))
        self.assertEqual(self.texts("svc/"), {"same": "up", "changed": "down"})
        self.load(lines([("svc/same", "up")]))
        self.assertRegex(self.said, 'warning: .* off their lease.*: 1, such as "svc/same"')
        self.kvctl("lease", "revoke", lease)
        self.assertEqual(self.texts("svc/"), {"same": "up"})

    def test_the_list_of_a_synced_folder_within_is_no_key(self):
        self.put("inner/a", b"1")
        self.kvctl("watch", "inner/", "--to-dir", "outer/sub", "--once")
        self.assertEqual(self.read("", "outer"), {"sub/a": "1"})
        self.assertIn(".cairn-files of synced folders left out: 1", self.said)


class Pruning(Transfer):
    def test_a_prefix_that_is_empty_or_lacks_its_slash_needs_a_flag(self):
        before = {"app/OLD": "1", "app-dev/A": "1", "billing": "1"}
        self.load(lines(before.items()))
        source = lines([("app/A", "2")])
        for flags in (("--prefix", "app"), ("--within", "app"), ("--within", "app", "--all")):
            self.kvctl("import", *flags, "--prune", given=source, status=2)
            self.assertIn("add --neighbours", self.said)
        for flags in (("--within", "", "--prune"), ("--prefix", ""), ("--all",)):
            self.kvctl("import", *flags, given=source, status=2)
        self.assertEqual(self.texts(""), before)
        pruned = self.load(source, "--within", "app", "--prune", "--neighbours")
        self.assertEqual(pruned["deleted"], 2)
        self.load(source, "--within", "", "--prune", "--all")
        self.assertEqual(self.texts(""), {"app/A": "2"})


class IfAbsent(Transfer):
    def test_a_key_that_exists_or_is_created_meanwhile_stays(self):
        for count in (5, 1100):  # one transaction, and several
            prefix = f"if{count}/"
            self.put(prefix + "00001", "there")
            proxy = Intercepting(self, "/v1/txn", lambda: self.put(prefix + "00003", "faster"))
            done = self.load(lines(numbered(prefix, count)), "--if-absent", *proxy.flags)
            self.assertEqual((done["created"], done["unchanged"]), (count - 2, 2))
            self.assertEqual(self.texts(prefix),
                             dict(numbered("", count)) | {"00001": "there", "00003": "faster"})

    def test_an_atomic_one_that_is_overtaken_writes_nothing(self):
        proxy = Intercepting(self, "/v1/txn", lambda: self.put("at/b", "faster"))
        self.refused("a=1\nb=2", "--prefix", "at/", "--if-absent", "--atomic", *proxy.flags,
                     saying="Nothing was written")
        self.assertEqual(self.texts("at/"), {"b": "faster"})
        self.kvctl("import", "--prefix", "at/", "--if-absent", "--prune", given="a=1", status=2)


if __name__ == "__main__":
    unittest.main()
