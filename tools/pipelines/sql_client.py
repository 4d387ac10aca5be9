"""Finds a registered SQL server in Cairn, and prints the rows of a query as JSON lines."""

import argparse
import json
import os
import sys

import cairn
import pyarrow
from pyarrow import flight


def ask(address: str, sql: str, parquet_name: str | None) -> None:
    with flight.connect(address, generic_options=[("grpc.enable_http_proxy", 0)]) as server:
        if parquet_name:
            request = json.dumps({"sql": sql, "name": parquet_name}).encode()
            for result in server.do_action(("parquet", request)):
                print(result.body.to_pybytes().decode())
        else:
            for row in server.do_get(flight.Ticket(sql)).read_all().to_pylist():
                print(json.dumps(row, default=str))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("endpoints", help="the nodes' URLs, with commas between them")
    parser.add_argument("sql")
    parser.add_argument("--parquet", metavar="NAME", help="have the server write NAME.parquet")
    options = parser.parse_args()
    with cairn.Client(options.endpoints.split(","), token=os.environ.get("CAIRN_TOKEN")) as client:
        addresses = [item.text for item in client.list("analytics/servers/")]
    for address in addresses:
        try:
            return ask(address, options.sql, options.parquet)
        except flight.FlightUnavailableError:
            continue  # A server that has died stays registered until its lease ends.
        except pyarrow.ArrowException as error:
            sys.exit(f"error: {str(error).partition('. Detail:')[0]}")
    sys.exit("error: no SQL server is running")


if __name__ == "__main__":
    main()
