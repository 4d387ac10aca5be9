"""What bench-peers makes of its measurements: ratios by round, verdicts, table and picture."""
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import unittest
import xml.etree.ElementTree as ElementTree
from collections import defaultdict
from contextlib import suppress
from dataclasses import replace
from unittest import mock

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, TOOL := os.path.join(HERE, "..", "..", "benchmarks", "peers"))

import beside_leveldb  # noqa: E402
import loads  # noqa: E402
import machine  # noqa: E402
import page  # noqa: E402
import publish  # noqa: E402
import replicated  # noqa: E402
import servers  # noqa: E402
import turns  # noqa: E402
from bench import Bench  # noqa: E402
from machine import Failed  # noqa: E402
from result import Conditions, Results, Row  # noqa: E402
from sections import PUBLISHED, TABLES  # noqa: E402

MACHINE = {"cpu": "a <fast> & small CPU", "cores": 2, "memory_mib": 1024, "kernel": "6",
           "filesystem": "ext4", "etcd": "3.5.1", "redis": "7.0.1", "wrk": "4.1.0",
           "leveldb": "1.23", "rocksdb": "7.8", "lmdb": "0.9", "cairn": "abc", "date": "2026-01-01"}


def measured(target, ours, theirs, **more):
    row = Row("puts", "puts, 64 connections", more.pop("unit", "1/s"), "etcd", target, **more)
    for pair in zip(ours, theirs):
        row.add(*pair)
    return row


def results(rows=()):
    return Results(MACHINE, {"puts": Conditions(3, 10, 60, 0.02, True)}, rows=list(rows))


class Ratios(unittest.TestCase):
    def test_the_ratio_is_the_quotient_of_the_two_printed_figures(self):
        self.assertEqual(measured(None, [10, 20, 100], [1, 20, 10]).ratio, 2)
        self.assertEqual(page.cells(measured(None, [90_449], [10_051]))[1:],  # unrounded: 9.00
                         ["90,400/s", "10,100/s", "etcd", "8.95×", "(1)"])

    def test_a_narrow_spread_includes_its_ratio(self):
        self.assertEqual(page.cells(measured(None, [90_449] * 3, [10_051] * 3))[4:],
                         ["8.95×", "8.95–8.95 (3)"])

    def test_figures_have_three_digits(self):
        for value, unit, text in ((2_558_500, "1/s", "2,560,000/s"), (3.249, "us", "3.25 µs"),
                                  (999.7, "us", "1.00 ms"), (0.015, "s", "15.0 ms"),
                                  (1.042, "s", "1.04 s"), (0, "%", "0 %")):
            self.assertEqual(page.figure(value, unit), text)

    def test_higher_is_met_at_the_target_and_missed_below(self):
        self.assertTrue(measured(6, [60], [10]).met)
        self.assertFalse(measured(6, [59], [10]).met)

    def test_lower_is_met_at_the_target_and_missed_above(self):
        self.assertTrue(measured(0.25, [25], [100], lower_is_better=True).met)
        self.assertFalse(measured(0.25, [26], [100], lower_is_better=True).met)

    def test_a_bound_is_judged_by_round_whatever_the_other_side_does(self):
        row = measured(None, [0.3, 0.1, 0.4], [1, 1, 1], lower_is_better=True, unit="s")
        row.bounds = [0.2, 0.2, 0.5]
        self.assertTrue(row.met)  # 1.5, 0.5, 0.8 of what it may be
        row.bounds = [0.2, 0.2, 0.3]
        self.assertFalse(row.met)
        self.assertIn("| ≤ 200 ms | missed |", page.markdown(results([row])))

    def test_a_row_without_a_target_is_told_and_not_judged(self):
        self.assertIsNone(measured(None, [1], [1]).met)


