"""Lesson 19: two nodes store a write. One of them dies, and the other's disk lies about it."""

import argparse
import os
import pathlib
import shutil
import signal

from nodes import Node, expect, info, three_nodes, wait_for_nodes, wait_until

OLD, NEW = "100 coins", "200 coins"
FLIPPED = "600 coins"  # The characters 2 and 6 differ in one bit.


def options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--lie", choices=["lost-sync", "old-copy", "flipped-bit"],
                        default="lost-sync", help="what the disk of node 3 does (lost-sync)")


def directory_of(node: Node) -> pathlib.Path:
    return node.folder / f"node{node.number}"


def copy_directory(node: Node) -> pathlib.Path:
    """Copies what a power cut would leave now. The node stands still meanwhile."""
    assert node.process is not None
    copy = node.folder / "copy"
    node.process.send_signal(signal.SIGSTOP)
    os.waitpid(node.process.pid, os.WUNTRACED)
    shutil.copytree(directory_of(node), copy)
    node.process.send_signal(signal.SIGCONT)
    return copy


def flip_a_bit(node: Node) -> None:
    segments = [path for path in directory_of(node).glob("wal/wal-*")
                if NEW.encode() in path.read_bytes()]
    expect(bool(segments), "the write is not in the log")
    for segment in segments:
        segment.write_bytes(segment.read_bytes().replace(NEW.encode(), FLIPPED.encode()))


def tell_lie(lie: str, node: Node, copy: pathlib.Path) -> None:
    if lie == "flipped-bit":
        flip_a_bit(node)
        info(f"One bit flips in the log of node 3, which now says {FLIPPED}")
        return
    shutil.rmtree(directory_of(node))
    copy.rename(directory_of(node))
    info("The disk of node 3 has lost the write, although it had reported it as synced"
         if lie == "lost-sync" else
         "The directory of node 3 is replaced by a copy from before its last start")


def refuse_and_recover(lie: str, first: Node, second: Node, third: Node) -> None:
    is_old = lie == "old-copy"
    wait_until(lambda: "neither votes nor serves" in third.ask("GET", "/readyz")[1],
               "node 3 does not notice the damage")
    info("Node 3 learns that it was rolled back, and does not vote" if is_old else
         "Node 3 finds its log damaged, and does not vote")
    status, _ = second.ask("GET", "/v1/kv/balance", seconds=30)
    expect(status == 503, f"a read was answered with {status}")
    info("A read at node 2 is refused with 503")
    first.start()
    wait_for_nodes([first, second, third])
    third.wait_until_applied("balance", NEW)
    info("Node 1 comes back, and node 3 fetches a new copy of the data")


def run(args: argparse.Namespace) -> None:
    with three_nodes(True, "--timeout", "2s") as nodes:
        first, second, third = nodes
        first.put("balance", OLD)
        for node in nodes:
            node.wait_until_applied("balance", OLD)
        info(f"Three nodes hold {OLD}")
        copy = copy_directory(third)
        if args.lie == "old-copy":
            third.end()
            third.start()
            wait_until(lambda: third.is_ready() and not any(
                '"up":false' in node.insist("GET", "/v1/node") for node in nodes),
                "the restarted node does not meet its peers")
            info("Node 3 is restarted, and meets its peers again")

        second.end()
        first.put("balance", NEW)
        first.put("later", "write")  # Damage to the very last write looks like a power cut.
        third.wait_until_applied("later", "write")
        info(f"Node 2 is stopped. Nodes 1 and 3 store {NEW}, and the client is told so")
        first.end(signal.SIGKILL)
        third.end(signal.SIGKILL)
        info("Nodes 1 and 3 are killed")

        tell_lie(args.lie, third, copy)
        second.start()
        third.start()
        wait_until(lambda: second.ask("GET", "/healthz")[0], "node 2 does not start")
        info("Nodes 2 and 3 are started")
        if args.lie != "lost-sync":
            refuse_and_recover(args.lie, first, second, third)
        balance = second.get("balance")
        expect(balance == (OLD if args.lie == "lost-sync" else NEW), f"a read returns {balance}")
        info(f"A read at node 2 returns {balance}: " + ("ok" if balance == NEW else "broken"))
