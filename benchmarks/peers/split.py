"""What clients feel while one partition is split in two."""
import json
import math
import time
from statistics import mean
from typing import NamedTuple

import loads
from bench import Bench
from machine import Failed
from result import NO_PEER
from servers import Cairn

CALM_SECONDS = 6  # before the split; the first and the last of them are not counted
SPLIT_SECONDS_MAX = 60


class Felt(NamedTuple):
    calm_rate: float
    rate: float
    failed: int
    longest_us: float
    seconds: float


def split_under_load(cluster: Cairn, keys: int, timeout: int) -> Felt:
    """Both rates are of one run of kvbench, which goes on while the giver deletes its leftovers."""
    with loads.start_kvbench(cluster.native_endpoints(), "--workload", "put", "--keys", keys,
                             "--no-load", "--warmup", "0s",
                             "--duration", f"{CALM_SECONDS + timeout + 2}s") as load:
        try:
            time.sleep(CALM_SECONDS)
            began = time.monotonic()
            cluster.reshard(2, timeout)
            seconds = time.monotonic() - began
            report = json.loads(load.communicate()[0])
        finally:
            load.kill()
    if report.get("cut_short"):
        raise Failed(report["warnings"][0])
    series, end = report["series"], CALM_SECONDS + max(1, round(seconds))
    return Felt(mean(one["ops"] for one in series[1:CALM_SECONDS - 1]),
                mean(one["ops"] for one in series[CALM_SECONDS:end]), report["errors"],
                max(one["max_us"] for one in series[CALM_SECONDS - 1:end + 2]), seconds)


def split(bench: Bench) -> None:
    keys = bench.keys(1_000_000)
    rate = bench.row(f"puts/s while {keys:,} keys are split, native, 64 clients", "1/s",
                     "before the split", 0.7)
    wait = bench.row("the longest put during that split", "us", NO_PEER, 1, lower=True)
    rounds: list[Felt] = []

    def once() -> None:
        with bench.cairn(3) as cluster:
            bench.load(cluster, keys)
            bench.wait_quiet()
            felt = split_under_load(cluster, keys, 5 + math.ceil(SPLIT_SECONDS_MAX * bench.scale))
        rounds.append(felt)
        rate.add(felt.rate, felt.calm_rate)
        wait.add(felt.longest_us, 250_000)
        rate.note = (f"{sum(one.failed for one in rounds)} requests failed; "
                     f"a split took {mean(one.seconds for one in rounds):.1f} s")
    bench.each_round(rate.work, once, bench.few)
