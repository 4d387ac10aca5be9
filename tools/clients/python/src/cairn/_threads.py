"""Threads that still work while the interpreter exits, when the standard executors refuse."""

import asyncio
import os
import selectors
import sys
import threading
import weakref
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from typing import Any, TypeVar

from ._errors import ClosedError

T = TypeVar("T")


def _start(work: Callable[[], None]) -> threading.Thread | None:
    """Returns None if no thread can start, as during the exit of early releases of Python 3.12."""
    thread = threading.Thread(target=work, name="cairn", daemon=True)
    try:
        thread.start()
    except RuntimeError:
        return None
    return thread


def in_thread(function: Callable[..., T], *arguments: Any) -> Future[T]:
    """Calls the function on a thread of its own, or on this one if there can be none."""
    future: Future[T] = Future()
    future.set_running_or_notify_cancel()

    def work() -> None:
        try:
            future.set_result(function(*arguments))
        except Exception as error:
            future.set_exception(error)
    if not _start(work):
        work()
    return future


async def _awaited(work: Callable[[], Awaitable[T]]) -> T:
    return await work()


def _succeeded(task: asyncio.Task[T]) -> bool:
    """Looking at the error also keeps asyncio from logging it."""
    return not task.cancelled() and task.exception() is None


class Background:
    """The event loop of the blocking clients of one process. It starts with the first call."""
    _of_process: dict[int, "Background"] = {}

    def __init__(self) -> None:
        # An epoll instance would be shared with forked processes.
        selector = getattr(selectors, "PollSelector", selectors.SelectSelector)()
        self._loop = asyncio.SelectorEventLoop(selector)
        self._thread: threading.Thread | None = None
        self._mutex = threading.RLock()

    @classmethod
    def run(cls, work: Callable[[], Awaitable[T]],
            undo: Callable[[], Awaitable[None]] | None = None, cancel: bool = True) -> T:
        """Waits for the work. If the caller is interrupted, as by Ctrl-C, it cancels the work, or
        calls `undo` if it is too late for that. Either begins before the caller's next work."""
        if sys.is_finalizing():
            raise ClosedError("the interpreter has stopped its threads: call earlier, in atexit")
        self = cls._of_process.get(os.getpid()) or cls._of_process.setdefault(os.getpid(), cls())
        if threading.current_thread() is self._thread:
            raise RuntimeError("a token function or a finalizer must not call a blocking client")
        begun: list[asyncio.Task[T]] = []
        # Unlike a Future, a plain lock is never left in a broken state by an interruption.
        finished = threading.Lock()
        finished.acquire()

        def begin() -> None:
            begun.append(self._spawn(work))
            begun[0].add_done_callback(lambda _: finished.release())

        def take_back() -> None:
            if begun and not begun[0].cancel() and _succeeded(begun[0]) and undo:
                self._spawn(undo)
        try:
            self._loop.call_soon_threadsafe(begin)
            self._wait(finished, begun)
            return begun[0].result()
        except BaseException:
            if cancel:
                self._loop.call_soon_threadsafe(take_back)
            raise

    def _spawn(self, work: Callable[[], Awaitable[T]]) -> asyncio.Task[T]:
        task = self._loop.create_task(_awaited(work))
        task.add_done_callback(_succeeded)
        return task

    def _wait(self, finished: "threading.Lock", begun: list[asyncio.Task[T]]) -> None:
        """While no thread can start, the callers take turns to run the loop."""
        if self._thread is None:
            with self._mutex:
                self._thread = self._thread or _start(self._loop.run_forever)
                if self._thread is None:
                    self._loop.run_until_complete(asyncio.sleep(0))
                    self._loop.run_until_complete(asyncio.wait(begun))
        finished.acquire()

    @classmethod
    def when_collected(cls, owner: object, close: Callable[[], Awaitable[None]]) -> None:
        def start() -> None:
            if (self := cls._of_process.get(os.getpid())) and not sys.is_finalizing():
                self._loop.call_soon_threadsafe(self._spawn, close)
        weakref.finalize(owner, start).atexit = False
