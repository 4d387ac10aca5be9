"""A link between a client and a real node loses, delays, duplicates and reorders writes."""

import argparse
import contextlib
import http.client
import socket

from nodes import TIMEOUT_SECONDS, Node, expect, info, three_nodes, wait_until


def intercept(value: str, headers: dict[str, str]) -> bytes:
    """A client writes x over a link that then breaks. Returns the bytes left in the link."""
    with socket.create_server(("127.0.0.1", 0)) as link:
        with contextlib.closing(http.client.HTTPConnection(*link.getsockname())) as client:
            client.request("PUT", "/v1/kv/x", value, headers)
        with link.accept()[0] as end, end.makefile("rb") as sent:
            return sent.read()


def deliver(request: bytes, node: Node) -> int:
    """Hands the bytes to the node, again if it has no leader just then. Returns its status."""
    def once() -> int | None:
        with socket.create_connection(("127.0.0.1", node.http), TIMEOUT_SECONDS) as end:
            end.sendall(request)
            with http.client.HTTPResponse(end) as answer:
                answer.begin()
                return answer.status if answer.status < 500 else None
    return wait_until(once, "the node takes no writes")


def show(node: Node, story: str, expected: str) -> None:
    found = node.get("x")
    expect(found == expected, f"{story} x is {found}, not {expected}")
    info(f"{story} x={found}")


def overtake(node: Node, headers: dict[str, str]) -> int:
    """Delays a write until after its retry and a newer write. Returns the late copy's status."""
    delayed = intercept("1", headers)
    deliver(intercept("1", headers), node)
    expect(node.get("x") == "1", "the retry had no effect")
    node.put("x", "2")
    return deliver(delayed, node)


def run(args: argparse.Namespace) -> None:
    info("Starting network demo with 3 nodes")
    with three_nodes(args.any_ports) as (node, *_):
        node.put("x", "0")
        info("Loss: x is 0. A client writes x=1 and hears nothing")
        intercept("1", {})
        show(node, "  If the request was lost:", "0")
        deliver(intercept("1", {}), node)
        show(node, "  If the answer was lost:", "1")

        info("Delay: x=1 is held up, its retry succeeds, x=2 is written, then the first arrives")
        node.put("x", "0")
        show(node, f"  A plain write is applied again ({overtake(node, {})}):", "1")
        node.put("x", "0")
        status = overtake(node, {"Idempotency-Key": "demo-1"})
        show(node, f"  With Idempotency-Key it gets the retry's answer ({status}):", "2")
        revision = node.put("x", "0")
        status = overtake(node, {"If-Match": f'"{revision}"'})
        show(node, f"  With If-Match it is refused ({status}):", "2")
    info("Either header keeps a late duplicate from undoing a newer write - SUCCESS")
