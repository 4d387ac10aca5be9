"""What was written to one node is read from all, also after the leader was killed."""

import argparse
import signal
import time

from nodes import Node, elected, expect, info, three_nodes


def options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--value", default="hello", help="what is written (default: hello)")


def read_from(nodes: list[Node], value: str) -> None:
    for node in nodes:
        expect(node.get("test") == value, f"node {node.number} has another value")


def run(args: argparse.Namespace) -> None:
    info("Starting replication demo with 3 nodes")
    with three_nodes(args.any_ports) as nodes:
        for node in nodes:
            info(f"Node {node.number}: Listening on 127.0.0.1:{node.http}")
        info(f"Replication test: Writing key=test, value={args.value}")
        nodes[0].put("test", args.value)
        read_from(nodes, args.value)
        info("Replication test: Reading from all nodes - SUCCESS")

        leader, _ = elected(nodes)
        others = [node for node in nodes if node is not leader]
        info(f"Failover test: Killing the leader, node {leader.number}")
        leader.end(signal.SIGKILL)
        killed = time.monotonic()
        others[0].put("test", args.value + " again")
        silence = time.monotonic() - killed
        read_from(others, args.value + " again")
        info(f"Failover test: The others took a write after {silence * 1000:.0f} ms - SUCCESS")