class Rounds(unittest.TestCase):
    def setUp(self):
        self.said = []
        self.bench = Bench("nowhere", 3, 10, results(), self.said.append, lambda: None)
        self.at_rest = mock.patch("bench.wait_quiet", return_value=0.01).start()
        self.stolen = mock.patch("bench.stolen_cpu_seconds", return_value=0).start()
        self.others = mock.patch("bench.others_cpu_seconds", return_value=0).start()
        self.addCleanup(mock.patch.stopall)

    def section(self, outcomes):
        def once():
            outcome = outcomes.pop(0)
            if isinstance(outcome, Exception):
                raise outcome
            self.row.add(*outcome)

        def measure(bench):
            self.row = bench.row("puts", "1/s", "etcd")
            bench.each_round("puts", once)
        return measure

    def test_a_round_without_a_figure_is_measured_again_and_told(self):
        outcomes = [(1, 1), Failed("no answer"), (2, 1), (3, 1)]
        self.assertTrue(self.bench.measure("puts", self.section(outcomes)))
        self.assertEqual(self.row.ratios(), [1, 2, 3])
        self.assertIn("- puts: puts: no answer", page.markdown(self.bench.results))

    def test_a_section_that_breaks_keeps_what_it_has_and_lets_others_go_on(self):
        self.assertFalse(self.bench.measure("gets", self.section([(1, 1)] + [Failed("x")] * 3)))
        self.assertTrue(self.bench.measure("puts", self.section([(5, 1)] * 3)))
        self.assertEqual([row.ratios() for row in self.bench.results.rows], [[1], [5, 5, 5]])

    def test_a_section_measured_again_takes_the_place_of_its_rows(self):
        for name, rate in (("gets", 1), ("puts", 2), ("gets", 3)):
            self.bench.measure(name, self.section([(rate, 1)] * 3))
        found = {row.section: row.ratio for row in self.bench.results.rows}
        self.assertEqual((len(self.bench.results.rows), found), (2, {"gets": 3, "puts": 2}))

    def objection(self, outcomes=((1, 1),) * 3):
        self.bench.measure("puts", self.section(list(outcomes)))
        return publish.objection(self.bench.results, "puts")

    def test_a_section_is_unfit_until_it_is_measured_to_its_end_on_a_quiet_machine(self):
        self.assertIn("to its end", self.objection([(1, 1)] + [Failed("x")] * 3))
        self.at_rest.return_value = 0.5
        self.assertIn("busy", self.objection())
        self.at_rest.return_value = 0.01
        self.others.side_effect = [0, 1e6, 1e6, 1e6]  # A program starts after the first look.
        self.assertIn("busy", self.objection())
        self.assertEqual(self.objection(), "")

    def test_a_section_is_unfit_if_the_host_withheld_much_time(self):
        self.stolen.side_effect = [0, 1e6]
        self.assertIn("withheld", self.objection())

    def test_a_section_of_a_new_build_outdates_the_others_until_they_are_measured_again(self):
        def outdated_after(name, build):
            with mock.patch("bench.build_digest", return_value=build):
                self.bench.measure(name, self.section([(1, 1)] * 3))
            return list(publish.of_other_versions(self.bench.results, ["puts", "gets"]))
        self.assertEqual(outdated_after("puts", "old") + outdated_after("gets", "old"), [])
        self.assertEqual(outdated_after("puts", "new"), ["gets"])
        self.assertEqual(outdated_after("gets", "new"), [])

    def test_added_sections_keep_the_commit_only_of_the_same_programs(self):
        with mock.patch("bench.build_digest", return_value="same"):
            self.bench.measure("puts", self.section([(1, 1)] * 3))
        for build, commit in (("same", "abc"), ("other", "abc-dirty")):
            later = Results({**MACHINE, "cairn": "abc-dirty"})
            later.go_on_from(self.bench.results, build)
            self.assertEqual(later.environment["cairn"], commit)

    def test_events_that_are_still_on_disk_give_no_figure(self):
        found = {"event_bytes": {"cairn-short-window": [0, 4096, 0]}}
        with mock.patch("beside_leveldb.measure", return_value=found), self.assertRaises(Failed):
            beside_leveldb.disk_space(self.bench)

    def test_each_headline_is_a_row_that_a_section_makes_and_each_row_has_a_table(self):
        found = defaultdict(lambda: defaultdict(lambda: [1]), event_bytes=defaultdict(lambda: [0]))
        stores = ("cairn", "cairn-short-window", "leveldb", *beside_leveldb.OTHERS)
        found["directory_bytes"] = dict.fromkeys(stores, [1])
        mock.patch("beside_leveldb.measure", return_value=found).start()
        mock.patch("etcd_api.loaded_pair").start()
        replicated.add_rows(self.bench, defaultdict(list), {})
        mock.patch.object(self.bench, "each_round").start()
        for name in ("etcd-api", "embedded-mixes-500k", "embedded-mixes-5m", "embedded-reads",
                     "embedded-puts", "disk-space"):
            PUBLISHED[name].run(self.bench)
        self.assertLessEqual(set(publish.HEADLINES), {row.work for row in self.bench.results.rows})
        self.assertLessEqual({row.table for row in self.bench.results.rows}, {"", *TABLES})

    def test_sides_take_turns_in_who_begins(self):
        order = []
        for self.bench.seed in (1, 2):
            found = self.bench.in_turn(lambda: order.append("a") or 1,
                                       lambda: order.append("b") or 2)
            self.assertEqual(found, [1, 2])
        self.assertEqual("".join(order), "abba")


