"""Cairn's etcd API beside etcd. kvbench sends both the same gRPC requests."""
import loads
from bench import Bench
from machine import free_ports
from servers import Cairn, Cluster, Etcd

GRPC = "etcd, gRPC"
PAGE_KEYS = 500  # as kubectl and client-go ask for
# the workload, its name in the table, and the aim for the ratio of the rates
WORKLOADS = (("put", "puts", 5), ("guarded", "guarded updates", 5), ("get", "linearizable gets", 6))


class CairnWithEtcdApi(Cairn):
    def __init__(self, base: str, nodes: int) -> None:
        super().__init__(base, nodes)
        self.etcd = [0] + free_ports(nodes)

    def command(self, node: int) -> list[str]:
        return super().command(node) + ["--etcd", f"127.0.0.1:{self.etcd[node]}"]


def leaders_url(cluster: Cluster) -> str:
    ports = cluster.etcd if isinstance(cluster, CairnWithEtcdApi) else cluster.http
    return f"http://127.0.0.1:{ports[cluster.leader()]}"  # type: ignore[attr-defined]


def compare_rates(bench: Bench, sides: tuple[Cluster, ...], workload: str, name: str,
                  aim: int) -> None:
    what = f"gRPC: {name}, 64 clients"
    rate = bench.row(what, "1/s", GRPC, aim)
    tail = bench.row(what + ", p99", "us", GRPC, 0.25, lower=True)

    def once() -> None:
        ours, theirs = bench.in_turn(*(lambda side=side: bench.kvbench(
            leaders_url(side), "--target", "grpc", "--workload", workload, "--clients", 64,
            "--keys", bench.keys(100_000)) for side in sides))
        rate.add(ours["ops_per_second"], theirs["ops_per_second"])
        tail.add(ours["p99_us"], theirs["p99_us"])
    bench.each_round(what, once)


def compare_lists(bench: Bench, sides: tuple[Cluster, ...], keys: int, aim: int | None) -> None:
    """A list may last longer than a run, so the rate follows from its latency."""
    row = bench.row(f"gRPC: objects listed, {keys:,} in pages of {PAGE_KEYS}", "1/s", GRPC, aim)

    def rate(side: Cluster) -> float:
        bench.wait_quiet()
        found = loads.kvbench(leaders_url(side), "--target", "grpc", "--workload", "list",
                              "--keys", keys, "--scan-length", PAGE_KEYS, "--clients", 1,
                              "--ops", 1, "--no-load", "--warmup", "0s")
        return keys * 1e6 / found["p50_us"]
    bench.each_round(row.work, lambda: row.add(
        *bench.in_turn(*(lambda side=side: rate(side) for side in sides))))


def etcd_api(bench: Bench) -> None:
    keys = bench.keys(100_000)
    with bench.running(CairnWithEtcdApi(bench.base, 3), Etcd(bench.base, 3)) as sides:
        for side in sides:
            bench.say(f"{side.name}: loading {keys:,} keys")
            loads.kvbench(leaders_url(side), "--target", "grpc", "--clients", 16, "--pipeline", 32,
                          "--keys", keys, "--warmup", "0s", "--ops", 1)
        for workload in WORKLOADS[:2]:
            compare_rates(bench, sides, *workload)
        # etcd reads fastest after a restart, when its read buffers are small.
        sides[1].stop()
        sides[1].start(fresh=False)
        compare_rates(bench, sides, *WORKLOADS[2])
        compare_lists(bench, sides, keys // 10, None)
        compare_lists(bench, sides, keys, 3)
