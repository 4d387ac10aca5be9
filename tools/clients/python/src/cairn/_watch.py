"""Watches that resume on any node, and local copies that follow them."""

import abc
import asyncio
import json
import threading
from collections import deque
from collections.abc import Awaitable, Callable, ItemsView, Iterator, Mapping, ValuesView
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass
from time import monotonic
from typing import Any, Self

from ._cluster import Cluster, Request, backoff
from ._errors import CairnError, ClosedError, CompactedError, UnavailableError
from ._listing import AsyncListing
from ._resource import Resource
from ._types import Data, Duration, Event, Item
from ._wire import bytes_of, item_of, optional_item, to_key

_SILENCE_MAX = 60  # An idle stream has a comment every 15 seconds by default.
_EVENTS_AHEAD_MAX = 256
_RIGHTS_CHECK_PAUSE = 5


@dataclass
class _Batch:
    """The events of one revision, or none for progress, and the position behind them."""
    events: list[Event]
    revision: int
    cursor: str
    filtered: bool


class _Parser:
    """Reads Server-Sent Events. It holds events back until an id follows them, so that a broken
    stream never delivers a part of a transaction."""

    def __init__(self) -> None:
        self._rest = b""
        self._fields: dict[bytes, bytes] = {}
        self._events: list[Event] = []

    def feed(self, piece: bytes) -> Iterator[_Batch]:
        *lines, self._rest = (self._rest + piece).split(b"\n")
        for line in lines:
            name, _, value = line.strip().partition(b":")
            if name:
                self._fields[name] = value.strip()
            elif value.strip() in (b"no_leader", b"timeout"):
                raise ConnectionError("the node reaches no quorum")
            elif not value and (batch := self._end_event()):
                yield batch

    def _end_event(self) -> _Batch | None:
        fields, self._fields = self._fields, {}
        kind = fields.get(b"event")
        if kind not in (b"put", b"delete", b"progress", b"compacted"):
            return None
        data = json.loads(fields[b"data"])
        if kind == b"compacted":
            raise CompactedError("events that the watch has missed are gone: list again", data)
        if kind != b"progress":
            self._events.append(Event(
                "put" if kind == b"put" else "delete", to_key(bytes_of(data, "key")),
                data["revision"], item_of(data) if kind == b"put" else None,
                optional_item(data.get("prev")), data.get("reason") == "expired"))
        if b"id" not in fields:
            return None
        events, self._events = self._events, []
        return _Batch(events, data["revision"], fields[b"id"].decode(), data.get("filtered", False))


async def _follow(cluster: Cluster, query: dict[str, Any],
                  deliver: Callable[[_Batch], Awaitable[None]]) -> None:
    """Delivers each batch once. After the first one, it outlasts any outage."""
    deadline, failures = monotonic() + cluster.timeout, 0
    while True:
        response = None
        try:
            response = await cluster.send(Request("GET", "/v1/watch", query, stream=True))
            parser = _Parser()
            while piece := await cluster.while_alive(response.endpoint, response.connection.read(),
                                                     _SILENCE_MAX, cluster.attempt_timeout):
                for batch in parser.feed(piece):
                    query = {**query, "after": None, "cursor": batch.cursor}
                    deadline, failures = float("inf"), 0
                    await deliver(batch)
        except OSError:
            pass
        except UnavailableError:
            if deadline != float("inf"):
                raise
        finally:
            if response:
                cluster.discard(response.connection)
        if response:
            cluster.avoid(response.endpoint)
        if monotonic() > deadline:
            raise UnavailableError("every stream ended before its first event")
        await asyncio.sleep(backoff(failures, 0.05, 1))
        failures += 1


class AsyncWatch(Resource):
    """An iterator of events in revision order, of which none is lost or repeated."""

    def __init__(self, cluster: Cluster, query: dict[str, Any]) -> None:
        super().__init__(cluster)
        self.cursor: str | None = query["cursor"]
        """Where a later watch resumes: behind the last revision that was returned completely."""
        self.filtered = False
        """Whether the server has reported that the user may not read all the watched keys."""
        self._query = query
        self._pending: deque[tuple[Event, str | None]] = deque()
        self._mutex = threading.Lock()  # The blocking client takes events on other threads.

    async def _run(self) -> None:
        await _follow(self._cluster, self._query, self._receive)

    async def _receive(self, batch: _Batch) -> None:
        self.filtered |= batch.filtered
        with self._mutex:
            self._pending.extend((event, None) for event in batch.events)
            if self._pending:
                self._pending[-1] = (self._pending[-1][0], batch.cursor)
            else:
                self.cursor = batch.cursor
        self._ready = True
        self._notify()
        await self._until(lambda: len(self._pending) < _EVENTS_AHEAD_MAX)

    async def poll(self, timeout: Duration | None = None) -> Event | None:
        """Returns the next event, or None if none comes within `timeout` seconds."""
        if self._stranded:
            self._check()
        self._start()
        await self._until(lambda: self._ready)
        return self._take() if await self._until(self._has_event, timeout) else None

    def _has_event(self) -> bool:
        return bool(self._pending) and not self._closed and not self._stranded

    def _take(self) -> Event | None:
        """It does not wait, so no cancellation falls between taking an event and returning it."""
        if not self._has_event():  # In a forked process the mutex may be locked for ever.
            return None
        with self._mutex:
            if not self._pending:
                return None
            event, cursor = self._pending.popleft()
            self.cursor = cursor or self.cursor
            if self._task and len(self._pending) == _EVENTS_AHEAD_MAX - 1:
                self._task.get_loop().call_soon_threadsafe(self._notify)
            return event

    def _ends_quietly(self) -> bool:
        """An iteration ends without an error only if the watch or its client was closed."""
        return self._cluster.closing or (self._closed and self._error is None)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Event:
        try:
            event = await self.poll()
        except ClosedError:
            if self._ends_quietly():
                raise StopAsyncIteration from None
            raise
        assert event is not None
        return event