class Pages(unittest.TestCase):
    def setUp(self):
        self.rows = [measured(6, [70, 60], [10, 10]),
                     measured(0.25, [900], [1000], lower_is_better=True, unit="us")]

    def test_the_table_names_both_sides_the_spread_and_the_verdict(self):
        text = page.markdown(results(self.rows))
        self.assertIn("| 65.0/s | 10.0/s | etcd | 6.50× | 6.00–7.00 (2) | ≥ 6× | met |", text)
        self.assertIn("| 900 µs | 1.00 ms | etcd | 0.90× | (1) | ≤ 0.25× | missed |", text)

    def test_the_page_for_users_has_no_aims(self):
        self.assertIn("| etcd | 6.50× | 6.00–7.00 (2) |\n", page.published(self.rows))

    def test_further_stores_get_columns(self):
        head, _, row = page.published([measured(None, [4], [2], others={"LMDB": [8]})]).splitlines()
        self.assertEqual(head, "| work | Cairn | etcd | LMDB | ratio to etcd | spread (rounds) |")
        self.assertIn("| 4.00/s | 2.00/s | 8.00/s | 2.00× | (1) |", row)

    def test_a_store_that_lacks_a_row_gets_a_dash(self):
        rows = [measured(None, [4], [2]), measured(None, [4], [2], others={"floor": [8]}),
                Row("puts", "Cairn's own", "1/s", "", ours=[5])]
        self.assertEqual([cells[1:] for cells in page.rows_of(page.published(rows))],
                         [["4.00/s", "2.00/s", "–", "2.00×", "(1)"],
                          ["4.00/s", "2.00/s", "8.00/s", "2.00×", "(1)"],
                          ["5.00/s", "–", "–", "–", "(1)"]])
        self.assertNotIn("own", page.svg(results(rows)))

    def test_a_small_ratio_does_not_read_as_zero(self):
        self.assertIn("| 0.0049× |", page.published([measured(None, [9], [1840])]))

    def test_results_are_the_same_when_they_are_read_again(self):
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            json.dump(results(self.rows).as_json(), file)
            file.flush()
            self.assertEqual(Results.read(file.name), results(self.rows))

    def test_the_table_takes_its_place_in_a_document(self):
        marks = ("<!-- bench-peers --readme writes this -->\n", "<!-- up to here -->\n")
        old = "before\n" + marks[0] + "old\n" + marks[1] + "after\n"
        self.assertEqual(page.replaced(old, "new\n", "this"), old.replace("old", "new"))
        with self.assertRaises(ValueError):
            page.replaced("no marks", "new\n", "this")

    def test_the_picture_is_whole_and_has_a_bar_for_each_row(self):
        root = ElementTree.fromstring(page.svg(results(self.rows)))
        bars = [shape.get("class") for shape in root.iter("{http://www.w3.org/2000/svg}rect")]
        self.assertEqual(bars, ["paper", "met", "missed"])

    def test_rates_of_several_value_sizes_are_a_curve(self):
        sizes = (16, 1024, 1048576)
        rows = [measured(None, [rate], [1], unit="MiB/s", value_size=size)
                for rate, size in zip((1, 10, 100), sizes)]
        root = ElementTree.fromstring(page.svg(results(rows)))
        line = root.find("{http://www.w3.org/2000/svg}polyline")
        self.assertEqual(len(line.get("points").split()), len(sizes))


