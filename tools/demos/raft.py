"""An election, a commit, a failover, a lost majority and a catch-up, on three real nodes."""

import argparse
import signal

from nodes import Node, elected, expect, info, three_nodes, wait_for_nodes


def fail_over(leader: Node, term: int, others: list[Node]) -> Node:
    """Kills the leader and returns its successor."""
    info(f"Failover: Killing node {leader.number}")
    leader.end(signal.SIGKILL)
    successor, next_term = elected(others)
    expect(next_term > term, "the new leader has no higher term")
    info(f"Failover: Node {successor.number} leads term {next_term}")
    expect(successor.get("x") == "1", "the new leader lacks a committed write")
    successor.put("x", "2")
    info("Failover: It has x=1, and two of three nodes commit x=2 - SUCCESS")
    return successor


def run(args: argparse.Namespace) -> None:
    info("Starting Raft demo with 3 nodes")
    with three_nodes(args.any_ports) as nodes:
        first, term = elected(nodes)
        info(f"Election: Node {first.number} leads term {term}")
        first.put("x", "1")
        for node in nodes:
            node.wait_until_applied("x", "1")
        info("Replication: x=1 is committed, and every node has applied it - SUCCESS")

        others = [node for node in nodes if node is not first]
        second = fail_over(first, term, others)

        follower = next(node for node in others if node is not second)
        info(f"Minority: Killing node {follower.number} too")
        follower.end(signal.SIGKILL)
        expect(second.ask("PUT", "/v1/kv/y", "1", seconds=1)[0] != 200, "one node committed alone")
        info("Minority: One node of three acknowledges no write - SUCCESS")

        info("Recovery: Restarting both from their disks")
        first.start()
        follower.start()
        wait_for_nodes(nodes)
        first.wait_until_applied("x", "2")
        info(f"Recovery: Node {first.number} has caught up with x=2, which it missed - SUCCESS")
