"""Three nodes on this machine for a demo, which ends them whatever happens."""

import contextlib
import http.client
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import TypeVar

from variables import drop_deployment_variables

drop_deployment_variables()

BIN = pathlib.Path(os.environ.get("CAIRN_BIN", "build/release/bin"))
TIMEOUT_SECONDS = 60

T = TypeVar("T")
_reservations: list[socket.socket] = []


class DemoFailed(Exception):
    """The demo could not show what it is for; the text says why."""


def info(text: str) -> None:
    print(f"[INFO] {text}", flush=True)


def expect(holds: bool, otherwise: str) -> None:
    if not holds:
        raise DemoFailed(otherwise)


def wait_until(look: Callable[[], T | None], otherwise: str) -> T:
    """Returns the first true value that `look` gives."""
    until = time.monotonic() + TIMEOUT_SECONDS
    while not (found := look()):
        expect(time.monotonic() < until, otherwise)
        time.sleep(0.02)  # between two looks
    return found


def reserve_port(port: int = 0) -> int:
    """Keeps `port`, or any free one, from being handed out while its node is down.

    The socket is bound but does not listen, so a server that sets SO_REUSEADDR can use the port.
    """
    held = socket.socket()
    _reservations.append(held)
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    try:
        held.bind(("127.0.0.1", port))
    except OSError:
        raise DemoFailed(f"port {port} is in use on 127.0.0.1; stop what listens there, "
                         "or take --any-ports") from None
    return int(held.getsockname()[1])


class Node:
    def __init__(self, number: int, folder: pathlib.Path, ports: list[int], flags: list[str]):
        self.number, self.folder, self.flags = number, folder, flags
        self.http, self.client, self.peer = ports
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        with open(self.folder / f"node{self.number}.log", "ab") as log:
            self.process = subprocess.Popen(
                [BIN / "kvd", "--id", str(self.number),
                 "--data-dir", self.folder / f"node{self.number}",
                 "--http", f"127.0.0.1:{self.http}", "--client", f"127.0.0.1:{self.client}",
                 "--peer", f"127.0.0.1:{self.peer}", *self.flags],
                stdout=log, stderr=log, start_new_session=True)

    def end(self, how: signal.Signals = signal.SIGTERM) -> None:
        if self.process is not None:
            self.process.send_signal(how)
            self.process.wait()
            self.process = None

    def ask(self, method: str, path: str, body: str | None = None,
            seconds: float = 5, headers: dict[str, str] | None = None) -> tuple[int, str]:
        """Status and body; status 0 if the node cannot be reached."""
        connection = http.client.HTTPConnection("127.0.0.1", self.http, timeout=seconds)
        try:
            connection.request(method, path, body.encode() if body else None, headers or {})
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        except OSError:
            return 0, ""
        finally:
            connection.close()

    def insist(self, method: str, path: str, body: str | None = None) -> str:
        """Asks until the answer is 200, since an election may come at any time."""
        def success() -> tuple[int, str] | None:
            answer = self.ask(method, path, body, seconds=TIMEOUT_SECONDS)
            return answer if answer[0] == 200 else None
        return wait_until(success, f"node {self.number} does not serve {method} {path}")[1]

    def put(self, key: str, value: str) -> int:
        """Returns the revision of the write."""
        return int(json.loads(self.insist("PUT", f"/v1/kv/{key}", value))["revision"])

    def get(self, key: str) -> str:
        return self.insist("GET", f"/v1/kv/{key}?raw")

    def wait_until_applied(self, key: str, value: str) -> None:
        """Waits until an eventual read, which asks no other node, returns the value."""
        path = f"/v1/kv/{key}?raw&consistency=eventual"
        wait_until(lambda: self.ask("GET", path) == (200, value),
                   f"node {self.number} does not show {key}={value}")

    def is_ready(self) -> bool:
        if self.process is None or self.process.poll() is not None:
            log = (self.folder / f"node{self.number}.log").read_text(errors="replace")
            raise DemoFailed(f"node {self.number} has ended: {log[-500:]}")
        return self.ask("GET", "/readyz")[0] == 200


def wait_for_nodes(nodes: list[Node]) -> None:
    wait_until(lambda: all([node.is_ready() for node in nodes]), "the nodes do not become ready")


def elected(nodes: list[Node]) -> tuple[Node, int]:
    """Waits until one of the nodes leads, and returns it with its term."""
    def leader() -> tuple[Node, int] | None:
        for node in nodes:
            for partition in json.loads(node.insist("GET", "/v1/node"))["leads"]:
                if partition["id"] == 0:
                    return node, int(partition["term"])
        return None
    return wait_until(leader, "no leader is elected")


@contextlib.contextmanager
def three_nodes(any_ports: bool, *flags: str) -> Iterator[list[Node]]:
    """Ready nodes with data of their own, on 8001 to 8003 unless other ports are asked for."""
    ports = {number: [reserve_port(0 if any_ports else base + number)
                      for base in (8000, 7000, 9000)] for number in (1, 2, 3)}
    members = ",".join(f"{number}=127.0.0.1:{peer}" for number, (_, _, peer) in ports.items())
    folder = pathlib.Path(tempfile.mkdtemp(prefix="cairn-demo-"))
    nodes = [Node(number, folder, own, ["--cluster", members, *flags])
             for number, own in ports.items()]
    try:
        for node in nodes:
            node.start()
        wait_for_nodes(nodes)
        yield nodes
    finally:
        for node in nodes:
            node.end(signal.SIGKILL)
        shutil.rmtree(folder, ignore_errors=True)
