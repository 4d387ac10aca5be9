"""A lock that can be entered many times, and the leaders of an election."""

import asyncio
import math
import os
import warnings
from collections.abc import AsyncGenerator, Generator
from time import monotonic
from typing import Any, Self

from ._cluster import Cluster, Request
from ._errors import LockHeldError, LockLostError
from ._leases import WAIT_MAX, LockGrant
from ._types import Data, Duration, Fence, Holder
from ._wire import Json, bytes_of, checked_seconds, escape, to_bytes


class AsyncLock:
    """Each `async with` acquires it, except that the first takes over from an `await`. Closing it
    releases it, and raises LockLostError if it had been lost before."""

    def __init__(self, cluster: Cluster, name: Data, value: Data, ttl: Duration,
                 wait: Duration | None) -> None:
        self._wait = math.inf if wait is None else checked_seconds("wait", wait)
        if not self._wait >= 0:
            raise ValueError("wait is a number of seconds, or None to wait without limit")
        self.ttl = checked_seconds("ttl", ttl)
        self._cluster = cluster
        self._name = name
        self._value = to_bytes(value)
        self._grant = self._new_grant()
        # Blocks also take turns here, so that one whose grant is lost never sees the next token.
        self._turn = asyncio.Lock()
        self._home: tuple[int, asyncio.AbstractEventLoop] | None = None  # of `_turn`
        self._inside: object = None  # the task or thread whose turn it is
        self._awaiter: object = None

    @property
    def error(self) -> Exception | None:
        """Why the work in the background has ended, if it has."""
        return self._grant.error

    @property
    def held(self) -> bool:
        """Whether the latest renewal still lasts. Only a fence makes that safe to act on."""
        return self._grant.held

    @property
    def token(self) -> int:
        """The fencing token, which is higher than that of every earlier holder."""
        if (token := self._grant.token) is None:
            raise RuntimeError("await the lock before you use it")
        return token

    @property
    def fence(self) -> Fence:
        """Pass it to the reads and writes that the lock protects."""
        return Fence(self._name, self.token)

    async def wait_lost(self, timeout: Duration | None = None) -> bool:
        """Waits until it is lost or closed. Returns False after the timeout."""
        return await self._grant.wait_lost(timeout)

    async def close(self) -> None:
        """Releases it, even if the caller is cancelled. Closing it again only waits for that."""
        await self._grant.close()

    def __await__(self) -> Generator[Any, None, Self]:
        return self._open().__await__()

    async def __aenter__(self) -> Self:
        await self._enter(asyncio.current_task())
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._inside = self._inside and self  # An interrupted thread may already ask again.
        try:
            await self._grant.__aexit__(kind)
        finally:
            self._end_turn()

    def _new_grant(self) -> LockGrant:
        return LockGrant(self._cluster, self._name, self._value, self.ttl, self._wait)

    async def _open(self) -> Self:
        if (self._inside or self._awaiter) not in (None, asyncio.current_task()):
            warnings.warn("tasks that await one lock share it: to take turns, use `async with`",
                          RuntimeWarning, stacklevel=2)
        self._awaiter = asyncio.current_task()
        await self._grant
        return self

    async def _enter(self, entrant: object) -> None:
        waits_until = monotonic() + self._wait
        await self._take_turn(entrant)
        try:
            if self._grant._closed or self._grant._stranded:
                await self._grant._close_quietly()
                self._grant = self._new_grant()
            self._grant.wait = waits_until - monotonic()
            await self._grant.__aenter__()
        except BaseException as cause:
            if isinstance(cause, LockLostError):
                self._grant._begin_close()
            self._end_turn()
            raise

    async def _take_turn(self, entrant: object) -> None:
        here = (os.getpid(), asyncio.get_running_loop())
        if self._home != here:
            if self._home and self._home[0] == os.getpid() and self._home[1].is_running():
                raise RuntimeError("the lock belongs to another event loop: call lock() in each")
            self._home, self._turn, self._inside = here, asyncio.Lock(), None
        if self._inside is entrant:
            raise RuntimeError("the lock is not reentrant: leave its block before you enter again")
        try:
            async with asyncio.timeout(None if self._wait == math.inf else self._wait):
                await self._turn.acquire()
        except TimeoutError:
            raise LockHeldError("another task or thread is still inside this lock",
                                {"committed": "no"}) from None
        self._inside = entrant

    def _end_turn(self) -> None:
        if self._inside is not None and self._home and self._home[0] == os.getpid():
            self._inside = None
            self._turn.release()


def holder_of(lock: Json) -> Holder | None:
    return Holder(lock["token"], bytes_of(lock, "value")) if lock["held"] else None


class AsyncObserver(AsyncGenerator[Holder | None, None]):
    """The leaders of an election. Unlike a plain generator, it goes on after a cancelled wait."""

    def __init__(self, cluster: Cluster, name: Data) -> None:
        self._cluster = cluster
        self._path = "/v1/locks/" + escape(name)
        self._known: int | None = None  # the token that was returned last, or 0 for no leader
        self.closed = False

    async def asend(self, value: None) -> Holder | None:
        while not self.closed:
            request, known = Request("GET", self._path), self._known
            if known is not None:
                request.wait, request.headers = WAIT_MAX, {"If-None-Match": f'"{known}"'}
            response = await self._cluster.send(request)
            if response.status != 304 and known == self._known:  # Another task may have been first.
                holder = holder_of(response.json())
                self._known = holder.token if holder else 0
                return holder
        raise StopAsyncIteration

    async def forget_leader(self) -> None:
        """The next step returns the present leader at once."""
        self._known = None

    async def athrow(self, kind: Any, value: Any = None, traceback: Any = None) -> Holder | None:
        self.closed = True
        raise value or kind
