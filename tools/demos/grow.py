"""A cluster grows from three nodes and one partition to nine and eighteen, and shrinks again."""

import argparse
import contextlib
import json
import signal
import subprocess
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from nodes import BIN, Node, expect, info, reserve_port, three_nodes, wait_for_nodes


def kvctl(node: Node, *arguments: str) -> str:
    """Returns the last line that it prints."""
    done = subprocess.run([BIN / "kvctl", "--endpoints", f"http://127.0.0.1:{node.http}",
                           *arguments], capture_output=True, text=True, check=False)
    expect(done.returncode == 0, f"kvctl {arguments[0]} failed: {done.stderr}")
    return done.stdout.splitlines()[-1]


def write_until(node: Node, stop: threading.Event) -> int:
    """Returns how many keys it has written."""
    count = 0
    while not stop.wait(0.02):
        node.put(f"key{count}", str(count))
        count += 1
    return count


def show_load(node: Node) -> None:
    cluster = json.loads(node.insist("GET", "/v1/cluster"))
    held = Counter(number for one in cluster["partitions"] for number in one["wanted"])
    counts = [held[one["id"]] for one in cluster["nodes"] if one["membership"] != "removed"]
    info(f"Replicas on each node: {sorted(counts, reverse=True)}")


def grow_and_shrink(first: Node, new: list[Node]) -> None:
    members = [f"{node.number}=127.0.0.1:{node.peer}" for node in new]
    info("Six nodes are added; " + kvctl(first, "member", "add", *members, "--wait"))
    show_load(first)
    kvctl(first, "partitions", "18", "--detach")
    new[0].end(signal.SIGKILL)
    new[0].start()
    info("The split has begun. Node 4 is killed, and started again")
    info("kvctl partitions 18: " + kvctl(first, "partitions", "18"))
    wait_for_nodes(new)
    show_load(first)
    info("kvctl partitions 1: " + kvctl(first, "partitions", "1"))
    kvctl(first, "member", "remove", *(str(node.number) for node in new), "--wait")
    info("The six nodes are removed")
    show_load(first)


def run(args: argparse.Namespace) -> None:
    with three_nodes(args.any_ports) as nodes, contextlib.ExitStack() as at_the_end:
        first = nodes[0]
        info("Three nodes hold one partition, and a client keeps writing")
        new = [Node(number, first.folder, [reserve_port() for _ in range(3)], first.flags)
               for number in range(4, 10)]
        for node in new:
            at_the_end.callback(node.end, signal.SIGKILL)
            node.start()
        stop = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            writer = pool.submit(write_until, nodes[1], stop)
            try:
                grow_and_shrink(first, new)
            finally:
                stop.set()
        count = writer.result()
        expect(all(first.get(f"key{i}") == str(i) for i in range(count)), "a write is lost")
        info(f"All {count} acknowledged writes are there - SUCCESS")