class Publishing(unittest.TestCase):
    def setUp(self):
        tables = {"conditions", "replicated-conditions", *TABLES}
        self.old = "".join(f"<!-- bench-peers --readme writes {table} -->\n<!-- up to here -->\n"
                           for table in tables)
        self.front = pathlib.Path(TOOL, "../../README.md").read_text()
        names = [*PUBLISHED, "mixes"]
        self.found = Results(MACHINE, {name: Conditions(3, 10, 60, 0.01, True) for name in names},
                             rows=[Row(name, f"row of {name}", "1/s", "etcd", ours=[2] * 3,
                                       theirs=[1] * 3) for name in names])
        self.found.sections["replicated"].peers = "dqlite 1.2"

    def write_page(self, *flags):
        """Returns the tool's exit status, its messages and the page."""
        with tempfile.TemporaryDirectory() as root:
            readme = pathlib.Path(root, "benchmarks/README.md")
            readme.parent.mkdir()
            readme.write_text(self.old)
            pathlib.Path(root, "README.md").write_text(self.front)
            pathlib.Path(root, "peers.json").write_text(json.dumps(self.found.as_json()))
            ran = subprocess.run([sys.executable, "-B", TOOL, "--readme", "--out", ".", *flags],
                                 cwd=root, capture_output=True, text=True)
            self.front = pathlib.Path(root, "README.md").read_text()
            return ran.returncode, ran.stderr, readme.read_text()

    def test_the_page_gets_the_published_rows_and_the_conditions_of_each_part(self):
        self.found.sections["mixes"].busy = 0.9
        status, said, text = self.write_page()
        self.assertEqual(status, 0, said)
        self.assertEqual(text.count("| row of "), len(PUBLISHED))
        self.assertRegex(text, r"writes redis -->[^<]*row of one-node")
        self.assertEqual(text.count("at most 1.0%"), len(publish.PARTS))
        self.assertEqual((text.count("etcd 3.5.1"), text.count("dqlite 1.2")), (1, 1))

    def test_busy_short_and_missing_sections_are_named_and_leave_the_page_alone(self):
        self.found.sections["failover"].busy = 0.06
        self.found.sections["batches"].seconds = 4
        del self.found.sections["https"]
        status, said, text = self.write_page()
        self.assertEqual((status, text), (2, self.old))
        self.assertIn("--add --only failover,batches,https\n", said)

    def test_two_rounds_and_another_version_leave_both_pages_alone(self):
        front = self.front
        self.found.rows[1].cairn = "older"
        self.found.rows[2].ours.pop()
        status, said, text = self.write_page()
        self.assertEqual((status, text, self.front), (2, self.old, front))
        self.assertRegex(said, "etcd-api: .*Cairn older.*\n.*failover.* 2 of the 3 rounds")

    def test_the_front_page_gets_its_rows_in_two_digits_and_keeps_no_older_one(self):
        self.found.rows.append(Row("embedded-puts", "durable puts", "1/s", "LevelDB",
                                   ours=[3460] * 3, theirs=[4940] * 3))
        self.write_page()
        self.assertIn("- |\n| embedded: durable puts | 3,500/s | 4,900/s, LevelDB |\n<!--",
                      self.front)

    def test_the_front_page_gets_the_worst_row_beside_a_store_of_the_same_kind(self):
        def add(section, work, ours, **more):
            self.found.rows.append(Row(section, work, "1/s", "X", ours=[ours] * 3,
                                       theirs=[10] * 3, **more))
        add("embedded-puts", "at a follower", 1, table="adapter")
        add("history", "history on", 1)
        add("embedded-mixes-5m", "scans", 4, table="each-mix")
        add("batches", "loads", 5)
        self.write_page()
        self.assertIn("- |\n| embedded: scans | 4.0/s | 10/s, X |\n<!--", self.front)
        add("failover", "starts", 30, lower_is_better=True)
        self.write_page()
        self.assertIn("- |\n| cluster: starts | 30/s | 10/s, X |\n<!--", self.front)

    def test_a_row_may_name_another_table_than_its_section(self):
        self.found.rows.append(Row("embedded-puts", "a call", "1/s", "LevelDB", ours=[2] * 3,
                                   theirs=[1] * 3, table="adapter"))
        text = self.write_page()[2]
        self.assertRegex(text, r"writes adapter -->[^<]*a call")
        self.assertEqual(text.count("a call"), 1)

    def test_the_front_page_gives_a_size_in_its_own_unit(self):
        self.found.rows.append(Row("disk-space", "disk space", "MB", "LevelDB",
                                   ours=[51.8] * 3, theirs=[21.0] * 3))
        self.write_page()
        self.assertIn("| embedded: disk space | 52 MB | 21 MB, LevelDB |\n", self.front)

    def test_the_real_page_has_a_place_for_each_table_and_none_is_empty(self):
        text = pathlib.Path(TOOL, "../README.md").read_text()
        publish.with_results(text, self.found, list(PUBLISHED))
        self.assertEqual(text.count("-->\n<!-- up to here"), 0, "run tools/bench-peers --readme")

    def test_a_part_of_some_sections_keeps_no_older_row(self):
        self.old = self.write_page()[2]
        text = self.write_page("--only", "failover")[2]
        self.assertCountEqual(re.findall(r"row of (\S+)", text), ["replicated", "failover"])

    def only_replicated(self):
        """Returns the conditions of a later run that has measured nothing else."""
        rows = [Row("replicated", replicated.MEAN, "1/s", "X", ours=[30] * 3, theirs=[10] * 3),
                Row("replicated", "lone gets", "1/s", "X", ours=[5] * 3, theirs=[10] * 3),
                Row("replicated", "Cairn's own", "1/s", "", ours=[1] * 3)]
        conditions = Conditions(3, 5, 240, 0.01, True, peers="dqlite 1.3")
        self.found = Results({**MACHINE, "date": "2026-02-02"}, {"replicated": conditions},
                             rows=[replace(row, cairn="later") for row in rows])
        return conditions

    def test_the_replicated_part_is_renewed_alone_and_heads_the_front_page(self):
        def headlines():
            return page.rows_of(page.around(self.front, "headlines")[1])
        self.old = pathlib.Path(TOOL, "../README.md").read_text()
        kept = [cells for cells in headlines() if not cells[0].startswith("replicated:")]
        self.only_replicated()
        status, said, text = self.write_page("--only", "replicated")
        self.assertEqual(status, 0, said)
        self.assertEqual(text.partition("\n## Method")[2], self.old.partition("\n## Method")[2])
        self.assertIn("| lone gets |", page.around(text, "replicated")[1])
        self.assertRegex(page.around(text, "replicated-conditions")[1],
                         "4 min on 2026-02-02.*Cairn later, dqlite 1.3;")
        self.assertEqual(headlines(), [["replicated: mean of 17 workloads", "30/s", "10/s, X"],
                                       ["replicated: lone gets", "5.0/s", "10/s, X"], *kept])

    def test_the_replicated_part_alone_needs_a_quiet_machine_and_three_rounds(self):
        self.only_replicated().busy = 0.06
        self.assertIn("the machine was busy", self.write_page("--only", "replicated")[1])
        self.only_replicated()
        self.found.rows[-1].ours.pop()
        status, said, text = self.write_page("--only", "replicated")
        self.assertEqual((status, text), (2, self.old))
        self.assertIn("2 of the 3 rounds", said)


