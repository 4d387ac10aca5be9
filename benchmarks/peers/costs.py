"""What one request costs: its latency by consistency level, and its CPU time by thread."""
from collections import Counter
from functools import partial

from bench import Bench
from coordination import add_rounds
from servers import Cairn
from sharding import partitioned, put_load, settle_and_load
from thread_costs import nanoseconds_by_thread
from turns import Side, loads_in_turns

Costs = list[dict[str, float]]  # for each node, the microseconds of a request by thread


def consistency(bench: Bench) -> None:
    row = bench.row("1,000 `lease` gets/s, 1 connection, median", "us", "`linearizable`",
                    lower=True)
    with bench.cairn(3, "--lease-drift-ppm", "50000") as cluster:
        def median_us(level: str) -> float:
            return bench.kvbench(cluster.leaders_door(), "--workload", "get", "--clients", 1,
                                 "--keys", bench.keys(100_000), "--rate", 1000,
                                 "--consistency", level)["p50_us"]

        settle_and_load(bench, cluster)
        add_rounds(bench, row, partial(median_us, "lease"), partial(median_us, "linearizable"))


def busy_poll(bench: Bench) -> None:
    """The sides are not stopped in short turns, because a loop that loses its core backs off."""
    def rate(cluster: Cairn) -> float:
        return bench.kvbench(cluster.leaders_door(), "--workload", "get", "--clients", 1,
                             "--keys", bench.keys(100_000))["ops_per_second"]

    row = bench.row("linearizable gets of a lone client, with polling", "1/s",
                    "`--busy-poll=false`", 2.5)
    with bench.running(Cairn(bench.base, 3, name="polls"),
                       Cairn(bench.base, 3, ["--busy-poll=false"], "sleeps")) as (polls, sleeps):
        settle_and_load(bench, polls, sleeps)
        add_rounds(bench, row, partial(rate, polls), partial(rate, sleeps))


def costs_of(bench: Bench, sides: list[Side]) -> list[Costs]:
    """There is no warm-up, because its requests would take CPU time without being counted."""
    def spent() -> list[list[Counter[str]]]:
        return [[nanoseconds_by_thread(pid) for pid in side.cluster.pids()] for side in sides]

    bench.wait_quiet()
    before = spent()
    results = loads_in_turns(bench, sides, warmup="0s")
    return [[{thread: (now[thread] - then[thread]) / 1000 / result["ops"] for thread in now}
             for then, now in zip(first, last)]
            for result, first, last in zip(results, before, spent())]


def busiest(costs: Costs, thread: str) -> float:
    return max(node[thread] for node in costs)


def cpu_time(bench: Bench) -> None:
    share = bench.row("all event loops and apply threads", "us", "all threads")
    spread = bench.row("busiest event loop, 9 nodes, 18 partitions", "us", "3 nodes, 1 partition",
                       lower=True)
    with bench.running(partitioned(bench, 9, 18), partitioned(bench, 3, 1)) as clusters:
        settle_and_load(bench, *clusters)

        def once() -> None:
            nine, three = costs_of(bench, [
                Side(cluster, [*put_load(bench), "--pipeline", 16], True, Cairn.all_doors)
                for cluster in clusters])
            share.add(sum(node["loop"] + node["apply"] for node in three),
                      sum(node["all"] for node in three))
            spread.add(busiest(nine, "loop"), busiest(three, "loop"))
        bench.each_round(spread.work, once)


def io_threads(bench: Bench) -> None:
    clusters = [Cairn(bench.base, 3, ["--io-threads", count], f"threads-{count}") for count in "20"]

    def compare(workload: str) -> None:
        rows = {thread: bench.row(f"{workload}, {name}", "us", "no I/O threads", lower=True)
                for thread, name in (("loop", "event loop"), ("all", "all threads"))}
        load = ["--workload", workload, "--keys", bench.keys(100_000), "--no-load"]

        def once() -> None:
            sides = costs_of(bench, [Side(cluster, load) for cluster in clusters])
            for thread, row in rows.items():
                row.add(*(busiest(side, thread) for side in sides))
        bench.each_round(f"CPU time of a {workload}", once)

    with bench.running(*clusters):
        settle_and_load(bench, *clusters)
        compare("get")
        compare("put")
