"""Optimistic transactions. Each read checks the reads before it, so that a function never sees
two moments, and the commit checks them all. A run that writers keep from reading is repeated at a
pinned revision."""

import asyncio
import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TypeVar, cast

from ._cluster import Cluster, Request, backoff, write_key
from ._errors import BadRequestError, CairnError, ClosedError, TooLargeError, TxnConflictError
from ._types import Condition, Data, Duration, Fence, HasLeaseId, Item, Operation, TxnResult
from ._wire import (Json, encode_members, escape, item_of, lease_id, optional_item, seconds,
                    to_bytes, to_key, txn_result_of)

# The server visits at most 10,000 keys in a transaction, and a list is guarded by two conditions.
_LIST_MAX = 5000
Items = list[Item]
OptionalItems = list[Item | None]
M = TypeVar("M", Condition, Operation)


def _dicts(name: str, given: Iterable[M]) -> list[M]:
    dicts = list(given) if isinstance(given, Iterable) else None
    if dicts is None or not all(isinstance(each, Mapping) for each in dicts):
        raise TypeError(f"{name} is a list of dicts, even for one: {name}=[{{...}}]")
    return dicts


def _encode_condition(condition: Condition) -> Json:
    members = encode_members(condition)
    for name, value in members.items():
        if value is None or (isinstance(value, dict) and None in value.values()):
            raise BadRequestError(f"a condition has None in {name!r}: give a value, or leave "
                                  "it out")
    return members


async def send_txn(cluster: Cluster, when: Iterable[Condition], then: Iterable[Operation],
                   otherwise: Iterable[Operation], fence: Fence | None,
                   idempotency_key: str | None = None) -> TxnResult:
    body = {"if": list(map(_encode_condition, _dicts("when", when))),
            "then": list(map(encode_members, _dicts("then", then))),
            "else": list(map(encode_members, _dicts("otherwise", otherwise)))}
    if any(each.get("delete_prefix_base64") == "" and each.get("all") is not True
           for each in body["then"] + body["else"]):
        raise BadRequestError('delete_prefix is empty: add "all": True if you mean all keys')
    # Without an idempotency key, a transaction that only reads needs no log entry.
    writes = any("get_base64" not in each and "list_base64" not in each
                 for each in body["then"] + body["else"])
    return txn_result_of(await cluster.ask(Request(
        "POST", "/v1/txn", body=json.dumps(body).encode(), fence=fence,
        idempotency_key=write_key(idempotency_key) if writes or idempotency_key else None)))


def _number_of(item: Item | None) -> int:
    if item and not re.fullmatch(rb"-?[0-9]+", item.value):
        raise BadRequestError(f"the value of {item.key!r} is not a decimal integer",
                              {"code": "not_a_number"})
    return int(item.value) if item else 0


def _sum(a: int, b: int) -> int:
    if not -2 ** 63 <= a + b < 2 ** 63:
        raise BadRequestError("the sum of an add does not fit 64 bits", {"code": "out_of_range"})
    return a + b


def _expires(each: "Item | _Write") -> bool:
    return each.ttl is not None or each.lease is not None


@dataclass(frozen=True)
class _Write:
    """All that a run does to one key: it puts `value`, adds `by`, or with neither deletes."""
    key: bytes
    value: bytes | None = None
    by: int | None = None
    ttl: float | None = None
    lease: int | None = None
    keep_ttl: bool = False

    def keeps_lifetime(self) -> bool:
        return self.keep_ttl or (self.by is not None and not _expires(self))

    def applied_to(self, before: Item | None) -> Item | None:
        value = self.value if self.by is None else b"%d" % _sum(_number_of(before), self.by)
        life: Item | _Write = self
        if before and _expires(before) and self.keeps_lifetime():
            life = before
        return None if value is None else Item(to_key(self.key), value, lease=life.lease,
                                               ttl=life.ttl)

    def after(self, earlier: "_Write") -> "_Write":
        """Returns one write with the effect of both, since a commit writes each key once."""
        both = self
        if self.keeps_lifetime():
            life = earlier if _expires(earlier) else self
            keep_ttl = earlier.keep_ttl or (self.keep_ttl and earlier.keeps_lifetime())
            both = replace(self, ttl=life.ttl, lease=life.lease, keep_ttl=keep_ttl)
        if self.by is None:
            return both
        if earlier.by is not None:
            return replace(both, by=_sum(earlier.by, self.by))
        total = _sum(_number_of(earlier.applied_to(None)), self.by)
        return replace(both, by=None, value=b"%d" % total)

    def operation(self) -> Operation:
        operation: Operation = {"delete": self.key}
        if self.by is not None:
            operation = {"add": self.key, "by": self.by}
        elif self.value is not None:
            operation = {"put": self.key, "value": self.value}
        if self.ttl is not None:
            operation["ttl"] = self.ttl
        if self.lease is not None:
            operation["lease"] = self.lease
        if self.keep_ttl:
            operation["keep_ttl"] = True
        return operation