class Replicated(unittest.TestCase):
    """The nodes are scripts. Node 2 leads, and each makes 100 calls in half a second."""
    NODE = """#!/bin/sh
        sum=0 failures=$5
        while read -r command call rest; do
          case $command in
            leads) echo $(($1 == 2)) ;;
            sum) echo $((sum + $6)) ;;
            run)
              if [ "$call" = add ] || [ "$call" = update ]; then sum=$((sum + 100)); fi
              echo 0.5 100 $((failures > 0))
              failures=$((failures - 1)) ;;
            *) echo 1 ;;
          esac
        done"""
    PUT, UPDATE = (replicated.Workload(call, "leader", 1) for call in ("put", "update"))

    def setUp(self):
        self.base = self.enterContext(tempfile.TemporaryDirectory())
        self.bench = Bench(self.base, 1, 1, results(), lambda _: None, lambda: None)
        self.enterContext(mock.patch("bench.wait_quiet", return_value=0))
        self.enterContext(mock.patch("replicated.Embedders.settle"))

    def side(self, name, workloads, failing_runs=0, counted_elsewhere=0, script=NODE):
        program = pathlib.Path(self.base, name + ".sh")
        program.write_text(script)
        program.chmod(0o700)
        return replicated.Embedders(self.bench, name, str(program), workloads,
                                    settings=[str(failing_runs), str(counted_elsewhere)])

    def test_rates_add_up_over_the_nodes_and_only_a_side_with_all_rows_has_a_mean(self):
        ours = self.side("ours", replicated.WORKLOADS, counted_elsewhere=400)
        floor = self.side("floor", replicated.OF_FLOOR)
        replicated.measure(self.bench, ours, floor)
        self.assertEqual(ours.rates["YCSB A at each node, 8 threads"], [600])
        self.assertAlmostEqual(ours.rates[replicated.MEAN][0], 200 * 3 ** (4 / 17))
        self.assertEqual(list(floor.rates), [workload.title for workload in replicated.OF_FLOOR])
        self.assertEqual((ours.processes, self.bench.results.troubles), ({}, []))

    def test_a_turn_with_failed_calls_is_repeated_but_not_for_ever(self):
        replicated.measure(self.bench, side := self.side("once", [self.PUT], failing_runs=1))
        self.assertEqual(side.rates, {self.PUT.title: [200]})
        self.assertIn("1 calls failed", *self.bench.results.troubles)
        with self.assertRaisesRegex(Failed, "failed 3 times"):
            replicated.measure(self.bench, self.side("always", [self.PUT], failing_runs=9))

    def test_a_lost_or_doubled_increment_gives_no_figure(self):
        for name, error in (("loses", -1), ("doubles", 1)):
            side = self.side(name, [self.UPDATE], counted_elsewhere=error)
            with self.assertRaisesRegex(Failed, f"hold {100 + error} after 100 increments"):
                replicated.measure(self.bench, side)
            self.assertEqual(side.rates, {})

    def test_a_node_that_ends_is_named_with_its_last_words(self):
        side = self.side("ends", [self.PUT], script="#!/bin/sh\necho no disk >&2")
        with self.assertRaisesRegex(Failed, "ends node 1 did not answer.*no disk"):
            replicated.measure(self.bench, side)


