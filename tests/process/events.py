"""A client of /v1/watch that reads Server-Sent Events as a browser does."""
import collections
import http.client
import json

from cluster import PATIENCE, SLACK

Event = collections.namedtuple("Event", "name data id")


class Watch:
    """One stream. `last_id` is what a reconnect sends as Last-Event-ID."""

    def __init__(self, port, query, last_id=None, accept=None):
        self.connection = http.client.HTTPConnection("127.0.0.1", port,
                                                     timeout=5 * SLACK * PATIENCE)
        fields = {"Last-Event-ID": last_id, "Accept": accept}
        self.connection.request("GET", "/v1/watch?" + query,
                                headers={name: text for name, text in fields.items() if text})
        self.answer = self.connection.getresponse()
        assert self.answer.status == 200, self.answer.read()
        assert self.answer.headers["Content-Type"] == "text/event-stream"
        self.last_id = last_id

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.answer.close()
        self.connection.close()

    def next(self):
        """Returns the next event, a comment as an event named ":", or None at the end."""
        fields = {}
        for line in iter(self.answer.readline, b""):
            if line != b"\n":
                name, value = line.decode().rstrip("\n").split(": ", 1)
                fields[name] = value
            elif "event" not in fields:
                return Event(":", fields[""], None)
            else:
                self.last_id = fields.get("id", self.last_id)
                return Event(fields["event"], json.loads(fields["data"]), fields.get("id"))
        return None

    def changes(self, count):
        """Returns the next events other than progress and comments."""
        found = []
        while len(found) < count:
            event = self.next()
            assert event is not None, f"the stream ended after {found}"
            if event.name not in (":", "progress"):
                found.append(event)
        return found
