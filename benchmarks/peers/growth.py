"""Cairn against itself: what more partitions, nodes, bytes, keys and idle groups cost."""
import time

from machine import cpu_seconds
from servers import Cairn

# Bytes of a value, and how many clients put such values at once.
VALUES = ((16, 64), (1024, 64), (16 << 10, 64), (256 << 10, 16), (1 << 20, 16))


def growth(bench):
    alone = bench.row("puts with 64 partitions, one node", "1/s", "1 partition", 0.9)
    five = bench.row("puts with five nodes", "1/s", "three nodes", 0.6)
    curve = [bench.row(f"puts of {size:,} bytes, three nodes", "MiB/s",
                       "the MiB/s of 256-byte values", value_size=size) for size, _ in VALUES]

    def rate(nodes, *flags, size=256, clients=64):
        with bench.cairn(nodes, *flags) as cluster:
            return bench.kvbench(cluster.endpoints(), "--workload", "put", "--value-size", size,
                                 "--clients", clients)["ops_per_second"]

    def once():
        one, of_five, single, single_split, *sizes = bench.in_turn(
            lambda: rate(3), lambda: rate(5),
            lambda: rate(1), lambda: rate(1, "--partitions", "64"),
            *(lambda size=size, clients=clients: rate(3, size=size, clients=clients)
              for size, clients in VALUES))
        alone.add(single_split, single)
        five.add(of_five, one)
        for row, found in zip(curve, sizes):
            row.add(found * row.value_size / 2**20, one * 256 / 2**20)
    bench.each_round("growth", once, bench.few)
    idle_partitions(bench)


def idle_partitions(bench):
    """Both clusters at the same time: neither does anything."""
    row = bench.row("100 idle partitions, share of a core and node", "%", "1 partition", lower=True)
    with bench.running(Cairn(bench.base, 3, ["--partitions", "100"], "cairn-100"),
                       Cairn(bench.base, 3)) as clusters:
        time.sleep(5)  # leaders find their places

        def once():
            began = time.monotonic()
            before = [cpu_seconds(cluster.pids()) for cluster in clusters]
            time.sleep(5)
            span = time.monotonic() - began
            row.add(*((cpu_seconds(cluster.pids()) - then) / span / cluster.nodes * 100
                      for cluster, then in zip(clusters, before)), 2)
        bench.each_round(row.work, once, bench.few)


def beside_few(bench, row, nodes, keys, *work):
    """The same work over many keys and over few: two clusters, both loaded once."""
    with bench.running(Cairn(bench.base, nodes, name="cairn-many"),
                       Cairn(bench.base, nodes)) as clusters:
        for cluster, count in zip(clusters, keys):
            bench.load(cluster, count)

        def rate(cluster, count):
            return bench.kvbench(cluster.endpoints(), "--keys", count, *work)["ops_per_second"]
        bench.each_round(row.work, lambda: row.add(*bench.in_turn(
            *(lambda cluster=cluster, count=count: rate(cluster, count)
              for cluster, count in zip(clusters, keys)))))


def scans(bench):
    """Pages of up to 100 items, out of few keys and of many: the work is what is returned."""
    many, few = bench.keys(1_000_000), bench.keys(10_000)
    row = bench.row(f"scans of 1 to 100 items out of {many:,} keys, one node", "1/s",
                    f"{few:,} keys", 0.8)
    beside_few(bench, row, 1, (many, few), "--workload", "scan", "--clients", 16)


def many_keys(bench):
    many, few = bench.keys(10_000_000), bench.keys(100_000)
    row = bench.row(f"puts over {many:,} keys, three nodes", "1/s", f"{few:,} keys", 0.8)
    beside_few(bench, row, 3, (many, few), "--workload", "put")
