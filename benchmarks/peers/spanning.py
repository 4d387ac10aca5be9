"""What requests across partitions cost, on three nodes with eight partitions."""
import http.client
import statistics
import time
from contextlib import closing
from functools import partial

import loads
from bench import GATEWAY, Bench
from coordination import AMONG, add_rounds, baseline, http_door, rate_of
from machine import Failed
from servers import Cairn, Etcd, ask
from turns import await_first_scrub

EIGHT = ("--partitions", "8")
SPREAD = f"{AMONG}; 7 of 8 transfers span two partitions"
EVENT_WITHIN_US = 50_000
LONE_RATE = 20  # requests a second, so few that one seldom waits for another


def spanning_txn(bench: Bench) -> None:
    with bench.cairn(3, *EIGHT) as cluster:
        def alone(workload: str) -> float:
            bench.wait_quiet()
            return loads.kvbench(cluster.endpoints(), "--workload", workload, "--clients", 1,
                                 "--keys", 200, "--warmup", "0s", "--seed", bench.seed,
                                 "--rate", LONE_RATE, "--duration", f"{bench.seconds}s")["p50_us"]

        await_first_scrub([cluster])
        row = bench.row("a lone transfer, 8 partitions, median", "us", "a put", 2.5, lower=True)
        add_rounds(bench, row, partial(alone, "txn"), partial(alone, "put"))
        for name, doors in (("HTTP", cluster.endpoints()), ("native", cluster.native_endpoints())):
            row = bench.row(f"transfers, 8 partitions, {name}, 64 clients", "1/s", "puts", 0.35,
                            note=SPREAD)
            add_rounds(bench, row, partial(rate_of, bench, doors, "txn"),
                       partial(rate_of, bench, doors, "put", "--no-load"))


def spanning_etcd(bench: Bench) -> None:
    with bench.running(Cairn(bench.base, 3, EIGHT), Etcd(bench.base, 3)) as (cairn, etcd):
        row = bench.row("transfers, 8 partitions, 64 clients", "1/s", GATEWAY, 2.5, note=SPREAD)
        add_rounds(bench, row, lambda: rate_of(bench, cairn.endpoints(), "txn"),
                   lambda: rate_of(bench, http_door(etcd), "txn", "--target", "etcd"))


def event_delay(bench: Bench, cluster: Cairn, prefix: str) -> float:
    """Returns the p99 of the microseconds from when a put is due to its event at another node."""
    delays: list[float] = []
    with closing(http.client.HTTPConnection("127.0.0.1", cluster.http[2], timeout=10)) as watcher:
        watcher.request("GET", f"/v1/watch?prefix={prefix}")
        stream = watcher.getresponse()
        first = time.monotonic()
        for number in range(max(100, LONE_RATE * bench.seconds)):
            due = first + number / LONE_RATE
            time.sleep(max(0, due - time.monotonic()))
            answer = ask(cluster.http[1], "PUT", f"/v1/kv/{prefix}{len(delays)}", "v")
            if not answer or answer[0] != 200 or b"event: put\n" not in iter(stream.readline, b""):
                raise Failed(f"a put with the answer {answer} gave no event")
            delays.append((time.monotonic() - due) * 1e6)
    return statistics.quantiles(delays, n=100)[-1]


def spanning_watch(bench: Bench) -> None:
    with bench.cairn(3, *EIGHT) as cluster:
        def compare(situation: str) -> None:
            row = bench.row(f"a put to its event, watch of 8 partitions, {situation}, p99", "us",
                            "a watch of one tag", lower=True)
            sides = [partial(event_delay, bench, cluster, prefix) for prefix in ("w/", "%7Bw%7D/")]
            bench.each_round(row.work, lambda: row.add(*bench.in_turn(*sides), EVENT_WITHIN_US))

        bench.wait_quiet()
        compare("idle")
        with loads.start_kvbench(cluster.endpoints(), "--no-load", "--duration", "1h") as load:
            try:
                compare("64 other writers")
                if load.poll() is not None:
                    raise Failed("the other writers have ended early")
            finally:
                load.kill()


def spanning_baseline(bench: Bench) -> None:
    baseline(bench, 8)
