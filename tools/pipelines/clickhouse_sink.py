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


def copy(nats: JetStream, stream: str, address: str, table: str) -> None:
    clickhouse(address, f"CREATE TABLE IF NOT EXISTS {table} ({COLUMNS}) "
                        "ENGINE = ReplacingMergeTree() ORDER BY (revision, position)")
    copied = int(clickhouse(address, f"SELECT max(sequence) FROM {table}") or 0)
    consumer = nats.request(f"$JS.API.CONSUMER.CREATE.{stream}", {
        "stream_name": stream,
        "config": {"deliver_policy": "by_start_sequence", "opt_start_seq": copied + 1,
                   "ack_policy": "none", "inactive_threshold": 120 * 10**9}})["name"]
    pull = json.dumps({"batch": BATCH_MESSAGES, "max_bytes": BATCH_BYTES, "expires": 5 * 10**8})
    while True:
        nats.send(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer}", pull.encode())
        rows = []
        for _ in range(BATCH_MESSAGES):
            message = nats.receive()
            if message.status in (404, 408, 409):  # The time or the bytes of this pull are used up.
                break
            if message.status:
                raise ConnectionError(f"the consumer is gone: status {message.status}")
            sequence = int(message.reply_to.split(".")[5])
            if copied and sequence != copied + 1:
                raise ConnectionError(f"the stream lacks messages {copied + 1} to {sequence - 1}")
            copied = sequence
            if "type" in (change := json.loads(message.body)):
                rows.append(row_of(sequence, change))
        if rows:
            clickhouse(address, f"INSERT INTO {table} FORMAT TabSeparated", b"".join(rows))


def main() -> None:
    parser = argparse.ArgumentParser(description="Copies the change feed into ClickHouse.")
    parser.add_argument("--nats", default="127.0.0.1:4222", metavar="HOST:PORT")
    parser.add_argument("--stream", default="cairn")
    parser.add_argument("--clickhouse", default="127.0.0.1:8123", metavar="HOST:PORT")
    parser.add_argument("--table", default="changes")
    options = parser.parse_args()
    while True:
        try:
            with contextlib.closing(JetStream(options.nats)) as nats:
                copy(nats, options.stream, options.clickhouse, options.table)
        except (OSError, http.client.HTTPException, Refusal) as error:
            print(f"resuming from the table: {error}", file=sys.stderr)
            time.sleep(0.5)


if __name__ == "__main__":
    main()
