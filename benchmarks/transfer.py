#!/usr/bin/env python3
"""Imports and exports a million keys, and shows the time and the peak memory of kvctl.

It fails if the export differs from what was imported, or if kvctl exceeds its bound on memory.
The aim for the time is only shown, since that depends on the machine. CAIRN_BIN names the programs.
"""

import argparse
import filecmp
import os
import pathlib
import subprocess
import sys
import time
from collections.abc import Iterable

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests/process"))
os.environ["KVD_INVARIANT_FILE"] = ""  # Nodes are measured without their checks.

from cluster import BIN, Cluster, wait_until  # noqa: E402

SECONDS_AIM_FOR_A_MILLION = 20
MEBIBYTES_MAX = 200


def write_source(path: pathlib.Path, numbers: Iterable[int], value_bytes: int) -> None:
    with open(path, "w") as file:
        for number in numbers:
            value = f"{number * 0x9e3779b97f4a7c15 % 2**64:016x}"
            value = (value * (value_bytes // 16 + 1))[:value_bytes]
            file.write(f'{{"key":"bench/{number:010}","value":"{value}"}}\n')


def measure(what: str, command: list[str], output: pathlib.Path, keys: int) -> bool:
    """Prints a row, and returns whether the memory stayed within its bound."""
    began = time.monotonic()
    with open(output, "wb") as file:
        process = subprocess.Popen(command, stdout=file)
    _, status, used = os.wait4(process.pid, 0)
    seconds, mebibytes = time.monotonic() - began, used.ru_maxrss / 1024
    if status != 0:
        sys.exit(f"error: {' '.join(command)} has failed")
    aim = "met" if seconds <= SECONDS_AIM_FOR_A_MILLION * keys / 1e6 else "missed"
    print(f"| {what} | {seconds:.1f} s | {used.ru_utime + used.ru_stime:.1f} s | "
          f"{mebibytes:.0f} MiB | {aim} |", flush=True)
    return mebibytes <= MEBIBYTES_MAX


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--value-bytes", type=int, default=100)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--partitions", default="1")
    options = parser.parse_args()
    keys = options.keys
    with Cluster(options.nodes, ["--partitions", options.partitions], on_disk=True) as cluster:
        wait_until(lambda: cluster.nodes[0].ask("GET", "/v1/node").json()["feature_level"] ==
                   cluster.nodes[0].ask("GET", "/v1/node").json()["feature_level_offered"],
                   20, "the feature level")
        folder = pathlib.Path(cluster.dir)
        ordered, shuffled, export = (folder / name for name in ("ordered", "shuffled", "export"))
        write_source(ordered, range(keys), options.value_bytes)
        prime = 2_654_435_761  # It has no factor in common with the count, so each key comes once.
        write_source(shuffled, (n * prime % keys for n in range(keys)), options.value_bytes)
        kvctl = [f"{BIN}/kvctl", "--endpoints",
                 ",".join(f"{node.host}:{node.http_port}" for node in cluster.nodes)]
        print(f"{keys} keys with values of {options.value_bytes} bytes; nodes: {options.nodes}, "
              f"partitions: {options.partitions}\n"
              "| step | time | CPU time of kvctl | its peak memory | 20 s a million |\n"
              "| --- | --: | --: | --: | --- |", flush=True)
        bounded = [measure(what, kvctl + words, output, keys) for what, words, output in (
            ("import, unsorted", ["import", str(shuffled)], folder / "result"),
            ("export", ["export", "bench/"], export),
            ("import again, with `--prune`",
             ["import", str(export), "--within", "bench/", "--prune"], folder / "result"))]
        if not filecmp.cmp(ordered, export, shallow=False):
            sys.exit("error: the export differs from what was imported")
    if not all(bounded):
        sys.exit(f"error: kvctl took more than {MEBIBYTES_MAX} MiB")


if __name__ == "__main__":
    main()
