"""Orders in Cairn, seen in two ways: as they are by SQL, and as they changed in ClickHouse."""

import argparse
import contextlib
import json
import pathlib
import signal
import subprocess
import sys
import tempfile
import time

import engines
from engines import Program, example, running
from nodes import Node, elected, expect, info, three_nodes, wait_until

ORDERS = "shop/orders/"
SALES = "SELECT item, sum(cups) AS cups FROM orders GROUP BY item ORDER BY item"


def place_orders(node: Node, numbers: range) -> None:
    for number in numbers:
        order = json.dumps({"item": ("tea", "coffee", "cocoa")[number % 3], "cups": number % 4 + 1})
        # A retry must not write twice, since the changes are counted.
        once = {"Idempotency-Key": f"order-{number}"}
        wait_until(lambda: node.ask("PUT", f"/v1/kv/{ORDERS}{number}", order, 10, once)[0] == 200,
                   "an order is not taken")


def ask(endpoints: str, *arguments: str) -> str:
    done = engines.ask_sql_server(endpoints, *arguments)
    expect(done.returncode == 0, f"the query has failed: {done.stderr}")
    return done.stdout


def sales_by_sql(endpoints: str) -> str:
    rows = map(json.loads, ask(endpoints, SALES).splitlines())
    return ", ".join(f"{row['item']} {row['cups']}" for row in rows)


def sales_in_clickhouse(server: Program, changes: int) -> str:
    def all_arrived() -> bool:
        time.sleep(0.2)  # between two looks
        return engines.ask_clickhouse(server, "SELECT count() FROM changes FINAL") == [
            [str(changes)]]

    wait_until(all_arrived, f"ClickHouse does not come to hold exactly {changes} changes")
    rows = engines.ask_clickhouse(
        server, "SELECT visitParamExtractString(compact, 'item') AS item, "
                "sum(visitParamExtractUInt(compact, 'cups')) FROM "
                "(SELECT replaceAll(value, ' ', '') AS compact FROM changes FINAL) "
                "GROUP BY item ORDER BY item")
    return ", ".join(" ".join(row) for row in rows or [])


def compare(endpoints: str, clickhouse: Program, changes: int) -> None:
    now, summed = sales_by_sql(endpoints), sales_in_clickhouse(clickhouse, changes)
    info(f"  DataFusion, on the present: {now}")
    info(f"  ClickHouse, on {changes} changes: {summed}")
    expect(now == summed, "the two answers differ")


def run(args: argparse.Namespace) -> None:
    installed = subprocess.run([engines.EXAMPLES / "install"], stdout=sys.stderr, check=False)
    expect(installed.returncode == 0, "tools/pipelines/install has failed")
    with contextlib.ExitStack() as stack:
        scratch = tempfile.TemporaryDirectory(prefix="cairn-demo-")
        folder = pathlib.Path(stack.enter_context(scratch))
        info("Starting 3 nodes, NATS JetStream and ClickHouse")
        nodes = stack.enter_context(three_nodes(args.any_ports))
        endpoints = ",".join(f"http://127.0.0.1:{node.http}" for node in nodes)
        nats = stack.enter_context(running(engines.nats_server(folder)))
        clickhouse = stack.enter_context(running(engines.clickhouse_server(folder)))
        begin = nodes[0].put("analytics/settings/tables/orders", ORDERS)
        server, feed, _ = (stack.enter_context(running(program)) for program in (
            example(folder, "sql_server", endpoints),
            example(folder, "change_feed", endpoints, ORDERS, "--nats", nats.address,
                    "--after", begin),
            example(folder, "clickhouse_sink", "--nats", nats.address,
                    "--clickhouse", clickhouse.address)))

        def is_registered() -> bool:
            server.expect_alive()
            return "grpc://" in nodes[0].insist("GET", "/v1/kv?prefix=analytics/servers/")

        wait_until(is_registered, "the SQL server does not register")
        info("The SQL server has registered under a lease, and a setting names its table")
        info("60 orders are placed")
        place_orders(nodes[0], range(60))
        compare(endpoints, clickhouse, 60)

        info("60 more are placed while the leader, the feed and NATS are killed in turn")
        leader, _ = elected(nodes)
        survivor = next(node for node in nodes if node is not leader)
        leader.end(signal.SIGKILL)
        place_orders(survivor, range(60, 80))
        for victim, numbers in ((feed, range(80, 100)), (nats, range(100, 120))):
            victim.end()
            place_orders(survivor, numbers)
            victim.start()
        compare(endpoints, clickhouse, 120)

        written = pathlib.Path(ask(endpoints, SALES, "--parquet", "sales").strip())
        expect(written.read_bytes().startswith(b"PAR1"), "the server has not written Parquet")
        info(f"The SQL server has written the result to {written.name}")
        info("Every change arrived once, and both engines agree - SUCCESS")
