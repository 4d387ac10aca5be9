"""Runs the workloads that grow with use at several sizes, and compares their work and memory.

    growth.py [SIZE...]      or CAIRN_GROWTH_SIZES="SIZE SIZE"; by default 100000 and 1000000

Work is what the node counts, never a time, so the verdict is the same on a busy machine.
"""
import concurrent.futures
import functools
import json
import os
import random
import re
import statistics
import subprocess
import sys

from cluster import BIN, PATIENCE, Cluster, wait_until

MIB = 1 << 20
MEMORY = 256 * MIB
# The scrubber's scans would be counted with those of the lists.
FLAGS = ["--memory", str(MEMORY), "--scrub-rate", "0", "--watch-bytes-max", "16MiB",
         "--timeout", "2m"]
BATCH = 1000
KEYS_PER_TURN = 10_000
# A list reads a few blocks of each level, and passes the deleted keys since the list before it.
LIST_WORK_MAX = 200


def must(node, method, path, body=None):
    answer = node.ask(method, path, body, timeout=180)
    assert answer.status == 200, f"{method} {path}: {answer.status} {answer.body[:300]}"
    return answer.json()


def memory_of(node):
    with open(f"/proc/{node.process.pid}/status", encoding="ascii") as status:
        return int(re.search(r"RssAnon:\s*(\d+)", status.read()).group(1)) * 1024


def table_bytes(node):
    total = 0
    for entry in os.scandir(os.path.join(node.data_dir, "engine")):
        try:
            total += entry.stat().st_size if entry.name.endswith((".ldb", ".val")) else 0
        except FileNotFoundError:
            pass  # A compaction has just removed it.
    return total


def scan_work(node):
    return (node.metric("cairn_engine_scan_blocks_total")
            + node.metric("cairn_engine_scan_deleted_keys_total"))


def work_of(node, call):
    """Returns the median work of a call, since the node's own scans are counted with it."""
    works = []
    for _ in range(7):
        before = scan_work(node)
        call()
        works.append(scan_work(node) - before)
    return statistics.median(works)


def bench(node, workload, keys, operations):
    ran = subprocess.run(
        [os.path.join(BIN, "kvbench"), "--endpoints", f"http://{node.host}:{node.http_port}",
         "--workload", workload, "--keys", str(keys), "--ops", str(operations), "--warmup", "0s",
         "--value-size", "32", "--timeout", "2m", "--output", "json"],
        capture_output=True, text=True, timeout=1200 * PATIENCE, check=False)
    assert ran.returncode == 0 and json.loads(ran.stdout)["errors"] == 0, ran.stdout + ran.stderr


def fill(node, prefix, size, **lifetime):
    for first in range(0, size, BATCH):
        noise = random.randbytes(50 * BATCH).hex()
        puts = [{"put": f"{prefix}{first + i:08}", "value": noise[100 * i:100 * i + 100],
                 **lifetime} for i in range(min(BATCH, size - first))]
        must(node, "POST", "/v1/txn", json.dumps({"then": puts}))


def count(node, prefix):
    return int(must(node, "GET", f"/v1/kv?prefix={prefix}&count_only")["count"])


def keyed_writes(node, size):
    bench(node, "keyed", 1000, size)
    assert node.metric("cairn_holdings_refused_total") == 0
    assert node.metric("cairn_idempotency_records") == size
    return {"memory with keyed writes": memory_of(node)}


