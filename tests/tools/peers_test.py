"""What bench-peers makes of its measurements: ratios by round, verdicts, table and picture."""
import json
import os
import signal
import sys
import tempfile
import unittest
import xml.etree.ElementTree as ElementTree
from contextlib import suppress
from unittest import mock

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "..", "benchmarks", "peers"))

import page  # noqa: E402
import servers  # noqa: E402
import turns  # noqa: E402
from bench import Bench  # noqa: E402
from machine import Failed  # noqa: E402
from result import Results, Row  # noqa: E402

MACHINE = {"cpu": "a <fast> & small CPU", "cores": 2, "memory_mib": 1024, "kernel": "6",
           "filesystem": "ext4", "etcd": "3.4.1", "redis": "7.0.1", "wrk": "4.1.0",
           "cairn": "abc", "date": "2026-01-01"}


def measured(target, ours, theirs, **more):
    row = Row("puts", "puts, 64 connections", more.pop("unit", "1/s"), "etcd", target, **more)
    for pair in zip(ours, theirs):
        row.add(*pair)
    return row


def results(rows=(), busiest=0.02):
    return Results(MACHINE, ["tools/bench-peers"], 3, busiest, rows=list(rows))


class Ratios(unittest.TestCase):
    def test_the_ratio_is_the_median_of_the_rounds_not_the_ratio_of_the_medians(self):
        row = measured(None, [10, 40, 90], [10, 10, 10])
        self.assertEqual(row.ratio, 4)
        uneven = measured(None, [10, 20, 100], [1, 20, 10])
        self.assertEqual(uneven.ratio, 10)  # medians alone would say 2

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
        self.bench = Bench("nowhere", 3, results(), self.said.append, lambda: None)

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
        self.assertIn("| 65/s | 10/s | etcd | 6.50× | 6.00–7.00 | ≥ 6× | met |", text)
        self.assertIn("| 0.90 ms | 1.00 ms | etcd | 0.90× | 0.90–0.90 | ≤ 0.25× | missed |", text)

    def test_the_page_for_users_has_no_aims_and_one_rate_of_puts(self):
        again = measured(0.9, [20], [40])
        again.section, again.work, again.peer = "growth", "puts with five nodes", "three nodes"
        alone = measured(1, [51], [50], unit="MB/s", note="under puts")
        alone.work, alone.peer = "catch-up", "the aim"
        transfers = measured(0.3, [10], [40])
        transfers.section, transfers.work, transfers.peer = "spanning-txn", "transfers", "puts"
        found = results([*self.rows, again, alone, transfers])
        text = page.published(found)
        self.assertIn("| transfers | 10/s |  | puts | 0.25× |", text)
        self.assertIn("| 65/s | 10/s | etcd | 6.50× | 6.00–7.00 |\n", text)
        self.assertIn("| puts with five nodes |  |  | three nodes | 0.50× |", text)
        self.assertIn("| catch-up (under puts) | 51.0 MB/s |  |  |  |  |\n", text)
        picture = page.svg(page.without_aims(found)).partition("</style>")[2]
        self.assertNotRegex(text + picture, r"\b(aim|met|missed)\b")

    def test_each_row_stands_under_its_topic(self):
        self.rows[0].section, self.rows[1].section = "failover", "gets"
        self.assertRegex(page.published(results(self.rows)),
                         r"### Puts, gets and mixes\n[^#]*0\.90×[^#]*### Failover\n[^#]*6\.50×")

    def test_a_small_ratio_does_not_read_as_zero(self):
        self.assertIn("| 0.005× |", page.published(results([measured(None, [9], [1840])])))

    def test_a_busy_machine_is_said(self):
        self.assertIn("quiet", page.markdown(results(self.rows)))
        self.assertIn("was 40% busy", page.markdown(results(self.rows, busiest=0.4)))

    def test_results_are_the_same_when_they_are_read_again(self):
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            json.dump(results(self.rows).as_json(), file)
            file.flush()
            self.assertEqual(Results.read(file.name), results(self.rows))

    def test_the_table_takes_its_place_in_a_document(self):
        marks = ("<!-- bench-peers --readme writes this -->\n", "<!-- up to here -->\n")
        old = "before\n" + marks[0] + "old\n" + marks[1] + "after\n"
        self.assertEqual(page.replaced(old, "new\n"), old.replace("old", "new"))
        with self.assertRaises(ValueError):
            page.replaced("no marks", "new\n")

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
