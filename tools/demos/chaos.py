"""kvbench breaks a cluster of its own under load, and judges what its clients were told."""

import argparse
import subprocess

from nodes import BIN, DemoFailed, info


def options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--report", metavar="FILE", help="writes the run as a page for a browser")


def run(args: argparse.Namespace) -> None:
    info("Starting chaos demo with 3 nodes")
    info("The leader is killed after 2 s, a node is cut off for 1 s after 4 s")
    command = [str(BIN / "kvbench"), "--cluster", "3", "--workload", "mixed", "--keys", "1000",
               "--clients", "16", "--duration", "7s", "--chaos", "kill-leader@2s,cut@4s:1s",
               "--check", "linearizable", "--verify", "--slo", "gap<5s,linearizable,verified"]
    if args.report:
        command += ["--report", args.report]
    if subprocess.run(command, check=False).returncode != 0:
        raise DemoFailed("a clause of the verdict above was not met")
    info("Every acknowledged write was found, and no read was wrong - SUCCESS")
