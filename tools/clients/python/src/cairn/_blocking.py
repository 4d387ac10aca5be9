"""The blocking client. It runs the asyncio client on one thread that the whole process shares."""

import asyncio
import functools
import inspect
import os
import selectors
import ssl
import threading
import time
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeVar

from ._client import AsyncClient
from ._leases import AsyncLease, AsyncLock, Renewed
from ._listing import AsyncListing
from ._resource import Resource
from ._transaction import AsyncTransaction, runs
from ._types import Data, Event, Fence, Holder, Item
from ._watch import AsyncMirror, AsyncWatch, ItemMapping

P = ParamSpec("P")
T = TypeVar("T")
R = TypeVar("R", bound=Resource)
K = TypeVar("K", bound=Renewed)


class _Background:
    """The event loop of this process. It starts with the first call."""
    _loops: dict[int, asyncio.AbstractEventLoop] = {}
    _mutex = threading.Lock()

    @classmethod
    def loop(cls) -> asyncio.AbstractEventLoop:
        with cls._mutex:
            if os.getpid() not in cls._loops:
                # An epoll instance would be shared with forked processes.
                selector = getattr(selectors, "PollSelector", selectors.SelectSelector)()
                loop = cls._loops[os.getpid()] = asyncio.SelectorEventLoop(selector)
                threading.Thread(target=loop.run_forever, name="cairn", daemon=True).start()
            return cls._loops[os.getpid()]

    @classmethod
    def after_fork(cls) -> None:
        cls._mutex = threading.Lock()  # Another thread of the parent may have held it.

    @classmethod
    def when_collected(cls, owner: object, close: Callable[[], Awaitable[None]]) -> None:
        def start() -> None:  # The collector may interrupt loop(), so this takes no mutex.
            if loop := cls._loops.get(os.getpid()):
                asyncio.run_coroutine_threadsafe(_awaited(close()), loop)
        weakref.finalize(owner, start).atexit = False


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_Background.after_fork)


async def _awaited(work: Awaitable[T]) -> T:
    return await work


def _run(work: Awaitable[T]) -> T:
    future = asyncio.run_coroutine_threadsafe(_awaited(work), _Background.loop())
    try:
        return future.result()
    finally:
        future.cancel()  # after KeyboardInterrupt


def _iterate(values: AsyncIterator[T]) -> Iterator[T]:
    while True:
        try:
            yield _run(anext(values))
        except StopAsyncIteration:
            return


