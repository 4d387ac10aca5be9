#!/usr/bin/env python3
"""Compares Cairn's own sockets and responses with what Beast, Asio and plain system calls do.

    cmake --build build/release --target front_end && benchmarks/front_end/compare.py

It needs wrk and a quiet machine. Both sides of a row run in turn, and their medians are printed.
"""
import argparse
import contextlib
import ctypes
import errno
import os
import pathlib
import socket
import statistics
import struct
import subprocess
import sys
from collections.abc import Callable, Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tests/process"), str(ROOT / "benchmarks/peers")]
os.environ["KVD_INVARIANT_FILE"] = ""  # Nodes are measured without their checks.

import loads  # noqa: E402
from cluster import BIN, Cluster, Node, free_ports, wait_until  # noqa: E402

Load = Callable[[], float]


def refuse_io_uring() -> None:
    """Installs a seccomp filter that fails io_uring_setup, as container runtimes do."""
    load_number, skip_unless, answer, io_uring_setup = 0x20, 0x15, 0x06, 425
    steps = ((load_number, 0, 0, 0), (skip_unless, 0, 1, io_uring_setup),
             (answer, 0, 0, 0x0005_0000 | errno.EPERM), (answer, 0, 0, 0x7FFF_0000))
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    prctl, no_new_privileges, set_seccomp = ctypes.CDLL(None).prctl, 38, 22
    assert prctl(no_new_privileges, 1, 0, 0, 0) == 0
    assert prctl(set_seccomp, 2, struct.pack("HP", len(steps), ctypes.addressof(code))) == 0


@contextlib.contextmanager
def leader_of(size: int, program: str = "kvd", ring: bool = True) -> Iterator[dict[str, str]]:
    """Yields the leader's endpoints."""
    ports = free_ports(size)

    class Measured(Node):
        follows_openapi = False

        def command(self) -> list[str]:
            return [f"{BIN}/{program}", *super().command()[1:], "--io-threads", "0",
                    "--client", f"127.0.0.1:{ports[self.id - 1]}"]

    class Nodes(Cluster):
        node_class = Measured

    cluster = Nodes(size, ["--leader-node", "1"])
    cluster.limit_files = None if ring else refuse_io_uring
    with cluster:
        node = cluster.nodes[0]
        wait_until(lambda: cluster.leader() is node, 30, "node 1 leads")
        first_field = next(iter(node.ask("GET", "/livez").headers))
        assert (first_field == "Date") == (program == "kvd"), "the linker took the wrong writer"
        yield {"http": f"http://127.0.0.1:{node.http_port}",
               "native": f"cairn://127.0.0.1:{ports[0]}"}
        files = pathlib.Path(f"/proc/{node.process.pid}/maps").read_text()
        assert ("io_uring" in files) == ring, "this system does not allow io_uring"


@contextlib.contextmanager
def beast_server() -> Iterator[int]:
    port, = free_ports(1)

    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0
    with subprocess.Popen([f"{BIN}/beast_server", str(port)]) as server:
        try:
            wait_until(listens, 10, "beast_server listens")
            yield port
        finally:
            server.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()

    def bench(endpoint: str, *flags: str) -> Load:
        return lambda: loads.kvbench(endpoint, "--keys", "1000", "--warmup", "200ms", "--duration",
                                     f"{options.seconds}s", *flags)["ops_per_second"]

    def constant(port: int) -> Load:
        return lambda: loads.constant(port, 64, options.seconds)["ops_per_second"]

    def row(work: str, other: str, *sides: Load) -> None:
        rounds = [[side() for side in sides] for _ in range(options.rounds)]
        ours, theirs = (float(f"{statistics.median(rates):.3g}") for rates in zip(*rounds))
        ratios = sorted(second / first for first, second in rounds)
        print(f"| {work} | {ours:,.0f}/s | {other} | {theirs:,.0f}/s | {theirs / ours:.2f} | "
              f"{ratios[0]:.2f} to {ratios[-1]:.2f} |", flush=True)

    print("| work | Cairn | alternative | its rate | ratio | in the rounds |\n"
          "| --- | --: | --- | --: | --: | --- |")
    gets, wide = ("--workload", "get"), ("--clients", "64")
    with leader_of(1) as ours:
        with leader_of(1, "kvd_beast_writer") as other:
            for name, flags in (("64 connections", wide),
                                ("8 × 32 pipelined", ("--clients", "8", "--pipeline", "32"))):
                row(f"HTTP gets, {name}", "Beast writes the responses",
                    *(bench(side["http"], *gets, *flags) for side in (ours, other)))
        with beast_server() as port:
            row("a constant answer, 64 connections", "a plain server of Beast and Asio",
                constant(int(ours["http"].rpartition(":")[2])), constant(port))
        with leader_of(1, ring=False) as other:
            for name in ("HTTP", "native"):
                row(f"{name} gets, 64 connections", "no io_uring",
                    *(bench(side[name.lower()], *gets, *wide, "--connections", "64")
                      for side in (ours, other)))
    with leader_of(3) as ours, leader_of(3, ring=False) as other:
        row("puts to three nodes, 64 on one connection", "no io_uring",
            *(bench(side["native"], "--workload", "put", *wide) for side in (ours, other)))


if __name__ == "__main__":
    main()
