"""A real node enforces its limits, and three clients react to its refusals in different ways.

The limits and refusals are Cairn's. The three clients are the demo's own.
"""

import argparse
import contextlib
import http.client
import json
from collections.abc import Iterator

from nodes import TIMEOUT_SECONDS, Node, expect, info, three_nodes, wait_until

CONNECTIONS_MAX = 8
CALLS = 50
ATTEMPTS_MAX = 4
READ = "/v1/kv/x?consistency=eventual"


class Retrying:
    """Tries every call up to ATTEMPTS_MAX times."""

    def __init__(self, node: Node):
        self.node = node
        self.requests = 0

    def attempt(self) -> bool:
        self.requests += 1
        return self.node.ask("GET", READ)[0] == 200

    def may_retry(self) -> bool:
        return True

    def call(self) -> bool:
        attempts = 1
        while not self.attempt():
            if attempts == ATTEMPTS_MAX or not self.may_retry():
                return False
            attempts += 1
        return True


class Budgeted(Retrying):
    """Pays a token for each retry. A success earns a tenth of one."""

    TOKENS_MAX = 10.0
    tokens = TOKENS_MAX

    def may_retry(self) -> bool:
        if self.tokens < 1:
            return False
        self.tokens -= 1
        return True

    def call(self) -> bool:
        succeeded = super().call()
        if succeeded:
            self.tokens = min(self.TOKENS_MAX, self.tokens + 0.1)
        return succeeded


class Breaker(Budgeted):
    """Opens after some failed calls in a row, and then sends only an occasional probe."""

    OPENS_AFTER = 3
    PROBES_EVERY = 10  # It counts calls, not seconds, so that every run prints the same figures.
    failures = 0

    def is_open(self) -> bool:
        return self.failures >= self.OPENS_AFTER

    def call(self) -> bool:
        if self.is_open():
            succeeded = self.failures % self.PROBES_EVERY == 0 and self.attempt()
        else:
            succeeded = super().call()
        self.failures = 0 if succeeded else self.failures + 1
        return succeeded


@contextlib.contextmanager
def all_connections_taken(node: Node) -> Iterator[None]:
    def take_one() -> http.client.HTTPConnection | None:
        connection = http.client.HTTPConnection("127.0.0.1", node.http, timeout=TIMEOUT_SECONDS)
        with contextlib.suppress(OSError):
            connection.request("GET", "/livez")
            answer = connection.getresponse()
            answer.read()
            if answer.status == 200:
                return connection
        connection.close()
        return None

    with contextlib.ExitStack() as held:
        for _ in range(CONNECTIONS_MAX):
            held.callback(wait_until(take_one, "the node takes no connection").close)
        yield


def show_refusal(what: str, node: Node, value: str, status: int) -> None:
    def refusal() -> str | None:
        answered, body = node.ask("PUT", "/v1/kv/x", value)
        expect(answered != 200, f"{what} was accepted")
        return body if answered == status else None
    problem = json.loads(wait_until(refusal, f"{what} was not refused with {status}"))
    info(f"Cairn's limit: {what} is refused with {status} {problem['code']}")


def run(args: argparse.Namespace) -> None:
    limits = ["--value-bytes-max", "1KiB", "--connections-max", str(CONNECTIONS_MAX)]
    info(f"Starting governance demo with 3 nodes: {' '.join(limits)}")
    with three_nodes(args.any_ports, *limits) as (node, *_):
        node.put("x", "1")
        show_refusal("A value of 2 KiB", node, "v" * 2048, 413)
        breaker = Breaker(node)
        with all_connections_taken(node):
            show_refusal(f"Connection {CONNECTIONS_MAX + 1}", node, "2", 429)
            info(f"The demo's own clients each make {CALLS} calls while the node is full")
            for name, client in (("Plain retries", Retrying(node)),
                                 ("Retries with a budget", Budgeted(node)),
                                 ("Budget and circuit breaker", breaker)):
                succeeded = sum(client.call() for _ in range(CALLS))
                info(f"  {name}: {client.requests} requests sent, {succeeded} calls succeeded")
        expect(breaker.is_open(), "the breaker did not open")
        wait_until(breaker.call, "the breaker does not close")
        info("The connections are released, a probe gets through, the breaker closes - SUCCESS")
