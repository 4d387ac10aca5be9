"""Lesson 17: a deposit is committed, its answer is lost with the leader, and the client retries."""

import argparse
import contextlib
import http.client
import json
import signal

from nodes import TIMEOUT_SECONDS, Node, elected, expect, info, three_nodes, wait_until

DEPOSIT = json.dumps({"then": [{"add": "balance", "by": 10}]})
# The Idempotency-Key of the first attempt, and that of the retry.
KEYS = {"none": ("", ""), "same": ("deposit-1", "deposit-1"), "fresh": ("deposit-1", "deposit-2")}


def options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--key", choices=list(KEYS), default="none",
                        help="no Idempotency-Key, the same one in both attempts, or one for each")


def send_deposit(node: Node, key: str) -> http.client.HTTPConnection:
    connection = http.client.HTTPConnection("127.0.0.1", node.http, timeout=TIMEOUT_SECONDS)
    connection.request("POST", "/v1/txn", DEPOSIT, {"Idempotency-Key": key} if key else {})
    return connection


def deposit(node: Node, key: str) -> tuple[str, bool]:
    """Returns the balance in the answer, and whether that answer was a stored one."""
    def attempt() -> tuple[str, bool] | None:
        with contextlib.closing(send_deposit(node, key)) as connection:
            answer = connection.getresponse()
            body = json.loads(answer.read())
        if body.get("committed") == "no":  # An election came between, and nothing has happened.
            return None
        expect(answer.status == 200, f"the deposit was answered with {answer.status}; try again")
        return body["results"][0]["value"], answer.getheader("Idempotency-Replayed") == "true"
    return wait_until(attempt, "the cluster takes no deposit")


def with_key(key: str) -> str:
    return f"with Idempotency-Key: {key}" if key else "without a key"


def run(args: argparse.Namespace) -> None:
    first_key, second_key = KEYS[args.key]
    with three_nodes(True) as nodes:
        nodes[0].put("balance", "100")
        info("Three nodes hold balance=100")
        leader, _ = elected(nodes)
        others = [node for node in nodes if node is not leader]

        info(f"The client asks the leader to add 10, {with_key(first_key)}")
        deposit(leader, first_key)
        leader.end(signal.SIGKILL)
        info("The deposit commits, but its answer is thrown away, and the leader is killed")
        elected(others)
        others[0].get("balance")  # The new leader serves.
        info(f"The client asks another node to add 10, {with_key(second_key)}")
        value, replayed = deposit(others[0], second_key)
        info(f"The answer is balance={value}"
             + (", with Idempotency-Replayed: true" if replayed else ""))

        balance = others[1].get("balance")
        expect(balance == ("110" if args.key == "same" else "120"), f"the balance is {balance}")
        info(f"One deposit of 10 has left balance={balance}: "
             + ("ok" if balance == "110" else "broken"))
