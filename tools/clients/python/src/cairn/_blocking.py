"""The blocking client. It runs the asyncio client on one thread that the whole process shares."""

import functools
import inspect
import sys
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Iterable, Iterator
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeVar

from ._client import AsyncClient
from ._cluster import Tls
from ._errors import ClosedError
from ._leases import AsyncLease
from ._listing import AsyncListing
from ._locks import AsyncLock, AsyncObserver
from ._resource import Resource
from ._threads import Background
from ._transaction import AsyncTransaction, runs
from ._types import Data, Duration, Event, Fence, Fencing, Holder, Item
from ._watch import AsyncMirror, AsyncWatch, ItemMapping
from ._wire import fence_of, wait_seconds

P = ParamSpec("P")
T = TypeVar("T")
R = TypeVar("R", bound=Resource | AsyncLock)
K = TypeVar("K", bound=AsyncLease | AsyncLock)
_run = Background.run


def _close(close: Callable[[], Awaitable[None]]) -> None:
    """What is closed after the interpreter has stopped its threads is left to its ttl."""
    if not sys.is_finalizing():
        _run(close, cancel=False)


def _iterate(values: AsyncIterator[T]) -> Iterator[T]:
    while True:
        try:
            yield _run(values.__anext__)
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
    @functools.wraps(method)
    def deferred(inner: Any, /, *args: P.args, **kwargs: P.kwargs) -> Callable[[], Awaitable[T]]:
        return lambda: method(inner, *args, **kwargs)
    return _wrapping(deferred, _run)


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

    @property
    def prefixes(self) -> list[str]:
        """With a delimiter, the folders of the pages that have been read so far."""
        return self._inner.prefixes

    def pages(self) -> Iterator[list[Item]]:
        """Yields the items of one answer at a time."""
        return _iterate(self._inner.pages())

    def __iter__(self) -> Iterator[Item]:
        return (item for page in self.pages() for item in page)


class _Handle(Generic[R]):
    def __init__(self, inner: R) -> None:
        self._inner = inner
        _run(inner._open, undo=inner.close)

    @property
    def error(self) -> Exception | None:
        """Why the work in the background has ended, if it has."""
        return self._inner.error

    def close(self) -> None:
        """Ends it, from any thread. Closing it again does nothing."""
        _close(self._inner.close)

    def __enter__(self) -> Self:
        _run(self._entry(), undo=lambda: self._inner.__aexit__(None))
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        _close(lambda: self._inner.__aexit__(kind))

    def _entry(self) -> Callable[[], Awaitable[object]]:
        return self._inner.__aenter__


class Watch(_Handle[AsyncWatch]):
    """An iterator of events in revision order, of which none is lost or repeated."""

    def __init__(self, inner: AsyncWatch) -> None:
        super().__init__(inner)
        Background.when_collected(self, inner.close)

    @property
    def cursor(self) -> str | None:
        """Where a later watch resumes: behind the last revision that was returned completely."""
        return self._inner.cursor

    @property
    def filtered(self) -> bool:
        """Whether the server has reported that the user may not read all the watched keys."""
        return self._inner.filtered

    def poll(self, timeout: Duration | None = None) -> Event | None:
        """Returns the next event, or None if none comes within `timeout` seconds."""
        inner, wait, began = self._inner, wait_seconds(timeout), time.monotonic()
        # The event is taken on this thread, so that an interrupted wait loses none.
        while (event := inner._take()) is None:
            left = None if wait is None else began + wait - time.monotonic()
            if not _run(lambda: inner._until(inner._has_event, left)):
                break
        return event

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Event:
        try:
            event = self.poll()
        except ClosedError:
            if self._inner._ends_quietly():
                raise StopIteration from None
            raise
        assert event is not None
        return event


class Mirror(_Handle[AsyncMirror], ItemMapping):
    """A local copy of a prefix. Reading it raises once it has stopped following the cluster.
    In a forked process, its first use loads it again."""

    def __init__(self, inner: AsyncMirror) -> None:
        super().__init__(inner)
        Background.when_collected(self, inner.close)

    @property
    def error(self) -> Exception | None:
        """Why the work in the background has ended, if it has."""
        return None if self._is_outdated() else self._inner.error

    @property
    def revision(self) -> int:
        """The copy shows the prefix as it was at this revision."""
        return self._following().revision

    @property
    def filtered(self) -> bool:
        """Whether the copy leaves out keys which the user may not read."""
        return self._following().filtered

    def wait_for(self, revision: int, timeout: Duration | None = None) -> bool:
        """Waits until the copy has reached the revision. Returns False after the timeout."""
        return _run(functools.partial(self._following().wait_for, revision, timeout))

    def snapshot(self) -> dict[str, Item]:
        return self._following().snapshot()

    def __getitem__(self, key: Data) -> Item:
        return self._following()[key]

    def __len__(self) -> int:
        return len(self._following())

    def _entry(self) -> Callable[[], Awaitable[object]]:
        return self._following().__aenter__

    def _is_outdated(self) -> bool:
        return self._inner._inherited and not self._inner._closed

    def _following(self) -> AsyncMirror:
        if self._is_outdated():
            _run(self._reopen)
        return self._inner

    async def _reopen(self) -> None:
        fresh = await AsyncMirror(self._inner._cluster, self._inner._prefix)
        if not self._is_outdated():  # Another thread was faster, or has closed it.
            return await fresh.close()
        self._inner = fresh
        Background.when_collected(self, fresh.close)


