"""Cairn's etcd API beside etcd. Both get the same gRPC requests from the same client."""
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import partial

import loads
from bench import Bench
from coordination import add_rounds
from machine import free_ports
from result import Row
from servers import Cairn, Cluster, Etcd

GRPC = "etcd, gRPC"
PAGE_KEYS = 500  # as kubectl and client-go ask for
PERCENTILES = {"median": "p50_us", "p99": "p99_us", "p99.9": "p999_us"}


class CairnWithEtcdApi(Cairn):
    def __init__(self, base: str, nodes: int) -> None:
        super().__init__(base, nodes)
        self.etcd = [0] + free_ports(nodes)

    def command(self, node: int) -> list[str]:
        return super().command(node) + ["--etcd", f"127.0.0.1:{self.etcd[node]}"]


def leaders_url(cluster: Cluster) -> str:
    ports = cluster.etcd if isinstance(cluster, CairnWithEtcdApi) else cluster.http
    return f"http://127.0.0.1:{ports[cluster.leader()]}"  # type: ignore[attr-defined]


def grpc_door(cluster: Cluster) -> list[str]:
    return [leaders_url(cluster), "--target", "grpc"]


@contextmanager
def loaded_pair(bench: Bench) -> Iterator[tuple[Cluster, ...]]:
    with bench.running(CairnWithEtcdApi(bench.base, 3), Etcd(bench.base, 3)) as sides:
        for side in sides:
            bench.say(f"{side.name}: loading {bench.keys(100_000):,} keys")
            loads.kvbench(*grpc_door(side), "--clients", 16, "--pipeline", 32,
                          "--keys", bench.keys(100_000), "--warmup", "0s", "--ops", 1)
        yield sides


def restart(etcd: Cluster) -> None:
    """etcd reads fastest after a restart, when its read buffers are small."""
    for node in list(etcd.processes):
        etcd.kill(node)
    etcd.start(fresh=False)


def run_load(bench: Bench, door: list[str], connections: int, *flags: object) -> dict[str, float]:
    return loads.on_connections(connections, bench.kvbench(
        *door, "--clients", connections, "--connections", connections,
        "--keys", bench.keys(100_000), *flags))


def compare(bench: Bench, sides: tuple[Cluster, ...], rows: dict[str, Row], connections: int,
            *flags: object) -> None:
    """Each row gets the figure of kvbench that is its key in `rows`."""
    def once() -> None:
        ours, theirs = bench.in_turn(*(
            partial(run_load, bench, grpc_door(side), connections, *flags) for side in sides))
        for name, row in rows.items():
            row.add(ours[name], theirs[name])
    bench.each_round(next(iter(rows.values())).work, once)


def compare_lists(bench: Bench, sides: tuple[Cluster, ...], keys: int, aim: int | None) -> None:
    """A list may last longer than a run, so the rate follows from its latency."""
    row = bench.row(f"gRPC: objects listed, {keys:,} in pages of {PAGE_KEYS}", "1/s", GRPC, aim)

    def rate(side: Cluster) -> float:
        bench.wait_quiet()
        found = loads.kvbench(leaders_url(side), "--target", "grpc", "--workload", "list",
                              "--keys", keys, "--scan-length", PAGE_KEYS, "--clients", 1,
                              "--duration", f"{bench.seconds}s", "--no-load", "--warmup", "0s")
        return keys * 1e6 / found["mean_us"]
    bench.each_round(row.work, lambda: row.add(
        *bench.in_turn(*(lambda side=side: rate(side) for side in sides))))


def lists(bench: Bench) -> None:
    """The two lengths show whether a list's time grows in proportion."""
    with loaded_pair(bench) as sides:
        restart(sides[1])
        compare_lists(bench, sides, bench.keys(100_000) // 10, None)
        compare_lists(bench, sides, bench.keys(100_000), 3)


def compare_by_go_client(bench: Bench, sides: tuple[Cluster, ...], work: str, puts: bool) -> None:
    """A client library takes more CPU time than kvbench, which costs the faster server more."""
    def rate(side: Cluster) -> float:
        bench.wait_quiet()
        return loads.etcd_client(leaders_url(side), puts, bench.keys(100_000), bench.seconds,
                                 bench.seed)
    row = bench.row(f"{work}, etcd's Go client", "1/s", "etcd")
    add_rounds(bench, row, partial(rate, sides[0]), partial(rate, sides[1]))


def compare_latency(bench: Bench, sides: tuple[Cluster, ...], rate: int, connections: int,
                    percentiles: Iterable[str]) -> None:
    """Both stores get the same schedule, at a rate that both can keep."""
    work = f"{rate:,} puts/s" + (", 1 connection" if connections == 1 else "")
    rows = {PERCENTILES[name]: bench.row(f"{work}, {name}", "us", "etcd", lower=True)
            for name in percentiles}
    compare(bench, sides, rows, connections, "--rate", rate, "--pipeline", 64)


def etcd_api(bench: Bench) -> None:
    def by_kvbench(work: str, workload: str) -> None:
        row = bench.row(work, "1/s", "etcd")
        compare(bench, sides, {"ops_per_second": row}, 64, "--workload", workload)

    with loaded_pair(bench) as sides:
        restart(sides[1])
        compare_by_go_client(bench, sides, "linearizable gets", puts=False)
        by_kvbench("linearizable gets, `kvbench`", "get")
        compare_by_go_client(bench, sides, "puts", puts=True)
        by_kvbench("guarded updates, `kvbench`", "guarded")
        compare_latency(bench, sides, 500, 1, ["median", "p99"])


def latency(bench: Bench) -> None:
    """These tails need long rounds."""
    with loaded_pair(bench) as sides:
        compare_latency(bench, sides, 500, 1, PERCENTILES)
        compare_latency(bench, sides, 2000, 64, ["p99"])


def protocols(bench: Bench) -> None:
    row = bench.row("native puts, 16 connections, 1,024 in flight", "1/s", "Cairn's gRPC", 1.2)
    with bench.running(CairnWithEtcdApi(bench.base, 3)) as (cluster,):
        def rate(native: bool) -> float:
            door = [cluster.leaders_door(native)] if native else grpc_door(cluster)
            return run_load(bench, door, 16, "--pipeline", 64)["ops_per_second"]

        bench.load(cluster, bench.keys(100_000))
        bench.each_round(row.work, lambda: row.add(
            *bench.in_turn(partial(rate, True), partial(rate, False))))