class Fairness(unittest.TestCase):
    def test_other_programs_count_with_their_children_but_the_kernel_and_the_tool_do_not(self):
        with tempfile.TemporaryDirectory() as proc:
            for offset, flags in enumerate((0, 0, machine.PF_KTHREAD)):
                stat = pathlib.Path(proc, str(os.getpid() + offset), "stat")
                stat.parent.mkdir()
                stat.write_text(f"7 (a) b) S 1 1 1 0 -1 {flags} 9 9 9 9 1 20 300 4000 20")
            self.assertEqual(machine.others_cpu_seconds(proc), 4321 / machine.TICK)

    def test_a_side_with_other_connections_gives_no_figure(self):
        with self.assertRaises(Failed):
            loads.on_connections(64, {"connections": 1})

    def test_redis_runs_for_the_whole_round_though_it_warms_up_slowly(self):
        answers = [mock.Mock(stdout=f"rps\n{rate}") for rate in (100, 1000, 1000)]
        with mock.patch("subprocess.run", side_effect=answers) as run:
            self.assertAlmostEqual(loads.redis_puts(0, 1, 64, 10), 1000)
        self.assertGreater(sum(int(call.args[0][-2]) for call in run.call_args_list[1:]), 10_000)


class Metrics(unittest.TestCase):
    PAGE = b"""# HELP cairn_applied_index newest applied entry
cairn_applied_index{partition="0"} 17
cairn_applied_index{partition="1"} 5
cairn_applied_index_lag 3
"""

    def test_a_metric_is_found_by_its_whole_name_and_told_by_label(self):
        asked, servers.ask = servers.ask, lambda *_, **__: (200, self.PAGE)
        try:
            found = servers.Cairn("nowhere", 1).metric(1, "cairn_applied_index")
        finally:
            servers.ask = asked
        self.assertEqual(found, {'partition="0"}': 17, 'partition="1"}': 5})


class Turns(unittest.TestCase):
    STOP, GO = signal.SIGSTOP, signal.SIGCONT

    def signals(self, looks):
        """What two teams are sent until the generators have ended, or looking at them fails."""
        generators = [mock.Mock(pid=10), mock.Mock(pid=20)]
        with mock.patch("os.kill") as kill, mock.patch("os.waitid", side_effect=looks), \
                mock.patch("turns.TURN_SECONDS", 0), suppress(KeyboardInterrupt):
            turns.take_turns([[10], [20]], generators)
        return [call.args for call in kill.call_args_list]

    def test_one_side_stops_before_the_other_goes_on_until_both_generators_have_ended(self):
        self.assertEqual(self.signals([None, "ended", None, "ended", "ended"]),
                         [(10, self.STOP), (20, self.GO), (20, self.STOP), (10, self.GO),
                          (10, self.GO), (20, self.GO)])

    def test_an_interruption_leaves_nobody_stopped(self):
        self.assertEqual(self.signals([None, KeyboardInterrupt])[-2:],
                         [(10, self.GO), (20, self.GO)])


if __name__ == "__main__":
    unittest.main()
