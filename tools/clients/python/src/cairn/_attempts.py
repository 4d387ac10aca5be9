"""Keeps overdue attempts open while a call tries other nodes, since a silent node may be slow."""

import asyncio
from collections.abc import Callable, Coroutine
from time import monotonic
from typing import Any, Generic, TypeVar

from ._http import Endpoint

T = TypeVar("T")


class Attempts(Generic[T]):
    """The open attempts of one call: the newest, and the oldest overdue one at each node."""

    def __init__(self, ends_call: Callable[[T], bool], discard: Callable[[T], None]) -> None:
        self._ends_call = ends_call
        self._discard = discard  # gets an answer that has lost the race
        self._overdue: dict[asyncio.Task[T], Endpoint] = {}

    async def run(self, endpoint: Endpoint, exchange: Coroutine[Any, Any, T], limit: float) -> T:
        """Returns its answer, or a late one that comes first. Raises TimeoutError at the limit."""
        task = asyncio.create_task(exchange)
        try:
            late = await self.late_answer(limit, unless=task)
        except BaseException:
            self._drop(task)
            raise
        if late is not None:
            self._overdue[task] = endpoint  # It may yet overturn a late refusal.
            return late
        if task.done():
            return task.result()
        if self.is_overdue_at(endpoint):
            self._drop(task)
        else:
            self._overdue[task] = endpoint
        raise TimeoutError

    def is_overdue_at(self, endpoint: Endpoint) -> bool:
        return endpoint in self._overdue.values()

    async def late_answer(self, limit: float, unless: asyncio.Task[T] | None = None) -> T | None:
        """Waits for an overdue answer that ends the call, while one can come."""
        until, newest = monotonic() + limit, [unless] if unless else []
        while tasks := [*self._overdue, *newest]:
            done, _ = await asyncio.wait(tasks, timeout=until - monotonic(),
                                         return_when=asyncio.FIRST_COMPLETED)
            if not done or unless in done:
                break
            for task in done:
                del self._overdue[task]
                if not task.exception() and self._ends_call(task.result()):
                    return task.result()
        return None

    async def pause(self, seconds: float) -> T | None:
        """Sleeps, unless a late answer comes."""
        until = monotonic() + seconds
        if (late := await self.late_answer(seconds)) is None:
            await asyncio.sleep(until - monotonic())
        return late

    def drop_overdue(self) -> None:
        while self._overdue:
            self._drop(self._overdue.popitem()[0])

    def _drop(self, task: asyncio.Task[T]) -> None:
        if task.get_loop().is_closed() or task.cancel() or task.cancelled():
            return
        if not task.exception():
            self._discard(task.result())
