"""Client.to_arrow(), and the SQL server of tools/pipelines. It runs in build/analytics."""
import contextlib
import io
import json
import signal
import unittest
import warnings
from unittest import mock

from setting import WithNodes, cairn, engines, pages, wait_until

import pyarrow
from pyarrow import parquet


class ToArrow(WithNodes):
    def table_of(self, *values, **options):
        self.client.delete_prefix("t/")
        for number, value in enumerate(values):
            self.client.put(f"t/{number}", value if isinstance(value, bytes) else json.dumps(value))
        return self.client.to_arrow("t/", **options)

    def test_members_become_columns_and_nothing_is_lost(self):
        self.begin()
        table = self.table_of(
            {"n": 1, "x": 1, "tags": ["a"], "at": {"city": "Oslo"}, "key": "mine", "on": True},
            {"n": 2**62, "x": 2.5, "tags": [], "at": {"zip": 7}}, b"plain text")
        self.assertEqual(table.column_names, ["key", "value", "revision", "n", "x", "tags", "at",
                                              "value_key", "on"])
        self.assertEqual(table["key"].to_pylist(), ["t/0", "t/1", "t/2"])
        self.assertEqual(table["value"][2].as_py(), "plain text")
        self.assertEqual(table["n"].to_pylist(), [1, 2**62, None])
        self.assertEqual(table["x"].type, pyarrow.float64())
        self.assertEqual(table["tags"].to_pylist(), [["a"], [], None])
        self.assertEqual(table["at"][1].as_py(), {"city": None, "zip": 7})
        self.assertGreaterEqual(int(table.schema.metadata[b"cairn.revision"]),
                                table["revision"][2].as_py())
        for mixed in ([1, "1"], [True, 1.5], [2**64, 1], [2**53 + 1, 0.5], ["\ud800", "a"], [{}]):
            column = self.table_of(*({"m": each} for each in mixed))["m"]
            self.assertEqual([json.loads(each) for each in column.to_pylist()], mixed)
        self.assertEqual(self.table_of(b"\xff", {})["value"].to_pylist(), [b"\xff", b"{}"])
        self.assertEqual(self.table_of().num_rows, 0)
        wide = {str(number): number for number in range(1001)}
        with self.assertRaisesRegex(ValueError, "columns="):
            self.table_of(wide)
        self.assertEqual(self.table_of(wide, columns=["7"]).column_names[3:], ["7"])

    def fill(self, value):
        for start in range(0, 3000, 1000):
            self.client.txn(then=[{"put": f"m/{number}", "value": value}
                                  for number in range(start, start + 1000)])

    def before_first(self, parameter, action):
        """Runs the action before the first request of the client that has this parameter."""
        ask, actions = cairn._cluster.Cluster.ask, [action]

        async def asking(cluster, request):
            if request.query.get(parameter) and actions:
                actions.pop()()
            return await ask(cluster, request)
        return mock.patch.object(cairn._cluster.Cluster, "ask", asking)

    def test_a_table_is_one_moment_even_if_the_node_restarts(self):
        def restart_and_change():
            self.cluster.nodes[0].kill()
            self.cluster.start()
            for key in ("m/0", "m/999"):
                self.cluster.nodes[0].write(key, "new")

        self.begin()
        self.fill("old")
        with self.before_first("cursor", restart_and_change):
            values = self.client.to_arrow("m/")["value"].to_pylist()
        self.assertEqual(values, ["new", *["old"] * 2998, "new"])

    def test_several_partitions_are_one_moment_without_history(self):
        def change():
            for number in range(980, 1000):
                self.cluster.nodes[0].write(f"m/{number}", "new")

        self.begin(1, "--partitions", "4")
        self.fill("old")
        with self.before_first("cursor", change), warnings.catch_warnings():
            warnings.simplefilter("error", RuntimeWarning)
            self.assertEqual(self.client.to_arrow("m/")["value"].to_pylist(), ["old"] * 3000)
        self.assertEqual(self.client.get("m/999").text, "new")

    def test_a_partial_view_must_be_asked_for(self):
        self.begin()
        self.client.put("r/open", "1")
        self.client.put("r/secret", "2")
        admin = ("--token", self.cluster.kvctl("auth", "init")[1].strip(), "auth")
        self.cluster.kvctl(*admin, "role", "set", "some", "read", "r/open", "--neighbours")
        self.cluster.kvctl(*admin, "user", "set", "ann", "some")
        token = self.cluster.kvctl(*admin, "token", "create", "ann")[1].strip()
        with cairn.Client(self.endpoints, token=token) as ann:
            self.assertRaises(cairn.ForbiddenError, ann.to_arrow, "r/")
            self.assertEqual(ann.to_arrow("r/", allow_partial=True)["key"].to_pylist(), ["r/open"])

    def test_the_example_of_the_page_runs(self):
        self.begin()
        [example] = [block.text for block in pages.blocks_of("docs/pipelines.md")
                     if block.language == "python"]
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            exec(example.replace("http://localhost:8001", self.endpoints), {})
        self.assertEqual(printed.getvalue(), "[{'item': 'tea', 'cups_sum': 5}]\n")


class SqlServer(WithNodes):
    def registered(self):
        return [item.lease for item in self.client.list("analytics/servers/")]

    def ask(self, *arguments):
        done = engines.ask_sql_server(self.endpoints, *arguments)
        return done.stdout + done.stderr

    def test_it_registers_follows_its_settings_and_writes_parquet(self):
        self.begin(1, "--partitions", "2")
        for number, item in enumerate(["tea", "tea", "cocoa"]):
            self.client.put(f"orders/{number}", json.dumps({"item": item, "cups": number + 1}))
        server = self.start_example("sql_server", self.endpoints, "--ttl", "3")
        wait_until(self.registered, 20, "the registration")
        sales = "SELECT item, sum(cups) AS cups FROM orders GROUP BY item ORDER BY item"
        self.assertIn("not found", self.ask(sales))

        self.client.put("analytics/settings/tables/empty", "nothing/")
        self.client.put("analytics/settings/tables/orders", "orders/")
        expected = '{"item": "cocoa", "cups": 3}\n{"item": "tea", "cups": 3}\n'
        wait_until(lambda: self.ask(sales) == expected, 10, "the new table")
        self.assertEqual(self.ask("SELECT key FROM empty"), "")
        written = self.ask(sales, "--parquet", "sales").strip()
        self.assertEqual(parquet.read_table(written).to_pydict(),
                         {"item": ["cocoa", "tea"], "cups": [3, 3]})
        self.assertIn("a name has only", self.ask(sales, "--parquet", "../sales"))
        self.assertIn("not supported", self.ask(f"COPY orders TO '{self.folder}/copied.csv'"))
        self.assertEqual([path.name for path in self.folder.rglob("*.*") if path.suffix != ".log"],
                         ["sales.parquet"])
        self.client.put("analytics/settings/rows_max", "1")
        wait_until(lambda: "more than 1 rows" in self.ask(sales), 10, "the new bound")

        [lease] = wait_until(self.registered, 20, "the registration")
        self.cluster.kvctl("lease", "revoke", str(lease))
        wait_until(lambda: self.registered() not in ([], [lease]), 20, "a new registration")
        server.end(signal.SIGTERM)
        self.assertEqual(self.registered(), [])
        server.start()
        wait_until(self.registered, 20, "the registration")
        server.end(signal.SIGKILL)
        wait_until(lambda: not self.registered(), 10, "the lease ends")


if __name__ == "__main__":
    unittest.main()
