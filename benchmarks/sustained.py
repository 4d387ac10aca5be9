#!/usr/bin/env python3
"""Runs sustained_bench for each store in turn, prints the medians as Markdown and draws the load.

    benchmarks/sustained.py build/release/bin/sustained_bench RESULTS_DIR --picture FILE.svg

A run whose results are in RESULTS_DIR already is not repeated. The stores lie below TMPDIR, one at
a time, and need up to three times --megabytes.
"""
import argparse
import json
import math
import statistics
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

Line = dict[str, float]
Point = tuple[float, float]

STORES = {"cairn": "Cairn", "cairn-inline": "Cairn without value files", "leveldb": "LevelDB",
          "rocksdb": "RocksDB"}
COLOURS = ("#2f9e6e", "#5b8def", "#d9822b", "#b05bd6")
# The sizes of values, and the share of --megabytes that is loaded with each.
SHARES = {1024: 1.0, 256 << 10: 0.4, 256: 0.1, 512: 0.2}
# Smaller values stay in the tables by default. They are loaded with value files and without.
THRESHOLD_BYTES = 1024
THRESHOLD_STORES = ["cairn-files", "cairn-inline"]
LOAD, GETS, SCAN = "load, MB/s", "random gets a second", "scan, MB/s"
STYLE = """text { font: 13px system-ui, sans-serif; fill: #1f2933 } .paper { fill: #ffffff }
.grid { stroke: #7b8794; stroke-opacity: .3 } polyline { fill: none; stroke-width: 1.8 }
@media (prefers-color-scheme: dark) { text { fill: #e4e7eb } .paper { fill: #16191d } }"""


class Figure(NamedTuple):
    value: float
    decimals: int


class Run:
    """What sustained_bench has printed. Of a phase that ran twice, the last one counts."""

    def __init__(self, path: Path) -> None:
        lines = [json.loads(line) for line in path.read_text().splitlines()]
        self.seconds: list[Line] = [line for line in lines if line.get("during") == "load"]
        self.phases: dict[str, Line] = {line["phase"]: line for line in lines if "phase" in line}

    def figures(self) -> dict[str, Figure]:
        load, gets, scan = (self.phases[name] for name in ("load", "gets", "scan"))
        figures = {
            LOAD: Figure(load["bytes"] / load["seconds"] / 1e6, 1),
            "CPU seconds for each GB": Figure(load["cpu_seconds"] / load["bytes"] * 1e9, 1),
            "bytes written for each user byte": Figure(load["written"] / load["bytes"], 1),
            "the longest batch, ms": self.longest_ms("longest_write"),
            "the longest get beside it, ms": self.longest_ms("longest_get"),
            GETS: Figure(gets["items"] / gets["seconds"], 0),
            SCAN: Figure(scan["bytes"] / scan["seconds"] / 1e6, 0),
        }
        if last := self.phases.get("overwrite"):
            figures["second overwrite, MB/s"] = Figure(last["bytes"] / last["seconds"] / 1e6, 1)
            figures["then disk for each live byte"] = Figure(last["disk"] / last["bytes"], 2)
        return figures

    def longest_ms(self, name: str) -> Figure:
        return Figure(max(line[name] for line in self.seconds) * 1e3, 0)

    def windows(self, seconds: int) -> list[list[Line]]:
        """Each window begins with the last line of the one before."""
        lines: list[Line] = [dict.fromkeys(self.seconds[0], 0.0), *self.seconds]
        return [lines[at:at + seconds + 1] for at in range(0, len(lines) - 1, seconds)]


Rounds = dict[str, list[Run]]  # by store


def measure(program: str, path: Path, store: str, megabytes: int, value_bytes: int) -> Run:
    if not path.exists():
        phases = ["gets", "scan"]
        if (store, value_bytes) == ("cairn", 1024):
            phases += ["overwrite", "overwrite"]
        print(f"{store}: {megabytes} MB in values of {value_bytes} bytes ...", file=sys.stderr)
        unfinished = path.with_suffix(".unfinished")
        with unfinished.open("w") as out:
            subprocess.run([program, store, str(megabytes), str(value_bytes), *phases],
                           stdout=out, check=True)
        unfinished.rename(path)
    return Run(path)


