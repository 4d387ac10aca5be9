"""What transactions and history cost, and whether plain calls are as fast as in another build."""
import os
import subprocess
from collections.abc import Callable

import loads
from bench import GATEWAY, Bench
from machine import Failed
from result import Row
from servers import Cairn, Etcd
from turns import Side, add_turns, await_first_scrub

ACCOUNTS = 20_000
TRANSFER_BYTES = 560  # With its key, such a value has as many bytes as a transfer's six texts.
AMONG = f"{ACCOUNTS:,} keys"
BASELINE = os.environ.get("CAIRN_BASELINE")  # the directory of another build's kvd


def http_door(cluster: Cairn | Etcd) -> str:
    return f"http://127.0.0.1:{cluster.http[cluster.leader()]}"


def rate_of(bench: Bench, door: str, workload: str, *arguments: str) -> float:
    """Loads the keys each time, since a transfer must know the revisions of its accounts."""
    bench.wait_quiet()
    return loads.kvbench(door, "--workload", workload, "--keys", bench.keys(ACCOUNTS),
                         "--warmup", "500ms", "--duration", f"{bench.seconds}s",
                         "--seed", bench.seed, *arguments)["ops_per_second"]


def add_rounds(bench: Bench, row: Row, ours: Callable[[], float], theirs: Callable[[], float],
               rounds: int | None = None) -> None:
    bench.each_round(row.work, lambda: row.add(*bench.in_turn(ours, theirs)), rounds)


def txn_and_put(bench: Bench) -> None:
    """A transfer has two conditions and two puts. Only committed ones count. It takes nearly twice
    a put's CPU time but waits as long for the disk, so the ratio is lower on a faster disk."""
    keys = ["--keys", bench.keys(ACCOUNTS)]
    with bench.running(Cairn(bench.base, 3, name="txn"), Cairn(bench.base, 3)) as (ours, theirs):
        await_first_scrub([ours, theirs])
        for name, native in (("HTTP", False), ("native", True)):
            row = bench.row(f"transfers, {name}, 64 clients", "1/s", "puts", 0.75, note=AMONG)
            add_turns(bench, row, Side(ours, [*keys, "--workload", "txn"], native),
                      Side(theirs, [*keys, "--workload", "put"], native))
        row = bench.row("transfers, native, 64 clients", "1/s", "puts of as many bytes", None,
                        note=AMONG)
        add_turns(bench, row, Side(ours, [*keys, "--workload", "txn"], True),
                  Side(theirs, [*keys, "--workload", "put", "--value-size", str(TRANSFER_BYTES)],
                       True))


def txn_and_etcd(bench: Bench) -> None:
    with bench.pair(keys=1000) as (cairn, etcd):
        def compare(distribution: str, target: float | None, rounds: int | None) -> None:
            def rate(cluster: Cairn | Etcd) -> float:
                return rate_of(bench, http_door(cluster), "txn", "--target", cluster.name,
                               "--distribution", distribution)

            row = bench.row(f"transfers, {distribution}, 64 clients", "1/s", GATEWAY, target,
                            note=AMONG)
            add_rounds(bench, row, lambda: rate(cairn), lambda: rate(etcd), rounds)

        compare("uniform", 6, None)
        compare("zipfian", None, bench.few)


def beside(bench: Bench, ours: Cairn, theirs: Cairn, other_side: str,
           aims: list[tuple[str, str, float]]) -> None:
    """Compares two clusters over HTTP. An aim is a workload, the name of its row and a ratio."""
    with bench.running(ours, theirs):
        await_first_scrub([ours, theirs])
        for cluster in (ours, theirs):
            bench.load(cluster, bench.keys(100_000))
        for workload, work, target in aims:
            load = ["--workload", workload, "--keys", bench.keys(100_000), "--no-load"]
            add_turns(bench, bench.row(work, "1/s", other_side, target), Side(ours, load),
                      Side(theirs, load))


def history(bench: Bench) -> None:
    beside(bench, Cairn(bench.base, 3, ["--history", "10m"], "history"), Cairn(bench.base, 3),
           "history off", [("put", "puts, history on", 0.7)])


def baseline_name() -> str:
    """Returns what the other build calls itself, such as "kvd 0.4.0"."""
    return subprocess.run([f"{BASELINE}/kvd", "--version"], check=True, text=True,
                          stdout=subprocess.PIPE).stdout.strip()


def baseline(bench: Bench, partitions: int = 1) -> None:
    if not BASELINE:
        raise Failed("set CAIRN_BASELINE to the directory that holds the other build's kvd")
    flags = ["--partitions", str(partitions)]
    load = "64 clients" if partitions == 1 else f"{partitions} partitions, 64 clients"
    beside(bench, Cairn(bench.base, 3, flags), Cairn(bench.base, 3, flags, "baseline", BASELINE),
           baseline_name(), [("put", f"puts, {load}", 0.95),
                             ("get", f"linearizable gets, {load}", 0.95)])