def counts(node, size):
    """Counts the keys of `q/` by their counter, and as those of `q`, which has none."""
    def turns_for(prefix, at_once):
        before = node.metric("cairn_long_read_turns_total")
        with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
            assert set(pool.map(lambda _: count(node, prefix), range(at_once))) == {size}
        return node.metric("cairn_long_read_turns_total") - before

    assert turns_for("q/", 64) == 0
    assert turns_for("q", 4) >= 4 * (size // KEYS_PER_TURN - 1)
    return {"work of a count": work_of(node, lambda: count(node, "q/"))}


def lists(node, prefix, when):
    def first_item():
        assert must(node, "GET", f"/v1/kv?prefix={prefix}&limit=1")["items"] == []

    in_txn = json.dumps({"then": [{"put": "worker", "value": "1"}, {"list": prefix, "limit": 1}]})
    calls = {"the first item": first_item,
             "a prefix beside it": lambda: must(node, "GET", "/v1/kv?prefix=p/"),
             "a list in a transaction": lambda: must(node, "POST", "/v1/txn", in_txn)}
    return {f"work of {what} {when}": work_of(node, call) for what, call in calls.items()}


def space_returns(node, size, when):
    left_max = 10 * size + MIB // 2  # Each key took about 170 bytes.
    wait_until(lambda: node.metric("cairn_engine_garbage_bytes") < MIB
               and table_bytes(node) < left_max, 60, f"the space returns {when}")
    return {f"tables {when}": table_bytes(node)}


def deleted_keys(node, size):
    fill(node, "q/", size)
    figures = counts(node, size)
    while count(node, "q/") > 0:
        must(node, "DELETE", "/v1/kv?prefix=q/&limit=10000")
    figures.update(lists(node, "q/", "after deletes"))
    figures.update(space_returns(node, size, "after deletes"))
    return {**figures, "memory after deletes": memory_of(node)}


def expired_keys(node, size):
    fill(node, "q/", size, ttl=3)
    wait_until(lambda: node.metric("cairn_lease_timers") == 0, 120, "the keys expire")
    figures = lists(node, "q/", "after ttls")
    figures.update(space_returns(node, size, "after ttls"))
    return {**figures, "memory after ttls": memory_of(node)}


def bytes_read_by_children():
    with open("/proc/self/io", encoding="ascii") as counters:
        return int(re.search(r"rchar: (\d+)", counters.read()).group(1))


def kvctl(node, *words):
    ran = subprocess.run(
        [os.path.join(BIN, "kvctl"), "--endpoints", f"http://{node.host}:{node.http_port}",
         "--timeout", "2m", *words],
        capture_output=True, text=True, timeout=600 * PATIENCE, check=False)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout


def the_past(node, size):
    """Reads all keys as they were before a delete of all."""
    kvctl(node, "history", "2h")
    fill(node, "q/", size)
    then = str(must(node, "GET", "/v1/kv?prefix=q/&limit=1")["revision"])
    while count(node, "q/") > 0:
        must(node, "DELETE", "/v1/kv?prefix=q/&limit=10000")
    figures = {}
    verbs = {"export --at": ["export", "q/", "--at", then],
             "undo": ["undo", "q/", "--to", then, "--dry-run", "--output", "raw"]}
    for what, words in verbs.items():
        before = scan_work(node)
        assert kvctl(node, *words).count("\n") == size
        figures[f"work of {what} for ten keys"] = 10 * (scan_work(node) - before) / size
    for order in ("", "&reverse"):
        page = f"/v1/kv?prefix=q/&revision={then}&limit=10{order}"
        figures[f"work of a page of the past{order}"] = work_of(
            node, functools.partial(must, node, "GET", page))
    backup = os.path.join(node.cluster.dir, "backup")
    kvctl(node, "backup", backup)
    before = bytes_read_by_children()
    restored = kvctl(node, "restore", backup, "--data-dir", backup + ".d", "--at", then)
    assert f" {size} keys" in restored
    reads = (bytes_read_by_children() - before) / os.path.getsize(backup)
    return {**figures, "work of restore --at, in reads of the backup": reads}


def running_queue(node, size):
    operations = size // 5  # Each is two requests.
    before = scan_work(node)
    bench(node, "queue", min(1000, operations), operations)
    return {"work of a step of a running queue": (scan_work(node) - before) / operations}


def measure(size):
    figures = {}
    for workload in (keyed_writes, deleted_keys, expired_keys, the_past, running_queue):
        with Cluster(size=1, flags=FLAGS + ["--idempotency-window", "2h"], on_disk=True) as cluster:
            node = cluster.nodes[0]
            figures.update(workload(node, size))
    return figures


def complaint(name, smallest, largest):
    # The caches fill as the data grow, but only within the budget.
    if name.startswith("memory") and largest > smallest + MEMORY:
        return "it grows by more than --memory"
    if name.startswith("work") and largest > LIST_WORK_MAX + 2 * min(smallest, LIST_WORK_MAX):
        return "it grows with the size"
    return ""


def main():
    words = sys.argv[1:] or os.environ.get("CAIRN_GROWTH_SIZES", "100000 1000000").split()
    sizes = sorted(map(int, words))
    results = [measure(size) for size in sizes]
    print(f"{'':48}" + "".join(f"{size:>14,}" for size in sizes))
    complaints = []
    for name in results[0]:
        complaints.append(complaint(name, results[0][name], results[-1][name]))
        print(f"{name:48}" + "".join(f"{result[name]:>14,.0f}" for result in results),
              complaints[-1])
    return 1 if any(complaints) else 0


if __name__ == "__main__":
    sys.exit(main())
