#!/usr/bin/env python3
"""Prints a request's CPU time on each node's threads, for several protocols and clusters.

usage: benchmarks/peers/thread_costs.py    (in the repository's root, after the release build)
"""
import pathlib
import statistics
import sys
import tempfile
from collections import Counter

import loads
from servers import Cairn, wait_for
from sharding import leaders_are_spread
from turns import await_first_scrub

REQUESTS, ROUNDS = 100_000, 3
# The workloads for each number of nodes and partitions: request, protocol and pipeline.
CASES = {
    (3, 1): [("get", "HTTP", 1), ("get", "native", 16),
             ("put", "HTTP", 1), ("put", "native", 1), ("put", "native", 16)],
    (3, 64): [("put", "native", 1)],
    (9, 18): [("put", "native", 16)],
}


def nanoseconds_by_thread(pid: int) -> Counter[str]:
    spent: Counter[str] = Counter()
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        used = int((task / "schedstat").read_text().split()[0])
        spent[(task / "comm").read_text().strip().rpartition("-")[2]] += used
        spent["all"] += used
    return spent


def one_round(cluster: Cairn, work: str, protocol: str, pipeline: int) -> list[float]:
    """Returns the microseconds of the busiest node's threads, and then those of all nodes."""
    endpoints = cluster.leaders_door() if protocol == "HTTP" else cluster.native_endpoints()
    before = {pid: nanoseconds_by_thread(pid) for pid in cluster.pids()}
    loads.kvbench(endpoints, "--workload", work, "--no-load", "--warmup", "0s", "--ops", REQUESTS,
                  *(("--pipeline", pipeline) if pipeline > 1 else ()))
    nodes = [nanoseconds_by_thread(pid) - then for pid, then in before.items()]
    costs = [[node[thread] / REQUESTS / 1000 for node in nodes]
             for thread in ("loop", "apply", "all")]
    return [max(each) for each in costs] + [sum(each) for each in costs]


def measure(cluster: Cairn, partitions: int) -> None:
    await_first_scrub([cluster])
    wait_for(lambda: leaders_are_spread(cluster), 60, "the leaders are spread")
    loads.kvbench(cluster.native_endpoints(), "--pipeline", 8, "--warmup", "0s", "--ops", 1)
    for work, protocol, pipeline in CASES[cluster.nodes, partitions]:
        rounds = [one_round(cluster, work, protocol, pipeline) for _ in range(ROUNDS)]
        cells = " | ".join(f"{statistics.median(column):.1f}" for column in zip(*rounds))
        name = f"{work}, {protocol}" + (f", pipeline {pipeline}" if pipeline > 1 else "")
        print(f"| {name} | {cluster.nodes} | {partitions} | {cells} |", flush=True)


def main() -> None:
    if len(sys.argv) > 1:
        sys.exit(__doc__)
    print("| request | nodes | partitions | busiest event loop | busiest apply thread "
          "| busiest node | all event loops | all apply threads | all nodes |\n| --- |"
          + " --: |" * 8)
    for nodes, partitions in CASES:
        with tempfile.TemporaryDirectory() as base:
            cluster = Cairn(base, nodes, ["--partitions", str(partitions)])
            try:
                cluster.start()
                measure(cluster, partitions)
            finally:
                cluster.stop()


if __name__ == "__main__":
    main()
