"""tools/demo NAME [OPTIONS]: each demo says what it shows, starts what it needs, and ends it."""

import argparse
import pathlib
import subprocess
import sys
from collections.abc import Callable
from typing import NamedTuple

import balancer
import chaos
import consistency
import discovery
import governance
import grow
import lesson_disk
import lesson_members
import lesson_retry
import lesson_split
import network
import raft
import replication
import saga
import stack
from nodes import BIN, DemoFailed


class Demo(NamedTuple):
    shows: str
    programs: list[str]  # built before it begins
    options: Callable[[argparse.ArgumentParser], None] | None
    run: Callable[[argparse.Namespace], None]


DEMOS = {
    "raft_demo": Demo("an election, a commit, a failover, a lost majority and a catch-up",
                      ["kvd"], None, raft.run),
    "network_demo": Demo("lost and late writes, and two headers that make a retry safe",
                         ["kvd"], None, network.run),
    "consistency_demo": Demo("three kinds of read at a replica that is behind",
                             ["kvd", "kvlab"], None, consistency.run),
    "e2e_replication": Demo("three nodes, a write, a read from each; then the leader is killed",
                            ["kvd"], replication.options, replication.run),
    "e2e_saga": Demo("an order in three steps, which are undone when one fails",
                     ["kvd", "saga_demo"], saga.options, saga.run),
    "e2e_chaos_min": Demo("load while nodes are killed and cut off, and a verdict on every answer",
                          ["kvd", "kvbench"], chaos.options, chaos.run),
    "e2e_load_balancer_min": Demo("HAProxy before three nodes, one of them slow, by three policies",
                                  ["kvd"], balancer.options, balancer.run),
    "e2e_discovery_lb_config": Demo("services under leases, and a balancer that follows a watch",
                                    ["kvd"], None, discovery.run),
    "e2e_governance_min": Demo("a node's limits, retries with a budget, and a circuit breaker",
                               ["kvd"], None, governance.run),
    "e2e_grow": Demo("from 3 nodes and 1 partition to 9 and 18, and back, while a client writes",
                     ["kvd", "kvctl"], None, grow.run),
    "e2e_stack": Demo("SQL over Arrow Flight, and a change feed through NATS into ClickHouse",
                      ["kvd"], None, stack.run),
    "lesson_retry": Demo("lesson 17: a deposit whose answer is lost is sent again",
                         ["kvd"], lesson_retry.options, lesson_retry.run),
    "lesson_members": Demo("lesson 18: a dead node is replaced by one that is late",
                           ["kvd"], lesson_members.options, lesson_members.run),
    "lesson_disk": Demo("lesson 19: a disk forgets or changes what it had stored",
                        ["kvd"], lesson_disk.options, lesson_disk.run),
    "lesson_split": Demo("lesson 20: partitions are split under transactions",
                         ["kvd"], lesson_split.options, lesson_split.run),
}


def build(programs: list[str]) -> None:
    """Builds what is missing; says so, for it may take minutes the first time."""
    missing = [name for name in programs if not (BIN / name).exists()]
    if not missing:
        return
    print(f"building {', '.join(missing)} …", file=sys.stderr, flush=True)
    for command in (["cmake", "--preset", "release"],
                    ["cmake", "--build", "build/release", "--target", *missing]):
        if subprocess.run(command, stdout=sys.stderr, check=False).returncode != 0:
            raise DemoFailed("the build failed; tools/quickstart installs what it needs")


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/demo", description="Shows one idea on real nodes.")
    names = parser.add_subparsers(dest="name", metavar="NAME", required=True)
    for name, demo in DEMOS.items():
        one = names.add_parser(name, help=demo.shows, description=demo.shows)
        one.add_argument("--any-ports", action="store_true",
                         help="free ports in place of 8001 to 8003 and their neighbours")
        if demo.options:
            demo.options(one)
    options = parser.parse_args(sys.argv[1:] or ["--help"])
    demo = DEMOS[options.name]
    try:
        build(demo.programs)
        demo.run(options)
    except DemoFailed as failure:
        print(f"error: {failure}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    pathlib.Path("build").mkdir(exist_ok=True)
    sys.exit(main())
