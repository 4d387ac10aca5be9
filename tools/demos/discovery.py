"""Services announce themselves under leases, and a balancer follows them by a watch."""

import argparse
import contextlib
import http.client
import http.server
import itertools
import json
import signal
import threading
from collections import Counter

from nodes import Node, expect, info, three_nodes, wait_until

TTL_SECONDS = 3
REQUESTS = 60
SERVICES = "shop/services/"
WEIGHTS = "shop/weights/"


class Service:
    """A web server that answers with its name. Its key lives as long as it renews its lease."""

    def __init__(self, name: str, nodes: list[Node]):
        class Page(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                self.send_response(200)
                self.end_headers()
                self.wfile.write(name.encode())

            def log_message(self, *_: object) -> None:
                pass

        self.name, self.nodes = name, nodes
        self.crashed = threading.Event()
        self.server = http.server.HTTPServer(("127.0.0.1", 0), Page)
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()
        threading.Thread(target=self.stay_registered, daemon=True).start()

    def ask(self, method: str, path: str, body: str | None = None) -> str | None:
        """Returns the first node's answer that is a success."""
        answers = (node.ask(method, path, body, 1, {"Content-Type": "application/json"})
                   for node in self.nodes)
        return next((text for status, text in answers if status == 200), None)

    def register(self) -> str | None:
        granted = self.ask("POST", "/v1/leases", json.dumps({"ttl": TTL_SECONDS}))
        lease = json.loads(granted)["id"] if granted else None
        path = f"/v1/kv/{SERVICES}{self.name}?lease={lease}"
        return lease if lease and self.ask("PUT", path, str(self.server.server_port)) else None

    def stay_registered(self) -> None:
        lease = self.register()
        while not self.crashed.wait(TTL_SECONDS / 6):
            if not (lease and self.ask("PUT", f"/v1/leases/{lease}")):
                lease = self.register()

    def crash(self) -> None:
        """Ends without a word to anybody."""
        self.crashed.set()
        self.server.shutdown()
        self.server.server_close()


class Balancer:
    """Keeps a copy of the keys below shop/: one list, then a watch from that list's revision."""

    def __init__(self, nodes: list[Node]):
        self.nodes = nodes
        listed = json.loads(nodes[0].insist("GET", "/v1/kv?prefix=shop/"))
        self.keys: dict[str, str] = {item["key"]: item["value"] for item in listed["items"]}
        self.revision = listed["revision"]
        self.cursor = ""
        self.reasons: dict[str, str] = {}  # why each key was last deleted
        self.watched = nodes[0]
        self.stopped = threading.Event()
        threading.Thread(target=self.follow, daemon=True).start()

    def follow(self) -> None:
        for self.watched in itertools.cycle(self.nodes):
            with contextlib.suppress(OSError, http.client.HTTPException):
                self.read_events()
            if self.stopped.wait(0.05):
                return

    def read_events(self) -> None:
        connection = http.client.HTTPConnection("127.0.0.1", self.watched.http, timeout=30)
        with contextlib.closing(connection):
            connection.request("GET", f"/v1/watch?prefix=shop/&after={self.revision}",
                               headers={"Last-Event-ID": self.cursor} if self.cursor else {})
            event: dict[str, str] = {}
            for line in connection.getresponse():
                field, _, value = line.decode().rstrip("\n").partition(": ")
                event[field] = value
                if line == b"\n":
                    self.take(event)
                    event = {}

    def take(self, event: dict[str, str]) -> None:
        data = json.loads(event.get("data", "{}"))
        if event.get("event") == "put":
            self.keys = self.keys | {data["key"]: data["value"]}
        elif event.get("event") == "delete":
            self.reasons[data["key"]] = data.get("reason", "deleted")
            self.keys = {key: value for key, value in self.keys.items() if key != data["key"]}
        self.cursor = event.get("id", self.cursor)

    def rotation(self) -> list[tuple[str, int]]:
        """Lists each service's name and port as often as its weight says."""
        keys = self.keys
        ports = {key.removeprefix(SERVICES): int(port) for key, port in sorted(keys.items())
                 if key.startswith(SERVICES)}
        return [(name, port) for name, port in ports.items()
                for _ in range(int(keys.get(WEIGHTS + name, "1")))]


def page_at(port: int) -> str:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=10)) as to:
        to.request("GET", "/")
        return to.getresponse().read().decode()


def show_shares(balancer: Balancer, wanted: str) -> None:
    """Waits until the watch has brought the rotation `wanted`, then sends requests along it."""
    def arrived() -> list[tuple[str, int]] | None:
        rotation = balancer.rotation()
        return rotation if "".join(name for name, _ in rotation) == wanted else None

    ports = itertools.cycle(wait_until(arrived, f"the balancer did not learn of {wanted}"))
    served = Counter(page_at(port) for _, port in itertools.islice(ports, REQUESTS))
    info(f"  {REQUESTS} requests: " + ", ".join(f"{name} {n}" for name, n in served.items()))


def run(args: argparse.Namespace) -> None:
    info("Starting service discovery demo with 3 nodes")
    with three_nodes(args.any_ports) as nodes, contextlib.ExitStack() as ending:
        def start(name: str) -> Service:
            service = Service(name, nodes)
            ending.callback(service.crashed.set)
            return service

        start("a")
        doomed = start("b")
        info(f"Services a and b register below {SERVICES} with leases of {TTL_SECONDS} s")
        balancer = Balancer(nodes)
        ending.callback(balancer.stopped.set)
        info("The balancer lists shop/ once, and watches it from that revision on")
        show_shares(balancer, "ab")
        start("c")
        info("Service c registers")
        show_shares(balancer, "abc")
        nodes[1].put(WEIGHTS + "a", "4")
        info(f"An operator puts {WEIGHTS}a=4")
        show_shares(balancer, "aaaabc")
        doomed.crash()
        info("Service b crashes, and nobody renews its lease")
        show_shares(balancer, "aaaac")
        expect(balancer.reasons[SERVICES + "b"] == "expired", "b's key did not go by its lease")
        lost = balancer.watched
        lost.end(signal.SIGKILL)
        next(node for node in nodes if node is not lost).put(WEIGHTS + "a", "2")
        info(f"The node that the balancer watches is killed; an operator puts {WEIGHTS}a=2")
        show_shares(balancer, "aac")
    info("The balancer followed every change without polling - SUCCESS")
