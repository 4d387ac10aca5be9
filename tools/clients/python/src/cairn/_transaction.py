"""Optimistic transactions. Each read checks the reads before it, so that a function never sees
two moments, and the commit checks them all. A run that writers keep from reading is repeated at a
pinned revision."""

import asyncio
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import TypeVar

from ._cluster import Cluster, Request, backoff, write_key
from ._errors import BadRequestError, CairnError, ClosedError, TooLargeError, TxnConflictError
from ._types import Condition, Data, Duration, Fence, HasLeaseId, Item, Operation, TxnResult
from ._wire import (Json, encode_members, escape, item_of, lease_id, seconds, to_bytes, to_key,
                    txn_result_of)

# The server visits at most 10,000 keys in a transaction, and a list is guarded by two conditions.
_LIST_MAX = 5000
Items = list[Item]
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


class AsyncTransaction:
    """One run of a transaction function. It reads at one moment, and sees its own writes."""

    def __init__(self, cluster: Cluster, fence: Fence | None, pins: bool = False) -> None:
        self._cluster = cluster
        self._fence = fence
        self._pins = pins
        self._pinned = 0
        self._guards: dict[tuple[str, bytes], Condition] = {}
        self._seen: dict[bytes, Item | None] = {}
        self._writes: dict[bytes, Operation] = {}
        self._reading = asyncio.Lock()
        self._conflicted = False
        self._ended = False

    async def get(self, key: Data) -> Item | None:
        """Returns the item or None. An item that this run has written has no revisions yet."""
        name = to_bytes(key)
        async with self._reading:
            if name not in self._seen:
                item = await self._get(name)
                self._guards["key", name] = {"key": name,
                                             "mod_revision": item.mod_revision if item else 0}
                self._seen.setdefault(name, item)
        return self._seen[name]

    async def number(self, key: Data) -> int:
        """Returns the value as a decimal integer, or 0 if the key does not exist."""
        item = await self.get(key)
        if item and not re.fullmatch(rb"-?[0-9]+", item.value):
            raise BadRequestError(f"the value of {item.key!r} is not a decimal integer",
                                  {"code": "not_a_number"})
        return int(item.value) if item else 0

    async def list(self, prefix: Data) -> Items:
        """Returns the items in key order. The run commits only if none came, changed or went."""
        start = to_bytes(prefix)
        async with self._reading:
            found, more, revision = await self._list(start)
            if more:
                raise TooLargeError("the list is too long for a transaction: use a longer prefix")
            self._guards["prefix", start] = {"prefix": start, "count": len(found),
                                             "mod_revision": {"le": revision}}
        items: dict[bytes, Item | None] = {to_bytes(item.key): item for item in found}
        items.update((name, self._seen[name]) for name in self._writes if name.startswith(start))
        return [item for name in sorted(items) if (item := items[name])]

    def put(self, key: Data, value: Data, *, ttl: Duration | None = None,
            lease: int | HasLeaseId | None = None, keep_ttl: bool = False) -> None:
        """Stores the value when the transaction commits. With `keep_ttl`, a key that has a ttl or
        a lease keeps it."""
        ttl = None if ttl is None else seconds(ttl)
        item = Item(to_key(key), to_bytes(value), lease=lease_id(lease), ttl=ttl)
        operation: Operation = {"put": key, "value": item.value}
        earlier = self._writes.get(to_bytes(key))
        if keep_ttl and (earlier is None or earlier.get("keep_ttl")):
            operation["keep_ttl"] = True
        if keep_ttl and earlier and ("ttl" in earlier or "lease" in earlier):
            before = self._seen[to_bytes(key)] or item
            item, ttl = Item(item.key, item.value, lease=before.lease, ttl=before.ttl), before.ttl
        if item.lease is not None:
            operation["lease"] = item.lease
        if ttl is not None:
            operation["ttl"] = ttl
        self._write(to_bytes(key), operation, item)

    def delete(self, key: Data) -> None:
        """Deletes the key when the transaction commits."""
        self._write(to_bytes(key), {"delete": key}, None)

    def _write(self, name: bytes, operation: Operation, item: Item | None) -> None:
        if self._ended:
            raise ClosedError("the transaction has ended: write before its function returns")
        self._writes[name], self._seen[name] = operation, item

    async def _get(self, name: bytes) -> Item | None:
        if not self._pins:
            return (await self._read({"get": name})).results[0].item
        answer = await self._read_pinned("/v1/kv/" + escape(name), {})
        return item_of(answer) if answer else None

    async def _list(self, prefix: bytes) -> tuple[Items, bool, int]:
        """Returns the items, whether there are too many, and their revision."""
        if not self._pins:
            answer = await self._read({"list": prefix, "limit": _LIST_MAX})
            return list(answer.results[0].items), answer.results[0].more, answer.revision
        items: Items = []
        query = {"prefix": prefix, "limit": _LIST_MAX + 1}
        while True:
            page = await self._read_pinned("/v1/kv", query)
            if page.get("filtered"):
                raise self._conflict()
            items += map(item_of, page["items"])
            if page["next"] is None or len(items) > _LIST_MAX:
                return items, len(items) > _LIST_MAX, self._pinned
            query["cursor"] = page["next"]

    async def _read(self, operation: Operation) -> TxnResult:
        answer = await send_txn(self._cluster, self._guards.values(), [operation], [], self._fence)
        if not answer.succeeded:
            raise self._conflict()
        return answer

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
        return bool(await send_txn(self._cluster, self._guards.values(), self._writes.values(), [],
                                   self._fence))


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