class ItemMapping(Mapping[str, Item]):
    """Iterates over a snapshot, because the items may change meanwhile."""

    @abc.abstractmethod
    def snapshot(self) -> dict[str, Item]:
        """Returns all items of one moment."""

    def __iter__(self) -> Iterator[str]:
        return iter(self.snapshot())

    def items(self) -> ItemsView[str, Item]:
        return self.snapshot().items()

    def values(self) -> ValuesView[Item]:
        return self.snapshot().values()


class _RightsChanged(Exception):
    """No event brings the keys that new rights show, or removes those that they hide."""


async def _rights(cluster: Cluster) -> object:
    """Returns what changes whenever the user's rights may have, or None without access control.
    Comparing the grants would miss a right that was taken and given back between two calls."""
    try:
        caller = await cluster.ask(Request("GET", "/v1/auth/whoami"))
    except CairnError as error:
        if error.status in (403, 404):  # An old release or a proxy may not serve the route.
            return None
        raise
    return (caller["auth_revision"], caller.get("users")) if caller.get("enabled") else None


class AsyncMirror(Resource, ItemMapping):
    """A local copy of a prefix. Reading it raises once it has stopped following the cluster."""

    def __init__(self, cluster: Cluster, prefix: Data) -> None:
        super().__init__(cluster)
        self.revision = 0
        """The copy shows the prefix as it was at this revision."""
        self.filtered = False
        """Whether the copy leaves out keys which the user may not read."""
        self._prefix = prefix
        self._items: dict[str, Item] = {}
        self._mutex = threading.Lock()  # The blocking client reads from other threads.

    async def _run(self) -> None:
        while True:
            try:
                rights = await _rights(self._cluster)  # A change during the load must show later.
                if await self._load():
                    await self._follow_while(rights)
            except (CompactedError, UnavailableError):
                if not self._ready:
                    raise
            await asyncio.sleep(backoff(0, 0.2, 0.2))

    async def _follow_while(self, rights: object) -> None:
        """Applies events, and returns when the rights are no longer these."""
        query = {"prefix": self._prefix, "after": self.revision}
        with suppress(TimeoutError, _RightsChanged):
            async with asyncio.timeout(None) as following:
                checks = asyncio.create_task(self._check_rights(rights, following))
                try:
                    await _follow(self._cluster, query, self._apply)
                finally:
                    checks.cancel()

    async def _check_rights(self, rights: object, following: asyncio.Timeout) -> None:
        while rights is not None:
            await asyncio.sleep(_RIGHTS_CHECK_PAUSE)
            with suppress(Exception):  # The stream decides which failures end the mirror.
                if await _rights(self._cluster) != rights:
                    return following.reschedule(0)

    async def _load(self) -> bool:
        """Returns False if the pages were not all of one moment."""
        listing = AsyncListing(self._cluster, Request("GET", "/v1/kv", {"prefix": self._prefix}),
                               allow_changes=True)
        items: dict[str, Item] = {}
        revisions = set()
        async for page in listing.pages():
            revisions.add(listing.revision)
            if len(revisions) > 1:
                return False
            items.update((item.key, item) for item in page)
        with self._mutex:
            self._items, self.revision = items, listing.revision
            self.filtered = listing.filtered
        self._notify()
        return True

    async def _apply(self, batch: _Batch) -> None:
        if not batch.events and batch.filtered != self.filtered:  # Only progress has the flag.
            raise _RightsChanged
        with self._mutex:
            for event in batch.events:
                if event.item:
                    self._items[event.key] = event.item
                else:
                    self._items.pop(event.key, None)
            self.revision = max(self.revision, batch.revision)
        self._ready = True
        self._notify()

    async def wait_for(self, revision: int, timeout: Duration | None = None) -> bool:
        """Waits until the copy has reached the revision. Returns False after the timeout."""
        self._start()
        return await self._until(lambda: self._ready and self.revision >= revision, timeout)

    def snapshot(self) -> dict[str, Item]:
        with self._readable():
            return dict(self._items)

    def __getitem__(self, key: Data) -> Item:
        with self._readable():
            return self._items[to_key(key)]

    def __len__(self) -> int:
        with self._readable():
            return len(self._items)

    def _readable(self) -> AbstractContextManager[bool]:
        """Returns the mutex only after the checks: in a forked process it may be locked."""
        self._check()
        if not self._ready:
            raise RuntimeError("await the mirror before you read it")
        return self._mutex
