"""Cairn beside etcd with a round trip between the peers. kvbench sends both the same gRPC requests,
and clients are not delayed. A request takes at least one round trip at the leader, and two at a
follower. Large values are limited by the one disk that all nodes share."""
import json
import os
import subprocess
import time
from base64 import b64encode
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import NamedTuple

import loads
from bench import Bench
from etcd_api import GRPC, CairnWithEtcdApi
from machine import Failed, free_ports
from servers import BIN, Cairn, Cluster, Etcd, ask, wait_for

SCHEDULED = ("--rate", 500, "--clients", 8, "--pipeline", 64)
KEYS = 1000
LARGE_VALUE = 256 << 10
MISSED_VALUE = 4096


class Linked(NamedTuple):
    cluster: Cluster
    set_round_trip: Callable[[int], None]


class Load(NamedTuple):
    round_trip_ms: int
    work: str
    at_leader: bool
    unit: str
    flags: tuple
    aim: float  # in round trips, or else as a ratio to etcd


LOADS = (
    Load(10, "500 puts/s at the leader, median", True, "round trips", ("put", *SCHEDULED), 1.25),
    Load(10, "500 puts/s at a follower, median", False, "round trips", ("put", *SCHEDULED), 2.3),
    Load(10, "64 clients at the leader, gets", True, "1/s", ("get",), 2),
    Load(60, "500 gets/s at the leader, median", True, "round trips", ("get", *SCHEDULED), 1.15),
    Load(60, "500 gets/s at a follower, median", False, "round trips", ("get", *SCHEDULED), 2.3),
    Load(60, "2,048 puts in flight at a follower", False, "1/s", ("put", "--pipeline", 32), 1.5),
    # It comes last, because both stores go on merging what it wrote.
    Load(10, "64 clients, 256 KiB values", True, "MB/s", ("put", "--value-size", LARGE_VALUE), 1),
)


class EtcdWithShortLog(Etcd):
    """Sends a snapshot to a follower that has missed a few thousand writes, as Cairn does."""

    def command(self, node: int) -> list[str]:
        return super().command(node) + ["--snapshot-count", "5000"]


@contextmanager
def linked(bench: Bench, cluster: Cluster) -> Iterator[Linked]:
    """Runs the cluster with a relay between its peers."""
    cluster.listed = [0] + free_ports(cluster.nodes)
    ports = [str(port) for pair in zip(cluster.listed[1:], cluster.peer[1:]) for port in pair]
    with subprocess.Popen([os.path.join(BIN, "link_relay"), *ports], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, text=True) as relay:
        def set_round_trip(milliseconds: int) -> None:
            assert relay.stdin and relay.stdout
            print(milliseconds, file=relay.stdin, flush=True)
            if not relay.stdout.readline():
                raise Failed("the relay has ended")
        set_round_trip(0)
        with bench.running(cluster):
            yield Linked(cluster, set_round_trip)


def port_of(cluster: Cluster, node: int) -> int:
    return (cluster.etcd if isinstance(cluster, CairnWithEtcdApi) else cluster.http)[node]


def leader_of(cluster: Cluster) -> int:
    return int(cluster.leader())  # type: ignore[attr-defined]


def url_of(cluster: Cluster, at_leader: bool = True) -> str:
    leader = leader_of(cluster)
    return f"http://127.0.0.1:{port_of(cluster, leader if at_leader else leader % 3 + 1)}"


def fill(cluster: Cluster, keys: int, value_size: int) -> None:
    loads.kvbench(url_of(cluster), "--target", "grpc", "--workload", "get", "--keys", keys,
                  "--value-size", value_size, "--warmup", "0s", "--ops", 1)


def figure_of(bench: Bench, side: Linked, load: Load) -> float:
    side.set_round_trip(load.round_trip_ms)
    found = bench.kvbench(url_of(side.cluster, load.at_leader), "--target", "grpc", "--keys", KEYS,
                          "--workload", *load.flags)
    if load.unit == "round trips":
        return float(found["p50_us"] / 1000 / load.round_trip_ms)
    return float(found["ops_per_second"] * (LARGE_VALUE / 1e6 if load.unit == "MB/s" else 1))


def compare_load(bench: Bench, sides: list[Linked], load: Load) -> None:
    in_trips = load.unit == "round trips"
    row = bench.row(f"{load.round_trip_ms} ms: {load.work}", load.unit, GRPC,
                    None if in_trips else load.aim, lower=in_trips)
    for side in sides:
        side.set_round_trip(load.round_trip_ms)
    bench.each_round(row.work, lambda: row.add(
        *bench.in_turn(*(lambda side=side: figure_of(bench, side, load) for side in sides)),
        load.aim if in_trips else None))


def catch_up_rate(bench: Bench, cluster: Cluster, round_trip_ms: int) -> float:
    """Returns MB/s, from the start of a follower that was down until it has the last key."""
    keys = max(bench.keys(25_000), 12_000)
    last = json.dumps({"key": b64encode(b"last").decode(), "serializable": True})
    with linked(bench, cluster) as side:
        behind = leader_of(cluster) % 3 + 1
        cluster.kill(behind)
        fill(cluster, keys, MISSED_VALUE)
        ask(port_of(cluster, leader_of(cluster)), "POST", "/v3/kv/put", '{"key":"bGFzdA=="}')
        time.sleep(3)  # for the log to be cut
        bench.wait_quiet()
        side.set_round_trip(round_trip_ms)
        began = time.monotonic()
        cluster.start_one(behind)
        wait_for(lambda: b'"kvs"' in (ask(port_of(cluster, behind), "POST", "/v3/kv/range", last,
                                          0.3) or (0, b""))[1], 120, "the follower catches up")
        return keys * MISSED_VALUE / 1e6 / (time.monotonic() - began)


def compare_catch_up(bench: Bench, round_trip_ms: int) -> None:
    row = bench.row(f"{round_trip_ms} ms: catch-up by snapshot, idle", "MB/s", GRPC, 0.6)
    bench.each_round(row.work, lambda: row.add(*bench.in_turn(
        lambda: catch_up_rate(bench, CairnWithEtcdApi(bench.base, 3), round_trip_ms),
        lambda: catch_up_rate(bench, EtcdWithShortLog(bench.base, 3), round_trip_ms))), bench.few)


def split_seconds(bench: Bench, round_trip_ms: int) -> float:
    cluster = Cairn(bench.base, 3)
    with linked(bench, cluster) as side:
        bench.load(cluster, bench.keys(100_000))
        side.set_round_trip(round_trip_ms)
        time.sleep(1.5)  # for the nodes to measure the link
        bench.wait_quiet()
        began = time.monotonic()
        cluster.reshard(2, 120)
        return time.monotonic() - began


def networks(bench: Bench) -> None:
    with ExitStack() as stack:
        sides = [stack.enter_context(linked(bench, cluster))
                 for cluster in (CairnWithEtcdApi(bench.base, 3), Etcd(bench.base, 3))]
        for side in sides:
            fill(side.cluster, KEYS, 256)
        for load in LOADS:
            compare_load(bench, sides, load)
    for round_trip_ms in (1, 60):
        compare_catch_up(bench, round_trip_ms)
    row = bench.row(f"60 ms: an idle split of {bench.keys(100_000):,} keys", "s",
                    "the same at 1 ms", 2, lower=True)
    bench.each_round(row.work, lambda: row.add(*bench.in_turn(
        lambda: split_seconds(bench, 60), lambda: split_seconds(bench, 1))), bench.few)
