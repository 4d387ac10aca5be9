"""The client for asyncio."""

import asyncio
import inspect
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable, Sequence
from numbers import Integral
from typing import Any, Self, TypeVar

from ._arrow import to_arrow
from ._cluster import Cluster, Request, Tls, write_key
from ._errors import BadRequestError, CairnError
from ._leases import AsyncLease
from ._listing import AsyncListing
from ._locks import AsyncLock, AsyncObserver, holder_of
from ._transaction import AsyncTransaction, runs, send_txn
from ._types import (Condition, Consistency, Count, Data, DeleteResult, Duration, Fencing,
                     HasLeaseId, Holder, Item, Operation, PutResult, TxnResult)
from ._watch import AsyncMirror, AsyncWatch
from ._wire import escape, fence_of, item_of, lease_id, optional_item, to_bytes

T = TypeVar("T")
# The default is not None, so that a revision which went missing does not drop the condition.
_ANY_REVISION: Any = object()


def _if_match(revision: int) -> dict[str, str]:
    if revision is _ANY_REVISION:
        return {}
    if not isinstance(revision, Integral):
        raise TypeError(f"if_revision is an int, not {type(revision).__name__}")
    return {"If-Match": f'"{revision:d}"'}


def _begin(function: Callable[[AsyncTransaction], Awaitable[T]],
           transaction: AsyncTransaction) -> Awaitable[T]:
    """A plain function would take its reads, which it cannot await, for their results."""
    refusal = TypeError("AsyncClient.transact() takes an `async def` function of one argument, "
                        "which awaits its reads")
    try:
        running = function(transaction)
    except (AttributeError, TypeError) as cause:
        raise refusal from cause
    if not inspect.isawaitable(running):
        raise refusal
    return running


