"""What the store does beside its calls, merging tables or sending a snapshot, and how it feels."""
import subprocess
import time

import loads
from machine import Failed
from result import NO_PEER
from servers import Cairn, wait_for

SHARE = 0.4  # of what this machine can do: puts on schedule, so that a pause is seen
LOG_KEPT = 100_000  # entries after which the log is cut for certain


def compaction(bench):
    """Puts on schedule: first over few keys, then while as many as there are keys rewrite them all,
    tables are merged, and the log is cut."""
    keys = max(bench.keys(1_000_000), 100_000)
    with bench.cairn(3) as cluster:
        rate = SHARE * most_puts(bench, cluster.endpoints())
    row = bench.row(f"p99.9 of {rate:,.0f} puts/s while {keys:,} keys are rewritten", "us",
                    "p99 of as many, calm", 5, lower=True)
    schedule = ("--workload", "put", "--rate", f"{rate:.0f}")

    def once():
        with bench.cairn(3) as cluster:
            calm = bench.kvbench(cluster.endpoints(), *schedule, "--keys", 1000)
            bench.load(cluster, keys)
            before = flushes(cluster)
            busy = bench.kvbench(cluster.endpoints(), *schedule, "--keys", keys,
                                 seconds=-(-keys // int(rate)))
            if flushes(cluster) < before + cluster.nodes:
                raise Failed("hardly a table was written: this measured no compaction")
        row.add(busy["p999_us"], calm["p99_us"])
    bench.each_round(row.work, once, bench.few)


def most_puts(bench, endpoints):
    return bench.kvbench(endpoints, "--workload", "put", "--keys", 1000)["ops_per_second"]


def flushes(cluster):
    return sum(sum(cluster.metric(node, "cairn_engine_flushes_total").values())
               for node in cluster.processes)


def catch_up(bench):
    """A follower that was down for longer than the log is kept comes back under load and gets
    everything as a snapshot: how fast, and what does the load feel?"""
    keys, size = max(bench.keys(400_000), LOG_KEPT), 1024
    speed = bench.row("a follower's catch-up by snapshot, under puts", "MB/s", NO_PEER, 1)
    share = bench.row("puts/s while a follower catches up", "1/s", "three nodes up", 0.7)
    with bench.cairn(3, "--log-entries-kept", "9999") as cluster:  # The default would grow.
        bench.load(cluster, keys, "--value-size", size)

        def leave_behind():
            """(leader, follower that is down)"""
            leader = cluster.leader()
            behind = leader % cluster.nodes + 1
            # The leader keeps its log for a follower that falls silent while it catches up, so
            # such a follower would need no snapshot.
            await_applied(cluster, behind, cluster.metric(leader, "cairn_applied_index"))
            time.sleep(1)  # for the leader to notice
            cluster.kill(behind)
            bench.load(cluster, LOG_KEPT, "--value-size", size)
            bench.wait_quiet()
            return leader, behind

        def under_load():
            whole = bench.kvbench(cluster.endpoints([cluster.leader()]), "--workload", "put")
            seconds, meanwhile = back_under_load(cluster, *leave_behind())
            speed.add(keys * (size + 16) / 1e6 / seconds, 50)
            share.add(meanwhile, whole["ops_per_second"])
        bench.each_round(speed.work, under_load, bench.few)

        rate = SHARE * min(share.theirs)
        tail = bench.row(f"p99.9 of {rate:,.0f} puts/s while a snapshot is sent", "us",
                         "p99 of as many, calm", 5, lower=True)
        schedule = ("--workload", "put", "--rate", f"{rate:.0f}", "--keys", 1000)

        def on_schedule():
            """Covers one round from the start of the follower, so it may miss the end."""
            leader, behind = leave_behind()
            calm = bench.kvbench(cluster.endpoints([leader]), *schedule)
            cluster.start_one(behind)
            busy = loads.kvbench(cluster.endpoints([leader]), "--no-load", "--warmup", "0s",
                                 "--duration", f"{bench.seconds}s", *schedule)
            wait_for(lambda: snapshots_installed(cluster, behind), 120, "a snapshot installed")
            tail.add(busy["p999_us"], calm["p99_us"])
        bench.each_round(tail.work, on_schedule, bench.few)


def snapshots_installed(cluster, node):
    return sum(cluster.metric(node, "cairn_snapshots_installed_total").values())


def await_applied(cluster: Cairn, node: int, goal: dict[str, float]) -> None:
    """Waits until the node has applied each group's log up to its index in `goal`."""
    def caught_up() -> bool:
        now = cluster.metric(node, "cairn_applied_index")
        return all(now.get(group, 0) >= index for group, index in goal.items())
    wait_for(caught_up, 120, "the follower has caught up")


def back_under_load(cluster, leader, behind):
    """Seconds until the node has what was there at its start; puts a second meanwhile."""
    def applied():
        return sum(cluster.metric(leader, "cairn_applied_entries_total").values())

    load = subprocess.Popen(
        [loads.KVBENCH, "--endpoints", cluster.endpoints([leader]), "--workload", "put",
         "--no-load", "--overwrite", "--duration", "600s", "--output", "json"],
        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        time.sleep(2)
        began, first = time.monotonic(), applied()
        goal = cluster.metric(leader, "cairn_applied_index")
        cluster.start_one(behind)
        await_applied(cluster, behind, goal)
        ended, last = time.monotonic(), applied()
    finally:
        load.terminate()
        load.wait()
    if not snapshots_installed(cluster, behind):
        raise Failed("the follower caught up without a snapshot")
    return ended - began, (last - first) / (ended - began)
