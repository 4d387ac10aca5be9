"""Lesson 20: partitions are split while transactions move money between their keys."""

import argparse
import concurrent.futures
import json
import signal
import threading

from nodes import Node, elected, expect, info, three_nodes, wait_until

PAIRS = 8
OPENING = 100
TOTAL = 2 * PAIRS * OPENING


def options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--crash", action="store_true",
                        help="kill a leader as soon as the split is asked for")
    parser.add_argument("--two-lists", action="store_true",
                        help="add up the payers before the split, and the payees after it")


def transfer(node: Node, number: int) -> None:
    """Moves 1 from a payer to a payee, once, however many attempts that takes."""
    body = json.dumps({"then": [{"add": f"bank/payer/{number % PAIRS}", "by": -1},
                                {"add": f"bank/payee/{number % PAIRS}", "by": 1}]})
    name = {"Idempotency-Key": f"transfer-{number}"}
    wait_until(lambda: node.ask("POST", "/v1/txn", body, headers=name)[0] == 200,
               "a transfer does not succeed")


def keep_transferring(node: Node, stop: threading.Event) -> int:
    """Returns the number of transfers, which is at least one."""
    made = 0
    while made == 0 or not stop.is_set():
        transfer(node, made)
        made += 1
    return made


def money(node: Node, prefix: str) -> int:
    items = json.loads(node.insist("GET", f"/v1/kv?prefix={prefix}"))["items"]
    return sum(int(item["value"]) for item in items)


def audit_until_split(node: Node) -> None:
    def is_split() -> bool:
        cluster = json.loads(node.insist("GET", "/v1/cluster"))
        total = money(node, "bank/")
        expect(total == TOTAL, f"a list of all accounts adds up to {total}")
        return not cluster["resharding"] and len(cluster["partitions"]) == 4
    wait_until(is_split, "the split does not end")


def run(args: argparse.Namespace) -> None:
    with three_nodes(True, "--partitions", "2") as nodes:
        leader, _ = elected(nodes)
        node = next(one for one in nodes if one is not leader)
        for number in range(PAIRS):
            for side in ("payer", "payee"):
                node.put(f"bank/{side}/{number}", str(OPENING))
        payers_before = money(node, "bank/payer/")
        info(f"Two partitions hold {2 * PAIRS} accounts, with {money(node, 'bank/')} in all")

        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            transfers = pool.submit(keep_transferring, node, stop)
            try:
                wait_until(lambda: node.ask("POST", "/v1/cluster/partitions", '{"count":4}')[0]
                           in (200, 202), "the cluster does not take the new number")
                info("Transfers are running, and four partitions are asked for")
                if args.crash:
                    leader.end(signal.SIGKILL)
                    info("The node that led partition 0 is killed")
                audit_until_split(node)
            finally:
                stop.set()
        info(f"Four partitions serve. Every list of all accounts has added up to {TOTAL}")

        payees = money(node, "bank/payee/")
        expect(payees == PAIRS * OPENING + transfers.result(), "a transfer is lost or repeated")
        if args.two_lists:
            expect(payers_before + payees > TOTAL, "the two lists agree")
            info(f"The payers before and the payees after add up to more than {TOTAL}: broken")
        else:
            info("The payees have got each transfer exactly once: ok")