class AsyncClient:
    """A client of one cluster, for one event loop. A time is in seconds, or a timedelta.

    `token` is a token, or a function that returns the current one. `tls` is the path of the
    authority to trust, or an SSLContext, which can also show a certificate. A call tries one node
    after another for `timeout`, and waits `attempt_timeout` before it also asks the next.
    """

    def __init__(self, endpoints: str | Iterable[str], *,
                 token: str | Callable[[], str] | None = None, tls: Tls | None = None,
                 timeout: Duration = 30, attempt_timeout: Duration = 6) -> None:
        self._cluster = Cluster(endpoints, token, tls, timeout, attempt_timeout)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Releases the client's locks, revokes its leases, and ends its watches and calls."""
        await self._cluster.close()

    def _read(self, path: str, query: dict[str, Any], consistency: Consistency | None,
              max_age: Duration | None, revision: int | None, fence: Fencing | None) -> Request:
        query = {**query, "consistency": consistency, "max_age": max_age, "revision": revision}
        return Request("GET", path, query, fence=fence_of(fence), causal=consistency == "causal")

    async def get(self, key: Data, *, consistency: Consistency | None = None,
                  max_age: Duration | None = None, revision: int | None = None,
                  fence: Fencing | None = None) -> Item | None:
        """Returns the item, or None if the key does not exist. `revision` reads the past."""
        request = self._read("/v1/kv/" + escape(key), {}, consistency, max_age, revision, fence)
        try:
            return item_of(await self._cluster.ask(request))
        except CairnError as error:
            if error.code == "key_not_found":
                return None
            raise

    async def put(self, key: Data, value: Data, *, ttl: Duration | None = None,
                  lease: int | HasLeaseId | None = None, if_revision: int = _ANY_REVISION,
                  prev: bool = False, fence: Fencing | None = None,
                  idempotency_key: str | None = None, keep_ttl: bool = False) -> PutResult:
        """Stores the value. `if_revision` is the mod revision that the key must have, or 0 if it
        must not exist. `prev` also returns the item that was replaced. With `keep_ttl`, a key that
        has a ttl or a lease keeps it."""
        answer = await self._cluster.ask(Request(
            "PUT", "/v1/kv/" + escape(key),
            {"ttl": ttl, "lease": lease_id(lease), "keep_ttl": keep_ttl, "prev": prev},
            to_bytes(value), _if_match(if_revision), fence_of(fence), write_key(idempotency_key)))
        return PutResult(answer["revision"], int(answer["version"]), answer["created"],
                         optional_item(answer.get("prev")))

    async def delete(self, key: Data, *, if_revision: int = _ANY_REVISION, prev: bool = False,
                     fence: Fencing | None = None,
                     idempotency_key: str | None = None) -> DeleteResult:
        """Deletes the key if it exists."""
        answer = await self._cluster.ask(Request(
            "DELETE", "/v1/kv/" + escape(key), {"prev": prev}, b"", _if_match(if_revision),
            fence_of(fence), write_key(idempotency_key)))
        return DeleteResult(answer["revision"], bool(answer["deleted"]),
                            optional_item(answer.get("prev")))

    async def delete_prefix(self, prefix: Data, *, fence: Fencing | None = None,
                            all: bool = False) -> int:
        """Deletes all keys with the prefix, in steps, and returns their number. An empty prefix
        needs `all`."""
        deleted, query, fence = 0, {"prefix": to_bytes(prefix), "limit": b"1000"}, fence_of(fence)
        if not query["prefix"]:
            if all is not True:
                raise BadRequestError("the prefix is empty: pass all=True if you mean all keys")
            query["all"] = b"true"
        while True:
            try:
                step = await self._cluster.ask(
                    Request("DELETE", "/v1/kv", query, fence=fence, idempotency_key=write_key()))
            except CairnError as error:
                if deleted:
                    error.committed = "partial"
                raise
            deleted += step["deleted"]
            if step["next"] is None:
                return deleted
            query["cursor"] = step["next"]

    async def add(self, key: Data, by: int = 1, *, ttl: Duration | None = None,
                  lease: int | HasLeaseId | None = None, fence: Fencing | None = None,
                  idempotency_key: str | None = None, keep_ttl: bool = False) -> int:
        """Adds to a decimal number, and returns the sum. A key that does not exist counts as 0.
        The key keeps its ttl or lease, unless it is given another without `keep_ttl`."""
        operation: Operation = {"add": key, "by": by}
        if keep_ttl:
            operation["keep_ttl"] = keep_ttl
        if ttl is not None:
            operation["ttl"] = ttl
        if lease is not None:
            operation["lease"] = lease
        answer = await self.txn(then=[operation], fence=fence, idempotency_key=idempotency_key)
        return answer.results[0].value or 0

    def list(self, prefix: Data | None = None, *, start: Data | None = None,
             end: Data | None = None, limit: int | None = None, reverse: bool = False,
             keys_only: bool = False, page_size: int = 1000,
             consistency: Consistency | None = None, max_age: Duration | None = None,
             revision: int | None = None, fence: Fencing | None = None,
             delimiter: Data | None = None, allow_changes: bool = False) -> AsyncListing:
        """Iterates over a prefix, or from `start` up to but not including `end`. With `keys_only`
        the values are empty. With a `delimiter` it lists one level: keys that contain it after the
        prefix are left out, and the listing collects their folders in `prefixes`. If the cluster
        loses the list's moment between two pages it raises CompactedError, unless
        `allow_changes`."""
        query = {"prefix": prefix, "start": start, "end": end, "reverse": reverse,
                 "keys_only": keys_only, "delimiter": delimiter}
        request = self._read("/v1/kv", query, consistency, max_age, revision, fence)
        return AsyncListing(self._cluster, request, limit, page_size, allow_changes=allow_changes)

    async def count(self, prefix: Data = "", *, consistency: Consistency | None = None,
                    max_age: Duration | None = None, revision: int | None = None,
                    fence: Fencing | None = None) -> Count:
        """Returns the number of keys with the prefix."""
        answer = await self._cluster.ask(self._read(
            "/v1/kv", {"prefix": prefix, "count_only": True}, consistency, max_age, revision,
            fence))
        count = Count(answer["count"])
        count.filtered = answer.get("filtered", False)
        return count

    async def to_arrow(self, prefix: Data = "", *, columns: Sequence[str] | None = None,
                       revision: int | None = None, allow_partial: bool = False) -> Any:
        """Returns the items of one moment as a pyarrow.Table with the columns key, value and
        revision, and one for each member of the values that are JSON objects, or for `columns`."""
        return await to_arrow(self._cluster, prefix, columns, revision, allow_partial)

    async def txn(self, *, when: Iterable[Condition] = (), then: Iterable[Operation] = (),
                  otherwise: Iterable[Operation] = (), fence: Fencing | None = None,
                  idempotency_key: str | None = None) -> TxnResult:
        """Runs `then` if all conditions hold and `otherwise` if not, in one round trip."""
        return await send_txn(self._cluster, when, then, otherwise, fence_of(fence),
                              idempotency_key)

    async def transact(self, function: Callable[[AsyncTransaction], Awaitable[T]], *,
                       attempts: int = 100, fence: Fencing | None = None) -> T:
        """Runs the function, commits its writes, and returns its result. After a conflict it runs
        again, so it should have no other effects. If it raises, nothing is written."""
        each_run = runs(self._cluster, fence_of(fence), attempts)
        while True:
            transaction, pause = next(each_run)
            try:
                result = await _begin(function, transaction)
            except Exception:
                if not transaction._conflicted:
                    raise
            if await transaction._commit():
                return result
            await asyncio.sleep(pause)

    def watch(self, prefix: Data | None = None, *, key: Data | None = None,
              after: int | None = None, cursor: str | None = None,
              prev: bool = False, initial: bool = False) -> AsyncWatch:
        """Watches a prefix or one `key`: from now on, `after` a revision, or from a `cursor`.
        With `initial` it begins with a put for each present item, unless it has a cursor."""
        return AsyncWatch(self._cluster, {"prefix": prefix, "key": key, "after": after,
                                          "cursor": cursor, "prev": prev, "initial": initial})

    def mirror(self, prefix: Data) -> AsyncMirror:
        """Loads the items with the prefix into a mapping, which then follows the cluster."""
        return AsyncMirror(self._cluster, prefix)

    def lease(self, ttl: Duration = 10, *, near: Data | None = None) -> AsyncLease:
        """Grants a lease that renews itself. Puts are fastest in the partition of `near`."""
        return AsyncLease(self._cluster, ttl, near)

    def lock(self, name: Data, *, value: Data = "", ttl: Duration = 10,
             wait: Duration | None = None) -> AsyncLock:
        """Acquires a lock that renews itself. After `wait` it raises LockHeldError."""
        return AsyncLock(self._cluster, name, value, ttl, wait)

    def campaign(self, name: Data, value: Data, *, ttl: Duration = 10) -> AsyncLock:
        """Waits until this client leads the election. Closing the result resigns."""
        return self.lock(name, value=value, ttl=ttl)

    async def leader(self, name: Data) -> Holder | None:
        """Returns who leads the election or holds the lock, if anybody does."""
        return holder_of(await self._cluster.ask(Request("GET", "/v1/locks/" + escape(name))))

    def observe(self, name: Data) -> AsyncGenerator[Holder | None, None]:
        """Yields the leader, and again when it has changed. Short terms may be left out."""
        return AsyncObserver(self._cluster, name)
