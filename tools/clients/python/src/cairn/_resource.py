"""The base of everything that works in the background until it is closed."""

import abc
import asyncio
import contextlib
from collections.abc import Callable, Generator
from typing import Any, Self

from ._cluster import Cluster
from ._errors import CairnError, ClosedError


class Resource(abc.ABC):
    """It starts when it is awaited or entered with `async with`."""

    def __init__(self, cluster: Cluster) -> None:
        self.error: Exception | None = None
        """Why the work in the background has ended, if it has."""
        self._cluster = cluster
        self._task: asyncio.Task[None] | None = None
        self._changed = asyncio.Event()
        self._ready = False
        self._closed = False

    @abc.abstractmethod
    async def _run(self) -> None:
        """Works until it fails or is cancelled, and sets `_ready` once the caller may go on."""

    async def _clean_up(self) -> None:
        """Gives back what `_run` has acquired."""

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Self:
        if self._task is None and not self._closed:
            self._task = asyncio.create_task(self._supervise())
            self._cluster.pool.closers[id(self)] = self._close_quietly
        try:
            await self._until(lambda: self._ready)
        except BaseException:
            await self._close_quietly()
            raise
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await (self._close_quietly() if kind else self.close())

    async def close(self) -> None:
        """Ends it. Closing it again does nothing."""
        closed, self._closed = self._closed, True
        # A forked process must not give back what its parent holds.
        if closed or self._task is None or self._task.get_loop() is not asyncio.get_running_loop():
            return
        self._cluster.pool.closers.pop(id(self), None)
        self._task.cancel()
        self._notify()
        await asyncio.wait([self._task])
        await self._clean_up()

    async def _close_quietly(self) -> None:
        with contextlib.suppress(CairnError):
            await self.close()

    async def _supervise(self) -> None:
        try:
            await self._run()
        except Exception as error:
            self.error = error
            self._cluster.pool.closers.pop(id(self), None)
            self._notify()

    def _notify(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()

    def _check(self) -> None:
        if self.error:
            raise self.error
        if self._closed:
            raise ClosedError("it has been closed")

    async def _until(self, condition: Callable[[], object], timeout: float | None = None) -> bool:
        """Returns False after the timeout, and raises if the condition can no longer come true."""
        try:
            async with asyncio.timeout(timeout):
                while not condition():
                    self._check()
                    await self._changed.wait()
        except TimeoutError:
            return False
        return True