class _RenewedHandle(_Handle[K]):
    @property
    def ttl(self) -> float:
        return self._inner.ttl

    @property
    def held(self) -> bool:
        """Whether the latest renewal still lasts. Only a fence makes that safe to act on."""
        return self._inner.held

    def wait_lost(self, timeout: Duration | None = None) -> bool:
        """Waits until it is lost or closed. Returns False after the timeout."""
        return _run(lambda: self._inner.wait_lost(timeout))


class Lease(_RenewedHandle[AsyncLease]):
    """Closing it deletes its keys, and raises LeaseLostError if it had been lost before."""

    @property
    def id(self) -> int:
        return self._inner.id


class Lock(_RenewedHandle[AsyncLock]):
    """It is held from the start, and the first `with` takes that over. Each later one acquires it.
    Closing it releases it, and raises LockLostError if it had been lost before."""

    @property
    def token(self) -> int:
        """The fencing token, which is higher than that of every earlier holder."""
        return self._inner.token

    @property
    def fence(self) -> Fence:
        """Pass it to the reads and writes that the lock protects."""
        return self._inner.fence

    def _entry(self) -> Callable[[], Awaitable[object]]:
        return functools.partial(self._inner._enter, threading.current_thread())


class _Observer(Generator[Holder | None, None, None]):
    """Unlike a plain generator, it goes on after an interrupted wait."""

    def __init__(self, inner: AsyncObserver) -> None:
        self._inner = inner

    def send(self, value: None) -> Holder | None:
        try:
            return _run(self._inner.__anext__, undo=self._inner.forget_leader)
        except StopAsyncIteration:
            raise StopIteration from None

    def throw(self, kind: Any, value: Any = None, traceback: Any = None) -> Holder | None:
        self._inner.closed = True
        raise value or kind


class Transaction:
    """One run of a transaction function. It reads at one moment, and sees its own writes."""

    def __init__(self, inner: AsyncTransaction) -> None:
        self._inner = inner

    get = _blocking(AsyncTransaction.get)
    get_many = _blocking(AsyncTransaction.get_many)
    number = _blocking(AsyncTransaction.number)
    list = _blocking(AsyncTransaction.list)
    put = _wrapping(AsyncTransaction.put, lambda _: None)
    add = _wrapping(AsyncTransaction.add, lambda _: None)
    delete = _wrapping(AsyncTransaction.delete, lambda _: None)


class Client:
    """A client of one cluster, which threads may share. A time is in seconds, or a timedelta.

    `token` is a token, or a function that returns the current one. `tls` is the path of the
    authority to trust, or an SSLContext, which can also show a certificate. A call tries one node
    after another for `timeout`, and waits `attempt_timeout` before it also asks the next.
    """

    def __init__(self, endpoints: str | Iterable[str], *,
                 token: str | Callable[[], str] | None = None, tls: Tls | None = None,
                 timeout: Duration = 30, attempt_timeout: Duration = 6) -> None:
        self._inner = AsyncClient(endpoints, token=token, tls=tls, timeout=timeout,
                                  attempt_timeout=attempt_timeout)
        Background.when_collected(self, self._inner._cluster.close_idle)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Releases the client's locks, revokes its leases, and ends its watches and calls."""
        _close(self._inner.close)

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
        return _Observer(AsyncObserver(self._inner._cluster, name))

    def transact(self, function: Callable[[Transaction], T], *, attempts: int = 100,
                 fence: Fencing | None = None) -> T:
        """Runs the function, commits its writes, and returns its result. After a conflict it runs
        again, so it should have no other effects. If it raises, nothing is written."""
        if inspect.iscoroutinefunction(function):
            raise TypeError("an async function needs AsyncClient.transact()")
        each_run = runs(self._inner._cluster, fence_of(fence), attempts)
        while True:
            transaction, pause = next(each_run)
            try:
                result = function(Transaction(transaction))
            except Exception:
                if not transaction._conflicted:
                    raise
            if _run(transaction._commit):
                return result
            time.sleep(pause)