def measure_in_turn(arguments: argparse.Namespace, stores: list[str], megabytes: int,
                    value_bytes: int) -> Rounds:
    rounds: Rounds = {store: [] for store in stores}
    for number in range(1, arguments.rounds + 1):
        print(f"round {number} of {arguments.rounds}", file=sys.stderr)
        for store in stores:
            path = arguments.results / f"{store}-{megabytes}-{value_bytes}-{number}.jsonl"
            rounds[store].append(measure(arguments.program, path, store, megabytes, value_bytes))
    return rounds


def cell(figures: list[Figure], unit: str = "") -> str:
    """Returns the median, with the least and the most behind it if there are several figures."""
    values = [figure.value for figure in figures]
    median, least, most = (f"{value:,.{figures[0].decimals}f}"
                           for value in (statistics.median(values), min(values), max(values)))
    return f"{median}{unit} ({least}–{most})" if len(values) > 1 else f"{median}{unit}"


def markdown(head: list[str], rows: list[list[str]]) -> str:
    rule = ["---", *("--:" for _ in head[1:])]
    return "".join(f"| {' | '.join(row)} |\n" for row in [head, rule, *rows])


def table(title: str, rounds: Rounds) -> str:
    columns = [{name: cell([run.figures()[name] for run in runs]) for name in runs[0].figures()}
               for runs in rounds.values()]
    rows = [[name, *(column.get(name, "") for column in columns)] for name in max(columns, key=len)]
    return markdown([title, *(STORES[store] for store in rounds)], rows)


def ratios_to_inline(rounds: Rounds) -> list[str]:
    pairs = [(files.figures(), inline.figures()) for files, inline in zip(*rounds.values())]
    ratios = ([Figure(files[name].value / inline[name].value, 2) for files, inline in pairs]
              for name in (LOAD, GETS, SCAN))
    return [cell(figures, "×") for figures in ratios]


