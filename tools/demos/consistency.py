"""One replica is behind and alone. What it answers depends on what the reader asks for."""

import argparse
import signal
import subprocess

from nodes import BIN, expect, info, three_nodes, wait_for_nodes


def read_from_a_stale_replica(any_ports: bool) -> None:
    with three_nodes(any_ports, "--timeout", "500ms") as nodes:
        *majority, stale = nodes
        majority[0].put("x", "old")
        stale.wait_until_applied("x", "old")
        stale.end()
        revision = majority[0].put("x", "new")
        info("All nodes had x=old. Node 3 is stopped, and the others commit x=new")
        for node in majority:
            node.end(signal.SIGKILL)
        stale.start()
        info("Nodes 1 and 2 are killed, and node 3 comes back alone")

        stale.wait_until_applied("x", "old")
        info("Eventual read: x=old, which is stale")
        session = {"Cairn-Min-Revision": str(revision)}
        for name, query, headers in (("Read your writes", "&consistency=eventual", session),
                                     ("Linearizable read", "", None)):
            status, _ = stale.ask("GET", f"/v1/kv/x?raw{query}", headers=headers, seconds=30)
            expect(status in (503, 504), f"{name}: node 3 answered {status}")
            info(f"{name}: refused with {status}")

        for node in majority:
            node.start()
        wait_for_nodes(nodes)
        expect(stale.get("x") == "new", "a linearizable read was stale")
        stale.wait_until_applied("x", "new")
        info("The others are back, and node 3 answers x=new - SUCCESS")


def run(args: argparse.Namespace) -> None:
    info("Starting consistency demo with 3 nodes")
    read_from_a_stale_replica(args.any_ports)
    info("Simulated, not on real nodes: the models that each protocol keeps (kvlab --models)")
    expect(subprocess.run([BIN / "kvlab", "--models"], check=False).returncode == 0, "kvlab failed")
