"""HAProxy before three nodes, one of which answers late: who gets how much, and who waits."""

import argparse
import contextlib
import http.client
import pathlib
import shutil
import socket
import subprocess
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from nodes import DemoFailed, Node, expect, info, reserve_port, three_nodes, wait_until

LATE_SECONDS = 0.03
REQUESTS = 600
CLIENTS = 12
KEYS = 100

POLICIES = {
    "weighted round robin": "balance roundrobin",
    "least connections": "balance leastconn",
    "consistent hashing": "balance uri\n  hash-type consistent",
}

CONFIGURATION = """
defaults
  mode http
  timeout connect 1s
  timeout client 10s
  timeout server 10s
frontend door
  bind 127.0.0.1:{port}
  default_backend cairn
backend cairn
  {policy}
  # Eventual reads need no leader. A balancer that also takes writes checks /readyz.
  option httpchk GET /livez
  timeout check 10s
  http-response set-header Served-By %s
  server node1 127.0.0.1:{one} check weight 3
  server node2 127.0.0.1:{two} check weight 2
  server node3 127.0.0.1:{late} check weight 1
"""


def options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--requests", type=int, default=REQUESTS, help=f"default: {REQUESTS}")


def carry(source: socket.socket, to: socket.socket, late: float) -> None:
    with contextlib.suppress(OSError):
        while piece := source.recv(65536):
            if late:
                time.sleep(late)  # between two looks: this is the slow node
            to.sendall(piece)
    for end in (source, to):
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)


@contextlib.contextmanager
def made_late(node: Node) -> Iterator[int]:
    """A port that leads to the node, whose answers take longer there."""
    with socket.create_server(("127.0.0.1", 0)) as door:
        def serve() -> None:
            with contextlib.suppress(OSError):
                while True:
                    near, _ = door.accept()
                    far = socket.create_connection(("127.0.0.1", node.http))
                    for ends in ((near, far, 0.0), (far, near, LATE_SECONDS)):
                        threading.Thread(target=carry, args=ends, daemon=True).start()
        threading.Thread(target=serve, daemon=True).start()
        yield door.getsockname()[1]


@contextlib.contextmanager
def haproxy(configuration: str) -> Iterator[None]:
    folder = pathlib.Path(tempfile.mkdtemp(prefix="cairn-demo-"))
    file = folder / "haproxy.cfg"
    file.write_text(configuration)
    process = subprocess.Popen(["haproxy", "-q", "-db", "-f", str(file)])
    try:
        yield
    finally:
        process.kill()
        process.wait()
        shutil.rmtree(folder, ignore_errors=True)


def ask(port: int, number: int) -> tuple[str, float]:
    """Who answered a read of some key, and after how many milliseconds."""
    began = time.monotonic()
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
    try:
        connection.request("GET", f"/v1/kv/key{number % KEYS}?raw&consistency=eventual")
        answer = connection.getresponse()
        answer.read()
        return answer.getheader("Served-By", "nobody"), (time.monotonic() - began) * 1000
    except OSError:
        return "nobody", 0
    finally:
        connection.close()


def check(policy: str, served_by: list[str]) -> None:
    """Holds each policy to what the demo says of it. `served_by` is in the order of requests."""
    share = Counter(served_by)
    expect(not share["nobody"], f"{share['nobody']} requests were not answered")
    if policy == "weighted round robin":
        expect(share["node1"] > share["node2"] > share["node3"], "the weights were not followed")
    elif policy == "least connections":
        expect(share["node3"] < min(share["node1"], share["node2"]), "node 3 did not get least")
    else:
        expect(served_by[KEYS:] == served_by[:-KEYS], "a key went to two different nodes")


def run(args: argparse.Namespace) -> None:
    if shutil.which("haproxy") is None:
        raise DemoFailed("haproxy is not installed: apt-get install haproxy")
    expect(args.requests >= KEYS, f"--requests must be at least {KEYS}")
    info("Starting load balancer demo with 3 nodes")
    with three_nodes(args.any_ports) as nodes, made_late(nodes[2]) as late:
        for number in range(KEYS):
            nodes[0].put(f"key{number}", "x")
        info(f"Node 3 answers {LATE_SECONDS * 1000:.0f} ms late")
        print(f"{'policy':22} {'node1':>6} {'node2':>6} {'node3':>6} {'p50':>8} {'p99':>8}")
        for name, policy in POLICIES.items():
            port = reserve_port()
            with haproxy(CONFIGURATION.format(port=port, policy=policy, one=nodes[0].http,
                                              two=nodes[1].http, late=late)):
                wait_until(lambda: ask(port, 0)[0] != "nobody", "HAProxy does not answer")
                with ThreadPoolExecutor(CLIENTS) as clients:
                    answers = list(clients.map(lambda n: ask(port, n), range(args.requests)))
            share = Counter(who for who, _ in answers)
            check(name, [who for who, _ in answers])
            times = sorted(took for _, took in answers)
            print(f"{name:22} {share['node1']:6} {share['node2']:6} {share['node3']:6} "
                  f"{times[len(times) // 2]:5.1f} ms {times[len(times) * 99 // 100]:5.1f} ms",
                  flush=True)
    info("Least connections gives the slow node least - SUCCESS")
