"""Serves SQL over prefixes of Cairn, with DataFusion and Arrow Flight. See docs/pipelines.md."""

import argparse
import json
import os
import pathlib
import re
import signal
import sys
import tempfile
import uuid
from typing import Any

import cairn
import datafusion
import pyarrow
from pyarrow import flight, parquet

SERVERS = "analytics/servers/"
SETTINGS = "analytics/settings/"
# Without these, a query could read and write any file of the server.
ONLY_QUERIES = (datafusion.SQLOptions().with_allow_ddl(False).with_allow_dml(False)
                .with_allow_statements(False))


class SqlServer(flight.FlightServerBase):
    def __init__(self, port: int, client: cairn.Client, folder: pathlib.Path) -> None:
        self.client, self.folder = client, folder
        self.settings = client.mirror(SETTINGS)  # A watch keeps it up to date.
        super().__init__(f"grpc://127.0.0.1:{port}")

    def query(self, sql: str) -> pyarrow.Table:
        settings = {key.removeprefix(SETTINGS): item for key, item in self.settings.items()}
        rows_max = int(settings["rows_max"].text) if "rows_max" in settings else 1_000_000
        context = datafusion.SessionContext()
        for name in set(re.findall(r"\w+", sql.lower())):
            if prefix := settings.get("tables/" + name):
                table = self.client.to_arrow(prefix.value)
                # DataFusion takes a table's columns from its first batch, so it needs one.
                empty = pyarrow.RecordBatch.from_pylist([], table.schema)
                context.register_record_batches(name, [table.to_batches() or [empty]])
        frame = context.sql_with_options(sql, ONLY_QUERIES).limit(rows_max + 1)
        result = frame.to_arrow_table()
        if result.num_rows > rows_max:
            raise ValueError(f"the result has more than {rows_max} rows: raise {SETTINGS}rows_max")
        return result

    def do_get(self, _: Any, ticket: flight.Ticket) -> flight.RecordBatchStream:
        """The ticket is a query."""
        return flight.RecordBatchStream(self.query(ticket.ticket.decode()))

    def do_action(self, _: Any, action: flight.Action) -> list[bytes]:
        """The action "parquet" writes the result of a query to a file, and returns its path."""
        if action.type != "parquet":
            raise ValueError('the only action is "parquet"')
        request = json.loads(action.body.to_pybytes())
        if not re.fullmatch(r"\w[\w.-]*", request["name"]):
            raise ValueError("a name has only letters, digits, dots, dashes and underscores")
        path = self.folder / f"{request['name']}.parquet"
        with tempfile.TemporaryDirectory(dir=self.folder, prefix=".") as scratch:
            parquet.write_table(self.query(request["sql"]), f"{scratch}/new")
            os.replace(f"{scratch}/new", path)
        return [bytes(path)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("endpoints", help="the nodes' URLs, with commas between them")
    parser.add_argument("--port", type=int, default=0, help="on 127.0.0.1; by default a free one")
    parser.add_argument("--parquet-dir", type=pathlib.Path, default=pathlib.Path("parquet"))
    parser.add_argument("--ttl", type=float, default=10, help="of the registration, in seconds")
    options = parser.parse_args()
    options.parquet_dir.mkdir(parents=True, exist_ok=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    with (cairn.Client(options.endpoints.split(","), token=os.environ.get("CAIRN_TOKEN")) as client,
          SqlServer(options.port, client, options.parquet_dir.resolve()) as server):
        key = SERVERS + uuid.uuid4().hex
        while True:
            try:
                with client.lease(options.ttl, near=key) as lease:
                    client.put(key, f"grpc://127.0.0.1:{server.port}", lease=lease)
                    lease.wait_lost()
            except (cairn.LeaseLostError, cairn.UnavailableError, cairn.OutcomeUnknownError) as why:
                print(f"registering again: {why}", file=sys.stderr)


if __name__ == "__main__":
    main()
