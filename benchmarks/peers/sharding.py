"""What more partitions cost on the same nodes, and what they gain on more nodes."""
from functools import partial

import loads
from bench import Bench
from machine import TICK, cpu_seconds
from servers import Cairn, wait_for
from turns import Side, add_turns, await_first_scrub

PIPELINED_PUTS = 100_000  # for each of a run's seconds


def partitioned(bench: Bench, nodes: int, partitions: int) -> Cairn:
    return Cairn(bench.base, nodes, ["--partitions", str(partitions)], f"cairn-{partitions}")


def leaders_are_spread(cluster: Cairn) -> bool:
    view = cluster.view()
    return bool(view) and all(one["leader"] == one["wanted"][0] for one in view["partitions"])


def settle_and_load(bench: Bench, *clusters: Cairn) -> None:
    await_first_scrub(clusters)
    for cluster in clusters:
        wait_for(partial(leaders_are_spread, cluster), 90, f"{cluster.name} has spread its leaders")
        bench.load(cluster, bench.keys(100_000))


def put_load(bench: Bench) -> list[object]:
    return ["--workload", "put", "--keys", bench.keys(100_000), "--no-load"]


def compare_partitions(bench: Bench, count: int, target: float, *protocols: str) -> None:
    """Both sides' clients get all nodes' addresses. Only native ones route by key."""
    with bench.running(partitioned(bench, 3, count), partitioned(bench, 3, 1)) as clusters:
        settle_and_load(bench, *clusters)
        for name in protocols:
            row = bench.row(f"{name} puts at all nodes, {count} partitions", "1/s", "1 partition",
                            target)
            add_turns(bench, row, *(Side(cluster, put_load(bench), name == "native",
                                         Cairn.all_doors) for cluster in clusters))


def eight_partitions(bench: Bench) -> None:
    compare_partitions(bench, 8, 0.9, "HTTP")


def sharding_partitions(bench: Bench) -> None:
    compare_partitions(bench, 8, 0.9, "native")
    compare_partitions(bench, 64, 0.8, "native", "HTTP")


def sharding_follower(bench: Bench) -> None:
    with bench.running(Cairn(bench.base, 3, name="asked"), Cairn(bench.base, 3)) as (ours, theirs):
        settle_and_load(bench, ours, theirs)
        row = bench.row("puts at a follower, HTTP, 64 clients", "1/s", "at the leader", 0.8)
        add_turns(bench, row, Side(ours, put_load(bench), door=Cairn.followers_door),
                  Side(theirs, put_load(bench)))


def capacity(bench: Bench, cluster: Cairn) -> float:
    """Returns the cluster's puts for each second of its busiest node's processor time."""
    bench.wait_quiet()
    count = bench.keys(PIPELINED_PUTS * bench.seconds)
    before = {pid: cpu_seconds([pid]) for pid in cluster.pids()}
    loads.kvbench(cluster.native_endpoints(), *put_load(bench), "--pipeline", 16, "--ops", count,
                  "--warmup", "0s", "--seed", bench.seed)
    return count / max(1 / TICK, *(cpu_seconds([pid]) - then for pid, then in before.items()))


def sharding_nodes(bench: Bench) -> None:
    """All nodes share this machine's cores, so their rate would say nothing about nine machines."""
    for founded, how in ((18, "created with"), (1, "split into")):
        nine = Cairn(bench.base, 9, ["--partitions", str(founded)], "cairn-nine")
        with bench.running(nine, partitioned(bench, 3, 1)) as clusters:
            if founded == 1:
                await_first_scrub(clusters)  # By then the nodes have agreed on their feature level.
                nine.reshard(18, 60)
            settle_and_load(bench, *clusters)
            row = bench.row(f"puts by the busiest node's CPU time, 9 nodes {how} 18 "
                            "partitions", "1/s", "3 nodes, 1 partition", 2.7,
                            note="native, 64 clients, pipeline 16")
            sides = [partial(capacity, bench, cluster) for cluster in clusters]
            bench.each_round(row.work, lambda: row.add(*bench.in_turn(*sides)))