@dataclass(frozen=True)
class _Range:
    """An empty `end` is open."""
    start: bytes
    end: bytes

    def __contains__(self, key: bytes) -> bool:
        return self.start <= key and (not self.end or key < self.end)


def _prefix_end(prefix: bytes) -> bytes:
    stem = prefix.rstrip(b"\xff")
    return stem and stem[:-1] + bytes([stem[-1] + 1])


class AsyncTransaction:
    """One run of a transaction function. It reads at one moment, and sees its own writes."""

    def __init__(self, cluster: Cluster, fence: Fence | None, pins: bool = False) -> None:
        self._cluster = cluster
        self._fence = fence
        self._pins = pins
        self._pinned = 0
        self._guards: dict[bytes | _Range, Condition] = {}
        self._stored: dict[bytes, Item | None] = {}
        self._writes: dict[bytes, _Write] = {}
        self._reading = asyncio.Lock()
        self._conflicted = False
        self._ended = False

    async def get(self, key: Data) -> Item | None:
        """Returns the item or None. An item that this run has written has no revisions yet."""
        return (await self.get_many([key]))[0]

    async def get_many(self, keys: Iterable[Data]) -> OptionalItems:
        """Returns the item or None for each key, in one round trip."""
        if isinstance(keys, (str, bytes)):
            raise TypeError("keys is a list, even of one key")
        names = [to_bytes(key) for key in keys]
        async with self._reading:
            unknown = [name for name in dict.fromkeys(names) if not self._knows(name)]
            for name, item in zip(unknown, await self._get(unknown)):
                self._guards[name] = {"key": name, "mod_revision": item.mod_revision if item else 0}
                self._stored[name] = item
        return [self._item(name, self._writes) for name in names]

    async def number(self, key: Data) -> int:
        """Returns the value as a decimal integer, or 0 if the key does not exist."""
        return _number_of(await self.get(key))

    async def list(self, prefix: Data, *, start: Data | None = None, end: Data | None = None,
                   limit: int | None = None, reverse: bool = False) -> Items:
        """Returns the items in key order, from `start` up to but not including `end`. The run
        commits only if none came, changed or went. Keys beyond the `limit` cause no conflict."""
        if limit is not None and limit < 0:
            raise ValueError("a limit must not be negative")
        if limit == 0:
            return []
        prefix = to_bytes(prefix)
        bounds = {name: to_bytes(key) for name, key in (("start", start), ("end", end)) if key}
        keys = _Range(bounds.get("start", prefix), bounds.get("end", _prefix_end(prefix)))
        async with self._reading:
            own = {name: write for name, write in self._writes.items() if name in keys}
            # Each key that this run deletes may hide one of the stored items.
            wanted = (limit or _LIST_MAX) + sum(
                write.value is None and write.by is None for write in own.values())
            found, more, revision = await self._list(
                prefix, {**bounds, "reverse": True} if reverse else bounds, min(wanted, _LIST_MAX))
            if more and (limit is None or len(found) < wanted):
                raise TooLargeError("the list is too long for a transaction: give a lower limit")
            stored = {to_bytes(item.key): item for item in found}
            if more:
                last = to_bytes(found[-1].key)
                keys = _Range(last, keys.end) if reverse else _Range(keys.start, last + b"\0")
            if keys.start in keys:
                self._guards[keys] = {"start": keys.start, "end": keys.end, "count": len(found),
                                      "mod_revision": {"le": revision}}
            self._stored.update(stored)
        names = sorted((name for name in {*stored, *own} if name in keys), reverse=reverse)
        return [item for name in names if (item := self._item(name, own))][:limit]

    def put(self, key: Data, value: Data, *, ttl: Duration | None = None,
            lease: int | HasLeaseId | None = None, keep_ttl: bool = False) -> None:
        """Stores the value when the transaction commits. With `keep_ttl`, a key that has a ttl or
        a lease keeps it."""
        self._write(_Write(to_bytes(key), to_bytes(value), None,
                           None if ttl is None else seconds(ttl), lease_id(lease), keep_ttl))

    def add(self, key: Data, by: int = 1, *, ttl: Duration | None = None,
            lease: int | HasLeaseId | None = None, keep_ttl: bool = False) -> None:
        """Adds to a number without reading it, so that its other writers cause no conflict. The
        key keeps its ttl or lease, unless it is given another without `keep_ttl`."""
        if type(by) is not int:
            raise TypeError(f"by is an int, not {type(by).__name__}")
        self._write(_Write(to_bytes(key), None, by,
                           None if ttl is None else seconds(ttl), lease_id(lease), keep_ttl))

    def delete(self, key: Data) -> None:
        """Deletes the key when the transaction commits."""
        self._write(_Write(to_bytes(key)))

    def _write(self, write: _Write) -> None:
        if self._ended:
            raise ClosedError("the transaction has ended: write before its function returns")
        earlier = self._writes.get(write.key)
        self._writes[write.key] = write.after(earlier) if earlier else write

    def _knows(self, name: bytes) -> bool:
        write = self._writes.get(name)
        return name in self._stored or bool(write and write.by is None and not write.keep_ttl)

    def _item(self, name: bytes, writes: Mapping[bytes, _Write]) -> Item | None:
        stored = self._stored.get(name)
        return writes[name].applied_to(stored) if name in writes else stored

    async def _get(self, names: Sequence[bytes]) -> OptionalItems:
        if names and not self._pins:
            answer = await self._read({"get": name} for name in names)
            return [result.item for result in answer.results]
        return [optional_item(await self._read_pinned("/v1/kv/" + escape(name), {}))
                for name in names]

    async def _list(self, prefix: bytes, options: Json, limit: int) -> tuple[Items, bool, int]:
        """Returns the first items, whether there are more, and their revision."""
        if not self._pins:
            answer = await self._read([cast(Operation, {"list": prefix, "limit": limit} | options)])
            return answer.results[0].items, answer.results[0].more, answer.revision
        items: Items = []
        query = {"prefix": prefix, "limit": limit + 1, **options}
        while True:
            page = await self._read_pinned("/v1/kv", query)
            if page.get("filtered"):
                raise self._conflict()
            items += map(item_of, page["items"])
            if page["next"] is None or len(items) > limit:
                return items[:limit], len(items) > limit, self._pinned
            query["cursor"] = page["next"]

    async def _read(self, operations: Iterable[Operation]) -> TxnResult:
        answer = await self._send(operations)
        if not answer.succeeded:
            raise self._conflict()
        return answer

    async def _send(self, operations: Iterable[Operation]) -> TxnResult:
        return await send_txn(self._cluster, self._guards.values(), operations, [], self._fence)

    async def _read_pinned(self, path: str, query: Json) -> Json:
        """A list of all keys pins its revision for about a minute, also without history. After a
        failure the next run reads the present, and meets the error itself if that lasts."""
        try:
            if not self._pinned:
                pin = Request("GET", "/v1/kv", {"limit": 1, "keys_only": True}, fence=self._fence)
                self._pinned = (await self._cluster.ask(pin))["revision"]
            return await self._cluster.ask(
                Request("GET", path, {**query, "revision": self._pinned}, fence=self._fence))
        except CairnError as error:
            if error.code == "key_not_found":
                return {}
            raise self._conflict() from error

    def _conflict(self) -> TxnConflictError:
        self._conflicted = True
        return TxnConflictError("another write came between; the function will run again")

    async def _commit(self) -> bool:
        """The function runs again only after a commit has failed for certain."""
        self._ended = True
        if self._conflicted or not self._writes:
            return not self._conflicted
        return bool(await self._send(write.operation() for write in self._writes.values()))


def runs(cluster: Cluster, fence: Fence | None,
         attempts: int) -> Iterator[tuple[AsyncTransaction, float]]:
    """Yields each run with the pause that follows its conflict, and raises after the last."""
    if attempts < 1:
        raise ValueError("attempts must be at least 1")
    pins = has_written = False
    for conflicts in range(attempts):
        run = AsyncTransaction(cluster, fence, pins)
        yield run, backoff(conflicts, 0.002, 0.1)
        has_written = has_written or bool(run._writes)  # A commit needs the present.
        pins = not has_written and not pins
    raise TxnConflictError(f"other writes were in the way of {attempts} attempts",
                           {"committed": "no"})
