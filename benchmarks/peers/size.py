"""What many keys cost: resident memory, and the time from start until the node serves."""
import time

from machine import memory_mib
from servers import Cairn, Etcd, wait_for

LOG_BYTES_A_SECOND = 100e6


class FrugalEtcd(Etcd):
    """Collects its garbage as often as it does by default."""
    variables = {}


def memory_and_restart(bench):
    """Each round loads new servers, because a process keeps memory that it once needed."""
    keys = bench.keys(500_000)
    memory = bench.row(f"one node, {keys:,} keys: memory", "MiB", "etcd", lower=True)
    start = bench.row(f"one node, {keys:,} keys: start after a crash", "s", "etcd", lower=True)

    def crash(cluster):
        bench.wait_quiet()
        bench.load(cluster, keys // 25)
        return start_after(kill, cluster)

    def once():
        with bench.pair(nodes=1, keys=keys, etcd=FrugalEtcd) as clusters:
            fill_caches(bench, clusters, keys)
            add_memory(memory, *clusters)
            start.add(*map(crash, clusters))
    bench.each_round("memory and start", once)


def fill_caches(bench, clusters, keys):
    for cluster in clusters:
        bench.kvbench(f"http://127.0.0.1:{cluster.http[1]}", "--target", cluster.name,
                      "--workload", "get", "--keys", keys, seconds=2 * bench.seconds)


def size_and_start(bench):
    beside_etcd(bench, bench.keys(1_000_000))
    keys, few = bench.keys(10_000_000), bench.keys(100_000)
    starts = start_rows(bench, keys, f"{few:,} keys")
    with bench.running(Cairn(bench.base, 1, name="cairn-many"), Cairn(bench.base, 1)) as clusters:
        for cluster, count in zip(clusters, (keys, few)):
            bench.load(cluster, count)
        bench.each_round("starts", lambda: add_starts(bench, starts, clusters, keys))


def beside_etcd(bench, keys):
    """Each round loads new servers, because a process keeps memory that it once needed."""
    after_puts, after_gets = (
        bench.row(f"anonymous memory, one node, {when}", "MiB", "etcd", lower=True)
        for when in (f"after {keys:,} puts", "and then gets"))
    starts = start_rows(bench, keys, "etcd")

    def once():
        with bench.pair(nodes=1, keys=keys, etcd=FrugalEtcd) as clusters:
            add_memory(after_puts, *clusters)
            fill_caches(bench, clusters, keys)
            add_memory(after_gets, *clusters)
            add_starts(bench, starts, clusters, keys)
    bench.each_round("memory and starts", once, bench.few)


def add_memory(row, cairn, etcd):
    time.sleep(3)  # what is under way ends
    row.add(memory_mib(cairn.pids()[0])["RssAnon"], memory_mib(etcd.pids()[0])["RssAnon"])
    parts = {labels.split('"')[1].replace("_", " "): value / 2**20
             for labels, value in cairn.metric(1, "cairn_memory_bytes").items()}
    row.note = "including " + ", ".join(f"{part} {mib:.0f} MiB"
                                        for part, mib in sorted(parts.items()) if mib >= 1)


def kill(cluster):
    cluster.kill(1)


# How a server ends, and whether it gets puts until then.
ENDINGS = (("a clean stop", Cairn.stop, False), ("kill -9", kill, False),
           ("kill -9 amid puts", kill, True))


def start_rows(bench, keys, peer):
    return [bench.row(f"start after {what}, {keys:,} keys", "s", peer, lower=True)
            for what, _, _ in ENDINGS]


def add_starts(bench, rows, clusters, keys):
    for row, (_, end, busy) in zip(rows, ENDINGS):
        def start(cluster):
            """How long it takes, and may take."""
            if busy:
                put(bench, cluster, keys)
            log = unflushed(cluster) if isinstance(cluster, Cairn) and end is kill else 0
            return start_after(end, cluster), 0.2 + log / LOG_BYTES_A_SECOND

        bench.wait_quiet()
        (ours, bound), (theirs, _) = map(start, clusters)
        row.add(ours, theirs, bound)


def put(bench, cluster, keys):
    """Long enough that what one process writes is flushed now and then."""
    target = "cairn" if isinstance(cluster, Cairn) else cluster.name
    bench.kvbench(f"http://127.0.0.1:{cluster.http[1]}", "--target", target, "--workload", "put",
                  "--keys", keys, seconds=5 + bench.seed % 4)


def unflushed(cairn):
    """Bytes that stand in the log alone."""
    return cairn.metric(1, "cairn_memory_bytes").get('part="engine_unflushed"}', 0)


def start_after(end, cluster):
    end(cluster)
    began = time.monotonic()
    cluster.start_one(1)
    wait_for(lambda: cluster.serves(1), 120, f"{cluster.name} serves again")
    return time.monotonic() - began
