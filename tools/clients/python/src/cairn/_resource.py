"""The base of everything that works in the background until it is closed."""

import abc
import asyncio
import contextlib
import os
from collections.abc import Callable, Generator
from typing import Any, Self

from ._cluster import Cluster
from ._errors import CairnError, ClosedError
from ._types import Duration
from ._wire import wait_seconds


class Resource(abc.ABC):
    """It starts once, when it is awaited or entered with `async with`. It then belongs to that
    process and event loop, and the last block that is left closes it."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._pid = 0
        self._task: asyncio.Task[None] | None = None
        self._closing: asyncio.Task[None] | None = None
        self._error: Exception | None = None
        self._changed = asyncio.Event()
        self._awaiters = 0  # that have not given up
        self._blocks = 0
        self._ready = False
        self._closed = False

    @abc.abstractmethod
    async def _run(self) -> None:
        """Works until it fails or is cancelled, and sets `_ready` once the caller may go on."""

    async def _clean_up(self) -> None:
        """Gives back what `_run` has acquired."""

    @property
    def error(self) -> Exception | None:
        """Why the work in the background has ended, if it has."""
        if self._error or self._closed or not self._stranded:
            return self._error
        if self._inherited:
            return ClosedError("it stays with the process that opened it: open another after fork")
        return ClosedError("its event loop has ended, or has cancelled it: open another")

    @property
    def _inherited(self) -> bool:
        return self._task is not None and self._pid != os.getpid()

    @property
    def _stranded(self) -> bool:
        """Whether its task will never run again in this process."""
        return self._task is not None and (
            self._inherited or self._task.cancelled() or self._task.get_loop().is_closed())

    def __await__(self) -> Generator[Any, None, Self]:
        return self._open().__await__()

    async def __aenter__(self) -> Self:
        await self._open()
        self._blocks += 1
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._blocks -= 1
        if self._blocks <= 0:
            await (self._close_quietly() if kind else self.close())

    def _start(self) -> None:
        if self._task is None and not self._closed:
            self._cluster.adopt(self, self._close_quietly)
            self._pid = os.getpid()
            self._task = asyncio.create_task(self._supervise())
            self._task.add_done_callback(lambda _: self._notify())

    async def _open(self) -> Self:
        if self._closed or self._stranded:
            self._check()
        self._start()
        self._awaiters += 1
        try:
            await self._until(lambda: self._ready and not self._closed)
        except (Exception, asyncio.CancelledError) as cause:
            self._awaiters -= 1
            if self._awaiters == 0 and not self._closed:
                await self._give_up(cause)
            raise
        return self

    async def _give_up(self, cause: BaseException) -> None:
        """A cancelled caller does not wait for the cluster, unless all tasks are being cancelled:
        then the event loop is about to end, and nothing may be left running."""
        self._error = self._error or ClosedError("its start was cancelled: open another")
        if isinstance(cause, Exception) or (self._task and self._task.cancelling()):
            await self._close_quietly()
        self._begin_close()

    async def close(self) -> None:
        """Ends it, even if the caller is cancelled. Closing it again only waits for that."""
        first = not self._closed
        self._begin_close()
        if self._closing and self._closing.get_loop() is asyncio.get_running_loop():
            await asyncio.wait([self._closing])
            if first:
                self._closing.result()

    async def _close_quietly(self) -> None:
        with contextlib.suppress(CairnError):
            await self.close()

    def _begin_close(self) -> None:
        closed, self._closed = self._closed, True
        # A forked process must not give back what its parent holds.
        if closed or self._task is None or self._inherited:
            return
        if self._task.get_loop() is asyncio.get_running_loop():
            self._task.cancel()
        elif not self._task.get_loop().is_closed():
            self._task.get_loop().call_soon_threadsafe(self._task.cancel)
        self._closing = self._cluster.spawn(self._finish(self._task))

    async def _finish(self, task: asyncio.Task[None]) -> None:
        try:
            if task.get_loop() is asyncio.get_running_loop():
                await asyncio.wait([task])
            await self._clean_up()
        finally:
            self._cluster.forget(self)

    async def _supervise(self) -> None:
        try:
            await self._run()
        except Exception as error:
            self._error = error
            if self._ready:  # Otherwise it may still have something to give back.
                self._cluster.forget(self)

    def _notify(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()

    def _check(self) -> None:
        if error := self.error:
            raise error.with_traceback(None)  # Otherwise its traceback would grow at each call.
        if self._closed:
            raise ClosedError("it has been closed")

    async def _until(self, condition: Callable[[], object],
                     timeout: Duration | None = None) -> bool:
        """Returns False after the timeout, and raises if the condition can no longer come true."""
        try:
            async with asyncio.timeout(wait_seconds(timeout)):
                while not condition():
                    self._check()
                    if self._task and self._task.get_loop() is not asyncio.get_running_loop():
                        raise RuntimeError("it belongs to another event loop: share a Client")
                    await self._changed.wait()
        except TimeoutError:
            return False
        return True
