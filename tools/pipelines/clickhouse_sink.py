"""Copies the change feed from NATS JetStream into a table of ClickHouse. See docs/pipelines.md.

The table itself says how far the copy is. An insert that lands after its sender has died may be
sent again, so the table replaces rows with the same revision and position: read it with FINAL.
"""

import argparse
import base64
import contextlib
import http.client
import json
import sys
import time
from collections.abc import Iterator
from typing import Any
from urllib.parse import quote

from jetstream import JetStream, Refusal

COLUMNS = ("sequence UInt64, revision UInt64, position UInt32, type String, expired UInt8, "
           "key String, value String")
BATCH_MESSAGES, BATCH_BYTES = 1000, 16 << 20


def clickhouse(address: str, sql: str, rows: bytes = b"") -> bytes:
    with contextlib.closing(http.client.HTTPConnection(address, timeout=60)) as connection:
        connection.request("POST", "/?query=" + quote(sql), rows)
        answer = connection.getresponse()
        body = answer.read()
    if answer.status != 200:
        raise ConnectionError(f"ClickHouse says {answer.status}: {body.decode(errors='replace')}")
    return body


def escaped_bytes(change: dict[str, Any], name: str) -> bytes:
    encoded = change.get(name + "_base64")
    data = base64.b64decode(encoded) if encoded else change.get(name, "").encode()
    for special, escape in ((b"\\", rb"\\"), (b"\t", rb"\t"), (b"\n", rb"\n"), (b"\r", rb"\r")):
        data = data.replace(special, escape)
    return data


def row_of(sequence: int, change: dict[str, Any]) -> bytes:
    return b"%d\t%d\t%d\t%s\t%d\t%s\t%s\n" % (
        sequence, change["revision"], change["index"], change["type"].encode(), change["expired"],
        escaped_bytes(change, "key"), escaped_bytes(change, "value"))


def batches(nats: JetStream, stream: str, after: int) -> Iterator[list[tuple[int, Any]]]:
    """Yields the messages that the stream keeps behind a sequence, each with its own."""
    consumer = nats.request(f"$JS.API.CONSUMER.CREATE.{stream}", {
        "stream_name": stream,
        "config": {"deliver_policy": "by_start_sequence", "opt_start_seq": after + 1,
                   "ack_policy": "none", "inactive_threshold": 120 * 10**9}})["name"]
    pull = json.dumps({"batch": BATCH_MESSAGES, "max_bytes": BATCH_BYTES, "expires": 5 * 10**8})
    received = 0
    while True:
        nats.send(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer}", pull.encode())
        batch = []
        for _ in range(BATCH_MESSAGES):
            message = nats.receive()
            if message.status in (404, 408, 409):  # The time or the bytes of this pull are used up.
                break
            if message.status:
                raise ConnectionError(f"the consumer is gone: status {message.status}")
            sequence, delivered = message.sequences()
            received += 1
            if delivered != received:
                raise ConnectionError("a message was lost on its way from NATS")
            batch.append((sequence, json.loads(message.body)))
        yield batch


class Table:
    def __init__(self, address: str, name: str) -> None:
        self.address, self.name = address, name
        self.rows: list[bytes] = []  # They wait for flush().
        clickhouse(address, f"CREATE TABLE IF NOT EXISTS {name} ({COLUMNS}) "
                            "ENGINE = ReplacingMergeTree() ORDER BY (revision, position)")

    def flush(self) -> None:
        if self.rows:
            clickhouse(self.address, f"INSERT INTO {self.name} FORMAT TabSeparated",
                       b"".join(self.rows))
            self.rows = []

    def last_sequence(self) -> int:
        return int(clickhouse(self.address, f"SELECT max(sequence) FROM {self.name}") or 0)

    def has(self, revision: int, index: int) -> bool:
        return int(clickhouse(self.address, f"SELECT count() FROM {self.name} WHERE revision = "
                                            f"{revision:d} AND position = {index:d}") or 0) > 0


def check_gap(table: Table, message: dict[str, Any], accepted_after: int | None) -> None:
    """Ends the program unless the messages that the stream has dropped before this one were only
    checkpoints. That is so if the table has the last change before this message."""
    # The feed of Cairn 0.3.0 wrote no `previous`.
    previous = message.get("previous") if "type" in message else message["position"]["last"]
    if previous == [0, 0] or (previous and table.has(*previous)):
        return
    copied = table.last_sequence()
    lost = (f"the stream {'has' if previous else 'may have'} dropped changes behind sequence "
            f"{copied}, which the table lacks")
    if copied not in (0, accepted_after):
        sys.exit(f"error: {lost}; raise the stream's limits, and go on without those changes "
                 f"with --accept-gap-after {copied}")
    print(f"warning: {lost}", file=sys.stderr)


def copy(nats: JetStream, stream: str, table: Table, accept_gap_after: int | None) -> None:
    passed = table.last_sequence()
    if nats.request(f"$JS.API.STREAM.INFO.{stream}")["state"]["last_seq"] < passed:
        sys.exit("error: the table is ahead of the stream, which was recreated or has lost its "
                 "end; name a new --table")
    for batch in batches(nats, stream, passed):
        for sequence, message in batch:
            if sequence != passed + 1:
                table.flush()
                check_gap(table, message, accept_gap_after)
            passed = sequence
            if "type" in message:
                table.rows.append(row_of(sequence, message))
        table.flush()


def main() -> None:
    parser = argparse.ArgumentParser(description="Copies the change feed into ClickHouse.")
    parser.add_argument("--nats", default="127.0.0.1:4222", metavar="HOST:PORT")
    parser.add_argument("--stream", default="cairn")
    parser.add_argument("--clickhouse", default="127.0.0.1:8123", metavar="HOST:PORT")
    parser.add_argument("--table", default="changes")
    parser.add_argument("--accept-gap-after", type=int, metavar="SEQUENCE",
                        help="go on although the stream has dropped changes behind this sequence")
    options = parser.parse_args()
    while True:
        try:
            with contextlib.closing(JetStream(options.nats)) as nats:
                copy(nats, options.stream, Table(options.clickhouse, options.table),
                     options.accept_gap_after)
        except (OSError, http.client.HTTPException, Refusal) as error:
            print(f"resuming from the table: {error}", file=sys.stderr)
            time.sleep(0.5)


if __name__ == "__main__":
    main()
