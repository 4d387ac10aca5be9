#!/usr/bin/env python3
"""Measures what I/O threads take off the leader's event loop, over HTTP and gRPC, and
calculates the ceilings of docs/sizing.md. Run it in the repository's root, after the release build.
A cluster with I/O threads and one without take short turns. The latencies need a quiet machine.
"""
import argparse
import itertools
import os
import statistics
import subprocess
import tempfile
from collections import Counter
from contextlib import ExitStack

import loads
from etcd_api import CairnWithEtcdApi, grpc_door
from servers import BIN
from thread_costs import nanoseconds_by_thread
from turns import await_first_scrub, take_turns

KEYS, REQUESTS, LONE_REQUESTS = 20_000, 40_000, 1_000
THREADS_BY_CORES = {4: 2, 8: 6, 16: 12}  # as --io-threads auto chooses
Sides = list[CairnWithEtcdApi]


def door_of(side: CairnWithEtcdApi, protocol: str) -> list[str]:
    return grpc_door(side) if protocol == "gRPC" else [side.leaders_door()]


def load_in_turns(sides: Sides, protocol: str, *arguments: object) -> list[dict[str, float]]:
    doors = [door_of(side, protocol) for side in sides]
    with ExitStack() as running:
        generators: list[subprocess.Popen[str]] = []
        for door in doors:
            generators.append(running.enter_context(loads.start_kvbench(
                *door, "--keys", KEYS, "--no-load", "--warmup", "0s", *arguments)))
            running.callback(generators[-1].kill)
        take_turns([[generator.pid, *side.pids()] for side, generator in zip(sides, generators)],
                   generators)
        results = [loads.result_of(generator) for generator in generators]
    return results


def one_round(sides: Sides, protocol: str, work: str) -> list[float]:
    """Returns the figures of a row."""
    leaders = [side.processes[side.leader()].pid for side in sides]
    before = [nanoseconds_by_thread(pid) for pid in leaders]
    load_in_turns(sides, protocol, "--workload", work, "--clients", 64, "--ops", REQUESTS)
    spent: list[Counter[str]] = [nanoseconds_by_thread(pid) - then
                                 for pid, then in zip(leaders, before)]
    lone = [loads.kvbench(*door_of(side, protocol), "--workload", work, "--keys", KEYS, "--no-load",
                          "--warmup", "0s", "--clients", 1, "--rate", 500, "--ops", LONE_REQUESTS)
            for side in sides]
    return [*(side[thread] / REQUESTS / 1000 for side in spent for thread in ("loop", "all")),
            100 * spent[1]["loop"] / spent[1]["all"], spent[1]["all"] / spent[0]["all"],
            lone[0]["p50_us"], lone[1]["p50_us"] - lone[0]["p50_us"]]


def measure(sides: Sides, rounds: int) -> dict[str, list[float]]:
    print("| request | loop, without | leader, without | loop, with | leader, with | loop's share "
          "| leader, ratio | lone request, without | more with |\n| --- |" + " --: |" * 8)
    rows = {}
    for work, protocol in itertools.product(("get", "put"), ("HTTP", "gRPC")):
        name = f"{work}, {protocol}"
        columns = zip(*(one_round(sides, protocol, work) for _ in range(rounds)))
        rows[name] = [statistics.median(column) for column in columns]
        print("| {} | {:.1f} | {:.1f} | {:.1f} | {:.1f} | {:.0f} % | {:.2f}× | {:.0f} | {:+.0f} |"
              .format(name, *rows[name]), flush=True)
    return rows


def print_ceilings(rows: dict[str, list[float]]) -> None:
    """All that the loop does not do counts as work of the I/O threads."""
    heads = "".join(f" {cores} cores |" for cores in THREADS_BY_CORES)
    print(f"\n| requests a second | no I/O threads |{heads}\n| --- |" + " --: |" * 4)
    for name, (loop_without, _, loop, leader, *_) in rows.items():
        busiest = [max(loop, (leader - loop) / threads) for threads in THREADS_BY_CORES.values()]
        cells = " | ".join(f"{round(1e6 / each, -3):,.0f}" for each in (loop_without, *busiest))
        print(f"| {name} | {cells} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--threads", type=int, default=2, help="default: %(default)s")
    parser.add_argument("--rounds", type=int, default=5, help="default: %(default)s")
    parser.add_argument("--baseline", metavar="DIR", help="has the kvd of the side without them")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as base, ExitStack() as running:
        sides = [CairnWithEtcdApi(os.path.join(base, name), 3) for name in ("without", "with")]
        sides[0].kvd = os.path.join(options.baseline or BIN, "kvd")
        sides[0].flags = [] if options.baseline else ["--io-threads", "0"]
        sides[1].flags = ["--io-threads", str(options.threads)]
        for side in sides:
            running.callback(side.stop)
            side.start()
        await_first_scrub(sides)
        for side in sides:
            loads.kvbench(side.native_endpoints(), "--keys", KEYS, "--pipeline", 8,
                          "--warmup", "0s", "--ops", 1)
        rows = measure(sides, options.rounds)
    if options.threads > 0:
        print_ceilings(rows)


if __name__ == "__main__":
    main()
