"""Publishes each change below a prefix to NATS JetStream exactly once. See docs/pipelines.md.

The feed keeps no state. Each message says where the watch goes on behind it, and is stored only if
the stream still ends where the feed believes, so neither a retry nor a second feed can repeat one.
"""

import argparse
import base64
import contextlib
import json
import os
import sys
import time
from typing import Any

import cairn
from jetstream import JetStream, Refusal

NO_SUCH_STREAM, WRONG_LAST_SEQUENCE = 10059, 10071


def bytes_member(name: str, data: bytes) -> dict[str, str]:
    try:
        return {name: data.decode()}
    except UnicodeDecodeError:
        return {name + "_base64": base64.b64encode(data).decode()}


class Feed:
    def __init__(self, client: cairn.Client, nats: JetStream, stream: str, prefix: str) -> None:
        self.client, self.nats, self.stream, self.prefix = client, nats, stream, prefix
        self.sequence = 0  # of the stream's last message

    def last_position(self) -> dict[str, Any] | None:
        try:
            state = self.nats.request(f"$JS.API.STREAM.INFO.{self.stream}")["state"]
        except Refusal as refusal:
            if refusal.code != NO_SUCH_STREAM:
                raise
            state = self.nats.request(f"$JS.API.STREAM.CREATE.{self.stream}", {
                "name": self.stream, "subjects": [self.stream + ".*"], "storage": "file"})["state"]
        self.sequence = state["last_seq"]
        if self.sequence == 0:
            return None
        if state["messages"] == 0:
            sys.exit("error: the stream was purged, and the position with it; use a new stream")
        last = self.nats.request(f"$JS.API.STREAM.MSG.GET.{self.stream}", {"seq": self.sequence})
        return dict(json.loads(base64.b64decode(last["message"]["data"]))["position"])

    def publish(self, kind: str, position: dict[str, Any], **members: Any) -> None:
        # Some servers take an expected sequence of 0 for none, so the id guards the first message.
        headers = {"Nats-Expected-Last-Sequence": str(self.sequence),
                   "Nats-Msg-Id": str(self.sequence + 1)}
        stored = self.nats.request(f"{self.stream}.{kind}", {**members, "position": position},
                                   headers)
        if stored.get("duplicate"):
            raise ConnectionError("another message has taken this place in the stream")
        self.sequence = stored["seq"]

    def run(self, after: int | None, checkpoint_seconds: float) -> None:
        position = self.last_position()
        if position is None:
            if after is None:
                listing = self.client.list(self.prefix, limit=1, keys_only=True)
                next(listing.pages())
                after = listing.revision
            position = {"prefix": self.prefix, "after": after, "cursor": None, "last": [0, 0]}
            self.publish("checkpoint", position)
        if position["prefix"] != self.prefix:
            sys.exit(f"error: the stream carries the prefix {position['prefix']!r}; name another")
        start = {"cursor": position["cursor"]} if position["cursor"] else {
            "after": position["after"]}
        with self.client.watch(self.prefix, **start) as watch:
            revision, index = 0, 0
            while True:
                event = watch.poll(checkpoint_seconds)
                # Cairn forgets old events, so the position must move on while the prefix is idle.
                if event is None:
                    if watch.cursor != position["cursor"]:
                        position["cursor"] = watch.cursor
                        self.publish("checkpoint", position)
                    continue
                # A cursor lies between revisions, so a transaction's events may come again.
                index = index + 1 if event.revision == revision else 0
                revision = event.revision
                if [revision, index] <= position["last"]:
                    continue
                previous = position["last"]
                position.update(cursor=watch.cursor, last=[revision, index])
                self.publish("change", position, revision=revision, index=index, type=event.type,
                             expired=event.expired, previous=previous,
                             **bytes_member("key", event.key.encode(errors="surrogateescape")),
                             **(bytes_member("value", event.item.value) if event.item else {}))


def main() -> None:
    parser = argparse.ArgumentParser(description="Publishes Cairn's changes to NATS JetStream.")
    parser.add_argument("endpoints", help="the nodes' URLs, with commas between them")
    parser.add_argument("prefix")
    parser.add_argument("--nats", default="127.0.0.1:4222", metavar="HOST:PORT")
    parser.add_argument("--stream", default="cairn")
    parser.add_argument("--after", type=int, metavar="REVISION",
                        help="where a new stream begins; by default now")
    parser.add_argument("--checkpoint-seconds", type=float, default=30)
    options = parser.parse_args()
    with cairn.Client(options.endpoints.split(","), token=os.environ.get("CAIRN_TOKEN")) as client:
        while True:
            try:
                with contextlib.closing(JetStream(options.nats)) as nats:
                    feed = Feed(client, nats, options.stream, options.prefix)
                    feed.run(options.after, options.checkpoint_seconds)
            except cairn.CompactedError:
                sys.exit("error: Cairn no longer keeps the changes that the stream lacks; export "
                         "the prefix, and begin a new stream --after the export's revision")
            except (OSError, cairn.UnavailableError, Refusal) as error:
                if (isinstance(error, Refusal) and error.status < 500
                        and error.code != WRONG_LAST_SEQUENCE):
                    raise
                print(f"resuming from the stream: {error}", file=sys.stderr)
                time.sleep(0.5)


if __name__ == "__main__":
    main()