def median_load(runs: list[Run]) -> Run:
    return sorted(runs, key=lambda run: run.figures()[LOAD])[len(runs) // 2]


def chart(title: str, top: int, curves: list[list[Point]], logarithmic: bool) -> list[str]:
    left, width, height = 70, 880, 150

    def scale(value: float) -> float:
        return math.log10(value) if logarithmic else value
    xs, ys = ([point[axis] for curve in curves for point in curve] for axis in (0, 1))
    if logarithmic:
        levels = [10.0**e for e in range(math.floor(scale(min(ys))), math.ceil(scale(max(ys))) + 1)]
    else:
        levels = round_steps(max(ys))
    times = round_steps(max(xs))

    def x_at(seconds: float) -> float:
        return left + width * seconds / times[-1]

    def y_at(value: float) -> float:
        low, high = scale(levels[0]), scale(levels[-1])
        return top + height * (high - scale(value)) / (high - low or 1)
    out = [f'<text x="20" y="{top - 14}" font-weight="600">{title}</text>']
    for level in levels:
        y = y_at(level)
        out += [f'<line class="grid" x1="{left}" x2="{left + width}" y1="{y:.0f}" y2="{y:.0f}"/>',
                f'<text x="{left - 8}" y="{y + 4:.0f}" text-anchor="end">{level:g}</text>']
    out += [f'<text x="{x_at(time):.0f}" y="{top + height + 18}" text-anchor="middle">{time:g} s'
            "</text>" for time in times]
    for curve, colour in zip(curves, COLOURS):
        points = " ".join(f"{x_at(x):.1f},{y_at(y):.1f}" for x, y in curve)
        out.append(f'<polyline stroke="{colour}" points="{points}"/>')
    return out


def round_steps(most: float) -> list[float]:
    """Returns up to seven round numbers, from 0 to at least `most`."""
    unit = 10.0**math.floor(math.log10(most / 6))
    step = next(unit * factor for factor in (1, 2, 5, 10) if unit * factor * 6 >= most)
    return [step * n for n in range(math.ceil(most / step) + 1)]


def picture(title: str, runs: dict[str, Run]) -> str:
    def rate(window: list[Line]) -> float:
        first, last = window[0], window[-1]
        return (last["bytes"] - first["bytes"]) / (last["seconds"] - first["seconds"]) / 1e6

    def longest(name: str) -> Callable[[list[Line]], float]:
        return lambda window: max(line[name] * 1e3 for line in window[1:])

    def written(window: list[Line]) -> float:
        return window[-1]["written"] / max(window[-1]["bytes"], 1)
    charts = [("MB a second", rate, False),
              ("The longest batch, in ms", longest("longest_write"), True),
              ("The longest get, in ms", longest("longest_get"), True),
              ("Bytes written so far for each user byte", written, False)]
    seconds = max(1, max(len(run.seconds) for run in runs.values()) // 100)
    out = ['<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 980 950">',
           f"<style>{STYLE}</style>", '<rect class="paper" width="100%" height="100%"/>',
           f'<text x="20" y="26" font-weight="600">{title}; each point covers {seconds} s</text>']
    for number, (store, colour) in enumerate(zip(runs, COLOURS)):
        out += [f'<rect x="{20 + 220 * number}" y="46" width="18" height="4" fill="{colour}"/>',
                f'<text x="{44 + 220 * number}" y="53">{STORES[store]}</text>']
    for number, (name, value, logarithmic) in enumerate(charts):
        curves = [[(window[-1]["seconds"], value(window)) for window in run.windows(seconds)]
                  for run in runs.values()]
        if logarithmic:  # In a window in which no call has ended, none is the longest.
            curves = [[point for point in curve if point[1] > 0] for curve in curves]
        out += chart(name, 105 + 220 * number, curves, logarithmic)
    return "\n".join([*out, "</svg>\n"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", help="sustained_bench")
    parser.add_argument("results", type=Path, help="a folder for the results of the runs")
    parser.add_argument("--megabytes", type=int, default=5000, help="of 1 KiB values (5000)")
    parser.add_argument("--rounds", type=int, default=3, help="runs of each store (3)")
    parser.add_argument("--stores", nargs="+", choices=STORES, default=list(STORES),
                        help="for values of 1 KiB or more (all)")
    parser.add_argument("--values", nargs="+", type=int, choices=SHARES, default=list(SHARES),
                        help="the sizes of values; less is loaded of all but 1024 (all)")
    parser.add_argument("--picture", type=Path, help="where to draw the load of 1 KiB values")
    arguments = parser.parse_args()
    if arguments.picture and 1024 not in arguments.values:
        parser.error("--picture needs 1024 among --values")
    if arguments.rounds < 1:
        parser.error("--rounds must be at least 1")
    arguments.results.mkdir(parents=True, exist_ok=True)
    small_values = []
    for value_bytes in arguments.values:
        megabytes = math.ceil(arguments.megabytes * SHARES[value_bytes])
        title = f"{megabytes / 1000:g} GB in values of {value_bytes:,} bytes"
        if value_bytes < THRESHOLD_BYTES:
            rounds = measure_in_turn(arguments, THRESHOLD_STORES, megabytes, value_bytes)
            small_values.append([title, *ratios_to_inline(rounds)])
            continue
        rounds = measure_in_turn(arguments, arguments.stores, megabytes, value_bytes)
        print(table(title, rounds), flush=True)
        if arguments.picture and value_bytes == 1024:
            medians = {store: median_load(runs) for store, runs in rounds.items()}
            arguments.picture.write_text(picture(title, medians))
    if small_values:
        print(markdown(["with value files, beside without", "load", "random gets", "scan"],
                       small_values))


if __name__ == "__main__":
    main()