def _wrapping(method: Callable[Concatenate[Any, P], Any],
              finish: Callable[[Any], T]) -> Callable[Concatenate[Any, P], T]:
    """Makes a method with the parameters and the documentation of the wrapped object's method."""
    def wrapper(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return finish(method(self._inner, *args, **kwargs))
    functools.update_wrapper(wrapper, method, assigned=("__name__", "__doc__"))
    signature = inspect.signature(method)
    if isinstance(finish, type):
        signature = signature.replace(return_annotation=finish)
    setattr(wrapper, "__signature__", signature)
    return wrapper


def _blocking(
        method: Callable[Concatenate[Any, P], Awaitable[T]]) -> Callable[Concatenate[Any, P], T]:
    return _wrapping(method, _run)


class Listing:
    """Items in key order. Each iteration reads them anew, page by page."""

    def __init__(self, inner: AsyncListing) -> None:
        self._inner = inner

    @property
    def revision(self) -> int:
        """The revision of the latest page. It rises only if the cluster lost the first moment."""
        return self._inner.revision

    @property
    def filtered(self) -> bool:
        """Whether the server reports that it left out keys which the user may not read."""
        return self._inner.filtered

    def pages(self) -> Iterator[list[Item]]:
        """Yields the items of one answer at a time."""
        return _iterate(self._inner.pages())

    def __iter__(self) -> Iterator[Item]:
        return (item for page in self.pages() for item in page)


class _Handle(Generic[R]):
    def __init__(self, inner: R) -> None:
        self._inner = inner
        _run(inner)

    @property
    def error(self) -> Exception | None:
        """Why the work in the background has ended, if it has."""
        return self._inner.error

    def close(self) -> None:
        """Ends it, from any thread. Closing it again does nothing."""
        _run(self._inner.close())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        _run(self._inner.__aexit__(kind))


class Watch(_Handle[AsyncWatch]):
    """An iterator of events in revision order, of which none is lost or repeated."""

    def __init__(self, inner: AsyncWatch) -> None:
        super().__init__(inner)
        _Background.when_collected(self, inner.close)

    @property
    def cursor(self) -> str | None:
        """Where a later watch resumes: behind the last revision that was returned completely."""
        return self._inner.cursor

    @property
    def filtered(self) -> bool:
        """Whether the server has reported that the user may not read all the watched keys."""
        return self._inner.filtered

    poll = _blocking(AsyncWatch.poll)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Event:
        return next(_iterate(self._inner))


class Mirror(_Handle[AsyncMirror], ItemMapping):
    """A local copy of a prefix. Reading it raises once it has stopped following the cluster."""

    def __init__(self, inner: AsyncMirror) -> None:
        super().__init__(inner)
        _Background.when_collected(self, inner.close)

    @property
    def revision(self) -> int:
        """The copy shows the prefix as it was at this revision."""
        return self._inner.revision

    @property
    def filtered(self) -> bool:
        """Whether the server has reported that it left out keys which the user may not read."""
        return self._inner.filtered

    wait_for = _blocking(AsyncMirror.wait_for)

    def snapshot(self) -> dict[str, Item]:
        return self._inner.snapshot()

    def __getitem__(self, key: Data) -> Item:
        return self._inner[key]

    def __len__(self) -> int:
        return len(self._inner)


class _RenewedHandle(_Handle[K]):
    @property
    def ttl(self) -> float:
        return self._inner.ttl

    @property
    def held(self) -> bool:
        """Whether the latest renewal still lasts. Only a fence makes that safe to act on."""
        return self._inner.held

    wait_lost = _blocking(Renewed.wait_lost)


class Lease(_RenewedHandle[AsyncLease]):
    """Closing it deletes its keys, and raises LeaseLostError if it had been lost before."""

    @property
    def id(self) -> int:
        return self._inner.id


class Lock(_RenewedHandle[AsyncLock]):
    """Closing it releases it, and raises LockLostError if it had been lost before."""

    @property
    def token(self) -> int:
        """The fencing token, which is higher than that of every earlier holder."""
        return self._inner.token

    @property
    def fence(self) -> Fence:
        """Pass it to the reads and writes that the lock protects."""
        return self._inner.fence


class Transaction:
    """One run of a transaction function. It reads at one moment, and sees its own writes."""

    def __init__(self, inner: AsyncTransaction) -> None:
        self._inner = inner

    get = _blocking(AsyncTransaction.get)
    number = _blocking(AsyncTransaction.number)
    list = _blocking(AsyncTransaction.list)
    put = _wrapping(AsyncTransaction.put, lambda _: None)
    delete = _wrapping(AsyncTransaction.delete, lambda _: None)


class Client:
    """A client of one cluster, which threads may share. All times are in seconds.

    `token` is a token, or a function that returns the current one. `tls` has the authority to
    trust and the certificate to show. A call tries one node after another for `timeout`, and gives
    each of them `attempt_timeout` to answer.
    """

    def __init__(self, endpoints: str | Iterable[str], *,
                 token: str | Callable[[], str] | None = None, tls: ssl.SSLContext | None = None,
                 timeout: float = 30, attempt_timeout: float = 6) -> None:
        self._inner = AsyncClient(endpoints, token=token, tls=tls, timeout=timeout,
                                  attempt_timeout=attempt_timeout)
        _Background.when_collected(self, self._inner._cluster.close_idle)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    close = _blocking(AsyncClient.close)
    get = _blocking(AsyncClient.get)
    put = _blocking(AsyncClient.put)
    delete = _blocking(AsyncClient.delete)
    delete_prefix = _blocking(AsyncClient.delete_prefix)
    add = _blocking(AsyncClient.add)
    list = _wrapping(AsyncClient.list, Listing)
    count = _blocking(AsyncClient.count)
    to_arrow = _blocking(AsyncClient.to_arrow)
    txn = _blocking(AsyncClient.txn)
    watch = _wrapping(AsyncClient.watch, Watch)
    mirror = _wrapping(AsyncClient.mirror, Mirror)
    lease = _wrapping(AsyncClient.lease, Lease)
    lock = _wrapping(AsyncClient.lock, Lock)
    campaign = _wrapping(AsyncClient.campaign, Lock)
    leader = _blocking(AsyncClient.leader)

    def observe(self, name: Data) -> Iterator[Holder | None]:
        """Yields the leader, and again when it has changed. Short terms may be left out."""
        return _iterate(self._inner.observe(name))

    def transact(self, function: Callable[[Transaction], T], *, attempts: int = 100,
                 fence: Fence | None = None) -> T:
        """Runs the function, commits its writes, and returns its result. After a conflict it runs
        again, so it should have no other effects. If it raises, nothing is written."""
        if inspect.iscoroutinefunction(function):
            raise TypeError("an async function needs AsyncClient.transact()")
        each_run = runs(self._inner._cluster, fence, attempts)
        while True:
            transaction, pause = next(each_run)
            try:
                result = function(Transaction(transaction))
            except Exception:
                if not transaction._conflicted:
                    raise
            if _run(transaction._commit()):
                return result
            time.sleep(pause)
